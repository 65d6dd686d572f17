//! Formats the model checker's verdict on a property, with the run that demonstrates it. That run
//! is a *counterexample* if the property fails, and a *witness* if it holds.

use std::fmt;

use rumormill_contract::Protocol;

use super::fairness::Fairness;
use super::liveness::check_property;
use super::{Exploration, Verdict};
use crate::ModelPeer;
use crate::property::title;
use crate::world::{Application, Engine, Evidence, ExecutionError, Listing, World};

/// A printable verdict. It shows the steps of the counterexample or witness, followed by the final
/// states of the nodes.
///
/// Print it with `{}`, or with `{:#}` to see what each step changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    holds: bool,
    /// The kind and the name of the property.
    pub title: String,
    /// The run, step by step.
    pub listing: Listing,
}

impl Report {
    /// The report of a property that fails in the listed run.
    pub fn of_violation(title: String, listing: Listing) -> Self {
        Self { holds: false, title, listing }
    }
}

impl Exploration {
    /// Builds a printable report of a verdict. The report notes if the counterexample relies on
    /// starvation, or on the limit on messages in flight.
    ///
    /// If a property that assumes fairness fails, it is checked again under the rules of a
    /// [fair](crate::world::WorldBuilder::fair) world. The report shows the counterexample under
    /// those rules, or says that there is none.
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
        let title = title(verdict.property, verdict.notion);
        Ok(Report { holds: verdict.holds, title, listing })
    }

    /// The verdict under the rules against starvation; `None` if the property assumes no fairness.
    fn in_fair_world(&self, verdict: &Verdict) -> Option<Verdict> {
        if !verdict.notion.names_machines() {
            return None;
        } else if self.engine.is_fair() {
            return Some(verdict.clone());
        }
        // A verdict that came from `Exploration::judge` is not in `self.verdicts`, so find its
        // property by name.
        let by_name = || self.verdicts.iter().position(|it| it.property == verdict.property);
        let index = self.verdicts.iter().position(|it| it == verdict).or_else(by_name)?;
        let fairness = Fairness::without_starvation(&self.graph, &self.engine);
        check_property(fairness, index, verdict.property, verdict.notion)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", if self.holds { "✓" } else { "✗" }, self.title)?;
        self.listing.fmt(f)
    }
}
