//! Why [topics](super::topics), [queries](super::queries) and [gauges](super::gauges) refuse a call. All
//! three need the member list.

use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;

use rumormill_contract::rumor::PayloadTooLong;
use rumormill_contract::subject::InvalidSubject;
use rumormill_protocols::protocols::membership::Membership;

use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::{Member, Recipients, SendError};

/// Why a call about a topic, a query or a gauge was refused. Nothing was sent, and nothing has changed.
///
/// The text of a refused publication or query states only the fact, so a service can pass it on to its clients. The
/// operator needs the [advice](Self::advice), too.
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServiceError {
    /// The topic, the pattern or the name is invalid.
    #[error(transparent)]
    InvalidName(#[from] InvalidSubject),
    /// The payload is longer than 1 MiB.
    #[error(transparent)]
    TooLong(#[from] PayloadTooLong),
    /// A gauge cannot have this value.
    #[error("a gauge cannot be {0:?}; give a finite number from -1e20 to 1e20")]
    InvalidValue(f64),
    /// The node has reached a limit, such as the maximum number of gauges.
    #[error("a node can have at most {limit} {what}; end or remove some")]
    #[non_exhaustive]
    TooMany {
        /// What is limited.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// Backpressure: subscribers have not taken earlier messages, or too many operations are in
    /// progress.
    #[error("earlier messages or requests are still in flight, so nothing was sent")]
    Blocked,
    /// The member at this address has not announced its subscriptions yet. The node waits for these
    /// announcements before its first publication, and before each confirmed publication. It stops
    /// waiting for a silent member after the stall timeout.
    #[error("the member at {0} has not announced its subscriptions yet, so nothing was sent")]
    UnknownSubscriptions(SocketAddr),
    /// No member, or none of the selected recipients, is known to subscribe to the topic.
    #[error("no member subscribes to the topic, so nothing was sent")]
    NoSubscribers,
    /// The recipients are unknown or too few. The reasons are the same as for a confirmed
    /// broadcast.
    #[error(transparent)]
    Members(#[from] SendError),
    /// The node has just started without seeds, and is alone. It may be a restarted member of a
    /// running cluster, so it waits six probe intervals for that cluster to find it.
    #[error("the node has just started alone, and members of an earlier run may still find it")]
    JustStarted,
    /// This node is [not on the other members' lists](crate::cluster::NotReady::Unlisted), so they
    /// would not answer it.
    #[error(
        "the other members do not reach this node at its advertised address, so nothing was sent"
    )]
    Unlisted,
    /// The requirement asks subscribers to confirm that they have
    /// [processed](crate::cluster::Requirement::processed) a publication. Topics do not support
    /// that.
    #[error(
        "a subscriber confirms that it has a message, not that it has processed it; use a query"
    )]
    Processed,
    /// The node runs in an [overlay](crate::cluster::Config::overlay), and so has no member list.
    #[error("this service needs the member list, which an overlay does not have")]
    Overlay,
    /// A client is on no member list, so the members would not answer it.
    #[error("a client has no topics, queries or statistics")]
    Client,
    /// The node is leaving, or has stopped.
    #[error("the node has left the cluster")]
    Closed,
    /// The recipient was selected by name, and two processes have that name. The node is checking
    /// whether the older process still runs, which takes at most eight probe intervals.
    #[error("two processes have this name, and the older may have crashed, so nothing was sent")]
    AmbiguousName,
}

impl ServiceError {
    /// What the node's operator or programmer can do about the error.
    #[must_use]
    pub fn advice(&self) -> Option<String> {
        let advice = match self {
            Self::Members(why) => return why.advice(),
            Self::Closed => return SendError::Closed.advice(),
            Self::Blocked => "try again later",
            Self::UnknownSubscriptions(_) => "try again, or allow more time than the stall timeout",
            Self::JustStarted => "wait, or set an expected size of 1",
            Self::Unlisted => "check that address",
            Self::Client => "use a member",
            Self::AmbiguousName => "try again, or give an address",
            _ => return None,
        };
        Some(advice.into())
    }

    /// Whether the same call may succeed after the node has handled a datagram or a timeout.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Members(why) => why.is_transient(),
            _ => matches!(
                self,
                Self::Blocked
                    | Self::UnknownSubscriptions(_)
                    | Self::JustStarted
                    | Self::AmbiguousName
            ),
        }
    }
}

/// Whether a service can be used at all.
pub(super) fn check_usable(lifecycle: LifecycleView<'_>) -> Result<(), ServiceError> {
    match () {
        () if lifecycle.is_leaving() => Err(ServiceError::Closed),
        () if lifecycle.view.is_overlay() => Err(ServiceError::Overlay),
        () if lifecycle.view.config.client => Err(ServiceError::Client),
        () => Ok(()),
    }
}

/// Checks that the members are not known to take this node's messages for those of an earlier run.
pub(super) fn check_epoch(lifecycle: LifecycleView<'_>) -> Result<(), SendError> {
    if lifecycle.view.is_epoch_reused { Err(SendError::EpochReused) } else { Ok(()) }
}

/// Checks that the node has joined. Also fails shortly after a lone start, while members from an
/// earlier run may still find the node.
pub(super) fn check_joined(lifecycle: LifecycleView<'_>) -> Result<(), ServiceError> {
    match () {
        () if lifecycle.is_unjoined() => Err(SendError::NotJoined.into()),
        () if lifecycle.machine.awaits_former_members() => Err(ServiceError::JustStarted),
        () => Ok(()),
    }
}

/// Checks that the other members list this node, since they ignore it otherwise. A node that is
/// still joining passes, because it may yet be listed.
pub(super) fn check_listed(lifecycle: LifecycleView<'_>) -> Result<(), ServiceError> {
    let is_unlisted = lifecycle.view.list().is_some_and(Membership::is_unlisted);
    if is_unlisted && !lifecycle.is_unjoined() { Err(ServiceError::Unlisted) } else { Ok(()) }
}

/// Whether the node can expect answers from its members.
pub(super) fn check_askable(lifecycle: LifecycleView<'_>) -> Result<(), ServiceError> {
    // A leaving node normally sends no queries. However, it keeps serving its shards until they
    // have moved to other members, and the shards' handlers may need to make calls.
    if !(lifecycle.view.runs_shards && lifecycle.machine.leaving.is_flushing()) {
        check_usable(lifecycle)?;
    }
    check_epoch(lifecycle)?;
    check_joined(lifecycle)?;
    check_listed(lifecycle)
}

/// Selects the members to ask in a query, or in a collection of gauge statistics.
pub(super) fn addressees(
    lifecycle: LifecycleView<'_>,
    to: &Recipients,
) -> Result<Vec<Member>, ServiceError> {
    check_askable(lifecycle)?;
    let members: Vec<_> = to.matching(lifecycle, &lifecycle.view.members()).cloned().collect();
    if to.is_one_member() && lifecycle.is_ambiguous(&members) {
        return Err(ServiceError::AmbiguousName);
    }
    if members.is_empty() { Err(SendError::NoRecipients.into()) } else { Ok(members) }
}
