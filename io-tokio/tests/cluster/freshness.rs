//! A node says when it cannot vouch for its answers.

mod scaling;
mod starvation;

use std::time::Duration;

use rumormill_tokio::cluster::map::{Change, Watch};
use rumormill_tokio::cluster::{Cluster, Config, MemoryNetwork, NotReady, Stale, Uncertainty};
use tokio::time::{sleep, timeout};

use crate::support::{Result, cluster, node, until};

const MINUTE: Duration = Duration::from_secs(60);

/// Nodes that have registered one ephemeral key each.
async fn registry(network: &MemoryNetwork, size: usize) -> Result<Vec<Cluster>> {
    let mut nodes = vec![node(network).join().await?];
    for _ in 1..size {
        nodes.push(node(network).seed(nodes[0].address()).join().await?);
    }
    for node in &nodes {
        node.map().put(node.address().to_string(), "up").ephemeral().await?;
    }
    sleep(MINUTE / 6).await;
    Ok(nodes)
}

async fn next(watch: &mut Watch) -> Result<Change> {
    Ok(timeout(3 * MINUTE, watch.next()).await?.ok_or("the node has stopped")?)
}

/// Reads up to the next `Fresh`, and returns by how much the number of keys has grown.
async fn growth_until_fresh(watch: &mut Watch) -> Result<isize> {
    let mut growth = 0;
    loop {
        match next(watch).await? {
            Change::Put(_) => growth += 1,
            Change::Delete(_) => growth -= 1,
            Change::Fresh => return Ok(growth),
            _ => {}
        }
    }
}

