//! Executes one run of a *world* (a model of a cluster), action by action. The nodes' random
//! choices (*draws*) are sampled and not enumerated, so the cluster can be large.

mod possible;

use std::sync::Arc;

use rumormill_contract::trace::Title;

use crate::exact::seeded;
use crate::world::evidence::explain::{Acted, InternedStep, ResolvedAction};
use crate::world::evidence::reconstruct::InternedExecution;
use crate::world::nodes::machines::Value;
use crate::world::nodes::steps::Steps;
use crate::world::{Action, Engine, Kind, Listing, MessageHandle, State, Tests, WorldError};
pub(crate) use possible::Source;

/// A run in progress. The world must use neither `Fault::Chance` nor the lockstep scheduler.
pub(crate) struct Walk {
    engine: Arc<Engine>,
    state: State,
    /// The steps that led to the initial state, followed by the steps that `record` has added.
    happened: Vec<InternedStep>,
}

impl Walk {
    /// Starts the nodes and makes the first requests, with draws from the seed.
    pub(crate) fn begin(engine: Arc<Engine>, seed: u64) -> Result<Self, WorldError> {
        let (rules, mut steps) = (&engine.rules, engine.steps());
        let (mut state, mut happened) = (rules.unstarted(&mut steps), Vec::new());
        for (index, (node, input)) in rules.initial_events().into_iter().enumerate() {
            let (local, seed) = (state.locals[usize::from(node)], seed.wrapping_add(index as u64));
            let outcome = steps.run_once(rules, local, input, &mut seeded(seed));
            rules.apply(&mut steps, &mut state, node, &outcome);
            let acted = rules.acted(&steps, (local, None), input, &outcome);
            happened.push(InternedStep::Acted(Acted { seed: Some(seed), ..acted }));
        }
        let state = rules.at_beginning(&mut steps, &state)?;
        drop(steps);
        Ok(Self { engine, state, happened })
    }

    /// Takes an enabled action, with draws from the seed.
    pub(crate) fn take(&mut self, action: Action, seed: u64) -> Result<(), WorldError> {
        let (steps, before) = (&mut self.engine.steps(), std::mem::take(&mut self.state));
        (self.state, _) = self.engine.rules.take(steps, before, action, &mut seeded(seed))?;
        Ok(())
    }

    /// Like [`take`](Self::take), and keeps the steps for [`render`](Self::render).
    pub(crate) fn record(&mut self, action: Action, seed: u64) -> Result<(), WorldError> {
        let before = self.state.clone();
        self.take(action, seed)?;
        let happened = self.events(&mut self.engine.steps(), &before, action, seed)?;
        self.happened.extend(happened);
        Ok(())
    }

    /// The events of the action that has led from `before` to the present state.
    fn events(
        &self,
        steps: &mut Steps,
        before: &State,
        Action { kind, torn }: Action,
        seed: u64,
    ) -> Result<Vec<InternedStep>, WorldError> {
        let rules = &self.engine.rules;
        let (node, input, flight) = match rules.resolve(steps, before, kind, self.state.partition) {
            ResolvedAction::Step(step) => step,
            ResolvedAction::Other(happened) => return Ok(happened),
        };
        let local = rules.before_step(steps, before, kind)?.locals[usize::from(node)];
        let outcome = steps.run_once(rules, local, input, &mut seeded(seed));
        let from = flight.and_then(|flight| flight.sender());
        let acted = rules.acted(steps, (local, from), input, &outcome);
        let (copied, forged) =
            (matches!(kind, Kind::DeliverCopy(_)), matches!(kind, Kind::Forge(_)));
        Ok(vec![InternedStep::Acted(Acted { seed: Some(seed), copied, torn, forged, ..acted })])
    }

    /// Returns the listing and the trace of the recorded steps, which must be a prefix of the run.
    /// The listing ends with the current states of the nodes.
    pub(crate) fn render(self, title: &Title) -> Result<(Listing, Vec<u8>), WorldError> {
        let Self { engine, happened, state: end } = self;
        let lives = engine.lives(&happened);
        let execution =
            InternedExecution { lives, happened, back_to: None, last_transition: None, end };
        Ok((engine.listing(&execution)?, engine.trace(&execution, title)?))
    }

    /// Evaluates the predicates in the current state: one bit for each.
    pub(crate) fn marks(&self, tests: &Tests) -> u64 {
        tests.marks(&self.engine.steps().machines, &self.state)
    }

    /// Whether the `stop` predicate holds.
    pub(crate) fn stops(&self) -> bool {
        let stop = self.engine.stop.as_ref();
        stop.is_some_and(|stop| stop(&self.engine.steps().machines, &self.state))
    }

    /// Whether the run must decide which messages survive before anything else can happen. That is
    /// the case after a node has crashed in the middle of a step, and while the network is over its
    /// capacity.
    pub(crate) fn is_interrupted(&self) -> bool {
        !self.state.torn.is_empty() || self.engine.rules.is_overfull(&self.state)
    }

    /// Whether the message would have to cross a partition.
    pub(crate) fn is_cut_off(&self, MessageHandle(flight): MessageHandle) -> bool {
        self.state.partition.cuts(flight)
    }

    /// The message as text. Unlike the interned number, the text identifies the message in other
    /// runs, too.
    pub(crate) fn text(&self, MessageHandle(flight): MessageHandle) -> String {
        self.engine.steps().machines.show(Value::Message(flight.message))
    }
}
