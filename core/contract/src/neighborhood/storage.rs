//! Stores the peers of a *view*, a node's set of neighbours. A view either owns its list, or uses a
//! slice of a list that many views share. Sharing saves memory in simulations where every node
//! knows all others.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use serde::{Serialize, Serializer};

use crate::{Peer, as_set};

/// A list of peers. Equality, hashing and serialisation ignore whether the list is shared.
#[derive(Clone)]
pub(super) enum List<P> {
    Own(Vec<P>),
    /// All peers of the ring but one, beginning at `first`.
    Shared {
        ring: Ring<P>,
        first: u32,
    },
}

/// The list of all peers, concatenated with itself. For any peer, all the other peers then form a
/// contiguous slice.
pub(super) type Ring<P> = Arc<[P]>;

pub(super) fn ring<P: Peer>(cluster: &[P]) -> Ring<P> {
    cluster.iter().chain(cluster).copied().collect()
}

impl<P: Peer> List<P> {
    /// All peers on the ring but the one at `index`.
    pub(super) fn all_but(ring: &Ring<P>, index: usize) -> Self {
        Self::Shared { ring: Arc::clone(ring), first: index as u32 + 1 }
    }

    #[inline]
    pub(super) fn as_slice(&self) -> &[P] {
        match self {
            Self::Own(peers) => peers,
            Self::Shared { ring, first } => &ring[*first as usize..][..ring.len() / 2 - 1],
        }
    }

    /// A list that can be changed: a shared one is copied first.
    pub(super) fn to_mut(&mut self) -> &mut Vec<P> {
        if let Self::Shared { .. } = self {
            *self = Self::Own(self.as_slice().to_vec());
        }
        match self {
            Self::Own(peers) => peers,
            Self::Shared { .. } => unreachable!("it is its own by now"),
        }
    }
}

impl<P> Default for List<P> {
    fn default() -> Self {
        Self::Own(Vec::new())
    }
}

impl<P: Peer> PartialEq for List<P> {
    fn eq(&self, other: &Self) -> bool {
        self.as_slice() == other.as_slice()
    }
}

impl<P: Peer> Eq for List<P> {}

impl<P: Peer> Hash for List<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_slice().hash(state);
    }
}

impl<P: Peer> fmt::Debug for List<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_slice().fmt(f)
    }
}

impl<P: Peer> Serialize for List<P> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        as_set(self.as_slice(), serializer)
    }
}
