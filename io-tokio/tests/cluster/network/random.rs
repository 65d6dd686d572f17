//! Random faults from a seed.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use rumormill_tokio::cluster::queries::CallError;
use rumormill_tokio::cluster::testing::{Error, FaultKind, FaultTest, TestCluster};
use rumormill_tokio::cluster::{Cluster, ClusterBuilder, Event, Outcome};
use tokio::time::{Instant, sleep};

use crate::support::{Result, millis, secs, until};

pub(super) async fn start(
    node: ClusterBuilder,
    index: usize,
) -> std::result::Result<Cluster, Error> {
    Ok(node.data_dir(index.to_string()).join().await?)
}

/// Whether all three nodes run with right clocks, and promptly store a write from each.
async fn is_healthy(cluster: &TestCluster<Cluster>) -> bool {
    let mut healthy = 0;
    for node in cluster.nodes() {
        let write = node.map().put("key", vec![0; 5000]).stored();
        let outcome = tokio::time::timeout(millis(40), write).await;
        if matches!(outcome, Ok(Ok(Outcome::Met(reach))) if reach.have == 3) {
            healthy += usize::from(node.metrics().clock_offsets.is_empty());
        }
    }
    healthy == 3
}

#[tokio::test(start_paused = true)]
async fn each_kind_of_fault_takes_effect_is_counted_and_heals() -> Result {
    for &kind in FaultKind::ALL {
        let test = FaultTest::new(1, start).faults([kind]).run(async |cluster| {
            let before = cluster.nodes()[0].id();
            sleep(secs(10)).await;
            assert!(is_healthy(cluster).await, "before {kind:?}");
            let faults = tokio::spawn(cluster.inject_faults(secs(60)));
            while is_healthy(cluster).await {
                assert!(!faults.is_finished(), "{kind:?} has no effect");
                sleep(secs(1)).await;
            }
            let counts = faults.await??;
            assert!(counts.len() == 1 && counts[&kind] >= 3, "{counts:?}");
            let after = cluster.nodes()[0].id();
            let moves = matches!(kind, FaultKind::Move | FaultKind::Replace);
            let restarts =
                matches!(kind, FaultKind::Crash | FaultKind::Restart | FaultKind::UncertainCommit);
            assert_eq!(after != before, moves || restarts, "{kind:?}");
            assert_eq!(after.address() != before.address(), moves, "{kind:?}");
            sleep(secs(60)).await;
            assert!(is_healthy(cluster).await, "after {kind:?}");
            Ok(())
        });
        test.await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_client_does_not_bridge_a_partition_even_if_it_starts_meanwhile() -> Result {
    for is_late in [false, true] {
        let test = FaultTest::new(1, start).nodes(2).faults([FaultKind::Partition]);
        let running = test.run(async |cluster| {
            let node = &cluster.nodes()[0];
            let is_split =
                || node.members().iter().any(|it| it.name() == "node-1" && !it.is_live());
            drop(cluster.inject_faults(secs(300)));
            until(|| !is_late || is_split()).await;
            let client = cluster.builder().start().await?;
            until(is_split).await;
            sleep(millis(100)).await;
            let reaches = async |name| {
                client.call(name, "absent", "").timeout(millis(100)).await
                    == Err(CallError::NoHandler)
            };
            assert!(!(reaches("node-0").await && reaches("node-1").await));
            Ok(())
        });
        running.await?;
    }
    Ok(())
}

/// The fault counts and the traffic of a run in which all nodes write.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn run(seed: u64) -> Result<(BTreeMap<FaultKind, u32>, Vec<u64>)> {
    let test = FaultTest::new(seed, |builder, index| async move {
        let node = start(builder, index).await?;
        let map = node.map();
        node.spawn(async move {
            loop {
                let _may_fail = map.put("key", index.to_string()).stored().await;
                sleep(secs(1)).await;
            }
        });
        Ok(node)
    });
    let running = test.nodes(4).run(async |cluster| {
        let begun = Instant::now();
        let counts = cluster.inject_faults(secs(60)).await?;
        assert!(begun.elapsed() >= secs(60) && cluster.nodes().len() == 4);
        let sent = |node: &Cluster| cluster.network().bytes_sent(node.address());
        Ok((counts, cluster.nodes().iter().map(sent).collect()))
    });
    Ok(running.await?)
}

#[test]
fn each_seed_repeats_its_run_and_uses_only_some_kinds() -> Result {
    let mut used = BTreeSet::new();
    for seed in 0..4 {
        let first = run(seed)?;
        assert_eq!(first, run(seed)?);
        assert!(first.0.len() < FaultKind::ALL.len());
        used.insert(Vec::from_iter(first.0.into_keys()));
    }
    assert_eq!(used.len(), 4, "{used:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn every_failure_is_reported_with_its_seed_and_its_schedule() {
    for cause in ["an error", "a panic", "in a task", "time limit of 60s"] {
        let test = FaultTest::new(7, start).faults([FaultKind::Pause]).time_limit(secs(60));
        let running = test.run(async |cluster| {
            cluster.inject_faults(secs(5)).await?;
            match cause {
                "an error" => return Err(cause.into()),
                "a panic" => panic!("{cause}"),
                "in a task" => cluster.nodes()[0].spawn(async move { panic!("{cause}") }),
                _ => pending().await,
            }
            sleep(secs(1)).await;
            Ok(())
        });
        let report = format!("{:?}", running.await.expect_err(cause));
        assert!(
            ["seed 7", cause, "node-2 is paused"].iter().all(|it| report.contains(it)),
            "{report}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_test_fails_if_it_cannot_inject_faults_or_restart_a_node() {
    static STARTS: AtomicUsize = AtomicUsize::new(0);
    let diskless = FaultTest::new(1, |node, _| async { Ok(node.join().await?) });
    let rebound = FaultTest::new(1, |node, _| async { Ok(node.bind("10.9.9.9:0").start().await?) });
    let fragile = FaultTest::new(1, |node, index| async move {
        let node = start(node, index).await?;
        if STARTS.fetch_add(1, Relaxed) == 0 { Ok(node) } else { Err("bad state".into()) }
    });
    for (test, cause) in [
        (diskless.faults([FaultKind::SlowDisk]), "no fault was injected"),
        (FaultTest::new(1, start).nodes(1).faults([FaultKind::Block]), "no fault was injected"),
        (FaultTest::new(1, start).nodes(0), "the test has no nodes"),
        (FaultTest::new(1, |node, _| start(node, 0)), "another node uses the data directory"),
        (rebound, "keep its network and its address"),
        (fragile.nodes(1).faults([FaultKind::Crash]), "node-0 cannot start: bad state"),
    ] {
        let result = test.run(async |cluster| cluster.inject_faults(secs(60)).await).await;
        let failure = result.expect_err(cause);
        assert!(failure.cause.contains(cause), "{failure}");
    }
    assert!(STARTS.load(Relaxed) > 2, "a start is repeated during the faults");
}

#[tokio::test(start_paused = true)]
async fn a_failed_restart_names_its_node_even_if_the_faults_are_not_awaited() {
    for (panics, cause) in [
        (true, "node-0 has panicked while starting: bad state"),
        (false, "node-0 cannot start: bad state"),
    ] {
        let starts = AtomicUsize::new(0);
        let test = FaultTest::new(1, move |node, index| {
            let is_first = starts.fetch_add(1, Relaxed) == 0;
            async move {
                assert!(is_first || !panics, "bad state");
                if is_first { start(node, index).await } else { Err("bad state".into()) }
            }
        });
        let running = test.nodes(1).faults([FaultKind::Crash]).run(async |cluster| {
            drop(cluster.inject_faults(secs(30)));
            sleep(secs(60)).await;
            Ok(())
        });
        assert_eq!(running.await.expect_err(cause).cause, cause);
    }
}

#[tokio::test(start_paused = true)]
async fn each_orderly_stop_runs_the_shutdown_of_the_application() -> Result {
    for kind in [FaultKind::Restart, FaultKind::Replace, FaultKind::Scale] {
        let stops = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&stops);
        let test = FaultTest::new(1, start).faults([kind]).on_stop(move |node: Cluster| {
            let counter = Arc::clone(&counter);
            async move {
                let _may_be_unconfirmed = node.leave().await;
                counter.fetch_add(1, Relaxed);
            }
        });
        let counts = test.run(async |cluster| cluster.inject_faults(secs(20)).await).await?;
        assert_eq!(stops.load(Relaxed), counts[&kind] as usize, "{kind:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_that_does_not_leave_is_a_crash_and_a_panic_fails_the_test() -> Result {
    let test = || FaultTest::new(1, start).faults([FaultKind::Scale]);
    let forgetful = test().on_stop(async |_| ()).run(async |cluster| {
        let mut events = cluster.nodes()[0].observe_members();
        cluster.inject_faults(secs(20)).await?;
        sleep(secs(60)).await;
        Ok(Vec::from_iter(std::iter::from_fn(|| events.try_next())))
    });
    let events = forgetful.await?;
    assert!(events.iter().any(|it| matches!(it, Event::Failed(_))), "{events:?}");
    assert!(!events.iter().any(|it| matches!(it, Event::Left(_))), "{events:?}");

    let panicking = test().on_stop(async |_| panic!("in the shutdown"));
    let result = panicking.run(async |cluster| cluster.inject_faults(secs(20)).await).await;
    assert!(result.is_err_and(|it| it.cause.contains("in the shutdown")));
    Ok(())
}
