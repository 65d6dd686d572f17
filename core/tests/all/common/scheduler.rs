//! Groups of machines under a random scheduler.

use std::borrow::Cow;
use std::collections::BTreeSet;

use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::rand::{RngExt, SeedableRng};
use rumormill_contract::trace::Record;
use rumormill_contract::{Effect, Effects, Event, Node, Peer, Protocol};

use super::{Source, source};

/// A group in which messages are lost, repeated and reordered, timers fire in any order, and each
/// node gets requests now and then. Returns the entries of its trace.
pub(crate) fn run_recorded<P: Peer, X: Protocol<P>>(
    nodes: Vec<Node<P, X>>,
    seed: u64,
    steps: u32,
    ask: impl Fn(u32) -> X::Request,
) -> Vec<u8> {
    run(nodes, seed, steps, |step| Some(ask(step)))
}

/// Like `run_recorded`, but the nodes get no requests.
pub(crate) fn run_without_requests<P: Peer, X: Protocol<P>>(
    nodes: Vec<Node<P, X>>,
    seed: u64,
    steps: u32,
) -> Vec<u8> {
    run(nodes, seed, steps, |_| None)
}

fn run<P: Peer, X: Protocol<P>>(
    nodes: Vec<Node<P, X>>,
    seed: u64,
    steps: u32,
    ask: impl Fn(u32) -> Option<X::Request>,
) -> Vec<u8> {
    let mut group = Group::new(nodes, seed);
    group.start();
    for step in 0..steps {
        group.step(|| ask(step));
    }
    group.end()
}

struct Group<P: Peer, X: Protocol<P>> {
    nodes: Vec<Node<P, X>>,
    armed: Vec<BTreeSet<X::Timer>>,
    in_flight: Vec<(usize, P, X::Message)>,
    chance: Xoshiro256PlusPlus,
    random: Source,
    effects: Effects<P, X>,
    trace: Vec<u8>,
}

impl<P: Peer, X: Protocol<P>> Group<P, X> {
    fn new(nodes: Vec<Node<P, X>>, seed: u64) -> Self {
        let mut trace = Vec::new();
        for node in &nodes {
            Record::Begin(Cow::Borrowed(node)).write(&mut trace);
        }
        Self {
            armed: vec![BTreeSet::new(); nodes.len()],
            nodes,
            in_flight: Vec::new(),
            chance: Xoshiro256PlusPlus::seed_from_u64(seed),
            random: source(seed + 1),
            effects: Effects::new(),
            trace,
        }
    }

    fn start(&mut self) {
        for index in 0..self.nodes.len() {
            self.handle(index, Event::Start);
        }
    }

    fn step(&mut self, ask: impl FnOnce() -> Option<X::Request>) {
        let index = self.chance.random_range(0..self.nodes.len());
        match self.chance.random_range(0..10) {
            0 => ask().into_iter().for_each(|request| self.handle(index, Event::Request(request))),
            1 => self.fire(index),
            _ => self.deliver(),
        }
    }

    fn fire(&mut self, index: usize) {
        let count = self.armed[index].len();
        if count > 0 {
            let which = self.chance.random_range(0..count);
            let timer = *self.armed[index].iter().nth(which).expect("within the count");
            self.armed[index].remove(&timer);
            self.handle(index, Event::Timer(timer));
        }
    }

    fn deliver(&mut self) {
        if self.in_flight.is_empty() {
            return;
        }
        let which = self.chance.random_range(0..self.in_flight.len());
        let (index, from, message) = match self.chance.random_range(0..10) {
            0 => self.in_flight[which].clone(),
            _ => self.in_flight.swap_remove(which),
        };
        if self.chance.random_range(0..10) > 0 {
            self.handle(index, Event::Message { from, message });
        }
    }

    fn handle(&mut self, index: usize, event: Event<P, X>) {
        let Self { nodes, random, effects, trace, .. } = self;
        nodes[index].handle_recorded(index as u32, event, random, effects, trace);
        assert_eq!(
            self.effects.undone_changes(),
            0,
            "no two layers of a stack work against each other"
        );
        let me = self.nodes[index].me();
        for effect in self.effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    for to in to.iter() {
                        let index = self.nodes.iter().position(|node| node.me() == *to);
                        self.in_flight.extend(index.map(|index| (index, me, message.clone())));
                    }
                }
                Effect::Arm { timer, .. } => drop(self.armed[index].insert(timer)),
                Effect::Disarm { timer } => drop(self.armed[index].remove(&timer)),
                Effect::Notify(_) => {}
            }
        }
    }

    fn end(mut self) -> Vec<u8> {
        for (index, node) in self.nodes.iter().enumerate() {
            let state = Cow::Borrowed(node);
            Record::End { node: index as u32, state }.write(&mut self.trace);
        }
        self.trace
    }
}
