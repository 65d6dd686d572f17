//! Confirmation of delivery: single steps, the wire format, and clusters with losses and restarts.

mod group;
mod indirect;
mod steps;

use rumormill_contract::Ticks;
use rumormill_contract::reach::{Goal, Millionths};
use rumormill_protocols::protocols::reach::Settings;

/// Settings for ticks of a millisecond. The key is always 0, so that it needs no draw.
pub(crate) fn settings() -> Settings {
    Settings {
        tick: Ticks(10),
        period: Ticks(200),
        at_once: 64,
        asked: 10_000,
        messages: 100,
        origins: 64,
        silence: Millionths::ZERO,
        keys: 1,
    }
}

/// Requires all members, with an error probability of 0.
pub(crate) fn all_within(within: u32) -> Goal {
    Goal { share: Millionths::ONE, doubt: Millionths::ZERO, within: Ticks(within) }
}
