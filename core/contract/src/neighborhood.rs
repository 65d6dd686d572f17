//! The view: the bounded set of peers that a node talks to (Interface 2 in Eugster et al., 2007).
//!
//! A *step* is the handling of one event. An *epoch* identifies one run of a node at its address; a
//! restarted node has a later epoch.

mod storage;

use alloc::vec::Vec;

use hashbrown::HashSet;
use serde::{Deserialize, Serialize};

use self::storage::{List, ring};
use crate::util::peer_index::PeerIndex;
use crate::{Change, MAX_CHANGES, Peer, Randomness, as_set};

/// The maximum number of other members on a member list. Larger clusters need `Config::overlay`.
///
/// On a local network, a new member can copy a list of this size within a second.
pub const MAX_MEMBERS: u32 = 5000;

/// The maximum number of failed peers that a view remembers. If the view's capacity is smaller, the
/// capacity is the limit. Failures of the current step are always kept.
///
/// Partial views have a few dozen entries, so this suffices even if all neighbours fail at once.
pub const MAX_FAILED: u32 = 64;

/// A node's view: the peers that it talks to, its *neighbours*.
///
/// The view holds at most `capacity` peers, never the node itself, and at most one [epoch](Peer) of
/// each address. The order of the peers has no meaning.
///
/// **A view remembers failed peers.** A peer that does not answer is removed, but other nodes still
/// know it and gossip about it. Two nodes could then pass a dead peer back and forth for ever: each
/// removes it, and learns it again from the other. To prevent this,
/// [`remove_failed`](Self::remove_failed) also records the peer. [`add`](Self::add) then refuses
/// the peer until a message arrives from it, or from a later epoch of its address. The record
/// belongs to the view because all protocol layers share it: any layer may add peers or detect a
/// failure.
///
/// - The list of failed peers is bounded. When it is full, the next failure clears all entries from
///   earlier steps. Entries from the current step stay, so the result does not depend on the order
///   of failures within a step.
/// - If the view is empty, any peer can be added: this node may itself have been cut off.
/// - A live peer that was wrongly declared failed, because messages were lost, stays out of this
///   one view until it sends a message.
/// - Neighbour management pings the recorded peers, so that a partition heals
///   (`neighbor_management`).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "", try_from = "Unchecked<P>")]
pub struct Neighborhood<P: Peer> {
    me: P,
    capacity: u32,
    peers: List<P>,
    /// The peers that have failed and have sent nothing since.
    #[serde(serialize_with = "as_set")]
    failed: Vec<P>,
    /// Indexes the peers by address, to find an earlier epoch of a message's sender.
    #[serde(skip)]
    by_address: PeerIndex,
}

/// Why a peer was not added to a neighbourhood.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NotAdded {
    /// The view is full.
    #[error("the view is full with {capacity} peers; remove one first")]
    Full {
        /// The capacity of the view.
        capacity: u32,
    },
    /// The view already holds a peer at this address, in any epoch.
    #[error("the view already has a peer at this address")]
    Present,
    /// The peer has this node's own address.
    #[error("a node cannot be its own neighbour")]
    Oneself,
    /// The peer has failed, and has sent nothing since.
    #[error("the peer has failed; it can be added again once a message from it arrives")]
    Failed,
    /// The view has changed [`MAX_CHANGES`] times in this step.
    #[error("the view changed {MAX_CHANGES} times in this step; add the peer in a later one")]
    TooManyChanges,
}

impl<P: Peer> Neighborhood<P> {
    /// An empty view of the node `me`, with a capacity of `capacity` peers.
    #[must_use]
    pub fn new(me: P, capacity: u32) -> Self {
        let peers = List::default();
        let failed = Vec::new();
        Self { me, capacity, peers, failed, by_address: PeerIndex::default() }
    }

