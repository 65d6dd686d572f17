//! Under faults, `send` gives the true answer, or refuses with the cause.

use std::error::Error;
use std::net::{SocketAddr, UdpSocket};
use std::sync::mpsc::{self, TryRecvError};
use std::time::{Duration, Instant};
use std::{io, thread};

use rumormill::SocketPeer;
use rumormill::cluster::{Cluster, Config, Endpoint, Outcome};
use rumormill_tokio::epoch_now;

use super::{Nodes, members};
use crate::process::{Finished, LIMIT, Running, command};
use crate::run::address;

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

impl Nodes {
    /// The nodes `n0`, `n1`, …, which have joined the first.
    fn cluster<const N: usize>(&self, arguments: &[&str]) -> [(Running, String); N] {
        let mut seed = Vec::new();
        let all: [_; N] = std::array::from_fn(|number| {
            let (name, join) =
                (format!("n{number}"), seed.iter().map(String::as_str).collect::<Vec<_>>());
            let node = self.node(&[&["--name", &name], &join[..], arguments].concat());
            if seed.is_empty() {
                seed = vec!["--join".into(), node.1.clone()];
            }
            node
        });
        for (_, at) in &all {
            self.wait_for(at, "all members", |it| members(it, "alive") == N && it["ready"] == true);
        }
        all
    }

    fn send(&self, arguments: &[&str]) -> Finished {
        self.ask(&[&["send", "void"], arguments].concat(), "")
    }
}

#[track_caller]
fn assert_exits_with(finished: &Finished, code: i32, words: &str) {
    let stdout_contains = finished.out.contains(words) || finished.err.contains(words);
    assert!(finished.code == Some(code) && stdout_contains, "{finished:?}");
}

#[test]
fn a_minority_refuses_unless_the_caller_says_what_counts() {
    let nodes = Nodes::of("minority");
    let [(_a, at), _b, lost @ ..] = nodes.cluster::<5>(&[]);
    drop(lost);
    nodes.wait_for(&at, "the failures", |status| members(status, "failed") == 3);
    for way in ["--node", "--via"] {
        for share in ["1", "0.51"] {
            let refused = nodes.send(&[way, &at, "--share", share, "--within", "1s"]);
            assert_exits_with(&refused, 2, "sees only 2 of 5 members, which is no majority");
            assert_exits_with(&refused, 2, "--trust-list");
        }
        assert_exits_with(&nodes.send(&[way, &at, "--all", "--within", "1s"]), 1, "2 of 5 members");
        assert_exits_with(&nodes.send(&[way, &at, "--at-least", "2"]), 0, "2 of 2 members");
        assert_exits_with(
            &nodes.send(&[way, &at, "--trust-list"]),
            0,
            "3 failed members are not counted",
        );
    }

    let forget = |member| nodes.ask(&["members", "forget", member, "--node", &at], "");
    assert_exits_with(&forget("n1"), 2, "has not failed");
    assert_exits_with(&forget("n9"), 2, "no member has the name or address `n9`");
    assert_exits_with(&forget("n2"), 0, "forgotten: ");
    assert_exits_with(&forget("--failed"), 2, "no majority, so the others may only be cut off");
    let forced = nodes.ask(&["members", "forget", "--failed", "--force", "--node", &at], "");
    assert_eq!(forced.out.matches("forgotten: ").count(), 2, "{forced:?}");
    assert_exits_with(&nodes.send(&["--node", &at, "--all"]), 0, "2 of 2 members");
}

#[test]
fn a_refusal_beside_new_names_advises_to_replace_crashed_members() {
    let nodes = Nodes::of("new-names");
    let [(_a, at), lost @ ..] = nodes.cluster::<3>(&[]);
    drop(lost);
    nodes.wait_for(&at, "the failures", |status| members(status, "failed") == 2);
    let refuse = || nodes.send(&["--node", &at, "--live", "--within", "1s"]);
    assert!(!refuse().err.contains("--scheduler"));

    let _first = nodes.node(&["--name", "new-1", "--join", &at, "--replace-crashed"]);
    nodes.wait_for(&at, "the join", |status| members(status, "alive") == 2);
    assert_exits_with(&refuse(), 2, "run all members with --scheduler");

    let _second = nodes.node(&["--name", "new-2", "--join", &at, "--replace-crashed"]);
    nodes.wait_for(&at, "the replacements", |status| members(status, "failed") == 0);
    assert_exits_with(&nodes.send(&["--node", &at, "--all"]), 0, "3 of 3 members");
}

