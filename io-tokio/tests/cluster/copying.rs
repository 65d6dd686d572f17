//! The copy of the map that a new or returning member fetches.

use rumormill_tokio::cluster::testing::Link;
use rumormill_tokio::cluster::{Cluster, MemoryNetwork};
use tokio::time::{Instant, sleep, timeout};

use crate::support::{Result, cluster, millis, node, secs, until};

const KEYS: u64 = 300;

/// Writes 3 MB, and waits until `readers` have them.
async fn fill(writer: &Cluster, readers: &[Cluster]) -> Result {
    for key in 0..KEYS {
        writer.map().put(key.to_string(), vec![0; 10_000]).await?;
    }
    until(|| readers.iter().all(|it| it.map().status().keys == KEYS)).await;
    Ok(())
}

/// The copy takes 24 s from the slow member.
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
