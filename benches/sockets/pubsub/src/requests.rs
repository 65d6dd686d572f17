//! Tasks of one node send requests of 64 bytes to another, each after the reply to its previous one.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::{Caller, Group, SETTLING};

pub(crate) async fn measure<G: Group>(
    nodes: usize,
    callers: usize,
    duration: Duration,
) -> Result<f64> {
    let (group, mut all) = (G::start(nodes).await?, Vec::new());
    group.respond().await?;
    for _ in 0..callers {
        all.push(group.caller().await?);
    }
    let rate = rate(all, duration).await?;
    group.close().await?;
    Ok(rate)
}

/// Runs each caller in a task, and returns their calls a second.
pub(crate) async fn rate(all: Vec<impl Caller>, duration: Duration) -> Result<f64> {
    sleep(SETTLING).await;
    let start = Instant::now();
    let tasks = JoinSet::from_iter(all.into_iter().map(|it| call_until(it, start + duration)));
    let replies: u32 = tasks.join_all().await.into_iter().sum::<Result<_>>()?;
    Ok(f64::from(replies) / start.elapsed().as_secs_f64())
}

async fn call_until(caller: impl Caller, end: Instant) -> Result<u32> {
    let (payload, mut replies) = (Bytes::from(vec![0; 64]), 0);
    while Instant::now() < end {
        ensure!(caller.call(payload.clone()).await? == payload.len(), "a reply is damaged");
        replies += 1;
    }
    Ok(replies)
}
