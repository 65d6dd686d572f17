//! The results of [`ClusterCheck::simulate`](super::ClusterCheck::simulate), as text, CSV and a plot.

use std::collections::BTreeMap;
use std::fmt;

use super::rounds::Rounds;
use super::simulate::Run;
use super::topology::MAX_SHUFFLED_NODES;
use crate::durations::Durations;
use crate::experiments::{CheckedSummary, Measure};
use crate::plot::{Axis, DataPoint, Plot, Scale, Series, Shape};
use crate::random::count;
use crate::simulate::Distribution;

/// How many rounds each simulated run took until a predicate first held. Print it with `{}`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Timings {
    property: &'static str,
    conditions: Rounds,
    /// The rounds, by number of nodes and by seed; `None` if the predicate never held.
    runs: BTreeMap<u32, BTreeMap<u64, Option<u32>>>,
    in_degrees: BTreeMap<u32, Distribution>,
    timers: Durations<String>,
}

impl Timings {
    pub(super) fn new(property: &'static str, conditions: Rounds) -> Self {
        Self {
            property,
            conditions,
            runs: BTreeMap::new(),
            in_degrees: BTreeMap::new(),
            timers: Durations::default(),
        }
    }

    pub(super) fn add(&mut self, nodes: u32, seed: u64, run: Run) {
        self.runs.entry(nodes).or_default().insert(seed, run.rounds);
        run.timers.add_to(&mut self.timers, String::clone);
        if let Some(in_degrees) = run.in_degrees {
            self.in_degrees.entry(nodes).or_default().merge(&in_degrees);
        }
    }

    /// The in-degrees of all nodes at the ends of the runs of this size. Returns `None` if the size was not
    /// simulated, or if the check has no [`topology`](super::ClusterCheck::topology).
    #[must_use]
    pub fn in_degrees(&self, nodes: u32) -> Option<&Distribution> {
        self.in_degrees.get(&nodes)
    }

    /// The mean, its 95 % confidence interval and the quantiles, over the runs of this size in which
    /// the predicate held. Returns `None` if there is no such run.
    #[must_use]
    pub fn rounds(&self, nodes: u32) -> Option<CheckedSummary> {
        let values = self.runs.get(&nodes)?.values().flatten().map(|it| f64::from(*it)).collect();
        CheckedSummary::of(&values, &Measure::figure("rounds", "rounds", self.property))
    }

    /// The number of runs of this size in which the predicate never held. Returns `None` if the size
    /// was not simulated.
    #[must_use]
    pub fn never(&self, nodes: u32) -> Option<usize> {
        Some(self.runs.get(&nodes)?.values().filter(|it| it.is_none()).count())
    }

    /// A row for each run, with the columns `nodes`, `seed` and `rounds`. The last cell is empty if
    /// the predicate never held.
    #[must_use]
    pub fn csv(&self) -> String {
        let mut table = String::from("nodes,seed,rounds\n");
        for (nodes, runs) in &self.runs {
            for (seed, rounds) in runs {
                let rounds = rounds.map(|it| it.to_string()).unwrap_or_default();
                table += &format!("{nodes},{seed},{rounds}\n");
            }
        }
        table
    }

    /// The mean rounds and their confidence intervals, against the number of nodes.
    /// [`Plot::svg`] draws it.
    #[must_use]
    pub fn plot(&self) -> Plot {
        let points = self.runs.keys().filter_map(|&nodes| {
            let summary = self.rounds(nodes)?.summary;
            let (low, high) = summary.interval.unwrap_or((summary.mean, summary.mean));
            Some(DataPoint { x: nodes.into(), middle: summary.mean, low, high })
        });
        let mut title = format!("Rounds until “{}” (mean, and its 95 % interval)", self.property);
        if self.unfinished() > 0 {
            title +=
                &format!(", without {} in which it never held", count(self.unfinished(), "run"));
        }
        let sizes = self.runs.keys().map(|it| f64::from(*it));
        Plot {
            title,
            subtitle: format!(
                "{}; {}",
                self.conditions.describe_timing(),
                self.conditions.describe_loss()
            ),
            x: Axis::linear("nodes", "").scaled(Scale::Logarithmic).including(sizes),
            y: Axis::linear("rounds", "").including([0.0]),
            series: vec![Series {
                name: self.property.into(),
                shape: Shape::Marks(points.collect()),
            }],
        }
    }

    /// The number of runs of all sizes in which the predicate never held.
    fn unfinished(&self) -> u64 {
        self.runs.keys().filter_map(|it| self.never(*it)).sum::<usize>() as u64
    }
}

impl fmt::Display for Timings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.conditions.warn(f, &self.timers)?;
        writeln!(f, "rounds until `{}`", self.property)?;
        writeln!(f, "     nodes    runs   never     mean  maximum  95 % interval of the mean")?;
        for (&nodes, runs) in &self.runs {
            write!(f, "{nodes:>10}{:>8}{:>8}", runs.len(), self.never(nodes).unwrap_or_default())?;
            if let Some(CheckedSummary { summary, unreliable }) = self.rounds(nodes) {
                write!(f, "{:>9.2}{:>9}  ", summary.mean, summary.greatest)?;
                let caveat = if unreliable { ", which may be too narrow" } else { "" };
                match summary.interval {
                    Some((low, high)) => write!(f, "{low:.2} to {high:.2}{caveat}")?,
                    None => write!(f, "needs 30 runs")?,
                }
            }
            writeln!(f)?;
        }
        for (nodes, degrees) in &self.in_degrees {
            let [least, most] = [degrees.min(), degrees.max()].map(Option::unwrap_or_default);
            let [mean, deviation] =
                [degrees.mean(), degrees.deviation()].map(Option::unwrap_or_default);
            writeln!(
                f,
                "  final in-degrees among {nodes} nodes: {least} to {most}, with a mean of {mean:.2} and a deviation of {deviation:.2}"
            )?;
        }
        self.conditions.fmt(f)?;
        let has_topology = !self.in_degrees.is_empty();
        if !has_topology && self.runs.keys().any(|nodes| *nodes > MAX_SHUFFLED_NODES) {
            write!(
                f,
                "\n  note: among over {MAX_SHUFFLED_NODES} nodes, the views have only one order; that matters if \
                 the protocol picks peers by position"
            )?;
        }
        if self.unfinished() > 0 {
            let limit = count(self.conditions.limit, "round");
            write!(
                f,
                "\n  note: `never` counts the runs without success in {limit}; the statistics leave them out"
            )?;
        }
        Ok(())
    }
}
