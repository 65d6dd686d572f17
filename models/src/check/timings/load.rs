//! The load on the nodes of a simulation: its statistics over the runs, as text, CSV and a plot.

use std::collections::BTreeSet;
use std::fmt;

use rumormill_engine::experiments::{CheckedSummary, Measure};
use rumormill_engine::plot::{Axis, MOST_SERIES, Plot, Scale};

use super::Timings;
use super::meter::{Sent, Traffic};
use crate::check::rounds::Stretch;

/// The fields of a [`Load`], which are also the columns of the CSV.
const FIELDS: [&str; 5] =
    ["total_messages", "messages", "sends", "busiest_messages", "busiest_sends"];

/// What the nodes of a simulation have sent; see [`Timings::load`]. Each run gives one value to each summary.
///
/// A *send* is one call such as `send_to_all`, and yields one *message* for each destination. Lost messages count.
/// The network's duplicates do not count.
#[derive(Clone, Copy, PartialEq, Debug)]
#[non_exhaustive]
pub struct Load {
    /// The messages of all nodes in all counted rounds.
    pub total_messages: CheckedSummary,
    /// The messages for each live node and round.
    pub messages: CheckedSummary,
    /// The sends for each live node and round.
    pub sends: CheckedSummary,
    /// The messages for each round, of the node that has sent the most messages in its run.
    pub busiest_messages: CheckedSummary,
    /// The sends for each round, of the node that has made the most sends in its run.
    pub busiest_sends: CheckedSummary,
}

/// A part of the traffic that gets numbers of its own.
#[derive(Clone, Copy)]
pub(super) enum Part<'a> {
    All,
    Kind(&'a str),
}

impl<'a> Part<'a> {
    fn name(self) -> &'a str {
        match self {
            Self::All => "all",
            Self::Kind(name) => name,
        }
    }

    /// The values of the [`FIELDS`] in one run.
    fn values(self, traffic: &Traffic) -> [f64; 5] {
        let Sent { total, busiest } = match self {
            Self::All => traffic.all,
            Self::Kind(name) => traffic.kinds.get(name).copied().unwrap_or_default(),
        };
        let per_node_and_round = |count: u64| count as f64 / traffic.node_rounds as f64;
        let per_round = |count: u64| count as f64 / f64::from(traffic.rounds);
        [
            total.messages as f64,
            per_node_and_round(total.messages),
            per_node_and_round(total.sends),
            per_round(busiest.messages),
            per_round(busiest.sends),
        ]
    }
}

impl Timings {
    /// What the nodes have sent in the runs of this size. Returns `None` if the size was not simulated.
    ///
    /// The load is counted up to the end of each run, also if the predicate never held. To count other rounds, use
    /// [`load_during`](crate::ClusterCheck::load_during). The messages of the start and of the requests belong to
    /// round 1.
    #[must_use]
    #[doc(alias("cost", "messages", "traffic"))]
    pub fn load(&self, nodes: u32) -> Option<Load> {
        self.summarize(Part::All, nodes)
    }

    /// The [load](Self::load) of one kind of message. Returns `None` if the size was not simulated, or if no run of
    /// any size has counted such a message.
    ///
    /// A message's kind is the name with which its `Debug` output begins, such as the variant of an enum. Messages
    /// without a name have the kind `other`, and so have all kinds after a run's first 64.
    #[must_use]
    pub fn load_of(&self, kind: &str, nodes: u32) -> Option<Load> {
        self.summarize(Part::Kind(self.kinds().get(kind)?), nodes)
    }

    /// The [load](Self::load) for each round, against the number of nodes: the messages of the mean and of the
    /// busiest node. Their sends follow if a send has had several destinations. The kinds with the most messages
    /// fill the rest of the plot's six series.
    #[must_use]
    pub fn load_plot(&self) -> Plot {
        let series = |name, part, field: fn(Load) -> CheckedSummary| {
            self.series(name, |nodes| self.summarize(part, nodes).map(field))
        };
        let mut all = vec![
            series("messages, mean", Part::All, |it| it.messages),
            series("messages, busiest node", Part::All, |it| it.busiest_messages),
        ];
        if self.all_traffic().any(|it| it.all.total.sends != it.all.total.messages) {
            all.push(series("sends, mean", Part::All, |it| it.sends));
            all.push(series("sends, busiest node", Part::All, |it| it.busiest_sends));
        }
        let mut kinds = self.parts().split_off(1);
        let messages =
            |kind: &Part<'_>| self.all_traffic().map(|it| kind.values(it)[0]).sum::<f64>();
        kinds.sort_by(|one, other| messages(other).total_cmp(&messages(one)));
        all.extend(kinds.into_iter().map(|kind| series(kind.name(), kind, |it| it.messages)));
        all.truncate(MOST_SERIES);
        let title =
            format!("Load {} (mean, and its 95 % interval)", self.describe_counted_rounds());
        let y = Axis::linear("for each node and round", "").scaled(Scale::Logarithmic);
        self.against_nodes(title, y, all)
    }

