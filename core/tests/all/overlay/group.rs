//! A group in lockstep. Each node is checked after each of its steps.

use std::collections::{BTreeSet, VecDeque};

use rumormill_contract::{Effect, Effects, Event, Node, Peer, Protocol, SocketPeer, Ticks};
use rumormill_protocols::protocols::{adoption, cyclon, neighbor_management, random_walk};
use rumormill_protocols::stacks::overlay::{Overlay, Settings, Timer};

use super::Process;
use crate::common::{self, Source, source, view};

/// Asserts that each layer tracks exactly the neighbours in the view.
pub(crate) fn assert_layers_match_view<P: Peer>(node: &Process<P>) {
    let neighbors = |peers: &mut dyn Iterator<Item = P>| common::sorted(peers);
    let in_view = neighbors(&mut node.neighborhood.peers().iter().copied());
    let overlay = &node.protocol;
    let shuffled = neighbors(&mut overlay.shuffle.entries().iter().map(|entry| entry.peer));
    let managed = neighbors(&mut overlay.neighbors.neighbors());
    assert_eq!((&shuffled, &managed), (&in_view, &in_view));
}

/// Asserts that all lists of the node are within their limits.
pub(crate) fn assert_within_bounds<P: Peer>(node: &Process<P>, settings: &Settings) {
    assert_layers_match_view(node);
    let (me, peers) = (node.me(), node.neighborhood.peers());
    assert!(peers.len() <= node.neighborhood.capacity() as usize, "{peers:?}");
    for (index, peer) in peers.iter().enumerate() {
        assert!(!peer.shares_place_with(&me), "{me:?} knows itself");
        assert!(!peers[..index].iter().any(|other| peer.shares_place_with(other)), "{peers:?}");
    }
    let Overlay { neighbors, walk, adoption, shuffle } = &node.protocol;
    assert!(neighbors.searches() <= settings.neighbors.searches);
    assert!(neighbors.watchers() <= usize::from(settings.neighbors.watchers));
    assert!(neighbors.acquaintances().len() <= usize::from(settings.neighbors.acquaintances));
    assert!(walk.awaited() <= usize::from(settings.walk.started));
    let (carried, recognised) = walk.carried();
    assert!(carried.max(recognised) <= usize::from(settings.walk.carried));
    assert!(adoption.asked() <= usize::from(settings.adoption.asked));
    assert!(shuffle.entries().iter().all(|entry| entry.age <= settings.shuffle.max_age));
    let offered = shuffle.exchange().map_or(0, |(_, offered)| offered.len());
    assert!(offered < usize::from(settings.shuffle.length));
}

/// Asserts that a timer is set for everything that the node waits for.
pub(crate) fn assert_timers_are_set<P: Peer>(node: &Process<P>, armed: &Armed<P, Overlay<P>>) {
    let Overlay { walk, adoption, .. } = &node.protocol;
    let is_armed = |timer| armed.iter().any(|(_, armed)| *armed == timer);
    assert!(is_armed(Timer::Neighbors(neighbor_management::Period)));
    assert!(is_armed(Timer::Shuffle(cyclon::Period)));
    let is_awaited = walk.awaited() > 0 || walk.carried().0 > 0;
    assert!(!is_awaited || is_armed(Timer::Walk(random_walk::Period)));
    assert_eq!(adoption.asked() > 0, is_armed(Timer::Adoption(adoption::Period)));
}

pub(crate) type Armed<P, X> = Vec<(Ticks, <X as Protocol<P>>::Timer)>;

/// A check of a node after each step, with its armed timers.
pub(crate) type Check<P, X> = Box<dyn Fn(&Node<P, X>, &Armed<P, X>)>;

/// A group in lockstep. In each round all due timers fire. Then all messages arrive, and all
/// messages that they cause, the oldest first.
pub(crate) struct Group<P: Peer, X: Protocol<P>> {
    pub(crate) nodes: Vec<Node<P, X>>,
    pub(crate) armed: Vec<Armed<P, X>>,
    pub(crate) in_flight: VecDeque<(P, P, X::Message)>,
    pub(crate) now: u32,
    pub(crate) random: Source,
    pub(crate) effects: Effects<P, X>,
    pub(crate) check: Check<P, X>,
}

pub(crate) const TICKS_PER_ROUND: u32 = 5;

