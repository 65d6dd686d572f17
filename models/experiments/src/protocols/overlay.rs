//! The shared harness for experiments on the partial-view overlay.
//!
//! Each node knows only a few peers, its *view*. Four protocols on the node share that view:
//! neighbour management, random walks, peer adoption and CYCLON. A node's *seeds* are the peers
//! through which it joins.

mod churn;
mod join;
mod leaves;
mod partition;
mod stats;

use rumormill_contract::rand::Rng;
use rumormill_contract::{Bias, Node, Randomness, Ticks};
use rumormill_engine::experiments::harness::views::{others, subset, view_with};
use rumormill_engine::simulate::{
    Clock, Graph, Group, Network, Observer, PER_TICK, Partition, Setting, Simulation, Source,
    Tally, part, seeded,
};
use rumormill_protocols::stacks::overlay::{Overlay, Request, Settings};

pub use churn::OverlayChurn;
pub use join::OverlayJoin;
pub use partition::OverlayPartition;

use stats::OverlayStats;

/// The length of a period, in ticks.
const PERIOD: u32 = 40;

/// The length of a period in thousandths of a tick, the unit of simulated time.
pub(crate) const SPAN: u32 = PERIOD * PER_TICK as u32;

/// A network without losses, in which a message takes a tenth of a period.
#[cfg(test)]
pub(crate) const LOSSLESS: Network = Network::sound(SPAN as u64 / 10);

/// The number of random live peers that each node gets as seeds. The join experiment uses node 0 as
/// the only seed instead.
const SEEDS: u32 = 3;

/// The number of warm-up periods in which views are shuffled before measuring begins. The in-degree
/// distribution is stable after about twenty.
pub(crate) const MIXING: u32 = 30;

/// The conditions under which a cluster runs.
#[derive(Clone, Debug)]
pub(crate) struct Conditions {
    /// The capacity of a view, at least 1.
    pub(crate) view: u32,
    /// The network.
    pub(crate) network: Network,
    /// The partitions of the network.
    pub(crate) partitions: Vec<Partition>,
}

impl Conditions {
    /// Conditions without partitions.
    pub(crate) fn whole(view: u32, network: Network) -> Self {
        Self { view, network, partitions: Vec::new() }
    }
}

/// A simulated cluster that maintains an overlay in unsynchronised periods, with its observer.
pub(crate) struct OverlayGroup<O> {
    view: u32,
    simulation: Simulation<Overlay<u32>>,
    /// The random source for the experiment's own choices, such as which nodes leave.
    pub(crate) random: Source,
    /// The observer.
    pub(crate) observer: O,
}

impl<O: Observer<Overlay<u32>>> OverlayGroup<O> {
    /// A single seed node with an empty view.
    fn founded(conditions: Conditions, seed: u64, observer: O) -> Self {
        let random = seeded(seed);
        let seed_node = machine(0, conditions.view, &[], Vec::new());
        Self::begin(vec![seed_node], conditions, random, observer)
    }

    /// A cluster with random views, and a few random seeds for each node.
    pub(crate) fn random(nodes: u32, conditions: Conditions, seed: u64, observer: O) -> Self {
        let mut random = seeded(seed);
        let mut drawn = |me, many| others(me, many, nodes, &mut random);
        let view = conditions.view;
        let node = |me| machine(me, view, &drawn(me, view), drawn(me, SEEDS));
        let machines = (0..nodes).map(node).collect();
        Self::begin(machines, conditions, random, observer)
    }

    fn begin(
        machines: Vec<Node<u32, Overlay<u32>>>,
        conditions: Conditions,
        mut random: Source,
        mut observer: O,
    ) -> Self {
        let Conditions { view, network, partitions } = conditions;
        let mut setting = Setting::new(machines, Clock::Unsynchronised, SPAN.into(), 0);
        setting.network = network;
        setting.faults.partitions = partitions;
        let simulation = Simulation::new(setting, random.0.next_u64(), &mut observer);
        let simulation = simulation.expect("nodes numbered from 0, and partitions with two sides");
        Self { view, simulation, random, observer }
    }

    /// The nodes.
    pub(crate) fn group(&self) -> &Group<Overlay<u32>> {
        self.simulation.group()
    }

    /// The graph of all views.
    pub(crate) fn graph(&self) -> Graph {
        Graph::of(self.group())
    }

    /// Counters of all that has happened so far.
    fn tally(&self) -> &Tally {
        self.simulation.tally()
    }

    fn stats(&self) -> OverlayStats {
        OverlayStats::at(self.group(), self.view)
    }

    /// Runs for some periods.
    pub(crate) fn periods(&mut self, periods: u32) {
        self.run_until(self.now() + u64::from(periods) * u64::from(SPAN));
    }

    /// Runs until this time.
    pub(crate) fn run_until(&mut self, time: u64) {
        self.simulation.run_until(time, &mut self.observer);
    }

    /// The time, in thousandths of a tick.
    pub(crate) fn now(&self) -> u64 {
        self.simulation.now()
    }

    /// Draws a time within the period that begins now.
    fn some_time(&mut self) -> u64 {
        self.now() + u64::from(self.random.below(SPAN))
    }

    /// Sends a request to a node that is alive.
    pub(crate) fn request(&mut self, peer: u32, request: Request<u32>) {
        let is_alive = self.simulation.request(peer, request, &mut self.observer);
        assert!(is_alive, "only live nodes get requests");
    }

    /// Starts a new node with these seeds.
    fn join(&mut self, seeds: Vec<u32>) {
        let node = machine(self.group().born(), self.view, &[], seeds);
        self.simulation.admit(node, &mut self.observer);
    }

    /// Draws a few live nodes as the seeds of a new node.
    fn seeds(&mut self) -> Vec<u32> {
        let alive = self.group().alive();
        let indices = subset(SEEDS.min(alive), alive, &mut self.random);
        indices.into_iter().filter_map(|index| self.group().at(index)).collect()
    }

    /// Stops a node after it has sent its leave messages.
    fn leave(&mut self, peer: u32) {
        self.request(peer, Request::leave());
        self.crash(peer);
    }

    /// Stops a node without a message.
    fn crash(&mut self, peer: u32) {
        self.simulation.stop(peer, &mut self.observer);
    }

    /// Crashes this fraction of the live nodes, chosen at random. Their number is rounded down.
    fn crash_share(&mut self, share: Bias) {
        let mut peers: Vec<u32> = self.group().nodes().map(|node| node.me()).collect();
        let many = part(share, peers.len() as u32) as usize;
        for index in 0..many.min(peers.len().saturating_sub(1)) {
            let others = (peers.len() - index) as u32;
            peers.swap(index, index + self.random.below(others) as usize);
        }
        peers.into_iter().take(many).for_each(|peer| self.crash(peer));
    }
}

/// Creates a node whose view has the capacity `view` and holds the peers `known`.
fn machine(me: u32, view: u32, known: &[u32], seeds: Vec<u32>) -> Node<u32, Overlay<u32>> {
    let overlay = Overlay::new(Settings::keeping(view, Ticks(PERIOD)), seeds);
    Node::new(view_with(me, view, known), overlay)
}
