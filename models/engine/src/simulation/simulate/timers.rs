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
    /// In lockstep, the timer's position within its round. Equal positions fire in the order of their keys.
    position: u64,
}

/// The armed timers of a node, sorted by key. Each key is armed at most once.
#[derive(Debug)]
pub(crate) struct Timers<T> {
    armed: Vec<Armed<T>>,
    /// How often a timer was armed; it wraps around.
    armings: u32,
}

/// When a timer fires within its round of lockstep.
#[derive(Clone, Copy)]
pub(crate) enum Position {
    ByKey,
    /// At this tick, after the timers with the same deadline that were armed earlier.
    AtTick(u32),
    /// At this time, counted in [`FRACTIONS`] of a tick.
    Jittered(u64),
}

/// The number of positions in a tick.
pub(crate) const FRACTIONS: u64 = 1 << u32::BITS;

impl<T: Copy + Ord> Timers<T> {
    pub(crate) fn new() -> Self {
        Self { armed: Vec::new(), armings: 0 }
    }

    /// Arms the timer, and returns its previous mark.
    pub(crate) fn arm(&mut self, timer: T, mark: u32, position: Position) -> Option<u32> {
        self.armings = self.armings.wrapping_add(1);
        let position = match position {
            Position::ByKey => 0,
            Position::AtTick(tick) => u64::from(tick) * FRACTIONS + u64::from(self.armings),
            Position::Jittered(time) => time,
        };
        let armed = Armed { timer, mark, position };
        match self.find(timer) {
            Ok(index) => Some(std::mem::replace(&mut self.armed[index], armed).mark),
            Err(index) => {
                self.armed.insert(index, armed);
                None
            }
        }
    }

    /// Disarms the timer, and returns its mark.
    pub(crate) fn disarm(&mut self, timer: T) -> Option<u32> {
        self.find(timer).ok().map(|index| self.armed.remove(index).mark)
    }

    /// Disarms and returns the first timer that is due in this round of lockstep, or in an earlier one.
    pub(crate) fn take_due(&mut self, round: u32) -> Option<T> {
        let all = self.armed.iter().enumerate();
        let due = all.filter(|(_, armed)| round.wrapping_sub(armed.mark) <= MAX_WAIT);
        let (index, _) = due.min_by_key(|(_, armed)| armed.position)?;
        Some(self.armed.remove(index).timer)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.armed.is_empty()
    }

    /// The marks of all armed timers.
    pub(crate) fn marks(&self) -> impl Iterator<Item = u32> {
        self.armed.iter().map(|armed| armed.mark)
    }

    fn find(&self, timer: T) -> Result<usize, usize> {
        self.armed.binary_search_by(|armed| armed.timer.cmp(&timer))
    }
}
