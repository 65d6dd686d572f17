//! The subcommands that query, watch and operate a running node, and the harness for their tests.

mod application;
mod choices;
mod confirmations;
mod encryption;
mod endless;
mod http;
mod kubernetes;
mod map;
mod names;
mod placement;
mod rotation;
mod scheduler;
mod send;
mod services;
mod settings;
mod signals;
mod stalls;
#[cfg(target_os = "linux")]
mod systemd;
mod tls;
mod variables;

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::process::{Finished, LIMIT, Running, command, connect_unix, folder};
use crate::run::address;

/// Nodes of a test, which have their sockets in a folder of their own.
struct Nodes {
    sockets: PathBuf,
}

impl Nodes {
    fn of(test: &str) -> Self {
        // The nodes make the folder.
        Self { sockets: folder(test).join("sockets") }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = command(arguments);
        command.env("RUMORMILL_SOCKETS", &self.sockets).env_remove("RUMORMILL_HTTP_TOKEN");
        command
    }

    fn start(&self, arguments: &[&str]) -> Running {
        Running::of(self.command(arguments))
    }

    /// Starts a node with short periods, and does not wait until it listens.
    fn start_node(&self, arguments: &[&str]) -> Running {
        let common = [
            "run",
            "--bind",
            "127.0.0.1:0",
            "--gossip-interval",
            "50ms",
            "--probe-interval",
            "50ms",
        ];
        self.start(&[&common[..], arguments].concat())
    }

    fn node(&self, arguments: &[&str]) -> (Running, String) {
        let mut running = self.start_node(arguments);
        let address = address(&mut running);
        (running, address)
    }

    /// Runs another subcommand to its end, with this input.
    fn ask(&self, arguments: &[&str], input: &str) -> Finished {
        let mut running = self.start(arguments);
        if !input.is_empty() {
            running.write_stdin(input.as_bytes());
        }
        running.close_input();
        running.finish()
    }

    /// Polls the status of a node until `has` accepts it, and returns that status.
    #[track_caller]
    fn wait_for(&self, node: &str, what: &str, has: impl Fn(&Value) -> bool) -> Value {
        let since = Instant::now();
        loop {
            let status = self.ask(&["status", "--json", "--node", node], "").json();
            if has(&status) {
                return status;
            }
            assert!(since.elapsed() < LIMIT, "{what} is not in {status}");
        }
    }

    fn socket(&self, node: &str) -> PathBuf {
        self.sockets.join(format!("{node}.sock"))
    }
}

/// The number of members in this state.
fn members(status: &Value, state: &str) -> usize {
    let members = status["members"].as_array().expect("a list");
    members.iter().filter(|member| member["state"] == state).count()
}

#[test]
fn a_running_node_is_asked_and_sends_messages() {
    let nodes = Nodes::of("asked-nodes");
    let (a, at_a) = nodes.node(&[]);
    let kept = nodes.ask(&["send", "the first \"line\""], "");
    assert!(kept.err.contains("1 message accepted; the node keeps it"), "{kept:?}");
    let empty = nodes.ask(&["send", ""], "");
    assert_eq!(empty.error(), "the message is empty; nothing was sent");
    let (mut b, at_b) = nodes.node(&["--join", &at_a]);
    b.wait_for_stdout(": the first \"line\"\n");

    let mut events = nodes.start(&["events", "--json", "--node", &at_b]);
    events.wait_for_stderr("listening to");
    let sent = nodes.ask(&["send", "--json", "--node", &at_a], "two\nthree\n").json();
    let numbers: Vec<_> =
        sent["messages"].as_array().expect("a list").iter().map(|it| &it["sequence"]).collect();
    assert_eq!(numbers, [1, 2]);
    events.wait_for_stdout("\"text\":\"two\"");
    b.wait_for_stdout(": three\n");

    let status = nodes.wait_for(&at_a, "the reach", |status| {
        let message = &status["messages"][0];
        message["reach"] == 2 && message["prediction"] == 2.0
    });
    assert_eq!((&status["ready"], &status["totals"]["sent"]), (&true.into(), &3.into()));
    assert_eq!(members(&status, "alive"), 2);
    let text = nodes.ask(&["status", "--node", &at_b], "");
    assert!(text.out.contains("2 alive") && text.out.contains("0 sent, 3 received"), "{text:?}");
    let listed = nodes.ask(&["members", "--node", &at_a], "");
    assert_eq!(listed.out.matches("  alive  ").count(), 2, "{listed:?}");

    let mut events = nodes.start(&["events", "--node", &at_a]);
    events.wait_for_stderr("listening to");
    // Dropping the process kills it, so it cannot announce that it leaves.
    drop(b);
    events.wait_for_stdout(&format!("failed: {at_b}"));
    let status = nodes.wait_for(&at_a, "the failure", |status| members(status, "failed") == 1);
    assert_eq!(members(&status, "alive"), 1);
    a.end("TERM");
    let last = events.finish();
    assert!(last.code == Some(0) && last.err.contains("has shut down"), "{last:?}");
}