#[test]
fn a_refusal_names_the_absent_members_that_a_data_directory_remembers() {
    let nodes = Nodes::of("absent-names");
    let directory = nodes.sockets.with_file_name("data").display().to_string();
    let arguments = ["--name", "n0", "--data-dir", &directory];
    let (first, at) = nodes.node(&arguments);
    let other = nodes.node(&["--name", "n1", "--join", &at]);
    nodes.wait_for(&at, "the join", |status| members(status, "alive") == 2);
    first.end("TERM");
    drop(other);

    let (_first, at) = nodes.node(&arguments);
    let refused = nodes.send(&["--node", &at, "--all", "--within", "1s"]);
    assert_exits_with(&refused, 2, "only 1 of the 2 members that it remembers");
    assert_exits_with(&refused, 2, "(n1); if they are gone for good");
    assert_exits_with(&refused, 2, "`rumormill members forget --failed`");
}

#[test]
fn a_restarted_seed_waits_for_its_members() {
    let nodes = Nodes::of("restarted-seed");
    let [(mut seed, at), _others @ ..] = nodes.cluster::<3>(&[]);
    for (signal, way) in [("TERM", "--node"), ("KILL", "--node"), ("TERM", "--via")] {
        seed.signal(signal);
        seed.finish();
        // The restarted seed has longer intervals than the others, as if its host were busy.
        seed = nodes.start(&["run", "--bind", &at]);
        address(&mut seed);
        nodes.wait_for(&at, "its socket", |_| true);
        assert_exits_with(&nodes.send(&[way, &at, "--share", "1"]), 0, "3 of 3 members");
    }
}

#[test]
fn a_cluster_of_one_confirms_after_its_start_or_if_that_is_expected() {
    let nodes = Nodes::of("lone-node");
    let start = |flags: &[&str]| {
        let mut node = nodes.start(&[&["run", "--probe-interval", "60s"], flags].concat());
        (address(&mut node), node)
    };
    let ((young, _a), (expected, _b)) = (start(&[]), start(&["--expected-size", "1"]));
    let (_c, old) = nodes.node(&[]);
    for way in ["--node", "--via"] {
        assert_exits_with(
            &nodes.send(&[way, &young, "--within", "1s"]),
            2,
            "has just started alone",
        );
        assert_exits_with(&nodes.send(&[way, &young, "--trust-list"]), 0, "1 of 1 members");
        for at in [&expected, &old] {
            assert_exits_with(&nodes.send(&[way, at, "--live"]), 0, "1 of 1 members");
        }
    }
}

#[test]
fn a_cluster_below_its_expected_size_names_that_setting() {
    let nodes = Nodes::of("below-expected-size");
    let (_node, at) = nodes.node(&["--expected-size", "2"]);
    let refused = nodes.send(&["--node", &at, "--all", "--within", "1s"]);
    assert_exits_with(&refused, 2, "only 1 of 2 expected members");
    assert_exits_with(&refused, 2, "lower any --expected-size");
}

#[test]
fn nodes_that_have_reached_only_each_other_confirm_nothing() -> Result {
    let (nodes, silent) = (Nodes::of("stranded"), UdpSocket::bind("127.0.0.1:0")?);
    let (_a, stranded) = nodes.node(&["--join", &silent.local_addr()?.to_string()]);
    assert_exits_with(&nodes.send(&["--via", &stranded, "--within", "1s"]), 2, "has not joined");
    let counted = nodes.send(&["--via", &stranded, "--at-least", "1", "--within", "1s"]);
    assert_exits_with(&counted, 2, "has not joined");
    assert_exits_with(&counted, 2, "--trust-list");
    assert_exits_with(&nodes.send(&["--via", &stranded, "--trust-list"]), 0, "1 of 1 members");
    let (_b, follower) = nodes.node(&["--join", &stranded]);
    nodes.wait_for(&follower, "the reason", |status| status["reason"].is_string());
    for at in [&stranded, &follower] {
        assert_exits_with(&nodes.send(&["--via", at, "--within", "1s"]), 2, "has not joined");
        assert_exits_with(
            &nodes.send(&["--node", at, "--within", "1s"]),
            2,
            "does not reach its cluster",
        );
    }
    Ok(())
}

