//! Continues a run fairly and without faults, to see whether the nodes settle.
//!
//! In each *round*, all nodes start, correct their views, and get their open requests. Each armed timer then
//! fires, and each message in flight arrives. The nodes have settled once a round begins in a known state.

use hashbrown::HashSet;
use rumormill_contract::Randomness;

use super::moves::{Label, Moves, RELEASE};
use super::timeliness::MAX_DELIVERIES;
use crate::exact::seeded;
use crate::world::nodes::steps::Steps;
use crate::world::transitions::state::Flight;
use crate::world::{Engine, Growth, Kind, MessageHandle, State, WorldError};

/// The number of rounds that a report shows.
const SHOWN_ROUNDS: u32 = 3;

/// A run is given up without a result if this many messages are in flight. Such a run shows only that the
/// messages multiply, which a network of limited size prevents.
const MAX_IN_FLIGHT: usize = 256;

/// The beginning of a run in which no state has repeated.
pub struct Restless {
    /// The encoded states, beginning with an initial one.
    pub states: Vec<Vec<u8>>,
    /// The field of the state that keeps growing, if one was found.
    pub growth: Option<Growth>,
}

/// Runs fair schedules on an unbounded network, and looks for one in which no state repeats.
pub struct FairRuns<'a> {
    engine: &'a Engine,
    max_rounds: u32,
    /// The states in which the rounds of all runs have begun.
    known: HashSet<Vec<u8>>,
}

impl<'a> FairRuns<'a> {
    /// The engine must not bound its network.
    pub fn new(engine: &'a Engine, max_rounds: u32) -> Self {
        Self { engine, max_rounds, known: HashSet::new() }
    }

    /// Continues the run through these encoded states. Returns it if it does not settle.
    pub fn continue_run(
        &mut self,
        mut states: Vec<Vec<u8>>,
    ) -> Result<Option<Restless>, WorldError> {
        let steps = &mut *self.engine.steps();
        let state = self.engine.decoded(&states[states.len() - 1]);
        let mut run =
            Run { engine: self.engine, steps, random: &mut seeded(0), state, passed: Vec::new() };
        let mut locals = Vec::new();
        for round in 0..self.max_rounds {
            if !self.known.insert(run.state.encoded()) || run.state.flights.len() > MAX_IN_FLIGHT {
                return Ok(None);
            }
            run.round()?;
            locals.extend(&run.state.locals);
            states.extend(run.passed.drain(..).filter(|_| round < SHOWN_ROUNDS));
        }
        // Random draws can vary the messages for a long time, but only a growing state keeps a search going.
        let growth = Growth::among(&run.steps.machines, &locals);
        let (earlier, later) = locals.split_at(locals.len() / 2);
        let earlier = HashSet::<&u32>::from_iter(earlier);
        Ok(later.iter().any(|it| !earlier.contains(it)).then_some(Restless { states, growth }))
    }
}

struct Run<'a> {
    engine: &'a Engine,
    steps: &'a mut Steps,
    random: &'a mut dyn Randomness,
    state: State,
    /// The encoded states after the latest steps.
    passed: Vec<Vec<u8>>,
}

impl Run<'_> {
    fn round(&mut self) -> Result<(), WorldError> {
        let is_pending = |it: &Label| {
            matches!(it.kind, Kind::Start { .. } | Kind::Request(_)) || it.view_change.is_some()
        };
        while self.take(is_pending)? {}
        for (owner, local) in (0..).zip(self.state.locals.clone()) {
            for armed in self.steps.summary(local).timers.clone() {
                self.release_timers()?;
                self.take(|it| {
                    matches!(it.kind, Kind::Timer { node, timer, .. } if (node, timer) == (owner, armed.timer))
                })?;
            }
        }
        let mut flights = self.state.flights.clone();
        // On an ordered link, each message has moved up to the front when its turn comes.
        flights.sort_by_key(|flight| flight.ticks);
        for flight in flights {
            self.take(|it| it.kind == Kind::Deliver(MessageHandle(Flight { ticks: 0, ..flight })))?;
        }
        self.release_timers()
    }

    /// Empties the network, if timers wait for that.
    fn release_timers(&mut self) -> Result<(), WorldError> {
        if !self.engine.assumptions().timers_wait() {
            return Ok(());
        }
        for _ in 0..MAX_DELIVERIES {
            if !self.take(|it| matches!(it.kind, Kind::Deliver(_) | RELEASE))? {
                break;
            }
        }
        Ok(())
    }

    /// Takes the first wanted action, and returns whether there was one.
    fn take(&mut self, is_wanted: impl Fn(&Label) -> bool) -> Result<bool, WorldError> {
        let mut moves =
            Moves::of(self.engine.hosting(), &self.engine.rules, self.steps, &self.state)?;
        moves.drop_mistakes();
        let Some(label) = moves.labels().into_iter().find(is_wanted) else { return Ok(false) };
        let mut outcomes = moves.states_after(self.steps, label)?;
        self.state = outcomes.swap_remove(self.random.below(outcomes.len() as u32) as usize);
        self.passed.push(self.state.encoded());
        Ok(true)
    }
}
