//! Adapts anti-entropy while this node's replica lags behind a writer.
//!
//! - A lagging node is often on a slow link. Its pass does not time out while data arrives, because
//!   a new pass would fetch the same entries again.
//! - A whole zone may lag behind a slow link. Its members begin to fetch from other zones one after
//!   the other, so that most of them can copy from a neighbour instead.
//! - The missing writes may be lost together with their writer. The node stops waiting for such
//!   writes if it reaches its cluster, but finds no complete replica.

use super::Machine;
use crate::SocketPeer;
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;
use crate::protocols::map::{Message, Request};

/// The number of the map's periods for which an answer may be on its way. A value of the maximum
/// size takes a minute at 140 kbit/s.
const LONGEST_ANSWER: u32 = 60;

/// The number of periods between the turns of two members of a zone.
const TURN: u32 = 10;

/// The number of periods after which a complete replica would have been found. A node exchanges
/// about two digests in each period.
const SEARCH: u32 = 10;

/// The counts are in periods of the map, and restart when the lag ends.
#[derive(Default)]
pub(super) struct Lagging {
    duration: u32,
    /// How long the pass has waited for its next answer.
    unanswered: u32,
    /// How long the node has not heard of a complete replica.
    searched: u32,
}

impl Lagging {
    /// Counts a period of the map, and returns the requests for its protocol.
    pub(super) fn on_period(
        &mut self,
        cx: &Cx<'_>,
        map: &Machine,
    ) -> [Option<Request<SocketPeer>>; 2] {
        if !map.is_lagging() {
            *self = Self::default();
            return [None, None];
        }
        let is_searching =
            map.is_synchronized() && !map.has_complete_source() && cx.lifecycle.freshness().is_ok();
        self.duration += 1;
        self.searched = if is_searching { self.searched + 1 } else { 0 };
        self.unanswered = if map.source().is_some() { self.unanswered + 1 } else { 0 };
        let recently = cx.now.saturating_sub(2 * cx.view.config.gossip_interval);
        let is_arriving = |source| {
            cx.transport.paths.is_receiving(source, recently)
                && self.may_fetch_from(cx.view, source)
        };
        let is_progressing =
            self.unanswered < LONGEST_ANSWER && map.source().is_some_and(is_arriving);
        [
            is_progressing.then_some(Request::Progress),
            (self.searched > SEARCH).then_some(Request::Synchronized),
        ]
    }

    /// Notes a message that arrives while the replica lags, and returns whether to handle it.
    pub(super) fn admit(
        &mut self,
        view: &NodeView,
        from: SocketPeer,
        message: &Message<SocketPeer>,
    ) -> bool {
        match message {
            Message::Digest(digest) if digest.is_synchronized() => self.searched = 0,
            Message::Answer(_) => self.unanswered = 0,
            Message::Digest(_) => {}
            _ => return true,
        }
        self.may_fetch_from(view, from)
    }

    fn may_fetch_from(&self, view: &NodeView, source: SocketPeer) -> bool {
        let zone = view.zone_of(view.id());
        let earlier = view.neighbors().filter(|id| *id < view.id() && view.zone_of(*id) == zone);
        view.zone_of(source) == zone || self.duration >= TURN * earlier.count() as u32
    }
}
