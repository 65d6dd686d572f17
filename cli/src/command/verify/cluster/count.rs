//! Checks the nodes' estimates of the cluster size.

use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_tokio::cluster::{Cluster, Size};
use serde::Serialize;
use tokio::time::sleep;

use super::Arguments;
use crate::command::support::numbers::surely;
use crate::command::support::output::progress::Progress;
use crate::command::support::output::{Output, mark};

/// The nodes' estimates of the cluster size.
#[derive(Serialize)]
pub(super) struct Count {
    /// The number of live nodes.
    alive: usize,
    /// The number of nodes that have an estimate, which is an interval.
    told: usize,
    /// The number of estimates that contain the number of live nodes.
    right: usize,
    /// The smallest lower bound of the estimates.
    low: Option<u64>,
    /// The largest upper bound.
    high: Option<u64>,
    /// The minimum confidence of the estimates.
    confidence: f64,
    /// Whether these are the lengths of member lists rather than estimates.
    #[serde(skip)]
    is_listed: bool,
}

impl Count {
    /// The lengths of the member lists.
    pub(super) fn of_lists(nodes: &[Cluster]) -> Self {
        let sizes: Vec<_> = nodes.iter().filter_map(Cluster::size).collect();
        Self { is_listed: true, ..Self::of(nodes.len(), &sizes) }
    }

    /// Waits until every node of a partial-view overlay has a size estimate. After a crash, ignores
    /// the estimation round that was already in progress.
    pub(super) async fn of_overlay(arguments: &Arguments, nodes: &[Cluster]) -> Self {
        let mut progress = Progress::begin();
        progress.show(|_| "estimating the cluster size".into());
        let has_crashed = nodes.len() < arguments.nodes as usize;
        let outdated = |node: &Cluster| if has_crashed { node.metrics().estimates + 1 } else { 0 };
        let outdated: Vec<_> = nodes.iter().map(outdated).collect();
        let sizes = || -> Vec<Size> {
            let fresh =
                nodes.iter().zip(&outdated).filter(|(it, old)| it.metrics().estimates > **old);
            fresh.filter_map(|(node, _)| node.size()).filter(|size| size.high < u64::MAX).collect()
        };
        let averaging = arguments.config().census().averaging;
        // Allow four estimation rounds: two that produce a result, and two more in case some fail.
        for _ in 0..averaging.listens + 4 * averaging.length() {
            if sizes().len() == nodes.len() {
                break;
            }
            sleep(arguments.period()).await;
        }
        Self::of(nodes.len(), &sizes())
    }

    fn of(alive: usize, sizes: &[Size]) -> Self {
        let holds = |size: &&Size| (size.low..=size.high).contains(&(alive as u64));
        Self {
            alive,
            told: sizes.len(),
            right: sizes.iter().filter(holds).count(),
            low: sizes.iter().map(|size| size.low).min(),
            high: sizes.iter().map(|size| size.high).max(),
            confidence: sizes.iter().map(|size| size.confidence).reduce(f64::min).unwrap_or(0.0),
            is_listed: false,
        }
    }

    /// Describes the failure if a node has no estimate, or more than half of the estimates are
    /// wrong. A few wrong estimates are expected by chance.
    pub(super) fn failure(&self) -> Option<String> {
        let Self { alive, told, right, .. } = self;
        let is_healthy = told == alive && 2 * right >= *alive;
        let failure =
            || format!("{told} of {alive} nodes knew the number of nodes, and {right} were right");
        (!is_healthy).then(failure)
    }

    pub(super) fn say(&self, output: Output) {
        let Self { alive, right, low, high, confidence, .. } = self;
        let mark = mark(self.failure().is_none());
        let (Some(low), Some(high)) = (low, high) else {
            return output
                .say(format_args!("   {mark} No node has an estimate of the number of nodes."));
        };
        let estimates = match low == high {
            true => low.to_string(),
            false => format!("between {low} and {high}"),
        };
        if self.is_listed {
            return output.say(format_args!(
                "   {mark} {right} of {alive} nodes have all {alive} members on their lists."
            ));
        }
        output.say(format_args!(
            "   {mark} {right} of {alive} nodes estimate the number of nodes right: {estimates}.\n     \
             Each estimate is right {}.",
            surely(*confidence)
        ));
    }
}
