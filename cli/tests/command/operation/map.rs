//! The replicated map, through `rumormill kv` and the control socket.

mod backups;
mod disks;
mod durable;
mod formats;
mod freshness;
mod http;
mod import;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod memory;
mod prefix;

use std::fs;
use std::io::{BufRead, BufReader, Write};

use serde_json::{Value, json};

use super::{Nodes, members, raw};
use crate::process::{Finished, LIMIT, Lines, Running, connect_unix, folder, for_terminal};

/// A node that `kv` talks to.
struct Replica<'a> {
    nodes: &'a Nodes,
    process: Running,
    at: String,
}

impl Nodes {
    /// Starts a node, and waits for its first synchronization.
    fn replica(&self, arguments: &[&str]) -> Replica<'_> {
        // Failure detection is not under test, and the host may be busy.
        let common = [
            "run",
            "--gossip-interval",
            "50ms",
            "--probe-interval",
            "500ms",
            "--expected-size",
            "1",
        ];
        let mut process = self.start(&[&common, arguments].concat());
        let at = crate::run::address(&mut process);
        self.wait_for(&at, "a synchronized map", |status| status["map"]["synchronized"] == true);
        Replica { nodes: self, process, at }
    }

    fn pair(&self, first: &[&str], second: &[&str]) -> [Replica<'_>; 2] {
        let first = self.replica(first);
        let second = self.replica(&[&["--join", &first.at], second].concat());
        self.wait_for(&first.at, "the other node", |status| members(status, "alive") == 2);
        [first, second]
    }
}

impl Replica<'_> {
    fn start(&self, arguments: &[&str]) -> Running {
        self.nodes.start(&[&["kv", "--node", &self.at], arguments].concat())
    }

    fn feed(&self, arguments: &[&str], input: &[u8]) -> Finished {
        let mut running = self.start(arguments);
        running.write_stdin(input);
        running.close_input();
        running.finish()
    }

    /// Runs `kv` with arguments that are separated by spaces.
    fn kv(&self, line: &str) -> Finished {
        self.feed(&line.split(' ').collect::<Vec<_>>(), b"")
    }

    /// The output of `kv`, which must succeed.
    #[track_caller]
    fn ok(&self, line: &str) -> String {
        let finished = self.kv(line);
        assert_eq!(finished.code, Some(0), "{finished:?}");
        finished.out
    }

    fn bytes(&self, key: &str) -> Vec<u8> {
        let output = self.nodes.command(&["kv", "get", key, "--node", &self.at]).output();
        output.expect("the command starts").stdout
    }
}

/// A value of the maximum length, in which every byte value occurs.
fn binary() -> Vec<u8> {
    (0..1 << 20).map(|index: u32| (index % 257) as u8).collect()
}

#[test]
fn a_key_with_a_ttl_is_ephemeral_and_expires() {
    let nodes = Nodes::of("kv-ttl");
    let [a, b] = nodes.pair(&[], &[]);
    a.ok("put web up --ttl 1h --all");
    assert!(b.ok("get web --json").contains("owner"));
    a.ok("put web up --ttl 1ms");
    nodes.wait_for(&b.at, "the expiry", |status| status["map"]["keys"] == 0);
}

#[test]
fn a_confirmed_write_is_read_on_another_node() {
    let nodes = Nodes::of("kv-writes");
    let [a, b] = nodes.pair(&[], &["--tag", "role=web"]);
    assert!(a.ok("put flags/dark on --share 1").starts_with("2 of 2 members have it after "));
    assert_eq!(b.ok("get flags/dark"), "on");
    assert!(a.ok("put flags/level -5 --tag role=web").starts_with("1 of 1 members have it"));
    assert_eq!(b.kv("put other 1").err, "written\n");
    assert_eq!(b.ok("list flags/"), "flags/dark\ton\nflags/level\t-5\n");

    let found = b.kv("get flags/dark --json").json();
    assert_eq!((&found["item"]["text"], &found["synchronized"]), (&json!("on"), &json!(true)));
    let listed = b.kv("list --json").json();
    assert_eq!(
        (&listed["items"][0], &listed["items"][2]["key"]),
        (&found["item"], &json!("other"))
    );
    assert_eq!(b.kv("list none --json").json(), json!({"items": [], "synchronized": true}));

    let deleted = b.kv("delete flags/dark --all --json").json();
    assert_eq!((&deleted["outcome"], &deleted["have"]), (&json!("met"), &json!(2)));
    let missing = a.kv("get flags/dark");
    assert_eq!((missing.code, &missing.out[..]), (Some(1), ""), "{missing:?}");
    assert_eq!(a.kv("get flags/dark --json").json(), json!({"item": null, "synchronized": true}));

    let status = nodes.ask(&["status", "--node", &b.at], "").out;
    assert!(status.contains("map: 2 keys, "), "{status}");
    assert!(status.contains(" of 512 MiB; synchronized; in memory only\n"), "{status}");

    b.process.signal("STOP");
    let open = a.kv("put late 1 --all --within 100ms");
    assert!(open.code == Some(4) && open.out.contains(&format!("silent: {}", b.at)), "{open:?}");
}

