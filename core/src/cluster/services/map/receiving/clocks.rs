//! Detects clock skew between members. Skew matters because a write from a fast clock wins over
//! later concurrent writes.
//!
//! ```text
//! a member becomes a suspect if:
//!     its start time, or a write received from it, lies in the future, or
//!     the time in its Request differs from the local time
//! for a new suspect, and periodically while its clock differs:
//!     send Request(sent), where sent is the local time
//! on Request(sent):
//!     send Reply(sent, theirs), where theirs is the replying node's time
//! on Reply(sent, theirs):
//!     offset := how far theirs lies outside the interval from sent to now
//!     (network delay widens the interval, so it never inflates the offset)
//! ```
//!
//! A node notices skew only if its clock is the slower one, since it then sees timestamps from the
//! future. Its request carries its own time, which prompts the other node to measure the offset
//! too. Nodes whose clocks agree send nothing.
//!
//! Requests and replies are encoded as write acknowledgements for [`NO_WRITER`].

use alloc::collections::{BTreeMap, BTreeSet};
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::map::Entry;

use crate::cluster::Warning;
use crate::cluster::context::Cx;
use crate::cluster::event::sink::WarningKey;
use crate::cluster::services::map::reading::key;
use crate::cluster::view::NodeView;
use crate::transport::frame::{Receipt, WritesAck};

/// The writer id that marks a clock message. Real ids are random 128-bit numbers.
pub(crate) const NO_WRITER: u128 = 0;

/// Clock offsets up to this value are not reported. Synchronized clocks differ by far less.
const TOLERANCE: Duration = Duration::from_secs(5);

/// The margin, in microseconds, within which a future timestamp counts as inherited from the key's
/// previous version.
///
/// A write's timestamp must exceed the timestamp of the version that it replaces. If the old
/// timestamp lies in the future, even a writer with a correct clock must choose a slightly later
/// time. Such a write is no evidence of a fast clock.
const INHERITED: u64 = 1000;

/// The length of a round, in probe intervals. Each suspect is asked for its time once per round.
const ROUND: u32 = 30;

#[derive(Default)]
pub(crate) struct Clocks {
    /// The clock offset of each member whose offset exceeds `TOLERANCE`, in milliseconds. It is
    /// positive if the member's clock is ahead.
    pub(crate) offsets: BTreeMap<SocketPeer, i64>,
    /// The writes of other nodes that were from the future when they arrived.
    pub(crate) future_writes: u64,
    /// The members that were asked in this round.
    asked: BTreeSet<SocketPeer>,
    next_round: Duration,
}

impl Clocks {
    /// Warns if an entry received from `from` has a timestamp in the future. `before` is the key's
    /// previous timestamp, or the replica's lower bound for new timestamps if that is greater.
    pub(crate) fn on_entry(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        entry: &Entry,
        before: u64,
    ) {
        let ahead = Duration::from_micros(entry.stamp()).saturating_sub(cx.view.system_time);
        if ahead > TOLERANCE && entry.stamp() > before.saturating_add(INHERITED) {
            self.future_writes += 1;
            let from = cx.view.describe(from);
            let key = key(entry).into();
            self.suspect(cx, from.id);
            cx.events.warn_about(
                cx.now,
                WarningKey::FutureWrite,
                Warning::FutureWrite { from, key, ahead },
            );
        }
    }

    pub(crate) fn on_message(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: WritesAck) {
        let WritesAck { have: sent, stored: reply, .. } = message;
        let now = time(cx.view);
        let Some(theirs) = reply else {
            send(cx, from, sent, Some(now));
            if Duration::from_millis(sent.abs_diff(now)) > TOLERANCE {
                self.suspect(cx, from);
            }
            return;
        };
        // The clock of this node may have been set back since the request.
        if !self.asked.contains(&from) || sent > now {
            return;
        }
        let offset = Duration::from_millis(theirs.abs_diff(theirs.clamp(sent, now)));
        if offset <= TOLERANCE {
            self.offsets.remove(&from);
            return;
        }
        let member = cx.view.describe(from);
        let is_ahead = theirs > now;
        let size = i64::try_from(offset.as_millis()).unwrap_or(i64::MAX);
        self.offsets.insert(from, if is_ahead { size } else { -size });
        let warning = Warning::ClockOffset { member, offset, is_ahead };
        cx.events.warn_about(cx.now, WarningKey::Clock, warning);
    }

    pub(crate) fn review(&mut self, cx: &mut Cx<'_>) {
        let view = cx.view;
        if self.next_round <= cx.now {
            self.next_round = cx.now + view.config.probe_interval() * ROUND;
            self.asked.clear();
        }
        self.offsets.retain(|id, _| view.is_live(*id));
        let mut suspects = BTreeSet::from_iter(self.offsets.keys().copied());
        let future = view.system_time + TOLERANCE;
        // Suspect the members whose start times lie in the future. A node without a member list
        // skips this, since it cannot tell which peers support the map's messages.
        if view.list().is_some() && view.summary.latest_start > future {
            suspects.extend(view.ids().filter(|id| Duration::from_millis(id.epoch().0) > future));
        }
        suspects.into_iter().for_each(|id| self.suspect(cx, id));
    }

    fn suspect(&mut self, cx: &mut Cx<'_>, id: SocketPeer) {
        let view = cx.view;
        let can_reply = id != view.id() && view.is_live(id);
        if can_reply && self.asked.insert(id) {
            send(cx, id, time(view), None);
        }
    }
}

/// The milliseconds since 1970.
fn time(view: &NodeView) -> u64 {
    view.system_time.as_millis() as u64
}

fn send(cx: &mut Cx<'_>, to: SocketPeer, sent: u64, reply: Option<u64>) {
    let message = WritesAck { writer: NO_WRITER, have: sent, stored: reply };
    cx.send_receipt(&[to], Receipt::WritesAck(message));
}
