//! Formats the result of `rumormill stats` as a table.

use std::array;

use rumormill_agent::protocol::gauges::{Extreme, Stats, Summary};

use crate::command::support::numbers::rounded;
use crate::command::support::output::printable;

/// The cells of a row: group name, members, sum, mean, minimum, maximum, and the member that has
/// the maximum.
type Row = [String; 7];

/// Formats a row for each value of the tag `by`. A row of totals follows unless there is exactly
/// one group.
pub(super) fn of(stats: &Stats, by: Option<&str>) -> String {
    let head = [by.unwrap_or_default(), "members", "sum", "mean", "min", "max", ""];
    let mut rows = vec![head.map(printable)];
    let groups = stats.groups.iter();
    rows.extend(groups.map(|group| row(group.tag.as_deref().unwrap_or("(none)"), &group.summary)));
    if stats.groups.len() != 1 {
        rows.push(row(by.map_or("", |_| "(all)"), &stats.total));
    }
    let widths: [usize; 6] = array::from_fn(|column| {
        rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0)
    });
    let line = |[group, figures @ .., member]: &Row| {
        let group = by.map(|_| format!("{group:0$}", widths[0]));
        let figures = figures.iter().zip(&widths[1..]).map(|(it, &width)| format!("{it:>width$}"));
        group.into_iter().chain(figures).collect::<Vec<_>>().join("  ") + member
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}

fn row(group: &str, Summary { members, count, sum, mean, min, max, .. }: &Summary) -> Row {
    let figure = |text: Option<String>| text.unwrap_or_else(|| "-".into());
    let extreme = |it: &Option<Extreme>| figure(it.as_ref().map(|it| it.value.to_string()));
    [
        printable(group),
        format!("{count} of {members}"),
        figure((*count > 0).then(|| sum.to_string())),
        figure(mean.map(|mean| rounded(mean, 3))),
        extreme(min),
        extreme(max),
        max.as_ref().map(|max| format!(" ({})", max.member)).unwrap_or_default(),
    ]
}