#[tokio::test]
async fn a_node_is_on_every_list_when_it_is_ready() -> Result {
    let mut all = vec![Cluster::builder().join().await?];
    for size in 2..=10 {
        all.push(Cluster::builder().seed(all[0].address()).join().await?);
        assert!(all.iter().all(|node| node.members().len() == size));
    }
    Ok(())
}

/// Starts a member whose firewall drops all datagrams from and to `blocked`. The member stops when
/// the returned handle is dropped.
fn member_that_blocks(seed: SocketAddr, blocked: SocketAddr) -> Result<mpsc::Sender<()>> {
    let (socket, start) = (UdpSocket::bind("127.0.0.1:0")?, Instant::now());
    socket.set_read_timeout(Some(Duration::from_millis(5)))?;
    let id = SocketPeer::new(socket.local_addr()?, epoch_now());
    let mut node = Endpoint::builder().seeds([seed]).start(id, &[7; 32], start.elapsed())?;
    let (handle, is_dropped) = mpsc::channel();
    thread::spawn(move || {
        let mut buffer = [0; 1 << 16];
        while is_dropped.try_recv() != Err(TryRecvError::Disconnected) {
            if let Some((length, from)) =
                socket.recv_from(&mut buffer).ok().filter(|it| it.1 != blocked)
            {
                node.handle_datagram(start.elapsed(), from, &mut buffer[..length]);
            }
            node.handle_timeout(start.elapsed());
            while let Some(transmit) = node.poll_transmit(1) {
                if transmit.destination != blocked {
                    socket.send_to(transmit.contents, transmit.destination)?;
                }
            }
        }
        io::Result::Ok(())
    });
    Ok(handle)
}

#[test]
fn acknowledgements_pass_a_blocked_pair_through_other_members() -> Result {
    let nodes = Nodes::of("blocked-pair");
    let start = |flags: &[&str]| {
        let mut node = nodes.start(&[&["run"], flags].concat());
        (address(&mut node), node)
    };
    let (seed, _a) = start(&[]);
    let (sender, _b) = start(&["--join", &seed]);
    let _c = member_that_blocks(seed.parse()?, sender.parse()?)?;
    nodes.wait_for(&sender, "all members", |status| members(status, "alive") == 3);
    assert_exits_with(
        &nodes.send(&["--node", &sender, "--all", "--within", "1m"]),
        0,
        "3 of 3 members",
    );
    Ok(())
}

/// As behind NAT, the client's datagrams come from an address other than the one it advertises.
/// Nothing answers at the advertised address.
#[tokio::test]
async fn a_client_that_is_seen_at_another_address_gets_its_acknowledgements() -> Result {
    let (nodes, private) = (Nodes::of("translated-client"), UdpSocket::bind("127.0.0.1:0")?);
    let [(_seed, at), _others @ ..] = nodes.cluster::<3>(&[]);
    let mut config = Config::default();
    config.client = true;
    let builder = Cluster::builder().config(config).bind("127.0.0.1:0").seed(at);
    let client = builder.advertise(private.local_addr()?).join().await?;
    assert_eq!(client.members().len(), 3);
    let outcome = client.send("void").timeout(LIMIT).await?;
    assert!(matches!(&outcome, Outcome::Met(reach) if reach.have == 3), "{outcome:?}");
    Ok(())
}

#[test]
fn a_line_is_processed_when_it_is_written() -> Result {
    let nodes = Nodes::of("processed-lines");
    let (mut reader, writer) = io::pipe()?;
    let mut unread = command(&["run"]);
    unread.env("RUMORMILL_SOCKETS", &nodes.sockets).stdout(writer);
    let mut unread = Running::of(unread);
    let seed = address(&mut unread);
    let (_sender, at) = nodes.node(&["--join", &seed]);
    assert_exits_with(&nodes.send(&["--node", &at, "--processed"]), 0, "2 of 2 members");
    let more_than_a_pipe = "x".repeat(200_000) + "\n";
    assert_exits_with(
        &nodes.ask(&["send", "--node", &at, "--all"], &more_than_a_pipe),
        0,
        "2 of 2 members",
    );
    assert_exits_with(
        &nodes.send(&["--node", &at, "--processed", "--within", "1s"]),
        4,
        "1 of 2 members",
    );
    thread::spawn(move || io::copy(&mut reader, &mut io::sink()));
    assert_exits_with(&nodes.send(&["--via", &at, "--processed"]), 0, "2 of 2 members");
    Ok(())
}
