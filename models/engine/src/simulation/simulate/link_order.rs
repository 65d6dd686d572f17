//! Keeps the messages of each link in the order of sending, although each draws a latency of its own.

use hashbrown::HashMap;

/// The arrival time of the last message on each link that may still carry one.
#[derive(Debug, Default)]
pub(super) struct LinkOrder {
    last_arrivals: HashMap<(u32, u32), u64>,
    /// The number of entries that the last removal of idle links has left.
    busy_links: usize,
}

impl LinkOrder {
    /// The time at which a message arrives: its `drawn` time, unless it must wait for an earlier message.
    pub(super) fn enqueue(&mut self, link: (u32, u32), drawn: u64, now: u64) -> u64 {
        if self.last_arrivals.len() > 2 * self.busy_links {
            self.last_arrivals.retain(|_, arrival| *arrival > now);
            self.last_arrivals.shrink_to_fit();
            self.busy_links = self.last_arrivals.len();
        }
        let last = self.last_arrivals.entry(link).or_default();
        *last = drawn.max(*last);
        *last
    }
}
