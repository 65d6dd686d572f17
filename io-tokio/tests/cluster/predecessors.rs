//! A new process at the address of a former member: the same node, or one of another cluster.

use std::net::SocketAddr;

use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, Event, Member, MemberState, MemoryNetwork, Warning,
};
use tokio::time::sleep;

use crate::support::*;

fn address(host: u8) -> SocketAddr {
    ([127, 0, 0, host], 7101).into()
}

fn at(network: &MemoryNetwork, host: u8, name: &str, seeds: &[u8]) -> ClusterBuilder {
    node(network).bind(address(host)).name(name).seeds(seeds.iter().copied().map(address))
}

fn live(node: &Cluster) -> Vec<SocketAddr> {
    node.members().iter().filter(|it| it.is_live()).map(Member::address).collect()
}

/// Starts a cluster on hosts 1 to 3, and crashes the third node, which has this name. Returns the
/// other two.
async fn survivors(network: &MemoryNetwork, name: &str) -> Result<[Cluster; 2]> {
    let first = at(network, 1, "", &[]).join().await?;
    let second = at(network, 2, "", &[1]).join().await?;
    let third = at(network, 3, name, &[1]).join().await?;
    assert_eq!(second.send("only for this cluster").await?.reach().have, 3);
    third.abort().await;
    Ok([first, second])
}

async fn until_failed(observer: &Cluster, count: usize) {
    let failed =
        || observer.members().iter().filter(|it| it.state() == MemberState::Failed).count();
    until(|| failed() == count).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_of_another_cluster_at_the_address_of_a_crashed_one_merges_nothing() -> Result {
    for (name, delay, is_seed_late) in
        [("", 0, false), ("", 20, false), ("", 20, true), ("a", 20, false), ("a", 20, true)]
    {
        let network = MemoryNetwork::new(1);
        let [first, _second] = survivors(&network, name).await?;
        sleep(secs(delay)).await;
        let newcomer = at(&network, 3, name, &[11]).start().await?;
        let mut events = newcomer.events();
        sleep(secs(if is_seed_late { 60 } else { 0 })).await;
        let seed = at(&network, 11, "", &[]).join().await?;
        sleep(secs(300)).await;
        assert_eq!(live(&first), [1, 2].map(address), "{name:?} {delay} {is_seed_late}");
        assert_eq!(live(&seed), [3, 11].map(address));
        assert_eq!((newcomer.metrics().delivered, seed.metrics().delivered), (0, 0));
        let is_named =
            |event| matches!(event, Event::Warning(Warning::OtherCluster(_))).then_some(());
        find(&mut events, is_named).await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_founder_with_members_or_another_name_is_not_drawn_into_the_former_cluster() -> Result {
    for (names, has_member) in [(["a", "b"], false), (["a", ""], false), (["", ""], true)] {
        let network = MemoryNetwork::new(1);
        let [first, _second] = survivors(&network, names[0]).await?;
        let founder = at(&network, 3, names[1], &[]).join().await?;
        let _member =
            if has_member { Some(at(&network, 11, "", &[3]).join().await?) } else { None };
        sleep(secs(300)).await;
        assert_eq!(live(&first), [1, 2].map(address));
        assert_eq!(live(&founder).len(), 1 + usize::from(has_member));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_configured_seed_merges_the_two() -> Result {
    let network = MemoryNetwork::new(1);
    let [first, second] = survivors(&network, "a").await?;
    let seed = at(&network, 11, "", &[]).join().await?;
    let _newcomer = at(&network, 3, "b", &[11]).join().await?;
    until_failed(&first, 1).await;
    second.set_seeds([address(3)])?;
    until(|| live(&first).len() == 4 && live(&seed).len() == 4).await;
    Ok(())
}

/// The restarted node has no seed, or a crashed one. So the other members must find it.
#[tokio::test(start_paused = true)]
async fn a_restarted_node_is_found_by_its_own_cluster() -> Result {
    for (name, seeds) in [("", &[][..]), ("a", &[]), ("", &[1]), ("b", &[1])] {
        let network = MemoryNetwork::new(1);
        let [first, second] = survivors(&network, &name.replace('b', "a")).await?;
        first.abort().await;
        until_failed(&second, 2).await;
        let restarted = at(&network, 3, name, seeds).start().await?;
        until(|| live(&second) == [2, 3].map(address) && restarted.readiness().is_ok()).await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_restarted_node_does_not_join_another_cluster_at_the_addresses_that_it_remembers()
-> Result {
    for seeds in [&[][..], &[11]] {
        let (network, directory) = (MemoryNetwork::new(1), tempfile::tempdir()?);
        let durable = at(&network, 1, "", &[]).data_dir(directory.path());
        let (first, second) =
            (durable.clone().join().await?, at(&network, 2, "", &[1]).join().await?);
        assert_eq!(first.map().put("a", "1").stored().at_least(1).await?.reach().have, 1);
        first.abort().await;
        second.abort().await;

        let newcomer = at(&network, 2, "", seeds).start().await?;
        let _other = at(&network, 11, "", if seeds.is_empty() { &[2] } else { &[] }).join().await?;
        sleep(secs(20)).await;
        let restarted = durable.start().await?;
        assert_eq!(restarted.diagnostics().absent_members().len(), 1);
        sleep(secs(100)).await;
        assert_eq!(live(&restarted), [address(1)]);
        assert_eq!(live(&newcomer), [2, 11].map(address));
    }
    Ok(())
}
