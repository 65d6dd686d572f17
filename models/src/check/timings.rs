//! The results of [`ClusterCheck::simulate`](super::ClusterCheck::simulate), as text, CSV and a plot.

mod load;
pub(super) mod meter;

use std::collections::BTreeMap;
use std::fmt;

use rumormill_contract::Bias;
use rumormill_engine::durations::Durations;
use rumormill_engine::experiments::{CheckedSummary, Measure};
use rumormill_engine::plot::{Axis, DataPoint, Plot, Scale, Series, Shape};
use rumormill_engine::random::count;
use rumormill_engine::simulate::Distribution;
use rumormill_engine::world::transitions::assumptions::Assumptions;

use super::rounds::{EARLY_FIRST_TIMERS, Rounds};
use super::settings::Ignored;
use super::simulate::Run;
use super::topology::MAX_SHUFFLED_NODES;
pub use load::Load;
use meter::Traffic;

/// How many rounds each simulated run took until a predicate first held, and what its nodes sent. Print it with `{}`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Timings {
    property: &'static str,
    conditions: Rounds,
    assumptions: Assumptions,
    /// The name of the predicate whose final share was measured, if any.
    counted: Option<&'static str>,
    /// The final shares, by number of nodes and by seed.
    shares: BTreeMap<u32, BTreeMap<u64, Bias>>,
    /// The rounds, by number of nodes and by seed; `None` if the predicate never held.
    runs: BTreeMap<u32, BTreeMap<u64, Option<u32>>>,
    /// What the nodes have sent, by number of nodes and by seed.
    traffic: BTreeMap<u32, BTreeMap<u64, Traffic>>,
    in_degrees: BTreeMap<u32, Distribution>,
    timers: Durations<String>,
    has_early_timers: bool,
    ignored: Ignored,
}

impl Timings {
    pub(super) fn new(
        property: &'static str,
        conditions: Rounds,
        assumptions: Assumptions,
        counted: Option<&'static str>,
        ignored: Ignored,
    ) -> Self {
        Self {
            property,
            conditions,
            assumptions,
            counted,
            shares: BTreeMap::new(),
            runs: BTreeMap::new(),
            traffic: BTreeMap::new(),
            in_degrees: BTreeMap::new(),
            timers: Durations::default(),
            has_early_timers: false,
            ignored,
        }
    }

