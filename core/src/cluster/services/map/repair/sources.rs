//! Chooses the source from which a replica fetches while it is behind.
//!
//! - Such a node is often on a slow link. Its pass does not time out while data arrives, because a new
//!   pass would fetch the same entries again.
//! - A writer may leave a whole zone behind. The members of that zone begin to fetch from other zones one
//!   after the other, so that most of them can copy from a neighbour instead.
//!
//! The cause of a lag may also be a degraded relay, which must not hold up the repair, too. A *gap*
//! suggests so: the writer's new writes arrive in time, but older ones are missing. A relay into
//! another zone leaves no gap, since it keeps its place while all its children lag.
//!
//! ```text
//! on a poll that shows a gap, or a lasting lag behind a writer of another zone
//!   if the pass is with another zone, and it is not this node's turn then
//!     switch to the next member of the zone          ▷ The node ignores the answers of that pass
//!   else if the source of the pass is late, or this node is second in its zone and finds no source then
//!     if this node is first or second in its zone, or may fetch from the writer's zone then
//!       switch to the writer, unless that is the late source
//!     else switch to the next member of the zone
//!   else compare with the next member of the zone  ▷ Random digests rarely come from the own zone
//! ```

use crate::SocketPeer;
use crate::cluster::context::Cx;
use crate::cluster::services::map::Machine;
use crate::cluster::view::NodeView;
use crate::protocols::currency::{Currency, Watermark};
use crate::protocols::map::{Dot, Request};

/// The number of the map's periods for which an answer may be on its way. A value of the maximum
/// size takes a minute at 140 kbit/s.
const LONGEST_ANSWER: u32 = 60;

/// The number of periods without an answer after which a source is late. Each switch doubles it.
const LATE: u32 = 2;

/// The most switches of the source in one lag. The slow link may be the node's own after all, and
/// each switch then wastes an answer on it.
const SWITCHES: u32 = 3;

/// The number of periods between the turns of two members of a zone.
const TURN: u32 = 10;

/// The number of periods after which the second member of a zone fetches from the writer.
/// The later members keep their turns, since they can copy from the second.
const SECOND_TURN: u32 = 4;

/// Durations are in periods of the map. All fields restart when the lag ends.
#[derive(Default)]
pub(crate) struct Sources {
    duration: u32,
    /// How long the pass has waited for its next answer.
    unanswered: u32,
    /// How often the node has turned to a member of its zone.
    asked: u32,
    /// How often the node has switched its source.
    switches: u32,
    /// The latest source that was late.
    late_source: Option<SocketPeer>,
    /// The source that the latest switch has chosen.
    substitute: Option<SocketPeer>,
    /// Whether a writer has found its direct path to this node too slow. Any source would then be late.
    is_own_link_slow: bool,
}

impl Sources {
    /// Counts a period of the map, and returns any request for its protocol.
    pub(crate) fn on_period(
        &mut self,
        cx: &Cx<'_>,
        map: &Machine,
        currency: &Currency<SocketPeer>,
    ) -> Option<Request<SocketPeer>> {
        if !currency.is_behind() && !currency.lacks_due_write() {
            let is_own_link_slow = self.is_own_link_slow && currency.was_skipped();
            *self = Self { is_own_link_slow, ..Self::default() };
            return None;
        }
        self.duration += 1;
        self.unanswered = if map.source().is_some() { self.unanswered + 1 } else { 0 };
        let recently = cx.now.saturating_sub(2 * cx.view.config.gossip_interval);
        let is_arriving = |source| {
            cx.transport.paths.is_receiving(source, recently)
                && self.may_handle(cx.view, currency, source)
        };
        let is_progressing =
            self.unanswered < LONGEST_ANSWER && map.source().is_some_and(is_arriving);
        is_progressing.then_some(Request::Progress)
    }

