//! The costs of the model's actions, counted in rounds, messages and steps. The module `exact` uses
//! them to compute the expected cost of reaching a goal.
//!
//! A *step* is one node's handling of one event. An action can have several random *outcomes*, so
//! its cost is an expected value.

use std::fmt;

use num_traits::{CheckedAdd, CheckedMul, One, Zero};

use crate::Weight;
use crate::world::nodes::steps::Outcome;

/// The expected cost of an action over its outcomes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Cost {
    /// The number of rounds: 1 for `NextRound`, `Lockstep` and `Tick` actions, and otherwise 0.
    pub rounds: Weight,
    /// The messages that nodes of the cluster send to each other. Lost messages count, and forged
    /// messages do not.
    pub messages: Weight,
    /// The external events that nodes handle after the initial state.
    pub steps: Weight,
}

impl fmt::Debug for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { rounds, messages, steps } = self;
        write!(f, "Cost {{ rounds: {rounds}, messages: {messages}, steps: {steps} }}")
    }
}

impl Cost {
    /// Zero cost.
    pub const NOTHING: Self =
        Self { rounds: Weight::ZERO, messages: Weight::ZERO, steps: Weight::ZERO };

    /// The cost of a step that sends nothing.
    pub(crate) const STEP: Self = Self { steps: Weight::ONE, ..Self::NOTHING };

    /// The cost of a step with these outcomes, in a cluster of this size; `None` on overflow.
    pub(crate) fn of_step(outcomes: &[Outcome], size: u8) -> Option<Self> {
        let mut cost = Self::STEP;
        for Outcome { weight, sends, .. } in outcomes {
            let within = sends.iter().filter(|(to, _)| to.place() < size).count();
            cost.messages = add(cost.messages, *weight, within)?;
        }
        Some(cost)
    }

    fn is_nothing(&self) -> bool {
        [self.rounds, self.messages, self.steps].iter().all(Weight::is_zero)
    }

    /// Adds a cost that is incurred with this probability; `None` on overflow.
    pub(crate) fn add(&mut self, weight: Weight, other: &Self) -> Option<()> {
        if weight.is_one() && self.is_nothing() {
            *self = *other;
            return Some(());
        }
        let sum = |sum: Weight, part: Weight| sum.checked_add(&part.checked_mul(&weight)?);
        self.rounds = sum(self.rounds, other.rounds)?;
        self.messages = sum(self.messages, other.messages)?;
        self.steps = sum(self.steps, other.steps)?;
        Some(())
    }

    /// Adds steps and messages that occur with this probability; `None` on overflow.
    pub(crate) fn add_steps(
        &mut self,
        weight: Weight,
        steps: usize,
        messages: usize,
    ) -> Option<()> {
        self.steps = add(self.steps, weight, steps)?;
        self.messages = add(self.messages, weight, messages)?;
        Some(())
    }
}

fn add(sum: Weight, weight: Weight, times: usize) -> Option<Weight> {
    let times = Weight::from_integer(times as u128);
    match (times == Weight::ZERO, weight == Weight::ONE) {
        (true, _) => Some(sum),
        (false, true) => sum.checked_add(&times),
        (false, false) => sum.checked_add(&weight.checked_mul(&times)?),
    }
}
