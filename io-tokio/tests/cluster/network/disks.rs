//! Data directories in memory, and disks that are slow or fail.

use std::time::Duration;

use rumormill_tokio::cluster::map::StoreError;
use rumormill_tokio::cluster::{Cluster, Event, JoinError, MemoryNetwork, Outcome, Warning};
use tokio::time::sleep;

use crate::support::*;

fn keys(node: &Cluster) -> Vec<String> {
    node.map().list("").map(|it| it.key().into()).collect()
}

#[tokio::test(start_paused = true)]
async fn a_crash_loses_exactly_the_unfinished_commits_in_memory_and_in_files() -> Result {
    for is_simulated in [true, false] {
        let (network, root) = (MemoryNetwork::new(1), tempfile::tempdir()?);
        if is_simulated {
            network.simulate_disks();
        }
        let builder = node(&network).name("a").data_dir(root.path().join("data"));
        let first = builder.clone().join().await?;
        assert!(matches!(first.map().put("deleted", "").stored().await?, Outcome::Met(_)));
        first.map().delete("deleted").await?;
        assert!(matches!(first.map().put("synced", "").stored().await?, Outcome::Met(_)));
        assert!(matches!(
            builder.clone().join().await,
            Err(JoinError::Store(StoreError::InUse(_)))
        ));
        network.set_disk_latency(first.address(), secs(3));
        first.map().put("unsynced", "").local().await?;
        sleep(secs(2)).await;
        network.crash(first.address()).await?;

        let second = builder.clone().join().await?;
        assert_eq!(keys(&second), ["synced"]);
        network.set_disk_latency(second.address(), secs(3));
        second.map().put("written before leaving", "").local().await?;
        second.leave().await?;
        assert_eq!(keys(&builder.join().await?), ["synced", "written before leaving"]);
        assert_eq!(root.path().join("data").exists(), !is_simulated);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_write_is_stored_once_a_failing_or_hanging_disk_works_again() -> Result {
    for (is_failing, latency) in [(true, Duration::ZERO), (false, Duration::MAX)] {
        let network = MemoryNetwork::new(1);
        network.simulate_disks();
        let a = node(&network).data_dir("a").join().await?;
        assert!(matches!(a.map().put("first", "").stored().await?, Outcome::Met(_)));
        network.set_disk_failing(a.address(), is_failing);
        network.set_disk_latency(a.address(), latency);
        let writing = tokio::spawn(a.map().put("second", "").stored().into_future());
        sleep(secs(3)).await;
        assert!(!writing.is_finished());
        assert_eq!(a.map().status().store_error.is_some(), is_failing);

        network.set_disk_failing(a.address(), false);
        network.set_disk_latency(a.address(), Duration::ZERO);
        assert!(matches!(writing.await??, Outcome::Met(_)));
        network.crash(a.address()).await?;
        assert_eq!(keys(&node(&network).data_dir("a").join().await?), ["first", "second"]);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn two_spellings_of_a_path_name_the_same_directory() -> Result {
    let network = MemoryNetwork::new(1);
    network.simulate_disks();
    let a = node(&network).data_dir("a").join().await?;
    assert!(matches!(a.map().put("kept", "").stored().await?, Outcome::Met(_)));
    network.crash(a.address()).await?;
    assert_eq!(keys(&node(&network).data_dir("./a").join().await?), ["kept"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_hanging_disk_is_reported_but_a_pause_or_a_jump_of_the_clock_is_not() -> Result {
    let network = MemoryNetwork::new(1);
    network.simulate_disks();
    let a = node(&network).data_dir("a").join().await?;
    let mut events = a.events();
    let mut warnings = || {
        let events = std::iter::from_fn(|| events.try_next());
        Vec::from_iter(events.filter(|it| matches!(it, Event::Warning(_))))
    };
    sleep(secs(10)).await;
    network.set_disk_latency(a.address(), Duration::MAX);
    a.map().put("key", "").local().await?;
    for offset in [-3_600_000, 3_600_000] {
        network.set_clock_offset(a.address(), offset);
        sleep(secs(2)).await;
    }
    network.pause(a.address())?;
    sleep(secs(60)).await;
    network.resume(a.address())?;
    sleep(secs(2)).await;
    assert_eq!(warnings(), []);

    sleep(secs(8)).await;
    assert_eq!(warnings(), [Event::Warning(Warning::CommitOverdue)]);
    assert!(a.map().status().commit_overdue);
    network.set_disk_latency(a.address(), Duration::ZERO);
    until(|| !a.map().status().commit_overdue).await;
    Ok(())
}
