//! Shrinks a failing run to a small one that violates the same property.
//!
//! Shrinking first bisects on the number of nodes. Each cluster size needs fresh random runs,
//! because the steps of a run do not carry over to another size.
//!
//! Shrinking then tries to delete faults and ranges of steps, long ranges first (delta debugging).
//! It keeps each deletion after which the run still fails.
//!
//! The effort is limited by a number of steps and not by time, so the same seed always gives the
//! same counterexample.

use rumormill_contract::trace::Title;

use super::run::{Finished, Run, Violation};
use super::step::Step;
use super::{Counterexample, Failure, FaultKind, Target};
use crate::property::PropertyInfo;
use crate::world::Source;

/// The number of steps to spend on finding a failure at one cluster size.
const SEARCH_EFFORT: usize = 50_000;
/// The total number of steps to spend on trying deletions. Both budgets are chosen so that
/// shrinking takes a few seconds.
const DELETION_EFFORT: usize = 500_000;

impl Target<'_> {
    /// Shrinks a run with this violation.
    pub(super) fn shrink(
        &self,
        run: Finished,
        violation: Violation,
    ) -> Result<Counterexample, Failure> {
        let (seed, found, property) = (run.seed, run.size(), violation.property);
        let mut shrinking = Shrinking { target: self, property, best: run, effort: 0 };
        shrinking.fewer_nodes()?;
        shrinking.fewer_steps()?;
        let best = shrinking.best;
        let again =
            Run::begin(self, best.nodes, best.seed, Some(property))?.following(best.cause())?;
        let Violation { ending, .. } = again.violation.ok_or(Failure::NotReproducible { seed })?;
        let mut walk = self.start(again.nodes, again.seed)?;
        let shown = again.shown().len();
        for (index, step) in again.steps.iter().enumerate() {
            let action = step.counterpart(&walk).ok_or(Failure::NotReproducible { seed })?;
            if index < shown {
                walk.record(action, step.seed)?;
            } else {
                walk.take(action, step.seed)?;
            }
        }
        let PropertyInfo { name, notion } = self.properties[property];
        let title = Title { machine: format!("seed {seed}"), about: name.into() };
        let (mut listing, trace) = walk.render(&title)?;
        let (size, lines) = (again.size(), listing.lines.clone());
        listing.lines.extend(ending.line());
        Ok(Counterexample { property: name, notion, seed, found, size, lines, trace, listing })
    }
}

/// A search for a smaller run that violates a property.
struct Shrinking<'a> {
    target: &'a Target<'a>,
    property: usize,
    /// The smallest failing run so far.
    best: Finished,
    /// The number of steps that have been executed to try deletions.
    effort: usize,
}

impl Shrinking<'_> {
    /// Shrinks the cluster by bisection. Tries the smallest size first, since most bugs need no
    /// more nodes.
    fn fewer_nodes(&mut self) -> Result<(), Failure> {
        let mut fewest = self.target.check.fewest_nodes;
        let mut nodes = fewest;
        while fewest < self.best.nodes {
            match self.search(nodes)? {
                Some(run) => self.best = run,
                None => fewest = nodes + 1,
            }
            nodes = fewest.midpoint(self.best.nodes);
        }
        Ok(())
    }

    /// A random run of this size that violates the property.
    fn search(&self, nodes: u8) -> Result<Option<Finished>, Failure> {
        if self.target.world(nodes).is_err() {
            return Ok(None);
        }
        let (mut seed, mut effort) = (self.best.seed, 0);
        while effort < SEARCH_EFFORT {
            let run = Run::begin(self.target, nodes, seed, Some(self.property))?.at_random()?;
            if run.violation.is_some() {
                return Ok(Some(run));
            }
            seed = seed.wrapping_add(1);
            effort += effort_of(&run);
        }
        Ok(None)
    }

    /// Tries three kinds of deletion: all faults of one kind, all steps of one node, and ranges of
    /// consecutive steps. Repeats them until the run no longer shrinks.
    fn fewer_steps(&mut self) -> Result<(), Failure> {
        loop {
            let before = self.best.size();
            for fault in FaultKind::ALL.map(Source::Fault) {
                self.delete(|_, step| step.source == fault)?;
            }
            for node in 0..self.best.nodes {
                self.delete(|_, step| step.node() == Some(node))?;
            }
            let mut length = self.best.cause().len();
            while length > 0 {
                self.delete_stretches(length)?;
                length = if length > 4 { length.div_ceil(2) } else { length - 1 };
            }
            self.simpler_crashes()?;
            if self.best.size() == before {
                return Ok(());
            }
        }
    }

    /// Tries to delete each range of `length` consecutive steps, beginning at the end of the run.
    fn delete_stretches(&mut self, length: usize) -> Result<(), Failure> {
        // Try short ranges at every offset. A few adjacent steps may be deletable only together,
        // and such a group can begin anywhere.
        let stride = if length > 4 { length } else { 1 };
        for start in (0..self.best.cause().len()).step_by(stride).rev() {
            self.delete(|index, _| (start..start + length).contains(&index))?;
        }
        Ok(())
    }

    /// Simplifies the crashes that interrupt a node in the middle of a step. Tries to replace each
    /// by a crash between two steps, beginning at the end of the run.
    fn simpler_crashes(&mut self) -> Result<(), Failure> {
        for index in (0..self.best.cause().len()).rev() {
            if let Some(crash) = self.best.cause().get(index).and_then(Step::crash_between_steps) {
                let mut script = self.best.cause().to_vec();
                script[index] = crash;
                self.attempt(&script)?;
            }
        }
        Ok(())
    }

    /// Tries the best run without the steps that `is_deleted` selects.
    fn delete(&mut self, is_deleted: impl Fn(usize, &Step) -> bool) -> Result<(), Failure> {
        if self.effort >= DELETION_EFFORT {
            return Ok(());
        }
        let steps = self.best.cause().iter().enumerate();
        let kept = steps.filter(|&(index, step)| !is_deleted(index, step));
        let script: Vec<_> = kept.map(|(_, step)| step.clone()).collect();
        if script.len() < self.best.cause().len() { self.attempt(&script) } else { Ok(()) }
    }

    /// Replays the script, and keeps the run as the best one if it still fails and is no larger.
    fn attempt(&mut self, script: &[Step]) -> Result<(), Failure> {
        let Self { target, property, best, effort } = self;
        let run = Run::begin(target, best.nodes, best.seed, Some(*property))?.following(script)?;
        *effort += effort_of(&run);
        if run.violation.is_some() && run.size() <= best.size() {
            *best = run;
        }
        Ok(())
    }
}

/// The steps of a run, including the starts of its nodes.
fn effort_of(run: &Finished) -> usize {
    run.steps.len() + usize::from(run.nodes)
}
