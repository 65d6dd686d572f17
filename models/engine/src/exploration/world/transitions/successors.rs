//! The enabled actions of a state of the model. Each action has one or more *outcomes*: successor
//! states with their probabilities.

use std::ops::Range;

use num_traits::{CheckedAdd, Zero};

use super::actions::{Action, Kind};
use super::cost::Cost;
use crate::Weight;
use crate::world::{State, WorldError};

/// An enabled action. [`Successors::outcomes`] lists its outcomes.
#[derive(Clone, Debug)]
pub struct Choice {
    /// The action.
    pub action: Action,
    /// The expected cost of the action.
    pub price: Cost,
    outcomes: Range<usize>,
}

/// A reusable buffer with the enabled actions of one state, and their outcomes.
#[derive(Clone, Debug, Default)]
pub struct Successors {
    choices: Vec<Choice>,
    /// The probability of each outcome, and the range of its encoded state in `bytes`.
    outcomes: Vec<(Weight, Range<usize>)>,
    bytes: Vec<u8>,
    /// The cost of the current action so far.
    price: Cost,
    /// The number of *mistakes*, which are the last entries of `choices`. A mistake is an action in
    /// which a node's failure detector is wrong about who is running. A fair run has only finitely
    /// many mistakes.
    pub(crate) mistakes: usize,
    /// Reused buffers for states under construction.
    pub(crate) scratch: Scratch,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Scratch {
    pub(crate) state: State,
    /// The state without the message that arrives.
    pub(crate) arrived: State,
}

impl Successors {
    /// The actions.
    pub fn choices(&self) -> impl Iterator<Item = &Choice> {
        self.choices.iter()
    }

    /// The outcomes of an action: their probabilities and the encoded states, without duplicates.
    pub fn outcomes(&self, choice: &Choice) -> impl Iterator<Item = (&Weight, &[u8])> {
        let outcomes = &self.outcomes[choice.outcomes.clone()];
        outcomes.iter().map(|(weight, range)| (weight, &self.bytes[range.clone()]))
    }

    /// The encoded states of all outcomes of all actions.
    pub fn states(&self) -> impl Iterator<Item = &[u8]> + Clone {
        self.outcomes.iter().map(|(_, range)| &self.bytes[range.clone()])
    }

    pub(crate) fn clear(&mut self) {
        self.choices.clear();
        self.outcomes.clear();
        self.bytes.clear();
        self.mistakes = 0;
        self.price = Cost::NOTHING;
    }

    /// The number of outcomes so far.
    pub(crate) fn len(&self) -> usize {
        self.outcomes.len()
    }

    pub(crate) fn emit(&mut self, weight: Weight, state: &State) {
        self.emit_with(weight, |bytes| state.encode(bytes));
    }

    /// Adds an outcome whose state `encode` writes directly, which saves building a `State`.
    pub(crate) fn emit_with(&mut self, weight: Weight, encode: impl FnOnce(&mut Vec<u8>)) {
        if !weight.is_zero() {
            let start = self.bytes.len();
            encode(&mut self.bytes);
            self.outcomes.push((weight, start..self.bytes.len()));
        }
    }

    /// Adds a cost that is incurred with this probability.
    pub(crate) fn add_cost(&mut self, weight: Weight, price: &Cost) -> Result<(), WorldError> {
        self.price.add(weight, price).ok_or(WorldError::Probability)
    }

    /// Adds steps and messages that occur with this probability.
    pub(crate) fn add_steps(
        &mut self,
        weight: Weight,
        steps: usize,
        messages: usize,
    ) -> Result<(), WorldError> {
        self.price.add_steps(weight, steps, messages).ok_or(WorldError::Probability)
    }

    /// Completes `action`. Its outcomes are those emitted from index `start` on. Outcomes with
    /// equal states are merged.
    pub(crate) fn close(&mut self, action: Action, start: usize) -> Result<(), WorldError> {
        let mut price = std::mem::replace(&mut self.price, Cost::NOTHING);
        if matches!(action.kind, Kind::NextRound | Kind::Tick | Kind::Lockstep) {
            price.rounds = Weight::ONE;
        }
        self.close_at(price, action, start)
    }

    /// Like [`close`](Self::close), with a given cost.
    // Inlining matters here. Otherwise, passing `action` through memory would take as long as the
    // rest of the function.
    #[inline(always)]
    pub(crate) fn close_at(
        &mut self,
        price: Cost,
        action: Action,
        start: usize,
    ) -> Result<(), WorldError> {
        if self.outcomes.len() > start + 1 {
            self.merge(start)?;
        }
        self.choices.push(Choice { action, price, outcomes: start..self.outcomes.len() });
        Ok(())
    }

    /// Merges equal outcomes since `start`.
    fn merge(&mut self, start: usize) -> Result<(), WorldError> {
        let Self { outcomes, bytes, .. } = self;
        let key = |range: &Range<usize>| &bytes[range.clone()];
        outcomes[start..].sort_unstable_by(|(_, a), (_, b)| key(a).cmp(key(b)));
        let mut end = start;
        for next in start..outcomes.len() {
            if end > start && key(&outcomes[end - 1].1) == key(&outcomes[next].1) {
                let sum = outcomes[end - 1].0.checked_add(&outcomes[next].0);
                outcomes[end - 1].0 = sum.ok_or(WorldError::Probability)?;
            } else {
                outcomes.swap(end, next);
                end += 1;
            }
        }
        outcomes.truncate(end);
        Ok(())
    }
}
