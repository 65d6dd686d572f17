//! Streams the messages of a topic subscription to a client of the control socket or of HTTP.

use std::iter;

use rumormill_tokio::cluster::ServiceError;
use rumormill_tokio::cluster::topics::{Overflow, Subscription};

use super::Service;
use super::presence::Presence;
use super::stream::{BATCH, Framing, Source, concatenate};
use crate::protocol::line;
use crate::protocol::topics::{Delivery, Subscribe};

/// The stream of a subscription: `subscribed`, then messages and gaps, and `end` when the node has
/// stopped.
pub(crate) struct Deliveries {
    /// `None` once the subscription has ended.
    subscription: Option<Subscription>,
    next: Option<Delivery>,
    framing: Framing,
}

impl Service {
    /// Waits until the subscription is established.
    pub(crate) async fn subscribe(
        &self,
        request: &Subscribe,
        framing: Framing,
    ) -> Result<Deliveries, ServiceError> {
        let overflow = if request.drop_oldest { Overflow::Drop } else { Overflow::Wait };
        let subscription = self.cluster.subscribe_with(&request.pattern, overflow).await?;
        let unaware = subscription.unaware().iter().map(Into::into).collect();
        let next = Some(Delivery::Subscribed { unaware, stale: self.staleness() });
        Ok(Deliveries { subscription: Some(subscription), next, framing })
    }
}

impl Deliveries {
    /// Lets the subscription confirm publications only while its client is reachable. Messages are
    /// queued in any case, so that a client that returns has missed nothing.
    pub(crate) fn confirm_while(&self, presence: Presence) {
        if let Some(subscription) = &self.subscription {
            tokio::spawn(presence.follow(subscription.attendance()));
        }
    }
}

impl Source for Deliveries {
    async fn ready(&mut self) {
        while self.next.is_none()
            && let Some(subscription) = &mut self.subscription
        {
            match subscription.next().await {
                Some(delivery) => self.next = Delivery::of(delivery),
                None => {
                    self.next = Some(Delivery::End);
                    self.subscription = None;
                }
            }
        }
    }

    fn batch(&mut self) -> Option<String> {
        let Self { subscription, next, framing } = self;
        let waiting = iter::from_fn(|| subscription.as_mut()?.try_next()).filter_map(Delivery::of);
        let deliveries = iter::once(next.take()?).chain(waiting);
        concatenate(deliveries.map(|delivery| framing.frame(&line(&delivery))), BATCH)
    }
}