#[test]
fn members_are_listed_by_address_and_chosen_by_tags() {
    let nodes = Nodes::of("listed-members");
    let (a, at_a) = nodes.node(&["--tag", "role=db"]);
    let (b, at_b) = nodes.node(&["--join", &at_a, "--tag", "role=web"]);
    nodes.wait_for(&at_a, "the other node", |status| members(status, "alive") == 2);
    let port = |at: &str| at.rsplit(':').next().and_then(|port| port.parse::<u16>().ok());
    let mut expected = [(&at_a, "role=db  (this node)"), (&at_b, "role=web")];
    expected.sort_by_key(|(at, _)| port(at));
    let all = nodes.ask(&["members", "--node", &at_a], "").out;
    assert_eq!(all.lines().count(), 2, "{all}");
    for (line, (at, end)) in all.lines().zip(expected) {
        // The round trip appears after the first probe.
        let line = line.split_once("  rtt ").map_or(line, |(before, _)| before);
        let line = line.replace(concat!("  v", env!("CARGO_PKG_VERSION")), "");
        assert!(line.starts_with(at) && line.ends_with(end), "{all}");
    }
    let chosen = ["members", "--node", &at_a, "--json", "--tag"];
    let web = nodes.ask(&[&chosen[..], &["role=web"]].concat(), "").json();
    let peers: Vec<_> = web.as_array().expect("a list").iter().map(|it| &it["peer"]).collect();
    assert!(peers.len() == 1 && peers[0].as_str().is_some_and(|it| it.starts_with(&at_b)), "{web}");
    let none = nodes.ask(&[&chosen[..], &["role=web", "--tag", "zone=a"]].concat(), "");
    assert!(none.json() == Value::Array(vec![]), "{none:?}");
    assert!(none.err.contains("no member has the tag role=web and the tag zone=a"), "{none:?}");
    b.end("TERM");
    nodes.wait_for(&at_a, "its leave", |status| members(status, "left") == 1);
    for (state, at) in [("alive", &at_a), ("left", &at_b)] {
        let listed = nodes.ask(&["members", "--node", &at_a, "--state", state], "").out;
        assert!(listed.lines().count() == 1 && listed.starts_with(at), "{listed}");
    }
    a.end("TERM");
}

#[test]
fn a_node_that_advertises_a_wrong_address_is_not_ready() {
    let nodes = Nodes::of("wrong-address");
    let (_first, at) = nodes.node(&[]);
    let unused = std::net::UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let wrong = unused.local_addr().expect("its address").to_string();
    let (mut node, _, site) = http::server(&nodes, &["--join", &at, "--advertise", &wrong]);
    node.wait_for_stderr("check --advertise");
    let status = nodes.wait_for(&wrong, "the list", |status| members(status, "alive") == 2);
    assert_eq!(status["ready"], false);
    assert!(http::get(&site, "/ready").2.contains("do not reach the advertised address"));
}

/// Host names are looked up after the start.
#[test]
fn a_node_whose_only_seed_is_its_own_name_is_ready() {
    let nodes = Nodes::of("own-seed");
    let (free, at) = nodes.node(&[]);
    free.end("TERM");
    let name = at.replace("127.0.0.1", "localhost");
    let mut node = nodes.start(&["run", "--bind", &at, "--join", &name]);
    node.wait_for_stderr(&format!("{name} in --join is this node itself, and is ignored"));
    nodes.wait_for(&at, "readiness", |status| status["ready"] == true);
    node.end("TERM");
}

#[test]
fn the_first_node_is_ready_alone_until_all_others_have_failed() {
    let nodes = Nodes::of("deserted-nodes");
    let (mut first, at) = nodes.node(&["--log-format", "text"]);
    let is_pair = |status: &Value| members(status, "alive") == 2;
    let (leaving, _) = nodes.node(&["--join", &at]);
    nodes.wait_for(&at, "another member", is_pair);
    leaving.end("TERM");
    let left = nodes.wait_for(&at, "its leave", |status| members(status, "left") == 1);
    assert_eq!(left["ready"], true);

    let (failing, _) = nodes.node(&["--join", &at]);
    nodes.wait_for(&at, "another member", is_pair);
    // Dropping the process kills it.
    drop(failing);
    let failed = nodes.wait_for(&at, "its failure", |status| members(status, "failed") == 1);
    assert_eq!(failed["ready"], false);
    let text = nodes.ask(&["status", "--node", &at], "");
    assert!(text.code == Some(1) && text.out.contains(": not connected; started "), "{text:?}");
    assert_eq!((left.get("obstacle"), &failed["obstacle"]), (None, &"deserted".into()));
    assert!(text.out.contains("\nreason: the other members have failed; "), "{text:?}");
    assert!(first.wait_for_stderr("failed: ").contains(" WARN "));
    first.wait_for_stderr("all neighbours are lost");

    let (_next, _) = nodes.node(&["--join", &at]);
    nodes.wait_for(&at, "another member", |status| status["ready"] == true);
}

