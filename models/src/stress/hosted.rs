//! A stress test for your own protocol, [hosted](rumormill_core::cluster::hosting) by real
//! `Endpoint`s on a simulated network.
//!
//! Each seed determines a cluster, its settings, network and process faults, and a time for each
//! request. At the end of a run the faults stop, stopped nodes restart, and the cluster recovers.
//! The *final phase* begins once the cluster has recovered and all requests have been made.
//!
//! | kind | it fails when the predicate |
//! |---|---|
//! | `Always` | is false after a node has handled a datagram, a timeout or a request, or has stopped |
//! | `Sometimes` | is never true in any run |
//! | `Surely`, `AlmostSurely`, `AlmostSurelyIfFair` | is never true while all nodes of a run are running |
//! | `PossibleFromEverywhere`, `AgainIfFair` | is never true in the final phase |
//! | [eventually always](ClusterProperty::eventually_always) | never stays true for a whole [observation period](StressCheck::observe_for) in the final phase |
//!
//! A run also fails in these cases:
//!
//! - The protocol panics, or tries to change its neighbours.
//! - The protocol's `has_room` never accepts a waiting request.
//! - The protocol sends a message that is too long or does not decode.
//! - The node itself violates an [`Invariant`](super::Invariant).

mod callers;
#[cfg(test)]
mod conformance;
#[cfg(test)]
mod differential;
mod disks;
mod journal;
mod monitor;
mod report;
mod step_log;
mod target;
mod timeline;

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use rumormill_contract::wire::Wire;
use rumormill_contract::{Protocol, SocketPeer};

pub(super) use monitor::Monitor;
pub use report::{Counterexample, Failure, Summary};
pub(crate) use target::Typed;

use report::Activity;
use rumormill_engine::property::PropertyKind;
use rumormill_engine::watch::Watch;
use step_log::StepLog;
use target::{Claim, Target};

use super::scenario::Action;
use super::sim::ClusterSim;
use super::{Run, Scenario};
use crate::ClusterProperty;
use crate::check::calls::Calls;
use crate::check::start::Start;

pub(crate) const NODES: RangeInclusive<u8> = 2..=100;
pub(crate) const MINUTE: Duration = Duration::from_secs(60);

/// A stress test of a hosted protocol: the number of runs, their cluster size and their faults.
#[derive(Clone, PartialEq, Eq, Debug)]
#[must_use]
pub struct StressCheck {
    pub(super) nodes: u8,
    pub(super) fixed_size: bool,
    seeds: Range<u64>,
    pub(super) restarts: bool,
    pub(crate) new_addresses: bool,
    pub(crate) has_disks: bool,
    pub(super) requests_in_order: bool,
    /// Whether the protocol may send to a *contact*: a bare address that identifies no particular
    /// process. If true, such a message is silently dropped. If false, it fails the run.
    pub(crate) allows_contacts: bool,
    settle_within: Duration,
    observe_for: Option<Duration>,
}

/// A run that is over.
struct Finished {
    run: Run,
    /// The index of the property that has ended the run.
    violated: Option<usize>,
    /// Whether the run has ended because its linearizability could not be decided.
    is_undecided: bool,
    activity: Activity,
    /// For each property, whether it has held.
    held: Vec<bool>,
    /// The last calls of the protocol's handlers, as text. Empty unless the run was logged.
    steps: Vec<String>,
    states: Vec<String>,
    /// The scenario with the times at which its steps really happened.
    timeline: Scenario,
}

impl StressCheck {
    /// Creates a check whose clusters have between 2 and `nodes` nodes. The maximum is 100.
    pub fn new(nodes: u8) -> Self {
        Self {
            nodes,
            fixed_size: false,
            seeds: 0..100,
            restarts: true,
            new_addresses: true,
            has_disks: false,
            requests_in_order: false,
            allows_contacts: true,
            settle_within: MINUTE,
            observe_for: None,
        }
    }

    /// Whether each cluster has exactly the number of nodes given to [`new`](Self::new), also after
    /// shrinking; `false` by default.
    pub fn fixed_size(self, fixed_size: bool) -> Self {
        Self { fixed_size, ..self }
    }

    /// Whether requests with the same node number are made in the given order; `false` by default.
    pub fn requests_in_order(self, requests_in_order: bool) -> Self {
        Self { requests_in_order, ..self }
    }

    /// One run for each of these seeds; `0..100` by default. `seed..seed + 1` repeats a failure.
    pub fn seeds(self, seeds: Range<u64>) -> Self {
        Self { seeds, ..self }
    }

    /// Whether nodes crash or leave, and restart with the initial state; `true` by default.
    pub fn restarts(self, restarts: bool) -> Self {
        Self { restarts, ..self }
    }

    /// Sets the deadline for liveness properties. Each must hold within this simulated time after
    /// the cluster has recovered. The default is a minute.
    pub fn settle_within(self, settle_within: Duration) -> Self {
        Self { settle_within, ..self }
    }

    /// Sets the simulated time for which a run goes on after all liveness properties have held.
    ///
    /// The default is zero. If there is an [eventually always](ClusterProperty::eventually_always)
    /// property, the default is a minute.
    pub fn observe_for(self, time: Duration) -> Self {
        Self { observe_for: Some(time), ..self }
    }

