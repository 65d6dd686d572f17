//! Each message arrives, in order and once, or the user gets a list of the missing ones.

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Read};
use std::ops::RangeInclusive;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use super::{address, node};
use crate::process::{Finished, Running, command};

/// Nodes that have joined through the first.
fn group(nodes: usize, arguments: &[&str]) -> Vec<Running> {
    let (first, at) = node(arguments);
    let mut group = vec![first];
    while group.len() < nodes {
        let (mut next, _) = node(&[arguments, &["--join", &at]].concat());
        next.wait_for_stderr("joined: ");
        group.push(next);
    }
    group
}

/// One line of input for each of these numbers.
fn lines(numbers: RangeInclusive<u32>) -> Vec<u8> {
    numbers.flat_map(|number| format!("line {number}\n").into_bytes()).collect()
}

/// Asserts that the node has printed exactly these numbers, in order, and has reported no loss.
#[track_caller]
fn has_all(finished: &Finished, numbers: RangeInclusive<u32>) {
    let printed = finished.out.lines().map(|line| line.rsplit("line ").next()?.parse().ok());
    let all = numbers.map(Some);
    assert!(printed.eq(all), "{} lines; {}", finished.out.lines().count(), finished.err);
    for loss in ["missed", "not sent", "not broadcast"] {
        assert!(!finished.err.contains(loss), "{}", finished.err);
    }
}

#[track_caller]
fn ten_thousand_lines_reach_all(arguments: &[&str]) {
    const LINES: u32 = 10_000;
    let mut group = group(5, arguments);
    let mut sender = group.pop().expect("the last node");
    sender.write_stdin(&lines(1..=LINES));
    for node in &mut group {
        node.wait_for_stdout(&format!("line {LINES}\n"));
    }
    for node in group {
        has_all(&node.end("TERM"), 1..=LINES);
    }
    let sender = sender.end("TERM");
    assert!(sender.out.is_empty() && !sender.err.contains("confirmed"), "{}", sender.err);
}

#[test]
fn ten_thousand_lines_at_once_reach_all_nodes_in_order() {
    ten_thousand_lines_reach_all(&[]);
}

#[test]
fn ten_thousand_lines_at_once_reach_all_nodes_although_datagrams_are_lost() {
    ten_thousand_lines_reach_all(&["--loss", "5"]);
}

/// The stopped node is the sender's only neighbour.
#[test]
fn a_node_that_was_stopped_gets_the_lines_that_were_sent_meanwhile() {
    let mut group = group(2, &[]);
    let (mut sender, mut stopped) = (group.remove(0), group.remove(0));
    sender.write_stdin(&lines(1..=10));
    stopped.wait_for_stdout("line 10\n");
    stopped.signal("STOP");
    sender.write_stdin(&lines(11..=2000));
    sender.wait_for_stderr("waiting for a peer; ");
    stopped.signal("CONT");
    stopped.wait_for_stdout("line 2000\n");
    has_all(&stopped.end("TERM"), 1..=2000);
    sender.end("TERM");
}

#[test]
fn lines_are_kept_until_another_node_joins() {
    let (mut first, at) = node(&[]);
    first.write_stdin(&lines(1..=3));
    first.wait_for_stderr("waiting for a peer; 3 lines are kept");
    let (mut second, _) = node(&["--join", &at]);
    second.wait_for_stdout("line 3\n");
    // The first node waits until the other has confirmed all lines.
    let finished = first.end("TERM");
    has_all(&second.end("TERM"), 1..=3);
    assert_eq!(finished.err.matches("waiting for a peer").count(), 1, "{}", finished.err);
    assert!(!finished.err.contains("confirmed"), "{}", finished.err);
}

#[test]
fn the_sender_gets_the_number_of_lines_that_reached_no_node() {
    let (mut alone, _) = node(&[]);
    alone.write_stdin(&lines(1..=3));
    alone.wait_for_stderr("3 lines are kept");
    let finished = alone.end_with_loss();
    assert!(
        finished.err.contains("no other node has confirmed the last 3 lines"),
        "{}",
        finished.err
    );
}

/// The reader behaves like a shell loop. In two stall timeouts, it takes less than one page of the
/// pipe.
#[test]
fn a_reader_that_takes_single_bytes_misses_nothing() {
    const LINES: usize = 20;
    let (mut reader, writer) = io::pipe().expect("a pipe");
    let mut slow = command(&["run", "--gossip-interval", "200ms"]);
    slow.stdout(writer);
    let mut slow = Running::of(slow);
    let at = address(&mut slow);
    let [mut quick, mut sender] = [(); 2]
        .map(|()| Running::of(command(&["run", "--gossip-interval", "200ms", "--join", &at])));
    quick.wait_for_stderr("joined: ");
    sender.wait_for_stderr("joined: ");
    thread::scope(|scope| {
        let lines =
            (0..LINES).flat_map(|it| format!("{} {it}\n", "x".repeat(1_000_000)).into_bytes());
        scope.spawn(|| sender.write_stdin(&lines.collect::<Vec<_>>()));
        for _ in 0..100 {
            reader.read_exact(&mut [0]).expect("a byte");
            thread::sleep(Duration::from_millis(50));
        }
        for (number, line) in (0..LINES).zip(BufReader::new(reader).lines()) {
            assert!(line.expect("a text").ends_with(&format!("x {number}")), "{number} is missing");
        }
    });
}

