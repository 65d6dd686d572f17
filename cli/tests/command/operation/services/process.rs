//! The agent as a process: its output, its children, its clock, and its start.

use std::fs;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use std::time::Instant;

use serde_json::Value;

use super::super::http::{get, server};
use super::{Agent, Nodes, members};
use crate::process::{LIMIT, Running, piped};
use crate::run::address;

/// The member of this name in a status.
fn member<'a>(status: &'a Value, name: &str) -> &'a Value {
    let mut members = status["members"].as_array().into_iter().flatten();
    members.find(|it| it["name"] == name).unwrap_or(&Value::Null)
}

impl Nodes {
    /// Starts a node through another program.
    fn wrapped(&self, wrapper: &[&str], name: &str, settings: &str) -> Agent<'_> {
        let mut command = piped(Command::new(wrapper[0]));
        command.args(&wrapper[1..]).env("RUMORMILL_SOCKETS", &self.sockets);
        command.args([env!("CARGO_BIN_EXE_rumormill"), "run", "--insecure", "--config"]);
        command.arg(self.configure(name, settings));
        let mut process = Running::of(command);
        Agent { nodes: self, at: address(&mut process), process }
    }
}

#[test]
fn a_server_outlives_the_reader_of_its_output() {
    let nodes = Nodes::of("closed-output");
    let sender = nodes.agent("a", "", &[]);
    sender.output("send unread", 0);
    let closed_pipe = || Stdio::from(io::pipe().expect("a pipe").1);
    let closed_socket = OwnedFd::from(UnixStream::pair().expect("a socket").0);
    for (settings, output) in [
        (format!("data_dir = {:?}", nodes.path("data")), closed_pipe()),
        ("http = '127.0.0.1:0'".into(), closed_pipe()),
        ("[[handler]]\nquery = 'a'\ncommand = ['true']".into(), closed_pipe()),
        (String::new(), closed_socket.into()),
    ] {
        let file = nodes.configure("b", &settings);
        let mut command =
            nodes.command(&["run", "--insecure", "--config", &file, "--join", &sender.at]);
        command.stdout(output);
        let mut node = Running::of(command);
        let at = address(&mut node);
        assert!(
            node.wait_for_stderr("cannot write to the standard output").contains("keeps serving")
        );
        sender.output("send --share 1 again", 0);
        assert_eq!(nodes.ask(&["status", "--node", &at], "").code, Some(0), "{settings}");
        assert_eq!(node.end("TERM").err.matches("cannot write").count(), 1);
    }
}

#[test]
fn a_node_outlives_the_collector_of_its_log() {
    let nodes = Nodes::of("closed-log");
    let sender = nodes.agent("a", "", &[]);
    let (mut reader, writer) = io::pipe().expect("a pipe");
    let file = nodes.configure("b", "");
    let mut command =
        nodes.command(&["run", "--insecure", "--config", &file, "--join", &sender.at]);
    command.stdout(writer.try_clone().expect("a copy")).stderr(writer);
    let node = Running::of(command);
    reader.read_exact(&mut [0]).expect("a log");
    drop(reader);
    nodes.wait_for(&sender.at, "the node", |status| members(status, "alive") == 2);
    // The node has the message, and cannot print it.
    sender.output("send --at-least 2 first", 0);
    sender.output("send --at-least 2 --processed --within 300ms second", 4);
    sender.output("send --at-least 2 third", 0);
    node.end("TERM");
}

#[test]
fn a_node_without_history_prints_only_later_messages() {
    let nodes = Nodes::of("skipped-history");
    let sender = nodes.agent("a", "", &[]);
    let file = nodes.configure("b", "skip_history = true");
    let run = ["run", "--join", &sender.at];
    let mut by_variable = nodes.command(&run);
    by_variable.env("RUMORMILL_SKIP_HISTORY", "true");
    let [by_flag, by_file] = [&["--skip-history"][..], &["--config", &file]]
        .map(|flags| nodes.command(&[&run, flags].concat()));
    sender.output("send old", 0);
    for (earlier, command) in (1..).zip([by_flag, by_file, by_variable]) {
        let mut node = Running::of(command);
        let at = address(&mut node);
        nodes.wait_for(&at, "readiness", |status| status["ready"] == true);
        sender.output(&format!("send --share 1 new-{earlier}"), 0);
        let status = nodes.ask(&["status", "--node", &at], "").out;
        assert!(status.contains(&format!("1 received, {earlier} skipped")), "{status}");
        assert_eq!(node.end("TERM").out, format!("{}: new-{earlier}\n", sender.at));
    }
}