#[test]
fn values_are_exact_in_a_pipe_and_escaped_on_a_terminal() {
    let nodes = Nodes::of("kv-values");
    let node = nodes.replica(&[]);
    let file = folder("kv-value-file").join("value");
    fs::write(&file, binary()).expect("a file of the test");
    node.feed(&["put", "file", "--file", &file.to_string_lossy()], b"");
    node.feed(&["put", "piped"], &binary());
    node.feed(&["put", "text", "-"], "one\u{9b}2J\ntwo\n".as_bytes());
    node.feed(&["put", "empty", ""], b"");
    assert!(node.bytes("file") == binary() && node.bytes("piped") == binary());
    assert_eq!([node.ok("get text"), node.ok("get empty")], ["one\u{9b}2J\ntwo\n", ""]);
    assert_eq!(node.ok("list p"), "piped\t(1,048,576 bytes of binary data)\n");

    let (terminal, end) = pty_process::blocking::open().expect("a pseudo-terminal");
    let get = for_terminal(env!("CARGO_BIN_EXE_rumormill")).args(["kv", "get", "text"]);
    let mut get = get.env("RUMORMILL_SOCKETS", &nodes.sockets).spawn(end).expect("it starts");
    assert_eq!(Lines::of(terminal).wait_for("one"), "one\u{fffd}2J\r\n");
    get.wait().expect("it ends");
}

#[test]
fn a_write_that_cannot_be_made_is_refused_with_the_reason() {
    let nodes = Nodes::of("kv-refusals");
    let node = nodes.replica(&["--map-capacity", "1KiB"]);
    let long = "x".repeat(1025);
    for (line, reason) in [
        ("put  1", "the key is empty"),
        ("get a\tb", "control character"),
        (&format!("delete {long}"), "the key has 1025 bytes"),
        (&format!("put a {long}"), "the map is full"),
        ("put a --file /dev/zero", "more than 1048576 bytes"),
        ("put a 1 --file b", "cannot be used with"),
        ("put a 1 --share 2", "share"),
        ("put a 1 --at-least 2 --within 50ms", "2 members must have it, but only 1 count"),
        ("put a 1 --tag a=b --within 50ms", "not made: no live member has the tag a=b"),
    ] {
        assert!(node.kv(line).error().contains(reason), "{:?}", node.kv(line));
    }
    assert_eq!(node.ok("list"), "");
}

#[test]
fn a_read_says_if_the_map_is_not_synchronised() {
    let nodes = Nodes::of("kv-unsynchronised");
    // This node counts as unsynchronized for six minutes, but has no peer to wait for.
    let mut fresh = nodes.start(&["run", "--probe-interval", "60s"]);
    let at = crate::run::address(&mut fresh);
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let seed = silent.local_addr().expect("its address").to_string();
    let (_joining, at_joining) = nodes.node(&["--join", &seed]);
    let refused = nodes.ask(&["kv", "get", "a", "--node", &at_joining], "");
    assert!(refused.error().contains("--allow-stale"), "{refused:?}");
    for (at, read) in
        [(&at, &["get"][..]), (&at, &["list"]), (&at_joining, &["get", "--allow-stale"])]
    {
        let read = nodes.ask(&[&["kv"], read, &["a", "--json", "--node", at]].concat(), "");
        assert!(read.json()["synchronized"] == false && read.err.contains("may lack writes"));
    }
    let export = nodes.ask(&["kv", "export", "--node", &at], "");
    assert!(export.code == Some(2) && export.err.contains("may be incomplete"), "{export:?}");
    assert_eq!(
        nodes.ask(&["kv", "export", "--allow-stale", "--allow-empty", "--node", &at], "").code,
        Some(0)
    );
}

