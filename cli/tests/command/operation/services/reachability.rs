//! `rumormill reachability`.

use std::net::UdpSocket;

use serde_json::Value;

use super::Nodes;

#[test]
fn the_conclusion_comes_first_and_a_silent_member_fails_the_test() {
    let nodes = Nodes::of("reachability");
    let [a, _b, c] = nodes.agents(["", "", ""]);
    let text = a.output("reachability", 0);
    assert!(text.starts_with("all 3 members reach each other\n\nfrom \\ to  a "), "{text}");

    drop(c);
    let result: Value =
        serde_json::from_str(&a.output("reachability --json", 1)).expect("it is JSON");
    assert_eq!(
        (&result["untested"][0]["name"], &result["links"][0][1]["sent"]),
        (&"c".into(), &36.into())
    );
}

#[test]
fn a_node_that_cannot_join_fails_the_test_and_points_to_the_firewall() {
    let nodes = Nodes::of("reachability-closed");
    let closed = UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let seed = closed.local_addr().expect("it is bound").to_string();
    let mut node = nodes.agent("a", "", &["--join", &seed]);
    let test = node.output("reachability", 1);
    let reason = test.lines().next().expect("a conclusion");
    assert!(reason.contains("firewall"), "{test}");
    assert!(node.output("status", 1).contains(&format!("reason: {reason}\n")), "{test}");
    node.process.ensure_stderr_has(&format!("check that firewalls let {seed} and"));
}
