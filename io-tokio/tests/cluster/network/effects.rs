//! Each kind of random fault has its own visible effect on a cluster with a client.

use rumormill_tokio::cluster::testing::{FaultKind, FaultTest, TestCluster};
use rumormill_tokio::cluster::{Cluster, Member, MemberState, Outcome, Stale, Uncertainty};
use tokio::time::{Instant, sleep, timeout};

use super::random::start;
use crate::support::{Result, config, millis, secs, until};

/// Whether `from` gets an answer from `to`, but only after more than 30 ms.
async fn is_slow(from: &Cluster, to: &Cluster, bytes: usize) -> bool {
    let begun = Instant::now();
    from.call(to.id(), "echo", vec![0; bytes]).await.is_ok() && begun.elapsed() > millis(30)
}

/// Whether the effect of `kind` shows now. `first` is the first process of node 0.
async fn shows(
    kind: FaultKind,
    cluster: &TestCluster<Cluster>,
    client: &Cluster,
    first: &Cluster,
) -> bool {
    let nodes = cluster.nodes();
    let state = |name| client.members().iter().find(|it| it.name() == name).map(Member::state);
    let restarted = nodes.iter().find(|it| it.config().name == "node-0" && it.id() != first.id());
    match kind {
        FaultKind::Partition => {
            first.members().iter().any(|it| it.name() == "node-1" && !it.is_live())
        }
        FaultKind::Block => is_slow(first, &nodes[1], 0).await && !is_slow(client, first, 0).await,
        FaultKind::Loss => is_slow(client, first, 0).await && cluster.network().dropped() > 0,
        FaultKind::Delay => is_slow(client, first, 0).await,
        FaultKind::SlowLink => is_slow(client, first, 10_000).await,
        FaultKind::Pause => first.freshness() == Err(Stale::Uncertain(Uncertainty::Resumed)),
        FaultKind::Crash | FaultKind::UncertainCommit => {
            state("node-0") == Some(MemberState::Failed)
        }
        FaultKind::Move => restarted.is_some_and(|it| it.address() != first.address()),
        FaultKind::ClockOffset => {
            first.map().put("key", "").await.is_ok() && !client.metrics().clock_offsets.is_empty()
        }
        FaultKind::SlowDisk => {
            timeout(millis(40), first.map().put("key", "").stored().at_least(3)).await.is_err()
        }
        FaultKind::FailingDisk => first.map().put("key", "").await.is_err(),
        FaultKind::Restart => state("node-0") == Some(MemberState::Left),
        FaultKind::Replace => {
            state("node-0") == Some(MemberState::Left) && state("node-3").is_some()
        }
        FaultKind::Scale => state("node-3") == Some(MemberState::Left),
        _ => panic!("{kind:?} has no check"),
    }
}

#[tokio::test(start_paused = true)]
async fn each_kind_has_its_effect_and_leaves_three_nodes() -> Result {
    for &kind in FaultKind::ALL {
        let test = FaultTest::new(1, start).faults([kind]).run(async |cluster| {
            let client = cluster.builder().join().await?;
            let first = &cluster.nodes()[0];
            for node in cluster.nodes() {
                node.respond("echo", |query| async move { Ok(query.payload) })?;
            }
            sleep(secs(10)).await;
            assert!(!shows(kind, cluster, &client, first).await, "before {kind:?}");
            let faults = tokio::spawn(cluster.inject_faults(secs(90)));
            while !shows(kind, cluster, &client, first).await {
                assert!(!faults.is_finished(), "{kind:?} has no effect");
                sleep(millis(300)).await;
            }
            faults.await??;
            let nodes = cluster.nodes();
            assert_eq!(nodes.len(), 3, "{kind:?}");
            assert_eq!(nodes[0].config().name != "node-0", kind == FaultKind::Replace);
            until(|| client.members().iter().filter(|it| it.is_live()).count() == 4).await;
            Ok(())
        });
        test.await?;
    }
    Ok(())
}

/// The client has no replica, so a restarted node can get a key only from its own disk.
#[tokio::test(start_paused = true)]
async fn only_an_uncertain_commit_stores_some_writes_that_were_not_confirmed() -> Result {
    for (kind, expected) in [
        (FaultKind::Crash, [[true, false], [false, false]]),
        (FaultKind::UncertainCommit, [[true, true], [true, true]]),
    ] {
        let test = FaultTest::new(1, start).nodes(1).faults([kind]).run(async |cluster| {
            let _client = cluster.builder().config(config(|it| it.client = true)).join().await?;
            let faults = tokio::spawn(cluster.inject_faults(secs(400)));
            // Indexed by whether the commit has failed, and by whether its write has survived.
            let mut seen = [[false; 2]; 2];
            for value in (0..).take_while(|_| !faults.is_finished()).map(|it: u32| it.to_string()) {
                sleep(millis(100)).await;
                let Some(node) = cluster.nodes().pop() else { continue };
                let outcome = node.map().put("key", value.clone()).stored().at_least(1).await;
                if !matches!(outcome, Ok(Outcome::Met(_))) {
                    until(|| cluster.nodes().iter().any(|it| it.id() != node.id())).await;
                    let has_failed = node.map().status().store_error.is_some();
                    let has_survived = cluster.nodes()[0].map().get("key") == Some(value.into());
                    seen[usize::from(has_failed)][usize::from(has_survived)] = true;
                }
            }
            faults.await??;
            Ok(seen)
        });
        assert_eq!(test.await?, expected, "{kind:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn nodes_come_and_go_amid_all_other_faults() -> Result {
    for seed in 0..8 {
        let size = 1 + seed as usize % 4;
        let test = FaultTest::new(seed, start).nodes(size).run(async |cluster| {
            cluster.inject_faults(secs(60)).await?;
            let live = |node: &Cluster| node.members().into_iter().filter(Member::is_live).count();
            until(|| Vec::from_iter(cluster.nodes().iter().map(live)) == vec![size; size]).await;
            Ok(())
        });
        test.await?;
    }
    Ok(())
}
