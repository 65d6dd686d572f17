//! The errors of `Endpoint::broadcast` and `Endpoint::send`.

use rumormill_contract::reach::OutOfRange;
use rumormill_contract::rumor::PayloadTooLong;
use rumormill_protocols::protocols::reach::Refusal;

use crate::cluster::Uncertainty;

/// Why a message was not sent. No member gets it.
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SendError {
    /// The message is longer than [`MAX_MESSAGE`](crate::cluster::MAX_MESSAGE).
    #[error(transparent)]
    TooLong(#[from] PayloadTooLong),
    /// Backpressure: earlier messages are still in flight, or 1,000 confirmations are in progress.
    #[error(
        "the send buffer is full of messages that others have not acknowledged, so this one was not sent; try again later"
    )]
    Blocked,
    /// The send was blocked for the whole stall timeout, and the application read none of its
    /// waiting events during that time. Other members may in turn be blocked until this node reads.
    #[error(
        "the cluster accepts no messages while this node's events are unread, so this one was not sent; \
         read the events independently of sending"
    )]
    Deadlock,
    /// The node does not have the whole member list, so it cannot know the recipients.
    #[error(
        "the node does not reach its cluster or is still copying the member list, so it does not know the members; try again shortly, and if the error persists, check the node's seeds and the network"
    )]
    NotJoined,
    /// The member list may lack members; see [`Requirement::trust_member_list`](crate::cluster::Requirement::trust_member_list).
    #[error("{0}, so the message was not sent; wait, or send with `trust_member_list`{advice}", advice = advice(.0))]
    Uncertain(Uncertainty),
    /// The number of recipients is below the [required
    /// number](crate::cluster::Requirement::at_least) of acknowledgements.
    #[error(
        "{needed} members must have the message, but only {known} count; wait, or require fewer"
    )]
    #[non_exhaustive]
    TooFewRecipients {
        /// The number of recipients.
        known: u32,
        /// The required number.
        needed: u32,
    },
    /// No member matches the recipients.
    #[error("no member matches the recipients; check the tags, or the name")]
    NoRecipients,
    /// The node runs in an [overlay](crate::cluster::Config::overlay), and so has no member list
    /// from which to select the recipients.
    #[error("a node of an overlay cannot count the members; broadcast without confirmation")]
    Overlay,
    /// Invalid delivery requirement.
    #[error(transparent)]
    Requirement(#[from] OutOfRange),
    /// The requirement cannot be confirmed.
    #[error(transparent)]
    Refused(Refusal),
    /// The node is leaving, or has stopped.
    #[error("the node has left the cluster; start a new one")]
    Closed,
    /// An earlier run had the node's address and [epoch](crate::cluster::Warning::EpochReused).
    #[error(
        "an earlier run of the node had the same epoch, so nothing was sent; restart it with a greater one"
    )]
    EpochReused,
}

/// What helps if the missing members are gone for good.
fn advice(why: &Uncertainty) -> &'static str {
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
    /// Whether the same call may succeed after the node has handled a datagram or a timeout.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        use SendError::{Blocked, NotJoined, TooFewRecipients, Uncertain};
        matches!(self, Blocked | NotJoined | Uncertain(_) | TooFewRecipients { .. })
    }
}
