//! The armed timers of one simulated node. Each timer carries a *mark*, a number that the simulator
//! uses to cancel the timer or to decide when it is due.

use super::lockstep::MAX_WAIT;

/// An armed timer.
#[derive(Clone, Copy, Debug)]
struct Armed<T> {
    timer: T,
    /// The meaning depends on the simulation's `Clock`. With unsynchronised clocks, the mark is the
    /// timer's key in `Driver::deadlines`. In lockstep, it is the number of the round in which the
    /// timer is due.
    mark: u32,
}

/// The armed timers of a node, sorted by key. Each key is armed at most once.
#[derive(Debug)]
pub(crate) struct Timers<T>(Vec<Armed<T>>);

impl<T: Copy + Ord> Timers<T> {
    pub(crate) fn new() -> Self {
        Self(Vec::new())
    }

    /// Arms the timer, and returns its previous mark.
    pub(crate) fn arm(&mut self, timer: T, mark: u32) -> Option<u32> {
        match self.find(timer) {
            Ok(index) => Some(std::mem::replace(&mut self.0[index].mark, mark)),
            Err(index) => {
                self.0.insert(index, Armed { timer, mark });
                None
            }
        }
    }

    /// Disarms the timer, and returns its mark.
    pub(crate) fn disarm(&mut self, timer: T) -> Option<u32> {
        self.find(timer).ok().map(|index| self.0.remove(index).mark)
    }

    /// Disarms and returns the first timer that is due in this round of lockstep, or in an earlier one.
    pub(crate) fn take_due(&mut self, round: u32) -> Option<T> {
        let index = self.0.iter().position(|armed| round.wrapping_sub(armed.mark) <= MAX_WAIT)?;
        Some(self.0.remove(index).timer)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The marks of all armed timers.
    pub(crate) fn marks(&self) -> impl Iterator<Item = u32> {
        self.0.iter().map(|armed| armed.mark)
    }

    fn find(&self, timer: T) -> Result<usize, usize> {
        self.0.binary_search_by(|armed| armed.timer.cmp(&timer))
    }
}