#[test]
fn a_zone_comes_from_a_flag_the_file_or_a_variable_and_is_shown() {
    let nodes = Nodes::of("zones");
    let (_by_flag, at) = nodes.node(&["--zone", "eu-1"]);
    let _by_file = nodes.node(&["--join", &at, "--config", &nodes.configure("b", "zone = 'eu-2'")]);
    let mut by_variable = nodes.command(&["run", "--join", &at]);
    by_variable.env("RUMORMILL_ZONE", "eu-2");
    let _by_variable = Running::of(by_variable);
    nodes.wait_for(&at, "traffic between zones", |status| {
        (0..3).all(|it| status["members"][it]["zone"].is_string())
            && status["totals"]["cross_zone_bytes"] != 0
    });
    let [status, members] = ["status", "members"].map(|it| nodes.ask(&[it, "--node", &at], "").out);
    assert!(status.contains("zones: 1 in eu-1, 2 in eu-2; this node is in eu-1, "), "{status}");
    assert_eq!(members.matches("  zone eu-2  ").count(), 2, "{members}");

    let refused = nodes.ask(&["run", "--zone", "eu/1"], "");
    assert!(refused.error().contains("up to 63 letters"), "{refused:?}");
    let refused = nodes.ask(&["run", "--zone", "eu-1", "--name", &"x".repeat(190)], "");
    assert!(refused.error().contains("the zone does not fit"), "{refused:?}");
}

#[test]
fn a_publisher_names_the_subscriber_that_holds_it_back() {
    let nodes = Nodes::of("slow-subscriber");
    // This handler never finishes in time, so only its timeout lets the next run begin.
    let slow = "[[handler]]\ntopic = 'jobs'\ntimeout = '1s'\ncommand = ['sleep', '9']";
    // Within an allowance, the faster subscriber would set the pace, and might be named, too.
    let [mut a, b, c] = nodes.agents(["lag_allowance = '0'", slow, ""]);
    let mut fast = c.start("subscribe jobs");
    fast.wait_for_stderr("subscribed");
    nodes.wait_for(&b.at, "the handler", |status| status["services"]["subscriptions"] == 1);
    let lines = nodes.path("lines");
    fs::write(&lines, ("x".repeat(20_000) + "\n").repeat(600)).expect("a file of the test");
    let mut publisher = nodes.command(&["publish", "jobs", "--lines", "--node", &a.at]);
    publisher.stdin(fs::File::open(lines).expect("that file"));
    let _publisher = Running::of(publisher);

    let warning = a.process.wait_for_stderr("holds back");
    assert!(warning.contains(&format!("{} (b) holds back", b.at)) && warning.contains("\"jobs\""));
    let status = nodes.wait_for(&a.at, "the name", |it| member(it, "b")["holds_back"] == true);
    assert_eq!(member(&status, "c").get("holds_back"), None);
    assert!(a.output("status", 0).contains(&format!("\nheld back by: {} (b);", b.at)));
}

