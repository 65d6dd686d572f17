//! The copy of the map that a new or returning member fetches.

use rumormill_tokio::cluster::testing::Link;
use rumormill_tokio::cluster::{Cluster, JoinError, MemoryNetwork, NotReady};
use tokio::time::{Instant, sleep, timeout};

use crate::support::{Result, cluster, config, millis, node, secs, until};

const KEYS: u64 = 300;
const NEW: &str = "127.0.0.1:7999";

/// Writes 3 MB, and waits until `readers` have them.
async fn fill(writer: &Cluster, readers: &[Cluster]) -> Result {
    for key in 0..KEYS {
        writer.map().put(key.to_string(), vec![0; 10_000]).await?;
    }
    until(|| readers.iter().all(|it| it.map().status().keys == KEYS)).await;
    Ok(())
}

/// The copy takes 24 s from the member with the slow link.
#[tokio::test(start_paused = true)]
async fn a_new_member_leaves_a_slow_source() -> Result {
    let network = MemoryNetwork::new(1);
    network.set_latency(millis(1), millis(3));
    let nodes: [_; 2] = cluster(&network).await?;
    fill(&nodes[0], &nodes).await?;
    network.set_link(nodes[1].address(), Link::default().rate(1_000_000));
    let mut switches = 0;
    for _ in 0..8 {
        let begun = Instant::now();
        let new = node(&network).seed(nodes[1].address()).start().await?;
        new.map().synchronized().await?;
        assert!(begun.elapsed() < secs(10), "{:?}", begun.elapsed());
        assert_eq!(new.map().status().keys, KEYS);
        switches += new.map().status().incomplete_repairs;
        new.leave().await?;
        sleep(secs(3)).await;
    }
    assert!(switches > 0, "no copy has begun at the slow member");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_returning_member_leaves_a_slow_source() -> Result {
    let mut switches = 0;
    for seed in 0..6 {
        let network = MemoryNetwork::new(seed);
        let nodes: [_; 4] = cluster(&network).await?;
        let [away, others @ ..] = &nodes;
        network.partition([away.address()], others.iter().map(Cluster::address));
        sleep(secs(30)).await;
        fill(&others[0], others).await?;
        for slow in &others[1..] {
            network.set_link(slow.address(), Link::default().rate(1_000_000));
        }
        network.heal();
        until(|| away.members().iter().all(|it| it.is_live())).await;
        let begun = Instant::now();
        until(|| away.map().freshness().is_ok()).await;
        assert!(begun.elapsed() < secs(10), "seed {seed}: {:?}", begun.elapsed());
        assert_eq!(away.map().status().keys, KEYS);
        switches += away.map().status().incomplete_repairs;
    }
    assert!(switches > 0, "no copy has begun at a slow member");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_cut_off_during_its_first_copy_stays_unsynchronised() -> Result {
    for seed in 0..4 {
        let network = MemoryNetwork::new(seed);
        let nodes: [_; 3] = cluster(&network).await?;
        fill(&nodes[0], &nodes).await?;
        let new = node(&network).seed(nodes[0].address()).start().await?;
        network.set_link(new.address(), Link::default().rate(2_000_000));
        until(|| new.map().status().keys > 0).await;
        network.partition([new.address()], nodes.iter().map(Cluster::address));
        assert!(timeout(secs(120), new.map().synchronized()).await.is_err(), "seed {seed}");
        assert!(new.map().status().keys < KEYS);

        network.heal();
        timeout(secs(120), new.map().synchronized()).await??;
        assert_eq!(new.map().status().keys, KEYS);
    }
    Ok(())
}

/// The copy takes longer than the timeout.
#[tokio::test(start_paused = true)]
async fn a_member_has_the_map_when_it_has_joined() -> Result {
    let network = MemoryNetwork::new(1);
    let nodes: [_; 3] = cluster(&network).await?;
    fill(&nodes[0], &nodes).await?;
    network.set_link(NEW.parse()?, Link::default().rate(1_000_000));
    let begun = Instant::now();
    let new = node(&network).bind(NEW).seed(nodes[0].address()).join().await?;
    assert_eq!(new.map().status().keys, KEYS);
    assert!(begun.elapsed() > secs(20));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_join_fails_if_the_node_is_cut_off_during_the_copy() -> Result {
    let network = MemoryNetwork::new(2);
    let nodes: [_; 5] = cluster(&network).await?;
    fill(&nodes[0], &nodes).await?;
    let address = NEW.parse()?;
    network.set_link(address, Link::default().rate(1_000_000));
    let cut_off = async {
        sleep(secs(5)).await;
        network.partition([address], nodes.iter().map(Cluster::address));
    };
    let (joined, ()) =
        tokio::join!(node(&network).bind(NEW).seed(nodes[0].address()).join(), cut_off);
    assert!(matches!(joined, Err(JoinError::NotJoined { .. })), "{joined:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_lone_founder_waits_only_if_an_earlier_run_may_find_it() -> Result {
    for (address, expected_size, seconds) in [
        ("10.0.0.1:7101", None, 5..8),
        ("10.0.0.1:7101", Some(3), 5..8),
        ("10.0.0.1:7101", Some(1), 0..1),
        ("127.0.0.1:7101", None, 0..1),
    ] {
        let begun = Instant::now();
        let founder = node(&MemoryNetwork::new(1)).bind(address);
        founder.config(config(|it| it.expected_size = expected_size)).join().await?;
        assert!(seconds.contains(&begun.elapsed().as_secs()), "{address} {expected_size:?}");
    }
    Ok(())
}

/// A StatefulSet starts each pod only while all earlier ones are ready.
#[tokio::test(start_paused = true)]
async fn members_stay_ready_while_they_wait_for_the_expected_ones() -> Result {
    let network = MemoryNetwork::new(3);
    let pod = node(&network).config(config(|it| it.expected_size = Some(5)));
    let mut pods = vec![pod.clone().bind("10.0.0.1:7101").join().await?];
    pods[0].map().put("a", "1").await?;
    for number in 2..=5 {
        let new = pod.clone().bind(format!("10.0.0.{number}:7101")).seed(pods[0].address());
        let new = new.start().await?;
        assert_eq!(new.readiness(), Err(NotReady::Joining));
        until(|| {
            assert!(pods.iter().all(|it| it.readiness().is_ok()));
            new.readiness().is_ok()
        })
        .await;
        assert_eq!(new.map().get("a"), Some("1".into()));
        pods.push(new);
    }
    Ok(())
}
