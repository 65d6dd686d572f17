//! Recovers the steps of a transition from its two states.
//!
//! The state graph stores no actions, to save memory. To print a counterexample, the earlier state
//! is expanded again, and searched for an action and an outcome that lead to the later state.

use crate::ModelPeer;
use crate::world::hosted::PeerList;
use crate::world::nodes::steps::{Outcome, Steps};
use crate::world::transitions::actions::{Action, Kind, MessageHandle};
use crate::world::transitions::lockstep::RoundEvent;
use crate::world::transitions::state::Flight;
use crate::world::transitions::successors::Choice;
use crate::world::{Fault, NodeInput, Partition, Rules, Scheduler, State, Successors, WorldError};

/// An [`ExecutionStep`](crate::world::ExecutionStep) that refers to states and messages by their interned
/// numbers.
#[derive(Clone, Debug)]
pub enum InternedStep {
    Acted(Acted),
    Left(Flight),
    NeverLeft(Flight),
    Lost(Flight),
    CutOff(Flight, Partition),
    CrowdedOut(Flight),
    InVain(Flight),
    Crashed { node: ModelPeer },
    NextRound,
    Tick,
}

/// A step in which a node handled an input. Fields without a comment are as in
/// `ExecutionStep::Acted`.
#[derive(Clone, Debug)]
pub struct Acted {
    pub(crate) node: ModelPeer,
    pub(crate) from: Option<ModelPeer>,
    /// The node's interned local state before the step.
    pub(crate) local: u32,
    /// The input that the node handled. A message has a concrete sender here, even if senders are
    /// anonymous.
    pub(crate) input: NodeInput,
    /// The neighbours that the failure detector reported for this step. Only the models of
    /// `ClusterCheck` have a failure detector, and set this.
    pub(crate) view: Option<PeerList>,
    pub(crate) outcome: Outcome,
    /// The seed of the step's random numbers, if the step comes from a random run.
    ///
    /// A step from an exhaustive search has no seed. Its random numbers are recovered by trying
    /// every sequence until one gives `outcome`.
    pub(crate) seed: Option<u64>,
    pub(crate) copied: bool,
    pub(crate) torn: bool,
    pub(crate) forged: bool,
}

/// What an action means in a given state.
pub(crate) enum ResolvedAction {
    /// A step of the node with this index, and the message that caused it, if any.
    Step((u8, NodeInput, Option<Flight>)),
    /// Events in which no node acts.
    Other(Vec<InternedStep>),
}

impl Rules {
    /// The steps that lead to this initial state; `None` if it is not initial.
    pub(crate) fn explain_first(
        &self,
        steps: &mut Steps,
        first: &[u8],
    ) -> Result<Option<Vec<InternedStep>>, WorldError> {
        let unstarted = self.unstarted(steps);
        self.explain_initial_events(steps, &self.initial_events(), &unstarted, first)
    }

    /// Searches for outcomes of the initial events that end in the state `goal`.
    fn explain_initial_events(
        &self,
        steps: &mut Steps,
        initial_events: &[(u8, NodeInput)],
        state: &State,
        goal: &[u8],
    ) -> Result<Option<Vec<InternedStep>>, WorldError> {
        let Some((&(node, input), rest)) = initial_events.split_first() else {
            let first = self.at_beginning(steps, state)?;
            return Ok((first.encoded() == goal).then(Vec::new));
        };
        let local = state.locals[usize::from(node)];
        let is_last_of_node = rest.iter().all(|(other, _)| *other != node);
        for outcome in steps.outcomes(self, local, input)?.iter() {
            let mut after = state.clone();
            self.apply(steps, &mut after, node, outcome);
            // Without this test, the search would try all combinations of the nodes' first draws.
            if is_last_of_node && !self.begins_like(steps, &after, goal, node)? {
                continue;
            }
            if let Some(mut happened) = self.explain_initial_events(steps, rest, &after, goal)? {
                let acted = self.acted(steps, (local, None), input, outcome);
                happened.insert(0, InternedStep::Acted(acted));
                return Ok(Some(happened));
            }
        }
        Ok(None)
    }

