//! Confirmed broadcasts: `send` reports how many members have a message.

use std::io::{BufRead, BufReader, Write};
use std::net::UdpSocket;

use serde_json::json;

use super::Nodes;
use crate::process::connect_unix;
use crate::run::address;

#[test]
fn the_members_that_have_a_message_are_counted_and_the_silent_ones_are_named() {
    let nodes = Nodes::of("proven-messages");
    // A crash is detected after 2.5 to 3 s, so that commands start before that on a busy host.
    let node = |flags: &[&str]| {
        let mut node = nodes
            .start(&[&["run", "--gossip-interval=50ms", "--probe-interval=500ms"], flags].concat());
        let at = address(&mut node);
        (node, at)
    };
    let (mut a, at_a) = node(&["--tag", "role=web"]);
    let (mut b, at_b) = node(&["--join", &at_a, "--name", "db-1"]);
    a.wait_for_stderr("joined: ");
    b.wait_for_stderr("joined: ");
    let mut events = nodes.start(&["events", "--json", "--node", &at_a]);
    events.wait_for_stderr("listening to");

    let local = nodes.ask(&["send", "--share", "1", "--node", &at_a, "local"], "");
    assert!(local.code == Some(0) && local.out.starts_with("2 of 2 members have it"), "{local:?}");
    b.wait_for_stdout(": local\n");
    let status = nodes.ask(&["status", "--json", "--node", &at_a], "").json();
    let message = &status["messages"][0];
    assert_eq!((&message["reach"], &message["audience"]), (&2.into(), &2.into()), "{message}");
    events.wait_for_stdout("\"event\":\"reach\"");
    // A client that sends with `--via` is not counted as a member.
    let guest = nodes.ask(&["send", "--via", &at_b], "one\ntwo\n");
    assert_eq!((guest.code, guest.out.matches("2 of 2 members have it").count()), (Some(0), 2));
    a.wait_for_stdout(": one\n");
    b.wait_for_stdout(": two\n");
    let tagged = ["send", "--via", &at_b, "--tag", "role=web", "--json", "three"];
    let tagged = &nodes.ask(&tagged, "").json()["messages"][0];
    let expected = (&"met".into(), &1.into(), &1.into());
    assert_eq!((&tagged["outcome"], &tagged["have"], &tagged["of"]), expected);
    b.wait_for_stdout(": three\n");

    // Dropping the process kills it. The others detect that soon, but not at once.
    drop(b);
    let send =
        |arguments: &[&str]| nodes.start(&[&["send", "late", "--within"][..], arguments].concat());
    let local = send(&["5s", "--node", &at_a]);
    let guest = send(&["5s", "--via", &at_a]);
    let open = send(&["50ms", "--node", &at_a]).finish();
    assert!(open.code == Some(4) && open.out.contains("it may still spread"), "{open:?}");
    for missed in [local, guest].map(crate::process::Running::finish) {
        assert!(missed.code == Some(1) && missed.out.starts_with("1 of 2 members"), "{missed:?}");
        assert!(missed.out.contains(&format!("silent: {at_b} (db-1)")), "{missed:?}");
        assert!(
            missed.out.contains("(db-1) has failed; check its firewall, restart it"),
            "{missed:?}"
        );
        assert!(missed.out.contains(&format!("`rumormill members forget {at_b}`")), "{missed:?}");
    }
    for way in ["--node", "--via"] {
        let met = nodes.ask(&["send", "later", "--trust-list", way, &at_a], "");
        assert!(met.code == Some(0) && met.out.starts_with("1 of 1 members"), "{met:?}");
        assert!(met.out.ends_with("; 1 failed member is not counted\n"), "{met:?}");
    }
}

