//! The type-erased core of a *world* (a model of a cluster). It refers to node states, messages and
//! timers by interned numbers, so it is compiled only once for all protocols.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rumormill_contract::Randomness;
use rumormill_contract::trace::{ReplayError, Replayed, Title};

use super::rules::Rules;
use super::{Action, Class, Fault, Partition, RunCost, Scheduler, Successors, Tally, WorldError};
use crate::world::evidence::explain::InternedStep;
use crate::world::evidence::reconstruct::{IdleTimers, InternedExecution};
use crate::world::evidence::render::RenderedStep;
use crate::world::nodes::machines::{Machines, Value};
use crate::world::nodes::steps::Steps;
use crate::world::transitions::state::State;

/// A predicate on states.
pub(crate) type Test = dyn Fn(&dyn Machines, &State) -> bool + Send + Sync;

/// Predicates on the states of an engine.
#[derive(Clone)]
pub struct Tests(pub(crate) Arc<[Box<Test>]>);

impl Tests {
    /// Evaluates all predicates in the state, and returns one bit for each.
    pub(crate) fn marks(&self, machines: &dyn Machines, state: &State) -> u64 {
        let holds = self.0.iter().map(|test| test(machines, state));
        holds.enumerate().fold(0, |marks, (index, holds)| marks | u64::from(holds) << index)
    }
}

/// A type-erased world. States are passed as bytes.
pub struct Engine {
    pub(crate) rules: Rules,
    /// The predicate of terminal states.
    pub(crate) stop: Option<Arc<Test>>,
    steps: Arc<Mutex<Steps>>,
}

impl Engine {
    pub(crate) fn new(rules: Rules, stop: Option<Box<Test>>, steps: Arc<Mutex<Steps>>) -> Self {
        Self { rules, stop: stop.map(Arc::from), steps }
    }

    /// A copy that shares this engine's interned values, so that each understands the other's states.
    pub fn fork(&self) -> Self {
        Self { rules: self.rules.clone(), stop: self.stop.clone(), steps: self.steps.clone() }
    }

    pub(crate) fn steps(&self) -> MutexGuard<'_, Steps> {
        self.steps.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn decoded(&self, bytes: &[u8]) -> State {
        let mut state = State::default();
        state.decode(self.rules.group.len(), bytes);
        state
    }

    /// See [`World::size`](super::World::size).
    pub(crate) fn size(&self) -> u8 {
        self.rules.size()
    }

    /// See [`World::scheduler`](super::World::scheduler).
    pub(crate) fn scheduler(&self) -> Scheduler {
        self.rules.scheduler
    }

    /// See [`World::is_symmetric`](super::World::is_symmetric).
    pub(crate) fn is_symmetric(&self) -> bool {
        self.rules.is_symmetric()
    }

    /// See [`World::has_classes`](super::World::has_classes).
    pub(crate) fn has_classes(&self) -> bool {
        self.rules.has_classes()
    }

    /// See [`World::every_fault_struck`](super::World::every_fault_struck).
    pub(crate) fn every_fault_struck(&self) -> bool {
        let Rules { faults, latecomers, restarts, partitions, forgeries, .. } = &self.rules;
        let steps = self.steps();
        let tally = steps.tally;
        let struck = [
            (faults.loss != Fault::Never, tally.losses),
            (faults.duplication != Fault::Never, tally.duplications),
            (faults.crash != Fault::Never, tally.crashes),
            (!latecomers.is_empty(), tally.late_starts),
            (*restarts > 0, tally.restarts),
            (*partitions > 0, steps.partitions),
            (!forgeries.is_empty(), tally.forgeries),
        ];
        struck.into_iter().all(|(expected, times)| !expected || times > 0)
    }

    /// See [`World::tally`](super::World::tally).
    pub(crate) fn tally(&self) -> Tally {
        self.steps().tally
    }

    /// See [`World::locals`](super::World::locals).
    pub(crate) fn locals(&self) -> usize {
        self.steps().machines.locals()
    }

    /// See [`World::first_states`](super::World::first_states).
    pub(crate) fn first_states(&self) -> Result<Successors, WorldError> {
        self.rules.first_states(&mut self.steps())
    }

    /// See [`World::expand`](super::World::expand).
    pub(crate) fn expand(&self, state: &[u8], out: &mut Successors) -> Result<(), WorldError> {
        out.clear();
        let mut decoded = std::mem::take(&mut out.scratch.state);
        decoded.decode(self.rules.group.len(), state);
        let mut steps = self.steps();
        if self.stop.as_ref().is_none_or(|stop| !stop(&steps.machines, &decoded)) {
            self.rules.expand(&mut steps, &decoded, out)?;
        }
        out.scratch.state = decoded;
        Ok(())
    }

