//! Formats the results of a parameter sweep as CSV tables, for analysis in other tools.

use std::fmt::Write as _;

use super::{CheckedSummary, Kind, PointResults, Results, Summary};

/// A table with one row per run: its parameters, its number, and its scalar measurements
/// (*figures*). Missing values are empty cells.
#[must_use]
pub fn runs(results: &Results) -> String {
    let names: Vec<_> = results.figures().map(|measure| &measure.name[..]).collect();
    let mut table = heading(results, ["run"].into_iter().chain(names.iter().copied()));
    for at in &results.points {
        let columns: Vec<_> = names.iter().map(|name| at.record.figure(name)).collect();
        for (index, run) in at.record.runs().iter().enumerate() {
            let figures = columns.iter().map(|column| cell(column.get(index).copied().flatten()));
            row(&mut table, at, [run.to_string()].into_iter().chain(figures));
        }
    }
    table
}

const SUMMARY: [&str; 12] = [
    "count",
    "mean",
    "deviation",
    "from",
    "to",
    "least",
    "p05",
    "median",
    "p95",
    "greatest",
    "unit",
    "unreliable",
];

/// A table with one row per figure and parameter combination. `from` and `to` bound the 95 %
/// confidence interval of the mean, and `unreliable` is 1 if that interval may be too narrow. If no
/// run has a value, `count` is 0 and the statistics are empty.
#[must_use]
pub fn summaries(results: &Results) -> String {
    let mut table = heading(results, ["figure"].into_iter().chain(SUMMARY));
    for at in &results.points {
        for measure in results.figures() {
            let cells = cells(results.checked_summary(at, measure), &measure.unit);
            row(&mut table, at, [measure.name.clone()].into_iter().chain(cells));
        }
    }
    table
}

/// A table with one row per step of each *curve*, a quantity that is measured after every step of a
/// run.
#[must_use]
pub fn curves(results: &Results) -> String {
    let columns = ["curve", "along", "place"].into_iter().chain(SUMMARY);
    let mut table = heading(results, columns);
    for at in &results.points {
        for measure in &results.header.measures {
            let Kind::Curve { along } = &measure.kind else { continue };
            for (index, tally) in at.record.curve(&measure.name).iter().enumerate() {
                let first = [measure.name.clone(), along.clone(), index.to_string()];
                let cells = cells(CheckedSummary::of(tally, measure), &measure.unit);
                row(&mut table, at, first.into_iter().chain(cells));
            }
        }
    }
    table
}

fn cells(checked: Option<CheckedSummary>, unit: &str) -> impl Iterator<Item = String> {
    let figures = checked.map(|CheckedSummary { summary, .. }| {
        let Summary { mean, interval, least, low, median, high, greatest, .. } = summary;
        let (from, to) = interval.unzip();
        let before = [Some(mean), summary.spread(), from, to];
        let ranks = [least, low, median, high, greatest].map(Some);
        before.into_iter().chain(ranks).map(cell).collect::<Vec<_>>()
    });
    let figures = figures.unwrap_or_else(|| vec![String::new(); SUMMARY.len() - 3]);
    let count = checked.map_or(0, |checked| checked.summary.count);
    let unreliable = checked.map(|checked| u8::from(checked.unreliable).to_string());
    let last = [unit.to_string(), unreliable.unwrap_or_default()];
    [count.to_string()].into_iter().chain(figures).chain(last)
}

fn cell(value: Option<f64>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// The first line: the parameters, then the columns.
fn heading<'a>(results: &'a Results, columns: impl Iterator<Item = &'a str>) -> String {
    let parameters = results.header.parameters.iter().map(|(name, _)| name);
    let mut table = parameters.chain(columns).collect::<Vec<_>>().join(",");
    table.push('\n');
    table
}

/// Appends a row: the parameter values of `at`, then the cells. No quoting is needed, since names
/// contain neither commas nor quotes.
fn row(table: &mut String, at: &PointResults, cells: impl Iterator<Item = String>) {
    for (_, value) in at.point.iter() {
        let _ = write!(table, "{value},");
    }
    table.push_str(&cells.collect::<Vec<_>>().join(","));
    table.push('\n');
}
