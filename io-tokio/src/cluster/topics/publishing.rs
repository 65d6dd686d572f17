//! The futures that `Cluster::publish` returns. A publication waits while there is backpressure, and
//! can also wait until the subscribers confirm it.

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::topics::Overflow;
use rumormill_core::cluster::{Outcome, Recipients, Requirement, ServiceError};
use tokio::task::coop;

use crate::cluster::Cluster;
use crate::cluster::lines::Line;
use crate::cluster::requirement::requirement_setters;
use crate::cluster::shared::Shared;
use crate::cluster::waiters::{BoxFuture, unreported};

/// A message for a topic; see [`Cluster::publish`]. Await it for the number of members that subscribe.
///
/// If the result is an error, or the future is dropped before it completes, nothing was sent.
#[derive(Debug)]
#[must_use = "nothing is published unless this is awaited"]
pub struct Publish {
    cluster: Cluster,
    topic: String,
    payload: Bytes,
    overflow: Overflow,
}

/// A message for a topic with a delivery requirement. Await it for the outcome, which means the
/// same as for a [broadcast](Cluster::send).
///
/// The recipients are the known subscribers. If this node has not learned a member's subscriptions
/// yet, that member is a recipient, too. A recipient counts as confirmed once the message is in its
/// subscription queues.
///
/// An error means that nothing was sent. Without a subscriber, the error is
/// [`ServiceError::NoSubscribers`].
///
/// A subscriber that has been declared failed still counts, unless the recipients are the live
/// members. A member that unsubscribes while the message is in flight does not acknowledge it, so
/// the outcome can be `Missed`. A confirmation says nothing about earlier messages for other
/// subscriptions.
///
/// After a member has joined, the call first waits for that member's subscriptions, for at most the
/// stall timeout. With a shorter timeout, the call can fail, and its error names the member.
#[derive(Debug)]
#[must_use = "nothing is published unless this is awaited"]
pub struct ConfirmedPublish {
    publish: Publish,
    requirement: Requirement,
}

impl Cluster {
    /// Sends a message of up to 1 MiB to the members that subscribe to a topic, such as
    /// `orders.eu`. Without a subscriber, the message is dropped.
    ///
    /// This waits while the network or a reader is slower than the publisher, or a subscriber lags
    /// by more than its [allowance](crate::cluster::Config::lag_allowance). Before its first
    /// message, a node also waits until it has joined the cluster and learned the subscriptions of
    /// the live members.
    ///
    /// The publisher skips a subscriber that has been declared failed, or has not answered for the
    /// [stall timeout](crate::cluster::Config::stall_timeout). When the subscriber returns, it
    /// learns how many messages it has missed. With the default settings, an outage of up to 3.5 s
    /// loses nothing. If either node has a memory limit, that holds only for an outage of up to
    /// 2 s.
    ///
    /// Messages that this node still buffers when it crashes are lost without a reported gap.
    pub fn publish(&self, topic: impl Into<String>, payload: impl Into<Bytes>) -> Publish {
        Publish {
            cluster: self.clone(),
            topic: topic.into(),
            payload: payload.into(),
            overflow: Overflow::Wait,
        }
    }
}

impl Publish {
    /// With [`Overflow::Drop`], the publisher never waits for a subscriber. A subscriber that lags
    /// by more than its allowance misses the message.
    pub fn overflow(self, overflow: Overflow) -> Self {
        Self { overflow, ..self }
    }

    /// Waits until the subscribers among these members have the message, for ten seconds by
    /// default.
    pub fn confirmed_by(self, recipients: impl Into<Recipients>) -> ConfirmedPublish {
        self.require(recipients.into().into())
    }

    /// Waits until this requirement is met. Its `error_probability` has no effect, since all
    /// recipients are counted. Setting `processed` causes an error.
    pub fn require(self, requirement: Requirement) -> ConfirmedPublish {
        ConfirmedPublish { publish: self, requirement }
    }
}

impl ConfirmedPublish {
    requirement_setters! {
        recipients: "subscribers",
        trusted_even_if: "the list",
    }

    /// Waits until the message is sent, and returns the future of its outcome. The agent uses this
    /// to count the failed members at the time of sending. Each call makes a new request.
    #[doc(hidden)]
    pub async fn start(&self) -> Result<impl Future<Output = Outcome<SocketPeer>>, ServiceError> {
        let Self { publish: Publish { cluster, topic, payload, overflow }, requirement } = self;
        let line = |untimed| Line::ConfirmedPublications(topic.clone(), *overflow, untimed);
        let publishing = cluster.shared.confirm(
            Some(Line::of(line, requirement)),
            requirement.clone(),
            ServiceError::is_transient,
            |state, now, requirement| {
                let id = state.endpoint.publish_confirmed_with(
                    now,
                    topic,
                    payload.clone(),
                    requirement,
                    *overflow,
                )?;
                Ok(state.waiters.publications.add(id))
            },
        );
        let outcome = publishing.await?;
        Ok(async { outcome.await.unwrap_or(unreported()) })
    }
}

impl IntoFuture for Publish {
    type Output = Result<u32, ServiceError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            // A loop of publications must not starve the node's task on a single-threaded runtime.
            coop::consume_budget().await;
            let Self { cluster, topic, payload, overflow } = self;
            let mut place = None;
            loop {
                let unblocked = match try_publish(&cluster.shared, &topic, &payload, overflow) {
                    Ok(members) => return Ok(members),
                    Err(Some(unblocked)) => unblocked,
                    Err(None) => break,
                };
                if place.is_none() {
                    let line = Line::Publications(topic.clone(), overflow);
                    let entering = Box::pin(cluster.shared.lock().waiters.lines.enter(line));
                    place = Some(entering.await);
                }
                unblocked.await;
            }
            let publishing =
                cluster.shared.retry(None, ServiceError::is_transient, |state, now| {
                    state.endpoint.publish_with(now, &topic, payload.clone(), overflow)
                });
            // The box keeps the future small for the messages that need no retry.
            Box::pin(publishing).await.inspect_err(|error| cluster.shared.advise(error))
        })
    }
}

/// Publishes without waiting. If the topic has no capacity, the error holds a future that completes
/// when capacity is available. Any other failure gives `Err(None)`, and the caller falls back to
/// the general retry loop.
fn try_publish(
    shared: &Shared,
    topic: &str,
    payload: &Bytes,
    overflow: Overflow,
) -> Result<u32, Option<impl Future<Output = ()> + Send + use<>>> {
    let mut state = shared.lock();
    if let Some(members) = state.endpoint.append_to_batch(topic, payload, overflow) {
        shared.cork.count_message();
        return Ok(members);
    }
    let result =
        state.endpoint.publish_with(shared.start.elapsed(), topic, payload.clone(), overflow);
    let Ok(members) = result else {
        let is_blocked = result == Err(ServiceError::Blocked) && state.endpoint.is_blocked(topic);
        return Err(is_blocked.then(|| state.waiters.add_publisher(topic)));
    };
    drop(state);
    shared.work.notify_one();
    Ok(members)
}

/// If the future is dropped, the message may have been sent.
impl IntoFuture for ConfirmedPublish {
    type Output = Result<Outcome<SocketPeer>, ServiceError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let outcome = self.start().await?;
            Ok(outcome.await)
        })
    }
}
