//! `rumormill cluster`.

use std::fs::File;
use std::os::fd::AsFd;

use serde_json::Value;

use crate::process::{Finished, Lines, finish, for_terminal};

fn last<'a>(document: &'a Value, rows: &str) -> &'a Value {
    document[rows].as_array().and_then(|rows| rows.last()).expect("a row")
}

/// All nodes are connected, no view contains a crashed node, and every view is full.
fn is_well(row: &Value, view: u64) -> bool {
    row["connected"] == row["alive"] && row["dead_links"] == 0 && row["views"]["min"] == view
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn fifty_nodes_find_each_other_through_one_and_heal_when_twenty_crash() {
    let arguments = ["--nodes", "50", "--view", "8", "--kill", "0.4", "--period-ms", "100"];
    let finished = finish(&[&["cluster", "--json"], &arguments[..]].concat());
    assert_eq!(finished.code, Some(0), "{finished:?}");
    let document = finished.json();
    assert_eq!((&document["holds"], &document["killed"]), (&true.into(), &20.into()));
    let (joined, healed) = (last(&document, "joining"), last(&document, "healing"));
    assert!(is_well(joined, 8) && joined["alive"] == 50, "{joined}");
    assert!(is_well(healed, 8) && healed["alive"] == 30, "{healed}");
    let first = &document["healing"][0];
    assert!(first["dead_links"].as_u64() > Some(0), "views contain crashed nodes: {first}");
    assert_eq!(document["broadcast"]["delivered"], 30, "{}", document["broadcast"]);
    assert_eq!(document["replay"]["traces"], 50);
    assert_eq!(document["replay"]["identical"], 50, "{}", document["replay"]);
}

#[test]
fn all_lists_are_complete_after_the_start_and_after_a_crash() {
    let arguments = ["--nodes", "20", "--kill", "0.3", "--period-ms", "100"];
    let finished = finish(&[&["cluster", "--json"], &arguments[..]].concat());
    assert_eq!(finished.code, Some(0), "{finished:?}");
    let document = finished.json();
    for (rows, alive) in [("joining", 20), ("healing", 14)] {
        let last = last(&document, rows);
        assert_eq!((&last["alive"], &last["complete"]), (&alive.into(), &alive.into()), "{last}");
    }
    assert_eq!(
        (&document["count"]["right"], &document["broadcast"]["delivered"]),
        (&14.into(), &14.into())
    );
    let members = document["members"].as_array().expect("a list");
    let is_in = |state| move |member: &&Value| member["state"] == state;
    assert_eq!(members.iter().filter(is_in("alive")).count(), 14, "{members:?}");
    assert_eq!(members.iter().filter(is_in("failed")).count(), 6, "{members:?}");
    assert_eq!(document["replay"]["identical"], 20, "{}", document["replay"]);
}

#[test]
fn a_small_group_comes_together_although_datagrams_are_lost() {
    let arguments = ["--nodes", "8", "--view", "4", "--loss", "20", "--period-ms", "50"];
    let finished = finish(&[&["cluster"], &arguments[..]].concat());
    let Finished { code, out, .. } = &finished;
    assert_eq!(*code, Some(0), "{finished:?}");
    for words in ["✓ 8 of 8 nodes delivered it", "✓ 8 of 8 nodes replay identically"] {
        assert!(out.contains(words), "{words}: {out}");
    }
}

#[test]
fn a_share_that_cannot_crash_is_refused_with_the_range() {
    for share in ["1", "-1", "NaN"] {
        let refused = finish(&["cluster", "--kill", share]);
        assert!(refused.error().contains("from 0 to 0.9"), "{refused:?}");
    }
    let none = finish(&["cluster", "--nodes", "2", "--kill", "0.2"]);
    assert!(none.error().contains("--kill 0.2 of 2 nodes rounds to 0 nodes"), "{none:?}");
}

/// The test of the demo checks that no progress is shown without a terminal.
#[test]
fn a_long_wait_shows_its_progress_on_a_terminal() {
    let (terminal, end) = pty_process::blocking::open().expect("a pseudo-terminal");
    let arguments = "cluster --nodes 3 --view 2 --period-ms 100".split(' ');
    let cluster = for_terminal(env!("CARGO_BIN_EXE_rumormill")).args(arguments);
    let mut cluster = cluster.spawn(end).expect("it starts");
    // The terminal stays open until the exit, since closing it would send SIGHUP.
    let screen = terminal.as_fd().try_clone_to_owned().expect("another handle");
    let text = Lines::of(File::from(screen)).rest();
    assert!(cluster.wait().expect("it ends").success(), "{text}");
    assert!(text.contains("2 s  estimating the cluster size"), "{text}");
}
