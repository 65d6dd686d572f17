//! Interface 2 of the paper: the neighbourhood, a bounded partial view of the group.

use alloc::vec::Vec;

use hashbrown::HashSet;
use serde::{Deserialize, Serialize};

use crate::places::Places;
use crate::view::{List, ring};
use crate::{Change, MAX_CHANGES, Peer, as_set};

/// The most failed peers that a view remembers. A view with a smaller capacity remembers as many as
/// its capacity, or all failures of one step.
///
/// Our choice: views have a few dozen entries, so all neighbours may fail at once and be
/// remembered.
pub const MAX_FAILED: u32 = 64;

/// The peers that a process knows and works with: at most `capacity`, never the process itself, and
/// at most one life of each place. They are in order of arrival, which has no meaning.
///
/// **A view remembers failed peers.** A peer that does not answer is removed, but other processes
/// still hold pointers to it and pass them on. Without a memory, two processes can hand each other
/// a pointer to a dead peer for ever: each removes it while the other holds a fresh copy. So
/// [`remove_failed`](Self::remove_failed) also records the peer, and [`add`](Self::add) refuses it
/// until a message arrives from it or from a later life of it. The view keeps this memory, and not
/// a protocol, since every layer adds to the view and any of them may detect a failure.
///
/// - The memory is bounded. When it is full, a new failure discards the failures of earlier steps.
///   It keeps those of the same step, so their order makes no difference.
/// - If the view is empty, any peer can be added: this process may itself have been cut off.
/// - A live peer that was taken for failed, because messages were lost, stays out of this one view
///   until it sends a message.
/// - Neighbour management pings the recorded peers, so that a group that was split becomes one
///   again ([`neighbor_management`](crate::protocols::neighbor_management)).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "", try_from = "Unchecked<P>")]
pub struct Neighborhood<P: Peer> {
    me: P,
    capacity: u32,
    peers: List<P>,
    /// The peers that have failed and have sent nothing since.
    #[serde(serialize_with = "as_set")]
    failed: Vec<P>,
    /// Finds the earlier life of a message's sender in the view.
    #[serde(skip)]
    places: Places,
}

/// Why a peer was not added to a neighbourhood.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
pub enum NotAdded {
    /// The view is full.
    #[error("the view is full with {capacity} peers; remove one first")]
    Full {
        /// The capacity of the view.
        capacity: u32,
    },
    /// The view already holds the peer, or another life of it.
    #[error("the view already has a peer at this address")]
    Present,
    /// The peer is this process, or another life of it.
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
    /// An empty view of the process `me`, with room for `capacity` peers.
    #[must_use]
    pub fn new(me: P, capacity: u32) -> Self {
        let (peers, failed) = (List::default(), Vec::new());
        Self { me, capacity, peers, failed, places: Places::default() }
    }

    /// A full view that holds `peers` without `me`. If several of them are lives of one place, it
    /// holds the first.
    #[must_use]
    pub fn of(me: P, peers: impl IntoIterator<Item = P>) -> Self {
        let mut view = Self::new(me, u32::MAX);
        let mut met = HashSet::new();
        for peer in peers.into_iter().filter(|&peer| met.insert(peer)) {
            let _oneself_and_other_lives_are_left_out = view.add_stranger(peer);
        }
        view.capacity = view.peers().len() as u32;
        view
    }

    /// The full views of a group in which each process knows all others, in the order of `peers`.
    /// Duplicates are left out, and so are further lives of a place.
    ///
    /// The views share one list. A view that changes gets a copy of its own.
    pub fn complete(peers: impl IntoIterator<Item = P>) -> impl Iterator<Item = Self> {
        let mut peers = peers.into_iter();
        let of_first = peers.next().map(|first| Self::of(first, peers));
        of_first.into_iter().flat_map(|Self { me, capacity, peers, .. }| {
            let mut group = Vec::from([me]);
            group.extend_from_slice(peers.as_slice());
            let ring = ring(&group);
            group.into_iter().enumerate().map(move |(place, me)| {
                let peers = List::all_but(&ring, place);
                let places = Places::of(peers.as_slice());
                Self { me, capacity, peers, failed: Vec::new(), places }
            })
        })
    }

