//! Executes one action of the model, using a real random source for handlers and faults.
//!
//! The exhaustive search instead enumerates all outcomes of an action, and caches them with their
//! probabilities. This module uses none of those results, so sampled runs can cross-check them.

use std::ops::AddAssign;

use rumormill_contract::Randomness;

use super::actions::{Action, Kind, MessageHandle};
use super::lockstep::Due;
use super::state::Flight;
use crate::ModelPeer;
use crate::world::nodes::steps::Steps;
use crate::world::{Fault, NodeInput, Partition, Rules, State, WorldError};

/// The actual cost of one run. In contrast, a [`Cost`](crate::world::Cost) is an expected value.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct RunCost {
    /// Rounds, as in [`Cost::rounds`](crate::world::Cost::rounds).
    pub rounds: u64,
    /// Messages, as in [`Cost::messages`](crate::world::Cost::messages).
    pub messages: u64,
    /// Steps, as in [`Cost::steps`](crate::world::Cost::steps).
    pub steps: u64,
}

impl AddAssign for RunCost {
    fn add_assign(&mut self, other: Self) {
        self.rounds += other.rounds;
        self.messages += other.messages;
        self.steps += other.steps;
    }
}

impl Rules {
    /// See [`World::begin`](crate::world::World::begin).
    pub(crate) fn begin(
        &self,
        steps: &mut Steps,
        random: &mut dyn Randomness,
    ) -> Result<Vec<u8>, WorldError> {
        let state = self.unstarted(steps);
        let mut sampler = Sampler { rules: self, steps, random, state, cost: RunCost::default() };
        for (node, input) in self.initial_events() {
            sampler.step(node, input, false)?;
        }
        sampler.state = self.at_beginning(sampler.steps, &sampler.state)?;
        Ok(sampler.state.encoded())
    }

    /// See [`World::take`](crate::world::World::take).
    pub(crate) fn take(
        &self,
        steps: &mut Steps,
        state: State,
        action: Action,
        random: &mut dyn Randomness,
    ) -> Result<(State, RunCost), WorldError> {
        let mut sampler = Sampler { rules: self, steps, random, state, cost: RunCost::default() };
        sampler.take(action)?;
        Ok((sampler.state, sampler.cost))
    }
}

/// Applies actions to a state, drawing their outcomes and adding up their cost.
struct Sampler<'a> {
    rules: &'a Rules,
    steps: &'a mut Steps,
    random: &'a mut dyn Randomness,
    state: State,
    cost: RunCost,
}

