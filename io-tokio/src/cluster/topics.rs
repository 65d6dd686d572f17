//! Publish/subscribe: a message goes only to the members that subscribe to its topic.
//!
//! Topics and [patterns](rumormill_contract::subject) are those of NATS. The messages of one publisher on one topic arrive once and
//! in order, or the gap is reported with its topic. A subscription also keeps that order across its topics, unless a slow
//! subscription of the same node pauses only some of these topics. No order is kept between separate subscriptions.
//!
//! ```
//! # use rumormill_tokio as rumormill;
//! use rumormill::cluster::topics::Delivery;
//! use rumormill::cluster::{Cluster, Live, MemoryNetwork};
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let network = MemoryNetwork::new(7);
//! # let cluster = Cluster::builder().network(&network).join().await?;
//! # let other = Cluster::builder().network(&network).seed(cluster.address()).join().await?;
//! let mut orders = other.subscribe("orders.*").await?;
//! let outcome = cluster.publish("orders.eu", "two pizzas").confirmed_by(Live).await?;
//! assert_eq!(outcome.into_result()?.have, 1);
//!
//! let Some(Delivery::Message { topic, payload, .. }) = orders.next().await else { panic!("it has arrived") };
//! assert!(topic == "orders.eu" && payload == "two pizzas");
//! # Ok(())
//! # }
//! ```
//!
//! # Limits
//!
//! | what | limit |
//! |---|---|
//! | a topic's name, or a pattern | 255 bytes of UTF-8, without white space, control characters or empty tokens. A wildcard must be a whole token. |
//! | subscriptions of a node | 16,384, with at most 1 MiB of patterns in all. Every member stores the patterns of all other members. |
//! | unacknowledged messages for one subscriber, the *send window* | 512 KiB, and up to 3 MiB on a long link |
//! | publishers that send at full speed to one lagging subscription | 60, or 20 if each message has 1 MiB. With more publishers, the subscription can miss messages. |
//!
//! All topics share the link to a subscriber. On a slow link, a short message can therefore wait
//! behind one send window, the [lag allowance](super::Config::lag_allowance) and one message. A
//! subscription overtakes such data, but a full link with a short queue can drop it repeatedly, so
//! that `subscribe` takes seconds.

mod publishing;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Poll, Waker, ready};

use rumormill_core::cluster::endpoint::queues::Queues;
pub use rumormill_core::cluster::topics::*;
use rumormill_protocols::protocols::topics::Deliveries;

pub use self::publishing::{ConfirmedPublish, Publish};
use super::shared::Shared;
use super::stream::impl_stream;
use super::{Cluster, Member, ServiceError};

/// The messages and gaps of the topics that match a pattern, as a [`Stream`](futures_core::Stream); see [`Cluster::subscribe`].
///
/// Dropping it unsubscribes. It ends when the node has stopped and all is read, and does not keep the node running.
#[must_use = "a subscription that is dropped ends"]
pub struct Subscription {
    shared: Arc<Shared>,
    id: SubscriptionId,
    /// The unread messages of the latest batch. The stream takes a whole batch from the node at once, so that it can
    /// yield these messages without the node's lock.
    batch: Option<Deliveries<Member>>,
    /// The value of `Shared::latest_turn` at this stream's last progress report. That value is a
    /// timestamp, which the node's event loop updates. The stream reports again only after it has
    /// changed, to avoid taking the node's lock for every message.
    reported: u64,
}

