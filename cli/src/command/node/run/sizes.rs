//! Tracks and logs estimates of the cluster size. The node estimates the size continuously, and
//! also by random sampling when the user types `/size`.

use rumormill_tokio::cluster::Size;
use serde::Serialize;

use crate::command::support::numbers::{counted, surely};
use crate::command::support::output::log_info;

/// A confidence interval: the cluster size is in `low..=high` with a probability of at least
/// `confidence`.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub(super) struct Interval {
    low: u64,
    high: u64,
    confidence: f64,
}

/// The estimates so far.
#[derive(Default)]
pub(super) struct Sizes {
    /// The latest continuous estimate. On a node with a full member list, this is the exact member
    /// count.
    pub(super) counted: Option<Interval>,
    /// The latest estimate that was requested with `/size`.
    pub(super) sampled: Option<Interval>,
    /// The latest continuous estimate that was logged.
    logged: Option<Interval>,
}

impl Sizes {
    /// Stores a new estimate, and logs it if it is news.
    pub(super) fn estimate(&mut self, size: Size) {
        self.counted = Interval::of(size);
        if let Some(news) = self.take_news() {
            log_info(format_args!("the cluster has {}", news.in_words()));
        }
    }

    /// Returns the latest estimate if it supersedes the logged one, and marks it as logged.
    fn take_news(&mut self) -> Option<Interval> {
        let latest = self.counted?;
        if self.logged.is_some_and(|logged| !latest.supersedes(logged)) {
            return None;
        }
        self.logged = Some(latest);
        self.logged
    }

    /// Reports the answer to `/size`.
    pub(super) fn sample(&mut self, size: Size) {
        self.sampled = Interval::of(size).or(self.sampled);
        let nodes = counted(size.low as usize, "node", "nodes");
        log_info(match (size.samples, Interval::of(size)) {
            (None, _) => format!("{nodes} on the member list"),
            (Some(samples), Some(size)) => {
                format!("estimate by {samples} samples: {}", size.in_words())
            }
            (Some(samples), None) => format!(
                "estimate by {samples} samples: at least {nodes}, since no node was drawn twice"
            ),
        });
    }
}

impl Interval {
    /// The interval of a size estimate. `None` if it has no upper bound.
    pub(super) fn of(Size { low, high, confidence, .. }: Size) -> Option<Self> {
        (high < u64::MAX).then_some(Self { low, high, confidence })
    }

    /// Whether this interval contradicts an earlier one, or narrows it to a single size.
    fn supersedes(self, earlier: Self) -> bool {
        let contradicts = self.low > earlier.high || self.high < earlier.low;
        let narrows = self.low == self.high && earlier.low < earlier.high;
        contradicts || narrows
    }

    fn in_words(self) -> String {
        let Self { low, high, confidence } = self;
        let nodes = match low == high {
            true => counted(low as usize, "node", "nodes"),
            false => format!("between {low} and {high} nodes"),
        };
        if confidence > 0.0 { format!("{nodes}, {}", surely(confidence)) } else { nodes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Passes each estimate to a new `Sizes`, and returns the estimates that it would log.
    fn logged(estimates: &[(u64, u64)]) -> Vec<(u64, u64)> {
        let mut sizes = Sizes::default();
        let news = estimates.iter().filter_map(|&(low, high)| {
            sizes.counted = Some(Interval { low, high, confidence: 0.9 });
            sizes.take_news()
        });
        news.map(|it| (it.low, it.high)).collect()
    }

    #[test]
    fn an_exact_size_is_logged_once_after_a_range() {
        assert_eq!(logged(&[(5, 8), (6, 7), (6, 6), (5, 7), (6, 6)]), [(5, 8), (6, 6)]);
    }

    #[test]
    fn gradual_growth_is_logged() {
        assert_eq!(logged(&[(5, 6), (6, 7), (7, 8)]), [(5, 6), (7, 8)]);
    }
}
