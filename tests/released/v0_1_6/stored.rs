//! Files that the release has written: a data directory and traces. Also its settings.

use std::fs;
use std::path::Path;

use rumormill::Cluster;
use rumormill::trace::replay_protocol;
use serde_json::json;

use super::{DATA, Result};
use crate::early_0_1_0::agent::start;
use crate::early_0_1_0::private_copy;
use crate::process::{LIMIT, Running, command};
use crate::v0_1_3::application::Total;

#[tokio::test]
async fn the_map_and_a_durable_protocol_recover() -> Result {
    let node = Cluster::builder().name("a").data_dir(private_copy(DATA, "released-0-1-6-data")?);
    let node = node.durable_protocol("total", 1, Total::<1>(0)).join().await?;
    assert_eq!(node.map().get("flags/dark-mode").as_deref(), Some(&b"on"[..]));
    assert_eq!(node.protocol::<Total>("total")?.call(0).timeout(LIMIT).await?, 300);
    Ok(())
}

/// In `node.trace`, one of two agents with `linger` writes and sends. The trace has the new
/// sections `collecting` and `currency`.
#[test]
fn the_traces_replay() -> Result {
    for (file, steps) in [("node.trace", 63), ("hosted.trace", 2)] {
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
    let folder = private_copy(DATA, "released-0-1-6-settings")?;
    for (key, text, values) in [
        ("linger", "50ms", json!(["0.02s", "0.05s"])),
        ("replace_crashed", "false", json!([true, false])),
    ] {
        let read = [None, Some(text)].map(|variable| {
            let mut check = command(&["run", "--config", "node.toml", "--check-config", "--json"]);
            check.envs(variable.map(|text| (format!("RUMORMILL_{}", key.to_uppercase()), text)));
            check.current_dir(&folder);
            Running::of(check).finish().json()[key].take()
        });
        assert_eq!(json!(read), values, "{key}");
    }
    Ok(())
}
