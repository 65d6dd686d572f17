//! The check of every state of the hosted world.

use rumormill_core::Protocol;
use rumormill_core::trace::{ReplayError, Replayed, Title, replay};

use super::report::Covered;
use super::{CheckError, ClusterCheck, Counterexample, Summary, within};
use crate::explore::PropertyKind::{Always, Sometimes};
use crate::explore::{
    Exploration, ExploreError, Limits, MAX_PROPERTIES, Property, Verdict, explore,
};
use crate::world::hosted::{Host, Hosting, Input, MAX_NODES, MAX_RESTARTS};
use crate::world::{ExecutionError, MAX_BUDGET, Snapshot, World, WorldError};
use crate::{ClusterState, ModelPeer};

/// The number of properties that each check has before those of its user.
const BUILT_IN: usize = 3;

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Checks every state: every order of events, every allowed fault, and every outcome of every draw.
    ///
    /// Timers fire at any time. Liveness assumes that all views are eventually right, that a timer that is armed
    /// again and again fires, and that a message that is sent again and again arrives.
    ///
    /// # Errors
    /// When a property fails; when the protocol panics, tries to change its neighbours, uses a contact, or never
    /// accepts its requests; when a limit is reached; when a setting is invalid.
    pub fn explore(&self) -> Result<Summary, CheckError> {
        let Hosting { in_flight, duplicates, restarts, false_suspicions, .. } = self.hosting;
        self.validate(MAX_NODES)?;
        within("`in_flight`", in_flight, 1..=u8::MAX.into())?;
        within("`duplicates`", duplicates, 0..=MAX_BUDGET)?;
        within("`restarts`", restarts, 0..=MAX_RESTARTS)?;
        within("the number of requests", self.requests.len(), 0..=32)?;
        within("the number of properties", self.properties.len(), 1..=MAX_PROPERTIES - BUILT_IN)?;
        match self.explore_in(Hosting { lazy_views: false_suspicions, ..self.hosting }) {
            Err(CheckError::Explore(ExploreError::World(WorldError::OrderMatters { .. }))) => {
                self.explore_in(self.hosting)
            }
            result => result,
        }
    }

    /// Runs the handlers through the [trace](Counterexample::trace) of a counterexample, as for a debugger.
    ///
    /// # Errors
    /// When it is no such trace, or the protocol now behaves differently.
    pub fn replay(&self, trace: &[u8]) -> Result<Replayed, ReplayError> {
        replay::<ModelPeer, Host<X>>(Title::read(trace)?.1)
    }

    fn explore_in(&self, hosting: Hosting) -> Result<Summary, CheckError> {
        let (initial, recover) = (self.protocol.clone(), self.recover.clone());
        let recover = move |it: &X| recover.as_ref().map_or_else(|| initial.clone(), |f| f(it));
        let world =
            hosting.world(&self.protocol, &self.requests, recover).map_err(ExploreError::from)?;
        let limits = Limits { first_refutation: true, ..self.limits };
        let explored = explore(&world, &self.world_properties(), limits)?;

        let failed = || explored.verdicts.iter().filter(|it| !it.holds);
        let refuted = failed().filter(|it| it.notion != Sometimes);
        if let Some(verdict) = refuted.min_by_key(|it| it.notion != Always) {
            return Err(CheckError::Violated(counterexample(&world, &explored, verdict)?.into()));
        }
        let [_, requests, messages, own @ ..] = &explored.verdicts[..] else {
            unreachable!("an exploration without a counterexample has all verdicts")
        };
        if !requests.holds {
            return Err(CheckError::NoRoom);
        } else if let Some(verdict) = own.iter().find(|it| !it.holds) {
            return Err(CheckError::NeverHeld(verdict.property));
        }
        let (states, has_messages) = (explored.graph.states(), messages.holds);
        Ok(self.summary(Covered::States { states, has_messages }))
    }

    fn world_properties(&self) -> Vec<Property<Host<X>, ()>> {
        let requests = self.requests.len() as u32;
        let built_in: [Property<Host<X>, ()>; BUILT_IN] = [
            Property::new("the protocol keeps the rules of hosting", Always, |at| {
                offence(at).is_none()
            }),
            Property::new("all requests are made", Sometimes, move |at| at.all_asked(requests)),
            Property::new("a message is sent", Sometimes, |at| at.in_flight().next().is_some()),
        ];
        let own = self.guarded_properties().map(|property| property.into_property(cluster));
        built_in.into_iter().chain(own).collect()
    }
}

/// The state that a panic leaves behind is shown to no predicate.
fn cluster<'a, X: Protocol<ModelPeer>>(
    at: &'a Snapshot<'_, Host<X>, ()>,
) -> ClusterState<'a, ModelPeer, X> {
    let nodes = at.alive().map(|it| &it.node).filter(|it| it.protocol.offence.is_none());
    let request = |input: &'a _| if let Input::Request(it) = input { Some(it) } else { None };
    ClusterState {
        nodes: nodes.map(|it| (it.me(), &it.protocol.protocol)).collect(),
        requests: at.requests().filter_map(request).collect(),
    }
}

fn offence<X: Protocol<ModelPeer>>(at: &Snapshot<'_, Host<X>, ()>) -> Option<String> {
    let mut nodes = at.locals().map(|it| &it.node);
    nodes.find_map(|it| it.protocol.offence.as_ref().map(|what| format!("{} {what}", it.me())))
}

fn counterexample<X: Protocol<ModelPeer>>(
    world: &World<Host<X>, ()>,
    explored: &Exploration,
    verdict: &Verdict,
) -> Result<Counterexample, ExecutionError> {
    let last = verdict.evidence.as_ref().and_then(|run| run.states.last());
    let last = explored.graph.state(*last.ok_or(ExecutionError::Empty)?);
    let title = Title { machine: "hosted".into(), about: verdict.property.into() };
    let told = explored.told(world.engine(), verdict, &title)?.ok_or(ExecutionError::Empty)?;
    let (report, offence) = (explored.report(world, verdict)?, world.look(last, offence));
    Ok(Counterexample { property: verdict.property, report, offence, trace: told.trace })
}
