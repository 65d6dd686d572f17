//! Chooses the members from which a replica may fetch, and those that it asks for a digest.
//!
//! A writer may leave a whole zone behind. The members of that zone begin to fetch from other zones one
//! after the other, so that most of them can copy from a neighbour instead. Until its *turn*, a member
//! ignores the digests and answers of other zones.

use alloc::vec::Vec;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::currency::Currency;

use super::slices::Slice;
use crate::cluster::view::NodeView;

/// The number of periods between the turns of two members of a zone.
const TURN: u32 = 10;

/// The turn of a zone's second member comes early, since the first member may be the slow one.
const SECOND_TURN: u32 = 4;

/// The number of members that are asked at once to replace a source. Some may be slow or out of reach.
const SUBSTITUTES: usize = 4;

#[derive(Default)]
pub(crate) struct Sources {
    /// The number of the map's periods for which the replica has lagged.
    lagged: u32,
    /// How many members the node has asked.
    asked: usize,
}

impl Sources {
    pub(super) fn on_period(&mut self, is_lagging: bool) {
        self.lagged = if is_lagging { self.lagged + 1 } else { 0 };
    }

    /// Whether to handle a digest or an answer of `member`.
    pub(super) fn admits(
        &self,
        view: &NodeView,
        currency: &Currency<SocketPeer>,
        member: SocketPeer,
    ) -> bool {
        let is_left_behind = currency.is_synchronized() && currency.lacks_due_write();
        !is_left_behind || is_near(view, member) || self.lagged >= turn(view)
    }

    /// The next members that could replace `source`. The first copy stays in the node's zone, unless
    /// `source` is the only member there, and its slice is long over.
    pub(super) fn next_substitutes(
        &mut self,
        view: &NodeView,
        currency: &Currency<SocketPeer>,
        source: SocketPeer,
        slice: &Slice,
    ) -> Vec<SocketPeer> {
        let members =
            view.neighbors().filter(|id| *id != source && self.admits(view, currency, *id));
        let mut members = Vec::from_iter(members);
        let keeps_near_source = is_near(view, source) && !slice.is_long_over();
        let has_near_substitute = members.iter().any(|id| is_near(view, *id));
        if !currency.is_synchronized() && (keeps_near_source || has_near_substitute) {
            members.retain(|id| is_near(view, *id));
        }
        self.next(view, members, SUBSTITUTES)
    }

    /// The next member of this node's zone.
    pub(super) fn next_in_zone(&mut self, view: &NodeView) -> Option<SocketPeer> {
        let members = view.neighbors().filter(|id| is_near(view, *id));
        self.next(view, members.collect(), 1).pop()
    }

    /// Goes round the members. Each node of a zone begins at another place, which spreads the load.
    fn next(
        &mut self,
        view: &NodeView,
        mut members: Vec<SocketPeer>,
        count: usize,
    ) -> Vec<SocketPeer> {
        let first = self.asked.wrapping_add(position_in_zone(view)).checked_rem(members.len());
        members.rotate_left(first.unwrap_or(0));
        members.truncate(count);
        self.asked = self.asked.wrapping_add(count);
        members
    }
}

fn is_near(view: &NodeView, member: SocketPeer) -> bool {
    view.zone_of(member) == view.zone_of(view.id())
}

/// The number of periods after which this node may fetch from other zones.
fn turn(view: &NodeView) -> u32 {
    let position = position_in_zone(view) as u32;
    if position == 1 { SECOND_TURN } else { TURN * position }
}

/// The number of members in this node's zone whose turn comes earlier.
fn position_in_zone(view: &NodeView) -> usize {
    view.neighbors().filter(|id| is_near(view, *id) && *id < view.id()).count()
}