    /// The whole traffic, and then each kind if there are several.
    pub(super) fn parts(&self) -> Vec<Part<'_>> {
        let kinds = self.kinds();
        let mut parts = vec![Part::All];
        if kinds.len() > 1 {
            parts.extend(kinds.into_iter().map(Part::Kind));
        }
        parts
    }

    pub(super) fn write_load(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.parts();
        let width = parts.iter().map(|it| it.name().chars().count()).fold("kind".len(), usize::max);
        writeln!(f, "load {}", self.describe_counted_rounds())?;
        writeln!(
            f,
            "{:12}{:width$}    in a run    per node and round  busiest node per round",
            "", ""
        )?;
        writeln!(
            f,
            "     nodes  {:width$}    messages   messages      sends     messages      sends",
            "kind"
        )?;
        for &nodes in self.traffic.keys() {
            for &part in &parts {
                let Some(summaries) = self.summaries(part, nodes) else { continue };
                write!(f, "{nodes:>10}  {:width$}", part.name())?;
                for (column, cell_width) in summaries.iter().zip([11, 10, 10, 12, 10]) {
                    write!(f, " {:>cell_width$}", with_four_digits(column.summary.mean))?;
                }
                writeln!(f)?;
            }
        }
        Ok(())
    }

    fn describe_counted_rounds(&self) -> String {
        match self.conditions.measured {
            Some(Stretch { first, last }) => format!("in rounds {first} to {last}"),
            None => "until the end of each run".into(),
        }
    }

    fn all_traffic(&self) -> impl Iterator<Item = &Traffic> {
        self.traffic.values().flat_map(|runs| runs.values())
    }

    fn kinds(&self) -> BTreeSet<&str> {
        self.all_traffic().flat_map(|it| it.kinds.keys()).map(String::as_str).collect()
    }

    fn summarize(&self, part: Part<'_>, nodes: u32) -> Option<Load> {
        let [total_messages, messages, sends, busiest_messages, busiest_sends] =
            self.summaries(part, nodes)?;
        Some(Load { total_messages, messages, sends, busiest_messages, busiest_sends })
    }

    /// A summary of each of the [`FIELDS`].
    fn summaries(&self, part: Part<'_>, nodes: u32) -> Option<[CheckedSummary; 5]> {
        let runs = self.traffic.get(&nodes)?;
        Some(std::array::from_fn(|field| {
            let values = runs.values().map(|traffic| part.values(traffic)[field]).collect();
            let measure = Measure::figure(FIELDS[field], "messages", part.name());
            CheckedSummary::of(&values, &measure).expect("each size has a run")
        }))
    }
}

/// The headings of the load's columns in the CSV, each after a comma.
pub(super) fn headings(parts: &[Part<'_>]) -> String {
    let of_part = |part: &Part<'_>| {
        FIELDS.map(|field| match part {
            Part::All => format!(",{field}"),
            Part::Kind(name) => format!(",{name}.{field}"),
        })
    };
    parts.iter().flat_map(of_part).collect()
}

/// The cells of a run under the [`headings`].
pub(super) fn cells(traffic: &Traffic, parts: &[Part<'_>]) -> String {
    let values = parts.iter().flat_map(|part| part.values(traffic));
    values.map(|value| format!(",{value}")).collect()
}

/// Rounds to four significant digits, but keeps all digits before the decimal point.
fn with_four_digits(value: f64) -> String {
    let magnitude = if value > 0.0 { libm::log10(value).floor() } else { 3.0 };
    let decimals = (3.0 - magnitude).max(0.0) as usize;
    format!("{value:.decimals$}")
}
