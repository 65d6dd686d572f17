//! The armed timers of one node.

/// An armed timer, with a mark that identifies its deadline or its cycle.
#[derive(Clone, Copy, Debug)]
struct Armed<T> {
    timer: T,
    mark: u32,
}

/// At most one deadline for each timer, in ascending order of the timers.
#[derive(Debug)]
pub(crate) struct Timers<T>(Vec<Armed<T>>);

impl<T: Copy + Ord> Timers<T> {
    pub(crate) fn new() -> Self {
        Self(Vec::new())
    }

    /// Arms the timer, and returns its previous mark.
    pub(crate) fn arm(&mut self, timer: T, mark: u32) -> Option<u32> {
        match self.find(timer) {
            Ok(place) => Some(std::mem::replace(&mut self.0[place].mark, mark)),
            Err(place) => {
                self.0.insert(place, Armed { timer, mark });
                None
            }
        }
    }

    /// Disarms the timer, and returns its mark.
    pub(crate) fn disarm(&mut self, timer: T) -> Option<u32> {
        self.find(timer).ok().map(|place| self.0.remove(place).mark)
    }

    /// Disarms and returns the first timer that has another mark.
    pub(crate) fn take_unless(&mut self, mark: u32) -> Option<T> {
        let place = self.0.iter().position(|armed| armed.mark != mark)?;
        Some(self.0.remove(place).timer)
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
