//! Drives the [replacement](rumormill_protocols::protocols::replacement) protocol. Every member answers a joiner, but
//! only a joiner with [`replace_crashed`](crate::cluster::Config::replace_crashed) asks.

use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::protocols::membership::{self, Kind, Notice, State};
use rumormill_protocols::protocols::replacement::{
    Arrival, Forget, Message, Replacement, Request, Settings,
};

use super::WINDOW;
use crate::cluster::context::Cx;
use crate::cluster::services::machine::ServiceMachine;
use crate::cluster::view::{MemberChange, NodeView};
use crate::cluster::{Member, MemberState};
use crate::transport::frame::{Extension, Frame};

/// A crash is detected within this many probe intervals, even by a lone survivor.
const TIMEOUT: u8 = 120;

/// The announcement of a forgotten member arrives within this many probe intervals. A later one comes
/// from an operator.
const COLLISION: u8 = 3;

pub(crate) struct Replacer {
    pub(super) protocol: ServiceMachine<Replacement<SocketPeer>>,
}

impl Replacer {
    pub(super) fn new(seed: u64) -> Self {
        let machine =
            Replacement::new(Settings { timeout: TIMEOUT, collision: COLLISION, window: WINDOW });
        Self { protocol: ServiceMachine::new(machine, send, seed) }
    }

    /// Begins to seek a member to replace, unless this node has restarted under a listed name.
    pub(super) fn seek(&mut self, cx: &mut Cx<'_>) {
        let config = &cx.view.config;
        if !config.replaces_crashed() || cx.view.list().is_none() {
            return;
        }
        let mut others = cx.view.members();
        others.retain(|it| it.id != cx.view.id());
        if config.name.is_empty() || others.iter().all(|it| it.name() != config.name) {
            let counted = cx.lifecycle.counted(&others).map(Member::id).collect();
            self.request(cx, Request::Joined(counted));
        }
    }

    /// Call this once in each probe interval.
    pub(crate) fn review(&mut self, cx: &mut Cx<'_>) {
        let is_current = !cx.lifecycle.has_resumed() && !cx.lifecycle.is_leaving();
        if self.protocol.machine.is_seeking() && is_current {
            let members = cx.view.members();
            let failed = cx.lifecycle.counted(&members).filter(|it| !it.is_live());
            let failed = failed.map(Member::id).collect();
            let majority = cx.lifecycle.count(&members).majority();
            self.request(cx, Request::Review { failed, majority });
        }
    }

    pub(crate) fn on_message(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: Message) {
        if cx.view.serves(from) {
            self.protocol.step(cx, Event::Message { from, message });
        }
    }

    /// Looks for forgotten members in a message for the member list. Only the node that forgets a
    /// member announces it with incarnation 0.
    pub(crate) fn on_list_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        message: &membership::Message<SocketPeer>,
    ) {
        if message.kind != Kind::News {
            return;
        }
        let me = cx.view.id();
        // Nodes can start in the same millisecond. Any order of such nodes will do.
        let by_older = (from.epoch(), from) < (me.epoch(), me);
        let departures = message.records.iter().filter(|it| it.state == State::Left);
        for record in departures.filter(|it| it.incarnation == 0) {
            self.request(cx, Request::Forgotten { member: record.peer, by_older });
        }
    }

    /// Notes how a new member has arrived. A node that is still joining copies members whose arrival
    /// it has not seen.
    pub(super) fn note_arrival(&mut self, cx: &mut Cx<'_>, change: &MemberChange) {
        if matches!(change.notice, Some(Notice::Joined(_)))
            && cx.lifecycle.machine.joining.is_done()
        {
            self.request(cx, Request::Arrived(change.id, arrival_of(cx.view, change)));
        }
    }

    /// The member that this node has decided to replace, and that the caller must forget.
    pub(crate) fn poll_replaced(&mut self, view: &NodeView) -> Option<Member> {
        self.protocol.host.poll_notice().map(|Forget(id)| view.describe(id))
    }

    pub(super) fn request(&mut self, cx: &mut Cx<'_>, request: Request<SocketPeer>) {
        self.protocol.step(cx, Event::Request(request));
    }
}

fn arrival_of(view: &NodeView, change: &MemberChange) -> Arrival {
    let Some(earlier) = change.before.as_ref().filter(|it| it.id != change.id) else {
        return Arrival::Newcomer;
    };
    let new = view.describe(change.id);
    // The new member's name may not have arrived yet.
    let may_be_restart = new.name().is_empty() || new.name() == earlier.name();
    let has_counted = earlier.state != MemberState::Left;
    if has_counted || may_be_restart { Arrival::Successor } else { Arrival::Newcomer }
}

fn send(cx: &mut Cx<'_>, to: &[SocketPeer], message: Message) {
    cx.send(to, Frame::Extension(Extension::Replacement(message)));
}
