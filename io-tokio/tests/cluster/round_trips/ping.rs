//! A hosted protocol whose call takes one round trip.

use rumormill_contract::{CallId, Callable, Context, Protocol, SocketPeer};
use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Ping;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    Ping(CallId),
    Pong(CallId),
}

rumormill_contract::wire_by_serde!(Message);

impl Protocol<SocketPeer> for Ping {
    type Message = Message;
    type Timer = ();
    type Request = (CallId, SocketPeer);
    type Notice = CallId;

    fn on_request(
        &mut self,
        context: &mut Context<'_, SocketPeer, Self>,
        (call, to): Self::Request,
    ) {
        context.send(Message::Ping(call), &[to]);
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, SocketPeer, Self>,
        from: SocketPeer,
        message: Message,
    ) {
        match message {
            Message::Ping(call) => context.send(Message::Pong(call), &[from]),
            Message::Pong(call) => context.notify(call),
        }
    }
}

impl Callable<SocketPeer> for Ping {
    type Operation = SocketPeer;
    type Answer = ();

    fn request(call: CallId, to: SocketPeer) -> Self::Request {
        (call, to)
    }

    fn answer(call: &CallId) -> Option<(CallId, ())> {
        Some((*call, ()))
    }
}
