//! Lets an origin keep its pace by *skipping* a minority of lagging members.
//!
//! Normally a segment becomes [stable](super::stability) once all members have it. An origin that
//! skips ignores some members in that rule. These members fetch what the stores still hold, and
//! report the rest as missed. Confirmations do not depend on stability, so they never count a
//! member for a message that it has missed.
//!
//! ```text
//! at the origin, provided that the skipped members are less than half of the cluster
//!   skip the members that lack stable segments            ▷ Until they have caught up
//!   if the store is nearly full, and most members have all polled segments then
//!     also skip the members that lack more than half of the unstable ones
//! at each node, when more segments of a stream become stable
//!   if children lack more stable segments than the store can spare then
//!     evict the older half of the stream's stable segments, and remove the children that lack them
//! ```
//!
//! Without the second rule, a skipped child would fill its parent's store, and so slow that parent
//! down. Removing the child is not enough, since it would subscribe again.

use alloc::vec::Vec;
use core::ops::Range;

use rumormill_contract::Peer;

use crate::protocols::streams::stream::Stream;
use crate::protocols::streams::{OWN, Streams};

/// The least `next` with which a member is not skipped. `members` has the `next` of each member, and
/// `unstable` has the polled segments that are not stable yet.
pub(super) fn threshold(mut members: Vec<u64>, unstable: Range<u64>, is_full: bool) -> u64 {
    members.sort_unstable();
    // Together with the origin, the members from the median on are a majority.
    let median = members.get(members.len() / 2).copied().unwrap_or_default();
    if is_full && median >= unstable.end {
        (unstable.start + unstable.end).div_ceil(2)
    } else {
        unstable.start.min(median)
    }
}

impl<P: Peer> Stream<P> {
    /// The number of the first segment that this node lacks, or that is not known to be stable.
    fn stable(&self) -> u64 {
        self.tracking.pinned.or(self.tracking.held).unwrap_or_default().min(self.next)
    }

    /// The number of stable segments that still have to be sent to a child.
    fn overdue(&self) -> u64 {
        let lags = self.subscribers.iter().map(|child| self.stable().saturating_sub(child.sent));
        lags.max().unwrap_or_default()
    }
}

impl<P: Peer> Streams<P> {
    pub(super) fn skips_lagging(&self) -> bool {
        self.steadiness.as_ref().is_some_and(|it| it.skips_lagging)
    }

    /// The number of this node's own segments that count against its capacity to broadcast.
    pub(super) fn outstanding(&self) -> u64 {
        let own = &self.streams[OWN];
        if self.skips_lagging() { own.next - own.stable().min(own.copied) } else { own.needed() }
    }

    /// Limits the segments that are kept for skipped children. Call this when more segments of the
    /// stream have become stable.
    pub(super) fn shed_skipped(&mut self, slot: usize) {
        let (Some(stability), Some(_)) = (&self.stability, &self.steadiness) else { return };
        // The limit exceeds the cache, so that a late joiner can fetch all that is cached.
        let limit = u64::from(stability.cache) * 5 / 4;
        let total = || self.streams.iter().map(Stream::overdue).sum::<u64>();
        if self.streams[slot].overdue() == 0 || total() <= limit {
            return;
        }
        let stream = &mut self.streams[slot];
        let first_kept = (stream.oldest() + stream.stable()).div_ceil(2);
        stream.subscribers.retain(|child| child.acknowledged >= first_kept);
        while stream.oldest() < first_kept.min(stream.next - stream.needed()) {
            stream.drop_one();
        }
    }
}
