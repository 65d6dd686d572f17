//! Checks the running totals of the table against its paths. A total that drifts upwards would in
//! the end make the node refuse traffic for which it has capacity.

use super::{Incoming, Path, Paths};

impl Paths {
    pub(super) fn debug_assert_totals(&self) {
        debug_assert_eq!(self.queued, self.sum(|path| path.sender.queued()));
        debug_assert_eq!(self.in_flight, self.sum(|path| path.in_flight));
        debug_assert_eq!(self.reordered, self.sum(|path| path.receiver.buffered()));
        debug_assert_eq!(self.reassembling, self.sum(|path| path.incoming.buffered()));
        debug_assert_eq!(self.reassembling_in_lanes, self.sum_lanes(Incoming::buffered));
        debug_assert_eq!(
            self.allocated,
            self.sum(|path| path.incoming.allocated()) + self.sum_lanes(Incoming::allocated)
        );
        debug_assert_eq!(self.watched.len(), self.sum(|path| path.is_watched.into()));
        debug_assert_eq!(self.deadlines.len(), self.sum(|path| path.deadline.is_some().into()));
    }

    fn sum(&self, measure: impl Fn(&Path) -> usize) -> usize {
        self.table.values().map(|path| measure(path)).sum()
    }

    fn sum_lanes(&self, measure: fn(&Incoming) -> usize) -> usize {
        self.sum(|path| path.incoming_in_lanes.values().map(measure).sum())
    }
}
