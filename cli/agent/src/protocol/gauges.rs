//! The JSON request and response for the cluster-wide statistics of a *gauge*, a named number that
//! each member can set.

use rumormill_tokio::cluster::{Member, gauges};
use serde::{Deserialize, Serialize};

use super::freshness::Staleness;
use super::selection::{Named, Selection};

/// Aggregates the gauge of this name.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Collect {
    pub name: String,
    /// If set, members are grouped by their value of this tag.
    #[serde(default)]
    pub by: Option<String>,
    #[serde(flatten)]
    pub of: Selection,
}

/// The JSON form of [`gauges::Stats`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Stats {
    pub total: Summary,
    pub groups: Vec<Group>,
    /// The members whose values are missing from the result.
    pub silent: Vec<Named>,
    /// The number of members that were not asked, because they have failed.
    pub failed: u32,
    /// When the members were asked, in milliseconds since 1970.
    pub started: u64,
    /// The time from `started` until the result, which bounds the age of every value.
    pub seconds: f64,
    /// Set if this node's member list may be stale, so that some members may not have been asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Staleness>,
}

/// The members with one value of a tag.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Group {
    /// The value of the tag. `None` for the members without the tag.
    pub tag: Option<String>,
    #[serde(flatten)]
    pub summary: Summary,
}

/// The JSON form of [`gauges::Summary`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    pub members: u32,
    /// The number of members that have answered.
    pub covered: u32,
    /// The number of answering members that have the gauge.
    pub count: u32,
    pub sum: f64,
    pub mean: Option<f64>,
    pub min: Option<Extreme>,
    pub max: Option<Extreme>,
}

/// A least or greatest value, and a member that has it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Extreme {
    pub value: f64,
    #[serde(flatten)]
    pub member: Named,
}

impl Stats {
    pub fn new(stats: gauges::Stats, failed: u32) -> Self {
        let group = |(tag, summary)| Group { tag, summary: Summary::new(summary) };
        Self {
            total: Summary::new(stats.total),
            groups: stats.groups.into_iter().map(group).collect(),
            silent: stats.silent.iter().map(Named::from).collect(),
            failed,
            started: stats.started.as_millis() as u64,
            seconds: stats.age.as_secs_f64(),
            stale: stats.stale.map(Into::into),
        }
    }
}

impl Summary {
    fn new(summary: gauges::Summary) -> Self {
        let extreme = |(value, member): (f64, Member)| Extreme { value, member: (&member).into() };
        let mean = summary.mean();
        let gauges::Summary { members, covered, count, sum, min, max, .. } = summary;
        Self { members, covered, count, sum, mean, min: min.map(extreme), max: max.map(extreme) }
    }
}
