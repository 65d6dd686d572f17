//! The map and the members in a data directory.

use std::fs;
use std::path::Path;

use rumormill_tokio::cluster::map::{StoreError, WriteError};
use rumormill_tokio::cluster::{
    All, Cluster, ClusterBuilder, JoinError, MemoryNetwork, Outcome, SendError, StartError,
    Uncertainty,
};
use tempfile::tempdir;
use tokio::time::{Instant, sleep};

use crate::map::{contents, until_all_have};
use crate::support::{Result, config, node, paused_runtime, secs, until};

/// The node `n<number>`, with a fixed address and a directory below `root`.
fn durable(network: &MemoryNetwork, root: &Path, number: u16) -> ClusterBuilder {
    let name = format!("n{number}");
    node(network).bind(format!("127.0.0.1:{}", 7100 + number)).data_dir(root.join(&name)).name(name)
}

async fn three(network: &MemoryNetwork, root: &Path) -> Result<[Cluster; 3]> {
    let a = durable(network, root, 0).join().await?;
    let b = durable(network, root, 1).seed(a.address()).join().await?;
    let c = durable(network, root, 2).seed(a.address()).join().await?;
    Ok([a, b, c])
}

async fn crash(nodes: impl IntoIterator<Item = Cluster>) {
    for node in nodes {
        node.abort().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_restarts_without_seeds_and_knows_its_size() -> Result {
    let (network, root) = (MemoryNetwork::new(1), tempdir()?);
    let nodes = three(&network, root.path()).await?;
    nodes[1].map().put("service", "up").ephemeral().await?;
    assert!(
        matches!(nodes[1].map().put("a", "1").stored().await?, Outcome::Met(reach) if reach.have == 3)
    );
    crash(nodes).await;

    let c = durable(&network, root.path(), 2).join().await?;
    assert_eq!(contents(&c.map()), [("a".into(), "1".into())].into());
    sleep(secs(30)).await;
    assert!(!c.map().status().synchronized, "one of three is no majority");
    let b = durable(&network, root.path(), 1).join().await?;
    b.map().synchronized().await?;
    let refused = b.map().put("b", "2").confirmed_by(All).await;
    assert!(
        matches!(
            refused,
            Err(WriteError::Unconfirmable(SendError::Uncertain(Uncertainty::BelowExpectedSize {
                known: 2,
                expected: 3,
                ..
            })))
        ),
        "{refused:?}"
    );
    assert_eq!(
        b.diagnostics().absent_members().iter().map(|it| it.name()).collect::<Vec<_>>(),
        ["n0"]
    );

    // The node has a new address, and is recognised by its name.
    let _a = durable(&network, root.path(), 0).bind("127.0.0.1:7200").join().await?;
    assert!(matches!(b.map().put("b", "2").stored().await?, Outcome::Met(reach) if reach.of == 3));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_that_never_returns_can_be_forgotten() -> Result {
    let (network, root) = (MemoryNetwork::new(2), tempdir()?);
    let nodes = three(&network, root.path()).await?;
    let seed = nodes[0].address();
    crash(nodes).await;
    let restart = |number| durable(&network, root.path(), number).seed(seed).join();
    let (b, c) = tokio::try_join!(restart(1), restart(2))?;
    assert!(matches!(&b.forget("n0")?[..], [member] if member.name() == "n0"));
    for node in [b, c].iter() {
        assert!(matches!(node.send("hello").await?, Outcome::Met(reach) if reach.of == 2));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_does_not_wait_for_a_member_that_has_left_in_its_absence() -> Result {
    let (network, root) = (MemoryNetwork::new(3), tempdir()?);
    let [a, b, c] = three(&network, root.path()).await?;
    c.abort().await;
    b.leave().await?;
    sleep(secs(8000)).await;
    let c = durable(&network, root.path(), 2).join().await?;
    assert!(matches!(c.map().put("a", "1").stored().await?, Outcome::Met(reach) if reach.of == 2));
    assert_eq!(a.map().get("a"), Some("1".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_restored_backup_and_its_clone_undo_no_delete_and_lose_no_write() -> Result {
    let (network, root) = (MemoryNetwork::new(4), tempdir()?);
    let [a, b, c] = three(&network, root.path()).await?;
    let _ = c.map().put("gone", "x").stored().await?;
    c.leave().await?;
    fs::create_dir(root.path().join("n3"))?;
    fs::copy(root.path().join("n2/map.redb"), root.path().join("n3/map.redb"))?;
    let _ = a.map().delete("gone").stored().await?;

    let (c, d) = (
        durable(&network, root.path(), 2).start().await?,
        durable(&network, root.path(), 3).seed(a.address()).start().await?,
    );
    c.map().put("c", "1").await?;
    d.map().put("d", "2").await?;
    until_all_have(&[&a, &b, &c, &d], &[("c", "1"), ("d", "2")]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_without_a_directory_never_counts_as_having_stored() -> Result {
    let (network, root) = (MemoryNetwork::new(5), tempdir()?);
    let a = durable(&network, root.path(), 0).join().await?;
    let b = node(&network).seed(a.address()).join().await?;
    let begun = Instant::now();
    let outcome = a.map().put("a", "1").stored().await?;
    assert!(matches!(outcome, Outcome::Missed(reach) if reach.silent == [b.id()]));
    assert!(begun.elapsed() < secs(1));
    assert!(
        matches!(b.map().put("b", "2").stored().at_least(1).await?, Outcome::Met(reach) if reach.silent == [b.id()])
    );
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_directory_is_refused_to_a_second_node_and_to_another_cluster() -> Result {
    let (network, root) = (MemoryNetwork::new(6), tempdir()?);
    let again = || node(&network).data_dir(root.path());
    let first = again().join().await?;
    assert!(matches!(again().join().await, Err(JoinError::Store(StoreError::InUse(_)))));
    first.map().put("a", "1").await?;
    first.leave().await?;
    let other = again().config(config(|it| it.label = "other".into())).join().await;
    assert!(matches!(other, Err(JoinError::Start(StartError::OtherCluster(_)))));
    assert_eq!(again().join().await?.map().get("a"), Some("1".into()));
    let file = node(&network).data_dir(root.path().join("map.redb")).join().await;
    assert!(matches!(file, Err(JoinError::Store(StoreError::Io { .. }))));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn nodes_that_have_left_one_by_one_find_the_one_with_a_fixed_address() -> Result {
    let (network, root) = (MemoryNetwork::new(10), tempdir()?);
    for node in three(&network, root.path()).await? {
        node.leave().await?;
        sleep(secs(1)).await;
    }
    let a = durable(&network, root.path(), 0).start().await?;
    let moved = |number| durable(&network, root.path(), number).bind("127.0.0.1:0").join();
    let _others = tokio::try_join!(moved(1), moved(2))?;
    assert!(matches!(a.map().put("a", "1").stored().await?, Outcome::Met(reach) if reach.of == 3));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_file_shrinks_after_its_keys_are_deleted() -> Result {
    for leaves in [true, false] {
        let root = tempdir()?;
        let a = node(&MemoryNetwork::new(12)).data_dir(root.path()).join().await?;
        let length = || fs::metadata(root.path().join("map.redb")).map(|file| file.len());
        for number in 0..24 {
            a.map().put(format!("key-{number}"), vec![0; 1 << 20]).await?;
        }
        let _ = a.map().put("last", "x").stored().at_least(1).await?;
        assert!(length()? > 48 << 20);
        for number in 0..23 {
            a.map().delete(format!("key-{number}")).await?;
        }
        assert!(length()? > 44 << 20, "a compaction has interrupted the deletion");
        if leaves {
            a.leave().await?;
        } else {
            sleep(secs(6)).await;
        }
        assert!(length()? < 40 << 20);
    }
    Ok(())
}

/// The file has replaced, deleted and ephemeral entries, and one other member.
#[tokio::test(start_paused = true)]
async fn a_file_of_format_1_opens() -> Result {
    let root = tempdir()?;
    fs::write(root.path().join("map.redb"), include_bytes!("format-1.redb"))?;
    let node = node(&MemoryNetwork::new(9)).data_dir(root.path()).start().await?;
    assert_eq!(
        contents(&node.map()),
        [("a".into(), "new".into()), ("b".into(), "2".into())].into()
    );
    let status = node.map().status();
    assert_eq!((status.hidden, status.tombstones), (1, 2));
    assert!(matches!(&node.diagnostics().absent_members()[..], [member] if member.name() == "n1"));
    Ok(())
}

/// Some of the damage hits free pages, and is harmless.
#[tokio::test(start_paused = true)]
async fn a_damaged_file_is_refused_or_whole() -> Result {
    let (network, root) = (MemoryNetwork::new(7), tempdir()?);
    let (start, file) =
        (|| node(&network).data_dir(root.path()).start(), root.path().join("map.redb"));
    let first = start().await?;
    for number in 0..60 {
        let _ = first
            .map()
            .put(format!("key-{number}"), vec![number; 200])
            .stored()
            .at_least(1)
            .await?;
    }
    let (expected, crashed) = (contents(&first.map()), fs::read(&file)?);
    first.leave().await?;

    let mut refused = 0;
    for whole in [crashed, fs::read(&file)?] {
        let pages =
            whole.chunks(4096).enumerate().filter(|(_, page)| page.iter().any(|byte| *byte != 0));
        let offsets = pages
            .flat_map(|(page, _)| [2, 100].map(|at| 4096 * page + at))
            .chain((0..320).step_by(11));
        let flipped = offsets.map(|at| [&whole[..at], &[!whole[at]], &whole[at + 1..]].concat());
        for damaged in flipped.chain([0, 100, 5000].map(|length| whole[..length].to_vec())) {
            fs::write(&file, damaged)?;
            match start().await {
                Ok(node) => {
                    assert_eq!(contents(&node.map()), expected);
                    node.abort().await;
                }
                Err(JoinError::Store(StoreError::Damaged { cause, .. })) => {
                    assert!(!cause.contains("panic"), "{cause}");
                    refused += 1;
                }
                Err(other) => return Err(other.into()),
            }
        }
    }
    assert!(refused > 20, "{refused}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_later_format_of_redb_is_not_taken_for_damage() -> Result {
    let (network, root) = (MemoryNetwork::new(7), tempdir()?);
    let builder = node(&network).data_dir(root.path());
    builder.clone().join().await?.leave().await?;
    let file = root.path().join("map.redb");
    let mut bytes = fs::read(&file)?;
    // Each of the two commit slots begins with the version.
    bytes[64] = 4;
    fs::write(&file, &bytes)?;
    assert!(matches!(builder.check_data_dir(), Err(JoinError::Store(StoreError::Damaged { .. }))));
    bytes[192] = 4;
    fs::write(&file, &bytes)?;
    for error in [builder.check_data_dir().err(), builder.start().await.err()] {
        let is_later =
            matches!(error, Some(JoinError::Store(StoreError::LaterRedbFormat { format: 4, .. })));
        assert!(is_later, "{error:?}");
    }
    assert!(fs::read(&file)? == bytes);
    Ok(())
}

/// Checks the bound that the manual states.
#[tokio::test(start_paused = true)]
#[ignore = "slow; `.ci/full slow` runs it"]
async fn deleted_keys_do_not_fill_the_file() -> Result {
    let (network, root) = (MemoryNetwork::new(8), tempdir()?);
    let a = durable(&network, root.path(), 0).join().await?;
    for number in 0..1_000_000 {
        a.map().put(format!("session/{number}"), vec![0; 100]).local().await?;
        a.map().delete(format!("session/{number}")).local().await?;
    }
    until(|| a.map().status().unstored == 0).await;
    assert!(a.map().status().tombstones < 50_000);
    let length = fs::metadata(root.path().join("n0/map.redb"))?.len();
    println!("the file has {length} bytes");
    assert!(length < 40 << 20);
    Ok(())
}

#[test]
fn one_seed_gives_one_run_with_data_directories() -> Result {
    let run = || {
        paused_runtime()?.block_on(async {
            let (network, root, begun) = (MemoryNetwork::new(20), tempdir()?, Instant::now());
            network.set_loss(0.1);
            let nodes = three(&network, root.path()).await?;
            for (key, node) in (0..60).zip(nodes.iter().cycle()) {
                let _ = node.map().put(key.to_string(), "v").stored().confirmed_by(All).await?;
            }
            Result::Ok((begun.elapsed(), network.sent(), nodes.map(|it| it.metrics().counters)))
        })
    };
    assert_eq!(run()?, run()?);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_check_refuses_only_a_directory_on_which_no_node_could_start() -> Result {
    let (network, root) = (MemoryNetwork::new(1), tempdir()?);
    let own = durable(&network, root.path(), 0);
    let foreign = own.clone().config(config(|it| it.label = "staging".into()));
    assert!(own.check_data_dir()?.is_none());
    assert!(!root.path().join("n0").exists());

    let running = own.clone().join().await?;
    assert!(matches!(running.map().put("a", "1").stored().await?, Outcome::Met(_)));
    #[cfg(unix)]
    assert!(matches!(foreign.check_data_dir()?, Some(StoreError::InUse(_))));
    running.leave().await?;

    assert!(own.check_data_dir()?.is_none());
    assert!(matches!(foreign.check_data_dir(), Err(JoinError::Start(StartError::OtherCluster(_)))));
    assert!(own.clone().label("staging").check_data_dir().is_err());
    let adopting = config(|it| {
        it.label = "staging".into();
        it.adopt_data_from = Some("rumormill".into());
    });
    assert!(foreign.config(adopting).check_data_dir()?.is_none());
    fs::write(root.path().join("n0/map.redb"), "damaged")?;
    assert!(matches!(own.check_data_dir(), Err(JoinError::Store(StoreError::Damaged { .. }))));
    Ok(())
}
