//! The model checker and the simulator.
//!
//! To check a protocol that a cluster hosts, start with [`ClusterCheck`]. It is the high-level interface to the modules
//! below.
//!
//! A [`World`](world::World) is the model: a cluster of nodes, the network between them, the faults and the
//! application. One step is one event of one [`Node`](crate::Node), the same state machine that runs on sockets.
//!
//! - [`explore`] visits every reachable state of a world, and checks safety and liveness.
//! - [`stateright`] hands a world, or a node as an actor, to an independent model checker.
//! - [`random`] checks the same properties in random runs of larger worlds, and shrinks failures.
//! - An [`Execution`](world::Execution) prints a counterexample or witness, and saves it as a trace.
//! - [`exact`] computes probabilities and expected values.
//! - [`simulate`] runs large clusters, and [`experiments`] summarise many such runs.
//! - `stress`, with the feature of that name, runs real nodes on a simulated, faulty network.

pub use rumormill_engine::diagram::sequence_diagram;
pub use rumormill_engine::watch::Step;
pub use rumormill_engine::{ModelPeer, Weight};
pub use rumormill_models::{ClusterCheck, ClusterProperty, ClusterState, linearizability};

/// The settings and the results of a [`ClusterCheck`].
pub mod check {
    pub use rumormill_models::check::{
        CheckError, Counterexample, Delays, Incomplete, Load, Probabilities, Summary, Timings,
        Topology,
    };
}

/// Exact probabilities and expected values, for the best and the worst scheduler.
///
/// [`rumormill_engine::exact`] has the details.
pub mod exact {
    pub use rumormill_engine::exact::{Answer, Effort, Estimate, Exact, Extremes, Reward, Sampled};
}

/// Many random runs of a simulation, and statistics with confidence intervals.
///
/// [`rumormill_engine::experiments`] has the details.
pub mod experiments {
    pub use rumormill_engine::experiments::{
        CheckedSummary, Experiment, Grid, Group, Kind, Lockstep, Measure, Members, MergeError,
        Outcome, Point, PointResults, Results, Shard, Summary, Sweep, Tally, Unsynchronised,
        Values, Views, Watch,
    };
}

/// Visits every reachable state of a world, and checks properties on the graph of states.
///
/// [`rumormill_engine::explore`] has the details.
pub mod explore {
    pub use rumormill_engine::explore::{
        Exploration, ExploreError, Graph, Limit, Limits, Progress, Property, PropertyKind, Report,
        Run, Verdict, explore,
    };
}

/// The plots of simulations, as SVG.
pub mod plot {
    pub use rumormill_engine::plot::Plot;
}

/// Checks properties in random runs of worlds that are too large to explore, and shrinks failures.
///
/// [`rumormill_engine::random`] has the details.
pub mod random {
    pub use rumormill_engine::random::{Counterexample, Failure, FaultKind, RandomCheck, Summary};
}

/// A discrete-event simulator for clusters of up to a million nodes.
///
/// [`rumormill_engine::simulate`] has the details.
pub mod simulate {
    pub use rumormill_engine::simulate::{
        Bursts, Churn, Clock, Crash, Distribution, Duplicates, Fate, Fault, Faults, Graph, Group,
        Informed, Latency, Load, Loss, Moment, Network, Observer, Overlay, PER_TICK, Partition,
        Refused, Setting, Sides, Simulation, Victims,
    };
}

/// Hands a world, or a node as an actor, to the model checker stateright.
///
/// [`rumormill_engine::stateright`] has the details.
pub mod stateright {
    pub use rumormill_engine::stateright::{
        ActorState, CrossCheck, Encoded, ErasedModel, NodeActor, Search, SharedModel, SurelyModel,
        second_opinion, serve, stateright,
    };
}

/// Real nodes on a simulated, faulty network.
///
/// [`ClusterCheck::stress`] puts a protocol of your own under these faults. [`rumormill_models::stress`] has the details.
#[cfg(feature = "stress")]
pub mod stress {
    pub use rumormill_models::stress::{Coverage, Invariant, Run, Scenario, Violation, hosted};
}

/// The model of a cluster: its nodes, their network, the faults and the application.
///
/// [`rumormill_engine::world`] has the details.
pub mod world {
    pub use rumormill_engine::world::{
        Action, Application, Cost, Envelope, Execution, ExecutionError, ExecutionStep, Fault,
        Faults, Local, Predicate, RenderedExecution, Scheduler, Seen, Setting, Snapshot, Witness,
        World, WorldBuilder, WorldError, group, later_life,
    };
}
