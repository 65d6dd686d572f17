//! The modelled failure detector. It decides each node's *view*: the peers that the node believes
//! to be running. This module lists the possible views, and the correct one.
//!
//! Each restart creates a new *incarnation* of a node, possibly at a new address. `ModelPeer` calls
//! the address `place`, and the incarnation `life`.
//!
//! The model does not store a node's earlier addresses, but computes them from its current address.
//! Let `n` be the number of nodes. If incarnation `i` starts at a new address, that address is the
//! previous one plus `n << (i - 1)`. For example, node 1 of 3 moves from address 1 to 4, and then
//! to 10.
//!
//! So `address % n` is the node's index, and `address % (n << i)` was its address in incarnation
//! `i`.

use std::ops::Deref;

use rumormill_contract::{Change, Peer};

use super::{MAX_NODES, MAX_RESTARTS, State, Steps};
use crate::ModelPeer;

/// The change that the detector can make to `view` for this peer. A listed peer can go down, and an
/// unlisted peer can come up. Returns `None` if the peer's address is already taken, by `me` or by
/// another entry.
///
/// The tests in `stress::hosted::conformance` check that real `Endpoint`s follow this rule and
/// [`apply`].
pub fn change_of<P: Peer>(me: P, view: &[P], peer: P) -> Option<Change<P>> {
    if view.contains(&peer) {
        return Some(Change::Down(peer));
    }
    let is_taken = view.iter().chain([&me]).any(|it| it.shares_place_with(&peer));
    (!is_taken).then_some(Change::Up(peer))
}

/// Applies a change. A new neighbour can take any position, which `position` chooses.
pub fn apply<P: Peer>(view: &mut Vec<P>, change: Change<P>, position: impl FnOnce(&[P]) -> usize) {
    match change {
        Change::Up(peer) => view.insert(position(view), peer),
        Change::Down(peer) => view.retain(|it| *it != peer),
    }
}

/// The maximum size of a view: all other nodes, plus one additional address for each restart.
const CAPACITY: usize = (MAX_NODES - 1 + MAX_RESTARTS) as usize;

/// A list of peers, stored inline. It is cheap to copy and hash, because it is part of the key
/// under which a node's steps are cached.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct PeerList {
    length: u8,
    peers: [ModelPeer; CAPACITY],
}

impl PeerList {
    const EMPTY: Self = Self { length: 0, peers: [ModelPeer(0); CAPACITY] };

    fn with(mut self, peer: ModelPeer) -> Self {
        self.peers[usize::from(self.length)] = peer;
        self.length += 1;
        self
    }

    /// Whether the list has exactly these peers, in any order.
    pub(super) fn has_peers(&self, peers: &[ModelPeer]) -> bool {
        self.len() == peers.len() && peers.iter().all(|it| self.contains(it))
    }
}

impl Deref for PeerList {
    type Target = [ModelPeer];

    fn deref(&self) -> &[ModelPeer] {
        &self.peers[..self.length.into()]
    }
}

/// The true membership in a state, which the views of the nodes approximate.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Membership {
    /// For each node, the incarnation that is running or that starts next.
    pub(super) current: PeerList,
    /// The incarnations that are running.
    pub(super) running: PeerList,
}

impl Membership {
    pub(super) fn of(steps: &Steps, state: &State) -> Self {
        let nodes = state.locals.iter().map(|&local| steps.summary(local));
        nodes.fold(
            Self { current: PeerList::EMPTY, running: PeerList::EMPTY },
            |membership, node| Self {
                current: membership.current.with(node.me),
                running: if node.alive {
                    membership.running.with(node.me)
                } else {
                    membership.running
                },
            },
        )
    }

    /// The membership in which `peer` is the current incarnation of its node.
    pub(super) fn with(mut self, peer: ModelPeer, is_running: bool) -> Self {
        self.current.peers[usize::from(self.node_of(peer))] = peer;
        let runs =
            |it: &ModelPeer| if *it == peer { is_running } else { self.running.contains(it) };
        let running =
            self.current.iter().copied().filter(runs).fold(PeerList::EMPTY, PeerList::with);
        Self { running, ..self }
    }

    /// The number of restarts so far, of all nodes.
    pub(super) fn restarts(&self) -> u8 {
        self.current.iter().map(|it| it.life()).sum()
    }

    pub(super) fn node_of(&self, peer: ModelPeer) -> u8 {
        peer.place() % self.current.length
    }

    pub(super) fn next_incarnation(&self, peer: ModelPeer, moves: bool) -> ModelPeer {
        let distance = if moves { self.current.length << peer.life() } else { 0 };
        ModelPeer::new(peer.place() + distance, peer.life() + 1)
    }

    /// The current incarnations, and all earlier ones.
    pub(super) fn incarnations(&self) -> impl Iterator<Item = ModelPeer> {
        let nodes = self.current.length;
        self.current.iter().flat_map(move |it| {
            (0..=it.life()).map(move |life| ModelPeer::new(it.place() % (nodes << life), life))
        })
    }

    /// The correct view of a node: all other running nodes.
    pub(super) fn view_of(&self, me: ModelPeer) -> PeerList {
        self.running.iter().copied().filter(|it| *it != me).fold(PeerList::EMPTY, PeerList::with)
    }

    /// The possible changes of a view.
    pub(super) fn changes(&self, me: ModelPeer, view: &[ModelPeer]) -> Vec<Change<ModelPeer>> {
        self.incarnations().filter_map(|peer| change_of(me, view, peer)).collect()
    }

    pub(super) fn is_mistake(&self, change: Change<ModelPeer>) -> bool {
        self.running.contains(&change.peer()) == matches!(change, Change::Down(_))
    }

    /// All views that the detector can give a node, in every order of their peers. The correct view
    /// comes first.
    pub(super) fn views(&self, me: ModelPeer) -> Vec<PeerList> {
        let (mut views, mut next) = (vec![PeerList::EMPTY], 0);
        while let Some(&view) = views.get(next) {
            let ups = self.changes(me, &view).into_iter().filter(|it| matches!(it, Change::Up(_)));
            views.extend(ups.map(|it| view.with(it.peer())));
            next += 1;
        }
        let right = self.view_of(me);
        views.sort_by_key(|view| *view != right);
        views
    }
}
