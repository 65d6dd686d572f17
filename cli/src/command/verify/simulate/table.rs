//! Prints the results of `rumormill simulate` as text tables.

use rumormill_engine::experiments::{CheckedSummary, Measure, PointResults, Results, Summary};
use rumormill_experiments::notes;

use crate::command::support::output::Output;

/// Prints one table for each combination of parameters.
pub(super) fn print(output: Output, results: &Results) {
    for at in &results.points {
        output.say(format_args!("  {}: {} runs", at.point, at.record.runs().len()));
        for note in notes(&at.point) {
            output.say(format_args!("    note: {note}"));
        }
        output.say(format_args!(
            "    {:<24} {:>9}  {:<20} {:>9} {:>8} {:>8} {:>8}",
            "", "mean", "95 % interval", "deviation", "5 %", "median", "95 %"
        ));
        for measure in results.figures() {
            output.say(row(results, at, measure));
        }
    }
}

fn row(results: &Results, at: &PointResults, measure: &Measure) -> String {
    let name = match &measure.unit[..] {
        "" => measure.name.clone(),
        unit if unit == measure.name => unit.into(),
        unit => format!("{} ({unit})", measure.name),
    };
    let Some(CheckedSummary { summary, unreliable }) = results.checked_summary(at, measure) else {
        return format!("    {name:<24} no value in any run");
    };
    let Summary { count, mean, interval, least, low, median, high, greatest, .. } = summary;
    let interval = match interval {
        None => "too few runs".into(),
        Some(_) if unreliable && least == greatest => "all runs are equal".into(),
        Some((from, to)) => format!("{} to {}", number(from), number(to)),
    };
    let mut notes = String::new();
    if unreliable && least < greatest {
        notes += "  unreliable interval: the values are too skewed for so few runs";
    }
    if count < at.record.runs().len() as u64 {
        notes += &format!("  a value in {count} runs only");
    }
    let deviation = summary.spread().map_or("-".into(), number);
    let [mean, low, median, high] = [mean, low, median, high].map(number);
    format!(
        "    {name:<24} {mean:>9}  {interval:<20} {deviation:>9} {low:>8} {median:>8} {high:>8}{notes}"
    )
}

/// A number with three significant digits at least, and four digits after the point at most.
fn number(value: f64) -> String {
    match value.abs() {
        0.0 => "0".into(),
        small if small < 0.01 => format!("{value:.2e}"),
        large if large >= 10_000.0 => format!("{value:.1}"),
        _ => format!("{value:.4}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_numbers_have_significant_digits() {
        let numbers = [0.0, 3.7e-6, -0.001_234, 0.012_34, 1.0, 12.345_67, 123_456.78];
        let expected = ["0", "3.70e-6", "-1.23e-3", "0.0123", "1.0000", "12.3457", "123456.8"];
        assert_eq!(numbers.map(number), expected);
    }
}
