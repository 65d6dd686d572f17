//! The settings, messages, requests and notices of delivery confirmation.
//!
//! A node sends a message through the broadcast layer below, asks members to acknowledge it, and
//! *tracks* the message while it counts their acknowledgements. The first request may be
//! piggybacked on the message itself. A node's *view* is the set of other members that it knows.

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::reach::{Goal, Millionths, Outcome, Reach};
use rumormill_contract::rumor::PayloadTooLong;
use rumormill_contract::{Peer, Ticks, wire_by_serde};
use serde::{Deserialize, Serialize};

use crate::protocols::streams::NotSent;

/// The settings of delivery confirmation.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The timer granularity. A request waits at most this long behind an earlier one.
    pub tick: Ticks,
    /// The time after which an unanswered request is first repeated.
    pub period: Ticks,
    /// The average number of requests per tick. If more members are asked, the requests are spread
    /// over several ticks to avoid a burst of acknowledgements. Members likewise spread out their
    /// acknowledgements of a piggybacked request.
    pub at_once: u16,
    /// The maximum number of members that are asked about a message.
    pub asked: u32,
    /// The maximum number of tracked messages.
    pub messages: u32,
    /// The maximum number of senders (*origins*) whose messages and requests this node remembers.
    /// This number should equal the broadcast layer's limit, `streams::Settings::streams`.
    pub origins: u16,
    /// The share of the asked members that is expected to stay silent despite retries. Samples are
    /// sized to tolerate it.
    pub silence: Millionths,
    /// Limits the random token that acknowledgements must echo. The token consists of two 32-bit
    /// numbers, each drawn from `0..keys`. Normally `u32::MAX`; small for model checking.
    pub keys: u32,
}

impl Settings {
    /// The default settings, which repeat an unanswered request after `period`. Up to 10,000
    /// members are asked, and as many messages tracked.
    #[must_use]
    pub fn asking_every(period: Ticks) -> Self {
        Self {
            tick: Ticks((period.0 / 20).max(1)),
            period,
            at_once: 64,
            asked: 10_000,
            messages: 10_000,
            origins: 1000,
            silence: Millionths(10_000),
            keys: u32::MAX,
        }
    }

    /// The number of ticks over which the requests to `members` members, or their acknowledgements,
    /// are spread.
    #[must_use]
    pub fn ticks(&self, members: usize) -> u32 {
        members.div_ceil(usize::from(self.at_once).max(1)) as u32
    }

    /// The delay between a piggybacked request and the first separate one.
    #[must_use]
    pub fn pause(&self, members: usize) -> Ticks {
        self.period.max(Ticks(self.tick.0.saturating_mul(self.ticks(members))))
    }
}

/// The messages between nodes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// An acknowledgement request: asks the receiver to reply once it has this message of the
    /// sender.
    Ask {
        /// The token that the acknowledgement must echo.
        key: u64,
        /// The sequence number of the message.
        number: u64,
    },
    /// A cumulative acknowledgement of the receiver's messages `first..next`.
    Have {
        /// The token of the request.
        key: u64,
        /// The number of the first message.
        first: u64,
        /// The number after the last message.
        next: u64,
    },
}

wire_by_serde!(Message);

/// The recipients to which a delivery requirement applies.
///
/// They are fixed at the time of the request: members that have crashed unnoticed count, and those
/// that join later do not.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias = "recipients")]
pub enum RecipientSet<P: Peer> {
    /// This node and its view. Use it where the view holds all members.
    Members,
    /// These members, for example those with a certain tag.
    These(Vec<P>),
    /// A cluster of this size, of which the view is a random sample. At most 90 % can be confirmed.
    Sample(u32),
}

/// The requests of the application, and those of the broadcast layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Broadcasts a message to the whole cluster, and tracks its acknowledgements.
    Send {
        /// The caller's identifier, repeated in each notice about the message.
        ticket: u64,
        /// The content.
        payload: Bytes,
        /// The recipients.
        among: RecipientSet<P>,
        /// The delivery requirement.
        goal: Goal,
    },
    /// From the broadcast layer: this node has the messages `first..next` of `origin`.
    ///
    /// If `origin` is this node, the request means that the broadcast layer has accepted a
    /// [`Notice::Broadcast`]. That response must come before the node handles its next event.
    Has {
        /// The node that sent them.
        origin: P,
        /// The number of the first message.
        first: u64,
        /// The number after the last message.
        next: u64,
        /// The token that was piggybacked on them, if they request an acknowledgement.
        key: Option<u64>,
    },
    /// From the broadcast layer: it rejected a message.
    NotSent(Refusal),
    /// Sets [`Settings::silence`].
    Silence(Millionths),
}

/// What is reported to the application, and to the broadcast layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// To the broadcast layer: send this message to the whole cluster.
    Broadcast {
        /// The message.
        payload: Bytes,
        /// A token to piggyback on the message and report at each receiver. It requests an
        /// acknowledgement.
        key: Option<u64>,
    },
    /// The message was not sent.
    Refused {
        /// The ticket of the request.
        ticket: u64,
        /// The reason.
        why: Refusal,
    },
    /// The message was sent.
    Sent {
        /// The ticket of the request.
        ticket: u64,
        /// The message's sequence number among this node's messages.
        number: u64,
        /// The initial lower bound on the number of members that have the message.
        /// [Add](Reach::add) the member of each later [`Notice::Has`] to it.
        reach: Reach<P>,
    },
    /// A member has acknowledged the message. This may come after the outcome.
    Has {
        /// The ticket of the request.
        ticket: u64,
        /// The member.
        member: P,
    },
    /// The outcome. Each message that was sent has one.
    Ended {
        /// The ticket of the request.
        ticket: u64,
        /// The outcome.
        outcome: Outcome<P>,
    },
    /// The broadcast layer rejected a message that was given to it directly, without a request for
    /// confirmation.
    NotSent(Refusal),
    /// To the broadcast layer: members are being asked about the messages that it is still batching.
    Flush,
}

/// Why a message was not sent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The requirement cannot be confirmed, because too few members can be asked.
    #[error(
        "too few members can be asked to confirm this delivery requirement; the nearest feasible \
         one is a share of {} with an error probability of {}",
        f64::from(nearest.share), f64::from(nearest.doubt)
    )]
    Infeasible {
        /// The nearest feasible requirement, with the largest share that can be confirmed. It keeps
        /// the requested error probability, except that 0 becomes 0.1 %.
        nearest: Goal,
    },
    /// There are no recipients, or the member list is uncertain.
    #[error(
        "there are no recipients, or the member list is uncertain: the node has not joined, has just started \
         alone, or sees no majority; wait, or name the recipients with `RecipientSet::These`"
    )]
    NoAudience,
    /// The payload is too long.
    #[error(transparent)]
    TooLong(PayloadTooLong),
    /// Backpressure: earlier messages are still being sent or tracked.
    #[error("too many messages are in flight; send it again later")]
    NoRoom,
}

impl From<NotSent> for Refusal {
    fn from(why: NotSent) -> Self {
        match why {
            NotSent::TooLong(too_long) => Self::TooLong(too_long),
            NotSent::NoRoom => Self::NoRoom,
        }
    }
}