/// Sequence numbers of messages begin with 0, and line numbers with 1.
#[test]
fn a_stopped_reader_gets_the_list_of_the_lines_that_it_missed() {
    const LINES: u64 = 20_000;
    let (reader, writer) = io::pipe().expect("a pipe");
    let mut slow =
        command(&["run", "--gossip-interval", "50ms", "--probe-interval", "50ms", "--events"]);
    slow.stdout(writer);
    let mut slow = Running::of(slow);
    let at = address(&mut slow);
    let (mut quick, _) = node(&["--join", &at]);
    let (mut sender, _) = node(&["--join", &at]);
    sender.wait_for_stderr("joined: ");
    quick.wait_for_stderr("joined: ");
    let filler = "x".repeat(1000);
    let lines = (1..=LINES).flat_map(|number| format!("{filler} {number}\n").into_bytes());
    sender.write_stdin(&lines.collect::<Vec<_>>());
    quick.wait_for_stdout(&format!(" {LINES}\n"));

    slow.wait_for_stderr("the standard output is not read");
    let (mut next, mut missed) = (0, 0);
    for line in BufReader::new(reader).lines() {
        let event: Value = serde_json::from_str(&line.expect("a text")).expect("an object");
        match event["event"].as_str() {
            Some("message") => {
                assert_eq!(event["sequence"], next);
                next += 1;
            }
            Some("missed") => {
                assert_eq!(event["first"], next);
                let last = event["last"].as_u64().expect("a number");
                missed += last + 1 - next;
                next = last + 1;
            }
            other => assert!(matches!(other, Some("start" | "member")), "{event}"),
        }
        if next == LINES {
            break;
        }
    }
    assert!(missed > 0, "the reader was not slow");
}

#[test]
fn events_are_printed_as_they_happen_with_every_byte() {
    let (mut a, at_a) = node(&["--events"]);
    let (mut b, _) = node(&["--join", &at_a]);
    let start: Value = serde_json::from_str(&a.wait_for_stdout("start")).expect("an object");
    assert!(start["peer"].as_str().is_some_and(|peer| peer.starts_with(&at_a)), "{start}");
    b.write_stdin(b"a \x1b b\n\xff\xfe\n");
    for (sequence, key, payload) in [(0, "text", "a \u{1b} b"), (1, "base64", "//4=")] {
        let message: Value =
            serde_json::from_str(&a.wait_for_stdout("message")).expect("an object");
        assert_eq!((&message["sequence"], &message[key]), (&json!(sequence), &json!(payload)));
    }
    let finished = a.end("TERM");
    let events = finished.out.lines().map(|line| serde_json::from_str(line).expect("an object"));
    let events: Vec<Value> = events.collect();
    let kinds: Vec<_> = events.iter().filter_map(|event| event["event"].as_str()).collect();
    let others: Vec<_> = kinds.into_iter().filter(|kind| *kind != "member").collect();
    assert_eq!(others, ["start", "message", "message", "end"]);
    let last = events.last().expect("an event");
    assert!(last["counters"]["work"].is_object(), "{last}");
    b.end("TERM");
}

#[test]
fn several_senders_at_once_are_heard_in_their_order() {
    const LINES: u32 = 1000;
    let mut group = group(4, &["--events"]);
    for node in &mut group {
        node.write_stdin(&lines(1..=LINES));
    }
    let origins = group.iter_mut().map(|node| {
        let mut origins = BTreeSet::new();
        while origins.len() < 3 {
            let message: Value =
                serde_json::from_str(&node.wait_for_stdout("line 1000\"")).expect("an object");
            origins.insert(message["origin"].as_str().expect("an address").to_owned());
        }
        origins
    });
    let origins: Vec<_> = origins.collect();
    for (node, origins) in group.into_iter().zip(origins) {
        let finished = node.end("TERM");
        for origin in origins {
            let messages = finished.out.lines().filter(|line| line.contains("\"message\""));
            let of_it = messages.filter(|line| line.contains(&origin));
            let numbers = of_it.map(|line| {
                let message: Value = serde_json::from_str(line).expect("an object");
                message["sequence"].as_u64()
            });
            assert!(numbers.eq((0..u64::from(LINES)).map(Some)), "{origin}: {}", finished.err);
        }
    }
}

/// The node's store cannot hold all lines, so some are still waiting when the signal arrives.
#[test]
fn the_first_line_that_is_not_sent_at_the_end_is_named() {
    let (mut alone, _) = node(&["--max-datagram", "233"]);
    let line = [&vec![b'x'; 1 << 20][..], b"\n"].concat();
    for _ in 0..12 {
        alone.write_stdin(&line);
    }
    // The node reports only once that it keeps lines, possibly right after the first line.
    alone.wait_for_stderr(" kept");
    let finished = alone.end_with_loss();
    assert!(finished.err.contains("not sent: `xxx"), "{}", finished.err);
}
