//! The errors of `Endpoint::broadcast` and `Endpoint::send`.

use alloc::string::String;

use rumormill_contract::reach::OutOfRange;
use rumormill_contract::rumor::PayloadTooLong;
use rumormill_protocols::protocols::reach::Refusal;

use crate::cluster::Uncertainty;

/// Why a message was not sent. No member gets it.
///
/// The text states only the fact, so a service can pass it on to its clients. The operator needs the [advice](Self::advice), too.
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SendError {
    /// The message is longer than [`MAX_MESSAGE`](crate::cluster::MAX_MESSAGE).
    #[error(transparent)]
    TooLong(#[from] PayloadTooLong),
    /// Backpressure: earlier messages are still in flight, or 1,000 confirmations are in progress.
    #[error(
        "the send buffer is full of messages that others have not acknowledged, so this one was not sent"
    )]
    Blocked,
    /// The send was blocked for the whole stall timeout, and the application read none of its
    /// waiting events during that time. Other members may in turn be blocked until this node reads.
    #[error(
        "the cluster accepts no messages while this node's events are unread, so this one was not sent"
    )]
    Deadlock,
    /// The node does not have the whole member list, so it cannot know the recipients.
    #[error(
        "the node does not reach its cluster or is still copying the member list, so it does not know the members"
    )]
    NotJoined,
    /// The member list may lack members; see [`Requirement::trust_member_list`](crate::cluster::Requirement::trust_member_list).
    #[error("{0}, so nothing was sent")]
    Uncertain(Uncertainty),
    /// The number of recipients is below the [required
    /// number](crate::cluster::Requirement::at_least) of acknowledgements.
    #[error("{needed} members must have it, but only {known} count")]
    #[non_exhaustive]
    TooFewRecipients {
        /// The number of recipients.
        known: u32,
        /// The required number.
        needed: u32,
    },
    /// No member matches the recipients.
    #[error("no member matches the recipients")]
    NoRecipients,
    /// The node runs in an [overlay](crate::cluster::Config::overlay), and so has no member list
    /// from which to select the recipients.
    #[error("a node of an overlay cannot count the members")]
    Overlay,
    /// Invalid delivery requirement.
    #[error(transparent)]
    Requirement(#[from] OutOfRange),
    /// The requirement cannot be confirmed.
    #[error(transparent)]
    Refused(Refusal),
    /// The node is leaving, or has stopped.
    #[error("the node has left the cluster")]
    Closed,
    /// An earlier run had the node's address and [epoch](crate::cluster::Warning::EpochReused).
    #[error("an earlier run of the node had the same epoch, so nothing was sent")]
    EpochReused,
}

/// What helps if the member list may be incomplete, above all if the missing members are gone for good.
fn remedy(why: &Uncertainty) -> &'static str {
    match why {
        Uncertainty::NoMajority { .. } => {
            "; if the failed members are gone for good, call `forget_failed(true)`; if a scheduler replaces \
             crashed members under new names, set `scheduler`, which implies `replace_crashed`"
        }
        Uncertainty::BelowExpectedSize { absent: 1.., .. } => {
            "; if the `absent_members` are gone for good, `forget` them"
        }
        Uncertainty::JustStarted => {
            "; if the node is meant to be alone, set an `expected_size` of 1"
        }
        _ => "",
    }
}

impl SendError {
    /// What the node's operator or programmer can do about the error.
    #[must_use]
    pub fn advice(&self) -> Option<String> {
        let advice = match self {
            Self::Blocked => "try again later",
            Self::Deadlock => "read the events independently of sending",
            Self::NotJoined => {
                "try again shortly, and if the error persists, check the node's seeds and the network"
            }
            Self::Uncertain(why) => {
                return Some(String::from("wait, or set `trust_member_list`") + remedy(why));
            }
            Self::TooFewRecipients { .. } => "wait, or require fewer",
            Self::NoRecipients => "check the tags, or the name",
            Self::Overlay => "broadcast without confirmation",
            Self::Closed => "start a new node",
            Self::EpochReused => "restart the node with a greater epoch",
            Self::TooLong(_) | Self::Requirement(_) | Self::Refused(_) => return None,
        };
        Some(advice.into())
    }

    /// Whether the same call may succeed after the node has handled a datagram or a timeout.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        use SendError::{Blocked, NotJoined, TooFewRecipients, Uncertain};
        matches!(self, Blocked | NotJoined | Uncertain(_) | TooFewRecipients { .. })
    }
}
