//! The calls of a `Cluster`, for the table of calls.

use std::time::Duration;

use anyhow::{Result, ensure};
use bytes::Bytes;
use pubsub::{Call, Operation};
use rumormill::cluster::placement::{self, Options, ShardState};
use rumormill::cluster::queries::{Answer, HandlerError};
use rumormill::cluster::{All, Cluster};

const NAME: &str = "echo";

/// Ends the wait for the shards to start.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Makes the nodes serve a call, and returns that call of the first node.
pub async fn serve(nodes: &[Cluster], call: Call) -> Result<Operation> {
    for node in nodes {
        node.respond(NAME, async |query| Ok(query.payload))?;
        node.gauge(NAME).set(1.0)?;
    }
    for node in &nodes[1..] {
        prepare(node, call).await?;
    }
    if call == Call::Shard {
        await_shards(nodes).await?;
    }
    let callee = nodes[1].id();
    Ok(Operation::new(nodes[0].clone(), move |node, key, payload| async move {
        match call {
            Call::ConfirmedSend => _ = node.send(payload).await?.into_result()?,
            Call::Put => node.map().put(key, payload).await?,
            Call::ConfirmedPut => {
                node.map().put(key, payload).confirmed_by(All).await?.into_result()?;
            }
            Call::ConfirmedPublish => {
                node.publish(NAME, payload).confirmed_by(All).await?.into_result()?;
            }
            Call::Request => _ = node.call(callee, NAME, payload).await?,
            Call::Query => {
                for reply in node.query(NAME, payload).await?.all().await {
                    ensure!(matches!(reply.answer, Answer::Value(_)), "a member has not answered");
                }
            }
            Call::Stats => {
                ensure!(node.stats(NAME).await?.silent.is_empty(), "a member has not answered");
            }
            Call::Shard => _ = node.placement(NAME).call(key, payload).await?,
        }
        Ok(())
    }))
}

/// Starts what reads this call's messages at one of the other nodes.
async fn prepare(node: &Cluster, call: Call) -> Result<()> {
    match call {
        Call::ConfirmedSend => {
            let mut events = node.events();
            tokio::spawn(async move { while events.next().await.is_some() {} });
        }
        Call::ConfirmedPublish => {
            let mut subscription = node.subscribe(NAME).await?;
            tokio::spawn(async move { while subscription.next().await.is_some() {} });
        }
        Call::Shard => {
            // A cluster of two has only one server.
            let options = Options::default().min_members(1);
            node.placement(NAME).serve(options, async |_, _| Ok(Echo))?;
        }
        _ => {}
    }
    Ok(())
}

/// Waits until the first node knows all servers, and each of them holds exactly its own shards.
async fn await_shards(nodes: &[Cluster]) -> Result<()> {
    let has_settled = |node: &Cluster| {
        node.placements().pop().is_some_and(|status| {
            status.shares.len() == nodes.len() - 1
                && status.serving.is_none_or(|it| it.missing == 0 && it.misplaced == 0)
        })
    };
    let waiting = async {
        while !nodes.iter().all(has_settled) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    Ok(tokio::time::timeout(TIMEOUT, waiting).await?)
}

struct Echo;

impl ShardState for Echo {
    async fn call(&mut self, call: placement::Call) -> Result<Bytes, HandlerError> {
        Ok(call.payload)
    }

    async fn stop(&mut self) -> Result<Bytes, HandlerError> {
        Ok(Bytes::new())
    }

    async fn merge(&mut self, _: Bytes) -> Result<(), HandlerError> {
        Ok(())
    }
}
