//! The configuration of a simulation.

use rumormill_contract::{Bias, Node, Protocol, Randomness};

use super::{Faults, Group, Network};

/// The timing model of a simulation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Clock {
    /// Timers fire exactly on time, and messages have the latency of the network. The exception is
    /// a timer armed during a node's start: it fires after a random fraction of its delay, as on a
    /// real node. So the periods of different nodes are not synchronised.
    Unsynchronised,
    /// Time advances in synchronous cycles of one period each.
    ///
    /// A cycle first fires all armed timers in node order, whatever their delays. It then delivers
    /// messages in waves until none is in flight; the replies to one wave form the next. Within a
    /// wave, a node handles its messages sorted by content and then by sender. The schedule is thus
    /// fixed, and each cycle is one step of a Markov chain.
    ///
    /// The model checker's scheduler [`Lockstep`](crate::world::Scheduler::Lockstep) has the same
    /// rules.
    Lockstep,
}

/// A factory for new nodes. Its arguments are the new node's peer number, the current cluster and a
/// random source. The simulation panics if the returned node has a different peer number.
pub type Newcomer<X> = Box<dyn FnMut(u32, &Group<X>, &mut dyn Randomness) -> Node<u32, X> + Send>;

/// The configuration of a [`Simulation`](super::Simulation).
pub struct Setting<X: Protocol<u32>> {
    /// The nodes. Node `i` must be the peer `i`.
    pub nodes: Vec<Node<u32, X>>,
    /// The timing model.
    pub clock: Clock,
    /// The length of a period in thousandths of a tick. Observers are called at the end of each
    /// period.
    pub period: u64,
    /// The network between the nodes.
    pub network: Network,
    /// The probability that a message which is not lost arrives twice. Each copy has a latency of its own.
    pub duplicates: Bias,
    /// The crashes, churn and partitions.
    pub faults: Faults,
    /// The factory for new nodes, if faults start them.
    pub newcomer: Option<Newcomer<X>>,
}

/// Why a setting is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Refused {
    /// The node at this index of `nodes` has a peer number that differs from the index.
    #[error("the node at index {0} of `nodes` is not the peer {0}; number the peers from 0")]
    Identity(u32),
    /// A fault names an unknown node.
    #[error("a fault names node {0}, which is not in the cluster at the start")]
    Stranger(u32),
    /// A period has the length 0.
    #[error("a period has the length 0; it must be at least a thousandth of a tick")]
    NoPeriod,
    /// The shortest latency is above the longest.
    #[error("the minimum latency {least} exceeds the maximum {most}; swap them")]
    Latency {
        /// The shortest latency.
        least: u64,
        /// The longest latency.
        most: u64,
    },
    /// A fault ends before it begins.
    #[error("a fault lasts from {from} until {until}; `until` must be later than `from`")]
    Ended {
        /// The time at which the fault begins.
        from: u64,
        /// The time at which the fault ends.
        until: u64,
    },
    /// A partition has fewer than two sides.
    #[error("a partition needs at least two sides")]
    OneSide,
    /// Faults start new nodes, but the setting has no factory for them.
    #[error("restarts or churn start new nodes; set `newcomer` to create them")]
    NoNewcomers,
}

impl<X: Protocol<u32>> Setting<X> {
    /// A setting without losses and faults, and with a constant latency. Times are in thousandths
    /// of a tick. Change the fields as needed.
    #[must_use]
    pub fn new(nodes: Vec<Node<u32, X>>, clock: Clock, period: u64, latency: u64) -> Self {
        let network = Network::sound(latency);
        let faults = Faults::default();
        Self { nodes, clock, period, network, duplicates: Bias::NEVER, faults, newcomer: None }
    }

    pub(crate) fn check(&self) -> Result<(), Refused> {
        let named = (0..).zip(&self.nodes);
        if let Some((index, _)) = named.into_iter().find(|(index, node)| node.me() != *index) {
            return Err(Refused::Identity(index));
        }
        if self.period == 0 {
            return Err(Refused::NoPeriod);
        }
        self.network.check()?;
        self.faults.check(self.nodes.len() as u32, self.newcomer.is_some())
    }
}
