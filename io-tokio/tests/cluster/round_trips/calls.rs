//! The calls that send messages. The benchmarks time the same calls on sockets.

use std::sync::Arc;

use rumormill_tokio::cluster::queries::Answer;
use rumormill_tokio::cluster::{All, Cluster, tag};
use tokio::task::JoinSet;

use super::group::{COUNTED, Group, NAME, PAYLOAD, Result};
use super::ping::Ping;

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Call {
    /// Until all members have the message.
    Broadcast,
    Send,
    SendAtLeast,
    SendProcessed,
    SendSampled,
    SendByTag,
    Put,
    PutConfirmed,
    /// Until a watch of another member has the value.
    PutWatched,
    Delete,
    MemberState,
    /// Until all subscribers have the message.
    Publish,
    PublishConfirmed,
    Subscribe,
    Request,
    Query,
    QueryByTag,
    Stats,
    Shard,
    Hosted,
}

impl Call {
    pub(crate) const ALL: [Self; 20] = [
        Self::Broadcast,
        Self::Send,
        Self::SendAtLeast,
        Self::SendProcessed,
        Self::SendSampled,
        Self::SendByTag,
        Self::Put,
        Self::PutConfirmed,
        Self::PutWatched,
        Self::Delete,
        Self::MemberState,
        Self::Publish,
        Self::PublishConfirmed,
        Self::Subscribe,
        Self::Request,
        Self::Query,
        Self::QueryByTag,
        Self::Stats,
        Self::Shard,
        Self::Hosted,
    ];

    /// Runs `callers` tasks at once. Each makes this call `times` times, one after the other.
    pub(crate) async fn repeat(self, group: &Arc<Group>, callers: u64, times: u64) -> Result {
        let mut tasks = JoinSet::new();
        for caller in 0..callers {
            let group = Arc::clone(group);
            tasks.spawn(async move {
                for _ in 0..times {
                    self.make(&group, caller).await?;
                }
                Ok(())
            });
        }
        tasks.join_all().await.into_iter().collect()
    }

    async fn make(self, group: &Group, caller: u64) -> Result {
        let node = group.caller();
        let key = || format!("caller{caller}.key");
        match self {
            Self::Broadcast => {
                node.broadcast(COUNTED).await?;
                group.arrived().await?;
            }
            Self::Send => _ = node.send(PAYLOAD).await?.into_result()?,
            Self::SendAtLeast => _ = node.send(PAYLOAD).at_least(2).await?.into_result()?,
            Self::SendProcessed => _ = node.send(PAYLOAD).processed().await?.into_result()?,
            Self::SendSampled => {
                node.send(PAYLOAD).share(0.5).error_probability(0.1).await?.into_result()?;
            }
            Self::SendByTag => {
                node.send(PAYLOAD).confirmed_by(tag("half", "true")).await?.into_result()?;
            }
            Self::Put => node.map().put(key(), PAYLOAD).await?,
            Self::PutConfirmed => {
                node.map().put(key(), PAYLOAD).confirmed_by(All).await?.into_result()?;
            }
            Self::PutWatched => {
                let cell = |node: &Cluster| node.map().value::<u64>(format!("watched/{caller}"));
                let value = cell(node).get()?.map_or(0, |value| value + 1);
                let mut watch = cell(group.callee()).watch();
                cell(node).set(&value).local().await?;
                while watch.next().await.ok_or("the node has stopped")?? != Some(value) {}
            }
            Self::Delete => node.map().delete(key()).await?,
            Self::MemberState => {
                node.member_state(NAME).set(&caller).confirmed_by(All).await?.into_result()?;
            }
            Self::Publish => {
                node.publish(NAME, COUNTED).await?;
                group.arrived().await?;
            }
            Self::PublishConfirmed => {
                node.publish(NAME, PAYLOAD).confirmed_by(All).await?.into_result()?;
            }
            Self::Subscribe => drop(node.subscribe(&key()).await?),
            Self::Request => _ = node.call(group.callee().id(), NAME, PAYLOAD).await?,
            Self::Query | Self::QueryByTag => {
                let to = if self == Self::Query { All.into() } else { tag("half", "true") };
                let replies = node.query(NAME, PAYLOAD).to(to).await?.all().await;
                assert!(replies.iter().all(|reply| reply.answer == Answer::Value(PAYLOAD)));
            }
            Self::Stats => assert_eq!(node.stats(NAME).await?.silent, []),
            Self::Shard => _ = node.placement(NAME).call(key(), PAYLOAD).await?,
            Self::Hosted => node.protocol::<Ping>(NAME)?.call(group.callee().id()).await?,
        }
        Ok(())
    }
}
