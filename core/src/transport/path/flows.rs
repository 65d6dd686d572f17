//! Counts the paths of a node that fill their windows. They may all share one link, where TCP would have
//! one flow.

use core::time::Duration;

/// The busy paths are counted in intervals of this many seconds, which exceeds any usual round trip.
const INTERVAL: u64 = 2;

#[derive(Default)]
pub(super) struct Flows {
    interval: u64,
    current: u32,
    previous: u32,
}

impl Flows {
    /// Counts a path that is busy now, and was last busy at `before`. Returns the number of busy paths.
    pub(super) fn count(&mut self, now: Duration, before: Option<Duration>) -> u32 {
        let interval = now.as_secs() / INTERVAL;
        if interval != self.interval {
            let previous = if interval == self.interval + 1 { self.current } else { 0 };
            *self = Self { interval, current: 0, previous };
        }
        self.current += u32::from(before.is_none_or(|it| it.as_secs() / INTERVAL != interval));
        self.current.max(self.previous).max(1)
    }
}
