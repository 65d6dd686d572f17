//! A benchmark fixture: one node that forwards broadcasts. It runs the `Standard` protocol stack
//! with the default `Config`.
//!
//! Each sender (*origin*) packs its messages into a *stream* of numbered *segments*, which travel
//! down a tree. The relay is an inner node of several such trees: it receives segments from a
//! parent, and forwards them to its children.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::bytes::Bytes;
use rumormill_contract::{Effect, Effects, Event, FromRng, Node, SocketPeer};
use rumormill_core::cluster::Config;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_core::cluster::config::layers::standard_stack;
use rumormill_protocols::protocols::streams::{self, Content, Part, append};
use rumormill_protocols::stacks::delivery;
use rumormill_protocols::stacks::standard::{Message, Standard, Timer};

use crate::{FANOUT, Identity};

type Machine = Standard<SocketPeer>;

/// An event for a [`Relay`].
pub type Input = Event<SocketPeer, Machine>;

/// The peer number of the first origin.
const ORIGINS: u32 = 100;
/// The peer number of the first child.
const CHILDREN: u32 = 10;

/// A node that has [`FANOUT`] children in each tree. Its store of segments for retransmission is
/// already full, as in the steady state.
#[derive(Debug)]
pub struct Relay {
    node: Node<SocketPeer, Machine>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<SocketPeer, Machine>,
    content: Vec<u8>,
    /// For each origin, the number of its next segment.
    next: Vec<u64>,
    /// The origins of the segments since the last call of `rest`.
    latest: Vec<usize>,
    /// The datagrams of the latest segments. Holding them models the socket's reference to its
    /// buffers.
    datagrams: Vec<Bytes>,
}

fn from(peer: SocketPeer, message: streams::Message<SocketPeer>) -> Input {
    Event::Message { from: peer, message: Message::Delivery(delivery::Message::Streams(message)) }
}

fn origin(number: usize) -> SocketPeer {
    SocketPeer::numbered(ORIGINS + number as u32)
}

impl Relay {
    /// Creates a relay for `origins` streams, in which each segment holds one message of `payload`
    /// bytes.
    ///
    /// # Panics
    /// If the defaults are invalid.
    #[must_use]
    pub fn new(origins: usize, payload: usize) -> Self {
        let config = Config::default();
        let mut relay = Self {
            node: standard_stack(&config, SocketPeer::numbered(1), None)
                .expect("the defaults are valid"),
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(1)),
            effects: Effects::new(),
            content: Vec::new(),
            next: vec![0; origins],
            latest: Vec::new(),
            datagrams: Vec::new(),
        };
        append(&mut relay.content, &vec![7; payload].into());
        let first: Vec<_> = (0..origins).map(|origin| relay.segment(origin)).collect();
        relay.take([Event::Start].into_iter().chain(first));
        for _ in 0..config.streams().store / 16 {
            relay.rest();
            let segments = relay.segments(16);
            relay.take(segments);
        }
        relay.rest();
        relay
    }

    /// The next segments, each of a random origin.
    pub fn segments(&mut self, count: usize) -> Vec<Input> {
        let mut segment = |_| {
            let origin = self.random.0.random_range(0..self.next.len());
            self.segment(origin)
        };
        (0..count).map(&mut segment).collect()
    }

    fn segment(&mut self, index: usize) -> Input {
        let (number, bytes) = (self.next[index], Bytes::copy_from_slice(&self.content));
        self.next[index] += 1;
        self.latest.push(index);
        self.datagrams.push(bytes.clone());
        let part = Part { sequence: number, key: None, content: Content::Messages(bytes) };
        from(
            origin(index),
            streams::Message::Part { origin: origin(index), number, silence: 0, part },
        )
    }

    /// A copy of a segment, from a node that is not the parent.
    #[must_use]
    pub fn duplicate(segment: &Input) -> Input {
        let Event::Message { message, .. } = segment else { unreachable!("it is a segment") };
        Event::Message { from: SocketPeer::numbered(2), message: message.clone() }
    }

    /// Handles the inputs. Returns the number of delivered messages, and of forwarded copies.
    pub fn take(&mut self, inputs: impl IntoIterator<Item = Input>) -> (usize, usize) {
        let (mut delivered, mut forwarded) = (0, 0);
        for input in inputs {
            self.node.handle(input, &mut self.random, &mut self.effects);
            for effect in self.effects.drain() {
                match effect {
                    Effect::Notify(_) => delivered += 1,
                    Effect::Send { to, .. } if to.len() > 1 => forwarded += to.len(),
                    _ => {}
                }
            }
        }
        (delivered, forwarded)
    }

    /// Does the work between two batches of segments. The children acknowledge the latest segments,
    /// and a timer makes this node send its own acknowledgements.
    pub fn rest(&mut self) {
        self.datagrams.clear();
        while let Some(index) = self.latest.pop() {
            let (origin, next) = (origin(index), self.next[index]);
            let want = streams::Message::Want { origin, next, credit: u16::MAX, lost: 0 };
            let children = (CHILDREN..).take(FANOUT).map(SocketPeer::numbered);
            self.take(children.map(|child| from(child, want.clone())));
        }
        self.fire(streams::Timer::Tick);
    }

    /// Fires a timer of the broadcast protocol.
    pub fn fire(&mut self, timer: streams::Timer) {
        self.take([Event::Timer(Timer::Delivery(delivery::Timer::Streams(timer)))]);
    }
}
