//! Verifies the assumptions of symmetry reduction: a node's behaviour must depend neither on the
//! names of interchangeable nodes, nor on the order of the lists that are marked as sets.
//!
//! A *swap* exchanges the names of two nodes. The *generating* swaps are a small set of swaps from
//! which every renaming can be composed. `Swap::NONE` renames nothing, but still sorts all sets.

use super::renamed::Swap;
use super::{Steps, Symmetry};
use crate::Weight;
use crate::world::evidence::difference::{Difference, Results, results};
use crate::world::nodes::machines::Value;
use crate::world::nodes::steps::Outcome;
use crate::world::{NodeInput, Rules, WorldError};

/// A step of one node: its interned local state, and its input.
type Step = (u32, NodeInput);

impl Rules {
    /// Verifies every cached step that has not been verified yet.
    ///
    /// Each step is run again under each generating swap, and the outcomes are compared. The
    /// renamed steps join the queue of unverified steps. So sequences of swaps, and thus all
    /// renamings, are eventually covered.
    pub(super) fn verify_alike(&self, steps: &mut Steps) -> Result<(), WorldError> {
        let tally = steps.tally;
        while let Some(step) = steps.renamed.unverified.pop() {
            for swap in self.symmetry.iter().flat_map(Symmetry::generators) {
                if !self.is_alike(steps, step, swap)? {
                    return Err(self.names_matter(steps, step, swap)?);
                }
            }
            if !self.is_alike(steps, step, Swap::NONE)?
                || self.unordered && !self.is_indifferent(steps, step)?
            {
                return Err(self.order_matters(steps, step)?);
            }
        }
        steps.tally = tally;
        Ok(())
    }

    /// Whether the step has the same outcomes when the sets in its state and message are reordered.
    ///
    /// Trying all orders would take too long, so only adjacent elements are swapped. This still
    /// catches a handler that, for example, always picks the first element: one of the swaps
    /// changes that element.
    fn is_indifferent(&self, steps: &mut Steps, step: Step) -> Result<bool, WorldError> {
        let others = steps.in_other_orders(step)?;
        let expected = self.results(steps, step, Swap::NONE)?;
        let unverified = steps.renamed.unverified.len();
        for other in others {
            if self.results(steps, other, Swap::NONE)? != expected {
                return Ok(false);
            }
        }
        // Running the reordered steps has queued them for verification. Remove them from the queue:
        // verifying them would reorder them again, until all orders had been tried.
        steps.renamed.unverified.truncate(unverified);
        Ok(true)
    }

    /// Whether the step commutes with the swap: renaming before the step and renaming after it give
    /// the same outcomes.
    fn is_alike(&self, steps: &mut Steps, step: Step, swap: Swap) -> Result<bool, WorldError> {
        let Some(other) = steps.step_under(step, swap)? else { return Ok(false) };
        let ours = self.results(steps, step, swap)?;
        Ok(ours == self.results(steps, other, Swap::NONE)?)
    }

    /// The outcomes of a step, renamed and with all sets sorted.
    fn results(&self, steps: &mut Steps, step: Step, swap: Swap) -> Result<Results, WorldError> {
        let outcomes = steps.outcomes(self, step.0, step.1)?;
        steps.results_under(&outcomes, swap)
    }

    /// The error of a step that depends on names, with the event and both outcomes.
    fn names_matter(
        &self,
        steps: &mut Steps,
        step: Step,
        swap: Swap,
    ) -> Result<WorldError, WorldError> {
        let node = steps.summary(step.0).me.place();
        let error = |details| WorldError::NamesMatter { node, details };
        let event = steps.machines.event(step.0, step.1);
        let Some(other) = steps.step_under(step, swap)? else {
            return Ok(error(format!("{event}; renamed, it has no such timer")));
        };
        let expected = self.results(steps, step, swap)?;
        let found = self.results(steps, other, Swap::NONE)?;
        let [expected, found] = results(&steps.machines, &expected, &found);
        let Swap(one, two) = swap;
        Ok(error(format!(
            "{event}; after nodes {one} and {two} have swapped names, {found}, not: {expected}"
        )))
    }

