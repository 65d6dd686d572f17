//! Generates the incoming messages for the broadcast microbenchmarks. A message's *origin* is the
//! node that first broadcast it.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::Epoch;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::rumor::{Id, Rumor};
use rumormill_contract::wire::{Header, Label, decode_frame, encode_frame};

use crate::{Identity, NEIGHBORS, ORIGINS};

/// Generates the broadcasts that reach a node, through a random neighbour and from a random origin.
///
/// The order is random, so that the processor cannot predict the accesses to any table.
///
/// Each payload is a slice of a datagram buffer, and this generator keeps a second reference to
/// that buffer. That imitates the real socket driver, which keeps its buffers in order to reuse
/// them.
pub struct Arrivals<P> {
    random: Xoshiro256PlusPlus,
    payload: usize,
    /// How many messages each origin has started.
    started: Vec<u64>,
    /// Which origin started the last message.
    last: usize,
    neighbors: Vec<P>,
    origins: Vec<P>,
    datagrams: Vec<Bytes>,
}

impl<P: Identity> Arrivals<P> {
    /// Creates a generator of messages of `payload` bytes.
    #[must_use]
    pub fn new(payload: usize) -> Self {
        let first_origin = NEIGHBORS + 1;
        Self {
            random: Xoshiro256PlusPlus::seed_from_u64(1),
            payload,
            started: vec![0; ORIGINS as usize],
            last: 0,
            neighbors: (1..=NEIGHBORS).map(P::numbered).collect(),
            origins: (first_origin..first_origin + ORIGINS).map(P::numbered).collect(),
            datagrams: Vec::new(),
        }
    }

    /// The neighbours that messages arrive from.
    #[must_use]
    pub fn neighbors(&self) -> &[P] {
        &self.neighbors
    }

    /// Drops the generator's own references to the datagram buffers that it has created.
    pub fn release(&mut self) {
        self.datagrams.clear();
    }

    /// The first message of each origin.
    pub fn introductions(&mut self) -> Vec<(P, Rumor<P>)> {
        (0..self.origins.len()).map(|origin| self.next_of(origin)).collect()
    }

    /// A new message.
    pub fn new_message(&mut self) -> (P, Rumor<P>) {
        let origin = self.random.random_range(0..self.origins.len());
        self.next_of(origin)
    }

    /// A duplicate: the latest message of a random origin.
    pub fn repetition(&mut self) -> (P, Rumor<P>) {
        let origin = self.random.random_range(0..self.origins.len());
        self.arrival(origin, self.started[origin] - 1)
    }

    /// A duplicate of the last new message.
    pub fn echo(&mut self) -> (P, Rumor<P>) {
        self.arrival(self.last, self.started[self.last] - 1)
    }

    fn next_of(&mut self, origin: usize) -> (P, Rumor<P>) {
        self.last = origin;
        self.started[origin] += 1;
        self.arrival(origin, self.started[origin] - 1)
    }

    fn arrival(&mut self, origin: usize, sequence: u64) -> (P, Rumor<P>) {
        let from = self.neighbors[self.random.random_range(0..self.neighbors.len())];
        let id = Id { origin: self.origins[origin], sequence };
        let payload = Bytes::from(vec![0; self.payload]);
        (from, self.arrived(&Rumor { id, payload }))
    }

    fn arrived(&mut self, rumor: &Rumor<P>) -> Rumor<P> {
        let header = Header { label: Label::default(), from: Epoch(1), to: Epoch(2) };
        let mut frame = Vec::new();
        encode_frame(&header, rumor, &mut frame);
        let datagram = Bytes::from(frame);
        let (_, rumor) = decode_frame(&header.label, &datagram).expect("what was encoded decodes");
        self.datagrams.push(datagram);
        rumor
    }
}
