//! A verdict as text.

use std::fmt;

use rumormill_core::Protocol;

use super::fairness::Fairness;
use super::liveness::judge_one;
use super::{Exploration, Verdict};
use crate::ModelPeer;
use crate::property::title;
use crate::world::{Application, Engine, Evidence, ExecutionError, Listing, World};

/// A verdict with its counterexample or witness, which ends with the states of the nodes.
///
/// Print it with `{}`, or with `{:#}` to see what each step changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    verdict: Verdict,
    must_last: bool,
    listing: Listing,
}

impl Exploration {
    /// Describes a verdict, and says if its counterexample relies on starvation or on the bound on
    /// messages.
    ///
    /// A property that assumes fairness and fails is also judged as in the
    /// [fair](crate::world::WorldBuilder::fair) world. The report has the counterexample of that
    /// world, or says that there is none.
    ///
    /// # Errors
    /// When the world is not the one that was explored.
    pub fn report<X: Protocol<ModelPeer>, A: Application<X>>(
        &self,
        world: &World<X, A>,
        verdict: &Verdict,
    ) -> Result<Report, ExecutionError> {
        self.report_in(world.engine(), verdict.clone())
    }

    fn report_in(&self, engine: &Engine, verdict: Verdict) -> Result<Report, ExecutionError> {
        let list = |verdict: &Verdict, evidence| match &verdict.evidence {
            Some(run) => engine.listing_through(&self.classes(run), run.back_to, evidence),
            None => Ok(Listing::default()),
        };
        let listing = if verdict.holds {
            list(&verdict, Evidence::Witness)
        } else {
            match self.in_fair_world(&verdict) {
                Some(fair) if fair.holds => list(&verdict, Evidence::Starvation),
                Some(fair) => list(&fair, Evidence::FairCounterexample),
                None => list(&verdict, Evidence::Counterexample),
            }
        }?;
        Ok(Report { must_last: self.must_last(&verdict), verdict, listing })
    }

    fn must_last(&self, verdict: &Verdict) -> bool {
        self.lasting.iter().any(|&place| self.verdicts[place] == *verdict)
    }

    /// The verdict that the fair world has; `None` if the property assumes no fairness.
    fn in_fair_world(&self, verdict: &Verdict) -> Option<Verdict> {
        if !verdict.notion.names_machines() {
            return None;
        } else if self.engine.is_fair() {
            return Some(verdict.clone());
        }
        // A verdict of `judge` is not among them, and has only the name in common with one.
        let by_name = || self.verdicts.iter().position(|it| it.property == verdict.property);
        let place = self.verdicts.iter().position(|it| it == verdict).or_else(by_name)?;
        let fairness = Fairness::without_starvation(&self.graph, &self.engine);
        judge_one(fairness, place, verdict.property, verdict.notion, self.must_last(verdict))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Verdict { property, notion, holds, .. } = self.verdict;
        write!(f, "{} {}", if holds { "✓" } else { "✗" }, title(property, notion, self.must_last))?;
        self.listing.fmt(f)
    }
}
