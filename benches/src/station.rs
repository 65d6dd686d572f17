//! Drives a single broadcast protocol without a network, for the microbenchmarks.

use std::hint::black_box;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::rumor::{Notice, Rumor};
use rumormill_contract::{Effect, Effects, Event, FromRng, Neighborhood, Node, Protocol};

use crate::{Arrivals, Identity};

/// A minimal driver for a broadcast protocol, with a generator of its input.
///
/// The protocol is in its steady state: it has already had a message from every sender, and its
/// tables have their final size.
pub struct Station<P: Identity, X: Protocol<P>> {
    node: Node<P, X>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<P, X>,
    armed: Option<X::Timer>,
    arrivals: Arrivals<P>,
    message: fn(Rumor<P>) -> X::Message,
}

/// Counts of a protocol's effects.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tally {
    /// The number of messages sent, counting each destination.
    pub sent: usize,
    /// The number of messages delivered.
    pub delivered: usize,
    /// How many messages were evicted for newer ones.
    pub crowded_out: usize,
}

impl<P: Identity, X: Protocol<P, Notice = Notice<P>>> Station<P, X> {
    /// Starts the protocol, and brings it into its steady state with messages of `payload` bytes.
    /// `message` wraps a rumor in the protocol's message type.
    #[must_use]
    pub fn new(protocol: X, payload: usize, message: fn(Rumor<P>) -> X::Message) -> Self {
        let arrivals = Arrivals::new(payload);
        let neighborhood = Neighborhood::of(P::numbered(0), arrivals.neighbors().iter().copied());
        let mut station = Self {
            node: Node::new(neighborhood, protocol),
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(2)),
            effects: Effects::new(),
            armed: None,
            arrivals,
            message,
        };
        station.take([Event::Start]);
        let introductions = station.arrivals.introductions();
        let introductions = station.events(introductions);
        station.take(introductions);
        station.rest();
        station
    }

    /// The protocol's state.
    #[must_use]
    pub fn protocol(&self) -> &X {
        &self.node.protocol
    }

    /// Returns the arrival events of `count` new messages.
    pub fn new_messages(&mut self, count: usize) -> Vec<Event<P, X>> {
        self.arrivals(count, Arrivals::new_message)
    }

    /// Returns the arrival events of `count` duplicates, from random origins.
    pub fn repetitions(&mut self, count: usize) -> Vec<Event<P, X>> {
        self.arrivals(count, Arrivals::repetition)
    }

    /// Returns the arrival events of `count` copies of the last new message.
    pub fn echoes(&mut self, count: usize) -> Vec<Event<P, X>> {
        self.arrivals(count, Arrivals::echo)
    }

    /// Generates `count` arrival events with `arrive`. First releases the datagram buffers of the
    /// previous batch, which are no longer needed.
    fn arrivals(
        &mut self,
        count: usize,
        arrive: fn(&mut Arrivals<P>) -> (P, Rumor<P>),
    ) -> Vec<Event<P, X>> {
        self.arrivals.release();
        let arrivals = (0..count).map(|_| arrive(&mut self.arrivals)).collect();
        self.events(arrivals)
    }

    /// The measured work: the protocol handles the events, and their effects are drained and
    /// dropped.
    pub fn take(&mut self, events: impl IntoIterator<Item = Event<P, X>>) -> Tally {
        let mut tally = Tally::default();
        for event in events {
            self.node.handle(event, &mut self.random, &mut self.effects);
            for effect in self.effects.drain() {
                black_box(&effect);
                match effect {
                    Effect::Send { to, .. } => tally.sent += to.len(),
                    Effect::Notify(Notice::Delivered(_)) => tally.delivered += 1,
                    Effect::Notify(Notice::CrowdedOut(_)) => tally.crowded_out += 1,
                    Effect::Arm { timer, .. } => self.armed = Some(timer),
                    Effect::Disarm { .. } | Effect::Notify(_) => {}
                }
            }
        }
        tally
    }

    /// Fires the protocol's periodic timer, if it has one.
    pub fn rest(&mut self) -> Tally {
        let timer = self.armed.take();
        self.take(timer.map(Event::Timer))
    }

    fn events(&self, arrivals: Vec<(P, Rumor<P>)>) -> Vec<Event<P, X>> {
        let event = |(from, rumor)| Event::Message { from, message: (self.message)(rumor) };
        arrivals.into_iter().map(event).collect()
    }
}
