//! Draws the order of events that happen at the same moment.

use rumormill_contract::Randomness;

use super::rng::Source;
use crate::lists::shuffle;

/// How a simulation orders simultaneous events.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ties {
    /// In lockstep, timers and messages come in ascending order. Otherwise they come in the order in which they
    /// were scheduled.
    Kept,
    /// A node's timers fire by deadline, and then in the order of arming. Ordered links keep the order of
    /// sending. All other orders are random.
    Drawn {
        /// Whether links are ordered.
        ordered_links: bool,
    },
}

impl Ties {
    pub(super) fn has_ordered_links(self) -> bool {
        self == Self::Drawn { ordered_links: true }
    }

    /// The lane of a message, if it has one.
    pub(super) fn lane_of_message(self, from: u32, to: u32) -> Option<Lane> {
        self.has_ordered_links().then_some(Lane::Link { from, to })
    }
}

/// A series of events that keep their order among themselves.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Timers { node: u32 },
    Link { from: u32, to: u32 },
}

/// Shuffles the events, but keeps the order within each lane. All such orders are equally likely.
pub(super) fn interleave<T: Copy>(
    events: &mut [T],
    lane_of: &dyn Fn(&T) -> Option<Lane>,
    source: &mut Source,
) {
    if events.len() < 2 {
        return;
    }
    let mut in_lanes = Vec::from_iter(events.iter().copied().filter(|it| lane_of(it).is_some()));
    in_lanes.sort_by_key(lane_of);
    shuffle(events, |outcomes| source.below(outcomes));

    // Each lane takes the slots that its events have drawn, and fills them in its own order.
    let mut slots = Vec::from_iter(events.iter_mut().filter(|it| lane_of(it).is_some()));
    slots.sort_by_key(|slot| lane_of(slot));
    for (slot, event) in slots.into_iter().zip(in_lanes) {
        *slot = event;
    }
}
