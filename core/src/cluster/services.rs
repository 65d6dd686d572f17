//! What [topics](super::topics), [queries](super::queries) and [gauges](super::gauges) have in
//! common. All three need the member list, and cause no traffic until they are used.

use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use super::gauges::Monitoring;
use super::queries::Querying;
use super::topics::Messaging;
use super::{Config, Endpoint, Member, Recipients, SendError};
use crate::protocols::gauges::Gauges;
use crate::protocols::membership::Membership;
use crate::protocols::queries::Queries;
use crate::rumor::PayloadTooLong;
use crate::subject::InvalidSubject;
use crate::{Change, SocketPeer};

/// Why a call about a topic, a query or a gauge was refused. Nothing was sent, and nothing has changed.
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
    /// The node has too many of something.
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
    #[error(
        "earlier messages or requests are still in flight, so nothing was sent; try again later"
    )]
    Blocked,
    /// A publication waits for the subscriptions of the member at this address: the first one of
    /// this node, or a confirmed one. A silent member is left out after the stall timeout.
    #[error(
        "the member at {0} has not announced its subscriptions yet, so nothing was sent; try again, or allow more time than the stall timeout"
    )]
    UnknownSubscriptions(SocketAddr),
    /// No member is known to subscribe to the topic, or none of those that count.
    #[error("no member subscribes to the topic, so nothing was sent")]
    NoSubscribers,
    /// The members that count are not known, or too few, for the same reason as with a message.
    #[error(transparent)]
    Members(#[from] SendError),
    /// The node has no seeds and is alone, so it may be a restarted member that the others have yet to
    /// find. This ends after six probe intervals.
    #[error(
        "the node has just started alone, and members of an earlier run may still find it; wait, or set an expected size of 1"
    )]
    JustStarted,
    /// The members do not answer a node that is [not on their lists](super::NotReady::Unlisted).
    #[error(
        "the other members do not reach this node at its advertised address, so nothing was sent; check that address"
    )]
    Unlisted,
    /// A publication was required to be [processed](super::Requirement::processed).
    #[error(
        "a subscriber confirms that it has a message, not that it has processed it; use a query"
    )]
    Processed,
    /// A node of an overlay has no member list.
    #[error("topics, queries and statistics need the member list, which an overlay does not have")]
    Overlay,
    /// A client is on no member list, so the members would not answer it.
    #[error("a client has no topics, queries or statistics; use a member")]
    Client,
    /// The node is leaving, or has stopped.
    #[error("the node has left the cluster; start a new one")]
    Closed,
}

impl ServiceError {
    /// Whether the same call may succeed after the node has handled a datagram or a timeout.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Members(why) => why.is_transient(),
            _ => matches!(self, Self::Blocked | Self::UnknownSubscriptions(_) | Self::JustStarted),
        }
    }
}

pub(super) struct Services {
    pub(super) topics: Messaging,
    pub(super) queries: Querying,
    pub(super) gauges: Monitoring,
}

impl Services {
    pub(super) fn new(config: &Config) -> Self {
        let topics = Messaging::new(config);
        Self { topics, queries: Querying::new(config), gauges: Monitoring::new(config) }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        let deadlines = [self.topics.deadline(), self.queries.deadline(), self.gauges.deadline()];
        deadlines.into_iter().flatten().min()
    }
}

impl Endpoint {
    /// Whether a service can be used at all.
    pub(super) fn admit_service(&mut self, now: Duration) -> Result<(), ServiceError> {
        self.view.advance(now);
        match () {
            () if self.standing().is_leaving() => Err(ServiceError::Closed),
            () if self.view.config.overlay.is_some() => Err(ServiceError::Overlay),
            () if self.view.config.client => Err(ServiceError::Client),
            () => Ok(()),
        }
    }

    /// Whether the node knows its members, as far as it can.
    pub(super) fn check_joined(&self) -> Result<(), ServiceError> {
        match () {
            () if self.standing().is_unjoined() => Err(SendError::NotJoined.into()),
            () if self.standing().machine.awaits_former_members() => Err(ServiceError::JustStarted),
            () => Ok(()),
        }
    }

    /// Whether the members serve this node. One that has yet to join may still be listed.
    pub(super) fn check_listed(&self) -> Result<(), ServiceError> {
        let is_unlisted = self.view.list().is_some_and(Membership::is_unlisted);
        if is_unlisted && !self.standing().is_unjoined() {
            Err(ServiceError::Unlisted)
        } else {
            Ok(())
        }
    }

    /// The members that a query or a collection addresses.
    pub(super) fn addressees(&self, to: &Recipients) -> Result<Vec<Member>, ServiceError> {
        self.check_joined()?;
        self.check_listed()?;
        let members: Vec<_> = to.among(&self.members()).cloned().collect();
        if members.is_empty() { Err(SendError::NoRecipients.into()) } else { Ok(members) }
    }

    /// Only members are served, so that the state for others is bounded. They repeat their requests.
    pub(super) fn serves(&self, peer: SocketPeer) -> bool {
        self.view.list().is_some() && self.view.get(peer).is_some()
    }

    pub(super) fn handle_service_timeouts(&mut self) {
        self.handle_topic_timeouts();
        self.expire_queries(self.view.now);
        self.fire_timers::<Queries<SocketPeer>>();
        self.fire_timers::<Gauges<SocketPeer>>();
    }

    /// The state of a member may have changed.
    pub(super) fn update_services(&mut self, id: SocketPeer) {
        self.update_link(id);
        if !self.view.is_live(id) {
            self.announce_change::<Queries<SocketPeer>>(Change::Down(id));
        }
    }

    pub(super) fn review_services(&mut self) {
        self.review_links();
        self.review_askers();
    }

    /// The node stops.
    pub(super) fn end_services(&mut self) {
        self.end_publications(Duration::MAX);
        self.expire_queries(Duration::MAX);
    }
}
