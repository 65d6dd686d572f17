//! Detects members that do not answer the *handover* protocol, which moves shards between the
//! *participants* of a placement. If the route to such a participant has failed, asks for a new
//! route.
//!
//! A *route* is either the direct link, or leads through a *relay*: a third member that forwards
//! the messages. A shard's state travels in *chunks*.
//!
//! Silence alone does not show that a direct link has failed. The link may be slow, or the
//! participant may ignore requests until its member list has caught up. In both cases the transport
//! still gets acknowledgements, so a direct link counts as failed only if these stop too. With a
//! relay, this node sees no acknowledgements for the second hop, so it must rely on silence alone.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::handover::{Handover, Message, Request};

use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;
use crate::cluster::{Member, MemberState};

/// How long to wait for a reply before it counts as overdue. The handover repeats an unanswered
/// request at least twice in this time.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Replaces `TIMEOUT` for a relay that has already delivered a reply. Changing the route sends the
/// chunks in flight again, so a slow route must get enough time to carry a whole chunk. That takes
/// 10 s at 52 kbit/s.
const PROVEN_TIMEOUT: Duration = Duration::from_secs(10);

/// The participants from which the handover awaits a reply.
#[derive(Default)]
pub(super) struct Silence(BTreeMap<SocketPeer, Awaited>);

struct Awaited {
    /// The time of the latest reply, or else the beginning of the wait.
    since: Duration,
    /// When the current route was chosen.
    routed_at: Duration,
}

impl Silence {
    pub(super) fn on_message(&mut self, now: Duration, from: SocketPeer, message: &Message) {
        let Some(it) = self.0.get_mut(&from) else { return };
        match message {
            Message::Want(_) | Message::Got(_) | Message::Lack(_) | Message::Checked(..) => {
                it.since = now
            }
            Message::Give(_) | Message::Offer(_) | Message::Poll(_) | Message::Check { .. } => {}
        }
    }

    /// The participant whose reply has been overdue for the longest time.
    pub(super) fn longest(&self, view: &NodeView) -> Option<Member> {
        let (heard_at, id) = self.0.iter().map(|(id, it)| (it.since, id)).min()?;
        (heard_at + TIMEOUT <= view.now).then(|| view.describe(*id))
    }

    /// Returns the requests that replace the failed routes.
    pub(super) fn review(
        &mut self,
        cx: &Cx<'_>,
        machine: &Handover<SocketPeer>,
    ) -> Vec<Request<SocketPeer>> {
        let awaited = machine.awaited();
        let mut requests = Vec::new();
        self.0.retain(|id, _| awaited.contains(id));
        for to in awaited {
            let new = Awaited { since: cx.now, routed_at: cx.now };
            let it = self.0.entry(to).or_insert(new);
            if it.has_route_failed(cx, to, machine.relay(to)) {
                it.routed_at = cx.now;
                requests.push(Request::Reroute { to, relays: relays(cx.view, to) });
            }
        }
        requests
    }
}

impl Awaited {
    fn has_route_failed(&self, cx: &Cx<'_>, to: SocketPeer, relay: Option<SocketPeer>) -> bool {
        let acknowledged_at = cx.transport.paths.acknowledged_at(relay.unwrap_or(to));
        let is_first_link_up = acknowledged_at.is_some_and(|at| cx.now < at + TIMEOUT);
        let timeout = match relay {
            None if is_first_link_up => return false,
            Some(_) if is_first_link_up && self.since > self.routed_at => PROVEN_TIMEOUT,
            _ => TIMEOUT,
        };
        self.since.max(self.routed_at) + timeout <= cx.now
    }
}

/// The members that can relay to a participant. There are none if the participant may have a memory
/// limit.
fn relays(view: &NodeView, to: SocketPeer) -> Vec<SocketPeer> {
    if !view.get(to).is_some_and(|it| it.is_live() && it.relays()) {
        return Vec::new();
    }
    let others = view.neighbors().filter(|id| *id != to).filter_map(|id| view.get(id));
    others.filter(|it| it.state() == MemberState::Alive && it.relays()).map(Member::id).collect()
}
