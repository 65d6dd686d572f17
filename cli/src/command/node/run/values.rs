//! Handles the `/value` command of `rumormill run`.
//!
//! Each node can contribute one number. This module sets that number, and prints the cluster-wide
//! aggregates, such as the mean, when they change.

use anyhow::{Result, anyhow};
use rumormill_tokio::cluster::{Aggregate, Cluster, Config, Size};
use serde::Serialize;

use crate::command::support::output::log_info;

/// The command that changes the value of the node. The number follows it.
const VALUE: &[u8] = b"/value";

/// The cluster-wide aggregates from the last completed averaging epoch.
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize)]
struct Average {
    mean: f64,
    least: f64,
    greatest: f64,
    /// The bounds of the sum: the mean times the bounds of the size. `None` if the size is unknown.
    sum: Option<[f64; 2]>,
}

/// The averages so far.
#[derive(Default, Serialize)]
#[serde(transparent)]
pub(super) struct Values {
    last: Option<Average>,
    /// The averages that were printed last.
    #[serde(skip)]
    printed: Average,
}

/// Parses a `/value NUMBER` line. Returns `None` for any other line.
pub(super) fn typed(line: &[u8]) -> Option<Result<f64>> {
    let rest = line.strip_prefix(VALUE)?;
    let ends_there = rest.first().is_none_or(u8::is_ascii_whitespace);
    ends_there.then(|| {
        let number = String::from_utf8_lossy(rest.trim_ascii());
        number.parse().map_err(|_| anyhow!("`{number}` is not a number; give one such as 36.6"))
    })
}

/// Changes the value of the node, or says why not.
pub(super) fn set(cluster: &Cluster, value: Result<f64>) {
    let Config { name, tags, .. } = cluster.config();
    match value.and_then(|value| Ok(cluster.set_metadata(name, tags, value).map(|()| value)?)) {
        Ok(value) => log_info(format_args!("this node supplies {}", rounded(value))),
        Err(error) => log_info(format_args!("the value is unchanged: {error}")),
    }
}

impl Values {
    /// Prints averages that have changed.
    pub(super) fn update(&mut self, Aggregate { mean, min, max, .. }: Aggregate, size: Size) {
        let sum = (size.high < u64::MAX).then(|| {
            let [low, high] = [size.low, size.high].map(|size| size as f64 * mean);
            [low.min(high), low.max(high)]
        });
        let now = Average { mean, least: min, greatest: max, sum };
        self.last = Some(now);
        if now.differs_from(&self.printed) {
            self.printed = now;
            let [mean, least, greatest] = now.figures().map(rounded);
            log_info(format_args!("the values are {mean} on average, from {least} to {greatest}"));
        }
    }
}

impl Average {
    fn figures(&self) -> [f64; 3] {
        [self.mean, self.least, self.greatest]
    }

    /// Whether any figure would be printed differently from `before`. Tiny differences, caused by
    /// rounding in the averaging protocol, are ignored.
    fn differs_from(&self, before: &Self) -> bool {
        const ROUNDING: f64 = 1e-4;
        let mut pairs = self.figures().into_iter().zip(before.figures());
        pairs
            .any(|(now, before)| (now - before).abs() > ROUNDING && rounded(now) != rounded(before))
    }
}

/// Formats a value with about four significant digits.
fn rounded(value: f64) -> String {
    let digits = if value == 0.0 { 0 } else { value.abs().log10().floor() as i32 };
    let after_the_point = usize::try_from(3 - digits).unwrap_or(0).min(6);
    let text = format!("{value:.after_the_point$}");
    match text.contains('.') {
        true => text.trim_end_matches('0').trim_end_matches('.').into(),
        false => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_printed_with_four_digits() {
        let printed = [0.0, 20.0, -1.5, 1234.56, 1e12, 0.000_123_4, 36.666_667].map(rounded);
        assert_eq!(printed, ["0", "20", "-1.5", "1235", "1000000000000", "0.000123", "36.67"]);
    }

    #[test]
    fn a_rounding_error_is_not_a_change() {
        let average = |mean, least, greatest| Average { mean, least, greatest, sum: None };
        let nothing = Average::default();
        assert!(!nothing.differs_from(&nothing));
        assert!(!average(1e-6, -7.0, 7.0).differs_from(&average(-1e-6, -7.0, 7.0)));
        assert!(average(0.0, -5.0, 5.0).differs_from(&nothing), "though the mean is the same");
        assert!(nothing.differs_from(&average(2.0, 2.0, 2.0)));
        assert!(average(5.0, 0.0, 1e12).differs_from(&average(1.0, 0.0, 1e12)));
    }

    #[test]
    fn a_line_has_a_valid_value_or_is_refused() {
        let typed = |line: &'static str| typed(line.as_bytes());
        assert!(typed("/values 1").is_none() && typed("value 1").is_none());
        assert_eq!(typed("/value  -0.25 ").and_then(Result::ok), Some(-0.25));
        assert_eq!(typed("/value\t7").and_then(Result::ok), Some(7.0));
        for wrong in ["/value", "/value ", "/value one"] {
            assert!(typed(wrong).is_some_and(|value| value.is_err()), "{wrong}");
        }
    }
}