    /// Creates the view of node `me` from `peers`, with no spare capacity. `me` itself is skipped.
    /// Of several peers with the same address, only the first is kept.
    #[must_use]
    pub fn of(me: P, peers: impl IntoIterator<Item = P>) -> Self {
        let mut view = Self::new(me, u32::MAX);
        let mut met = HashSet::new();
        for peer in peers.into_iter().filter(|&peer| met.insert(peer)) {
            let _duplicate_addresses_are_skipped = view.add_absent(peer);
        }
        view.capacity = view.peers().len() as u32;
        view
    }

    /// Creates one view for each of `peers`, in the same order. Each view contains all the other
    /// peers. Of several peers with the same address, only the first is used.
    ///
    /// The views share one list. A view that changes gets a copy of its own.
    pub fn complete(peers: impl IntoIterator<Item = P>) -> impl Iterator<Item = Self> {
        let mut peers = peers.into_iter();
        let of_first = peers.next().map(|first| Self::of(first, peers));
        of_first.into_iter().flat_map(|Self { me, capacity, peers, .. }| {
            let mut cluster = Vec::from([me]);
            cluster.extend_from_slice(peers.as_slice());
            let ring = ring(&cluster);
            cluster.into_iter().enumerate().map(move |(index, me)| {
                let peers = List::all_but(&ring, index);
                let by_address = PeerIndex::of(peers.as_slice());
                Self { me, capacity, peers, failed: Vec::new(), by_address }
            })
        })
    }

    /// The node that this view belongs to.
    #[must_use]
    pub fn me(&self) -> P {
        self.me
    }

    /// The maximum number of peers in the view.
    #[must_use]
    pub fn capacity(&self) -> u32 {
        self.capacity
    }

    /// The peers in the view.
    #[must_use]
    pub fn peers(&self) -> &[P] {
        self.peers.as_slice()
    }

    /// Whether the peer is in the view.
    #[must_use]
    pub fn contains(&self, peer: &P) -> bool {
        self.position(peer).is_some()
    }

    pub(crate) fn position(&self, peer: &P) -> Option<usize> {
        let index = self.by_address.position(self.peers(), peer)?;
        (self.peers()[index] == *peer).then_some(index)
    }

    /// Whether the view holds a peer at this address, in any epoch.
    #[must_use]
    pub fn knows(&self, peer: &P) -> bool {
        self.contains(peer) || self.by_address.other_life(self.peers(), peer).is_some()
    }

    /// Whether the view holds a later epoch of the peer's address.
    #[must_use]
    pub fn knows_later(&self, peer: &P) -> bool {
        let other = self.by_address.other_life(self.peers(), peer);
        other.is_some_and(|index| self.peers()[index].supersedes(peer))
    }

    /// Whether the peer has this node's own address, in any epoch.
    #[must_use]
    pub fn is_oneself(&self, peer: &P) -> bool {
        self.me.shares_place_with(peer)
    }

    /// The remembered peers that have failed and have sent nothing since. Their order has no
    /// meaning.
    #[must_use]
    pub fn failed(&self) -> &[P] {
        &self.failed
    }

    /// Whether the peer is remembered as failed.
    #[must_use]
    pub fn has_failed(&self, peer: &P) -> bool {
        self.failed.contains(peer)
    }

    /// The remaining capacity.
    #[must_use]
    pub fn room(&self) -> usize {
        (self.capacity as usize).saturating_sub(self.peers().len())
    }

    /// Adds a peer.
    ///
    /// This method never replaces another epoch of the same address, because what other nodes say
    /// about a peer may be outdated or forged. An epoch is replaced only when a message arrives
    /// from the restarted peer itself ([`Node::handle`](crate::Node::handle)).
    ///
    /// # Errors
    /// If the view is full, or holds a peer at this address; if the peer is this node; if the peer
    /// has failed and the view is not empty.
    pub fn add(&mut self, peer: P) -> Result<(), NotAdded> {
        if self.contains(&peer) { Err(NotAdded::Present) } else { self.add_absent(peer) }
    }

