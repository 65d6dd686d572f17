//! Short delays: a timer *waits* from the moment at which it is set until the network is empty.
//!
//! The network counts as empty if no message can arrive. A message to a node that has not started holds up no
//! timer, since that node may never start. Messages that answer each other for ever would hold up all timers, and
//! a verdict would then cover nothing that a timer does. So the searches look for such *starvation*.

use num_traits::ToPrimitive;
use rumormill_contract::Randomness;

use super::detector::Membership;
use crate::Weight;
use crate::exact::seeded;
use crate::world::nodes::steps::Steps;
use crate::world::{Engine, Kind, State, Successors, WorldError};

/// An exchange of messages counts as endless if it has this many deliveries.
pub const MAX_DELIVERIES: usize = 1000;

/// What a state's network holds, and what waits for it.
pub struct Traffic {
    pub(crate) messages: usize,
    pub is_overfull: bool,
    /// Whether a message can arrive.
    pub(crate) is_busy: bool,
    pub(crate) has_waiting_timer: bool,
}

impl Membership {
    /// Whether a message can arrive.
    pub(super) fn is_busy(&self, state: &State) -> bool {
        state.flights.iter().any(|flight| self.running.contains(&flight.to))
    }
}

pub(super) fn has_waiting_timer(steps: &Steps, state: &State) -> bool {
    let mut timers = state.locals.iter().flat_map(|local| &steps.summary(*local).timers);
    timers.any(|armed| !armed.is_due())
}

impl Engine {
    /// What the network holds in this encoded state.
    pub fn traffic(&self, state: &[u8]) -> Traffic {
        let state = self.decoded(state);
        let steps = self.steps();
        Traffic {
            messages: state.flights.len(),
            is_overfull: self.rules.is_overfull(&state),
            is_busy: Membership::of(&steps, &state).is_busy(&state),
            has_waiting_timer: has_waiting_timer(&steps, &state),
        }
    }

    /// Like [`starves_timer`](Self::starves_timer), for an encoded state and a network without a bound.
    pub fn starves_timer_without_bound(&self, state: &[u8]) -> Result<bool, WorldError> {
        self.dropping_above(usize::MAX).starves_timer(&mut self.steps(), self.decoded(state))
    }

    /// Delivers messages in a random order, without any fault. Returns whether a timer still waits after
    /// [`MAX_DELIVERIES`].
    pub fn starves_timer(&self, steps: &mut Steps, mut state: State) -> Result<bool, WorldError> {
        let mut random = seeded(0);
        for _ in 0..MAX_DELIVERIES {
            if !Membership::of(steps, &state).is_busy(&state) {
                return Ok(false);
            }
            let mut successors = Successors::default();
            self.hosting().expand(&self.rules, steps, &state, &mut successors)?;
            state = self.decoded(draw_delivery(&successors, &mut random));
        }
        Ok(has_waiting_timer(steps, &state))
    }
}

/// The encoded state after a random delivery with a correct view, or after a drop if the network is overfull.
fn draw_delivery<'a>(successors: &'a Successors, random: &mut dyn Randomness) -> &'a [u8] {
    let correct = successors.choices().take(successors.choices().count() - successors.mistakes);
    let deliveries =
        correct.filter(|it| matches!(it.action.kind, Kind::Deliver(_) | Kind::CrowdOut(_)));
    let deliveries = Vec::from_iter(deliveries);
    let delivery = deliveries[random.below(deliveries.len() as u32) as usize];

    let point = f64::from(random.below(u32::MAX)) / f64::from(u32::MAX);
    let mut sum = Weight::ZERO;
    let mut outcomes = successors.outcomes(delivery);
    let drawn = outcomes.find(|(weight, _)| {
        sum += *weight;
        sum.to_f64().is_some_and(|sum| sum > point)
    });
    drawn.expect("the weights add up to 1").1
}
