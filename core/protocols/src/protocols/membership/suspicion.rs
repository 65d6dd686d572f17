//! The suspicion timeout: how long a suspected member has to prove that it is alive before it is
//! declared failed (Lifeguard's LHA-Suspicion).
//!
//! Below, `n` is the number of live members, `s` is `Settings::suspicion`, and `c` is
//! `Settings::confirmations`. `confirmations` counts the other members that have also probed the
//! suspect.
//!
//! ```text
//! least   ← s + log4(n) periods                ▷ Gossip takes longer in larger clusters
//! needed  ← min(c, n - 2)
//! timeout ← least · 2^(needed - confirmations)
//! ```
//!
//! A node that handles its messages late ([`local_health`](super::local_health)) waits twice as
//! long, since it may have missed a refutation.
//!
//! Before a node suspects a member, it asks other members (*relays*) to probe that member too. Each
//! relay that reports having done so counts as one *confirmation*. Without confirmations the
//! suspecting node may itself be cut off, so the timeout is longer. The count is gossiped with the
//! suspicion, so it shortens the timeout on every node.
//!
//! Lifeguard instead counts the nodes that independently suspect the member, and gossips their
//! names. Counting relays is faster, since they reply within the same probe, and needs fewer bytes.

use crate::protocols::membership::settings::Settings;

/// The suspicion timeout in periods, in a cluster of `size` members.
#[must_use]
pub fn time_out(settings: &Settings, size: u32, confirmations: u8) -> u16 {
    let least = u32::from(settings.suspicion) + size.max(1).ilog2() / 2;
    let missing = needed(settings, size).saturating_sub(confirmations);
    u16::try_from(least << missing.min(8)).unwrap_or(u16::MAX)
}

/// The number of confirmations that gives the shortest timeout. A cluster of two has no relays.
#[must_use]
pub fn needed(settings: &Settings, size: u32) -> u8 {
    u32::from(settings.confirmations).min(size.saturating_sub(2)) as u8
}
