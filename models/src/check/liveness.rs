//! Takes liveness properties beyond the [bounded search](super::bounded).
//!
//! A *survey* collects each combination of node states that is reachable with any number of
//! messages in flight. With an empty network, each combination is a further *start* for the bounded
//! search. See [`Convergence`] for the searches themselves.

mod advice;
mod premise;

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{
    ExploreError, Graph, Limits, Report, explore_from, print_progress,
};
use rumormill_engine::world::hosted::{
    Convergence, Divergence, Ending, Hosting, Refutation, SafetyProperties, Undecided,
};
use rumormill_engine::world::{Evidence, ExecutionError, WorldError};

use super::bounded::DEFAULT_IN_FLIGHT;
use super::model::{FIRST_OWN, HostedWorld, trace_title};
use super::summary::{Bounded, Prefixes};
use super::{CheckError, ClusterCheck, Counterexample};

/// A search that only adds to the bounded search gets this fraction of the limit on states. A check
/// that is quick with a bound then stays tolerable if it is hopeless without one.
const BUDGET_DIVISOR: usize = 8;
/// Such a search may always visit this many states, if the limit allows them.
const MIN_BUDGET: usize = 500_000;
/// How often the search is repeated because its counterexample began at an unreachable start. Each
/// repetition counts the copies of messages more exactly, which is possible only a few times.
const MAX_REFINEMENTS: usize = 4;

/// The starts of a check.
pub(super) struct Survey<X: Protocol<ModelPeer>> {
    /// The world without a bound, in which the starts are encoded.
    pub(super) world: HostedWorld<X>,
    pub(super) lazy_views: bool,
    convergence: Convergence,
    /// The starts that the bounded search has yet to visit.
    unvisited: Vec<Vec<u8>>,
}

impl<X: Protocol<ModelPeer>> Survey<X> {
    /// Skips the starts that lie in a complete graph without a counterexample. The graph must be of
    /// a fork of this survey's world.
    pub(super) fn skip_visited(&mut self, graph: &Graph) {
        self.unvisited.retain(|it| graph.find(it).is_none());
    }
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Collects the starts. Fails if the nodes can get stuck while a liveness predicate is false.
    pub(super) fn survey(
        &self,
        hosting: Hosting,
    ) -> Result<Result<Survey<X>, Undecided>, CheckError> {
        let world = self.world(hosting)?;
        let properties = SafetyProperties::new(self.world_properties());
        let own = (FIRST_OWN..).zip(&self.properties);
        let liveness = Vec::from_iter(own.filter(|it| !it.1.kind.is_safety()).map(|it| it.0));
        let is_required = self.random_names().next().is_some();
        let limits = if is_required { self.limits } else { self.budget(0) };
        let rendered = match Convergence::survey(world.engine(), properties, &liveness, limits) {
            Ok(Ok(convergence)) => {
                let unvisited = convergence.starts().collect();
                let lazy_views = hosting.lazy_views;
                return Ok(Ok(Survey { world, lazy_views, convergence, unvisited }));
            }
            Ok(Err(Refutation::Safety(run))) => self.refutation(&world, run, None),
            Ok(Err(Refutation::Liveness(run))) => self.divergence(&world, &run),
            Err(Undecided::World(WorldError::OrderMatters { .. })) if hosting.lazy_views => {
                return self.survey(Hosting { lazy_views: false, ..hosting });
            }
            Err(why) => return Ok(Err(why)),
        };
        match rendered {
            // The survey can stop before it has seen the protocol react to its view. Rendering then notices that.
            Err(ExecutionError::World(WorldError::OrderMatters { .. })) if hosting.lazy_views => {
                self.survey(Hosting { lazy_views: false, ..hosting })
            }
            rendered => Err(rendered?),
        }
    }

    /// Decides the properties that assume random scheduling. Returns the names of the timers that
    /// other events can postpone, since these verdicts assume that such timers still fire.
    pub(super) fn check_random(
        &self,
        survey: &mut Result<Survey<X>, Undecided>,
    ) -> Result<Vec<String>, CheckError> {
        let mut postponed = Vec::new();
        for (index, property) in (FIRST_OWN..).zip(&self.properties).filter(|it| it.1.is_random) {
            let undecided = |why: &Undecided| match why {
                Undecided::World(error) => ExploreError::World(error.clone()).into(),
                _ => CheckError::Undecided {
                    property: property.name,
                    reason: format!("the search gave up, because {why}"),
                },
            };
            let Survey { world, convergence, .. } = survey.as_mut().map_err(|it| undecided(it))?;
            if let Some(run) = convergence.find_trap(index).map_err(|it| undecided(&it))? {
                return Err(self.divergence(world, &run)?);
            }
            let timers = world.engine().ever_postponed().into_iter();
            postponed = timers.map(|it| world.engine().show_timer(it)).collect();
        }
        Ok(postponed)
    }

