//! Nodes that start from the data directory of another node.

use std::path::Path;

use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, Event, JoinError, MemoryNetwork, StartError, Warning,
};
use tempfile::tempdir;
use tokio::time::{sleep, timeout};

use crate::support::{Result, config, find, node, secs, until};

const ORIGINAL: &str = "127.0.0.1:7101";
const CLONE: &str = "127.0.0.1:7102";

/// Lets a member with this name store a key in `directory`, and stop. Returns the other member.
async fn production(network: &MemoryNetwork, directory: &Path, name: &str) -> Result<Cluster> {
    let seed = node(network).join().await?;
    let original = node(network).bind(ORIGINAL).name(name).data_dir(directory);
    let original = original.seed(seed.address()).join().await?;
    original.map().put("flag", "on").await?;
    original.leave().await?;
    Ok(seed)
}

fn staging(network: &MemoryNetwork, directory: &Path, source: Option<&str>) -> ClusterBuilder {
    node(network).bind(CLONE).name("staging").data_dir(directory).config(config(|it| {
        it.label = "staging".into();
        it.adopt_data_from = source.map(Into::into);
    }))
}

/// The other node that a warning names as the writer of the directory.
async fn foreign_writer(node: &Cluster) -> Option<String> {
    let pick = |event| match event {
        Event::Warning(Warning::ForeignData(writer)) => Some(writer),
        _ => None,
    };
    timeout(secs(30), find(&mut node.events(), pick)).await.ok()
}

#[tokio::test(start_paused = true)]
async fn a_restarted_node_rejoins_by_itself_and_a_clone_does_not() -> Result {
    for (stored_name, name, address, expected) in [
        ("db", "staging", CLONE, Some("db")),
        ("db", "", CLONE, Some("db")),
        ("", "", CLONE, Some(ORIGINAL)),
        ("db", "db", CLONE, None),
        ("", "", ORIGINAL, None),
    ] {
        let network = MemoryNetwork::new(1);
        let directory = tempdir()?;
        let seed = production(&network, directory.path(), stored_name).await?;
        let clone =
            node(&network).bind(address).name(name).data_dir(directory.path()).start().await?;
        assert_eq!(foreign_writer(&clone).await.as_deref(), expected, "{stored_name} {name}");
        sleep(secs(30)).await;
        assert_eq!(seed.member(clone.id()).is_some(), expected.is_none(), "{stored_name} {name}");
        assert_eq!(clone.map().get("flag"), Some("on".into()));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_clone_joins_only_through_its_seeds_also_after_a_restart() -> Result {
    let network = MemoryNetwork::new(5);
    let directory = tempdir()?;
    let seed = production(&network, directory.path(), "db").await?;
    let clone = node(&network).bind(CLONE).name("staging").data_dir(directory.path());
    for builder in [clone.clone().seed("127.0.0.1:9"), clone.clone(), clone.clone()] {
        let clone = builder.start().await?;
        sleep(secs(30)).await;
        assert_eq!(seed.member(clone.id()), None);
        clone.abort().await;
    }
    let clone = clone.seed(seed.address()).join().await?;
    assert!(seed.member(clone.id()).is_some());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_adopted_directory_keeps_its_map_and_loses_its_members_for_good() -> Result {
    let network = MemoryNetwork::new(2);
    let directory = tempdir()?;
    let _seed = production(&network, directory.path(), "db").await?;
    for source in [Some("rumormill"), None] {
        // The seed is silent, so the node never has a member list of its own to store.
        let clone = staging(&network, directory.path(), source).seed("127.0.0.1:9").start().await?;
        assert_eq!(clone.diagnostics().absent_members(), []);
        assert_eq!(clone.map().get("flag"), Some("on".into()));
        assert_eq!(foreign_writer(&clone).await, None);
        clone.abort().await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_adopted_map_spreads_in_its_new_cluster_whose_members_are_remembered() -> Result {
    let network = MemoryNetwork::new(3);
    let directory = tempdir()?;
    let seed = production(&network, directory.path(), "db").await?;
    let adopting = staging(&network, directory.path(), Some("rumormill"));
    let clone = adopting.clone().join().await?;
    let peer = node(&network).config(config(|it| it.label = "staging".into()));
    let peer = peer.seed(CLONE).join().await?;
    until(|| peer.map().get("flag").is_some()).await;
    peer.map().delete("flag").await?;
    sleep(secs(30)).await;
    assert_eq!(seed.map().get("flag"), Some("on".into()));

    clone.abort().await;
    peer.abort().await;
    let restarted = adopting.start().await?;
    assert_eq!(restarted.diagnostics().absent_members().len(), 1);
    assert_eq!(restarted.map().get("flag"), None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn only_the_named_cluster_is_adopted_and_only_under_another_label() -> Result {
    let network = MemoryNetwork::new(4);
    let directory = tempdir()?;
    let _seed = production(&network, directory.path(), "db").await?;
    let third = staging(&network, directory.path(), Some("third")).start().await;
    assert!(matches!(third, Err(JoinError::Start(StartError::OtherCluster(_)))));
    let own = staging(&network, directory.path(), Some("staging")).start().await;
    assert!(matches!(own, Err(JoinError::Start(StartError::Config(_)))));
    Ok(())
}