#[test]
fn the_node_is_chosen_by_its_address_and_dead_sockets_are_removed() {
    let nodes = Nodes::of("chosen-nodes");
    let none = "no node of this user runs here; start one with `rumormill run`, or set \
                RUMORMILL_SOCKETS to the directory of a node's control socket";
    assert_eq!(nodes.ask(&["status"], "").error(), none);
    let (a, at_a) = nodes.node(&[]);
    let (b, at_b) = nodes.node(&["--join", &at_a]);
    let several = nodes.ask(&["members"], "");
    assert!(several.error().contains("choose one with --node") && several.err.contains(&at_b));
    let named = format!("localhost:{}", at_b.rsplit(':').next().expect("a port"));
    let named = nodes.ask(&["status", "--node", &named], "");
    assert!(named.out.starts_with(&at_b), "{named:?}");
    let missing = nodes.ask(&["members", "--node", "127.0.0.1:1"], "");
    assert!(missing.error().contains("no node of this user runs at 127.0.0.1:1"), "{missing:?}");
    let by_name = nodes.ask(&["members", "--node", "db-1"], "");
    assert!(by_name.err.contains("by its address, not by its --name"), "{by_name:?}");
    // Dropping the process kills it.
    drop(b);
    assert!(nodes.socket(&at_b).exists());
    let only = nodes.ask(&["members", "--json"], "");
    assert!(only.json().is_array() && !nodes.socket(&at_b).exists());
    a.end("TERM");
    assert!(!nodes.socket(&at_a).exists());
    assert_eq!(nodes.ask(&["send", "a"], "").error(), none);
}

#[test]
fn each_command_says_that_a_node_is_stopped() {
    let nodes = Nodes::of("stopped-node");
    let (node, at) = nodes.node(&[]);
    node.signal("STOP");
    let commands: [&[&str]; 6] = [
        &["events"],
        &["keys"],
        &["keys", "rotate", "--within", "5s"],
        &["members"],
        &["send", "a"],
        &["status"],
    ];
    let reason = format!("the node at {at} does not answer; is it stopped?");
    for running in commands.map(|command| nodes.start(command)) {
        assert_eq!(running.finish().error(), reason);
    }
    node.signal("CONT");
    node.end("TERM");
}

#[test]
fn other_users_cannot_open_the_sockets() {
    let nodes = Nodes::of("protected-sockets");
    let (node, _) = nodes.node(&[]);
    let mode = |path: &Path| fs::metadata(path).expect("a folder").permissions().mode() & 0o777;
    assert_eq!(mode(&nodes.sockets), 0o700);
    fs::set_permissions(&nodes.sockets, fs::Permissions::from_mode(0o755)).expect("our folder");
    assert!(nodes.ask(&["status"], "").error().contains("other users can open"));
    let mut open = nodes.start_node(&[]);
    open.wait_for_stderr("cannot reach this node: other users can open");
    open.wait_for_stderr("listening on");
    open.end("TERM");
    node.end("TERM");
}

#[test]
fn the_folder_of_the_sockets_may_have_a_long_path() {
    for length in [20, 90, 250] {
        let nodes = Nodes { sockets: folder("long-sockets").join("s".repeat(length)) };
        let (killed, stale) = nodes.node(&[]);
        let (node, at) = nodes.node(&[]);
        drop(killed);
        let status = nodes.ask(&["status"], "");
        assert!(status.code == Some(0) && status.out.starts_with(&at), "{status:?}");
        assert!(nodes.socket(&at).exists() && !nodes.socket(&stale).exists());
        node.end("TERM");
    }
}

/// Sends a line to the socket of a node, and returns the lines of the answer.
fn raw(socket: &Path, line: &[u8]) -> Vec<String> {
    let mut stream = connect_unix(socket).expect("a node");
    // The node may end the connection before it has read everything.
    let _cut_off = stream.write_all(line);
    let _ended = stream.shutdown(std::net::Shutdown::Write);
    BufReader::new(stream).lines().map_while(Result::ok).collect()
}

