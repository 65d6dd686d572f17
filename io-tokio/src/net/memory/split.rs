//! Partitions that separate some addresses from all others, even from nodes that start later.

use std::net::SocketAddr;

use super::MemoryNetwork;
use crate::system::lock;

#[derive(Debug)]
pub(super) struct Split {
    far_side: Vec<SocketAddr>,
}

impl Split {
    pub(super) fn separates(&self, from: SocketAddr, to: SocketAddr) -> bool {
        self.far_side.contains(&from) != self.far_side.contains(&to)
    }
}

impl MemoryNetwork {
    /// Separates `far_side` from `node` and all other addresses. A node has one split at a time.
    pub(crate) fn begin_split(&self, node: SocketAddr, far_side: Vec<SocketAddr>) {
        lock(&self.0).splits.insert(node, Split { far_side });
    }

    pub(crate) fn end_split(&self, node: SocketAddr) {
        lock(&self.0).splits.remove(&node);
    }

    /// Puts the address `new` on the side of `old` in each current split.
    pub(crate) fn move_within_splits(&self, old: SocketAddr, new: SocketAddr) {
        for split in lock(&self.0).splits.values_mut() {
            if split.far_side.contains(&old) {
                split.far_side.push(new);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_moved_node_stays_on_its_side() {
        let [near, far, moved_near, moved_far] =
            [1, 2, 3, 4].map(|host| SocketAddr::from(([10, 0, 0, host], 1)));
        let network = MemoryNetwork::new(1);
        network.begin_split(near, vec![far]);
        network.move_within_splits(near, moved_near);
        network.move_within_splits(far, moved_far);

        let separates = |from, to| lock(&network.0).splits[&near].separates(from, to);
        assert!(separates(moved_far, near) && separates(moved_near, far));
        assert!(!separates(moved_far, far) && !separates(moved_near, near));
    }
}
