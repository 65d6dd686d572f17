//! The results of a sweep, or of one of its shards.
//!
//! A *sweep* runs an experiment many times at each *point*, a combination of parameter values. A
//! *shard* is a subset of these runs that can be computed on a separate host.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::experiments::{
    CheckedSummary, Grid, Kind, Measure, Point, Record, RecordError, Shard, Summary, Tally,
};

/// The identity of a sweep: two sweeps with equal headers have equal results.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Header {
    /// The name of the experiment.
    pub experiment: String,
    /// The version of the program that ran the sweep.
    pub version: String,
    /// The master seed.
    pub seed: u64,
    /// The number of runs at each point, in all shards together.
    pub runs: u64,
    /// The values of each parameter.
    pub parameters: Grid,
    /// What is measured in each run.
    pub measures: Vec<Measure>,
}

/// The results of a sweep or of a shard of it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Results {
    /// The identity of the sweep.
    #[serde(flatten)]
    pub header: Header,
    /// The shard of the sweep that these results belong to.
    pub shard: Shard,
    /// The results at each point, in the order of the grid.
    pub points: Vec<PointResults>,
}

/// The results at one point.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PointResults {
    /// The parameters.
    pub point: Point,
    /// The values of the runs.
    pub record: Record,
}

/// Why shards cannot be merged.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MergeError {
    /// There are no shards.
    #[error("there is nothing to merge; name the files of all shards")]
    Nothing,
    /// Two shards belong to different sweeps.
    #[error(
        "shards {0} and {1} are of different sweeps: their {2} differs; name the files of one sweep"
    )]
    Different(Shard, Shard, &'static str),
    /// Two shards disagree on the number of shards.
    #[error("shard {0} is one of {of}, and shard {1} one of {other}", of = .0.of(), other = .1.of())]
    Division(Shard, Shard),
    /// The same shard is given twice.
    #[error("shard {0} is given twice; name each file once")]
    Twice(Shard),
    /// These shards are missing.
    #[error("{} of the shards are missing, the first of them {}", .0.len(), .0[0])]
    Missing(Vec<Shard>),
    /// A shard lacks some of its runs, or has runs that are not its own.
    #[error("shard {0} does not hold exactly its own runs; run it again")]
    Incomplete(Shard),
    /// Two shards hold the same run.
    #[error("shard {0} overlaps with others: {1}")]
    Overlap(Shard, RecordError),
}

impl Header {
    /// Names the first setting in which two sweeps differ, or returns `None` if they are the same
    /// sweep. The `about` texts of the measures are ignored.
    #[must_use]
    pub fn difference(&self, other: &Self) -> Option<&'static str> {
        let measures = |header: &Self| {
            let without_about = |measure: &Measure| {
                (measure.name.clone(), measure.kind.clone(), measure.unit.clone())
            };
            header.measures.iter().map(without_about).collect::<Vec<_>>()
        };
        let differences = [
            ("experiment", self.experiment != other.experiment),
            ("version of the program", self.version != other.version),
            ("seed", self.seed != other.seed),
            ("number of runs", self.runs != other.runs),
            ("list of parameters", self.parameters != other.parameters),
            ("list of measures", measures(self) != measures(other)),
        ];
        differences.into_iter().find(|&(_, differ)| differ).map(|(what, _)| what)
    }
}

impl Results {
    /// Merges the shards of a sweep. The result is bit-identical to that of one program that runs
    /// the whole sweep.
    ///
    /// # Errors
    /// If a shard is missing, repeated or incomplete, or if the shards belong to different sweeps.
    pub fn merge(shards: &[Self]) -> Result<Self, MergeError> {
        let first = shards.first().ok_or(MergeError::Nothing)?;
        let mut seen = BTreeSet::new();
        for other in shards {
            first.same_sweep(other)?;
            if !seen.insert(other.shard) {
                return Err(MergeError::Twice(other.shard));
            }
            if !other.is_complete() {
                return Err(MergeError::Incomplete(other.shard));
            }
        }
        let all = (1..=first.shard.of()).filter_map(|n| Shard::new(n, first.shard.of()).ok());
        let missing: Vec<_> = all.filter(|shard| !seen.contains(shard)).take(1000).collect();
        if !missing.is_empty() {
            return Err(MergeError::Missing(missing));
        }
        let mut whole = Self { shard: Shard::WHOLE, ..first.clone() };
        for other in &shards[1..] {
            for (ours, theirs) in whole.points.iter_mut().zip(&other.points) {
                let merged = ours.record.merge(&theirs.record);
                merged.map_err(|error| MergeError::Overlap(other.shard, error))?;
            }
        }
        Ok(whole)
    }

    fn same_sweep(&self, other: &Self) -> Result<(), MergeError> {
        if let Some(what) = self.header.difference(&other.header) {
            return Err(MergeError::Different(self.shard, other.shard, what));
        }
        if self.shard.of() != other.shard.of() {
            return Err(MergeError::Division(self.shard, other.shard));
        }
        Ok(())
    }

    /// Whether the results are a valid part of their shard (see `is_part`), and no run is missing.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.is_part() && self.done() == self.jobs()
    }

    /// Whether the results are a valid part of their shard. Their points must match the parameters
    /// in the header, and each recorded run must belong to the shard. Runs may be missing, as after
    /// an interrupted sweep.
    #[must_use]
    pub fn is_part(&self) -> bool {
        let Some(points) = self.header.parameters.points() else { return false };
        let Some(jobs) = (points.len() as u64).checked_mul(self.header.runs) else { return false };
        let is_own = |index: u64, run: u64| {
            run < self.header.runs && self.shard.has(index * self.header.runs + run, jobs)
        };
        let are_own = |(index, at): (u64, &PointResults)| {
            at.record.runs().iter().all(|&run| is_own(index, run))
        };
        self.points.iter().map(|at| &at.point).eq(&points) && (0..).zip(&self.points).all(are_own)
    }

    /// The number of recorded runs, at all points together.
    #[must_use]
    pub fn done(&self) -> u64 {
        self.points.iter().map(|at| at.record.runs().len() as u64).sum()
    }

    /// The number of runs that the complete shard has.
    pub(crate) fn jobs(&self) -> u64 {
        self.shard.count((self.points.len() as u64).saturating_mul(self.header.runs))
    }

    /// The statistics of `measure` at the point `at`. The measure must be one that yields a single
    /// number per run. Returns `None` if no run has a value.
    #[must_use]
    pub fn summary(&self, at: &PointResults, measure: &Measure) -> Option<Summary> {
        self.checked_summary(at, measure).map(|checked| checked.summary)
    }

    /// Like [`summary`](Self::summary), with a flag for an unreliable interval.
    #[must_use]
    pub fn checked_summary(&self, at: &PointResults, measure: &Measure) -> Option<CheckedSummary> {
        let values: Tally = at.record.values(&measure.name);
        CheckedSummary::of(&values, measure)
    }

    /// The measures with one number in each run.
    pub fn figures(&self) -> impl Iterator<Item = &Measure> {
        let is_figure = |measure: &&Measure| matches!(measure.kind, Kind::Figure | Kind::Event);
        self.header.measures.iter().filter(is_figure)
    }
}
