//! The stress test's *oracles*: checkers that compare what the nodes report with what really
//! happened in the simulation.
//!
//! An oracle keeps its own record in private fields, and reads everything else from a `&Cluster`,
//! through which it can change only the coverage counters. So no oracle can change a node or
//! another oracle. Its methods have three kinds of names:
//!
//! - `on_*` records what has happened.
//! - `check_*` compares a report with the record, and ends the run if an invariant is violated.
//! - `obstacle` says why the cluster has not recovered yet, after the faults have ended.
//!
//! An oracle that needs no record is a module of plain functions.

pub(crate) mod availability;
pub(crate) mod broadcast;
mod catching_up;
mod confirmation;
pub(crate) mod convergence;
pub(crate) mod exits;
pub(crate) mod fragments;
pub(crate) mod freshness;
pub(crate) mod history;
pub(crate) mod isolation;
pub(crate) mod lagging;
pub(crate) mod limits;
pub(crate) mod map;
pub(crate) mod membership;
pub(crate) mod overlay;
pub(crate) mod owners;
pub(crate) mod placement;
pub(crate) mod pruning;
pub(crate) mod queries;
mod rotation;
pub(crate) mod searches;
pub(crate) mod starvation;
mod succession;
pub(crate) mod topics;
pub(crate) mod transport;

use self::availability::AvailabilityOracle;
use self::broadcast::BroadcastOracle;
use self::catching_up::CatchUpOracle;
use self::freshness::FreshnessOracle;
use self::lagging::LagOracle;
use self::map::MapOracle;
use self::membership::MembershipOracle;
use self::overlay::OverlayOracle;
use self::owners::OwnerOracle;
use self::placement::PlacementOracle;
use self::queries::QueryOracle;
use self::rotation::RotationOracle;
use self::searches::SearchOracle;
use self::succession::SuccessionOracle;
use self::topics::TopicOracle;
use super::sim::cluster::Cluster;
use super::sim::process::State;

/// All oracles that keep a record.
#[derive(Default)]
pub(crate) struct Oracles {
    pub(crate) availability: AvailabilityOracle,
    pub(crate) broadcast: BroadcastOracle,
    pub(crate) catch_up: CatchUpOracle,
    pub(crate) freshness: FreshnessOracle,
    pub(crate) lag: LagOracle,
    pub(crate) map: MapOracle,
    pub(crate) membership: MembershipOracle,
    pub(crate) overlay: OverlayOracle,
    pub(crate) owners: OwnerOracle,
    pub(crate) placement: PlacementOracle,
    pub(crate) queries: QueryOracle,
    pub(crate) rotation: RotationOracle,
    pub(crate) searches: SearchOracle,
    pub(crate) succession: SuccessionOracle,
    pub(crate) topics: TopicOracle,
}

impl Oracles {
    /// Adds an entry for a newly started process to each oracle that keeps a list indexed by `Pid`.
    pub(crate) fn on_spawn(&mut self) {
        self.broadcast.on_spawn();
        self.freshness.on_spawn();
        self.map.on_spawn();
        self.membership.on_spawn();
    }

    /// The first reason why the cluster has not recovered, if there is one.
    pub(crate) fn obstacle(&self, cluster: &Cluster<'_>) -> Option<String> {
        let mut unstopped = (0..cluster.processes.len())
            .filter(|pid| cluster.processes[*pid].state != State::Stopped);
        unstopped
            .find_map(|pid| {
                self.broadcast.obstacle(cluster, pid).or_else(|| membership::obstacle(cluster, pid))
            })
            .or_else(|| self.topics.obstacle(cluster))
            .or_else(|| self.queries.obstacle(cluster))
            .or_else(|| self.searches.obstacle(cluster))
            .or_else(|| self.overlay.obstacle(cluster))
    }
}
