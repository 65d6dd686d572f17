//! The peers of a modelled cluster.
//!
//! In a real cluster, a restarted node is a new peer. It has a later epoch, and supersedes its old
//! identity. The model does the same: a peer has a node index and an incarnation number, which the
//! API calls its *life*. A later life supersedes the earlier lives of the same node.
//!
//! Symmetry reduction renames nodes by changing their indices. It leaves the lives unchanged, so a
//! later life still supersedes an earlier one after the renaming.

use std::fmt;

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

/// A peer of a modelled cluster: a node index, from 0, and a *life*, which counts its restarts like
/// the epoch of a real peer.
///
/// The life is stored in the two highest bits, so a node has up to four lives. The first life of a
/// node is simply `ModelPeer(index)`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ModelPeer(pub u8);

/// The number of bits of the node index.
const INDEX_BITS: u32 = 6;

/// The highest node index. No node has it: it is reserved for anonymous senders.
pub(crate) const LAST_INDEX: u8 = (1 << INDEX_BITS) - 1;

/// The last life of a node; the first is 0.
const LAST_LIFE: u8 = u8::MAX >> INDEX_BITS;

impl Peer for ModelPeer {
    fn supersedes(&self, earlier: &Self) -> bool {
        self.place() == earlier.place() && self.life() > earlier.life()
    }

    fn to_contact(&self) -> Self {
        // A contact is an address without an epoch, which the model cannot represent. Record the
        // call, so that `ClusterCheck` can report it as an error of the protocol.
        crate::world::hosted::note_contact();
        *self
    }
}

impl ModelPeer {
    pub(crate) fn new(index: u8, life: u8) -> Self {
        Self(index & LAST_INDEX | life << INDEX_BITS)
    }

    /// The node index, from 0.
    #[must_use]
    pub fn place(self) -> u8 {
        self.0 & LAST_INDEX
    }

    /// The node index as a `usize`.
    #[must_use]
    pub fn index(self) -> usize {
        self.place().into()
    }

    /// The number of restarts before this life.
    #[must_use]
    #[doc(alias = "epoch")]
    pub fn life(self) -> u8 {
        self.0 >> INDEX_BITS
    }

    /// The identity of this node after its next restart; `None` if this is its last life.
    #[must_use]
    pub fn next_life(self) -> Option<Self> {
        (self.life() < LAST_LIFE).then(|| Self::new(self.place(), self.life() + 1))
    }

    /// The peer's name in reports: the node index, followed by one `'` for each restart.
    fn name(self) -> String {
        let strokes = "'".repeat(self.life().into());
        format!("{}{strokes}", self.place())
    }
}

impl fmt::Display for ModelPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {}", self.name())
    }
}

impl fmt::Debug for ModelPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_life_of_the_same_node_supersedes_the_earlier_ones() {
        let first = ModelPeer(5);
        let lives: Vec<_> = std::iter::successors(Some(first), |peer| peer.next_life()).collect();
        assert_eq!(format!("{lives:?}"), "[n5, n5', n5'', n5''']");
        for (index, later) in lives.iter().enumerate() {
            assert_eq!(later.index(), 5);
            assert!(lives[..index].iter().all(|earlier| later.supersedes(earlier)));
            assert!(lives[index..].iter().all(|earlier| !later.supersedes(earlier)));
            assert!(!later.supersedes(&ModelPeer(4)));
        }
    }
}
