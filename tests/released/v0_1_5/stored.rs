//! Files that the release has written: data directories and traces. Also its settings.

use std::fs;
use std::path::{Path, PathBuf};

use rumormill::Cluster;
use rumormill::cluster::{Event, MemoryNetwork, Warning};
use rumormill::trace::replay_protocol;
use serde_json::json;
use tokio::time::timeout;

use super::{DATA, Result};
use crate::early_0_1_0::agent::start;
use crate::early_0_1_0::private_copy;
use crate::process::{LIMIT, Running, command};
use crate::v0_1_0::agent::until;
use crate::v0_1_3::application::Total;

#[tokio::test]
async fn the_map_and_a_durable_protocol_recover() -> Result {
    let node = Cluster::builder().name("a").data_dir(private_copy(DATA, "released-0-1-5-data")?);
    let node = node.durable_protocol("total", 1, Total::<1>(0)).join().await?;
    assert_eq!(node.map().get("flags/dark-mode").as_deref(), Some(&b"on"[..]));
    assert_eq!(node.protocol::<Total>("total")?.call(0).timeout(LIMIT).await?, 300);
    Ok(())
}

/// A copy of the data directory of an agent without a name, which remembers one other member.
fn directory_of_unnamed_node(test: &str) -> Result<PathBuf> {
    let folder = private_copy(DATA, test)?;
    fs::rename(folder.join("unnamed.redb"), folder.join("map.redb"))?;
    fs::remove_file(folder.join("protocols.redb"))?;
    Ok(folder)
}

/// This release is the first that stores the node's own address.
#[tokio::test]
async fn the_stored_address_reveals_a_copied_directory() -> Result {
    let folder = directory_of_unnamed_node("released-foreign-data")?;
    // On a real network, the node would send to the port of the remembered member.
    let node = Cluster::builder().network(&MemoryNetwork::new(1));
    let node = node.data_dir(folder).start().await?;
    let mut events = node.events();
    loop {
        let event = timeout(LIMIT, events.next()).await?.ok_or("the node has stopped")?;
        if let Event::Warning(Warning::ForeignData(writer)) = event {
            assert_eq!(writer, "127.0.0.1:50203");
            return Ok(());
        }
    }
}

#[test]
fn a_separate_cluster_adopts_a_copied_directory() -> Result {
    let folder = directory_of_unnamed_node("released-adoption")?;
    let _node = start(&folder, "run --config copy.toml");
    until(|| start(&folder, "status").finish().code == Some(0));
    assert_eq!(start(&folder, "kv get flags/dark-mode").finish().out, "on");
    Ok(())
}

/// In `node.trace`, one of two agents writes, sends and queries.
#[test]
fn the_traces_replay() -> Result {
    for (file, steps) in [("node.trace", 47), ("hosted.trace", 2)] {
        let replayed = start(Path::new(DATA), &format!("replay --json {file}")).finish();
        assert_eq!(replayed.code, Some(0), "{replayed:?}");
        assert_eq!(replayed.json()[0]["steps"], steps, "{file}");
    }
    let trace = fs::read(format!("{DATA}/hosted.trace"))?;
    assert_eq!(replay_protocol::<Total>(&trace, "total", 1)?.steps, 2);
    Ok(())
}

#[test]
fn every_new_setting_is_read_from_a_key_and_from_a_variable() -> Result {
    let folder = private_copy(DATA, "released-0-1-5-settings")?;
    for (file, key, text, values) in [
        ("node.toml", "skip_lagging", "false", json!([true, false])),
        ("copy.toml", "adopt_data_from", "shop", json!(["rumormill", "shop"])),
    ] {
        let read = [None, Some(text)].map(|variable| {
            let mut check = command(&["run", "--config", file, "--check-config", "--json"]);
            check.envs(variable.map(|text| (format!("RUMORMILL_{}", key.to_uppercase()), text)));
            // The stored map does not belong to `shop`, so the check would refuse it.
            check.arg("--data-dir=empty").current_dir(&folder);
            Running::of(check).finish().json()[key].take()
        });
        assert_eq!(json!(read), values, "{key}");
    }
    Ok(())
}
