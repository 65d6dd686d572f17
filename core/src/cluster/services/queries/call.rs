//! A call: a query to one member, with one result.

use alloc::format;
use alloc::string::{String, ToString};
use core::net::SocketAddr;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::queries::BUSY;

use super::{Answer, Reply};
use crate::cluster::{Member, ServiceError};

/// The error with which a leaving member refuses a query. Part of the wire format, like [`BUSY`].
pub(super) const LEAVING: &str = "the member is leaving, so its handler has not run";

/// The member that a call goes to, or that is to be forgotten. It converts from a [`Member`], an identity, an address and a string.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Callee {
    /// The process with exactly this identity. If the member restarts, calls fail as
    /// [unreachable](CallError::Unreachable).
    Id(SocketPeer),
    /// The process that has this name or address at the time of the call.
    Name(String),
}

/// Why a call to a member failed. Retrying is safe unless the handler [may have
/// run](Self::may_have_run).
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// This node has refused the call.
    #[error(transparent)]
    NotSent(#[from] ServiceError),
    /// The member is not on the list, has failed or has left.
    #[error("the member is unknown, has failed or has left, so nothing was sent")]
    Unreachable,
    /// The member has no handler of that name.
    #[error("the member has no handler of this name")]
    NoHandler,
    /// The member has too many queries in progress.
    #[error("the member is overloaded and has refused the call")]
    Busy,
    /// The member is leaving the cluster.
    #[error("the member is leaving and has refused the call")]
    Leaving,
    /// No member has served the [shard](crate::cluster::placement) within the timeout.
    ///
    /// Check the name of the placement, that at least `min_members` members serve it, and whether they warn that a
    /// shard fails to start.
    ///
    /// If this node knows the cause, `Placement::problem` returns that cause. On an `Endpoint`, call
    /// [`placement_problem`](crate::cluster::Endpoint::placement_problem).
    #[error("no member has served the shard in time, so the call has not run")]
    NoHolder,
    /// The handler has failed, or its reply could not be sent. The text comes from the network.
    #[error("the handler has failed: {0}")]
    Failed(String),
    /// The timeout has passed, or one of the two nodes has stopped meanwhile.
    #[error("the member has not replied in time, or has failed or left; the handler may have run")]
    NoReply,
}

impl CallError {
    /// Returns `false` if the handler has not run for this call, and never will.
    #[must_use]
    pub fn may_have_run(&self) -> bool {
        matches!(self, Self::Failed(_) | Self::NoReply)
    }

    /// Whether this node has refused the call for a [transient](ServiceError::is_transient) reason.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::NotSent(why) if why.is_transient())
    }
}

impl Reply {
    /// Returns the value that the member's handler answered with.
    ///
    /// # Errors
    /// If the handler failed or does not exist, or the member refused the call or did not reply.
    pub fn into_result(self) -> Result<Bytes, CallError> {
        match self.answer {
            Answer::Value(value) => Ok(value),
            Answer::Error(text) => Err(refusal(&text).unwrap_or(CallError::Failed(text))),
            Answer::NoHandler => Err(CallError::NoHandler),
            _ => Err(CallError::NoReply),
        }
    }
}

fn refusal(text: &str) -> Option<CallError> {
    match text {
        BUSY => Some(CallError::Busy),
        LEAVING => Some(CallError::Leaving),
        _ => None,
    }
}

/// Converts a handler's error into an answer.
///
/// The texts `BUSY` and `LEAVING` tell the caller that the handler never ran. A handler may return
/// one of them itself, by forwarding the error of a nested call. Such a text gets a prefix, so that
/// the caller is not misled.
pub(super) fn failure(text: String) -> Answer {
    Answer::Error(if refusal(&text).is_some() { format!("another member: {text}") } else { text })
}

impl From<SocketPeer> for Callee {
    fn from(id: SocketPeer) -> Self {
        Self::Id(id)
    }
}

impl From<&Member> for Callee {
    fn from(member: &Member) -> Self {
        Self::Id(member.id())
    }
}

impl From<SocketAddr> for Callee {
    fn from(address: SocketAddr) -> Self {
        Self::Name(address.to_string())
    }
}

impl From<String> for Callee {
    fn from(name: String) -> Self {
        Self::Name(name)
    }
}

impl From<&String> for Callee {
    fn from(name: &String) -> Self {
        Self::Name(name.clone())
    }
}

impl From<&str> for Callee {
    fn from(name: &str) -> Self {
        Self::Name(name.into())
    }
}
