//! Explores the *hosted world*, the model of a cluster that runs the user's protocol, with a bound
//! on the messages in flight. This builds the whole state graph, which is needed for liveness
//! properties and for the cross-check with stateright.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use rumormill_contract::Protocol;
use rumormill_engine::explore::PropertyKind::{Always, Sometimes};
use rumormill_engine::explore::{Exploration, ExploreError, Limits, Property, Verdict, explore};
use rumormill_engine::stateright::{Search, SharedModel, second_opinion};
use rumormill_engine::world::hosted::{Failure, Hosting, Violation};
use rumormill_engine::world::{ExecutionError, WorldError};
use rumormill_engine::{ModelPeer, panic_message};

use super::liveness::Survey;
use super::model::{
    FIRST_OWN, HostedProperty, HostedState, HostedWorld, NO_PANIC, has_panicked, misbehavior,
    trace_title,
};
use super::summary::{Bounded, Prefixes};
use super::{CheckError, ClusterCheck, Counterexample};
use crate::linearizability::HistoryError;

/// The lowest bound on the messages in flight, unless the user sets one.
pub(super) const DEFAULT_IN_FLIGHT: usize = 2;
/// The default bound is raised up to this number.
const MAX_RAISED_IN_FLIGHT: usize = 64;
/// The further states that a check which has passed may spend on a higher bound. No bound may be enough, for
/// example if messages to a node that has not started pile up.
const RAISING_BUDGET: usize = 200_000;

/// The complete graph of a bounded world, in which no property has a counterexample.
struct Passed<X: Protocol<ModelPeer>> {
    world: HostedWorld<X>,
    explored: Exploration,
    in_flight: usize,
    has_dropped: bool,
    /// Whether a limit has kept the bound from being raised further.
    is_cut_short: bool,
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Runs the bounded search. Returns its statistics, and a bit set of the `sometimes` properties
    /// that never held.
    ///
    /// The option `lazy_views` saves states by not storing each node's list of live peers. That is
    /// unsound if the protocol reacts to changes of the list, or depends on its order. The search
    /// detects this, and is then repeated without the option.
    pub(super) fn explore_bounded(
        &self,
        hosting: Hosting,
        mut survey: Option<&mut Survey<X>>,
    ) -> Result<(Bounded, u64), CheckError> {
        let shared = survey.as_deref_mut().filter(|it| it.lazy_views == hosting.lazy_views);
        let fresh = self.world(Hosting { in_flight: None, ..hosting })?;
        match self.widest_graph(shared.as_ref().map_or(&fresh, |it| &it.world)) {
            Ok(passed) => {
                if let Some(survey) = shared {
                    survey.skip_visited(&passed.explored.graph);
                }
                self.conclude(passed)
            }
            Err(CheckError::Explore(ExploreError::World(WorldError::OrderMatters { .. })))
                if hosting.lazy_views =>
            {
                self.explore_bounded(Hosting { lazy_views: false, ..hosting }, survey)
            }
            Err(error) => Err(error),
        }
    }

    /// Like [`passing_graph`](Self::passing_graph), with the user's bound or the default. Within a budget, the
    /// default is raised while it drops messages, up to the [`useful_bound`](Self::useful_bound).
    fn widest_graph(&self, unbounded: &HostedWorld<X>) -> Result<Passed<X>, CheckError> {
        let in_flight = self.hosting.in_flight.unwrap_or(DEFAULT_IN_FLIGHT);
        let mut passed = self.passing_graph(unbounded, in_flight, self.limits)?;
        if self.hosting.in_flight.is_some() {
            return Ok(passed);
        }
        let states =
            self.limits.states.min(passed.explored.graph.states() as usize + RAISING_BUDGET);
        while passed.has_dropped && passed.in_flight < self.useful_bound(unbounded) {
            let in_flight = raised(passed.in_flight).unwrap_or(MAX_RAISED_IN_FLIGHT);
            let in_flight = in_flight.min(self.useful_bound(unbounded));
            match self.passing_graph(unbounded, in_flight, Limits { states, ..self.limits }) {
                Err(error) if error.is_at_limit() => {
                    return Ok(Passed { is_cut_short: true, ..passed });
                }
                wider => passed = wider?,
            }
        }
        Ok(passed)
    }

    /// The highest bound that is worth its states.
    ///
    /// Periodic messages fill any network, so the bound need only hold the messages of one step. The searches
    /// without a bound cover the rest, unless the assumptions rule them out.
    fn useful_bound(&self, world: &HostedWorld<X>) -> usize {
        match self.hosting.assumptions.allow_any_delay() {
            true => world.engine().largest_burst().min(MAX_RAISED_IN_FLIGHT),
            false => MAX_RAISED_IN_FLIGHT,
        }
    }