    /// Whether the node would have its state of `goal`, if the run began with `state`.
    fn begins_like(
        &self,
        steps: &mut Steps,
        state: &State,
        goal: &[u8],
        node: u8,
    ) -> Result<bool, WorldError> {
        let mut wanted = State::default();
        wanted.decode(self.group.len(), goal);
        let first = self.at_beginning(steps, state)?;
        Ok(first.locals[usize::from(node)] == wanted.locals[usize::from(node)])
    }

    /// The events between a state and one of its successors; `None` when `to` is not a successor.
    pub(crate) fn explain(
        &self,
        steps: &mut Steps,
        state: &State,
        successors: &Successors,
        to: &[u8],
    ) -> Result<Option<Vec<InternedStep>>, WorldError> {
        if self.scheduler == Scheduler::Lockstep {
            return self.explain_round(steps, state, to);
        }
        let leads_there =
            |choice: &&Choice| successors.outcomes(choice).any(|(_, after)| after == to);
        let Some(choice) = successors.choices().find(leads_there) else { return Ok(None) };
        let (action, mut after) = (choice.action, State::default());
        after.decode(self.group.len(), to);
        Ok(Some(match self.resolve(steps, state, action.kind, after.partition) {
            ResolvedAction::Other(happened) => happened,
            ResolvedAction::Step(step) => {
                let base = self.before_step(steps, state, action.kind)?;
                vec![self.explain_step(steps, &base, action, step, to)?]
            }
        }))
    }

    /// Returns a step for each timer that can fire without changing the state.
    pub(crate) fn explain_idle_timers(
        &self,
        steps: &mut Steps,
        state: &State,
        successors: &Successors,
    ) -> Result<Vec<InternedStep>, WorldError> {
        let (same, mut happened) = (state.encoded(), Vec::new());
        for choice in successors.choices() {
            if let Kind::Timer { node, place: index, .. } = choice.action.kind
                && successors.outcomes(choice).any(|(_, after)| after == same)
            {
                let step = (node, NodeInput::Timer(index), None);
                happened.push(self.explain_step(steps, state, choice.action, step, &same)?);
            }
        }
        Ok(happened)
    }

    /// Resolves an action in this state. `partition` is the partition after the action.
    pub(crate) fn resolve(
        &self,
        steps: &Steps,
        state: &State,
        kind: Kind,
        partition: Partition,
    ) -> ResolvedAction {
        let only = |happened| ResolvedAction::Other(vec![happened]);
        match kind {
            Kind::NextRound | Kind::Lockstep => only(InternedStep::NextRound),
            Kind::Tick => only(InternedStep::Tick),
            Kind::Crash { node } => only(InternedStep::Crashed {
                node: steps.summary(state.locals[usize::from(node)]).me,
            }),
            Kind::Lose(MessageHandle(flight)) if partition.cuts(flight) => {
                only(InternedStep::CutOff(flight, partition))
            }
            Kind::Lose(MessageHandle(flight)) => only(InternedStep::Lost(flight)),
            Kind::CrowdOut(MessageHandle(flight)) => only(InternedStep::CrowdedOut(flight)),
            Kind::Leave(MessageHandle(flight)) => only(InternedStep::Left(flight)),
            Kind::LeaveNoMore => ResolvedAction::Other(
                state.torn.iter().copied().map(InternedStep::NeverLeft).collect(),
            ),
            Kind::Request(index) => {
                let node = self.requests[usize::from(index)].place();
                ResolvedAction::Step((node, NodeInput::Request(index), None))
            }
            Kind::Start { node } => ResolvedAction::Step((node, NodeInput::Start, None)),
            Kind::Timer { node, place: index, .. } => {
                ResolvedAction::Step((node, NodeInput::Timer(index), None))
            }
            Kind::Deliver(MessageHandle(flight)) | Kind::DeliverCopy(MessageHandle(flight)) => {
                if !self.is_running(steps, state, flight.to) {
                    return only(InternedStep::InVain(flight));
                }
                ResolvedAction::Step((flight.to.place(), flight.input(), Some(flight)))
            }
            Kind::Forge(index) => {
                let forged = self.forgeries[usize::from(index)];
                ResolvedAction::Step((forged.to.place(), forged.input(), Some(forged)))
            }
            Kind::ViewChange => {
                unreachable!("the module `hosted` explains the steps that have views")
            }
        }
    }

