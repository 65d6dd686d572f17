//! Streams: single steps, groups with losses, and the wire format.

mod ageing;
mod assignment;
mod group;
mod groups;
mod parts;
mod rules;
mod stability;
mod steps;
mod unread;
mod wire;

use rumormill_contract::Ticks;
use rumormill_protocols::protocols::streams::{PART_OVERHEAD, Settings};

/// Settings for ticks of a millisecond, with a store that holds the longest message.
pub(crate) fn settings() -> Settings {
    Settings {
        margin: 128,
        tick: Ticks(10),
        period: Ticks(200),
        patience: 8,
        max_message: 1100,
        max_payload: 1 << 20,
        store: 8192,
        credit: 1024,
        subscribers: 32,
        streams: 64,
        for_neighbors: 0,
        forget_after: None,
        young: 50,
    }
}

/// Segments of eight bytes, and a store for eight of them.
pub(crate) fn small() -> Settings {
    Settings {
        margin: i16::MAX,
        patience: 1,
        max_message: PART_OVERHEAD + 8,
        max_payload: 16,
        store: 8,
        credit: 4,
        subscribers: 2,
        streams: 3,
        young: 0,
        ..settings()
    }
}
