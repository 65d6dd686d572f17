//! Members that count although the list has no entry for them, and entries that do not count.

use std::net::SocketAddr;

use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, Config, Member, MemoryNetwork, Outcome, RotationError,
};
use rumormill_tokio::{Key, KeyRing};
use tempfile::{TempDir, tempdir};
use tokio::time::sleep;

use crate::support::*;

/// Six hosts that are all seeds. Each node is named by a letter, and always starts with the first
/// key.
struct Site {
    network: MemoryNetwork,
    disks: Option<TempDir>,
    config: Config,
}

fn address(host: usize) -> SocketAddr {
    ([127, 0, 0, 1], 7101 + host as u16).into()
}

impl Site {
    fn volatile() -> Self {
        Self { network: MemoryNetwork::new(1), disks: None, config: Config::default() }
    }

    fn durable() -> Result<Self> {
        Ok(Self { disks: Some(tempdir()?), ..Self::volatile() })
    }

    fn node(&self) -> ClusterBuilder {
        let node = node(&self.network).config(self.config.clone());
        node.keys(KeyRing::new(Key::from_bytes([1; 32]))).store_keys(|_| async { Ok(()) })
    }

    /// Starts one node for each letter of `hosts`, on the host with that index. A capital letter is
    /// a second node of the same name, with its own disk.
    async fn start(&self, hosts: &str) -> Result<Vec<Cluster>> {
        let mut nodes = Vec::new();
        for (host, letter) in hosts.char_indices().filter(|(_, it)| *it != '.') {
            let node = self.node().name(letter.to_ascii_lowercase()).bind(address(host));
            let disk = self.disks.iter().map(|it| it.path().join(u32::from(letter).to_string()));
            let node = disk.fold(node.seeds((0..6).map(address)), ClusterBuilder::data_dir);
            nodes.push(node.start().await?);
        }
        until(|| nodes.iter().all(|it| it.readiness().is_ok())).await;
        sleep(secs(20)).await;
        Ok(nodes)
    }

