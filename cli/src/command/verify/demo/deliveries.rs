//! Records which nodes of `rumormill demo` have delivered the gossiped message, when, and how
//! often.

use std::collections::HashMap;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::rumor::Notice;
use tokio::time::Instant;

use super::group::NodeNotice;

/// All deliveries so far.
pub(super) struct Deliveries {
    message: Bytes,
    nodes: usize,
    /// When each node delivered the message for the first time.
    first: HashMap<SocketPeer, Instant>,
    exactly_once: bool,
}

impl Deliveries {
    pub(super) fn new(message: Bytes, nodes: usize) -> Self {
        Self { message, nodes, first: HashMap::new(), exactly_once: true }
    }

    /// Counts the notice, if it is a delivery.
    pub(super) fn take(&mut self, NodeNotice { node, at, notice }: NodeNotice) {
        if let Notice::Delivered(rumor) = notice {
            self.exactly_once &= !self.first.contains_key(&node) && rumor.payload == self.message;
            self.first.entry(node).or_insert(at);
        }
    }

    /// Whether no node delivered the message twice, or delivered another one.
    pub(super) fn exactly_once(&self) -> bool {
        self.exactly_once
    }

    /// The number of nodes that delivered the message.
    pub(super) fn informed(&self) -> usize {
        self.first.len()
    }

    pub(super) fn by_all(&self) -> bool {
        self.informed() == self.nodes
    }

    /// The time at which the number of informed nodes reached `nodes`. `None` if it never did.
    pub(super) fn by(&self, nodes: usize) -> Option<Instant> {
        let mut times: Vec<_> = self.first.values().copied().collect();
        times.sort_unstable();
        times.get(nodes.checked_sub(1)?).copied()
    }
}
