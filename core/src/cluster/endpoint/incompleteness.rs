//! Lets the agent's status give the same reason as a test of reachability. Not part of the public API.

use super::Endpoint;
use crate::cluster::reachability::Incomplete;

/// What a test of reachability would report as [`Incomplete`] if it ended now.
#[must_use]
pub fn incompleteness(node: &Endpoint) -> Option<Incomplete> {
    Incomplete::of(node.lifecycle_view())
}
