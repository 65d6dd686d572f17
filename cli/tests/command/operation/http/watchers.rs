//! Many streams, over HTTP and on the control socket.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use super::{Nodes, TOKEN, ask, bearing, get};
use crate::operation::members;
use crate::process::{LIMIT, Running, connect_unix, piped};
use crate::run::address;

/// The pause between health probes, which leaves the processors to the node.
const BETWEEN_PROBES: Duration = Duration::from_millis(100);

/// How many clients connect at once. macOS refuses a client if 128 others wait to be accepted.
const BURST: usize = if cfg!(target_os = "linux") { 1000 } else { 100 };

type Watcher = BufReader<Box<dyn Read + Send>>;

struct Node<'a> {
    nodes: &'a Nodes,
    process: Running,
    at: String,
    site: String,
}

impl<'a> Node<'a> {
    /// Starts a node after `ulimit` with these arguments.
    fn start(nodes: &'a Nodes, limit: &str) -> Self {
        rumormill_agent::raise_descriptor_limit();
        let run = "run --bind 127.0.0.1:0 --http 127.0.0.1:0 --expected-size 1";
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("ulimit {limit} && exec \"$0\" {run}")]);
        shell.arg(env!("CARGO_BIN_EXE_rumormill"));
        shell.env("RUMORMILL_SOCKETS", &nodes.sockets).env("RUMORMILL_HTTP_TOKEN", TOKEN);
        let mut process = Running::of(piped(shell));
        let line = process.wait_for_stderr("serving http://");
        let (_, site) = line.trim_end().split_once("http://").expect("an address");
        let at = address(&mut process);
        nodes.wait_for(&at, "a synchronized map", |status| status["map"]["synchronized"] == true);
        Self { nodes, process, at, site: site.into() }
    }

    /// Opens a watch: over HTTP if `number` is even, and otherwise on the control socket.
    fn watcher(&self, number: usize, prefix: &str) -> Watcher {
        BufReader::new(if number.is_multiple_of(2) {
            let mut client = TcpStream::connect(&self.site).expect("a server");
            client.set_read_timeout(Some(LIMIT)).expect("a time");
            let headers = bearing("localhost", TOKEN);
            write!(client, "GET /watch?prefix={prefix} HTTP/1.0\r\n{headers}\r\n")
                .expect("it listens");
            Box::new(client)
        } else {
            let mut client = connect_unix(self.nodes.socket(&self.at)).expect("a node");
            client.set_read_timeout(Some(LIMIT)).expect("a time");
            writeln!(client, r#"{{"watch":{{"prefix":"{prefix}"}}}}"#).expect("it listens");
            Box::new(client)
        })
    }

    /// Watchers of all keys that connect in bursts, and have read their snapshots.
    fn watchers(&self, count: usize) -> Vec<Watcher> {
        let mut all = Vec::new();
        for first in (0..count).step_by(BURST) {
            all.extend((first..count).take(BURST).map(|number| self.watcher(number, "")));
            for watcher in &mut all[first..] {
                read_to(watcher, "end_of_snapshot");
            }
        }
        all
    }

    fn put(&self, key: &str, value: &str) {
        let headers = format!("Host: localhost\r\nAuthorization: Bearer {TOKEN}\r\n");
        assert_eq!(ask(&self.site, &format!("PUT /kv/{key}"), &headers, value).0, 200);
    }

    /// Returns the time of the slowest HTTP probe. `status` gives up after five seconds.
    fn probe(&self) -> Duration {
        let status = self.nodes.ask(&["status", "--node", &self.at], "");
        assert_eq!(status.code, Some(0), "{status:?}");
        let times = ["/live", "/ready", "/metrics"].map(|path| {
            let start = Instant::now();
            assert_eq!(get(&self.site, path).0, 200, "{path}");
            start.elapsed()
        });
        times.into_iter().max().unwrap_or_default()
    }

    fn probe_during(&self, work: impl FnOnce() + Send) {
        thread::scope(|scope| {
            let (work, mut times) = (scope.spawn(work), vec![self.probe()]);
            while !work.is_finished() {
                thread::sleep(BETWEEN_PROBES);
                times.push(self.probe());
            }
            println!("{} rounds of probes, the slowest {:?}", times.len(), times.iter().max());
        });
    }

    /// Checks the memory bound that the manual gives for watchers of one prefix on both servers.
    /// The manual allows 64 MiB for the node itself; this check allows only its earlier peak,
    /// `before`, in KiB.
    fn check_memory(&self, before: Option<u64>, watchers: u64, values: u64) {
        let map = &self.nodes.wait_for(&self.at, "its status", |_| true)["map"];
        let [bytes, keys] = ["bytes", "keys"].map(|name| map[name].as_u64().expect("a number"));
        let Some((before, peak)) = before.zip(self.process.peak_memory()) else { return };
        let bound = before + (bytes + 2 * 200 * keys + values) / 1024 + 64 * watchers;
        println!("{keys} keys; {before} KiB before, {peak} KiB at most, a bound of {bound} KiB");
        assert!(peak <= bound);
    }
}

#[track_caller]
fn read_to(watcher: &mut Watcher, words: &str) -> String {
    let mut line = String::new();
    while !line.contains(words) {
        line.clear();
        assert!(watcher.read_line(&mut line).expect("a line") > 0, "it ends without {words}");
    }
    line
}

