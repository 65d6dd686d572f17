//! Scripts that monitor the paths to the members, and that ask why a confirmation was missed.

use rumormill::agent::protocol::freshness::Staleness;
use rumormill::cluster::Stale;
use serde_json::json;

use super::{DATA, Result};
use crate::command::has_every_field;
use crate::early_0_1_0::agent::{Pair, start};
use crate::early_0_1_0::private_copy;
use crate::v0_1_0::agent::until;
use crate::v0_1_1::agent::document;

fn pair(test: &str) -> Result<Pair> {
    Pair::of(private_copy(DATA, test)?, "--config node.toml --name db-1 --tag role=db --value 1")
}

#[test]
fn the_status_and_the_metrics_show_the_paths_and_the_health_of_the_map() -> Result {
    let pair = pair("released-paths")?;
    pair.client("kv put a on --all --within 60s");
    until(|| {
        let status = pair.client("status");
        let mut members = status["members"].as_array().into_iter().flatten();
        members.any(|it| it["path"]["min_rtt_ms"].is_number())
    });
    has_every_field("paths", &pair.client("status --paths"));
    has_every_field("paths", &document(&pair, "GET /status", "")?);
    pair.has_every_metric(include_str!("metrics.txt"))
}

#[test]
fn a_missed_confirmation_has_the_states_of_the_silent_members() -> Result {
    let pair = pair("released-states")?;
    pair.other.signal("KILL");
    let status = || document(&pair, "GET /status", "");
    until(|| status().is_ok_and(|it| it["stale"]["cause"] == "isolated"));
    let line = format!("send hello --all --within 100ms --json --node {}", pair.address);
    let missed = start(&pair.folder, &line).finish().json()["messages"][0].take();
    has_every_field("missed", &missed);
    let silent = missed["silent"][0].as_str().ok_or("a silent member")?;
    assert_eq!(missed["states"][silent], "failed", "{missed}");
    Ok(())
}

/// A replica lags only behind a slow link. So this test uses the type of the JSON object, which is
/// hidden and may move.
#[test]
fn the_cause_of_a_lagging_replica_keeps_its_name() {
    assert_eq!(json!(Staleness::from(Stale::MapLagging))["cause"], "lagging");
}