    /// Starts nodes, and stops all but the last.
    async fn survivor(&self, hosts: &str, end: End) -> Result<Cluster> {
        let mut nodes = self.start(hosts).await?;
        let last = nodes.pop().expect("a node");
        stop(nodes, end).await?;
        Ok(last)
    }
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum End {
    Crash,
    Leave,
}

async fn stop(nodes: impl IntoIterator<Item = Cluster>, end: End) -> Result {
    for node in nodes {
        match end {
            End::Crash => node.abort().await,
            End::Leave => {
                node.leave().await?;
                sleep(secs(2)).await;
            }
        }
    }
    Ok(())
}

fn names(members: &[Member]) -> String {
    let mut names = Vec::from_iter(members.iter().map(Member::name));
    names.sort_unstable();
    names.concat()
}

/// The number of members, if all confirm a message.
async fn all(node: &Cluster) -> Option<u32> {
    let Ok(Outcome::Met(reach)) = node.send("x").await else { return None };
    Some(reach.of)
}

/// The members for which a rotation waits; none if it completes.
async fn awaited(node: &Cluster) -> String {
    match node.rotate_key().timeout(secs(15)).await {
        Ok(_) => String::new(),
        Err(RotationError::Incomplete(rotation)) => names(&rotation.waiting),
        Err(error) => panic!("{error}"),
    }
}

#[tokio::test(start_paused = true)]
async fn restarted_nodes_miss_a_member_wherever_they_run() -> Result {
    for hosts in ["bc.", "cb.", "b.c", "c.b", ".cb", "b..c"] {
        let site = Site::durable()?;
        stop(site.start("abc").await?, End::Crash).await?;
        let nodes = site.start(hosts).await?;
        for node in &nodes {
            assert_eq!(names(&node.diagnostics().absent_members()), "a", "{hosts}");
            assert_eq!((all(node).await, &*awaited(node).await), (None, "a"), "{hosts}");
        }
        let free = hosts.find('.').expect("a free host");
        let late = site.start(&(".".repeat(free) + "a")).await?;
        for node in nodes.iter().chain(&late) {
            assert_eq!((all(node).await, &*awaited(node).await), (Some(3), ""), "{hosts}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_process_accounts_for_one_of_two_twins() -> Result {
    for (hosts, absent) in [("a.b", "a"), ("...ba", "a"), ("...baA", "")] {
        let site = Site::durable()?;
        stop(site.start("Aab").await?, End::Crash).await?;
        for node in &site.start(hosts).await? {
            assert_eq!(names(&node.diagnostics().absent_members()), absent, "{hosts}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_new_name_replaces_the_member_at_its_address() -> Result {
    let site = Site::durable()?;
    stop(site.start("abc").await?, End::Crash).await?;
    let c = site.survivor("xbc", End::Crash).await?;
    for node in site.start("yb").await?.iter().chain([&c]) {
        assert_eq!((all(node).await, &*awaited(node).await), (Some(3), ""));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_survivor_counts_a_displaced_member_until_it_is_back() -> Result {
    for end in [End::Crash, End::Leave] {
        for starts in [&["bc"][..], &["b", ".c"], &[".c", "b"], &["c.b"]] {
            let site = Site::volatile();
            let (d, mut nodes) = (site.survivor("abcd", end).await?, Vec::new());
            for hosts in starts {
                nodes.extend(site.start(hosts).await?);
            }
            let client = site.node().config(config(|it| it.client = true)).seed(d.address());
            for sender in [&d, &client.join().await?] {
                assert_eq!(all(sender).await, (end == End::Leave).then_some(3), "{starts:?}");
            }
            assert_eq!(awaited(&d).await, "a", "{end:?} {starts:?}");
            nodes.extend(site.start("....a").await?);
            assert_eq!((all(&d).await, &*awaited(&d).await), (Some(4), ""), "{end:?} {starts:?}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_displaced_member_can_be_left_out_and_forgotten() -> Result {
    for (end, expected_size) in [(End::Crash, None), (End::Leave, None), (End::Crash, Some(3))] {
        let site =
            Site { config: config(|it| it.expected_size = expected_size), ..Site::durable()? };
        let d = site.survivor("abcd", end).await?;
        let nodes = site.start("bc").await?;
        assert_eq!(all(&d).await.is_some(), end == End::Leave);
        for node in nodes.iter().chain([&d]).filter(|_| end == End::Crash) {
            assert_eq!(names(&node.rotate_key().without_failed(true).await?.absent), "a");
            assert_eq!(names(&node.rotate_key().without([address(0)]).await?.absent), "a");
        }
        assert_eq!(names(&d.forget("a")?), "a");
        sleep(secs(1)).await;
        for node in nodes.iter().chain([&d]) {
            assert_eq!((all(node).await, &*awaited(node).await), (Some(3), ""), "{end:?}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_that_has_refuted_a_suspicion_is_displaced_like_any_other() -> Result {
    let site = Site::volatile();
    let mut nodes = site.start("abc").await?;
    let c = nodes.pop().expect("a node");
    site.network.partition([address(0)], [1, 2].map(address));
    sleep(secs(20)).await;
    site.network.heal();
    until(|| c.member(nodes[0].id()).is_some_and(|it| it.incarnation() > Some(1))).await;
    stop(nodes, End::Crash).await?;
    let _b = site.start("b").await?;
    assert_eq!((all(&c).await, &*awaited(&c).await), (None, "a"));
    Ok(())
}

async fn counts_for(retention: u64, end: End) -> Result {
    let config = config(|it| it.member_retention = Some(secs(retention)));
    let site = Site { config, ..Site::volatile() };
    let c = site.survivor("abc", end).await?;
    let b = site.start("b").await?;
    // Handshakes with the seeds that are down would take most of the time.
    b.iter().chain([&c]).try_for_each(|it| it.set_seeds(None::<&str>))?;
    sleep(secs(retention - 100)).await;
    assert_eq!(awaited(&c).await, "a");
    sleep(secs(200)).await;
    assert_eq!((all(&c).await, &*awaited(&c).await), (Some(2), ""));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_displaced_member_counts_for_a_shortened_retention() -> Result {
    counts_for(120, End::Crash).await?;
    counts_for(120, End::Leave).await
}

#[tokio::test(start_paused = true)]
#[ignore = "slow; `.ci/full slow` runs it"]
async fn a_displaced_member_counts_for_the_default_retention() -> Result {
    counts_for(7200, End::Crash).await
}

#[tokio::test(start_paused = true)]
async fn a_rotation_waits_for_members_from_before_a_shutdown_and_a_rolling_restart() -> Result {
    for end in [End::Leave, End::Crash] {
        let site = Site::durable()?;
        stop(site.start("abcde").await?.into_iter().rev(), end).await?;
        let mut nodes = site.start("abc").await?;
        for hosts in ["a", ".b", "..c", "a"] {
            assert_eq!(all(&nodes[0]).await, (end == End::Leave).then_some(3));
            assert_eq!(awaited(&nodes[0]).await, "de", "{end:?}");
            stop([nodes.remove(0)], end).await?;
            nodes.extend(site.start(hosts).await?);
        }
        nodes.extend(site.start("...de").await?);
        assert_eq!(nodes[0].rotate_key().await?.members, 5);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_remembers_more_departed_members_than_it_tries_as_seeds() -> Result {
    let disk = tempdir()?;
    let network = MemoryNetwork::new(1);
    let durable = node(&network).bind(address(0)).data_dir(disk.path());
    let first = durable.clone().join().await?;
    for _ in 0..40 {
        stop([node(&network).seed(address(0)).join().await?], End::Leave).await?;
    }
    first.leave().await?;
    assert_eq!(durable.start().await?.diagnostics().departed_members().len(), 40);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_rotation_does_not_wait_for_predecessors() -> Result {
    for end in [End::Leave, End::Crash] {
        for site in [Site::volatile(), Site::durable()?] {
            let mut nodes = site.start("abc").await?;
            for hosts in ["...a", "....b", ".....c"] {
                stop([nodes.remove(0)], end).await?;
                nodes.extend(site.start(hosts).await?);
            }
            for node in &nodes {
                assert_eq!(node.list_keys().await?.members, 3);
                assert_eq!(node.rotate_key().await?.members, 3);
            }
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn no_rotation_waits_for_a_member_that_is_forgotten_or_was_locked_out_after_leaving() -> Result
{
    for hosts in [".b", "b"] {
        for (end, forgets) in [(End::Crash, true), (End::Leave, true), (End::Leave, false)] {
            let site = Site::durable()?;
            let c = site.survivor("abc", end).await?;
            let b = site.start(hosts).await?.remove(0);
            assert_eq!(awaited(&b).await, "a");
            match forgets {
                true => drop(c.forget("a")?),
                false => assert_eq!(names(&c.rotate_key().without_failed(true).await?.absent), "a"),
            }
            sleep(secs(5)).await;
            assert_eq!([awaited(&b).await, awaited(&c).await], [""; 2], "{hosts} {end:?}");
            stop([b, c], End::Crash).await?;
            assert_eq!(awaited(&site.start(".bc").await?[0]).await, "", "{hosts} {end:?}");
        }
    }
    Ok(())
}