#[test]
fn the_stream_too_many_is_told_the_limit_and_the_rest_is_served() {
    let nodes = Nodes::of("too-many-streams");
    let node = Node::start(&nodes, "-n 400");
    let mut watchers = node.watchers(100);
    let limit =
        "the limit of 100 streams is reached; close some, or raise the node's limit of open files";
    for path in ["/watch", "/subscribe/a", "/updates"] {
        let (code, _, reason) = get(&node.site, path);
        assert!(code == 503 && reason.starts_with(limit), "{code} {reason}");
    }
    for command in [&["kv", "watch"][..], &["subscribe", "a"], &["events"]] {
        let refused = nodes.ask(command, "");
        assert!(refused.error().contains(limit), "{refused:?}");
    }
    node.probe();
    node.put("a", "1");
    assert_eq!(nodes.ask(&["kv", "list"], "").out, "a\t1\n");
    for watcher in &mut watchers {
        read_to(watcher, r#""key":"a""#);
    }

    drop(watchers.swap_remove(0));
    let since = Instant::now();
    while !read_to(&mut node.watcher(0, ""), "HTTP/1.0").contains("200") {
        assert!(since.elapsed() < LIMIT, "the slot is not free again");
    }
}

#[test]
fn a_node_without_free_descriptors_warns_and_recovers() {
    let nodes = Nodes::of("no-descriptors");
    let mut node = Node::start(&nodes, "-n 48");
    let connect = |_| TcpStream::connect(&node.site).expect("a backlog");
    let remote = Vec::from_iter((0..48).map(connect));
    node.process.wait_for_stderr("the HTTP server cannot accept clients: Too many open files");
    let connect = |_| connect_unix(nodes.socket(&node.at)).expect("a backlog");
    let local = Vec::from_iter((0..48).map(connect));
    node.process.wait_for_stderr("the control socket cannot accept clients: Too many open files");
    drop((remote, local));
    assert_eq!(get(&node.site, "/live").0, 200);
}

#[test]
fn silent_connections_give_way_to_probes() {
    let nodes = Nodes::of("silent-connections");
    let node = Node::start(&nodes, "-n 400");
    let silent =
        Vec::from_iter((0..100).map(|_| TcpStream::connect(&node.site).expect("a server")));
    node.probe();
    nodes.wait_for(&node.at, "an eviction", |status| status["totals"]["slow_clients"] != 0);
    drop(silent);
}

/// Writes many keys while ten watchers read and the others never do. If `is_remote`, another member
/// writes them.
fn flood(test: &str, keys: usize, is_remote: bool) {
    let nodes = Nodes::of(test);
    // The node raises the usual soft limit.
    let node = Node::start(&nodes, "-S -n 1024");
    let other = is_remote.then(|| {
        let mut other = nodes.start(&["run", "--bind", "127.0.0.1:0", "--join", &node.at]);
        nodes.wait_for(&node.at, "the writer", |status| members(status, "alive") == 2);
        (address(&mut other), other)
    });
    let (before, mut watchers) = (node.process.peak_memory(), node.watchers(1000));
    let writer = other.as_ref().map_or(&node.at, |(at, _)| at);
    let lines: String = (0..keys).map(|key| format!("key/{key:07}={key:0100}\n")).collect();
    node.probe_during(|| {
        thread::scope(|scope| {
            for watcher in &mut watchers[..10] {
                scope.spawn(|| (0..keys).for_each(|_| drop(read_to(watcher, "\"put\""))));
            }
            let imported = nodes.ask(&["kv", "import", "--node", writer], &lines);
            assert_eq!(imported.code, Some(0), "{imported:?}");
        });
    });
    node.check_memory(before, 1000, 0);
    // A client of the control socket may read at any time.
    read_to(&mut watchers[999], &format!("key/{:07}", keys - 1));
}

#[test]
fn a_thousand_watchers_and_a_writer_leave_probes_answered_and_memory_bounded() {
    flood("thousand-watchers", 30, false);
}

/// Each watcher has 16 MB to read, far more than its socket holds.
#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn a_thousand_watchers_and_a_flood_from_another_member() {
    flood("flooded-watchers", 100_000, true);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn a_thousand_watchers_that_read_reach_the_latest_values() {
    let nodes = Nodes::of("reading-watchers");
    let node = Node::start(&nodes, "-S -n 1024");
    let (before, watchers) = (node.process.peak_memory(), node.watchers(1000));
    let (site, headers) = (&node.site, format!("Host: [::1]\r\nAuthorization: Bearer {TOKEN}\r\n"));
    node.probe_during(|| {
        thread::scope(|scope| {
            for mut watcher in watchers {
                scope.spawn(move || read_to(&mut watcher, r#""key":"last""#));
            }
            for round in 0..300 {
                let lines: String = (0..100).map(|key| format!("{key}={round}\n")).collect();
                assert_eq!(ask(site, "POST /import", &headers, &lines).0, 200);
            }
            assert_eq!(ask(site, "PUT /kv/last", &headers, "").0, 200);
        });
    });
    node.check_memory(before, 1000, 0);
}

#[test]
fn watchers_that_never_read_share_a_long_value() {
    let nodes = Nodes::of("long-watched-value");
    let node = Node::start(&nodes, "-S -n 1024");
    let (before, mut watchers) = (node.process.peak_memory(), node.watchers(100));
    let value = "\0".repeat(1 << 20);
    node.put("long", &value);
    for watcher in &mut watchers[..2] {
        assert_eq!(read_to(watcher, "base64").matches("AAAA").count(), value.len() / 3);
    }
    // The request and the write hold copies of the value, too.
    node.check_memory(before, 100, 4 << 20);
}