#[test]
fn a_watch_has_a_snapshot_and_then_the_changes() {
    let nodes = Nodes::of("kv-watch");
    let [a, b] = nodes.pair(&[], &[]);
    a.ok("put s/1 one");
    let (mut text, mut json) = (a.start(&["watch", "s/"]), a.start(&["watch", "--json"]));
    text.wait_for_stdout("end of snapshot");
    json.wait_for_stdout(r#"{"event":"end_of_snapshot","synchronized":true}"#);
    a.ok("put other 1");
    a.ok("delete s/1");
    b.ok("put s/2 two --ephemeral");
    text.wait_for_stdout("s/2");
    json.wait_for_stdout(&format!(r#""owner":"{}#"#, b.at));
    assert_eq!(a.ok("export"), "{\"key\":\"other\",\"text\":\"1\"}\n");
    b.process.end("TERM");
    json.wait_for_stdout(r#"{"event":"delete","key":"s/2"}"#);
    text.wait_for_stdout("delete\ts/2");
    a.process.end("TERM");
    let (text, owner) = (text.finish(), format!("(ephemeral, of {})", b.at));
    let lines =
        ["put\ts/1\tone", "end of snapshot", "delete\ts/1", &format!("put\ts/2\ttwo\t{owner}")];
    assert_eq!((text.code, text.out), (Some(0), lines.join("\n") + "\ndelete\ts/2\n"));
    assert!(json.finish().out.ends_with("{\"event\":\"end\"}\n"));
}

#[test]
fn a_slow_watcher_skips_to_the_latest_value() {
    let nodes = Nodes::of("kv-slow-watch");
    let node = nodes.replica(&[]);
    let mut watch = connect_unix(nodes.socket(&node.at)).expect("a node");
    watch.set_read_timeout(Some(LIMIT)).expect("a time");
    watch.write_all(b"{\"watch\":{}}\n").expect("it listens");
    let mut lines = BufReader::new(watch).lines().map(|line| line.expect("a line"));
    assert!(lines.next().is_some_and(|line| line.contains("end_of_snapshot")));

    let put = |text: String| json!({"put": {"key": "a", "text": text}}).to_string() + "\n";
    let puts = put("x".repeat(20_000)).repeat(100) + &put("last".into());
    assert_eq!(raw(&nodes.socket(&node.at), puts.as_bytes()).len(), 101);
    assert!(lines.position(|line| line.contains("last")).is_some_and(|before| before < 100));
}

#[test]
fn the_control_socket_serves_the_map() {
    let nodes = Nodes::of("kv-socket");
    let node = nodes.replica(&[]);
    let requests = [
        r#"{"import":{"entries":[{"key":"a","text":"1"},{"key":"b","base64":"/w=="}]}}"#,
        r#"{"delete":{"key":"a","wanted":{"share":1,"within_ms":60000}}}"#,
        r#"{"list":{}}"#,
        r#"{"get":{"key":"b"}}"#,
        r#"{"delete":{"key":"b","wanted":{"share":1,"within_ms":1,"processed":true}}}"#,
    ];
    let lines = raw(&nodes.socket(&node.at), requests.join("\n").as_bytes());
    let lines: Vec<Value> =
        lines.iter().map(|it| serde_json::from_str(it).expect("JSON")).collect();
    assert_eq!(lines[0], json!({"written": {"writes": 2, "neighbors": 0}}));
    assert_eq!(lines[1]["written"]["outcome"], "met");
    assert_eq!((&lines[2]["event"], &lines[2]["base64"]), (&json!("put"), &json!("/w==")));
    assert_eq!(lines[3], json!({"event": "end_of_snapshot", "synchronized": true}));
    assert_eq!(lines[4]["value"]["item"]["base64"], "/w==");
    assert!(lines[5]["error"].as_str().is_some_and(|it| it.contains("are for messages")));
}

#[test]
fn an_export_of_an_empty_map_fails_unless_that_is_allowed() {
    let nodes = Nodes::of("kv-empty-export");
    let node = nodes.replica(&[]);
    node.ok("put service up --ephemeral");
    let refused = node.kv("export");
    assert!(refused.code == Some(2) && refused.err.contains("--allow-empty"), "{refused:?}");
    assert_eq!(node.ok("export --allow-empty"), "");
    assert_eq!(node.ok("export flags/"), "");
}
