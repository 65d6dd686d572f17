//! Scripts that test which members reach each other, and that monitor the probes and the delays.

use serde_json::json;

use super::{DATA, Result};
use crate::command::has_every_field;
use crate::early_0_1_0::agent::{Pair, start};
use crate::early_0_1_0::private_copy;
use crate::v0_1_1::agent::document;

fn pair(test: &str) -> Result<Pair> {
    Pair::of(private_copy(DATA, test)?, "--config node.toml --name db-1 --tag role=db --value 1")
}

#[test]
fn the_command_tests_reachability_and_the_agent_keeps_the_result() -> Result {
    let pair = pair("released-reachability")?;
    // A busy host may drop probes, so the exit code is checked against the verdict.
    let line = format!("reachability --json --node {}", pair.address);
    let finished = start(&pair.folder, &line).finish();
    let result = finished.json();
    has_every_field("reachability", &result);
    assert_eq!(finished.code, Some(if result["healthy"] == true { 0 } else { 1 }));

    let latest = document(&pair, "GET /reachability", "")?;
    has_every_field("reachability", &latest);
    assert_eq!(latest["started"], result["started"]);
    has_every_field("probes", &pair.client("status"));
    has_every_field("probes", &document(&pair, "GET /status", "")?);
    pair.has_every_metric(include_str!("metrics.txt"))
}

#[test]
fn the_control_socket_tests_reachability() -> Result {
    let pair = pair("released-reachability-socket")?;
    let response = pair.control(&json!({"reachability": {}}))?;
    has_every_field("reachability", &response["reachability"]);
    Ok(())
}

#[test]
fn a_test_by_http_names_a_crashed_member() -> Result {
    let mut pair = pair("released-untested")?;
    pair.other.signal("KILL");
    pair.node.wait_for_stdout(r#""change":"failed""#);
    let result = document(&pair, "POST /reachability", "")?;
    has_every_field("untested", &result);
    assert_eq!(result["untested"][0]["reason"], "failed", "{result}");
    assert_eq!(result["healthy"], false);
    Ok(())
}
