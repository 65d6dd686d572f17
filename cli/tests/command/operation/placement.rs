//! Owners and shares through the subcommands and HTTP.

use std::error::Error;

use rumormill::agent;
use rumormill::bytes::Bytes;
use rumormill::cluster::Cluster;
use rumormill::cluster::placement::{Call, Options, ShardState};
use rumormill::cluster::queries::HandlerError;
use serde_json::Value;
use tokio::runtime::Runtime;

use super::Nodes;
use super::http::{get, server};
use crate::process::LIMIT;

#[test]
fn agents_agree_on_the_owners_of_a_key_and_explain_why_it_has_none() -> Result<(), Box<dyn Error>> {
    let nodes = Nodes::of("owners");
    let (_a, a, site) = server(&nodes, &["--name", "a"]);
    let ask = |node: &str, line: &[&str]| nodes.ask(&[line, &["--node", node]].concat(), "");
    assert!(ask(&a, &["owner", "k"]).error().contains("the tag placement.NAME=1"));
    assert_eq!(get(&site, "/owners/k?placement=jobs").0, 404);

    ask(&a, &["tag", "set", "placement.jobs=1"]);
    let (_b, b) = nodes.node(&["--name", "b", "--join", &a, "--tag", "placement.jobs=3"]);
    for (node, other) in [(&a, "b"), (&b, "a")] {
        nodes.wait_for(node, "both shares", |it| {
            it["ready"] == true && it["placements"]["jobs"]["shares"][other].is_object()
        });
    }
    let found: Value = serde_json::from_str(&get(&site, "/owners/x/%C3%BC?count=3").2)?;
    let mut lines = [format!("a {a}\n"), format!("b {b}\n")];
    lines.rotate_left(usize::from(found["owners"][0]["name"] == "b"));
    assert_eq!(ask(&b, &["owner", "x/ü", "--count", "3"]).out, lines.concat());
    assert_eq!(ask(&b, &["owner", "x/ü"]).out, lines[0]);
    assert_eq!(ask(&b, &["owner", "x/ü", "--json"]).json()["shard"], found["shard"]);

    assert!(ask(&a, &["owner", "k", "--placement=job"]).error().contains("or choose `jobs`"));
    ask(&a, &["tag", "set", "placement.mail=heavy"]);
    assert!(ask(&a, &["owner", "k"]).error().contains("choose one of jobs, mail"));
    let status = ask(&a, &["status"]).out;
    assert!(status.contains("placement jobs: 4,096 shards; b owns 3,"), "{status}");
    assert!(status.contains(&format!("  refused: {a} (a); ")), "{status}");
    for query in ["", "placement=jobs&count=0", "placement=jobs&count=255", "placement=a+b"] {
        assert_eq!(get(&site, &format!("/owners/k?{query}")).0, 400, "{query}");
    }
    Ok(())
}

#[test]
fn a_node_that_has_not_joined_names_no_owner() -> Result<(), Box<dyn Error>> {
    let (nodes, silent) = (Nodes::of("no-owner"), std::net::UdpSocket::bind("127.0.0.1:0")?);
    let seed = silent.local_addr()?.to_string();
    let (_a, _, site) = server(&nodes, &["--name=a", "--tag=placement.jobs=1", "--join", &seed]);
    assert_eq!(get(&site, "/owners/k").0, 503);
    Ok(())
}

struct Fixed;

impl ShardState for Fixed {
    async fn call(&mut self, call: Call) -> Result<Bytes, HandlerError> {
        Ok(call.payload)
    }

    async fn stop(&mut self) -> Result<Bytes, HandlerError> {
        Ok("state".into())
    }

    async fn merge(&mut self, _: Bytes) -> Result<(), HandlerError> {
        Ok(())
    }
}

#[test]
fn the_status_and_the_metrics_show_the_transfers_of_a_drain() -> Result<(), Box<dyn Error>> {
    let (nodes, runtime) = (Nodes::of("transfers"), Runtime::new()?);
    let _context = runtime.enter();
    let serve = |node: &Cluster| {
        let options = Options::default().shards(16).min_members(1);
        node.placement("carts").serve(options, |_, _| async { Ok(Fixed) })
    };
    let a = runtime.block_on(Cluster::builder().name("a").join())?;
    let b = runtime.block_on(Cluster::builder().name("b").seed(a.address()).join())?;
    let site = runtime.block_on(agent::serve_http(&a, "127.0.0.1:0"))?.address().to_string();
    agent::serve_control_socket_in(&a, &nodes.sockets)?;
    let at = a.address().to_string();
    serve(&a)?;
    nodes.wait_for(&at, "all shards", |it| it["placements"]["carts"]["serving"]["held"] == 16);
    serve(&b)?;
    nodes.wait_for(&at, "a taker", |it| it["placements"]["carts"]["shares"]["b"].is_object());
    runtime.block_on(a.placement("carts").drain(LIMIT))?;

    let (status, metrics) = (nodes.ask(&["status"], "").out, get(&site, "/metrics").2);
    for part in ["carts: 16 shards; a drains, b owns 16", "here: 0 held", "so far: 16 sent (80 "] {
        assert!(status.contains(part), "{status}");
    }
    for (name, value) in [("members", 2), ("owned_shards", 0), ("sent_bytes_total", 80)] {
        let sample = format!("rumormill_placement_{name}{{placement=\"carts\"}} {value}\n");
        assert!(metrics.contains(&sample), "{metrics}");
    }
    Ok(())
}