    /// Looks for a source after a poll of `writer`, and returns the request for that.
    pub(crate) fn on_poll(
        &mut self,
        view: &NodeView,
        map: &Machine,
        writer: SocketPeer,
        watermark: Watermark,
    ) -> Option<Request<SocketPeer>> {
        if !self.suspects_relay(view, map, writer, watermark) {
            return None;
        }
        let source = map.source();
        if source.is_some_and(|it| !self.may_fetch_from(view, it)) {
            self.unanswered = 0;
            return self.next_in_zone(view).map(Request::Switch);
        }
        if !self.is_held_up(view, source) {
            return Some(Request::Compare(self.next_in_zone(view).unwrap_or(writer)));
        }
        self.late_source = source.or(self.late_source);
        let may_ask_writer = position_in_zone(view) <= 1 || self.may_fetch_from(view, writer);
        let substitute = match may_ask_writer && source != Some(writer) {
            true => writer,
            false => self.next_in_zone(view)?,
        };
        self.substitute = Some(substitute);
        self.switches += 1;
        self.unanswered = 0;
        Some(Request::Switch(substitute))
    }

    /// Whether the replica lags behind `writer`, and a relay may be the cause.
    fn suspects_relay(
        &self,
        view: &NodeView,
        map: &Machine,
        writer: SocketPeer,
        watermark: Watermark,
    ) -> bool {
        let seen = map.replica().seen();
        if !map.is_synchronized() || seen.prefix(watermark.writer) >= watermark.due {
            return false;
        }
        let has_gap = seen.contains(Dot { writer: watermark.writer, counter: watermark.due - 1 });
        let is_remote = view.zone_of(writer) != view.zone_of(view.id());
        has_gap || is_remote && self.duration >= LATE
    }

    /// Whether the node has waited long enough for the `source` of its pass, or for any source.
    fn is_held_up(&self, view: &NodeView, source: Option<SocketPeer>) -> bool {
        let is_overdue = match source {
            Some(_) => self.unanswered >= LATE << self.switches && !self.is_own_link_slow,
            None => self.duration >= SECOND_TURN && position_in_zone(view) == 1,
        };
        is_overdue && self.switches < SWITCHES
    }

    pub(crate) fn on_skipped(&mut self, is_direct: bool) {
        self.is_own_link_slow |= is_direct;
    }

    pub(crate) fn on_answer(&mut self) {
        self.unanswered = 0;
    }

    /// Whether to handle a digest or an answer. A replica that a writer has left behind ignores those of
    /// other zones until its turn has come.
    pub(crate) fn may_handle(
        &self,
        view: &NodeView,
        currency: &Currency<SocketPeer>,
        from: SocketPeer,
    ) -> bool {
        let is_left_behind = currency.is_synchronized() && currency.lacks_due_write();
        !is_left_behind || self.may_fetch_from(view, from)
    }

    fn may_fetch_from(&self, view: &NodeView, source: SocketPeer) -> bool {
        let is_near = view.zone_of(source) == view.zone_of(view.id());
        is_near || self.substitute == Some(source) || self.duration >= TURN * position_in_zone(view)
    }

    /// Goes round the zone. Each member begins at another place, which spreads the load.
    fn next_in_zone(&mut self, view: &NodeView) -> Option<SocketPeer> {
        self.asked = self.asked.wrapping_add(1);
        let index = self.asked.wrapping_add(position_in_zone(view)) as usize;
        let members = || others_in_zone(view).filter(|id| Some(*id) != self.late_source);
        members().nth(index.checked_rem(members().count())?)
    }
}

fn others_in_zone(view: &NodeView) -> impl Iterator<Item = SocketPeer> {
    let zone = view.zone_of(view.id());
    view.neighbors().filter(move |id| view.zone_of(*id) == zone)
}

/// The number of members in this node's zone whose turn comes earlier.
fn position_in_zone(view: &NodeView) -> u32 {
    others_in_zone(view).filter(|id| *id < view.id()).count() as u32
}
