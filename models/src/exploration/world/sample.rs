//! Samples one outcome of an action, with real draws and random faults. It uses neither
//! probabilities nor memoised steps, so that simulation cross-checks both.

use std::ops::AddAssign;

use rumormill_core::Randomness;

use super::actions::{Action, Kind, MessageHandle};
use super::lockstep::Due;
use super::state::Flight;
use super::steps::Steps;
use super::{Fault, Partition, Rules, State, Stimulus, WorldError};
use crate::ModelPeer;

/// The actual cost of one run, where a [`Cost`](super::Cost) is an expected value.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct RunCost {
    /// Rounds, as in [`Cost::rounds`](super::Cost::rounds).
    pub rounds: u64,
    /// Messages, as in [`Cost::messages`](super::Cost::messages).
    pub messages: u64,
    /// Steps, as in [`Cost::steps`](super::Cost::steps).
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
    /// See [`World::begin`](super::World::begin).
    pub(super) fn begin(
        &self,
        steps: &mut Steps,
        random: &mut dyn Randomness,
    ) -> Result<Vec<u8>, WorldError> {
        let state = self.unstarted(steps);
        let mut sampler = Sampler { rules: self, steps, random, state, paid: RunCost::default() };
        for (node, stimulus) in self.initial_events() {
            sampler.step(node, stimulus, false)?;
        }
        sampler.state = self.at_beginning(sampler.steps, &sampler.state)?;
        Ok(sampler.state.encoded())
    }

    /// See [`World::take`](super::World::take).
    pub(super) fn take(
        &self,
        steps: &mut Steps,
        state: State,
        action: Action,
        random: &mut dyn Randomness,
    ) -> Result<(State, RunCost), WorldError> {
        let mut sampler = Sampler { rules: self, steps, random, state, paid: RunCost::default() };
        sampler.take(action)?;
        Ok((sampler.state, sampler.paid))
    }
}

/// An action in progress.
struct Sampler<'a> {
    rules: &'a Rules,
    steps: &'a mut Steps,
    random: &'a mut dyn Randomness,
    state: State,
    paid: RunCost,
}

impl Sampler<'_> {
    fn take(&mut self, Action { kind, torn }: Action) -> Result<(), WorldError> {
        let left = &mut self.state.left;
        match kind {
            Kind::Request(place) => {
                self.state.issued |= 1 << place;
                let node = self.rules.requests[usize::from(place)].place();
                self.attempt(node, Stimulus::Request(place), torn)
            }
            Kind::Start { node } => {
                let about = self.rules.about_to_start(self.steps, &self.state, node)?;
                self.state = about.unwrap_or_else(|| self.state.clone());
                self.attempt(node, Stimulus::Start, torn)
            }
            Kind::Forge(place) => {
                let forged = self.rules.forgeries[usize::from(place)];
                self.attempt(forged.to.place(), forged.stimulus(), torn)
            }
            Kind::Timer { node, place, .. } => self.attempt(node, Stimulus::Timer(place), torn),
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
                self.paid.messages += 1;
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
                self.paid.rounds += 1;
                let next = self.rules.after_tick(self.steps, &self.state)?;
                self.state = next.unwrap_or_else(|| self.state.clone());
                Ok(())
            }
            Kind::Lockstep => self.round(),
        }
    }

    /// A message arrives, unless it is lost by chance. By chance, a copy stays in flight. For a
    /// node that has crashed, neither makes a difference.
    fn deliver(&mut self, flight: Flight, torn: bool) -> Result<(), WorldError> {
        let faults = self.rules.faults;
        if !self.is_there(flight.to) || self.strikes(faults.loss) {
            return Ok(());
        }
        if self.strikes(faults.crash) {
            return self.crash(flight.to.place());
        }
        if self.strikes(faults.duplication) {
            self.state.send(flight);
        }
        self.step(flight.to.place(), flight.stimulus(), torn)
    }

    fn receive(&mut self, flight: Flight, torn: bool) -> Result<(), WorldError> {
        if self.is_there(flight.to) {
            self.attempt(flight.to.place(), flight.stimulus(), torn)
        } else {
            Ok(())
        }
    }

    /// A step of a node, unless it crashes by chance.
    fn attempt(&mut self, node: u8, stimulus: Stimulus, torn: bool) -> Result<(), WorldError> {
        if self.strikes(self.rules.faults.crash) {
            return self.crash(node);
        }
        self.step(node, stimulus, torn)
    }

    fn step(&mut self, node: u8, stimulus: Stimulus, torn: bool) -> Result<(), WorldError> {
        let local = self.state.locals[usize::from(node)];
        let outcome = self.steps.run_once(self.rules, local, stimulus, self.random);
        let (after, sent) = self.rules.after(self.steps, &self.state, node, &outcome, torn)?;
        self.state = after;
        self.paid += RunCost { rounds: 0, messages: sent as u64, steps: 1 };
        Ok(())
    }

    fn crash(&mut self, node: u8) -> Result<(), WorldError> {
        self.state = self.rules.without(self.steps, &self.state, node)?;
        Ok(())
    }

    fn next_round(&mut self) -> Result<(), WorldError> {
        self.paid.rounds += 1;
        self.state = self.rules.next_round(self.steps, &self.state)?;
        Ok(())
    }

    /// A round in lockstep: the timers, then the messages in waves.
    fn round(&mut self) -> Result<(), WorldError> {
        let mut due = self.rules.opening(self.steps, &mut self.state);
        while !due.is_empty() {
            while let Some(next) = due.pop() {
                match next {
                    Due::Timer { node } => self.fire(node)?,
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
        while let Some(place) = self.steps.summary(local(self)).first_due() {
            self.step(node, Stimulus::Timer(place), false)?;
        }
        Ok(())
    }

    fn is_there(&self, peer: ModelPeer) -> bool {
        self.rules.is_there(self.steps, &self.state, peer)
    }

    fn strikes(&mut self, fault: Fault) -> bool {
        fault.strikes(self.random)
    }
}
