//! Publishes messages to topics for clients of the control socket and of HTTP.

use std::time::Duration;

use rumormill_contract::subject::Subject;
use rumormill_tokio::cluster::topics::{self, Overflow};
use rumormill_tokio::cluster::{NotReady, SendError};
use tokio::time::timeout;

use super::{Result, Service};
use crate::protocol::advice::{advise_caller, advise_sender};
use crate::protocol::confirmation::Confirmation;
use crate::protocol::topics::{Publish, Published};

/// How long an unconfirmed publication waits for the node to join. Waiting for backpressure has no
/// time limit.
const JOIN_TIMEOUT: Duration = Duration::from_secs(8);

impl Service {
    /// Publishes the messages in order. Nothing is published unless the topic and all payloads are
    /// valid.
    pub(crate) async fn publish(&self, request: Publish) -> Result<Published> {
        let topic = Subject::new(&request.topic)?;
        let messages = request.messages.into_iter().map(|mut payload| {
            let wanted = payload.wanted.take();
            payload.message().map(|message| (message, wanted))
        });
        let overflow = if request.skip_lagging { Overflow::Drop } else { Overflow::Wait };
        let mut published = Published::default();
        for (message, wanted) in messages.collect::<Result<Vec<_>, _>>()? {
            let earlier = if published.messages > 0 { "; earlier messages were sent" } else { "" };
            let publish = self.cluster.publish(topic.as_str(), message).overflow(overflow);
            let next = self.publish_one(publish, wanted).await;
            published.extend(next.map_err(|error| format!("{error}{earlier}"))?);
            // The node may recover while a later message waits.
            published.stale = published.stale.or_else(|| self.staleness());
        }
        Ok(Published { stale: self.staleness().or(published.stale), ..published })
    }

    async fn publish_one(
        &self,
        publish: topics::Publish,
        wanted: Option<Confirmation>,
    ) -> Result<Published> {
        let (subscribers, confirmations) = match wanted {
            Some(wanted) => {
                let proof = wanted.publish(&self.cluster, publish).await?;
                (proof.of, vec![proof])
            }
            None => {
                self.join().await?;
                (publish.await.map_err(advise_caller)?, Vec::new())
            }
        };
        Ok(Published {
            messages: 1,
            subscribers,
            dropped: (subscribers == 0).into(),
            confirmations,
            stale: None,
        })
    }

    /// Waits for a node that is still joining, since it does not know the subscribers yet.
    async fn join(&self) -> Result<()> {
        use NotReady::{
            Founding, Joining, Mismatch, NoSeedAddress, SeedElsewhere, SeedLeadsBack, SeedNotJoined,
        };
        if let Err(
            Founding | Joining | Mismatch(..) | NoSeedAddress | SeedNotJoined | SeedLeadsBack(_)
            | SeedElsewhere(_),
        ) = self.cluster.readiness()
        {
            timeout(JOIN_TIMEOUT, self.cluster.ready_without_map())
                .await
                .map_err(|_| advise_sender(SendError::NotJoined))??;
        }
        Ok(())
    }
}