#[test]
fn no_output_has_a_character_that_reorders_or_controls_a_terminal() {
    const NAME: &str = "a\u{202e}b\u{2067}c";
    let nodes = Nodes::of("reordering-names");
    let tag = format!("{NAME}={NAME}");
    let (node, at, site) = server(&nodes, &["--name", NAME, "--tag", &tag, "--events"]);
    let (other, _) = nodes.node(&["--join", &at, "--name", NAME, "--events", "--log-format=json"]);
    nodes.wait_for(&at, "the other node", |status| members(status, "alive") == 2);
    let ask = |line: String| {
        let finished = nodes.ask(&Vec::from_iter(line.split(' ').chain(["--node", &at])), "");
        assert!(finished.code != Some(2), "{finished:?}");
        finished.out + &finished.err
    };
    let mut outputs = Vec::new();
    for line in [
        format!("gauge set {NAME} 1"),
        format!("send --share 1 {NAME}\u{7f}\u{9b}"),
        format!("stats {NAME} --by {NAME}"),
        format!("query {NAME}"),
        format!("publish {NAME} a"),
        "gauge".into(),
        "tag".into(),
        "members".into(),
        "status".into(),
    ] {
        outputs.extend([ask(format!("{line} --json")), ask(line)]);
    }
    let status = get(&site, "/status").2;
    let document: Value = serde_json::from_str(&status).expect("a document");
    assert_eq!(
        (&document["gauges"][NAME], &member(&document, NAME)["name"]),
        (&1.0.into(), &NAME.into())
    );
    outputs.extend([status, get(&site, "/metrics").2]);
    let ended = [other, node].map(|node| node.end("TERM"));
    outputs.extend(ended.into_iter().flat_map(|it| [it.out, it.err]));
    for output in outputs {
        assert!(!output.contains(['\u{202e}', '\u{2067}', '\u{7f}', '\u{9b}']), "{output:?}");
    }
}

#[test]
#[ignore = "needs faketime; `.ci/full slow` runs it"]
fn both_sides_report_a_clock_that_is_a_day_ahead() {
    let nodes = Nodes::of("future-clock");
    let (mut node, at, site) = server(&nodes, &["--name", "a"]);
    let libraries = fs::read_dir("/usr/lib").expect("a directory").flatten();
    let mut libraries = libraries.map(|it| it.path().join("faketime/libfaketimeMT.so.1"));
    let library = libraries.find(|it| it.exists()).expect("faketime is installed");
    let preload = format!("LD_PRELOAD={}", library.display());
    let wrapper = ["env", &preload, "FAKETIME=+1d", "FAKETIME_DONT_FAKE_MONOTONIC=1"];
    let mut ahead = nodes.wrapped(&wrapper, "b", &format!("join = ['{at}']"));

    node.wait_for_stderr(&format!("the clock of {} (b) is 24 h ahead", ahead.at));
    ahead.process.wait_for_stderr(&format!("the clock of {at} (a) is 24 h behind"));
    assert!(ahead.output("status", 0).contains(&format!("\nclocks: {at} (a) is 24 h behind")));
    ahead.output("kv put key value --share 1", 0);
    node.wait_for_stderr("the key \"key\", received from");
    let metrics = get(&site, "/metrics").2;
    let value = |name: &str| {
        metrics.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok())
    };
    assert_eq!(value("rumormill_clock_offset_seconds").map(|it| (it / 60.0).round()), Some(1440.0));
    assert_eq!(value("rumormill_map_future_writes_total"), Some(1.0));
}

#[test]
#[ignore = "needs Linux and root; `.ci/full slow` runs it"]
fn the_first_process_of_a_container_reaps_orphans_and_leaves_exit_codes_to_their_handlers() {
    let nodes = Nodes::of("orphans");
    let handlers = r#"
        [[handler]]
        query = 'slow'
        timeout = '100ms'
        command = ['sh', '-c', 'sleep 9 | cat']
        [[handler]]
        query = 'fails'
        command = ['sh', '-c', 'sleep 9 & (sh -c "kill -40 \$\$" &); exit 7']
        [[handler]]
        query = 'zombies'
        command = ['sh', '-c', 'echo "$PPID has $(cat /proc/[0-9]*/stat | grep -c ") Z ")"']
    "#;
    let wrapper = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];
    let node = nodes.wrapped(&wrapper, "a", handlers);
    for _ in 0..10 {
        let [slow, fails @ ..] =
            ["slow", "fails", "fails", "fails"].map(|it| node.start(&format!("query {it}")));
        assert!(slow.finish().out.contains("was killed"));
        for finished in fails.map(Running::finish) {
            assert!(finished.out.contains("exit status: 7"), "{finished:?}");
        }
    }
    let since = Instant::now();
    loop {
        let zombies = node.output("query zombies", 0);
        if zombies.starts_with("1 has 0 ") {
            break;
        }
        assert!(since.elapsed() < LIMIT, "{zombies}");
    }
}
