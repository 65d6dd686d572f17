//! A cycle-driven simulation in which nodes take turns: each exchange completes before the next
//! begins. Many published results on overlays were measured this way.

use rumormill_contract::{Bias, Neighborhood, Node, Protocol, Randomness};

use super::views::shuffle;
use crate::simulate::{Clock, Graph, Setting, Simulation, Source, part, seeded, source};

/// A cluster whose nodes take turns. Node `i` has the peer number `i`. Only messages to stopped
/// nodes are lost.
pub struct Sequential<X: Protocol<u32>> {
    simulation: Simulation<X>,
    /// The random numbers for the order of turns, and for the nodes that stop.
    order: Source,
}

impl<X: Protocol<u32>> Sequential<X> {
    /// Starts the nodes one after the other.
    ///
    /// # Panics
    /// If a node's peer number differs from its index in `nodes`.
    #[must_use]
    pub fn new(nodes: Vec<Node<u32, X>>, seed: u64) -> Self {
        // Skip the first random source: the simulation derives the same one, and uses it for the
        // nodes.
        let seeds = &mut seeded(seed);
        let [_, order] = [(); 2].map(|()| source(seeds));
        let setting = Setting::new(nodes, Clock::Lockstep, 1, 0);
        let mut simulation =
            Simulation::new(setting, seed, &mut ()).expect("nodes numbered from 0");
        simulation.finish(&mut ());
        Self { simulation, order }
    }

    /// All live nodes take a turn, in a random order.
    pub fn cycle(&mut self) {
        self.order().into_iter().for_each(|node| self.turn(node));
    }

    /// Fires the timers of the node, and delivers all messages that follow from them.
    pub fn turn(&mut self, node: u32) {
        self.simulation.turn(node, &mut ());
    }

    /// The numbers of all nodes in a random order.
    pub fn order(&mut self) -> Vec<u32> {
        let mut order: Vec<u32> = (0..self.simulation.group().born()).collect();
        shuffle(&mut order, &mut self.order);
        order
    }

    /// Draws a number below `many`, which is at least 1.
    pub fn draw(&mut self, many: u32) -> u32 {
        if many > 1 { self.order.below(many) } else { 0 }
    }

    /// Gives a node a new *view*, its list of neighbours. The node is `view.me()`. Does nothing if
    /// that node has stopped.
    pub fn see(&mut self, view: Neighborhood<u32>) {
        self.simulation.set_view(view);
    }

    /// The live nodes.
    pub fn nodes(&self) -> impl Iterator<Item = &Node<u32, X>> + Clone {
        self.simulation.group().nodes()
    }

    /// Crashes this fraction of the live nodes, chosen at random. Their number is rounded down.
    pub fn crash(&mut self, share: Bias) {
        let many = part(share, self.simulation.group().alive());
        let mut order = self.order();
        order.retain(|&node| self.simulation.group().is_alive(node));
        for node in order.into_iter().take(many as usize) {
            self.simulation.stop(node, &mut ());
        }
    }

    /// The graph of the views of all live nodes.
    #[must_use]
    pub fn graph(&self) -> Graph {
        Graph::of(self.simulation.group())
    }
}
