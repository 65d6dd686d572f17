//! The member list: the changes that a node prints, seeds, and clusters that merge.

use std::fs;

use serde_json::Value;

use super::{address, node};
use crate::process::{folder, start};

#[test]
fn members_are_named_when_they_join_fail_and_leave() {
    let (mut first, at) = node(&["--name", "first", "--label", "named"]);
    let identity = ["--label", "named", "--name", "web-1", "--tag", "role=web"];
    let (mut second, at_second) = node(&[&["--join", &at], &identity[..]].concat());
    second.wait_for_stderr(&format!("joined: {at} (first); the cluster `named` has 2 nodes"));
    first.wait_for_stderr(&format!("joined: {at_second} (web-1); the cluster `named` has 2 nodes"));
    second.end("TERM");
    first.wait_for_stderr(&format!("left: {at_second} (web-1); 1 node remains"));
    let (third, at_third) = node(&["--join", &at, "--label", "named"]);
    first.wait_for_stderr(&format!("joined: {at_third}"));
    // Dropping the process kills it.
    drop(third);
    first.wait_for_stderr(&format!("suspected: {at_third} does not answer"));
    first.wait_for_stderr(&format!("failed: {at_third} has not answered in time; 1 node remains"));
    first.end("TERM");
}

#[test]
fn events_have_the_whole_member() {
    let (mut first, at) = node(&["--events"]);
    let (second, at_second) = node(&["--join", &at, "--name", "web-1", "--tag", "role=web"]);
    let event: Value =
        serde_json::from_str(&first.wait_for_stdout("\"joined\"")).expect("an object");
    assert_eq!((&event["event"], &event["name"]), (&"member".into(), &"web-1".into()), "{event}");
    assert_eq!((&event["tags"]["role"], &event["state"]), (&"web".into(), &"alive".into()));
    assert!(event["peer"].as_str().is_some_and(|peer| peer.starts_with(&at_second)), "{event}");
    drop(second);
    let event: Value =
        serde_json::from_str(&first.wait_for_stdout("\"failed\"")).expect("an object");
    assert_eq!(event["cause"], "silence", "{event}");
    first.end("TERM");
}

#[test]
fn a_node_joins_through_a_host_name() {
    let (first, at) = node(&[]);
    let port = at.rsplit(':').next().expect("a port");
    let (mut second, _) = node(&["--join", &format!("localhost:{port}")]);
    second.wait_for_stderr(&format!("joined: {at}"));
    let (mut lost, _) = node(&["--join", "no-such-host.invalid:7101"]);
    // The lookup may fail before the node has printed its address.
    lost.ensure_stderr_has("cannot join through no-such-host.invalid:7101: ");
    first.end("TERM");
    second.end("TERM");
    lost.end("TERM");
}

#[test]
fn tags_and_seeds_can_be_changed_while_the_node_runs() {
    let (mut first, at) = node(&["--events"]);
    let file = folder("changed-tags").join("node.toml");
    fs::write(&file, "tag = [\"role=web\"]\n").expect("a file of the test");
    let (mut second, _) = node(&["--config", file.to_str().expect("a path of ASCII")]);
    let changed = format!("tag = [\"role=db\"]\njoin = [\"{at}\"]\n");
    fs::write(&file, changed).expect("our file");
    second.signal("HUP");
    second.wait_for_stderr("reloaded: join, tag");
    second.wait_for_stderr(&format!("joined: {at}"));
    assert!(first.wait_for_stdout("\"joined\"").contains("\"role\":\"db\""));
    fs::write(&file, format!("tag = [\"role=all\"]\njoin = [\"{at}\"]\n")).expect("our file");
    second.signal("HUP");
    assert!(first.wait_for_stdout("\"described\"").contains("\"role\":\"all\""));
    first.end("TERM");
    second.end("TERM");
}

#[test]
fn two_members_with_one_name_are_told() {
    let (mut first, at) = node(&["--name", "web"]);
    let (mut second, at_second) = node(&["--name", "web", "--join", &at]);
    first.wait_for_stderr(&format!("{at_second} (web) has the same name as this node"));
    second.wait_for_stderr(&format!("{at} (web) has the same name as this node"));
    first.end("TERM");
    second.end("TERM");
}

#[test]
fn settings_of_the_overlay_are_named_if_they_have_no_effect() {
    let (mut first, at) = node(&["--view", "5", "--size", "9"]);
    let (mut other, _) = node(&["--overlay", "--join", &at, "--view", "5"]);
    first.wait_for_stderr("runs with --overlay, and this node without it");
    other.wait_for_stderr(&format!("{at} runs without --overlay, and this node with it"));
    let finished = first.end("TERM");
    assert!(
        finished.err.contains("--size and --view: no effect without --overlay"),
        "{finished:?}"
    );
    assert!(!other.end("TERM").err.contains("no effect"));
}

/// The long datagrams of such a node would be lost, and would block all its later messages.
#[test]
fn a_node_with_longer_datagrams_than_others_accept_says_so() {
    let (first, at) = node(&[]);
    let (mut longer, _) = node(&["--join", &at, "--max-datagram", "9000"]);
    longer.wait_for_stderr("has max-datagram 1200, and this node has 9000");
    longer.end("TERM");
    first.end("TERM");
}

/// Nodes whose small views are already full must still contact a seed that starts later.
#[test]
fn a_seed_that_starts_late_becomes_a_member() {
    let (free, late) = node(&[]);
    free.end("TERM");
    let (mut first, at) = node(&["--join", &late, "--view", "2"]);
    let seeds = ["--view", "2", "--join", &at, "--join", &late];
    let mut others: Vec<_> = (0..4).map(|_| node(&seeds).0).collect();
    first.wait_for_stderr("has 5 nodes");
    others[0].wait_for_stderr(&format!("cannot join through {late}: no node "));
    let mut seed =
        start(&["run", "--bind", &late, "--probe-interval", "50ms", "--gossip-interval", "50ms"]);
    assert_eq!(address(&mut seed), late);
    seed.wait_for_stderr("has 6 nodes");
    first.wait_for_stderr("has 6 nodes");
    for node in &mut others {
        node.wait_for_stderr("has 6 nodes");
    }
    seed.write_stdin(b"here I am\n");
    for node in others.iter_mut().chain([&mut first]) {
        node.wait_for_stdout("here I am");
    }
}

#[test]
fn a_seed_that_starts_late_joins_an_overlay_with_full_views() {
    let (free, late) = node(&[]);
    free.end("TERM");
    let (_first, at) = node(&["--overlay", "--view", "2"]);
    let name = at.replace("127.0.0.1", "localhost");
    let seeds = ["--overlay", "--view", "2", "--join", &name, "--join", &late];
    let mut others: Vec<_> = (0..4).map(|_| node(&seeds).0).collect();
    for node in &mut others {
        node.wait_for_stderr(&format!("cannot join through {late}: no node "));
    }
    let mut seed = start(&[
        "run",
        "--overlay",
        "--bind",
        &late,
        "--probe-interval=50ms",
        "--gossip-interval=50ms",
    ]);
    seed.wait_for_stderr("has 6 nodes");
}
