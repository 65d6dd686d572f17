//! Decides liveness for a protocol whose counter has a [`bound`](ClusterCheck::bound).
//!
//! Cutting runs at the bound would pass a protocol that counts for ever, since no cycle would remain. So the
//! bound only ends the mistakes of the failure detector. If faults alone drive the counter, the states are
//! then finite, and the search ends by itself.
//!
//! If the counter grows without faults, that search would run until its limit. A few fair runs from the states
//! just outside the bound notice this at once.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{ExploreError, Report};
use rumormill_engine::random::count;
use rumormill_engine::world::hosted::{FairRuns, Hosting, Restless};
use rumormill_engine::world::{Evidence, WorldError};

use super::bounded::DEFAULT_IN_FLIGHT;
use super::incomplete::OpenKinds;
use super::liveness::Survey;
use super::model::{HostedWorld, trace_title};
use super::summary::{Bounded, Covered, Explored};
use super::{CheckError, ClusterCheck, Counterexample, Summary};

/// The number of states outside the bound from which a fair run is tried. The nearest ones are taken.
const EXITS: usize = 1000;

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Like `explore`, for a check that has both liveness properties and bounds.
    pub(super) fn explore_with_bounds(&self, hosting: Hosting) -> Result<Summary, CheckError> {
        if let Some(name) = self.random_names().next() {
            return Err(CheckError::UndecidableLiveness(name));
        }
        let (mut safety, mut liveness) = (self.clone(), self.clone());
        (safety.properties, liveness.properties) =
            self.properties.iter().cloned().partition(|it| it.kind.is_safety());
        liveness.calls.specification = None;
        let safe =
            safety.safety_names().next().map(|_| safety.explore_model(hosting)).transpose()?;
        let open = OpenKinds { invariants: false, safety: false, liveness: true };
        let mut bounded = liveness.settle(hosting).map_err(|it| it.with_open_kinds(open))?;
        let explored = match safe.map(|it| it.covered) {
            Some(Covered::States(Explored::Unbounded { states, has_messages, .. })) => {
                Explored::Unbounded { states, has_messages, bounded: Some(bounded) }
            }
            Some(Covered::States(Explored::Bounded { bounded: of_safety, gave_up })) => {
                if of_safety.has_dropped {
                    bounded.has_dropped = true;
                    bounded.in_flight = bounded.in_flight.min(of_safety.in_flight);
                }
                Explored::Bounded { bounded, gave_up }
            }
            _ => Explored::Bounded { bounded, gave_up: None },
        };
        Ok(self.summary(Covered::States(explored)))
    }

    /// Decides the properties, which must all be liveness properties.
    fn settle(&self, hosting: Hosting) -> Result<Bounded, CheckError> {
        self.try_fair_runs(hosting)?;
        let passing = Self { passes_bounds: true, ..self.clone() };
        // The starts lie within the bounds, but the runs from them can leave the bounds.
        let mut survey = hosting.can_survey().then(|| self.survey(hosting)).transpose()?;
        if let Some(Ok(Survey { world, .. })) = &mut survey {
            *world = world.with_engine(world.engine().passing_bounds());
        }
        let (bounded, unwitnessed) = passing.explore_graphs(hosting, survey)?;
        passing.require_witnesses(unwitnessed)?;
        Ok(bounded)
    }

    /// Fails if a run that has left the bounds does not settle without faults.
    fn try_fair_runs(&self, hosting: Hosting) -> Result<(), CheckError> {
        let unbounded = self.world(Hosting { in_flight: None, ..hosting })?;
        let in_flight = hosting.in_flight.unwrap_or(DEFAULT_IN_FLIGHT);
        let world = unbounded.with_engine(unbounded.engine().dropping_above(in_flight));
        let without_properties = Self { properties: Vec::new(), ..self.clone() };
        let graph = match without_properties.graph(&world, self.limits) {
            Err(CheckError::Explore(ExploreError::World(WorldError::OrderMatters { .. })))
                if hosting.lazy_views =>
            {
                return self.try_fair_runs(Hosting { lazy_views: false, ..hosting });
            }
            Err(CheckError::Explore(ExploreError::Nothing)) => return Ok(()),
            result => result?.graph,
        };
        let passing = unbounded.with_engine(unbounded.engine().passing_bounds());
        let mut runs = FairRuns::new(passing.engine(), self.rounds.limit);
        for exit in (0..graph.states()).filter(|it| world.stops_at(graph.state(*it))).take(EXITS) {
            let prefix = Vec::from_iter(graph.path_to(exit).into_iter().map(|it| graph.state(it)));
            let has_drops = prefix.iter().any(|it| world.engine().traffic(it).is_overfull);
            if has_drops && !hosting.assumptions.are_none() {
                continue;
            }
            match runs.continue_run(world.engine().without_drops(&prefix)) {
                Ok(None) => {}
                Ok(Some(run)) => return Err(self.unsettled(&passing, &run)?),
                Err(WorldError::OrderMatters { .. }) if hosting.lazy_views => {
                    return self.try_fair_runs(Hosting { lazy_views: false, ..hosting });
                }
                Err(error) => return Err(ExploreError::from(error).into()),
            }
        }
        Ok(())
    }

    fn unsettled(&self, world: &HostedWorld<X>, run: &Restless) -> Result<CheckError, CheckError> {
        let property = &self.properties[0];
        let states = Vec::from_iter(run.states.iter().map(Vec::as_slice));
        let mut listing = world.engine().listing_through(&states, None, Evidence::Witness)?;
        let rounds = count(self.rounds.limit, "round");
        listing.lines.push(format!(
            "  … and so on: without further faults, no state repeats within {rounds}"
        ));
        listing.notes.extend(run.growth.iter().map(|growth| format!("  note: {growth}")));
        listing.notes.extend(ADVICE.map(String::from));
        let title = format!("no verdict, because a run does not settle: {}", property.title());
        let rendered = world.engine().render(&states, None, &trace_title(property.name))?;
        let report = Report::of_violation(title, listing);
        Ok(CheckError::Unsettled(
            Counterexample::new(property.name, report, world.size(), rendered).into(),
        ))
    }
}

const ADVICE: [&str; 3] = [
    "  note: this is no proof of a violation, since the run could still settle later",
    "  help: look for messages that keep answering each other; if the run merely needs longer, raise `max_rounds`",
    "  help: if the state grows by design, as a heartbeat does, use `stress` and `simulate`",
];
