//! Reliable broadcast with delivery confirmation.
//!
//! The `streams` layer broadcasts messages, and tells the `reach` layer which messages this node
//! has. The `reach` layer exchanges acknowledgements, so that a sender learns how many members have
//! its message. The arrows below are requests and notices.
//!
//! ```text
//!                  application
//!    broadcast │  ▲ delivered,   send │  ▲ sent, has, ended,
//!              ▼  │ missed            ▼  │ refused
//!      streams: Streams ─── has ───▶ reach: Confirmer
//!              ▲                         │
//!              └─── broadcast, flush ────┘
//! ```
//!
//! Only messages that are sent through the `reach` layer are confirmed; others are broadcast
//! directly. All nodes of a cluster must run this stack, so that they answer acknowledgement
//! requests.

use bytes::Bytes;
use rumormill_contract::reach::Goal;
use rumormill_contract::{Peer, Route, stack};
use serde::{Deserialize, Serialize};

use crate::protocols::reach::{self, Confirmer, RecipientSet};
use crate::protocols::streams::{self, Streams};

stack! {
    /// Reliable broadcast, with delivery confirmation on top.
    pub struct Delivery<P> notifies Notice<P> {
        streams: Streams(Streams<P>) => route_streams,
        reach: Reach(Confirmer<P>) => route_reach,
    }
}

/// What the stack reports to the application.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Messages that arrive.
    Broadcast(streams::Notice<P>),
    /// The confirmations of this node's messages.
    Reach(reach::Notice<P>),
}

impl<P: Peer> Delivery<P> {
    /// A node that has received nothing.
    #[must_use]
    pub fn new(streams: streams::Settings, reach: reach::Settings) -> Self {
        Self { streams: Streams::new(streams).reporting(), reach: Confirmer::new(reach) }
    }
}

impl<P: Peer> Request<P> {
    /// Broadcasts a message.
    #[must_use]
    pub fn broadcast(payload: Bytes) -> Self {
        Self::Streams(streams::Request::Broadcast(payload))
    }

    /// Sends the messages that wait in a batch.
    #[must_use]
    pub fn flush() -> Self {
        Self::Streams(streams::Request::Flush)
    }

    /// Broadcasts a message, and collects acknowledgements until the delivery requirement `goal` is
    /// met or times out. `ticket` is an identifier of the caller's choice, which each notice about
    /// the message repeats.
    #[must_use]
    pub fn send(ticket: u64, payload: Bytes, recipients: RecipientSet<P>, goal: Goal) -> Self {
        Self::Reach(reach::Request::Send { ticket, payload, among: recipients, goal })
    }
}

fn route_streams<P: Peer>(notice: streams::Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        streams::Notice::Has { origin, first, next, key } => {
            Route::Layer(Request::Reach(reach::Request::Has { origin, first, next, key }))
        }
        streams::Notice::NotSent(why) => {
            Route::Layer(Request::Reach(reach::Request::NotSent(why.into())))
        }
        other => Route::Application(Notice::Broadcast(other)),
    }
}

fn route_reach<P: Peer>(notice: reach::Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        reach::Notice::Broadcast { payload, key: None } => {
            Route::Layer(Request::broadcast(payload))
        }
        reach::Notice::Broadcast { payload: message, key: Some(key) } => {
            Route::Layer(Request::Streams(streams::Request::Ask { message, key }))
        }
        reach::Notice::Flush => Route::Layer(Request::flush()),
        other => Route::Application(Notice::Reach(other)),
    }
}