    /// Finds the outcome of a node's step that leads to the state `goal`. If no outcome does, the
    /// step never ran: its message was lost at random, or the node crashed. That fault is returned
    /// instead.
    fn explain_step(
        &self,
        steps: &mut Steps,
        base: &State,
        action: Action,
        (node, input, flight): (u8, NodeInput, Option<Flight>),
        goal: &[u8],
    ) -> Result<InternedStep, WorldError> {
        // With random duplication, a copy may have stayed in flight.
        let mut bases = vec![(base.clone(), matches!(action.kind, Kind::DeliverCopy(_)))];
        if let (Kind::Deliver(MessageHandle(flight)), Fault::Chance(_)) =
            (action.kind, self.faults.duplication)
        {
            let mut copied = base.clone();
            copied.send(flight);
            bases.push((copied, true));
        }
        let local = base.locals[usize::from(node)];
        for outcome in steps.outcomes(self, local, input)?.iter() {
            for (base, copied) in &bases {
                let (after, _) = self.after(steps, base, node, outcome, action.torn)?;
                if after.encoded() == goal {
                    let from = flight.and_then(Flight::sender);
                    let acted = self.acted(steps, (local, from), input, outcome);
                    let forged = matches!(action.kind, Kind::Forge(_));
                    let torn = action.torn;
                    return Ok(InternedStep::Acted(Acted {
                        copied: *copied,
                        torn,
                        forged,
                        ..acted
                    }));
                }
            }
        }
        Ok(match flight {
            Some(flight) if base.encoded() == goal => InternedStep::Lost(flight),
            _ => InternedStep::Crashed { node: steps.summary(local).me },
        })
    }

    /// The state in which the node's step begins: the action's message, request or fault budget is
    /// already consumed.
    pub(crate) fn before_step(
        &self,
        steps: &mut Steps,
        state: &State,
        kind: Kind,
    ) -> Result<State, WorldError> {
        let mut base = state.clone();
        match kind {
            Kind::Start { node } => {
                base = self.about_to_start(steps, state, node)?.unwrap_or(base);
            }
            Kind::Request(index) => base.issued |= 1 << index,
            Kind::Deliver(MessageHandle(flight)) => {
                self.remove(&mut base, flight);
                base.let_through(flight);
            }
            Kind::DeliverCopy(MessageHandle(flight)) => {
                base.let_through(flight);
                base.left.duplications = base.left.duplications.saturating_sub(1);
            }
            _ => {}
        }
        Ok(base)
    }

    fn explain_round(
        &self,
        steps: &mut Steps,
        state: &State,
        goal: &[u8],
    ) -> Result<Option<Vec<InternedStep>>, WorldError> {
        let mut path: Option<Vec<RoundEvent>> = None;
        self.each_round(steps, state, &mut |_, end, events| {
            if path.is_none() && end.encoded() == goal {
                path = Some(events.to_vec());
            }
            Ok(())
        })?;
        let Some(path) = path else { return Ok(None) };
        let (mut happened, mut locals) = (Vec::new(), state.locals.clone());
        for event in path {
            let (node, input, from, number) = match event {
                RoundEvent::Lost { flight } => {
                    happened.push(InternedStep::Lost(flight));
                    continue;
                }
                RoundEvent::Timer { node, index, outcome, .. } => {
                    (node, NodeInput::Timer(index), None, outcome)
                }
                RoundEvent::Delivered { flight, outcome, .. } => {
                    (flight.to.place(), flight.input(), flight.sender(), outcome)
                }
            };
            let local = &mut locals[usize::from(node)];
            let outcomes = steps.outcomes(self, *local, input)?;
            let outcome = &outcomes[number];
            happened.push(InternedStep::Acted(self.acted(steps, (*local, from), input, outcome)));
            *local = outcome.local;
        }
        happened.push(InternedStep::NextRound);
        Ok(Some(happened))
    }

    /// Describes a fault-free step of the node whose state is `local`. If the input is a message,
    /// `from` is its sender.
    pub(crate) fn acted(
        &self,
        steps: &Steps,
        (local, from): (u32, Option<ModelPeer>),
        input: NodeInput,
        outcome: &Outcome,
    ) -> Acted {
        let node = steps.summary(local).me;
        let (input, outcome) = (self.with_sender(node, input), outcome.clone());
        let (copied, torn, forged) = (false, false, false);
        Acted { node, from, local, input, view: None, outcome, seed: None, copied, torn, forged }
    }
}
