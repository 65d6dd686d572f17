//! An observer that measures how fast information spreads in a simulation. It watches *notices*,
//! the outputs of a protocol to its application.

use rumormill_contract::Protocol;

use crate::simulate::{Moment, Observer};

/// Records when each node becomes informed, for example of a rumor.
///
/// A node becomes informed with its first notice for which `has_learned` returns true. It still
/// counts as informed after it has stopped.
#[derive(Clone, Debug)]
pub struct Informed<F> {
    has_learned: F,
    knows: Vec<bool>,
    times: Vec<u64>,
}

impl<F> Informed<F> {
    /// Creates the observer, with no node informed.
    #[must_use]
    pub fn new(has_learned: F) -> Self {
        Self { has_learned, knows: Vec::new(), times: Vec::new() }
    }

    /// The number of informed nodes.
    #[must_use]
    pub fn count(&self) -> usize {
        self.times.len()
    }

    /// Whether this node is informed.
    #[must_use]
    pub fn knows(&self, node: u32) -> bool {
        self.knows.get(node as usize).copied().unwrap_or(false)
    }

    /// The times at which nodes became informed, in thousandths of a tick, ascending.
    #[must_use]
    pub fn times(&self) -> &[u64] {
        &self.times
    }

    /// The time at which the number of informed nodes reached `informed`, in thousandths of a tick.
    /// Returns `None` if `informed` is 0 or has not been reached.
    #[must_use]
    pub fn time_until(&self, informed: usize) -> Option<u64> {
        self.times.get(informed.checked_sub(1)?).copied()
    }

    /// The number of informed nodes after 1, 2, 3, … periods of this length, up to the last period
    /// in which a node became informed.
    pub fn curve(&self, period: u64) -> impl Iterator<Item = usize> {
        let period = period.max(1);
        let periods = self.times.last().map_or(0, |&last| last.div_ceil(period));
        let by = |end| self.times.partition_point(|&time| time <= end);
        (1..=periods).map(move |number| by(number * period))
    }
}

impl<X: Protocol<u32>, F: FnMut(&X::Notice) -> bool> Observer<X> for Informed<F> {
    fn on_notice(&mut self, at: &Moment<'_, X>, node: u32, notice: &X::Notice) {
        let node = node as usize;
        if node >= self.knows.len() {
            self.knows.resize((at.group.born() as usize).max(node + 1), false);
        }
        if !self.knows[node] && (self.has_learned)(notice) {
            self.knows[node] = true;
            self.times.push(at.time);
        }
    }
}