impl Sampler<'_> {
    fn take(&mut self, Action { kind, torn }: Action) -> Result<(), WorldError> {
        let left = &mut self.state.left;
        match kind {
            Kind::Request(index) => {
                self.state.issued |= 1 << index;
                let node = self.rules.requests[usize::from(index)].place();
                self.attempt(node, NodeInput::Request(index), torn)
            }
            Kind::Start { node } => {
                let about = self.rules.about_to_start(self.steps, &self.state, node)?;
                self.state = about.unwrap_or_else(|| self.state.clone());
                self.attempt(node, NodeInput::Start, torn)
            }
            Kind::Forge(index) => {
                let forged = self.rules.forgeries[usize::from(index)];
                self.attempt(forged.to.place(), forged.input(), torn)
            }
            Kind::Timer { node, place: index, .. } => {
                self.attempt(node, NodeInput::Timer(index), torn)
            }
            Kind::Deliver(MessageHandle(flight)) => {
                self.state.remove(flight);
                self.state.let_through(flight);
                self.deliver(flight, torn)
            }
            Kind::DeliverCopy(MessageHandle(flight)) => {
                left.duplications = left.duplications.saturating_sub(1);
                self.state.let_through(flight);
                self.receive(flight, torn)
            }
            Kind::Lose(MessageHandle(flight)) if torn => {
                self.state.split(Partition::draw(flight, self.rules.size(), self.random), flight);
                Ok(())
            }
            Kind::Lose(MessageHandle(flight)) => {
                self.state.lose(flight);
                Ok(())
            }
            Kind::CrowdOut(MessageHandle(flight)) => {
                self.state.remove(flight);
                Ok(())
            }
            Kind::Leave(MessageHandle(flight)) => {
                self.state.leave(flight);
                self.cost.messages += 1;
                Ok(())
            }
            Kind::LeaveNoMore => {
                self.state.torn.clear();
                Ok(())
            }
            Kind::Crash { node } => {
                left.crashes -= 1;
                self.crash(node)
            }
            Kind::NextRound => self.next_round(),
            Kind::Tick => {
                self.cost.rounds += 1;
                let next = self.rules.after_tick(self.steps, &self.state)?;
                self.state = next.unwrap_or_else(|| self.state.clone());
                Ok(())
            }
            Kind::Lockstep => self.round(),
            Kind::ViewChange => unreachable!("the module `hosted` takes the steps that have views"),
        }
    }

    /// Delivers a message, subject to random loss, crash and duplication, in this order. A message
    /// to a node that is not running is discarded without a draw.
    fn deliver(&mut self, flight: Flight, torn: bool) -> Result<(), WorldError> {
        let faults = self.rules.faults;
        if !self.is_running(flight.to) || self.occurs(faults.loss) {
            return Ok(());
        }
        if self.occurs(faults.crash) {
            return self.crash(flight.to.place());
        }
        if self.occurs(faults.duplication) {
            self.state.send(flight);
        }
        self.step(flight.to.place(), flight.input(), torn)
    }

    fn receive(&mut self, flight: Flight, torn: bool) -> Result<(), WorldError> {
        if self.is_running(flight.to) {
            self.attempt(flight.to.place(), flight.input(), torn)
        } else {
            Ok(())
        }
    }

    /// Runs a step of a node, unless a random crash replaces it.
    fn attempt(&mut self, node: u8, input: NodeInput, torn: bool) -> Result<(), WorldError> {
        if self.occurs(self.rules.faults.crash) {
            return self.crash(node);
        }
        self.step(node, input, torn)
    }

    fn step(&mut self, node: u8, input: NodeInput, torn: bool) -> Result<(), WorldError> {
        let local = self.state.locals[usize::from(node)];
        let outcome = self.steps.run_once(self.rules, local, input, self.random);
        let (after, sent) = self.rules.after(self.steps, &self.state, node, &outcome, torn)?;
        self.state = after;
        self.cost += RunCost { rounds: 0, messages: sent as u64, steps: 1 };
        Ok(())
    }

    fn crash(&mut self, node: u8) -> Result<(), WorldError> {
        self.state = self.rules.after_crash(self.steps, &self.state, node)?;
        Ok(())
    }

    fn next_round(&mut self) -> Result<(), WorldError> {
        self.cost.rounds += 1;
        self.state = self.rules.next_round(self.steps, &self.state)?;
        Ok(())
    }

    /// Runs one round of the lockstep scheduler. All timers fire first. The messages then arrive in
    /// *waves*, where the replies to one wave form the next.
    fn round(&mut self) -> Result<(), WorldError> {
        let mut due = self.rules.opening(self.steps, &mut self.state);
        while !due.is_empty() {
            while let Some(next) = due.pop() {
                match next {
                    Due::Timer { node } => self.fire(node)?,
                    Due::EmptyNetwork => unreachable!("`exact` draws no sample"),
                    Due::Message(flight) => self.deliver(flight, false)?,
                }
            }
            due = self.rules.next_wave(self.steps, &mut self.state);
        }
        self.next_round()
    }

    /// Fires the timers of a node that are due, one after the other.
    fn fire(&mut self, node: u8) -> Result<(), WorldError> {
        let local = |sampler: &Self| sampler.state.locals[usize::from(node)];
        while let Some(index) = self.steps.summary(local(self)).first_due() {
            self.step(node, NodeInput::Timer(index), false)?;
        }
        Ok(())
    }

    fn is_running(&self, peer: ModelPeer) -> bool {
        self.rules.is_running(self.steps, &self.state, peer)
    }

    fn occurs(&mut self, fault: Fault) -> bool {
        fault.occurs(self.random)
    }
}
