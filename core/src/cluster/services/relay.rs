//! Relays acknowledgements through other members when the direct path fails, like SWIM's indirect
//! probes.
//!
//! A *receipt* is an acknowledgement request (`QUERY`) or an acknowledgement (`ANSWER`). A node
//! sends `RELAY` to ask a *helper* to forward a receipt, and the helper forwards it as `RELAYED`.
//! Below, `source` is the node that created the receipt, and `target` is its final recipient.
//!
//! ```text
//! every gossip interval, for each target that has ignored two acknowledgement requests
//!   send RELAY(target, QUERY) to two random members
//! on RELAY(target, receipt) from source
//!   if source or target is a member, send RELAYED(source, receipt) to target
//! on RELAYED(source, QUERY) from helper
//!   if this node has the broadcast in question, send RELAY(source, ANSWER) to helper
//! on RELAYED(source, ANSWER) from helper
//!   count it as an acknowledgement from source
//! ```
//!
//! A `QUERY` names the sender of the broadcast in a field of its own. `source` cannot serve for
//! that, because a client behind NAT appears under a different address. Helpers keep no state.

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::reach::Origin;

use super::broadcast::Broadcast;
use super::map::MapService;
use crate::cluster::Message;
use crate::cluster::context::Cx;
use crate::transport::frame::{Extension, Frame, Receipt};

/// Forwards, answers or consumes a relayed receipt. If it is an acknowledgement for the protocol
/// stack, returns that message and its original sender.
pub(super) fn receive(
    cx: &mut Cx<'_>,
    broadcast: &mut Broadcast,
    map: &mut MapService,
    helper: SocketPeer,
    extension: Extension,
) -> Option<(SocketPeer, Message)> {
    let me = cx.view.id();
    let view = cx.view.neighborhood();
    let (from, receipt) = match extension {
        Extension::Relayed { from, receipt } => (from, receipt),
        Extension::Relay { to, receipt } if to == me => (helper, receipt),
        Extension::Relay { to, receipt } if view.contains(&helper) || view.contains(&to) => {
            cx.send(&[to], Frame::Extension(Extension::Relayed { from: helper, receipt }));
            return None;
        }
        _ => return None,
    };
    let receipt = match receipt {
        Receipt::Query { origin, processed, key, number } => {
            let known =
                broadcast.prover(cx.view, processed).origins().iter().find(|it| it.peer == origin);
            let &Origin { first, next, .. } = known.filter(|it| number < it.next)?;
            let first = broadcast.history.end(cx.view, origin).max(first);
            Receipt::Answer { processed, key, first, next }
        }
        Receipt::Answer { processed, key, first, next } => {
            return Some((from, broadcast.on_relayed(cx, from, processed, key, first..next)?));
        }
        Receipt::WritesAsk(ask) => map.answer_relayed(cx, from, helper, ask)?,
        Receipt::WritesAck(_) | Receipt::LeavingAck(_) => {
            map.on_receipt(cx, from, receipt);
            return None;
        }
    };
    let reply = match extension {
        Extension::Relay { .. } => Extension::Relayed { from: me, receipt },
        _ => Extension::Relay { to: from, receipt },
    };
    cx.send(&[helper], Frame::Extension(reply));
    None
}
