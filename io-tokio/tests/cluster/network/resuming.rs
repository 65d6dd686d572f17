//! An application that resumes before its node's task does not take old data for fresh.

use rumormill_tokio::cluster::map::Change;
use rumormill_tokio::cluster::{Cluster, MemoryNetwork, NotReady, Stale, Uncertainty};
use tokio::time::sleep;

use crate::support::{Result, cluster, secs, until};

const PAUSED: Stale = Stale::Uncertain(Uncertainty::Resumed);

#[tokio::test(start_paused = true)]
async fn whichever_check_comes_first_reports_the_pause() -> Result {
    let network = MemoryNetwork::new(1);
    let [_a, _b, node] = cluster(&network).await?;
    let mut watch = node.map().watch("").with_freshness();
    for check in 0..4 {
        until(|| node.map().freshness().is_ok() && node.readiness().is_ok()).await;
        sleep(secs(2)).await;
        while watch.try_next().is_some() {}
        network.pause(node.address())?;
        sleep(secs(60)).await;
        network.resume(node.address())?;
        match check {
            0 => assert_eq!(node.freshness(), Err(PAUSED)),
            1 => assert_eq!(node.map().freshness(), Err(PAUSED)),
            2 => assert_eq!(node.readiness(), Err(NotReady::Paused)),
            _ => assert_eq!(watch.try_next(), Some(Change::Stale(PAUSED))),
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn frequent_checks_do_not_hide_a_short_pause_which_leaves_the_node_ready() -> Result {
    let network = MemoryNetwork::new(1);
    let [_other, node] = cluster(&network).await?;
    network.pause(node.address())?;
    until(|| node.freshness() == Err(PAUSED)).await;
    assert_eq!(node.readiness(), Ok(()));
    Ok(())
}

/// Only the system clock shows that a whole host was suspended.
#[tokio::test(start_paused = true)]
async fn a_host_that_resumes_without_a_network_is_paused_and_then_cut_off() -> Result {
    let network = MemoryNetwork::new(1);
    let [node, others @ ..] = cluster::<5>(&network).await?;
    network.partition([node.address()], others.iter().map(Cluster::address));
    network.set_clock_offset(node.address(), 60_000);
    assert_eq!(node.readiness(), Err(NotReady::Paused));
    sleep(secs(18)).await;
    assert_eq!(node.readiness(), Err(NotReady::Silence));
    Ok(())
}
