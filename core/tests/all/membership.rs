//! The membership: single steps, groups with failures, and the wire format.

mod address_conflicts;
mod exchange;
mod forgeries;
mod gossip;
mod group;
mod groups;
mod guest;
mod leaving;
mod list;
mod node;
mod probes;
mod seeds;
mod settings;
mod steps;
mod wire;

use rumormill_protocols::protocols::membership::Settings;

/// Settings with small limits, with which the start draws no random number.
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