    pub(super) fn add(&mut self, nodes: u32, seed: u64, run: Run) {
        self.runs.entry(nodes).or_default().insert(seed, run.rounds);
        self.traffic.entry(nodes).or_default().insert(seed, run.traffic);
        if let Some(share) = run.share {
            self.shares.entry(nodes).or_default().insert(seed, share);
        }
        self.has_early_timers |= run.has_early_timers;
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

    /// The share of the live nodes that satisfied the predicate of
    /// [`final_share`](super::ClusterCheck::final_share) at the end, over all runs of this size. Returns `None` if the
    /// size was not simulated, or if the check has no such predicate.
    #[must_use]
    pub fn final_share(&self, nodes: u32) -> Option<CheckedSummary> {
        let values = self.shares.get(&nodes)?.values().map(|share| decimal(*share)).collect();
        CheckedSummary::of(&values, &Measure::figure("share", "share", self.counted?))
    }

    /// The number of runs of this size in which the predicate never held. Returns `None` if the size
    /// was not simulated.
    #[must_use]
    pub fn never(&self, nodes: u32) -> Option<usize> {
        Some(self.runs.get(&nodes)?.values().filter(|it| it.is_none()).count())
    }

    /// Whether each order was drawn. Among over 100 nodes without a topology, the views have only one order. That
    /// matters if the protocol picks peers by position.
    #[must_use]
    pub fn covers_all_orders(&self) -> bool {
        let has_topology = !self.in_degrees.is_empty();
        has_topology || self.runs.keys().all(|nodes| *nodes <= MAX_SHUFFLED_NODES)
    }

    /// A row for each run, with the columns `nodes`, `seed` and `rounds`. That cell is empty if
    /// the predicate never held. A check with a [`final_share`](super::ClusterCheck::final_share) adds the
    /// column `share`.
    ///
    /// A column for each field of the [load](Self::load) follows. If there are several kinds of messages, these
    /// columns are repeated for each kind, under names such as `Push.sends`.
    #[must_use]
    pub fn csv(&self) -> String {
        let parts = self.parts();
        let heading = if self.counted.is_some() { ",share" } else { "" };
        let mut table = format!("nodes,seed,rounds{heading}{}\n", load::headings(&parts));
        for (nodes, runs) in &self.runs {
            for (seed, rounds) in runs {
                let rounds = rounds.map(|it| it.to_string()).unwrap_or_default();
                let share = self.shares.get(nodes).map(|it| format!(",{}", decimal(it[seed])));
                let load = load::cells(&self.traffic[nodes][seed], &parts);
                table += &format!("{nodes},{seed},{rounds}{}{load}\n", share.unwrap_or_default());
            }
        }
        table
    }

    /// The mean rounds and their confidence intervals, against the number of nodes.
    /// [`Plot::svg`] draws it.
    #[must_use]
    pub fn plot(&self) -> Plot {
        let mut title = format!("Rounds until “{}” (mean, and its 95 % interval)", self.property);
        if self.unfinished() > 0 {
            title +=
                &format!(", without {} in which it never held", count(self.unfinished(), "run"));
        }
        let series = self.series(self.property, |nodes| self.rounds(nodes));
        self.against_nodes(title, Axis::linear("rounds", "").including([0.0]), vec![series])
    }

    /// The mean and the confidence interval of a measure, for each number of nodes that has one.
    fn series(&self, name: &str, measure: impl Fn(u32) -> Option<CheckedSummary>) -> Series {
        let points = self.runs.keys().filter_map(|&nodes| {
            let summary = measure(nodes)?.summary;
            let (low, high) = summary.interval.unwrap_or((summary.mean, summary.mean));
            Some(DataPoint { x: nodes.into(), middle: summary.mean, low, high })
        });
        Series { name: name.into(), shape: Shape::Marks(points.collect()) }
    }

    fn against_nodes(&self, title: String, y: Axis, series: Vec<Series>) -> Plot {
        let sizes = self.runs.keys().map(|it| f64::from(*it));
        Plot {
            title,
            subtitle: format!(
                "{}; {}",
                self.conditions.describe_timing(),
                self.conditions.describe_faults()
            ),
            x: Axis::linear("nodes", "").scaled(Scale::Logarithmic).including(sizes),
            y,
            series,
        }
    }

    fn write_shares(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(name) = self.counted else { return Ok(()) };
        for &nodes in self.shares.keys() {
            let Some(CheckedSummary { summary, .. }) = self.final_share(nodes) else { continue };
            let [mean, least, most] = [summary.mean, summary.least, summary.greatest];
            write!(f, "  final share of live nodes with `{name}`, among {nodes} nodes: ")?;
            write!(f, "{least:.4} to {most:.4}, with a mean of {mean:.4}")?;
            if let Some((low, high)) = summary.interval {
                write!(f, " (95 % interval: {low:.4} to {high:.4})")?;
            }
            writeln!(f)?;
        }
        Ok(())
    }

    /// The number of runs of all sizes in which the predicate never held.
    fn unfinished(&self) -> u64 {
        self.runs.keys().filter_map(|it| self.never(*it)).sum::<usize>() as u64
    }
}

fn decimal(share: Bias) -> f64 {
    f64::from(share.numerator()) / f64::from(share.denominator())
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
        self.write_shares(f)?;
        self.write_load(f)?;
        self.conditions.write_conditions(f, self.assumptions)?;
        write!(f, "{}", self.ignored)?;
        if self.has_early_timers {
            f.write_str(EARLY_FIRST_TIMERS)?;
        }
        if !self.covers_all_orders() {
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
                "\n  note: `never` counts the runs without success in {limit}; the statistics of the rounds leave them out"
            )?;
        }
        Ok(())
    }
}
