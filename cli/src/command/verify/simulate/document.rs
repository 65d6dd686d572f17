//! The JSON output of a sweep, which runs an experiment for each combination of its parameters.

use std::collections::BTreeMap;

use rumormill_engine::experiments::{
    CheckedSummary, Header, Point, PointResults, Record, Results, Shard,
};
use rumormill_experiments::notes;
use serde::Serialize;

/// The raw results of a sweep, which `--merge` can read back, together with summary statistics for
/// people and scripts.
#[derive(Serialize)]
pub(super) struct Document<'a> {
    #[serde(flatten)]
    header: &'a Header,
    shard: Shard,
    /// Whether runs are missing, because the sweep was interrupted.
    partial: bool,
    points: Vec<Entry<'a>>,
}

/// The results for one combination of parameters.
#[derive(Serialize)]
struct Entry<'a> {
    point: &'a Point,
    /// Remarks on the parameters.
    notes: Vec<String>,
    record: &'a Record,
    /// Summary statistics for each measure; null if no run produced a value. Omitted if this
    /// document holds only one shard of the sweep.
    #[serde(skip_serializing_if = "Option::is_none")]
    summaries: Option<BTreeMap<&'a str, Option<CheckedSummary>>>,
}

impl<'a> Document<'a> {
    pub(super) fn of(results: &'a Results) -> Self {
        let is_whole = results.shard.is_whole() && results.is_complete();
        let summaries = |at| {
            let figures = results.figures();
            figures.map(|each| (&each.name[..], results.checked_summary(at, each))).collect()
        };
        let entry = |at: &'a PointResults| Entry {
            point: &at.point,
            notes: notes(&at.point),
            record: &at.record,
            summaries: is_whole.then(|| summaries(at)),
        };
        Self {
            header: &results.header,
            shard: results.shard,
            partial: !results.is_complete(),
            points: results.points.iter().map(entry).collect(),
        }
    }
}
