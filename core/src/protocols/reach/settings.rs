//! The settings, messages, requests and notices of proofs of delivery.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::protocols::streams::NotSent;
use crate::reach::{Goal, Millionths, Outcome, Reach};
use crate::rumor::PayloadTooLong;
use crate::{Peer, Ticks, wire_by_serde};

/// The settings of a process.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The time between two looks at the followed messages. Questions leave only then.
    pub tick: Ticks,
    /// The least time between two questions to the same member.
    pub period: Ticks,
    /// How many questions leave in a tick on average. If more members are asked, their questions
    /// are spread over several ticks, so that the answers do not come all at once. So are the answers
    /// to a question that came with a message.
    pub at_once: u16,
    /// The most members that are asked about a message.
    pub asked: u32,
    /// The most messages that are followed.
    pub messages: u32,
    /// The most other processes whose messages and questions are remembered; as many as the broadcast
    /// layer has streams.
    pub origins: u16,
    /// The share of the asked members that stays silent, although it is asked repeatedly. A sample
    /// is large enough to allow for it.
    pub silence: Millionths,
    /// How many values each half of the key can have: `u32::MAX`, or few in a world to explore.
    pub keys: u32,
}

impl Settings {
    /// Usual settings, with so much time between two questions to the same member. Up to ten thousand
    /// members are asked, and as many messages followed.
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

    /// Over how many ticks the questions to so many members are spread, or their answers.
    #[must_use]
    pub fn ticks(&self, members: usize) -> u32 {
        members.div_ceil(usize::from(self.at_once).max(1)) as u32
    }

    /// For how long no further question is sent after one that came with a message.
    #[must_use]
    pub fn pause(&self, members: usize) -> Ticks {
        self.period.max(Ticks(self.tick.0.saturating_mul(self.ticks(members))))
    }
}

/// The messages between processes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// The sender wants to know when the receiver has this message of it.
    Ask {
        /// What the answer must contain.
        key: u64,
        /// The number of the message.
        number: u64,
    },
    /// The sender has the receiver's messages from `first` to before `next`.
    Have {
        /// The key of the question.
        key: u64,
        /// The number of the first message.
        first: u64,
        /// The number after the last message.
        next: u64,
    },
}

wire_by_serde!(Message);

/// The members of which a share is wanted. They are those at the time of the request: members that
/// have crashed unnoticed count, and later ones do not.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Among<P: Peer> {
    /// This process and its view. Use it where the view holds all members.
    Members,
    /// These members, for example those with a certain tag.
    These(Vec<P>),
    /// A group of this size, of which the view is a random sample. It can show up to nine tenths.
    Sample(u32),
}

/// The requests of the application, and those of the broadcast layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Sends a message to the whole group, and follows it.
    Send {
        /// Repeated in each notice about the message.
        ticket: u64,
        /// The content.
        payload: Bytes,
        /// The audience.
        among: Among<P>,
        /// What is wanted.
        goal: Goal,
    },
    /// From the broadcast layer: this process has the messages of `origin` from `first` to before
    /// `next`. For a message of this process it comes in the step of [`Notice::Broadcast`].
    Has {
        /// The process that sent them.
        origin: P,
        /// The number of the first message.
        first: u64,
        /// The number after the last message.
        next: u64,
        /// The key that came with them, if they ask for an answer.
        key: Option<u64>,
    },
    /// From the broadcast layer: it did not take a message.
    NotSent(Refusal),
    /// Sets [`Settings::silence`].
    Silence(Millionths),
}

/// What is reported to the application, and to the broadcast layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// To the broadcast layer: send this message to the whole group.
    Broadcast {
        /// The message.
        payload: Bytes,
        /// To be sent along, and reported where the message arrives: it asks for an answer.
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
        /// Its number among the messages of this process.
        number: u64,
        /// What is known at first. Each [`Notice::Has`] is to be [added](Reach::add).
        reach: Reach<P>,
    },
    /// An asked member has the message. This may come after the outcome.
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
    /// The broadcast layer did not take a message of another layer.
    NotSent(Refusal),
}

/// Why a message was not sent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// Too few members can be asked.
    #[error(
        "this cannot be proven with the members that can be asked; a share of {} with a doubt of {} can",
        f64::from(nearest.share), f64::from(nearest.doubt)
    )]
    Infeasible {
        /// The greatest share that can be proven with the same doubt, or with 0.1 % if no doubt was
        /// allowed.
        nearest: Goal,
    },
    /// There are no recipients, or the node cannot vouch for its member list.
    #[error(
        "there are no recipients, or the member list is uncertain: the node has not joined, has just started \
         alone, or sees no majority; wait, or name the recipients with `Among::These`"
    )]
    NoAudience,
    /// It is too long.
    #[error(transparent)]
    TooLong(PayloadTooLong),
    /// Earlier messages are still being sent or followed.
    #[error("there is no room for another message yet; send it again later")]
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
