//! Keeps the queue of writes short for a member that keeps lagging.
//!
//! Such a member fetches what it lacks from other replicas. It would also fetch the writes that wait
//! for it in a long queue, so each of those writes would cross its slow link twice. It might then never
//! catch up. With a short queue, a write is either sent promptly, or left to anti-entropy.
//!
//! ```text
//! every period of the map
//!   a member is lagging once its queue has been longer than LONG for STANDING periods
//!   it stays lagging until its queue has been short for CALM periods
//!   if the lagging members stand for a minority of the recipients then
//!     drop the writes in each queue that is still longer than LONG
//!     a write skips a lagging member whose queue is longer than SHORT
//! ```
//!
//! If most recipients are lagging, the writer itself is too fast, and has to wait for them.

use alloc::collections::BTreeMap;
use core::time::Duration;

use rumormill_contract::SocketPeer;

use super::pacing::{Pacing, may_skip};
use crate::cluster::context::Cx;
use crate::transport::path::Class;

/// A replica is marked as lagging if writes take longer than this.
const LONG: Duration = Duration::from_secs(2);

/// This many periods let the congestion window of a long link grow, which shortens the wait.
const STANDING: u8 = 3;

/// The longest wait in the queue of a lagging member.
const SHORT: Duration = Duration::from_millis(500);

/// A queue of fewer bytes is short in any case. A writer that has queued more polls the members.
const FEW: usize = 32 << 10;

/// The number of periods with a short queue after which a member is no longer lagging.
const CALM: u8 = 10;

#[derive(Default)]
pub(crate) struct Shedding {
    /// The members with a long queue, each with the number of periods for which it has been long.
    standing: BTreeMap<SocketPeer, u8>,
    /// The lagging members, each with the number of periods for which its queue has been short.
    slow: BTreeMap<SocketPeer, u8>,
    is_minority: bool,
}

impl Shedding {
    pub(crate) fn on_period(&mut self, cx: &mut Cx<'_>, pacing: &Pacing) {
        let paths = &cx.transport.paths;
        let periods = |member| self.standing.get(&member).map_or(1, |it| STANDING.min(it + 1));
        self.standing = paths.delayed_by(LONG).map(|member| (member, periods(member))).collect();
        let slow = self.standing.iter().filter(|(_, periods)| **periods == STANDING);
        self.slow.extend(slow.map(|(member, _)| (*member, 0)));
        self.slow.retain(|member, calm| {
            // A queue at which writes are skipped is often a little shorter than the limit.
            let is_busy = paths.is_delayed(*member, Class::Plain, FEW / 2, SHORT / 2);
            *calm = if is_busy { 0 } else { *calm + 1 };
            *calm < CALM
        });
        self.is_minority =
            !self.slow.is_empty() && pacing.is_minority(cx, self.slow.keys().copied());
        if self.is_minority && may_skip(cx.view) {
            self.drop_long_queues(cx);
        }
    }

    fn drop_long_queues(&self, cx: &mut Cx<'_>) {
        for &member in self.slow.keys().filter(|it| self.standing.contains_key(it)) {
            let dropped = cx.transport.paths.drop_writes(cx.now, member);
            cx.transport.paths.dropped += dropped;
            cx.metrics.mechanisms.skipped_members += dropped;
        }
    }

    /// Whether a write of this class should skip the member.
    pub(crate) fn skips(&self, cx: &Cx<'_>, member: SocketPeer, class: Class) -> bool {
        self.is_minority
            && self.slow.contains_key(&member)
            && cx.transport.paths.is_delayed(member, class, FEW, SHORT)
    }
}
