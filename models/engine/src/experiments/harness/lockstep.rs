//! Runs a large cluster in synchronous rounds, for the experiments on gossip and broadcast.
//!
//! A node's *view* is the set of peers that it knows. Views can be drawn afresh in each round,
//! which models ideal peer sampling.

use rumormill_contract::{Bias, Node, Protocol};

use super::group::{Group, Listener, Watch};
use crate::experiments::Views;
use crate::simulate::{Clock, Setting, Simulation, Source, seeded, source};

/// The members of a cluster.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Members {
    /// The number of members, at least 1.
    pub nodes: u32,
    /// The number of members that have crashed before the start, fewer than `nodes`. They are the
    /// members with the highest numbers, and the live members still choose them as targets.
    pub crashed: u32,
    /// How the views of the members are drawn.
    pub views: Views,
    /// The probability that a message is lost. Losses are independent.
    pub loss: Bias,
}

impl Members {
    /// The number of live members.
    #[must_use]
    pub fn alive(&self) -> u32 {
        self.nodes - self.crashed
    }
}

/// A cluster that runs in [lockstep](Clock::Lockstep). Node `i` has the peer number `i`.
pub struct Lockstep<X: Protocol<u32>> {
    members: Members,
    simulation: Simulation<X>,
    views: Source,
    /// The random generator that decides, on arrival, whether a message is lost.
    losses: Source,
}

/// The length of a round in the unit of simulated time.
const ROUND: u64 = 1;

impl<X: Protocol<u32>> Lockstep<X> {
    /// Starts a copy of the protocol for each live member. All draws and losses derive from the
    /// seed.
    #[must_use]
    pub fn new(members: Members, machine: &X, seed: u64) -> Self {
        // Skip the first random source: the simulation derives the same one, and uses it for the
        // nodes.
        let seeds = &mut seeded(seed);
        let [_, mut views, losses] = [(); 3].map(|()| source(seeds));
        let view = |me| members.views.draw(me, members.nodes, &mut views);
        let nodes = (0..members.alive()).map(view).map(|view| Node::new(view, machine.clone()));
        let setting = Setting::new(nodes.collect(), Clock::Lockstep, ROUND, 0);
        let simulation = Simulation::new(setting, seed, &mut ()).expect("nodes numbered from 0");
        Self { members, simulation, views, losses }
    }

    /// Whether no message is in flight.
    #[must_use]
    pub fn is_quiet(&self) -> bool {
        self.simulation.is_quiet()
    }

    /// Delivers or loses all messages that are currently in flight. Such a batch is called a
    /// *wave*.
    ///
    /// Each node handles its messages in their sort order. For example, if pulls sort before
    /// pushes, a node answers all pulls before a push of the same wave changes its state.
    pub fn wave(&mut self, watch: Watch<'_, X>) {
        let losses = &mut || self.members.loss.happens(&mut self.losses);
        self.simulation.wave(losses, &mut Listener::new(ROUND, watch));
    }
}

impl<X: Protocol<u32>> Group<X> for Lockstep<X> {
    fn request(&mut self, node: u32, request: X::Request, watch: Watch<'_, X>) {
        let mut listener = Listener::new(ROUND, watch);
        let _all_are_alive = self.simulation.request(node, request, &mut listener);
    }

    fn period(&mut self, watch: Watch<'_, X>) {
        if self.members.views != Views::Everybody {
            for me in 0..self.members.alive() {
                let view = self.members.views.draw(me, self.members.nodes, &mut self.views);
                self.simulation.set_view(view);
            }
        }
        let losses = &mut || self.members.loss.happens(&mut self.losses);
        self.simulation.cycle(losses, &mut Listener::new(ROUND, watch));
    }

    fn sent(&self) -> Option<u64> {
        Some(self.simulation.tally().sent)
    }
}
