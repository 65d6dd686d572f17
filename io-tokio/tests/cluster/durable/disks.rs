//! A durable protocol on simulated disks that are slow, fail, and lose power.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use rumormill_tokio::cluster::hosting::ProtocolHandle;
use rumormill_tokio::cluster::testing::{FaultKind, FaultTest};
use rumormill_tokio::cluster::{Cluster, MemoryNetwork};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::host;
use super::ledger::{Ledger, Op};
use crate::support::{Result, millis, node, secs};

async fn with_disk_latency(latency: Duration) -> Result<(Cluster, ProtocolHandle<Ledger>)> {
    let network = MemoryNetwork::new(1);
    network.simulate_disks();
    let (node, ledger) = host(node(&network).data_dir("data")).await?;
    network.set_disk_latency(node.address(), latency);
    Ok((node, ledger))
}

#[tokio::test(start_paused = true)]
async fn callers_share_commits() -> Result {
    let (_node, ledger) = with_disk_latency(millis(10)).await?;
    for (callers, most_commits) in [(1, 1), (64, 2)] {
        let start = Instant::now();
        let calls = JoinSet::from_iter((0..callers).map(|_| ledger.call(Op::Add(1)).into_future()));
        assert!(calls.join_all().await.iter().all(|it| it.is_ok()));
        assert!((millis(10)..=millis(10 * most_commits)).contains(&start.elapsed()));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_read_of_stored_state_needs_no_commit() -> Result {
    let (_node, ledger) = with_disk_latency(Duration::MAX).await?;
    assert_eq!(ledger.call(Op::Add(0)).await, Ok(0));
    assert!(ledger.call(Op::Add(1)).await.is_err());
    Ok(())
}

/// The seeded bug is an application that trusts `read`, which also shows state that is not stored yet.
#[tokio::test(start_paused = true)]
async fn random_crashes_lose_unstored_state_but_no_answered_call() {
    for trusts_read in [false, true] {
        let promised = Arc::new(AtomicU64::new(0));
        let test = FaultTest::new(1, move |node, _| {
            let promised = Arc::clone(&promised);
            let node = node.data_dir("data").durable_protocol("ledger", 1, Ledger::<1>::default());
            async move {
                let node = node.join().await?;
                let ledger = node.protocol::<Ledger>("ledger")?;
                assert!(ledger.read(|it| it.total) >= promised.load(Relaxed), "a total was lost");
                node.spawn(async move {
                    loop {
                        let answer = ledger.call(Op::Add(1)).timeout(millis(50)).await.unwrap_or(0);
                        let total = if trusts_read { ledger.read(|it| it.total) } else { answer };
                        promised.fetch_max(total, Relaxed);
                        sleep(millis(100)).await;
                    }
                });
                Ok(node)
            }
        });
        let test = test.nodes(1).faults([FaultKind::Crash]);
        match test.run(async |cluster| cluster.inject_faults(secs(200)).await).await {
            Ok(counts) => assert!(!trusts_read && counts[&FaultKind::Crash] > 5),
            Err(failure) => assert!(trusts_read && failure.cause.contains("was lost"), "{failure}"),
        }
    }
}
