//! The member list, the owners of shards, and the test of reachability.

use std::time::Duration;

use rumormill::cluster::reachability::Fault;
use rumormill::cluster::{Cluster, MemoryNetwork};
use rumormill_agent::protocol::confirmation::Proof;
use rumormill_agent::protocol::reachability::Reachability;
use rumormill_agent::protocol::status::Member;
use serde_json::{from_value, json};
use tokio::runtime::Runtime;
use tokio::time::sleep;

use super::lists::has_every_field;
use super::pair::{Pair, event};
use crate::support::{Result, copy_of, node, start};

#[test]
fn members_are_listed_and_filtered_by_http() -> Result {
    let pair = Pair::start("members")?;
    has_every_field("members", &pair.document("GET /members", "")?);
    let route = "GET /members?tag=role=web&tag=zone=a&state=alive&state=failed";
    let members = pair.document(route, "")?;
    assert!(members[0]["name"] == "web-1" && members[1].is_null(), "{members}");
    Ok(())
}

#[test]
fn zones_are_listed_and_all_failed_members_are_forgotten() -> Result {
    let mut pair = Pair::start("zones")?;
    let members = pair.client("members");
    let mut zones = [0, 1].map(|index| members[index]["zone"].as_str());
    zones.sort_unstable();
    assert_eq!(zones, [Some("a"), Some("b")]);
    assert_eq!(pair.client("status")["forward_secrecy"], "require");

    pair.other.signal("KILL");
    event(&mut pair.node, "member", r#""change":"failed""#)?;
    assert!(pair.control(&json!({"forget_failed": {}}))?["error"].is_string());
    let forgotten = pair.control(&json!({"forget_failed": {"force": true}}))?;
    assert_eq!(forgotten["forgotten"][0]["name"], "db-1");
    Ok(())
}

#[test]
fn failed_members_are_forgotten_by_http() -> Result {
    for route in ["DELETE /members/db-1", "DELETE /members?failed&force"] {
        let mut pair = Pair::start("forgetting")?;
        pair.other.kill();
        event(&mut pair.node, "failed", r#""change":"failed""#)?;
        let forgotten = pair.document(route, "")?;
        has_every_field("forgotten", &forgotten);
        assert_eq!(forgotten[0]["name"], "db-1", "{route}");
    }
    Ok(())
}

/// The stored directory remembers two members, which never answer.
#[test]
fn absent_members_are_named_and_forgotten() -> Result {
    let runtime = Runtime::new()?;
    let folder = copy_of("0.1.7", "absent")?;
    let _node = node(&runtime, &folder)?;
    let document = |line: &str| start(&folder, &format!("{line} --json")).finish().json();
    let status = document("status");
    has_every_field("absent", &status["absent"]);
    assert!(status["incomplete"].is_string(), "{status}");
    has_every_field("incomplete-reachability", &document("reachability"));
    has_every_field("forgotten", &document("members forget cache-1"));
    Ok(())
}

#[test]
fn the_command_the_control_socket_and_http_name_the_same_owners() -> Result {
    let pair = Pair::start("owners")?;
    let request = json!({"owners": {"key": "alice", "placement": "cache", "count": 2}});
    for found in [
        pair.client("owner alice --count 2"),
        pair.control(&request)?["owners"].take(),
        pair.document("GET /owners/alice?placement=cache&count=2", "")?,
    ] {
        has_every_field("owners", &found);
        let names = [0, 1].map(|rank| &found["owners"][rank]["name"]);
        assert_eq!(json!([found["shard"], names]), json!([65, ["db-1", "web-1"]]));
    }
    Ok(())
}

#[test]
fn the_command_tests_reachability_and_the_agent_keeps_the_result() -> Result {
    let pair = Pair::start("reachability")?;
    // A busy host may drop probes, so the exit code is checked against the verdict.
    let line = format!("reachability --json --node {}", pair.address);
    let finished = start(&pair.folder, &line).finish();
    let result = finished.json();
    has_every_field("reachability", &result);
    assert_eq!(finished.code, Some(if result["healthy"] == true { 0 } else { 1 }));

    let latest = pair.document("GET /reachability", "")?;
    has_every_field("reachability", &latest);
    assert_eq!(latest["started"], result["started"]);
    has_every_field("probes", &pair.client("status"));
    has_every_field("probes", &pair.document("GET /status", "")?);
    Ok(())
}

#[test]
fn a_test_by_http_names_a_crashed_member() -> Result {
    let mut pair = Pair::start("untested")?;
    pair.other.signal("KILL");
    pair.node.wait_for_stdout(r#""change":"failed""#);
    let result = pair.document("POST /reachability", "")?;
    has_every_field("untested", &result);
    assert_eq!(result["untested"][0]["reason"], "failed", "{result}");
    assert_eq!(result["healthy"], false);
    Ok(())
}

/// No link fails on the loopback interface. So this test uses the type of the JSON object, which is
/// hidden and may move.
#[tokio::test(start_paused = true)]
async fn a_blocked_link_is_found() -> Result {
    let network = MemoryNetwork::new(1);
    let node = |name| Cluster::builder().network(&network).name(name);
    let a = node("a").join().await?;
    let b = node("b").seed(a.address()).join().await?;
    let c = node("c").seed(a.address()).join().await?;
    sleep(Duration::from_secs(5)).await;
    network.block(b.address(), c.address());

    let result = a.reachability().await?;
    assert!(!result.is_healthy());
    assert_eq!(Vec::from_iter(result.findings.iter().map(|it| it.fault)), [Fault::Blocked]);
    let document = json!(Reachability::from(&result));
    has_every_field("findings", &document);
    assert_eq!(document["findings"][0]["fault"], "blocked");
    assert_eq!(document["findings"][0]["from"]["member"]["name"], "b");
    assert_eq!(document["findings"][0]["to"]["member"]["name"], "c");
    Ok(())
}

/// A node prints these fields only with a slow member, a faulty link, a wrong clock or a failing
/// disk. So the test passes them through the types of the documents, which are hidden and may move.
#[test]
fn the_fields_that_report_faults_keep_their_names() -> Result {
    let pair = Pair::start("faults")?;
    let mut member = pair.client("members")[0].take();
    for (field, value) in
        [("holds_back", json!(true)), ("indirect", json!(true)), ("clock_offset_ms", json!(-6000))]
    {
        member[field] = value.clone();
        assert_eq!(json!(from_value::<Member>(member.clone())?)[field], value, "{field}");
    }

    let mut written = pair.client("kv put a on --stored --within 60s");
    written["store_error"] = json!("the disk is full");
    assert_eq!(json!(from_value::<Proof>(written)?)["store_error"], "the disk is full");
    Ok(())
}