    /// The error of a step that depends on the order of a set, with the event, the list and both outcomes.
    ///
    /// To find the list at fault, the step is run with all sets sorted, and then with one pair of
    /// elements swapped at a time. The first swap that changes the outcome is reported.
    fn order_matters(&self, steps: &mut Steps, step: Step) -> Result<WorldError, WorldError> {
        let node = steps.summary(step.0).me.place();
        let error = |details| WorldError::OrderMatters { node, details };
        let Some(usual) = steps.step_under(step, Swap::NONE)? else {
            return Ok(error(steps.machines.event(step.0, step.1)));
        };
        let expected = self.results(steps, usual, Swap::NONE)?;
        for other in steps.in_other_orders(usual)?.into_iter().chain([step]) {
            let found = self.results(steps, other, Swap::NONE)?;
            if found == expected {
                continue;
            }
            let event = steps.machines.event(usual.0, usual.1);
            let [one, two] = results(&steps.machines, &expected, &found);
            let Some(Difference { field_path, values: [usually, otherwise] }) =
                steps.difference(usual, other)
            else {
                return Ok(error(format!("{event}; {one}, or {two}")));
            };
            return Ok(error(format!(
                "{event}; where {field_path} is {usually}, {one}; where it is {otherwise}, {two}"
            )));
        }
        Ok(error(steps.machines.event(step.0, step.1)))
    }
}

impl Steps {
    /// Returns reordered copies of the step. Each copy has two adjacent elements swapped in one
    /// set, either in the state or in the message.
    fn in_other_orders(&mut self, (local, input): Step) -> Result<Vec<Step>, WorldError> {
        let mut others = Vec::new();
        for &local in &*self.disordered(Value::Local(local))? {
            others.push((local, input));
        }
        if let NodeInput::Message { from, message } = input {
            for &message in &*self.disordered(Value::Message(message))? {
                others.push((local, NodeInput::Message { from, message }));
            }
        }
        Ok(others)
    }

    /// Applies the swap to a step's state and input; `None` if the input is a timer that the
    /// renamed node has not armed.
    fn step_under(&mut self, (local, input): Step, swap: Swap) -> Result<Option<Step>, WorldError> {
        let other = self.under(Value::Local(local), swap)?;
        let input = match input {
            NodeInput::Message { from, message } => {
                let message = self.under(Value::Message(message), swap)?;
                NodeInput::Message { from: swap.peer(from), message }
            }
            NodeInput::Timer(index) => {
                let timer = self.summary(local).timers[usize::from(index)].timer;
                let timer = self.machines.renamed_timer(timer, &swap.names())?;
                let mut timers = self.summary(other).timers.iter();
                let Some(index) = timers.position(|armed| armed.timer == timer) else {
                    return Ok(None);
                };
                NodeInput::Timer(index as u8)
            }
            NodeInput::Start
            | NodeInput::Request(_)
            | NodeInput::First(_)
            | NodeInput::Time
            | NodeInput::Crash
            | NodeInput::Recover => input,
            NodeInput::Restart(_)
            | NodeInput::View(_)
            | NodeInput::Change(_)
            | NodeInput::Call { .. }
            | NodeInput::Lost(_) => {
                unreachable!("a hosted world has no symmetry reduction")
            }
        };
        Ok(Some((other, input)))
    }

    fn results_under(&mut self, outcomes: &[Outcome], swap: Swap) -> Result<Results, WorldError> {
        let mut renamed = Results::new();
        for Outcome { weight, local, sends } in outcomes {
            let mut others = Vec::with_capacity(sends.len());
            for &(to, message) in sends {
                others.push((swap.peer(to), self.under(Value::Message(message), swap)?));
            }
            others.sort_unstable();
            let local = self.under(Value::Local(*local), swap)?;
            *renamed.entry((local, others)).or_insert(Weight::ZERO) += weight;
        }
        Ok(renamed)
    }

    /// Where the inputs of two steps differ: in the local state, or else in the message.
    fn difference(&self, one: Step, other: Step) -> Option<Difference> {
        if one.0 != other.0 {
            return self.machines.difference(Value::Local(one.0), Value::Local(other.0));
        }
        match (one.1, other.1) {
            (
                NodeInput::Message { message: one, .. },
                NodeInput::Message { message: other, .. },
            ) => self.machines.difference(Value::Message(one), Value::Message(other)),
            _ => None,
        }
    }
}
