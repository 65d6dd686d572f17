//! Hash indexes for finding a peer in a list by its address. `Neighborhood` uses one, and protocols
//! can use them for their own long lists.
//!
//! A peer consists of an address (its *place*) and an *epoch*, which changes when the node
//! restarts. `place_hint` is an optional hash of the address. Peers without one are found by linear
//! search.

use core::hash::{Hash, Hasher};

use hashbrown::HashMap;

use crate::Peer;
use crate::util::index::Index;

/// An index of a list of peers by [address](Peer::place_hint). All indexes compare equal, so that
/// this derived data does not affect the equality of protocol states.
#[derive(Clone, Debug, Default)]
pub struct PeerIndex(Index);

impl PeerIndex {
    /// Indexes a list of peers.
    #[must_use]
    pub fn of<P: Peer>(peers: &[P]) -> Self {
        let mut index = Self::default();
        index.rebuild(peers);
        index
    }

    /// Indexes the list again after a change. If any peer has no `place_hint`, the index stays
    /// empty.
    pub fn rebuild<P: Peer>(&mut self, peers: &[P]) {
        let has_hints = peers.iter().all(|peer| peer.place_hint().is_some());
        self.0.rebuild(if has_hints { peers.len() } else { 0 }, |at| hash_at(peers, at));
    }

    /// Indexes the last peer of the list, which is new.
    pub fn insert_last<P: Peer>(&mut self, peers: &[P]) {
        if peers.last().is_some_and(|peer| peer.place_hint().is_some()) {
            self.0.insert(peers.len() - 1, |at| hash_at(peers, at));
        }
    }

    /// The position of the peer at this address, in any epoch. `peers` is the indexed list.
    pub fn position<P: Peer>(&self, peers: &[P], peer: &P) -> Option<usize> {
        let Some(hint) = peer.place_hint() else {
            return peers.iter().position(|known| known.shares_place_with(peer));
        };
        self.0.find(spread(hint), |at| peers[at].shares_place_with(peer))
    }

    /// Finds a peer with the same address as `peer` but a different epoch, and returns its
    /// position. `peers` is the indexed list.
    pub fn other_life<P: Peer>(&self, peers: &[P], peer: &P) -> Option<usize> {
        if !P::HAS_EPOCHS {
            return None;
        }
        let Some(hint) = peer.place_hint() else {
            let is_other = |known: &P| peer.supersedes(known) || known.supersedes(peer);
            return peers.iter().position(is_other);
        };
        // The list holds at most one epoch of each address, so the first match is the only one.
        let shares_address = |at: usize| peers[at].shares_place_with(peer);
        self.0.find(spread(hint), shares_address).filter(|&at| peers[at] != *peer)
    }
}

fn hash_at<P: Peer>(peers: &[P], at: usize) -> u64 {
    peers[at].place_hint().map_or(0, spread)
}

/// Spreads similar hints over the whole range.
fn spread(hint: u32) -> u64 {
    u64::from(hint).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

impl PartialEq for PeerIndex {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for PeerIndex {}

impl Hash for PeerIndex {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// An index of a list with one item per peer. As with `PeerIndex`, any two indexes compare equal.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Positions<P>(HashMap<P, u32>);

impl<P: Peer> Positions<P> {
    /// Lists of up to this length are searched linearly.
    const SHORT: usize = 8;

    /// The position of the peer's item. Falls back to a linear search if the list is short or the
    /// index is out of date.
    pub fn find<T>(&self, list: &[T], peer_of: impl Fn(&T) -> P, peer: P) -> Option<usize> {
        if list.len() > Self::SHORT && list.len() == self.0.len() {
            return self.0.get(&peer).map(|position| *position as usize);
        }
        list.iter().position(|item| peer_of(item) == peer)
    }

    /// Indexes the items that were appended. After any other change, begin with an empty index.
    pub fn update<T>(&mut self, list: &[T], peer_of: impl Fn(&T) -> P) {
        if list.len() > Self::SHORT {
            let known = self.0.len();
            self.0.extend(list[known..].iter().map(peer_of).zip(known as u32..));
        }
    }
}

impl<P> Default for Positions<P> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<P> PartialEq for Positions<P> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<P> Eq for Positions<P> {}

impl<P> Hash for Positions<P> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
