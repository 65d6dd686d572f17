//! A node can be operated while its readers, its cluster or its clients stall.

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Shutdown, UdpSocket};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::Command;
use std::time::Instant;

use super::Nodes;
use crate::process::{LIMIT, Lines, Running, command, connect_unix, folder, full_stream};
use crate::run::address;

impl Nodes {
    /// Fills the store of a lone node, so that it accepts no further message. The store takes four
    /// of the lines, and the fifth waits.
    pub(super) fn fill(&self, node: &mut Running, at: &str) {
        node.write_stdin(&[&vec![b'x'; 1 << 20][..], b"\n"].concat().repeat(8));
        self.wait_for(at, "a full store", |status| status["totals"]["sent"].as_u64() >= Some(4));
    }

    /// The address of the only node, as soon as it answers.
    fn only(&self) -> String {
        let since = Instant::now();
        loop {
            let asked = self.ask(&["status", "--json"], "");
            if asked.code == Some(0) {
                let peer = &asked.json()["peer"];
                return peer.as_str().and_then(|it| it.split('#').next()).expect("a peer").into();
            }
            assert!(since.elapsed() < LIMIT, "{asked:?}");
        }
    }

    /// Starts a node whose standard error is a full stream. Also returns the reading end of that
    /// stream.
    fn with_unread_log(&self, arguments: &[&str]) -> (Running, UnixStream) {
        let (full, unread) = full_stream();
        let mut node = command(&[&["run"], arguments].concat());
        node.env("RUMORMILL_SOCKETS", &self.sockets).stderr(OwnedFd::from(full));
        (Running::of(node), unread)
    }
}

#[test]
fn a_node_with_an_unread_log_receives_messages_and_writes_its_recording() {
    let nodes = Nodes::of("unread-log");
    let trace = folder("unread-log-trace").join("node.trace");
    let trace = trace.to_str().expect("a path of ASCII");
    let (mut node, _unread) =
        nodes.with_unread_log(&["--log-format", "text", "--print-messages", "--record", trace]);
    let (mut other, _) = nodes.node(&["--join", &nodes.only()]);
    other.write_stdin(b"a line\n");
    node.wait_for_stdout("a line");
    node.end("TERM");
    assert_eq!(nodes.ask(&["replay", trace], "").code, Some(0));
}

#[test]
fn dropped_lines_of_the_log_are_counted_and_reported() {
    let nodes = Nodes::of("dropped-log");
    let (_node, unread) = nodes.with_unread_log(&["--log-format", "json", "--log-level", "debug"]);
    let (at, stranger) = (nodes.only(), UdpSocket::bind("127.0.0.1:0").expect("a socket"));
    nodes.wait_for(&at, "a dropped line", |status| {
        for _ in 0..500 {
            stranger.send_to(b"no frame", &at).expect("it is sent");
        }
        status["totals"]["dropped_log_lines"].as_u64() > Some(0)
    });
    Lines::of(unread).wait_for("not logged: ");
}