    /// See [`World::class_of`](super::World::class_of).
    pub(crate) fn class_of<'a>(&self, state: &'a [u8]) -> Result<Class<'a>, WorldError> {
        if !self.rules.has_classes() {
            return Ok(Class { representative: state.into(), size: 1 });
        }
        self.rules.class_of(&mut self.steps(), &self.decoded(state))
    }

    /// Fails if an earlier search has found that the reduction is unsound. Call this before each search.
    pub(crate) fn check_reduction(&self) -> Result<(), WorldError> {
        self.steps().renamed.refusal.clone().map_or(Ok(()), Err)
    }

    /// Returns copies of the encoded state, each with one pair of interchangeable nodes swapped.
    /// The caller evaluates predicates on the copies, to detect any that depend on node names.
    pub(crate) fn swapped(&self, state: &[u8]) -> Result<Vec<Vec<u8>>, WorldError> {
        if !self.rules.is_symmetric() {
            return Ok(Vec::new());
        }
        self.rules.swapped(&mut self.steps(), &self.decoded(state))
    }

    /// See [`World::begin`](super::World::begin).
    pub(crate) fn begin(&self, random: &mut dyn Randomness) -> Result<Vec<u8>, WorldError> {
        self.rules.begin(&mut self.steps(), random)
    }

    /// See [`World::take`](super::World::take).
    pub(crate) fn take(
        &self,
        state: &[u8],
        action: Action,
        random: &mut dyn Randomness,
    ) -> Result<(Vec<u8>, RunCost), WorldError> {
        let (after, cost) =
            self.rules.take(&mut self.steps(), self.decoded(state), action, random)?;
        Ok((after.encoded(), cost))
    }

    /// See [`World::explain_first`](super::World::explain_first).
    pub(crate) fn explain_first(
        &self,
        first: &[u8],
    ) -> Result<Option<Vec<InternedStep>>, WorldError> {
        self.rules.explain_first(&mut self.steps(), first)
    }

    /// See [`World::explain`](super::World::explain).
    pub(crate) fn explain(
        &self,
        from: &[u8],
        to: &[u8],
        idle: IdleTimers,
    ) -> Result<Option<Vec<InternedStep>>, WorldError> {
        if let Some(hosting) = &self.rules.hosting {
            return hosting.explain(&self.rules, &mut self.steps(), &self.decoded(from), to);
        }
        let mut successors = Successors::default();
        self.expand(from, &mut successors)?;
        let (steps, state) = (&mut self.steps(), &self.decoded(from));
        if idle == IdleTimers::All && from == to {
            let timers = self.rules.explain_idle_timers(steps, state, &successors)?;
            if !timers.is_empty() {
                return Ok(Some(timers));
            }
        }
        self.rules.explain(steps, state, &successors, to)
    }

    /// Whether the `stop` predicate holds in the encoded state.
    pub(crate) fn stops_at(&self, state: &[u8]) -> bool {
        let Some(stop) = &self.stop else { return false };
        stop(&self.steps().machines, &self.decoded(state))
    }

    /// Evaluates the predicates in the encoded state: one bit for each.
    pub(crate) fn marks(&self, state: &[u8], tests: &Tests) -> u64 {
        tests.marks(&self.steps().machines, &self.decoded(state))
    }

    /// Whether the predicate with this index holds in the encoded state; false if there is no such
    /// predicate.
    pub(crate) fn passes(&self, state: &[u8], tests: &Tests, index: usize) -> bool {
        let test = tests.0.get(index);
        test.is_some_and(|test| test(&self.steps().machines, &self.decoded(state)))
    }

    /// Renders the steps.
    pub(crate) fn render_steps(
        &self,
        happened: &[InternedStep],
    ) -> Result<Vec<RenderedStep>, WorldError> {
        let machines = &mut self.steps().machines;
        happened.iter().map(|happened| machines.render_step(happened)).collect()
    }

    /// The trace of a run.
    pub(crate) fn trace(
        &self,
        execution: &InternedExecution,
        title: &Title,
    ) -> Result<Vec<u8>, WorldError> {
        self.steps().machines.trace(execution, title)
    }

    /// Replays the entries of a trace of the nodes.
    pub(crate) fn replay(&self, entries: &[u8]) -> Result<Replayed, ReplayError> {
        self.steps().machines.replay(entries)
    }

    /// The whole state as multi-line text.
    pub(crate) fn show(&self, state: &[u8]) -> String {
        let state = self.decoded(state);
        let nodes = match self.is_hosted() {
            true => self.states(&state),
            false => Vec::from_iter(
                state.locals.iter().map(|&it| self.steps().machines.show(Value::Local(it))),
            ),
        };
        let mut text: String = nodes.iter().map(|it| format!("{}\n", it.trim_start())).collect();
        let steps = self.steps();
        for flight in state.flights.iter().chain(&state.torn) {
            let message = steps.machines.show(Value::Message(flight.message));
            let (to, from) = (flight.to, flight.sender());
            text.push_str(&format!("in flight to {to} from {from:?}: {message}\n"));
        }
        if state.partition != Partition::NONE {
            text.push_str(&format!("{}\n", state.partition));
        }
        text
    }
}
