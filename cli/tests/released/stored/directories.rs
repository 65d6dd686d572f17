//! Data directories: the map and the remembered members in `map.redb`, and the states of durable
//! protocols in `protocols.redb`.

use std::fs;
use std::path::PathBuf;

use rumormill::cluster::map::read_data_dir;
use rumormill::cluster::{Cluster, Event, MemoryNetwork, Warning};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::process::LIMIT;
use crate::protocols::Total;
use crate::support::{Result, copy_of, node, start, until};

/// The agent `web-1` wrote each directory. Of the other members, `batch-1` had left, `cache-1` had
/// failed, and `db-1` owned an ephemeral key.
#[test]
fn a_directory_has_the_same_entries_and_members() -> Result {
    let expected: [(&str, &[u8]); 5] = [
        ("binary", b"\xff\xfe\0"),
        ("empty", b""),
        ("flags/dark-mode", b"on"),
        ("grüße/\"quoted\" key", "zwei\nZeilen\t✓".as_bytes()),
        ("long", &b"0123456789".repeat(300)),
    ];
    let expected = expected.map(|(key, value)| (key.to_owned(), value.to_vec()));
    for release in ["0.1.0", "0.1.7"] {
        let runtime = Runtime::new()?;
        let folder = copy_of(release, &format!("map-{release}"))?;
        let map = node(&runtime, &folder)?.map();
        let entries = map.list("").map(|it| (it.key().to_owned(), it.value().to_vec()));
        assert_eq!(Vec::from_iter(entries), expected, "{release}");
        assert_eq!((map.status().hidden, map.status().tombstones), (1, 1), "{release}");

        let status = start(&folder, "status --json").finish().json();
        let absent = status["absent"].as_array().ok_or("a list")?;
        let mut names = Vec::from_iter(absent.iter().filter_map(|it| it["name"].as_str()));
        names.sort_unstable();
        assert_eq!(names, ["cache-1", "db-1"], "{release}");
    }
    Ok(())
}

/// The export omits the ephemeral key in the directory of 0.1.7.
#[test]
fn a_directory_is_exported_without_a_node_and_opened_by_one() -> Result {
    for (release, keys) in [("0.1.2", 2), ("0.1.7", 6)] {
        let folder = copy_of(release, &format!("backup-{release}"))?;
        let export = fs::read_to_string(folder.join("export.jsonl"))?;
        let exported = start(&folder, "kv export --data-dir .").finish();
        assert_eq!((exported.code, exported.out), (Some(0), export), "{release}");
        assert_eq!(read_data_dir(&folder)?.items().count(), keys, "{release}");

        let runtime = Runtime::new()?;
        let value = node(&runtime, &folder)?.map().get("flags/dark-mode");
        assert_eq!(value.as_deref(), Some(&b"on"[..]), "{release}");
    }
    Ok(())
}

/// In each directory, the node `a` of an application has written one key, and a total of 300.
#[tokio::test]
async fn a_durable_protocol_recovers_or_migrates_its_state() -> Result {
    for stored in ["0.1.3", "0.1.4", "0.1.5", "0.1.6", "0.1.7/application"] {
        assert_eq!(recovered_total::<1>(stored).await?, 300, "{stored}");
        assert_eq!(recovered_total::<2>(stored).await?, 3000, "{stored}");
    }
    Ok(())
}

async fn recovered_total<const FORMAT: u32>(stored: &str) -> Result<u64> {
    let folder = copy_of(stored, &format!("format-{FORMAT}/{stored}"))?;
    let node = Cluster::builder().name("a").data_dir(folder);
    let node = node.durable_protocol("total", 1, Total::<FORMAT>(0)).join().await?;
    assert_eq!(node.map().get("flags/dark-mode").as_deref(), Some(&b"on"[..]), "{stored}");
    Ok(node.protocol::<Total<FORMAT>>("total")?.call(0).timeout(LIMIT).await?)
}

/// A copy of the data directory of an agent without a name, which remembers one other member.
fn directory_of_unnamed_node(test: &str) -> Result<PathBuf> {
    let folder = copy_of("0.1.5", test)?;
    fs::rename(folder.join("unnamed.redb"), folder.join("map.redb"))?;
    fs::remove_file(folder.join("protocols.redb"))?;
    Ok(folder)
}

#[tokio::test]
async fn the_stored_address_reveals_a_copied_directory() -> Result {
    let folder = directory_of_unnamed_node("foreign-data")?;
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
    let folder = directory_of_unnamed_node("adoption")?;
    let _node = start(&folder, "run --config copy.toml");
    until(|| start(&folder, "status").finish().code == Some(0));
    assert_eq!(start(&folder, "kv get flags/dark-mode").finish().out, "on");
    Ok(())
}
