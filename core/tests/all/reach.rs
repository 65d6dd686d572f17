//! Proof of delivery: single steps, the wire format, and groups with losses and restarts.

mod group;
mod indirect;
mod steps;

use rumormill_core::Ticks;
use rumormill_core::protocols::reach::Settings;
use rumormill_core::reach::{Goal, Millionths};

/// Ticks of a millisecond. The key is always 0, so that no draw is needed for it.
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

/// All members, without a doubt.
pub(crate) fn all_within(within: u32) -> Goal {
    Goal { share: Millionths::ONE, doubt: Millionths::ZERO, within: Ticks(within) }
}
