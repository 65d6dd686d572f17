//! Shows which internal mechanisms a node has used, so that tests can verify their own coverage. Not
//! part of the public API.

use super::Endpoint;

/// How often a node has used each mechanism since its start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Mechanisms {
    /// The runs of datagrams that the transport has joined into one packet.
    pub joined_runs: u64,
    /// The trees with relays that the node has planned for its broadcasts.
    pub planned_trees: u64,
    /// The members that batches of writes have skipped, summed over the batches.
    pub skipped_members: u64,
    /// How often a writer or a relay has told the node that writes have skipped it.
    pub skip_notices: u64,
    /// The updates that the node has handed to a collector.
    pub lingering_updates: u64,
    /// The updates that the node has collected for other members.
    pub collected_updates: u64,
    /// How often an update of the node has not returned from its collector in time.
    pub overdue_updates: u64,
}

/// The counts of a node.
#[must_use]
pub fn used_by(node: &Endpoint) -> Mechanisms {
    node.metrics.mechanisms
}

/// Whether a leaving node has the last replica with every write, and stays for another replica.
#[must_use]
pub fn awaits_replica(node: &Endpoint) -> bool {
    !node.services.map.catching_up(&node.view).is_empty()
}