    /// The process that this view belongs to.
    #[must_use]
    pub fn me(&self) -> P {
        self.me
    }

    /// The most peers that the view can hold.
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
        let place = self.places.position(self.peers(), peer)?;
        (self.peers()[place] == *peer).then_some(place)
    }

    /// Whether the peer, or another life of it, is in the view.
    #[must_use]
    pub fn knows(&self, peer: &P) -> bool {
        self.contains(peer) || self.places.other_life(self.peers(), peer).is_some()
    }

    /// Whether a later life of the peer is in the view.
    #[must_use]
    pub fn knows_later(&self, peer: &P) -> bool {
        let other = self.places.other_life(self.peers(), peer);
        other.is_some_and(|place| self.peers()[place].supersedes(peer))
    }

    /// Whether the peer is this process, or another life of it.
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

    /// How many more peers fit into the view.
    #[must_use]
    pub fn room(&self) -> usize {
        (self.capacity as usize).saturating_sub(self.peers().len())
    }

    /// Adds a peer.
    ///
    /// It does not replace another life of the peer. Only a message from the peer itself does
    /// ([`Node::handle`](crate::Node::handle)): what other processes say about it may be old or
    /// forged.
    ///
    /// # Errors
    /// If the view is full, or holds the peer or another life of it; if the peer is this process;
    /// if the peer has failed and the view is not empty.
    pub fn add(&mut self, peer: P) -> Result<(), NotAdded> {
        if self.contains(&peer) { Err(NotAdded::Present) } else { self.add_stranger(peer) }
    }

    /// Adds a peer that is not in the view. Another life of it may be.
    fn add_stranger(&mut self, peer: P) -> Result<(), NotAdded> {
        if self.is_oneself(&peer) {
            Err(NotAdded::Oneself)
        } else if self.places.other_life(self.peers(), &peer).is_some() {
            Err(NotAdded::Present)
        } else if self.has_failed(&peer) && !self.peers().is_empty() {
            Err(NotAdded::Failed)
        } else if self.room() == 0 {
            Err(NotAdded::Full { capacity: self.capacity })
        } else {
            self.failed.retain(|failed| *failed != peer);
            let peers = self.peers.to_mut();
            peers.push(peer);
            self.places.insert_last(peers);
            Ok(())
        }
    }

    /// Removes a peer. Returns whether it was in the view.
    pub fn remove(&mut self, peer: &P) -> bool {
        let Some(place) = self.position(peer) else { return false };
        let peers = self.peers.to_mut();
        peers.remove(place);
        self.places.rebuild(peers);
        true
    }

    /// Removes a peer that has failed, and remembers it. Returns whether it was in the view.
    ///
    /// A contact is removed, but not remembered: it names an address, where another process may
    /// start.
    pub fn remove_failed(&mut self, peer: &P) -> bool {
        self.remove_failed_in_step(peer, &[])
    }

    /// The same, after these changes of the current step.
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

    /// A message from `sender` arrived, so neither it nor an earlier life of it has failed.
    pub(crate) fn forget_failure(&mut self, sender: &P) {
        if !self.failed.is_empty() {
            self.failed.retain(|failed| !sender.answers_for(failed));
        }
    }

    /// Replaces the earlier life of `sender`, or the contact for it, by `sender`. Returns what it
    /// replaced.
    pub(crate) fn renew(&mut self, sender: P) -> Option<P> {
        let place = self.places.other_life(self.peers(), &sender)?;
        let is_later = sender.supersedes(&self.peers()[place]);
        is_later.then(|| core::mem::replace(&mut self.peers.to_mut()[place], sender))
    }
}

/// A neighbourhood as it is stored, before it is checked.
#[derive(Deserialize)]
#[serde(bound = "")]
struct Unchecked<P: Peer> {
    me: P,
    capacity: u32,
    peers: Vec<P>,
    failed: Vec<P>,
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

    /// A view of two that remembers the failure of 9, and then notes these failures in one step.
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