#[test]
fn a_node_that_is_joining_does_not_take_itself_for_all_members() {
    let nodes = Nodes::of("joining-senders");
    let (_first, first) = nodes.node(&[]);
    let mut joined = Vec::new();
    for way in ["--node", "--via"] {
        let (node, at) = nodes.node(&["--join", &first]);
        joined.push(node);
        let sent = nodes.ask(&["send", "hello", "--share", "1", way, &at], "");
        let is_alone = sent.out.starts_with("1 of 1 ");
        assert!(sent.code == Some(0) && !is_alone, "{sent:?}");
    }
    // Nothing answers at this address.
    let silent = UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let silent = silent.local_addr().map(|address| (address.to_string(), silent));
    let (silent, _socket) = silent.expect("an address");
    let (_lost, at) = nodes.node(&["--join", &silent]);
    for (way, reason) in [("--node", "does not know the members"), ("--via", "has not joined")] {
        let refused = nodes.ask(&["send", "hello", "--within", "300ms", way, &at], "");
        assert!(refused.error().contains(reason), "{refused:?}");
    }
}

#[test]
fn a_wish_that_cannot_be_met_is_refused_with_the_reason() {
    let nodes = Nodes::of("refused-wishes");
    let (_node, at) = nodes.node(&[]);
    for (flags, reason) in [
        (&["--share", "2"][..], "at most 1"),
        (&["--error-probability", "-1"], "the error probability must be"),
        (&["--within", "10"], "such as 500ms"),
        (&["--tag", "role"], "such as role=web"),
        (&["--tag", "role=web"], "no live member has the tag role=web"),
        (&["--via", &at, "--tag", "role=web"], "no live member has the tag role=web"),
        (&["--tag", "role=web", "--tag", "role=db"], "the same key, `role`"),
        (&["--node", &at, "--label", "prod"], "cannot be used with"),
        (&["--via", &at, "--node", &at], "cannot be used with"),
    ] {
        let refused = nodes.ask(&[&["send", "hello"][..], flags].concat(), "");
        assert!(refused.error().contains(reason), "{refused:?}");
    }
}

/// The test requests more confirmations than the node tracks at once. Then long lines fill the
/// store.
#[test]
fn lines_wait_for_room_after_any_number_of_confirmations() {
    const CONFIRMATIONS: u64 = 1100;
    const LINES: usize = 2000;
    let nodes = Nodes::of("many-proofs");
    let (mut sender, at) = nodes.node(&["--expected-size", "1"]);
    let mut client = BufReader::new(connect_unix(nodes.socket(&at)).expect("it listens"));
    let request = json!({"send": {"text": "a", "wanted": {"share": 1, "within_ms": 100}}});
    for _ in 0..CONFIRMATIONS {
        let mut answer = String::new();
        writeln!(client.get_mut(), "{request}").expect("it reads");
        client.read_line(&mut answer).expect("it answers");
        assert!(answer.contains("proven"), "{answer}");
    }
    sender.write_stdin(&[&vec![b'x'; 1 << 20][..], b"\n"].concat().repeat(5));
    sender.write_stdin(("short\n".repeat(LINES) + "the last line\n").as_bytes());
    nodes.wait_for(&at, "lines", |status| {
        status["totals"]["sent"].as_u64() >= Some(CONFIRMATIONS + 3)
    });
    let (mut receiver, _) = nodes.node(&["--join", &at]);
    receiver.wait_for_stdout("the last line");
    assert_eq!(receiver.end("TERM").out.matches("short").count(), LINES);
}

#[test]
fn a_lone_node_does_not_call_a_confirmed_message_unsent() {
    let nodes = Nodes::of("lone-confirmation");
    let (node, _) = nodes.node(&["--expected-size=1"]);
    assert_eq!(nodes.ask(&["send", "--all", "--within=60s", "hello"], "").code, Some(0));
    let status = nodes.ask(&["status"], "").out;
    assert!(status.contains("messages: 1 sent, 0 received\n"), "{status}");
    let ended = node.end("TERM");
    assert!(!ended.err.contains("not sent"), "{ended:?}");
}