#[test]
fn bad_requests_get_the_reason_and_the_node_runs_on() {
    let nodes = Nodes::of("bad-requests");
    let (node, at) = nodes.node(&[]);
    let socket = nodes.socket(&at);
    let long = vec![b'x'; 4 << 20];
    let deep = vec![b'['; 1 << 20];
    for (line, reason) in [
        (&b"hello\n"[..], "expected value"),
        (b"{\"stop\":{}}\n", "unknown variant `stop`"),
        (b"{\"send\":{\"text\":\"a\",\"share\":1}}\n", "unknown field `share`"),
        (b"{\"send\":{\"text\":\"\xff\"}}\n", "invalid unicode"),
        (b"{\"status\":{}", "EOF"),
        (&deep, "expected value"),
        (&long, "too long"),
    ] {
        let answer = raw(&socket, line);
        assert!(answer.len() == 1 && answer[0].contains(reason), "{reason}: {answer:?}");
    }
    assert_eq!(raw(&socket, b""), [""; 0]);
    let two = raw(&socket, b"{\"members\":{}}\n{\"status\":{}}\n");
    assert!(two.len() == 2 && two[1].contains("\"refused_clients\":7"), "{two:?}");

    // Open more idle connections than the node has slots.
    let idle: Vec<_> = (0..70).map(|_| connect_unix(&socket).expect("a node")).collect();
    assert!(raw(&socket, b"{\"members\":{}}\n")[0].starts_with("{\"members\""));
    let evicted = BufReader::new(&idle[0]).lines().next();
    assert!(evicted.is_some_and(|line| line.is_ok_and(|it| it.contains("too many clients"))));
    node.end("TERM");
}

/// With these intervals, a node offers a message for 1.8 s. The pause lasts at least that long.
#[test]
fn both_sides_report_a_long_separation() {
    let nodes = Nodes::of("separated-nodes");
    let run =
        ["run", "--bind", "127.0.0.1:0", "--gossip-interval", "1ms", "--probe-interval", "50ms"];
    let mut a = nodes.start(&run);
    let at_a = address(&mut a);
    let mut b = nodes.start(&[&run[..], &["--join", &at_a]].concat());
    a.wait_for_stderr("joined: ");
    b.signal("STOP");
    a.wait_for_stderr("failed: ");
    thread::sleep(Duration::from_millis(1800));
    b.signal("CONT");
    assert!(b.wait_for_stderr("long separation: ").contains(&at_a));
    a.wait_for_stderr("long separation: ");
    nodes.wait_for(&at_a, "the count", |status| status["totals"]["separations"].as_u64() > Some(0));
}

#[test]
fn a_node_whose_settings_differ_does_not_join_and_its_status_names_the_setting() {
    let nodes = Nodes::of("mismatches");
    let (_seed, seed) = nodes.node(&[]);
    for (flag, setting) in [("--max-datagram=600", "`max-datagram`"), ("--overlay", "`overlay`")] {
        let (node, at) = nodes.node(&["--join", &seed, flag]);
        let status = nodes.wait_for(&at, "the setting", |status| status["reason"].is_string());
        assert_eq!((&status["obstacle"], members(&status, "alive")), (&"joining".into(), 1));
        let text = nodes.ask(&["status", "--node", &at], "");
        assert!(text.code == Some(1) && text.out.contains(setting), "{text:?}");
        let log = node.end("TERM").err;
        assert_eq!(log.matches(&seed).count(), 1, "one warning: {log}");
    }
}

/// `TOKIO_WORKER_THREADS` makes tokio behave as on a host with 64 processors.
#[test]
fn the_number_of_threads_does_not_follow_the_number_of_processors() {
    let nodes = Nodes::of("threads");
    let start = |arguments: &[&str]| {
        let mut command = command(arguments);
        command.env("RUMORMILL_SOCKETS", &nodes.sockets).env("TOKIO_WORKER_THREADS", "64");
        Running::of(command)
    };
    let mut node = start(&["run", "--http", "127.0.0.1:0"]);
    let at = address(&mut node);
    let mut send = start(&["send", "--via", &at]);
    send.write_stdin(b"hello\n");
    send.wait_for_stdout("1 of 1");
    let mut events = start(&["events"]);
    events.wait_for_stderr("listening to");
    let mut search = start(&["search", "x", "--via", &at, "--within=60s", "--probe-interval=10s"]);
    search.wait_for_stderr("searching");
    let threads = [&node, &send, &events, &search].map(Running::threads);
    assert!(threads.iter().flatten().all(|&threads| threads <= 8), "{threads:?}");
}