/// Cuts `minority` of `size` nodes off. A watch among them must never vouch for an incomplete list.
async fn check_outage(seed: u64, minority: usize, size: usize) -> Result {
    let network = MemoryNetwork::new(seed);
    let nodes = registry(&network, size).await?;
    let (most, few) = nodes.split_at(size - minority);
    let mut watch = few[0].map().watch("").with_freshness();
    assert_eq!(growth_until_fresh(&mut watch).await?, size as isize);

    let case = format!("{minority} of {size}, seed {seed}");
    network.partition(few.iter().map(Cluster::address), most.iter().map(Cluster::address));
    let (mut deleted, mut is_fresh) = (0, true);
    while deleted < most.len() {
        match next(&mut watch).await? {
            Change::Delete(_) => deleted += 1,
            Change::Put(_) => deleted -= 1,
            change => is_fresh = change == Change::Fresh,
        }
        assert!(deleted == 0 || !is_fresh, "{case}: fresh after {deleted} deletes");
    }
    network.heal();
    assert_eq!(growth_until_fresh(&mut watch).await?, deleted as isize, "{case}");
    until(|| nodes.iter().all(|it| it.map().freshness().is_ok())).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_watch_is_stale_from_before_the_first_delete_until_all_keys_are_back() -> Result {
    for (minority, size) in [(1, 2), (1, 3), (2, 5), (1, 12), (4, 12)] {
        check_outage(1, minority, size).await?;
    }
    Ok(())
}

/// In a cluster of this size, many members do not probe the node while it waits for them.
#[tokio::test(start_paused = true)]
async fn a_returning_node_recalls_the_members_that_it_has_lost() -> Result {
    check_outage(2, 1, 30).await
}

/// A large minority can see a delete before the mark, as 3 of 7 nodes do with seed 42. With seed 9, 4 of 12 nodes
/// declare the first failure during the first round of their roll call.
#[tokio::test(start_paused = true)]
#[ignore = "slow; `.ci/full slow` runs it"]
async fn a_watch_is_stale_throughout_outages_of_many_sizes() -> Result {
    for (minority, size) in [(1, 3), (2, 4), (2, 5), (3, 7), (4, 12), (1, 30)] {
        for seed in 0..10 {
            check_outage(seed, minority, size).await?;
        }
    }
    check_outage(0, 1, 100).await
}

#[tokio::test(start_paused = true)]
async fn no_node_of_a_large_minority_turns_fresh_again_during_the_partition() -> Result {
    let network = MemoryNetwork::new(1);
    let nodes = registry(&network, 30).await?;
    let (few, most) = nodes.split_at(14);
    network.partition(few.iter().map(Cluster::address), most.iter().map(Cluster::address));
    let mut was_stale = [false; 14];
    until(|| {
        for (node, was_stale) in few.iter().zip(&mut was_stale) {
            let is_stale = node.map().freshness().is_err();
            assert!(is_stale || !*was_stale, "{node:?} is fresh again");
            *was_stale = is_stale;
        }
        few.iter().all(|it| matches!(it.freshness(), Err(Stale::Uncertain(_))))
    })
    .await;
    until(|| most.iter().all(|it| it.map().freshness().is_ok())).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_crash_of_a_minority_marks_nothing() -> Result {
    for (crashed, size) in [(1, 3), (2, 5), (3, 12)] {
        let nodes = registry(&MemoryNetwork::new(1), size).await?;
        for node in &nodes[..crashed] {
            node.abort().await;
        }
        let changed = timeout(MINUTE, nodes[crashed].freshness_changed(Ok(()))).await;
        assert!(changed.is_err(), "{crashed} of {size}: {changed:?}");
        assert_eq!(nodes[crashed].map().list("").count(), size - crashed);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_map_is_fresh_after_a_short_outage_only_once_it_has_caught_up() -> Result {
    for (minority, size) in [(1, 5), (2, 5), (2, 4)] {
        let mut noticed = 0;
        for seconds in 6..14 {
            let network = MemoryNetwork::new(seconds);
            let nodes = registry(&network, size).await?;
            let (few, most) = nodes.split_at(minority);
            network.partition(few.iter().map(Cluster::address), most.iter().map(Cluster::address));
            most[0].map().put("missed", "").await?;
            sleep(Duration::from_secs(seconds)).await;
            let map = few[0].map();
            let was_stale = map.freshness().is_err();
            noticed += u32::from(was_stale);
            network.heal();
            until(|| map.freshness().is_ok()).await;
            assert!(!was_stale || map.get("missed").is_some(), "{minority} of {size}, {seconds} s");
            until(|| nodes.iter().all(|it| it.map().freshness().is_ok())).await;
        }
        assert!(noticed > 0, "{minority} of {size}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_survivor_of_two_is_stale_until_it_forgets_the_other() -> Result {
    let nodes = registry(&MemoryNetwork::new(1), 2).await?;
    let survivor = &nodes[0];
    let mut plain = survivor.map().watch("");
    while plain.try_next().is_some() {}
    nodes[1].abort().await;
    assert_eq!(survivor.freshness_changed(Ok(())).await, Some(Err(Stale::Unanswered)));
    assert!(matches!(next(&mut plain).await?, Change::Delete(_)));

    let isolated = Stale::NotReady(NotReady::Isolated);
    assert_eq!([survivor.freshness(), survivor.map().freshness()], [Err(isolated); 2]);
    assert_eq!(survivor.query("a", "").await?.freshness(), Err(isolated));
    assert_eq!(survivor.stats("a").await?.stale, Some(isolated));
    survivor.forget_failed(true)?;
    assert_eq!((survivor.map().freshness(), plain.try_next()), (Ok(()), None));
    survivor.abort().await;
    assert_eq!(survivor.freshness_changed(Ok(())).await, None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_first_of_three_expected_nodes_is_stale_until_the_second_joins() -> Result {
    let mut config = Config::default();
    config.expected_size = Some(3);
    let builder = node(&MemoryNetwork::new(1)).config(config);
    let first = builder.clone().start().await?;
    sleep(MINUTE).await;
    let alone = Stale::Uncertain(Uncertainty::NoMajority { live: 1, known: 3 });
    assert_eq!(first.freshness(), Err(alone));
    let mut watch = first.map().watch("").with_freshness();
    assert_eq!(
        [next(&mut watch).await?, next(&mut watch).await?],
        [Change::Stale(alone), Change::EndOfSnapshot]
    );

    let _second = builder.seed(first.address()).join().await?;
    growth_until_fresh(&mut watch).await?;
    assert!(first.map().status().synchronized && first.freshness().is_ok());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_key_that_keeps_changing_does_not_delay_the_mark() -> Result {
    let map = registry(&MemoryNetwork::new(1), 1).await?[0].map();
    map.put("hot", "0").await?;
    let mut watch = map.watch("hot").with_freshness();
    for value in ["1", "2"] {
        next(&mut watch).await?;
        map.put("hot", value).await?;
    }
    assert_eq!(watch.try_next(), Some(Change::Fresh));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_map_that_was_never_written_to_is_fresh_again_after_an_outage() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, c] = cluster(&network).await?;
    until(|| a.map().freshness().is_ok()).await;
    network.partition([a.address()], [b.address(), c.address()]);
    sleep(MINUTE).await;
    assert!(a.map().freshness().is_err());
    network.heal();
    until(|| a.map().freshness().is_ok()).await;
    Ok(())
}
