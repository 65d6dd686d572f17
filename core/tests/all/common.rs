//! Shared by the tests: single machines, their settings, and groups under a random scheduler.

mod scheduler;
mod settings;

use rumormill_contract::bytes::Bytes;
use rumormill_contract::rand::SeedableRng;
use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::rumor::{Id, Rumor};
use rumormill_contract::wire::{Wire, encode_message};
use rumormill_contract::{
    Bias, Effect, Effects, Epoch, Event, FromRng, Neighborhood, Node, Peer, Positions, Protocol,
    Randomness, SocketPeer, Ticks,
};
use serde::{Deserialize, Serialize};

pub(crate) use scheduler::{run_recorded, run_without_requests};
pub(crate) use settings::*;

/// The generator that all tests use.
pub(crate) type Source = FromRng<Xoshiro256PlusPlus>;

pub(crate) fn source(seed: u64) -> Source {
    FromRng(Xoshiro256PlusPlus::seed_from_u64(seed))
}

/// A source of randomness for steps that must not draw.
pub(crate) struct NoDraw;

impl Randomness for NoDraw {
    fn below(&mut self, outcomes: u32) -> u32 {
        panic!("a draw of one of {outcomes}")
    }

    fn subset(&mut self, size: usize, of: u32) -> Positions {
        panic!("a draw of {size} of {of}")
    }

    fn coin(&mut self, bias: Bias) -> bool {
        panic!("a coin of {bias:?}")
    }
}

/// A single node that a test drives step by step.
pub(crate) struct Machine<P: Peer, X: Protocol<P>> {
    pub(crate) node: Node<P, X>,
    pub(crate) effects: Effects<P, X>,
}

impl<P: Peer, X: Protocol<P>> Machine<P, X> {
    pub(crate) fn new(me: P, neighbors: impl IntoIterator<Item = P>, protocol: X) -> Self {
        let node = Node::new(Neighborhood::of(me, neighbors), protocol);
        Self { node, effects: Effects::new() }
    }

    /// A node whose view has the given capacity, so that it can gain neighbours.
    pub(crate) fn with_capacity(
        me: P,
        neighbors: impl IntoIterator<Item = P>,
        capacity: u32,
        protocol: X,
    ) -> Self {
        let node = Node::new(view(me, neighbors, capacity), protocol);
        Self { node, effects: Effects::new() }
    }

    /// Starts the node, which must not draw.
    pub(crate) fn start(&mut self) -> Vec<Effect<'static, P, X>> {
        self.act(Event::Start, &mut NoDraw)
    }

    /// The neighbours, sorted.
    pub(crate) fn neighbors(&self) -> Vec<P> {
        sorted(self.node.neighborhood.peers().iter().copied())
    }

    /// Handles one event, and returns its effects.
    pub(crate) fn act(
        &mut self,
        event: Event<P, X>,
        random: &mut dyn Randomness,
    ) -> Vec<Effect<'static, P, X>> {
        self.node.handle(event, random, &mut self.effects);
        self.effects.iter().map(owned).collect()
    }

    /// Handles a message. The step must not draw.
    pub(crate) fn receive(&mut self, from: P, message: X::Message) -> Vec<Effect<'static, P, X>> {
        self.act(Event::Message { from, message }, &mut NoDraw)
    }

    /// Handles a request. The step must not draw.
    pub(crate) fn ask(&mut self, request: X::Request) -> Vec<Effect<'static, P, X>> {
        self.act(Event::Request(request), &mut NoDraw)
    }
}

fn owned<P: Peer, X: Protocol<P>>(effect: Effect<'_, P, X>) -> Effect<'static, P, X> {
    match effect {
        Effect::Send { to, message } => Effect::Send { to: to.into_owned().into(), message },
        Effect::Arm { timer, after } => Effect::Arm { timer, after },
        Effect::Disarm { timer } => Effect::Disarm { timer },
        Effect::Notify(notice) => Effect::Notify(notice),
    }
}

/// The messages among the effects, with their destinations.
pub(crate) fn sent<P: Peer, X: Protocol<P>>(
    effects: &[Effect<'_, P, X>],
) -> Vec<(Vec<P>, X::Message)> {
    effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Send { to, message } => Some((to.to_vec(), message.clone())),
            _ => None,
        })
        .collect()
}

/// The notices among the effects.
pub(crate) fn notices<P: Peer, X: Protocol<P>>(effects: &[Effect<'_, P, X>]) -> Vec<X::Notice> {
    effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Notify(notice) => Some(notice.clone()),
            _ => None,
        })
        .collect()
}

/// A view with these neighbours and this capacity.
pub(crate) fn view<P: Peer>(
    me: P,
    neighbors: impl IntoIterator<Item = P>,
    capacity: u32,
) -> Neighborhood<P> {
    let mut view = Neighborhood::new(me, capacity);
    for neighbor in neighbors {
        view.add(neighbor).expect("a neighbour");
    }
    view
}

pub(crate) fn sorted<T: Ord>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut items: Vec<T> = items.into_iter().collect();
    items.sort();
    items
}

/// The timers that the effects cancel.
pub(crate) fn disarmed<P: Peer, X: Protocol<P>>(effects: &[Effect<'_, P, X>]) -> Vec<X::Timer> {
    effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Disarm { timer } => Some(*timer),
            _ => None,
        })
        .collect()
}

/// The timers that the effects set, with their delays.
pub(crate) fn armed<P: Peer, X: Protocol<P>>(
    effects: &[Effect<'_, P, X>],
) -> Vec<(X::Timer, Ticks)> {
    effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Arm { timer, after } => Some((*timer, *after)),
            _ => None,
        })
        .collect()
}

pub(crate) fn rumor(origin: u32, sequence: u64, length: usize) -> Rumor<u32> {
    rumor_of(origin, sequence, length)
}

pub(crate) fn rumor_of<P: Peer>(origin: P, sequence: u64, length: usize) -> Rumor<P> {
    Rumor { id: Id { origin, sequence }, payload: Bytes::from(vec![sequence as u8; length]) }
}

/// A socket peer with the longest possible encoding.
pub(crate) fn longest_peer(port: u16) -> SocketPeer {
    use std::net::{IpAddr, Ipv6Addr, SocketAddr};
    let address = SocketAddr::new(IpAddr::V6(Ipv6Addr::from_bits(u128::MAX)), port | 0x8000);
    SocketPeer::new(address, rumormill_contract::Epoch(u64::MAX))
}

/// The incarnation `epoch` of the node with this index. Epoch 0 gives its bare address, as for a
/// seed.
pub(crate) fn peer_at(index: u8, epoch: u64) -> SocketPeer {
    SocketPeer::new(([10, 0, 0, index], 7000).into(), Epoch(epoch))
}

/// A peer of 30 bytes: the longest for which the size limits of messages hold.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub(crate) struct WidePeer([u8; 30]);

impl Peer for WidePeer {}

pub(crate) fn encoded_length(message: &impl Wire) -> usize {
    let mut encoded = Vec::new();
    encode_message(message, &mut encoded);
    encoded.len()
}
