//! A cluster stays available while a scheduler removes, restarts and replaces its members.

use std::iter;
use std::net::SocketAddr;
use std::time::Duration;

use rumormill_tokio::cluster::map::Write;
use rumormill_tokio::cluster::testing::Link;
use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, Event, MemberState, MemoryNetwork, Outcome, Recipients,
};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::support::*;

const MINUTE: Duration = secs(60);

/// The names of the members that a node lists as failed.
fn failed(node: &Cluster) -> Vec<String> {
    let members = node.members().into_iter().filter(|it| it.state() == MemberState::Failed);
    members.map(|it| it.name().into()).collect()
}

async fn assert_available(nodes: &[Cluster]) -> Result {
    for node in nodes {
        node.freshness()?;
        let outcome = node.send("x").confirmed_by(Recipients::live()).await?;
        assert!(matches!(outcome, Outcome::Met(_)), "{outcome:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn no_member_of_a_mass_departure_is_listed_as_failed() -> Result {
    for loss in [0.0, 0.05] {
        let network = MemoryNetwork::new(1);
        let nodes = cluster::<33>(&network).await?;
        let (staying, leaving) = nodes.split_at(3);
        let mut streams = Vec::from_iter(staying.iter().map(Cluster::observe_members));
        network.set_loss(loss);
        let began = Instant::now();
        let leaves = leaving.iter().cloned().map(|node| async move { node.leave().await });
        JoinSet::from_iter(leaves).join_all().await.into_iter().try_for_each(|it| it)?;
        assert!(began.elapsed() <= secs(2), "{:?}", began.elapsed());
        assert!(loss == 0.0 || network.dropped() > 0);

        sleep(secs(30)).await;
        for events in &mut streams {
            let events = Vec::from_iter(iter::from_fn(|| events.try_next()));
            assert!(!events.iter().any(|it| matches!(it, Event::Failed(_))));
            assert_eq!(events.iter().filter(|it| matches!(it, Event::Left(_))).count(), 30);
        }
        assert_available(staying).await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_departure_is_repeated_for_two_seconds_or_until_its_deadline() -> Result {
    let network = MemoryNetwork::new(1);
    let [stays, briefly_cut, cut, hurried] = cluster(&network).await?;
    let isolate = |node: &Cluster| {
        let all = [&stays, &briefly_cut, &cut, &hurried].map(Cluster::address);
        network.partition([node.address()], all.into_iter().filter(|it| *it != node.address()));
    };

    isolate(&briefly_cut);
    let healing = async {
        sleep(secs(1)).await;
        network.heal();
    };
    tokio::join!(briefly_cut.leave(), healing).0?;
    assert_eq!(stays.member(briefly_cut.id()).map(|it| it.state()), Some(MemberState::Left));

    isolate(&hurried);
    let began = Instant::now();
    hurried.leave_within(millis(500)).await?;
    assert!(began.elapsed() <= millis(501), "{:?}", began.elapsed());

    isolate(&cut);
    let began = Instant::now();
    cut.leave().await?;
    assert!((millis(1500)..=secs(2)).contains(&began.elapsed()), "{:?}", began.elapsed());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn members_and_ephemeral_keys_expire_although_the_other_nodes_keep_restarting() -> Result {
    let network = MemoryNetwork::new(1);
    let address = |number: u8| SocketAddr::from(([10, 0, 0, number + 1], 7101));
    // A long gossip interval keeps the two hours short.
    let config = config(|it| it.gossip_interval = secs(10));
    let start = |number: u8| {
        let builder = node(&network).config(config.clone()).bind(address(number));
        builder.name(format!("n{number}")).seeds([0, 1].map(address)).start()
    };
    let mut nodes = [start(0).await?, start(1).await?];
    let [crashes, leaves] = [start(2).await?, start(3).await?];
    sleep(MINUTE).await;
    crashes.map().write(Write::put("service", "x").ephemeral()).await?;
    sleep(secs(1)).await;
    leaves.leave().await?;
    crashes.abort().await;

    // Each node lives for 25 minutes. The listed members and the hidden keys are counted before each restart.
    let mut counts = Vec::new();
    for _ in 0..5 {
        sleep(24 * MINUTE).await;
        counts.push(nodes.each_ref().map(|it| (it.members().len(), it.map().status().hidden)));
        for (number, node) in (0..).zip(&mut nodes) {
            node.leave().await?;
            *node = start(number).await?;
            sleep(MINUTE / 2).await;
        }
    }
    let expected = [(4, 1), (4, 1), (4, 0), (4, 0), (2, 0)];
    assert_eq!(counts, expected.map(|it| [it; 2]));
    assert!(matches!(nodes[0].send("x").await?, Outcome::Met(_)));
    Ok(())
}

/// Pods that a scheduler replaces. The first one is the seed of all others.
struct Pods {
    network: MemoryNetwork,
    replaces: bool,
    /// How many bytes are appended to each name.
    padding: usize,
    running: Vec<Cluster>,
    started: u32,
}

impl Pods {
    async fn new(count: usize, replaces: bool) -> Result<Self> {
        Self::padded(count, replaces, 0).await
    }

    async fn padded(count: usize, replaces: bool, padding: usize) -> Result<Self> {
        let network = MemoryNetwork::new(1);
        let mut pods = Self { network, replaces, padding, running: Vec::new(), started: 0 };
        for _ in 0..count {
            pods.add().await?;
        }
        sleep(secs(10)).await;
        Ok(pods)
    }

    /// The builder of a pod with a new name.
    fn builder(&mut self) -> ClusterBuilder {
        self.started += 1;
        let config = config(|it| it.replace_crashed = self.replaces);
        let seed = self.running.first().map(Cluster::address);
        let name = format!("pod-{}{}", self.started, "x".repeat(self.padding));
        node(&self.network).config(config).name(name).seeds(seed)
    }

    async fn add(&mut self) -> Result {
        let pod = self.builder().join().await?;
        self.running.push(pod);
        Ok(())
    }

    /// Crashes the oldest pod but the seed, and returns that pod.
    async fn crash(&mut self) -> Cluster {
        let pod = self.running.remove(1);
        pod.abort().await;
        pod
    }

    fn failed(&self) -> Vec<String> {
        failed(&self.running[0])
    }
}

#[tokio::test(start_paused = true)]
async fn a_join_replaces_a_crashed_member_before_or_after_its_failure_is_declared() -> Result {
    for delay in [millis(100), secs(30)] {
        let mut pods = Pods::new(3, true).await?;
        for _ in 0..4 {
            pods.crash().await;
            sleep(delay).await;
            pods.add().await?;
            sleep(secs(20)).await;
            assert_available(&pods.running).await?;
            assert!(matches!(pods.running[0].send("x").await?, Outcome::Met(it) if it.of == 3));
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn members_without_space_for_the_release_tag_are_replaced_too() -> Result {
    let mut pods = Pods::padded(3, true, 170).await?;
    assert!(pods.running[0].members().iter().all(|it| it.release().is_none()));
    pods.crash().await;
    until(|| pods.failed().len() == 1).await;
    pods.add().await?;
    until(|| pods.failed().is_empty()).await;
    assert_available(&pods.running).await
}

#[tokio::test(start_paused = true)]
async fn without_the_setting_crashed_members_count_and_the_refusal_names_it() -> Result {
    let mut pods = Pods::new(3, false).await?;
    for _ in 0..3 {
        pods.crash().await;
        pods.add().await?;
        sleep(secs(20)).await;
    }
    let sending = pods.running[0].send("x").confirmed_by(Recipients::live());
    let error = sending.await.expect_err("three of six are no majority");
    assert!(error.to_string().contains("3 of 6"), "{error}");
    assert!(error.advice().is_some_and(|it| it.contains("`replace_crashed`")), "{error:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn each_join_replaces_one_member_even_if_all_join_at_once() -> Result {
    let mut pods = Pods::new(11, true).await?;
    for _ in 0..5 {
        pods.crash().await;
    }
    until(|| pods.failed().len() == 5).await;
    for _ in 0..4 {
        let pod = pods.builder().start().await?;
        pods.running.push(pod);
    }
    sleep(secs(30)).await;
    assert!(pods.running.iter().all(|pod| failed(pod).len() == 1), "{:?}", pods.failed());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_leaves_the_healthy_members_available() -> Result {
    let mut pods = Pods::new(3, true).await?;
    for _ in 0..10 {
        let task = pods.builder().start().await?;
        sleep(secs(5)).await;
        task.abort().await;
        sleep(secs(25)).await;
        assert_available(&pods.running).await?;
        assert_eq!(pods.failed().len(), 1);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_join_does_not_replace_a_member_that_crashes_later() -> Result {
    let mut pods = Pods::new(4, true).await?;
    pods.crash().await;
    sleep(MINUTE).await;
    assert_eq!(pods.failed(), ["pod-2"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_that_takes_over_a_name_or_an_address_replaces_no_further_member() -> Result {
    for (keeps_name, keeps_address) in [(true, true), (true, false), (false, true)] {
        let mut pods = Pods::new(5, true).await?;
        pods.crash().await;
        let earlier = pods.crash().await;
        until(|| pods.failed().len() == 2).await;
        let mut builder = pods.builder();
        if keeps_name {
            builder = builder.name("pod-3");
        }
        if keeps_address {
            builder = builder.bind(earlier.address());
        }
        let _pod = builder.join().await?;
        sleep(secs(30)).await;
        assert!(pods.failed().contains(&"pod-2".into()), "{keeps_name}, {keeps_address}");
        assert!(pods.running[0].diagnostics().absent_members().is_empty());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn members_that_restart_together_replace_no_member() -> Result {
    let mut pods = Pods::new(5, true).await?;
    pods.crash().await;
    until(|| pods.failed().len() == 1).await;
    // The seed has seen the restarts, but its answers come after those of the restarted members.
    pods.network.set_link(pods.running[0].address(), Link::default().delay(millis(20)));
    for number in 3..=5 {
        let address = pods.crash().await.address();
        let pod = pods.builder().name(format!("pod-{number}")).bind(address).start().await?;
        pods.running.push(pod);
    }
    sleep(secs(30)).await;
    assert_eq!(pods.failed(), ["pod-2"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn forgetting_a_replaced_member_again_replaces_no_further_member() -> Result {
    let mut pods = Pods::new(5, true).await?;
    pods.crash().await;
    pods.crash().await;
    until(|| pods.failed().len() == 2).await;
    pods.add().await?;
    sleep(secs(10)).await;
    let members = pods.running[0].members();
    let replaced = members.iter().find(|it| it.state() == MemberState::Left).ok_or("none")?;
    pods.running[0].forget(replaced.name())?;
    sleep(secs(10)).await;
    assert_eq!(pods.failed().len(), 1);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_joiner_on_the_smaller_side_of_a_fresh_partition_replaces_no_member() -> Result {
    let mut pods = Pods::new(5, true).await?;
    let joiner = SocketAddr::from(([10, 9, 9, 9], 7101));
    let larger = Vec::from_iter(pods.running[1..].iter().map(Cluster::address));
    pods.network.partition([pods.running[0].address(), joiner], larger);
    let joiner = pods.builder().bind(joiner).start().await?;
    sleep(2 * MINUTE).await;
    assert_eq!([pods.failed().len(), failed(&joiner).len()], [4, 4]);
    assert!(joiner.freshness().is_err());
    Ok(())
}