    /// Like [`add`](Self::add), but puts the peer at a uniformly random position.
    pub fn add_anywhere(&mut self, peer: P, random: &mut dyn Randomness) -> Result<(), NotAdded> {
        self.add(peer)?;
        let peers = self.peers.to_mut();
        let position = random.below(peers.len() as u32);
        peers[position as usize..].rotate_right(1);
        self.by_address.rebuild(peers);
        Ok(())
    }

    /// Adds a peer that is known not to be in the view. Fails if the view holds another epoch of
    /// its address.
    fn add_absent(&mut self, peer: P) -> Result<(), NotAdded> {
        if self.is_oneself(&peer) {
            Err(NotAdded::Oneself)
        } else if self.by_address.other_life(self.peers(), &peer).is_some() {
            Err(NotAdded::Present)
        } else if self.has_failed(&peer) && !self.peers().is_empty() {
            Err(NotAdded::Failed)
        } else if self.room() == 0 {
            Err(NotAdded::Full { capacity: self.capacity })
        } else {
            self.failed.retain(|failed| *failed != peer);
            let peers = self.peers.to_mut();
            peers.push(peer);
            self.by_address.insert_last(peers);
            Ok(())
        }
    }

    /// Removes a peer. Returns whether it was in the view.
    pub fn remove(&mut self, peer: &P) -> bool {
        let Some(index) = self.position(peer) else { return false };
        let peers = self.peers.to_mut();
        peers.remove(index);
        self.by_address.rebuild(peers);
        true
    }

    /// Removes a peer that has failed, and remembers it. Returns whether it was in the view.
    ///
    /// A [contact](Peer::is_contact) is removed, but not remembered: it is only an address, where
    /// another node may start.
    pub fn remove_failed(&mut self, peer: &P) -> bool {
        self.remove_failed_in_step(peer, &[])
    }

    /// Like `remove_failed`. `step` lists the view changes of the current step; if the list of
    /// failed peers is full, only the failures in `step` are kept.
    pub(crate) fn remove_failed_in_step(&mut self, peer: &P, step: &[Change<P>]) -> bool {
        let was_there = self.remove(peer);
        if was_there && !peer.is_contact() {
            if self.failed.len() >= self.capacity.min(MAX_FAILED) as usize {
                self.failed.retain(|earlier| step.contains(&Change::Down(*earlier)));
            }
            self.failed.push(*peer);
        }
        was_there
    }

    /// Called when a message from `sender` arrives. Removes `sender`, and any earlier epoch of its
    /// address, from the failed peers.
    pub(crate) fn forget_failure(&mut self, sender: &P) {
        if !self.failed.is_empty() {
            self.failed.retain(|failed| !sender.answers_for(failed));
        }
    }

    /// If the view holds the address of `sender` with an earlier or unknown epoch, replaces that
    /// entry with `sender`. Returns the old entry.
    pub(crate) fn renew(&mut self, sender: P) -> Option<P> {
        let index = self.by_address.other_life(self.peers(), &sender)?;
        let is_later = sender.supersedes(&self.peers()[index]);
        is_later.then(|| core::mem::replace(&mut self.peers.to_mut()[index], sender))
    }
}

/// A neighbourhood as it is stored, before it is checked.
#[derive(Deserialize)]
#[serde(bound = "")]
pub(crate) struct Unchecked<P: Peer> {
    pub(crate) me: P,
    pub(crate) capacity: u32,
    pub(crate) peers: Vec<P>,
    pub(crate) failed: Vec<P>,
}

impl<P: Peer> TryFrom<Unchecked<P>> for Neighborhood<P> {
    type Error = NotAdded;