    /// Checks the properties on nodes that each start with a copy of the protocol.
    ///
    /// Each request is paired with a node number. It is made once, at a random time, and waits
    /// while its node is down. Requests with the same number go to the same node. In a small
    /// cluster, different numbers may share a node.
    ///
    /// # Errors
    /// When a run fails, which is then shrunk; or when the check or a property is unsuitable.
    pub fn run<X: Protocol<SocketPeer, Message: Wire>>(
        &self,
        protocol: X,
        requests: impl IntoIterator<Item = (u8, X::Request)>,
        properties: impl IntoIterator<Item = ClusterProperty<SocketPeer, X>>,
    ) -> Result<Summary, Failure> {
        let (requests, properties) = (Vec::from_iter(requests), Vec::from_iter(properties));
        let start = Start::new(move |_| protocol.clone());
        let watch = Watch::default();
        self.run_target(&Typed { start, requests, properties, watch, calls: Calls::default() })
    }

    pub(crate) fn run_target(&self, target: &dyn Target) -> Result<Summary, Failure> {
        let (properties, requests) = (target.properties(), target.requests());
        self.validate(&properties)?;
        let mut unseen = Vec::from_iter(properties.iter().enumerate());
        unseen.retain(|(_, property)| property.kind == PropertyKind::Sometimes);
        let mut summary = Summary::default();
        for seed in self.seeds.clone() {
            let scenario = Scenario::draw_hosted(seed, self, &requests);
            let finished = self.play(target, &scenario, None);
            if finished.is_undecided {
                return Err(Failure::Undecided { seed });
            } else if finished.run.violation.is_some() {
                return Err(Failure::Violated(self.shrink(target, &scenario, &finished)?.into()));
            }
            unseen.retain(|(index, _)| !finished.held[*index]);
            summary.runs += 1;
            summary.activity += finished.activity;
            summary.coverage += &finished.run.coverage;
        }
        unseen.first().map_or(Ok(summary), |(_, property)| Err(Failure::NeverHeld(property.name)))
    }

    fn validate(&self, properties: &[Claim]) -> Result<(), Failure> {
        if !NODES.contains(&self.nodes) {
            return Err(Failure::Nodes(self.nodes));
        } else if self.seeds.is_empty() {
            return Err(Failure::NoSeeds);
        } else if properties.is_empty() {
            return Err(Failure::NoProperties);
        }
        let bounded = properties.iter().find(|it| matches!(it.kind, PropertyKind::AtLeast(_)));
        bounded.map_or(Ok(()), |property| Err(Failure::Probability(property.name)))
    }

    fn play(&self, target: &dyn Target, scenario: &Scenario, log: Option<StepLog>) -> Finished {
        let first_number = first_number(scenario, &target.requests());
        let scenario = &Scenario { first_number, ..scenario.clone() };
        let mut sim = ClusterSim::new(scenario);
        sim.monitor = Some(Monitor::new(target, scenario, self, log));
        let run = sim.run_to_end();
        sim.monitor.expect("it was set above").finish(run, &sim.cluster.processes)
    }

    fn shrink(
        &self,
        target: &dyn Target,
        found: &Scenario,
        failure: &Finished,
    ) -> Result<Counterexample, Failure> {
        let cause = |it: &Finished| (it.run.violation.as_ref().map(|it| it.invariant), it.violated);
        let fails =
            |scenario: &Scenario| cause(&self.play(target, scenario, None)) == cause(failure);
        // Shrinking must not cause a different failure. For example, the liveness property "all
        // nodes read 2" fails trivially once the request that writes 2 is removed. To recognise
        // such a property, run the scenario without any steps. If it still fails, keep all
        // requests.
        let (seed, properties) = (found.seed, target.properties());
        let needs_requests = failure.violated.is_some_and(|it| !properties[it].kind.is_safety())
            && fails(&Scenario { steps: Vec::new(), ..found.clone() });
        let requests = target.requests();
        let scenario = found.shrink_while(&|it| {
            (!needs_requests || it.requests() == found.requests())
                && (!self.fixed_size || it.nodes == found.nodes)
                && !(self.requests_in_order && skips_request(it, &requests))
                && fails(it)
        });
        let Finished { run, violated, steps, states, timeline: scenario, .. } =
            self.play(target, &scenario, Some(StepLog::default()));
        let violation = run.violation.ok_or(Failure::NotReproducible { seed })?;
        let property = violated.map(|index| properties[index]);
        Ok(Counterexample {
            seed,
            violation,
            property,
            found: found.clone(),
            scenario,
            steps,
            states,
        })
    }
}

/// The user's number for node 0 of a scenario. The generator shifts the user's node numbers by a
/// random offset, so that requests reach both seed nodes and other nodes. This recovers the offset
/// from the first request.
fn first_number(Scenario { steps, nodes, .. }: &Scenario, requests: &[(u8, String)]) -> usize {
    let rotation = steps.iter().find_map(|step| {
        let Action::Request { index, .. } = step.action else { return None };
        Some((usize::from(requests[index].0) + nodes - step.node) % nodes)
    });
    rotation.unwrap_or(0)
}

/// Whether a scenario keeps a request, but omits an earlier request to the same node.
fn skips_request(scenario: &Scenario, requests: &[(u8, String)]) -> bool {
    let mut is_kept = vec![false; requests.len()];
    for step in &scenario.steps {
        if let Action::Request { index, .. } = step.action {
            is_kept[index] = true;
        }
    }
    let skips =
        |it: usize| (0..it).any(|other| requests[other].0 == requests[it].0 && !is_kept[other]);
    (0..requests.len()).any(|it| is_kept[it] && skips(it))
}
