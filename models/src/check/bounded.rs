//! Explores the *hosted world*, the model of a cluster that runs the user's protocol, with a bound
//! on the messages in flight. This builds the whole state graph, which is needed for liveness
//! properties and for the cross-check with stateright.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use rumormill_core::Protocol;

use super::model::{
    HostedProperty, HostedState, HostedWorld, NO_PANIC, has_panicked, misbehavior, trace_title,
};
use super::summary::Bounded;
use super::{CheckError, ClusterCheck, Counterexample};
use crate::explore::PropertyKind::{Always, Sometimes};
use crate::explore::{Exploration, ExploreError, Limits, Property, Verdict, explore};
use crate::linearizability::HistoryError;
use crate::stateright::{Search, SharedModel, second_opinion};
use crate::world::hosted::Hosting;
use crate::world::{ExecutionError, WorldError};
use crate::{ModelPeer, panic_message};

/// The bound on the messages in flight, unless the user sets one.
const DEFAULT_IN_FLIGHT: usize = 2;

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Runs the bounded search. Returns its statistics, and a bit set of the `sometimes` properties
    /// that never held.
    ///
    /// The option `lazy_views` saves states by not storing each node's list of live peers. That is
    /// unsound if the protocol reacts to changes of the list, or depends on its order. The search
    /// detects this, and is then repeated without the option.
    pub(super) fn explore_bounded(&self, hosting: Hosting) -> Result<(Bounded, u64), CheckError> {
        match self.explore_graph(hosting) {
            Err(CheckError::Explore(ExploreError::World(WorldError::OrderMatters { .. }))) => {
                self.explore_graph(Hosting { lazy_views: false, ..hosting })
            }
            result => result,
        }
    }

    fn explore_graph(&self, hosting: Hosting) -> Result<(Bounded, u64), CheckError> {
        let in_flight = hosting.in_flight.unwrap_or(DEFAULT_IN_FLIGHT);
        let world = self.world(Hosting { in_flight: Some(in_flight), ..hosting })?;
        let properties = self.graph_properties();
        let limits = Limits { first_refutation: true, ..self.limits };
        let explored = match catch_unwind(AssertUnwindSafe(|| explore(&world, &properties, limits)))
        {
            Ok(explored) => explored?,
            Err(cause) => {
                find_panic(&world, properties, limits)?;
                resume_unwind(cause)
            }
        };

        let refuted = explored.verdicts.iter().filter(|it| !it.holds && it.notion != Sometimes);
        if let Some(verdict) = refuted.min_by_key(|it| it.notion != Always) {
            return Err(match self.is_undecided(&world, last_state(&explored, verdict)?) {
                true => CheckError::History(HistoryError::Undecided),
                false => violation(&world, &explored, verdict, misbehavior)?,
            });
        }
        let (messages, others) = explored.verdicts.split_last().expect("a complete exploration");
        let unwitnessed = || others.iter().enumerate().filter(|(_, it)| !it.holds);
        let bounded = Bounded {
            in_flight,
            states: explored.graph.states(),
            has_messages: messages.holds,
            has_dropped: world.tally().crowded_out > 0,
            never_held: unwitnessed().map(|(_, it)| it.property).collect(),
        };
        if self.cross_check {
            let model = SharedModel { world: world.into(), properties: properties.into() };
            let opinion = second_opinion(&model, Search::Breadth);
            if !opinion.agrees(bounded.states as usize, &explored.verdicts) {
                return Err(CheckError::Disagreement);
            }
        }
        Ok((bounded, unwitnessed().map(|(index, _)| 1 << index).sum()))
    }

    /// The properties of the check, followed by an extra one that records whether any message is
    /// ever sent.
    fn graph_properties(&self) -> Vec<HostedProperty<X>> {
        // The user can bound the states of the nodes. A run stops at its first state outside the
        // bounds, but that state is still in the graph. It must neither violate an invariant nor
        // satisfy a `sometimes` property.
        let within_bounds =
            |property: HostedProperty<X>| {
                let Some(is_outside) = self.out_of_bounds() else { return property };
                let Property { name, notion, holds } = property;
                Property::new(name, notion, move |at| {
                    if is_outside(at) { notion == Always } else { holds(at) }
                })
            };
        let sends =
            Property::new("a message is sent", Sometimes, |at| at.in_flight().next().is_some());
        self.world_properties().into_iter().chain([sends]).map(within_bounds).collect()
    }
}

/// Searches for a state in which a predicate panics. If there is one, returns the run to it as an
/// error.
fn find_panic<X: Protocol<ModelPeer>>(
    world: &HostedWorld<X>,
    properties: Vec<HostedProperty<X>>,
    limits: Limits,
) -> Result<(), CheckError> {
    let properties = Arc::new(properties);
    let panic = move |at: &HostedState<'_, X>| {
        properties.iter().find_map(|it| {
            let cause = catch_unwind(AssertUnwindSafe(|| (it.holds)(at))).err()?;
            Some(has_panicked(it.name, panic_message(&*cause).unwrap_or_default()))
        })
    };
    let shared = panic.clone();
    let property = world.property(NO_PANIC, Always, move |at| shared(at).is_none());
    let explored = explore(world, &[property], limits)?;
    match explored.verdicts.iter().find(|it| !it.holds) {
        Some(verdict) => Err(violation(world, &explored, verdict, panic)?),
        None => Ok(()),
    }
}

fn last_state<'a>(
    explored: &'a Exploration,
    verdict: &Verdict,
) -> Result<&'a [u8], ExecutionError> {
    let last = verdict.evidence.as_ref().and_then(|run| run.states.last());
    Ok(explored.graph.state(*last.ok_or(ExecutionError::Empty)?))
}

fn violation<X: Protocol<ModelPeer>>(
    world: &HostedWorld<X>,
    explored: &Exploration,
    verdict: &Verdict,
    misbehavior: impl FnOnce(&HostedState<'_, X>) -> Option<String>,
) -> Result<CheckError, ExecutionError> {
    let rendered = explored.render(world.engine(), verdict, &trace_title(verdict.property))?;
    Ok(CheckError::Violated(Box::new(Counterexample {
        property: verdict.property,
        report: explored.report(world, verdict)?,
        misbehavior: world.look(last_state(explored, verdict)?, misbehavior),
        seed: None,
        trace: rendered.ok_or(ExecutionError::Empty)?.trace,
    })))
}
