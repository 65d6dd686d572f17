//! An experiment that checks the planner of search floods, which chooses a hop limit and a fanout
//! (*degree*) for a target *recall*.
//!
//! If ten nodes hold an item and a search finds seven of them, its recall is 0.7.

use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_protocols::analysis::recall::{
    Infeasible, Limits, Overlay, Plan, RequiredRecall, needed, plan,
};
use rumormill_protocols::protocols::search::Mode;

use super::{SearchSetting, Unsearchable};
use crate::number;

/// Searches by flooding, with the hop limit and the degree that the planner chooses for a target
/// recall.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct PlannedFlood {
    setting: SearchSetting,
    requirement: RequiredRecall,
    plan: Plan,
}

/// Why a flood cannot be planned.
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
pub enum Unplanned {
    /// The cluster cannot be searched.
    #[error(transparent)]
    Unsearchable(#[from] Unsearchable),
    /// No plan reaches the recall.
    #[error(transparent)]
    Infeasible(#[from] Infeasible),
}

impl PlannedFlood {
    /// Plans a flood that, with the given `probability`, finds at least the share `recall` of the
    /// nodes that have the item.
    ///
    /// # Errors
    /// When the cluster cannot be searched, or no plan within the limits reaches the recall.
    pub fn new(
        setting: SearchSetting,
        (recall, probability): (f64, f64),
        limits: Limits,
    ) -> Result<Self, Unplanned> {
        setting.check()?;
        let SearchSetting { nodes: size, replicated, loss, .. } = setting;
        let loss = number(loss);
        let requirement = RequiredRecall { recall, probability, replicated };
        let plan = plan(requirement, Overlay { size, view: setting.view(), loss }, limits)?;
        Ok(Self { setting, requirement, plan })
    }

    /// The planned flood.
    pub(super) fn mode(&self) -> Mode {
        Mode::Flood { ttl: self.plan.ttl, degree: self.plan.degree }
    }
}

impl Experiment for PlannedFlood {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("ttl", "hops", "of the plan"),
            Measure::figure(
                "degree",
                "nodes",
                "to which each node forwards the query, in the plan",
            ),
            Measure::figure("planned-messages", "messages", "that the plan expects"),
            Measure::figure("planned-recall", "share", "the recall that the plan expects"),
            Measure::figure("promised", "", "the probability of the target recall, in the plan"),
            Measure::event("kept", "the recall reaches the target"),
            Measure::figure(
                "recall",
                "share",
                "of the nodes that have the item, those that are found",
            ),
            Measure::figure(
                "messages",
                "messages",
                "with queries and answers, counted at each hop",
            ),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let Plan { ttl, degree, probability, recall, .. } = self.plan;
        let run = self.setting.search(self.mode(), seed);
        let enough = needed(self.setting.holders(), self.requirement.recall);
        Outcome::default()
            .figure("ttl", f64::from(ttl))
            .figure("degree", f64::from(degree))
            .figure("planned-messages", self.plan.messages())
            .figure("planned-recall", recall)
            .figure("promised", probability)
            .event("kept", run.servers >= enough)
            .figure("recall", self.setting.recall(&run))
            .figure("messages", (run.queries + run.hits) as f64)
    }
}
