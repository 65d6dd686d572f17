//! Partitions that separate some addresses from all others, even from nodes that start later.

use std::net::SocketAddr;

use super::MemoryNetwork;
use crate::system::lock;

#[derive(Debug)]
pub(super) struct Split {
    far_side: Vec<SocketAddr>,
    /// The addresses that reach both sides.
    exempt: Vec<SocketAddr>,
}

impl Split {
    pub(super) fn separates(&self, from: SocketAddr, to: SocketAddr) -> bool {
        self.far_side.contains(&from) != self.far_side.contains(&to)
            && !self.exempt.contains(&from)
            && !self.exempt.contains(&to)
    }
}

impl MemoryNetwork {
    /// Separates `far_side` from `node` and all other addresses. A node has one split at a time.
    pub(crate) fn begin_split(&self, node: SocketAddr, far_side: Vec<SocketAddr>) {
        lock(&self.0).splits.insert(node, Split { far_side, exempt: Vec::new() });
    }

    pub(crate) fn end_split(&self, node: SocketAddr) {
        lock(&self.0).splits.remove(&node);
    }

    /// Lets `node` reach both sides of the current splits.
    pub(crate) fn exempt_from_splits(&self, node: SocketAddr) {
        lock(&self.0).splits.values_mut().for_each(|split| split.exempt.push(node));
    }
}