    /// Bounds the world's network, and explores it. Fails if a property has a counterexample.
    ///
    /// A message that the full network drops counts as lost. If the user has allowed neither loss nor
    /// a bound, then no counterexample may depend on such a drop, and the bound is raised instead.
    fn passing_graph(
        &self,
        unbounded: &HostedWorld<X>,
        mut in_flight: usize,
        mut limits: Limits,
    ) -> Result<Passed<X>, CheckError> {
        let may_drop = self.hosting.loss || self.hosting.in_flight.is_some();
        let max_states = limits.states;
        let mut undecided = None;
        loop {
            let world = unbounded.with_engine(unbounded.engine().dropping_above(in_flight));
            let earlier_drops = world.tally().crowded_out;
            let explored = self.graph(&world, limits).map_err(|error| match error {
                CheckError::Incomplete(_) => undecided.unwrap_or(error),
                _ => error,
            })?;
            let has_dropped = world.tally().crowded_out > earlier_drops;
            if first_refuted(&explored).is_none_or(|it| it.notion != Always) {
                Self::require_no_starvation(&world, &explored)?;
            }
            let Some(verdict) = first_refuted(&explored) else {
                return Ok(Passed { world, explored, in_flight, has_dropped, is_cut_short: false });
            };
            if self.is_undecided(&world, last_state(&explored, verdict)?) {
                return Err(CheckError::History(HistoryError::Undecided));
            } else if may_drop || !has_dropped {
                return Err(self.counterexample(&world, &explored, verdict)?);
            } else if verdict.notion == Always && world.engine().assumptions().are_none() {
                let run = self.with_delays(&world, &explored, verdict)?;
                return Err(self.refutation(unbounded, run, None)?);
            }
            let error = needs_drop(verdict.property, in_flight);
            limits.states = self.budget(explored.graph.states() as usize).states.min(max_states);
            drop(explored);
            self.refute_without_drops(unbounded, in_flight)?;
            let Some(higher) = raised(in_flight) else { return Err(error) };
            in_flight = higher;
            undecided = Some(error);
        }
    }

    /// Renders the run of a failed verdict. A graph does not know the kind "eventually silent".
    fn counterexample(
        &self,
        world: &HostedWorld<X>,
        explored: &Exploration,
        verdict: &Verdict,
    ) -> Result<CheckError, ExecutionError> {
        let mut error = violation(world, explored, verdict, misbehavior)?;
        let silence =
            self.properties.iter().find(|it| it.name == verdict.property && it.silenced.is_some());
        if let (CheckError::Violated(run), Some(property)) = (&mut error, silence) {
            run.report.title = property.title();
        }
        Ok(error)
    }

    /// The counterexample to an invariant, with each dropped message delayed instead.
    fn with_delays(
        &self,
        world: &HostedWorld<X>,
        explored: &Exploration,
        verdict: &Verdict,
    ) -> Result<Violation, ExecutionError> {
        let run = verdict.evidence.as_ref().ok_or(ExecutionError::Empty)?;
        let index = self.world_properties().iter().position(|it| it.name == verdict.property);
        let failure = Failure { property: index.expect("a stated invariant"), panic: None };
        Ok(Violation { failure, states: world.engine().without_drops(&explored.classes(run)) })
    }

    /// Fails if a property has a counterexample that never exceeds `in_flight` messages.
    fn refute_without_drops(
        &self,
        unbounded: &HostedWorld<X>,
        in_flight: usize,
    ) -> Result<(), CheckError> {
        let world = unbounded.with_engine(unbounded.engine().stopping_above(in_flight));
        let explored = match self.graph(&world, self.limits) {
            // The initial states already have too many messages.
            Err(CheckError::Explore(ExploreError::Nothing)) => return Ok(()),
            result => result?,
        };
        match first_refuted(&explored) {
            Some(verdict) => Err(self.counterexample(&world, &explored, verdict)?),
            None => Ok(()),
        }
    }

    pub(super) fn graph(
        &self,
        world: &HostedWorld<X>,
        limits: Limits,
    ) -> Result<Exploration, CheckError> {
        let properties = self.graph_properties();
        let limits = Limits { first_refutation: true, ..limits };
        match catch_unwind(AssertUnwindSafe(|| explore(world, &properties, limits))) {
            Ok(explored) => {
                let mut explored =
                    explored.map_err(|it| CheckError::from(it).with_growth(world.engine()))?;
                if first_refuted(&explored).is_none() {
                    self.judge_silence(world, &mut explored, 0..properties.len())?;
                }
                Ok(explored)
            }
            Err(cause) => {
                find_panic(world, properties, limits)?;
                resume_unwind(cause)
            }
        }
    }