    fn try_from(unchecked: Unchecked<P>) -> Result<Self, NotAdded> {
        let mut view = Self::new(unchecked.me, unchecked.capacity);
        for peer in unchecked.peers {
            view.add(peer)?;
        }
        if unchecked.failed.iter().any(|failed| view.contains(failed) || view.is_oneself(failed)) {
            return Err(NotAdded::Failed);
        }
        if unchecked.failed.len() > MAX_FAILED as usize {
            return Err(NotAdded::Full { capacity: MAX_FAILED });
        }
        view.failed = unchecked.failed;
        Ok(view)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_view_is_bounded_and_holds_neither_its_owner_nor_duplicates() {
        let mut view = Neighborhood::new(0_u8, 2);
        assert_eq!(view.add(0), Err(NotAdded::Oneself));
        assert_eq!(view.add(1), Ok(()));
        assert_eq!(view.add(1), Err(NotAdded::Present));
        assert_eq!(view.add(2), Ok(()));
        assert_eq!(view.add(3), Err(NotAdded::Full { capacity: 2 }));
        assert!(view.remove(&1) && !view.remove(&1));
        assert_eq!(view.add(3), Ok(()));
        assert_eq!(view.peers(), [2, 3]);
    }

    #[test]
    fn a_failed_peer_is_not_added_before_it_sends_a_message() {
        let mut view = Neighborhood::new(0_u8, 3);
        for peer in 1..=3 {
            assert_eq!(view.add(peer), Ok(()));
        }
        assert!(view.remove_failed(&1) && !view.remove_failed(&1));
        assert_eq!((view.add(1), view.has_failed(&1)), (Err(NotAdded::Failed), true));
        view.forget_failure(&2);
        assert_eq!(view.add(1), Err(NotAdded::Failed));
        view.forget_failure(&1);
        assert_eq!((view.add(1), view.has_failed(&1)), (Ok(()), false));
    }

    #[test]
    fn an_empty_view_takes_in_a_failed_peer() {
        let mut view = Neighborhood::new(0_u8, 2);
        assert_eq!((view.add(1), view.add(2)), (Ok(()), Ok(())));
        assert!(view.remove_failed(&1) && view.remove_failed(&2));
        assert_eq!((view.add(2), view.has_failed(&2)), (Ok(()), false));
        assert_eq!((view.add(1), view.failed()), (Err(NotAdded::Failed), &[1][..]));
    }

    /// Creates a view of capacity 2 in which peer 9 has failed. Then lets the given peers fail
    /// within one step, and returns the failures that the view remembers.
    fn failures_after_9(in_one_step: [u8; 2]) -> Vec<u8> {
        let mut view = Neighborhood::new(0_u8, 2);
        assert_eq!(view.add(9), Ok(()));
        assert!(view.remove_failed(&9));
        assert_eq!((view.add(1), view.add(2)), (Ok(()), Ok(())));
        let step = in_one_step.map(Change::Down);
        for peer in in_one_step {
            assert!(view.remove_failed_in_step(&peer, &step));
        }
        let mut failed = view.failed().to_vec();
        failed.sort_unstable();
        failed
    }

    #[test]
    fn a_full_memory_discards_earlier_steps_whatever_the_order_within_a_step() {
        assert_eq!(failures_after_9([1, 2]), [1, 2]);
        assert_eq!(failures_after_9([2, 1]), [1, 2]);
    }

    #[test]
    fn a_file_cannot_smuggle_in_a_broken_view() {
        let read = |peers: &[u8], failed: &[u8]| {
            let written = postcard::to_allocvec(&(0_u8, 1_u32, peers, failed)).expect("bytes");
            postcard::from_bytes::<Neighborhood<u8>>(&written).is_ok()
        };
        assert!(read(&[1], &[]) && read(&[1], &[2]));
        assert!(!read(&[1, 2], &[]), "an overfull view");
        let (most, too_many): (Vec<u8>, Vec<u8>) = ((2..66).collect(), (2..67).collect());
        assert!(read(&[1], &most) && !read(&[1], &too_many), "more failures than are remembered");
        assert!(!read(&[1], &[1]) && !read(&[1], &[0]), "broken failures");
    }
}
