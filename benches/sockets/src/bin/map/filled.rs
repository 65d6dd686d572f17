//! A cluster with many keys: it is idle, and then a new node joins.

use std::time::{Duration, Instant};

use anyhow::Result;
use sockets::counters::Traffic;
use tokio::time::sleep;

use crate::replica::{self, NODES, Replica};

pub const KEYS: usize = 100_000;

/// The time before the measurement, in which the traffic caused by the writes dies down.
const SETTLING: Duration = Duration::from_secs(15);

/// For how long the traffic is measured.
const IDLE: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub struct Filled {
    /// The datagrams that an idle node sends per second.
    pub datagrams: f64,
    pub bytes: f64,
    /// From the start of a new node until it has all keys.
    pub fill: Duration,
}

pub async fn measure<R: Replica>(interval: Duration) -> Result<Filled> {
    let nodes = replica::cluster::<R>(NODES, interval.into()).await?;
    for (number, node) in (0..KEYS).zip(nodes.iter().cycle()) {
        node.put(number).await?;
    }
    replica::converge(&nodes, KEYS).await?;
    sleep(SETTLING).await;

    let before = Traffic::until_now()?;
    sleep(IDLE).await;
    let after = Traffic::until_now()?;

    let start = Instant::now();
    let new = [R::start(interval.into(), Some(nodes[0].address())).await?];
    replica::converge(&new, KEYS).await?;
    let fill = start.elapsed();
    replica::verify(&new, KEYS).await?;

    let seconds = NODES as f64 * IDLE.as_secs_f64();
    Ok(Filled {
        datagrams: (after.packets - before.packets) as f64 / seconds,
        bytes: (after.bytes - before.bytes) as f64 / seconds,
        fill,
    })
}
