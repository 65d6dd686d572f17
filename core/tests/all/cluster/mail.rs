//! A minimal hosted protocol.

use rumormill_contract::bytes::Bytes;
use rumormill_contract::{Context, Never, Peer, Protocol};
use serde::{Deserialize, Serialize};

/// Reports each request to the applications of all neighbours.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Mail;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Letter(Bytes);

rumormill_contract::wire_by_serde!(Letter);

impl<P: Peer> Protocol<P> for Mail {
    type Message = Letter;
    type Request = Bytes;
    type Notice = Bytes;
    type Timer = Never;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, text: Bytes) {
        let neighbors = context.neighborhood().peers().to_vec();
        context.send(Letter(text), &neighbors);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, Letter(text): Letter) {
        context.notify(text);
    }
}
