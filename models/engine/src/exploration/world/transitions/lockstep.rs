//! The lockstep scheduler, for which a whole round of all nodes is one action. No adversary chooses
//! the order of events, so the model is a Markov chain. Each combination of random numbers and
//! random losses is one *path* through the round.
//!
//! In a round, all due timers fire first. Messages then arrive in *waves*: the messages that are
//! sent during one wave form the next. A node gets its timers, and its messages of a wave, in
//! ascending order. Only the models of `ClusterCheck` take these [`turns`] in other orders.

mod firing;
mod turns;

use num_traits::{One, Zero};

use super::actions::{Action, Kind};
use super::assumptions::Delays;
use super::expand::times;
use super::state::Flight;
use super::successors::Successors;
use crate::Weight;
use crate::world::nodes::orders::Order;
use crate::world::nodes::steps::{Outcome, Steps};
use crate::world::{NodeInput, Rules, State, WorldError};
use turns::Turn;
pub(crate) use turns::Turns;

/// Limits the enumeration of a round, which would otherwise exhaust the stack or the memory. A round
/// beyond the limit fails with [`WorldError::NotInLockstep`].
#[derive(Clone, Copy)]
pub(crate) struct RoundLimit {
    /// The maximum number of events on one path.
    pub(crate) events: usize,
    pub(crate) paths: usize,
}

/// An event that is still due in a round.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Due {
    Timer {
        node: u8,
    },
    Message(Flight),
    /// The waves must end before the round goes on.
    EmptyNetwork,
}

/// An event that has happened in a round. `outcome` indexes the outcomes of the node's step, and
/// `sent` counts the messages of that step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RoundEvent {
    Timer { node: u8, index: u8, outcome: usize, sent: usize },
    Delivered { flight: Flight, outcome: usize, sent: usize },
    Lost { flight: Flight },
}

impl RoundEvent {
    /// The numbers of node steps and of sent messages in this event.
    fn cost(&self) -> (usize, usize) {
        match *self {
            Self::Timer { sent, .. } | Self::Delivered { sent, .. } => (1, sent),
            Self::Lost { .. } => (0, 0),
        }
    }
}

/// Called with each path through a round: its probability, its last state, and its events.
pub(crate) type Visit<'a> =
    &'a mut dyn FnMut(Weight, &State, &[RoundEvent]) -> Result<(), WorldError>;

impl Rules {
    pub(crate) fn round(
        &self,
        steps: &mut Steps,
        state: &State,
        out: &mut Successors,
    ) -> Result<(), WorldError> {
        if self.is_quiet(steps, state) {
            return Ok(());
        }
        self.each_round(steps, state, &mut |weight, end, done| {
            if self.round_limit.is_some_and(|it| out.len() >= it.paths) {
                return Err(WorldError::NotInLockstep);
            }
            let costs = done.iter().map(RoundEvent::cost);
            let (taken, sent) = costs.fold((0, 0), |sum, cost| (sum.0 + cost.0, sum.1 + cost.1));
            out.emit(weight, end);
            out.add_steps(weight, taken, sent)
        })?;
        out.close(Action::whole(Kind::Lockstep), 0)
    }

    /// Whether no message is in flight and no timer is armed.
    fn is_quiet(&self, steps: &Steps, state: &State) -> bool {
        let mut locals = state.locals.iter().map(|&local| steps.summary(local));
        state.flights.is_empty() && locals.all(|local| local.timers.is_empty())
    }

    /// Visits every path through a round.
    pub(crate) fn each_round(
        &self,
        steps: &mut Steps,
        state: &State,
        visit: Visit<'_>,
    ) -> Result<(), WorldError> {
        let mut start = state.clone();
        let due = self.opening(steps, &mut start);
        let mut walk = Walk { rules: self, steps, visit, done: Vec::new() };
        walk.go(Weight::one(), &start, &due)
    }

    /// Returns the first events of a round, as a stack. The timers are on top, so they fire first.
    /// Below them are the messages in flight, which are removed from `state`.
    ///
    /// With short delays, the timers wait for the messages in flight instead.
    pub(crate) fn opening(&self, steps: &Steps, state: &mut State) -> Vec<Due> {
        let timers = (0..self.size()).rev().map(|node| Due::Timer { node });
        if self.assumptions.delays == Delays::Short {
            return timers.chain([Due::EmptyNetwork]).collect();
        }
        let mut due = self.next_wave(steps, state);
        due.extend(timers);
        due
    }

    /// Removes all messages in flight from the state, and returns them as a stack with the first to
    /// arrive on top.
    pub(crate) fn next_wave(&self, steps: &Steps, state: &mut State) -> Vec<Due> {
        let mut wave = std::mem::take(&mut state.flights);
        wave.sort_by(|one, other| {
            let by_message = || steps.machines.compare(one.message, other.message);
            (one.to, one.ticks)
                .cmp(&(other.to, other.ticks))
                .then_with(by_message)
                .then(one.from.cmp(&other.from))
        });
        wave.into_iter().rev().map(Due::Message).collect()
    }
}

/// A depth-first enumeration of all paths through one round.
struct Walk<'a> {
    rules: &'a Rules,
    steps: &'a mut Steps,
    visit: Visit<'a>,
    /// The events on the current path.
    done: Vec<RoundEvent>,
}