impl<P: Peer, X: Protocol<P>> Group<P, X> {
    pub(crate) fn new(seed: u64, check: Check<P, X>) -> Self {
        let (nodes, armed, in_flight) = (Vec::new(), Vec::new(), VecDeque::new());
        Self {
            nodes,
            armed,
            in_flight,
            now: 0,
            random: source(seed),
            effects: Effects::new(),
            check,
        }
    }

    pub(crate) fn join(&mut self, node: Node<P, X>) {
        self.armed.push(Vec::new());
        self.nodes.push(node);
        self.handle(self.nodes.len() - 1, Event::Start);
    }

    /// The index of the node that receives messages to this peer, which may be a bare address or an
    /// earlier incarnation.
    pub(crate) fn index_of(&self, peer: &P) -> Option<usize> {
        self.nodes.iter().position(|node| node.me().answers_for(peer))
    }

    pub(crate) fn handle(&mut self, index: usize, event: Event<P, X>) {
        let Self { nodes, armed, in_flight, now, random, effects, check } = self;
        let (node, armed) = (&mut nodes[index], &mut armed[index]);
        node.handle(event, random, effects);
        assert_eq!((effects.overflow(), effects.undone_changes()), (0, 0));
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    in_flight.extend(to.iter().map(|&to| (to, node.me(), message.clone())));
                }
                Effect::Arm { timer, after } => {
                    armed.retain(|(_, other)| *other != timer);
                    armed.push((Ticks(*now + after.0), timer));
                }
                Effect::Disarm { timer } => armed.retain(|(_, other)| *other != timer),
                Effect::Notify(_) => {}
            }
        }
        check(node, armed);
    }

    pub(crate) fn deliver_all(&mut self) {
        while let Some((to, from, message)) = self.in_flight.pop_front() {
            if let Some(index) = self.index_of(&to) {
                self.handle(index, Event::Message { from, message });
            }
        }
    }

    pub(crate) fn round(&mut self) {
        self.now += TICKS_PER_ROUND;
        for index in 0..self.nodes.len() {
            while let Some(due) = self.armed[index].iter().position(|due| due.0.0 <= self.now) {
                let (_, timer) = self.armed[index].swap_remove(due);
                self.handle(index, Event::Timer(timer));
            }
        }
        self.deliver_all();
    }

    pub(crate) fn rounds(&mut self, rounds: u32) {
        (0..rounds).for_each(|_| self.round());
    }

    pub(crate) fn crash(&mut self, places: usize) {
        self.nodes.truncate(places);
        self.armed.truncate(places);
    }

    pub(crate) fn degrees(&self) -> Vec<usize> {
        self.nodes.iter().map(|node| node.neighborhood.peers().len()).collect()
    }

    pub(crate) fn in_degrees(&self) -> Vec<usize> {
        let views = || self.nodes.iter().map(|node| &node.neighborhood);
        let known = |me: P| views().filter(|view| view.contains(&me)).count();
        self.nodes.iter().map(|node| known(node.me())).collect()
    }

    pub(crate) fn has_a_dead_link(&self) -> bool {
        let mut known = self.nodes.iter().flat_map(|node| node.neighborhood.peers());
        known.any(|peer| self.nodes.iter().all(|node| node.me() != *peer))
    }

    /// Whether the views connect all nodes, by links in either direction.
    pub(crate) fn is_connected(&self) -> bool {
        let mut reached = BTreeSet::from([0]);
        loop {
            let before = reached.len();
            for (index, node) in self.nodes.iter().enumerate() {
                let linked =
                    node.neighborhood.peers().iter().filter_map(|peer| self.index_of(peer));
                let linked: Vec<usize> = linked.collect();
                if reached.contains(&index) {
                    reached.extend(linked);
                } else if linked.iter().any(|other| reached.contains(other)) {
                    reached.insert(index);
                }
            }
            if reached.len() == before {
                return before == self.nodes.len();
            }
        }
    }
}

/// A group of overlays. Each is checked after each of its steps.
pub(crate) fn group(settings: &Settings, seed: u64) -> Group<SocketPeer, Overlay<SocketPeer>> {
    let settings = settings.clone();
    Group::new(
        seed,
        Box::new(move |node, armed| {
            assert_within_bounds(node, &settings);
            assert_timers_are_set(node, armed);
        }),
    )
}

pub(crate) fn overlay(
    me: SocketPeer,
    capacity: u32,
    contacts: &[SocketPeer],
    settings: &Settings,
) -> Process<SocketPeer> {
    Node::new(view(me, [], capacity), Overlay::new(settings.clone(), contacts.to_vec()))
}