    /// Repeats a successful bounded search from the starts that it has not visited. Adds any further
    /// caveats to `bounded`.
    ///
    /// If a raised bound has too many states for that, the search falls back to the default bound.
    pub(super) fn explore_starts(
        &self,
        mut survey: Survey<X>,
        bounded: &mut Bounded,
    ) -> Result<Prefixes, CheckError> {
        match self.explore_starts_within(bounded.in_flight, &mut survey, bounded)? {
            Prefixes::GaveUp(_) if bounded.in_flight > DEFAULT_IN_FLIGHT => {
                self.explore_starts_within(DEFAULT_IN_FLIGHT, &mut survey, bounded)
            }
            prefixes => Ok(prefixes),
        }
    }

    fn explore_starts_within(
        &self,
        in_flight: usize,
        survey: &mut Survey<X>,
        bounded: &mut Bounded,
    ) -> Result<Prefixes, CheckError> {
        let world = survey.world.with_engine(survey.world.engine().dropping_above(in_flight));
        let all = self.graph_properties().into_iter().enumerate();
        let (indices, properties): (Vec<_>, Vec<_>) =
            all.filter(|it| it.1.notion.is_recurring()).unzip();
        let limits = self.budget(bounded.states as usize);
        for _ in 0..=MAX_REFINEMENTS {
            let starts = Some(&survey.unvisited[..]);
            let watch = &mut print_progress(world.engine(), limits);
            let mut explored = match explore_from(&world, starts, &properties, limits, watch) {
                Ok(explored) => explored,
                // No start has a successor, and the survey has already checked such states.
                Err(ExploreError::Nothing) => return Ok(Prefixes::Unbounded { in_flight }),
                Err(ExploreError::Incomplete { limit, .. }) => {
                    return Ok(Prefixes::GaveUp(Undecided::Limit(limit).to_string()));
                }
                Err(error) => return Ok(Prefixes::GaveUp(error.to_string())),
            };
            self.judge_silence(&world, &mut explored, indices.iter().copied())?;
            let starvation = explored.starvation().map_err(ExploreError::from)?;
            let refuted = explored.verdicts.iter().position(|it| !it.holds).unwrap_or(0);
            let Some(run) = starvation.as_ref().or(explored.verdicts[refuted].evidence.as_ref())
            else {
                bounded.add_caveats(&explored);
                return Ok(Prefixes::Unbounded { in_flight });
            };
            match survey.convergence.complete(indices[refuted], &explored.classes(run), run.back_to)
            {
                Ok(Some(run)) if starvation.is_some() => {
                    return Err(Self::starvation(&survey.world, &run.states)?);
                }
                Ok(Some(run)) => return Err(self.divergence(&survey.world, &run)?),
                Ok(None) => survey.unvisited = survey.convergence.starts().collect(),
                Err(why) => return Ok(Prefixes::GaveUp(why.to_string())),
            }
        }
        Ok(Prefixes::GaveUp(Undecided::Copies.to_string()))
    }

    /// The limits of an additional search, which may have to visit `known` states again.
    pub(super) fn budget(&self, known: usize) -> Limits {
        let states = known + (self.limits.states / BUDGET_DIVISOR).max(MIN_BUDGET);
        Limits { states: states.min(self.limits.states), ..self.limits }
    }

    /// Renders a counterexample. This repeats each of its steps in the world without a bound.
    fn divergence(
        &self,
        world: &HostedWorld<X>,
        run: &Divergence,
    ) -> Result<CheckError, ExecutionError> {
        let property = &self.properties[run.property - FIRST_OWN];
        let states = Vec::from_iter(run.states.iter().map(Vec::as_slice));
        let back_to = if let Ending::Cycle(index) = run.ending { Some(index) } else { None };
        let evidence = match &run.ending {
            Ending::Rest | Ending::Cycle(_) => Evidence::FairCounterexample,
            Ending::Trap(future) => Evidence::Trap(future),
        };
        let listing = world.engine().listing_through(&states, back_to, evidence)?;
        let report = Report::of_violation(property.title(), listing);
        let rendered = world.engine().render(&states, back_to, &trace_title(property.name))?;
        Ok(Counterexample::new(property.name, report, world.size(), rendered).into_error())
    }
}