impl Walk<'_> {
    /// Continues from `state` with the stack of events that are `due`. Messages that are sent
    /// meanwhile wait in `state.flights` for the next wave.
    fn go(&mut self, weight: Weight, state: &State, due: &[Due]) -> Result<(), WorldError> {
        self.stay_within_limit()?;
        match due.split_last() {
            None if state.flights.is_empty() => self.finish(weight, state),
            Some((Due::EmptyNetwork, rest)) if state.flights.is_empty() => {
                self.go(weight, state, rest)
            }
            None | Some((Due::EmptyNetwork, _)) => {
                let mut state = state.clone();
                let wave = self.rules.next_wave(self.steps, &mut state);
                self.go(weight, &state, &[due, &wave].concat())
            }
            Some((&Due::Timer { node }, rest)) => {
                let turn = Turn::Timers(state.locals[usize::from(node)]);
                if self.rules.orders.is_drawn(Order::Timers) {
                    return self.drawn(weight, state, node, turn, rest);
                }
                turn.watch(self.rules, self.steps);
                self.timers(weight, state, node, rest)
            }
            Some((&Due::Message(first), _)) => {
                let inbox = Vec::from_iter(due.iter().rev().map_while(|it| match it {
                    Due::Message(flight) if flight.to == first.to => Some(*flight),
                    _ => None,
                }));
                let rest = &due[..due.len() - inbox.len()];
                let turn = Turn::Arrivals(state.locals[first.to.index()], &inbox);
                if self.rules.orders.is_drawn(Order::Arrivals) {
                    return self.drawn(weight, state, first.to.place(), turn, rest);
                }
                turn.watch(self.rules, self.steps);
                self.arrivals(weight, state, &inbox, rest)
            }
        }
    }

    fn stay_within_limit(&self) -> Result<(), WorldError> {
        if self.rules.round_limit.is_some_and(|it| self.done.len() > it.events) {
            return Err(WorldError::NotInLockstep);
        }
        Ok(())
    }

    /// Takes a node's turn in a drawn order.
    fn drawn(
        &mut self,
        weight: Weight,
        state: &State,
        node: u8,
        turn: Turn<'_>,
        rest: &[Due],
    ) -> Result<(), WorldError> {
        let earlier = self.done.len();
        for (outcome, events) in turn.endings(self.rules, self.steps)?.iter() {
            let (after, _) = self.after(state, node, outcome);
            self.done.extend(events);
            self.go(times(weight, outcome.weight)?, &after, rest)?;
            self.done.truncate(earlier);
        }
        Ok(())
    }

    /// Fires the timers of a node that were due when the round began, one after the other.
    fn timers(
        &mut self,
        weight: Weight,
        state: &State,
        node: u8,
        rest: &[Due],
    ) -> Result<(), WorldError> {
        let local = state.locals[usize::from(node)];
        let Some(index) = self.steps.summary(local).first_due() else {
            return self.go(weight, state, rest);
        };
        let outcomes = self.steps.outcomes(self.rules, local, NodeInput::Timer(index))?;
        for (number, outcome) in outcomes.iter().enumerate() {
            let (after, sent) = self.after(state, node, outcome);
            self.done.push(RoundEvent::Timer { node, index, outcome: number, sent });
            self.timers(times(weight, outcome.weight)?, &after, node, rest)?;
            self.done.pop();
        }
        Ok(())
    }

    /// Delivers or loses the messages of one node, one after the other.
    fn arrivals(
        &mut self,
        weight: Weight,
        state: &State,
        inbox: &[Flight],
        rest: &[Due],
    ) -> Result<(), WorldError> {
        let Some((&flight, inbox)) = inbox.split_first() else {
            return self.go(weight, state, rest);
        };
        self.stay_within_limit()?;
        let loss = self.rules.faults.loss.chance();
        let to = flight.to;
        let local = state.locals[to.index()];
        if !loss.is_zero() {
            self.steps.tally.losses += 1;
            self.done.push(RoundEvent::Lost { flight });
            self.arrivals(times(weight, loss)?, state, inbox, rest)?;
            self.done.pop();
        }
        if loss.is_one() {
            return Ok(());
        }
        let outcomes = self.steps.outcomes(self.rules, local, flight.input())?;
        for (number, outcome) in outcomes.iter().enumerate() {
            let (after, sent) = self.after(state, to.place(), outcome);
            self.done.push(RoundEvent::Delivered { flight, outcome: number, sent });
            let weight = times(times(weight, Weight::one() - loss)?, outcome.weight)?;
            self.arrivals(weight, &after, inbox, rest)?;
            self.done.pop();
        }
        Ok(())
    }

    /// The state after a step, and how many messages were sent in it.
    fn after(&mut self, state: &State, node: u8, outcome: &Outcome) -> (State, usize) {
        let mut after = state.clone();
        let sent = self.rules.apply(self.steps, &mut after, node, outcome);
        (after, sent)
    }

    fn finish(&mut self, weight: Weight, state: &State) -> Result<(), WorldError> {
        let end = self.rules.next_round(self.steps, state)?;
        (self.visit)(weight, &end, &self.done)
    }
}