    /// Summarises the graph, and cross-checks it if the user has asked for that.
    fn conclude(&self, passed: Passed<X>) -> Result<(Bounded, u64), CheckError> {
        let Passed { world, explored, in_flight, has_dropped, is_cut_short } = passed;
        let (messages, others) = explored.verdicts.split_last().expect("a complete exploration");
        let unwitnessed = || others.iter().enumerate().filter(|(_, it)| !it.holds);
        let mut bounded = Bounded {
            in_flight,
            states: explored.graph.states(),
            has_messages: messages.holds,
            has_dropped,
            is_cut_short,
            prefixes: Prefixes::Bounded,
            postponed: BTreeSet::new(),
            silent_after_drops: BTreeSet::new(),
            never_held: unwitnessed().map(|(_, it)| it.property).collect(),
        };
        bounded.add_caveats(&explored);
        if self.cross_check {
            let model =
                SharedModel { world: world.into(), properties: self.graph_properties().into() };
            let opinion = second_opinion(&model, Search::Breadth);
            if !opinion.agrees(bounded.states as usize, &explored.verdicts) {
                return Err(CheckError::Disagreement);
            }
        }
        Ok((bounded, unwitnessed().map(|(index, _)| 1 << index).sum()))
    }

    /// The properties of the check, followed by an extra one that records whether any message is
    /// ever sent.
    pub(super) fn graph_properties(&self) -> Vec<HostedProperty<X>> {
        // The user can bound the states of the nodes. A run stops at its first state outside the
        // bounds, but that state is still in the graph. It must neither violate an invariant nor
        // satisfy a `sometimes` property.
        let within_bounds =
            |property: HostedProperty<X>| {
                let Some(is_outside) = self.out_of_bounds().filter(|_| !self.passes_bounds) else {
                    return property;
                };
                let Property { name, notion, holds } = property;
                Property::new(name, notion, move |at| {
                    if is_outside(at) { notion == Always } else { holds(at) }
                })
            };
        let sends =
            Property::new("a message is sent", Sometimes, |at| at.in_flight().next().is_some());
        let mut properties = self.world_properties();
        // The graph does not decide properties under random scheduling, but they keep their indices.
        for (index, _) in (FIRST_OWN..).zip(&self.properties).filter(|it| it.1.is_random) {
            properties[index] = Property::new("decided without a graph", Always, |_| true);
        }
        properties.into_iter().chain([sends]).map(within_bounds).collect()
    }
}

impl Bounded {
    /// Records the postponed timers and the dropped messages on which the graph's liveness verdicts rely.
    pub(super) fn add_caveats(&mut self, explored: &Exploration) {
        self.silent_after_drops.extend(explored.silent_after_drops());
        let verdicts = explored.verdicts.iter().enumerate();
        for (index, verdict) in verdicts.filter(|it| it.1.notion.is_recurring()) {
            let timers = explored.postponed_timers(index).into_iter();
            self.postponed.extend(timers.map(|timer| (verdict.property, timer)));
        }
    }
}

/// The next higher bound on the messages in flight, if there is one.
fn raised(in_flight: usize) -> Option<usize> {
    Some(in_flight + in_flight / 2).filter(|it| *it <= MAX_RAISED_IN_FLIGHT)
}

/// The verdict to report as a counterexample. Invariants go first.
fn first_refuted(explored: &Exploration) -> Option<&Verdict> {
    let refuted = explored.verdicts.iter().filter(|it| !it.holds && it.notion != Sometimes);
    refuted.min_by_key(|it| it.notion != Always)
}

fn needs_drop(property: &'static str, in_flight: usize) -> CheckError {
    let reason = format!(
        "with {in_flight} messages in flight, it fails only if the full network drops one, \
         which `loss(false)` forbids; a larger network exceeds the limits"
    );
    CheckError::Undecided { property, reason }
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

pub(super) fn violation<X: Protocol<ModelPeer>>(
    world: &HostedWorld<X>,
    explored: &Exploration,
    verdict: &Verdict,
    misbehavior: impl FnOnce(&HostedState<'_, X>) -> Option<String>,
) -> Result<CheckError, ExecutionError> {
    let rendered = explored.render(world.engine(), verdict, &trace_title(verdict.property))?;
    let report = explored.report(world, verdict)?;
    let run = Counterexample::new(
        verdict.property,
        report,
        world.size(),
        rendered.ok_or(ExecutionError::Empty)?,
    );
    let misbehavior = world.look(last_state(explored, verdict)?, misbehavior);
    Ok(Counterexample { misbehavior, ..run }.into_error())
}
