//! The typed state of each member.

use std::ptr;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use rumormill_tokio::cluster::members::{Snapshot, StateWatch};
use rumormill_tokio::cluster::{Cluster, Live, MemoryNetwork};
use serde::{Deserialize, Deserializer};
use tokio::time::{sleep, timeout};

use crate::support::*;

async fn set(node: &Cluster, state: u32) -> Result {
    node.member_state("load").set(&state).confirmed_by(Live).await?.into_result()?;
    Ok(())
}

async fn next<T>(watch: &mut StateWatch<T>) -> Snapshot<T> {
    timeout(secs(60), watch.next()).await.expect("a snapshot comes").expect("the node runs")
}

fn states(snapshot: &Snapshot<u32>) -> Vec<(&str, u32)> {
    snapshot.iter().map(|(member, state)| (member.name(), *state)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_has_the_latest_state_of_each_live_member() -> Result {
    let [a, b, c] = cluster(&MemoryNetwork::new(1)).await?;
    let mut watch = a.member_state::<u32>("load").watch();
    assert_eq!(states(&next(&mut watch).await), []);
    for (node, state) in [(&c, 1), (&a, 2), (&c, 3), (&b, 4)] {
        set(node, state).await?;
    }
    let earlier = next(&mut watch).await;
    assert_eq!(states(&earlier), [("n0", 2), ("n1", 4), ("n2", 3)]);
    assert!(timeout(secs(60), watch.next()).await.is_err(), "nothing has changed");

    b.member_state("load").set(&5).await?;
    let woken = timeout(millis(50), watch.next()).await?.expect("the node runs");
    assert_eq!(states(&woken), [("n0", 2), ("n1", 5), ("n2", 3)]);
    assert_eq!(earlier.get("n1").map(|it| *it.1), Some(4));

    b.set_tag("role", "db")?;
    assert_eq!(next(&mut watch).await.get("n1").and_then(|it| it.0.tag("role")), Some("db"));
    c.leave().await?;
    assert_eq!(states(&next(&mut watch).await), [("n0", 2), ("n1", 5)]);
    a.abort().await;
    assert!(watch.next().await.is_none());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_state_that_does_not_decode_affects_only_its_member() -> Result {
    let [a, b, c] = cluster(&MemoryNetwork::new(1)).await?;
    set(&a, 1).await?;
    b.member_state("load").set(&"high").await?;
    c.member_state("load/peak").set(&9).await?;
    c.map().put(format!("member-state/load/{}", c.id()), "9").await?;
    sleep(secs(1)).await;
    let snapshot = a.member_state::<u32>("load").snapshot();
    assert_eq!(states(&snapshot), [("n0", 1)]);
    assert_eq!(Vec::from_iter(snapshot.errors().map(|it| it.0.name())), ["n1"]);
    assert!(snapshot.get("n1").is_none());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn only_the_newest_process_of_a_name_counts_and_all_without_a_name() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, _b, old] = cluster(&network).await?;
    let joining = || node(&network).seed(a.address());
    let unnamed = [joining().join().await?, joining().join().await?];
    for node in unnamed.iter().chain([&old]) {
        set(node, 1).await?;
    }
    old.abort().await;
    let new = joining().name("n2").join().await?;
    sleep(millis(100)).await;
    let load = a.member_state::<u32>("load");
    assert_eq!(states(&load.snapshot()), [("", 1), ("", 1)]);

    new.member_state("load").set(&2).await?;
    sleep(millis(100)).await;
    assert!(a.member(old.id()).is_some_and(|it| it.is_live()), "both processes are listed");
    assert_eq!(states(&load.snapshot()), [("", 1), ("", 1), ("n2", 2)]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn no_fresh_snapshot_of_a_node_that_is_cut_off_lacks_a_member() -> Result {
    let network = MemoryNetwork::new(1);
    let nodes: [_; 5] = cluster(&network).await?;
    for node in &nodes {
        set(node, 1).await?;
    }
    let mut watch = nodes[0].member_state::<u32>("load").watch();
    network.partition([nodes[0].address()], nodes[1..].iter().map(Cluster::address));
    let mut until = async |is_reached: fn(&Snapshot<u32>) -> bool| loop {
        let snapshot = next(&mut watch).await;
        assert!(snapshot.freshness().is_err() || snapshot.iter().count() == 5, "{snapshot:?}");
        if is_reached(&snapshot) {
            break;
        }
    };
    until(|it| it.iter().count() == 1).await;
    network.heal();
    until(|it| it.freshness().is_ok()).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_change_decodes_one_state_and_copies_few_members() -> Result {
    static DECODED: AtomicUsize = AtomicUsize::new(0);
    struct Counted(u32);

    impl<'de> Deserialize<'de> for Counted {
        fn deserialize<D: Deserializer<'de>>(from: D) -> std::result::Result<Self, D::Error> {
            DECODED.fetch_add(1, Relaxed);
            u32::deserialize(from).map(Self)
        }
    }

    let nodes: [_; 40] = cluster(&MemoryNetwork::new(1)).await?;
    for node in &nodes {
        node.member_state("load").set(&1).await?;
    }
    sleep(secs(2)).await;
    let mut watch = nodes[0].member_state::<Counted>("load").watch();
    let before = next(&mut watch).await;
    assert!((0..40).all(|number| before.get(&format!("n{number}")).is_some()));

    // This name comes last, so its member is among the eight on the second page.
    nodes[9].member_state("load").set(&2).await?;
    let after = next(&mut watch).await;
    assert_eq!(after.get("n9").map(|(_, state)| state.0), Some(2));
    assert_eq!(DECODED.load(Relaxed), 41);
    let copied = before.iter().zip(after.iter()).filter(|(old, new)| !ptr::eq(old.0, new.0));
    assert_eq!(copied.count(), 8);
    Ok(())
}
