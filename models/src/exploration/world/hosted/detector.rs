//! The failure detector of the hosted world: the views that it can give a node, and the right one.
//!
//! A node that moves to a new address in its life `l` adds `nodes << (l - 1)` to its index. So a peer shows which
//! node it is, and which peers that has been.

use std::ops::Deref;

use rumormill_core::{Change, Peer};

use super::{MAX_NODES, MAX_RESTARTS, State, Steps};
use crate::ModelPeer;

/// The change of a view that concerns this peer, if the detector can make one. A view holds one epoch of an
/// address, and not its owner's. Complete nodes are tested against this rule, and against [`apply`].
pub(crate) fn change_of<P: Peer>(me: P, view: &[P], peer: P) -> Option<Change<P>> {
    if view.contains(&peer) {
        return Some(Change::Down(peer));
    }
    let is_taken = view.iter().chain([&me]).any(|it| it.shares_place_with(&peer));
    (!is_taken).then_some(Change::Up(peer))
}

/// A view is in the order of its `Up`s.
pub(crate) fn apply<P: Peer>(view: &mut Vec<P>, change: Change<P>) {
    match change {
        Change::Up(peer) => view.push(peer),
        Change::Down(peer) => view.retain(|it| *it != peer),
    }
}

const CAPACITY: usize = (MAX_NODES - 1 + MAX_RESTARTS) as usize;

/// A list of peers that is small enough for the key of a memoised step.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct View {
    length: u8,
    peers: [ModelPeer; CAPACITY],
}

impl View {
    const EMPTY: Self = Self { length: 0, peers: [ModelPeer(0); CAPACITY] };

    fn with(mut self, peer: ModelPeer) -> Self {
        self.peers[usize::from(self.length)] = peer;
        self.length += 1;
        self
    }

    /// Whether it consists of these peers, in any order.
    pub(super) fn has_peers(&self, peers: &[ModelPeer]) -> bool {
        self.len() == peers.len() && peers.iter().all(|it| self.contains(it))
    }
}

impl Deref for View {
    type Target = [ModelPeer];

    fn deref(&self) -> &[ModelPeer] {
        &self.peers[..self.length.into()]
    }
}

/// The processes of a state.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Truth {
    /// The life of each node that runs, or that starts next.
    pub(super) current: View,
    pub(super) running: View,
}

impl Truth {
    pub(super) fn of(steps: &Steps, state: &State) -> Self {
        let nodes = state.locals.iter().map(|&local| steps.summary(local));
        nodes.fold(Self { current: View::EMPTY, running: View::EMPTY }, |truth, node| Self {
            current: truth.current.with(node.me),
            running: if node.alive { truth.running.with(node.me) } else { truth.running },
        })
    }

    pub(super) fn node_of(&self, peer: ModelPeer) -> u8 {
        peer.place() % self.current.length
    }

    pub(super) fn next_life(&self, peer: ModelPeer, moves: bool) -> ModelPeer {
        let distance = if moves { self.current.length << peer.life() } else { 0 };
        ModelPeer::new(peer.place() + distance, peer.life() + 1)
    }

    /// The current lives, and all earlier ones.
    pub(super) fn lives(&self) -> impl Iterator<Item = ModelPeer> {
        let nodes = self.current.length;
        self.current.iter().flat_map(move |it| {
            (0..=it.life()).map(move |life| ModelPeer::new(it.place() % (nodes << life), life))
        })
    }

    /// The right view.
    pub(super) fn view_of(&self, me: ModelPeer) -> View {
        self.running.iter().copied().filter(|it| *it != me).fold(View::EMPTY, View::with)
    }

    /// The possible changes of a view.
    pub(super) fn changes(&self, me: ModelPeer, view: &[ModelPeer]) -> Vec<Change<ModelPeer>> {
        self.lives().filter_map(|peer| change_of(me, view, peer)).collect()
    }

    pub(super) fn is_mistake(&self, change: Change<ModelPeer>) -> bool {
        self.running.contains(&change.peer()) == matches!(change, Change::Down(_))
    }

    /// All views that changes can lead to, the right one first.
    pub(super) fn views(&self, me: ModelPeer) -> Vec<View> {
        let (mut views, mut next) = (vec![View::EMPTY], 0);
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
