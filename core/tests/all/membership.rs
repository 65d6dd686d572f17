//! The membership: single steps, groups with failures, and the wire format.

mod forgeries;
mod group;
mod groups;
mod guest;
mod rivals;
mod steps;
mod wire;

use rumormill_core::protocols::membership::Settings;

/// Small limits, and no draw at the start.
pub(crate) fn small() -> Settings {
    Settings {
        helpers: 2,
        patience: 1,
        suspicion: 1,
        confirmations: 1,
        slowdown: 1,
        detours: 2,
        remember: 20,
        remembered: 3,
        versions: 1,
        ..Settings::default()
    }
}