#[test]
fn each_received_line_is_printed_or_counted_at_the_end() {
    const LINES: usize = 5000;
    let nodes = Nodes::of("unprinted-lines");
    let (reader, writer) = io::pipe().expect("a pipe");
    let mut unread = command(&["run"]);
    unread.env("RUMORMILL_SOCKETS", &nodes.sockets).stdout(writer);
    let mut unread = Running::of(unread);
    let at = address(&mut unread);
    let (mut sender, _) = nodes.node(&["--join", &at]);
    sender.write_stdin(&b"a line of some length\n".repeat(LINES));
    nodes.wait_for(&at, "all lines", |status| status["totals"]["delivered"] == LINES);
    let ended = unread.end("TERM");
    let printed = io::read_to_string(reader).expect("a text").matches('\n').count();
    let warning = format!("not printed: the last {} lines", LINES - printed);
    assert!(ended.err.replace(',', "").contains(&warning), "{warning} is not in {ended:?}");
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn waiting_messages_leave_places_for_questions_and_are_withdrawn_with_their_clients() {
    let nodes = Nodes::of("waiting-clients");
    let (mut full, at) = nodes.node(&[]);
    nodes.fill(&mut full, &at);
    let send = |text| {
        let mut client = connect_unix(nodes.socket(&at)).expect("a node");
        writeln!(client, r#"{{"send":{{"text":"{text}"}}}}"#).expect("it reads");
        client
    };
    let waiting: Vec<_> = (0..134).map(|_| send("withdrawn")).collect();
    nodes.wait_for(&at, "two refusals", |status| status["totals"]["refused_clients"] == 2);
    assert!(nodes.ask(&["send", "withdrawn"], "").error().contains("128 broadcasts in progress"));
    drop(waiting);
    let since = Instant::now();
    let hurried = ["send", "withdrawn", "--within", "3s"];
    while !nodes.ask(&hurried, "").error().contains("not acknowledged, so this one was not sent") {
        assert!(since.elapsed() < LIMIT, "the places are not free again");
    }

    let patient = send("the patient one");
    patient.shutdown(Shutdown::Write).expect("our socket");
    let mut waiting = nodes.start(&["send", "the last one"]);
    waiting.wait_for_stderr("waiting: the cluster has no capacity");
    let (mut other, _) = nodes.node(&["--join", &at]);
    other.wait_for_stdout("the last one");
    assert!(other.stdout_contains("the patient one") && !other.stdout_contains("withdrawn"));
    assert!(BufReader::new(patient).lines().any(|line| line.is_ok_and(|it| it.contains("origin"))));
    assert_eq!(waiting.finish().code, Some(0));
}

#[test]
fn a_removed_socket_is_restored() {
    let nodes = Nodes::of("removed-socket");
    let (_node, at) = nodes.node(&[]);
    fs::remove_dir_all(&nodes.sockets).expect("our folder");
    assert_eq!(nodes.only(), at);
}

#[test]
fn events_that_end_before_the_last_one_are_an_error() {
    let nodes = Nodes::of("cut-events");
    let (killed, _) = nodes.node(&[]);
    let mut events = nodes.start(&["events"]);
    events.wait_for_stderr("listening to");
    drop(killed);
    let cut = events.finish();
    assert!(cut.code == Some(2) && cut.err.contains("events may be missing"), "{cut:?}");
}

#[test]
fn a_node_shows_that_its_output_is_behind() {
    let nodes = Nodes::of("output-behind");
    let (_reader, writer) = io::pipe().expect("a pipe");
    let mut unread = command(&["run"]);
    unread.env("RUMORMILL_SOCKETS", &nodes.sockets).stdout(writer);
    let mut unread = Running::of(unread);
    let at = address(&mut unread);
    nodes.wait_for(&at, "an idle output", |status| status["behind"] == false);
    let (mut sender, _) = nodes.node(&["--join", &at]);
    // The first line is being written, the second is queued, and the third finds the queue full.
    for count in 1..=3 {
        sender.write_stdin(&[&vec![b'x'; 1 << 20][..], b"\n"].concat());
        nodes.wait_for(&at, "the line", |status| status["totals"]["delivered"] == count);
    }
    unread.wait_for_stderr("the standard output is not read");
    nodes.wait_for(&at, "a full output", |status| status["behind"] == true);
    assert!(unread.end("TERM").err.contains("may not have accepted the latest messages"));
}

#[test]
fn a_file_that_blocks_a_reload_does_not_stop_the_node() {
    let nodes = Nodes::of("blocked-reload");
    let file = folder("blocked-settings").join("node.toml");
    fs::write(&file, "").expect("a file of the test");
    let (mut node, at) = nodes.node(&["--config", file.to_str().expect("a path of ASCII")]);
    fs::remove_file(&file).expect("our file");
    assert!(Command::new("mkfifo").arg(&file).status().is_ok_and(|it| it.success()));
    node.signal("HUP");
    node.wait_for_stderr("the settings are unchanged: timed out reading a file");
    assert_eq!(nodes.only(), at);
    assert!(node.end("TERM").err.contains("datagrams sent"));
}
