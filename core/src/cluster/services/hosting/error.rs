//! The errors and the warnings of hosted protocols.

use alloc::string::String;
use core::net::SocketAddr;

use rumormill_contract::Overstep;
use rumormill_contract::record::RecoveryError;
use rumormill_contract::subject::InvalidSubject;
use rumormill_contract::wire::Malformed;
use rumormill_protocols::protocols::negotiation::MAX_PROTOCOLS;

use crate::cluster::Member;

/// Why a protocol cannot be hosted, or why an operation on a hosted protocol has failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProtocolError {
    /// The protocol's name is invalid. It must follow the same rules as a topic name.
    #[error("a protocol cannot be called {0:?}: {1}")]
    InvalidName(String, InvalidSubject),
    /// Two protocols have this name.
    #[error("two protocols are called `{0}`; give each a name of its own")]
    Duplicate(String),
    /// There are more than 16 protocols.
    #[error("a node hosts at most {MAX_PROTOCOLS} protocols; combine some with `stack!`")]
    TooMany,
    /// The node is a client, or part of an overlay.
    #[error(
        "hosting needs the member list, which a client and an overlay do not have; use the low-level driver"
    )]
    NoMemberList,
    /// The node hosts no protocol of this name.
    #[error("this node hosts no protocol `{0}`; add it with the builder's `protocol`")]
    Unknown(String),
    /// The protocol was accessed with the wrong type. The field names its actual type.
    #[error("the protocol of this name is a `{0}`; ask for that type")]
    OtherType(&'static str),
    /// The node has not joined, or is waiting for the members to announce which protocols they
    /// host.
    #[error("the protocol waits for its first neighbours; try again later")]
    Starting,
    /// Backpressure: the protocol [has no room](rumormill_contract::Protocol::has_room), earlier requests have used up its quota,
    /// or it waits for its disk.
    #[error("the protocol has no capacity for the request; try again later")]
    Blocked,
    /// This number of the protocol's notices (its outputs to the application) was dropped, because
    /// they were not read in time.
    #[error("{0} notices were dropped; read them sooner")]
    Lagged(u64),
    /// The protocol has panicked with this message, and is stopped. The tokio adapter catches such
    /// panics; a bare `Endpoint` lets them propagate.
    #[error("the protocol has panicked, and stays stopped until the node restarts: {0}")]
    Panicked(String),
    /// The node is leaving, or has stopped.
    #[error("the node has left the cluster; start a new one")]
    Closed,
    /// The protocol received the call or request, but the timeout passed or the node stopped before
    /// the answer.
    #[error("the protocol has not answered in time; the operation may still take effect")]
    Unanswered,
    /// The protocol of this name is [durable](rumormill_contract::Durable), but no storage is set up for it.
    #[error(
        "the protocol `{0}` is durable; add it with `durable_protocol`, and give the node a `data_dir`, or an \
         `Endpoint` its `protocol_storage`"
    )]
    NoStorage(String),
    /// The named protocol's stored state cannot be used. The state is left unchanged on disk.
    #[error("the stored state of the protocol `{0}` {1}")]
    Recovery(String, RecoveryError),
    /// The protocol was stopped because its state cannot be stored. The field gives the reason. The
    /// last stored state is kept.
    #[error("the protocol is stopped, since its state cannot be stored: {0}")]
    Unstorable(String),
}

impl ProtocolError {
    /// Whether the same request may succeed after the node has handled a datagram, a timeout or a commit.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Starting | Self::Blocked)
    }

    /// Whether the call or request may take effect in spite of this error. The answer is
    /// conservative: it is also true if the protocol had already stopped, for example after a panic.
    #[must_use]
    pub fn may_have_run(&self) -> bool {
        matches!(self, Self::Unanswered | Self::Panicked(_) | Self::Unstorable(_))
    }
}

const POSTCARD_LIMITS: &str = "avoid the serde attributes that postcard cannot carry: `flatten`, `tag`, \
    `untagged` and `skip_serializing_if`";

/// What a [warning](crate::cluster::Warning::Protocol) says about a hosted protocol.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Problem {
    /// The protocol has panicked with this message, and is stopped.
    #[error("has panicked, and stays stopped until the node restarts: {0}")]
    Panicked(String),
    /// A handler has tried to change the protocol's neighbours, or has made more than
    /// [`MAX_REQUESTS`](rumormill_contract::MAX_REQUESTS) requests between protocol layers.
    #[error("{Overstep}")]
    Refused,
    /// An outgoing message was dropped because it is too long. The field is its length in bytes.
    #[error(
        "has sent a message of {0} bytes, which was dropped; split it into parts of up to 1 MiB"
    )]
    TooLong(usize),
    /// A message was dropped because a queue was full.
    #[error(
        "sends more than the network or the nodes can take, so messages were dropped; send less, or less often"
    )]
    OverQuota,
    /// The protocol has exceeded its quota of steps per second for a whole probe interval, so its
    /// timers and messages are delayed.
    #[error(
        "is throttled to 100,000 steps a second; look for a timer without a delay, or endless messages"
    )]
    Throttled,
    /// A message from this member was dropped because it could not be decoded.
    #[error(
        "cannot decode a message of {0}: {1}; change the version whenever the messages change, and {POSTCARD_LIMITS}"
    )]
    Undecodable(Member, Malformed),
    /// An outgoing message was dropped because [postcard cannot carry it](rumormill_contract::wire_by_serde!).
    #[error("cannot encode a message, which was dropped; {POSTCARD_LIMITS}")]
    Unencodable,
    /// The given member hosts a different version of the protocol. The second field is that
    /// version.
    #[error("has version {1} at {0}, which is therefore no neighbour; upgrade the older one")]
    OtherVersion(Member, u32),
    /// The node left before the protocol was [flushed](rumormill_contract::Protocol::is_flushed), or before its
    /// messages had arrived.
    #[error("was not flushed when the node left, so its latest requests may be lost")]
    Unflushed,
    /// A message was dropped because its destination was a [contact](rumormill_contract::Peer::to_contact): a
    /// bare address that identifies no particular process.
    #[error(
        "has sent a message to the contact {0}, which was dropped; send to a neighbour, or to the \
         sender of a message"
    )]
    Contact(SocketAddr),
    /// The disk fails with this error. The node keeps trying.
    #[error("is paused until its state can be stored: {0}")]
    StoreFailed(String),
    /// The protocol was stopped because its state cannot be stored. The field gives the reason, for
    /// example that the state is too large.
    #[error("is stopped, since its state cannot be stored: {0}")]
    Unstorable(String),
    /// The stored state has reached three quarters of [its limit](crate::cluster::Config::max_protocol_state).
    #[error(
        "stores {bytes} bytes, and will stop above {limit}; store less, or raise `max_protocol_state`"
    )]
    #[non_exhaustive]
    LargeState {
        /// The size of the state.
        bytes: u64,
        /// The limit in bytes.
        limit: u64,
    },
}