impl Cluster {
    /// Subscribes to the topics that match a pattern, such as `orders.*` or `orders.>`, including this node's messages.
    ///
    /// This waits until the node has joined, and then until each live member has acknowledged the
    /// subscription. It gives up on a member that stays silent for the [stall
    /// timeout](super::Config::stall_timeout).
    ///
    /// **Every message published after this call returns is yielded, or reported as missed.** The
    /// exception is messages from the members that were [unaware](Subscription::unaware) of the
    /// subscription at that time, until they learn of it. A publisher also reports no gap if it crashes,
    /// or leaves while this node counts as failed.
    ///
    /// Publishers of matching topics wait while 1 MiB is unread. If other subscribers keep up, a publisher first lets
    /// this subscriber fall behind by the [lag allowance](super::Config::lag_allowance).
    ///
    /// If nothing is read for the stall timeout, the publishers stop waiting. Messages beyond 32 MiB are then dropped
    /// and reported as missed. All subscriptions of the node share one
    /// [capacity](super::Config::subscription_capacity).
    ///
    /// A founder's subscription can begin before the node is ready. If the founder has only
    /// restarted, the subscription yields gaps without a topic when the node meets its former
    /// cluster. To avoid these gaps, subscribe after `join`.
    ///
    /// If a member crashes or leaves around an outage of this node, each subscription yields
    /// `Missed` without a topic. That takes up to a probe interval after the member's departure or
    /// restart, and otherwise 30 intervals after the outage. An outage is a pause, a lost majority,
    /// or two probe intervals without any reply.
    ///
    /// # Errors
    /// If the pattern is invalid, or the node has too many subscriptions, has no member list or has left.
    pub async fn subscribe(&self, pattern: &str) -> Result<Subscription, ServiceError> {
        self.subscribe_with(pattern, Overflow::Wait).await
    }

    /// Like [`subscribe`](Self::subscribe), with a choice of what happens if the reader is slow.
    ///
    /// With [`Overflow::Drop`], publishers never wait for the reader. The subscription keeps the
    /// latest 1 MiB, and reports older messages as missed. A message can thus be dropped even after
    /// it was confirmed to its publisher.
    ///
    /// # Errors
    /// As for `subscribe`.
    pub async fn subscribe_with(
        &self,
        pattern: &str,
        overflow: Overflow,
    ) -> Result<Subscription, ServiceError> {
        let id = self
            .shared
            .update(|state, now| state.endpoint.subscribe_with(now, pattern, overflow))?;
        let subscription =
            Subscription { shared: Arc::clone(&self.shared), id, batch: None, reported: 0 };
        let established = self.shared.wait(|state, _| match state.endpoint.is_established(id) {
            true => Some(Ok(())),
            false => state.is_closed().then_some(Err(ServiceError::Closed)),
        });
        established.await.map(|()| subscription)
    }
}

impl Subscription {
    /// Reports that the application is still working on what it has read. Like reading, this makes the publishers wait for
    /// another [stall timeout](super::Config::stall_timeout).
    pub fn report_progress(&self) {
        self.shared.lock().endpoint.report_subscription_progress(self.id);
    }

    /// Returns a function that sets whether the subscription's reader is reachable. The agent uses this for its HTTP
    /// clients.
    ///
    /// While the reader is unreachable, the subscription still queues messages, but does not confirm them to their
    /// publishers.
    #[doc(hidden)]
    pub fn attendance(&self) -> impl Fn(bool) + Send + use<> {
        let shared = Arc::clone(&self.shared);
        let id = self.id;
        move |is_attended| shared.lock().endpoint.set_subscription_attended(id, is_attended)
    }

    /// The members that have not acknowledged the subscription. Such a member may have failed, be
    /// cut off, or have just joined. Its publications do not reach this subscription, and are not
    /// reported as missed.
    #[must_use]
    pub fn unaware(&self) -> Vec<Member> {
        self.shared.lock().endpoint.unaware_of(self.id)
    }

    fn pop(&mut self, waker: &Waker) -> Poll<Option<Delivery>> {
        let turn = self.shared.latest_turn.load(Relaxed);
        if self.batch.is_none() {
            self.batch = ready!(self.pop_batch(waker));
        } else if self.reported != turn {
            self.report_progress();
        }
        self.reported = turn;
        Poll::Ready(Deliveries::pop(&mut self.batch))
    }

    fn pop_batch(&self, waker: &Waker) -> Poll<Option<Deliveries<Member>>> {
        let mut state = self.shared.lock();
        let was_behind = state.endpoint.is_behind(self.id);
        let batch = state.endpoint.poll_batch(self.shared.start.elapsed(), self.id);
        if was_behind && !state.endpoint.is_behind(self.id) {
            self.shared.work.notify_one();
        }
        if batch.is_none() && !state.is_closed() {
            return state.waiters.subscriptions.wait(self.id, waker);
        }
        Poll::Ready(batch)
    }
}

impl_stream!(Subscription, Delivery, "message or gap", try_next);

impl Drop for Subscription {
    fn drop(&mut self) {
        self.shared.update(|state, now| {
            state.endpoint.unsubscribe(now, self.id);
            state.waiters.subscriptions.remove(self.id);
        });
    }
}
