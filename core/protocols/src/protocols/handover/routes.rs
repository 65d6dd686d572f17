//! Routes the handover around a broken link, through a third member: the *relay*.
//!
//! The handover moves shards between members, the *participants*. Below, `p` and `q` are
//! participants, and the *driver* is the code that runs this state machine.
//!
//! ```text
//! when the driver reports that the route to q has failed: draw another route to q
//! send each request to q on the current route: directly, or as (TO q, request) to the relay
//! on (TO q, message) from p: send(FROM p, message) to q
//! on (FROM p, message) from a relay: handle the message as p's, and reply through that relay
//! ```
//!
//! A relay keeps no state, and never holds or acknowledges a shard. To the two ends, a relay is
//! part of the network: it can only lose, delay or reorder their messages, which the handover
//! tolerates anyway. So a shard never ends up on two nodes because a relay crashes, or because a
//! working link is reported as failed. Other participants see no difference, and need not support
//! relays.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

use super::{Cx, Envelope, Leg, Message};

/// The relay of each participant that this node does not reach directly.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Routes<P: Peer>(BTreeMap<P, P>);

impl<P: Peer> Routes<P> {
    pub(super) fn direct() -> Self {
        Self(BTreeMap::new())
    }

    pub(super) fn relay(&self, to: P) -> Option<P> {
        self.0.get(&to).copied()
    }

    pub(super) fn retain(&mut self, participants: &[P]) {
        self.0.retain(|to, _| participants.contains(to));
    }

    /// Replaces the failed route to `to` with a random other route. If a relay has failed, the
    /// direct link is a candidate again, since it may have recovered.
    pub(super) fn change(&mut self, context: &mut Cx<'_, P>, to: P, relays: &[P]) {
        let failed = self.0.remove(&to).unwrap_or(to);
        let hops = Vec::from_iter(relays.iter().copied().chain([to]).filter(|it| *it != failed));
        if let Some(relay) = context.choose(&hops, 1).pop().filter(|it| *it != to) {
            self.0.insert(to, relay);
        }
    }

    pub(super) fn send(&self, context: &mut Cx<'_, P>, request: Message, to: P) {
        send_through(context, self.relay(to), request, to);
    }
}

/// Sends a message through a relay, or directly if there is none.
pub(super) fn send_through<P: Peer>(
    context: &mut Cx<'_, P>,
    relay: Option<P>,
    message: Message,
    to: P,
) {
    match relay {
        Some(relay) => context.send(Envelope { leg: Leg::To(to), message }, &[relay]),
        None => context.send(message.into(), &[to]),
    }
}
