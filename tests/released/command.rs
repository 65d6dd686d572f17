//! The fields of the JSON documents that the released commands print.

use std::collections::BTreeSet;
use std::fs;
use std::num::NonZeroUsize;

use rumormill::models::experiments::Point;
use rumormill::suites::validation::{Effort, Row, Trial};
use serde_json::Value;

use crate::process::{Running, finish, folder, start};

/// The released fields. Each line has a path, which begins with the name of the document, and a
/// JSON type.
const FIELDS: &str = concat!(
    include_str!("fields.txt"),
    include_str!("early_0_1_0/fields.txt"),
    include_str!("v0_1_0/fields.txt"),
    include_str!("v0_1_1/fields.txt"),
    include_str!("v0_1_2/fields.txt"),
    include_str!("v0_1_3/fields.txt"),
    include_str!("v0_1_4/fields.txt"),
    include_str!("v0_1_5/fields.txt"),
    include_str!("v0_1_6/fields.txt")
);

/// Adds the path and the type of a value, and of all that is in it; `null` has no type.
fn collect(value: &Value, path: &str, fields: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => return,
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(items) => {
            items.iter().for_each(|item| collect(item, &format!("{path}[]"), fields));
            "list"
        }
        Value::Object(members) => {
            for (name, value) in members {
                collect(value, &format!("{path}.{name}"), fields);
            }
            "object"
        }
    };
    fields.insert(format!("{path} {kind}"));
}

#[track_caller]
pub(crate) fn has_every_field(name: &str, document: &Value) {
    let mut found = BTreeSet::new();
    collect(document, name, &mut found);
    let is_of_it =
        |line: &&str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['.', '[', ' ']));
    let released: Vec<_> = FIELDS.lines().filter(is_of_it).collect();
    let missing: Vec<_> = released.iter().filter(|&&line| !found.contains(line)).collect();
    assert!(!released.is_empty() && missing.is_empty(), "{name} lacks {missing:#?}");
}

#[test]
fn documents_of_the_checker_have_every_field() {
    let document = |arguments: &str| {
        let arguments: Vec<_> = arguments.split(' ').chain(["--json"]).collect();
        finish(&arguments).json()
    };
    has_every_field("check", &document("check reference-anonymous-3 push-finite-3"));
    has_every_field("incomplete", &document("check push-3 --max-states 1"));
    has_every_field("suites", &document("check --list"));
    has_every_field("as-printed", &document("check --as-printed"));
    has_every_field("exact", &document("exact reference-lossy-3 --rounds 1 --samples 50"));
    has_every_field("intervals", &document("exact reference-anonymous-3 --fractions 0"));
    has_every_field("sweep", &document("simulate push-pull --nodes 2,3 --runs 2"));
    has_every_field("experiments", &document("simulate --list"));
    has_every_field("stress", &document("stress --runs 1"));
}

/// Checks a single row of `simulate --validate`, since the whole command takes long.
#[test]
fn known_figures_have_every_field() {
    let point = Point::default().with("nodes", 4.0);
    let rows = vec![Row::published("A0", "all", "2").give_or_take("1")];
    let trial = Trial { experiment: "push", point, runs: 40, quick: None, rows };
    let effort = Effort { is_quick: false, seed: 1, threads: NonZeroUsize::MIN };
    let lines = trial.lines(effort, &mut |_| ()).expect("an experiment that there is");
    let lines = serde_json::to_value(lines).expect("a document");
    has_every_field("known-figures", &lines);
}

#[test]
fn documents_of_groups_have_every_field() {
    let demo = finish(&["demo", "--nodes", "2", "--period-ms", "20", "--json"]);
    has_every_field("demo", &demo.json());
    let periods = ["--period-ms", "50", "--json"];
    let crash = ["cluster", "--nodes", "4", "--view", "2", "--kill", "0.3"];
    has_every_field("cluster", &finish(&[&crash[..], &periods].concat()).json());
}

/// Stops a server with SIGTERM, and returns the JSON document that it has printed.
fn terminate(running: Running) -> Value {
    running.signal("TERM");
    running.finish().json()
}

#[test]
fn documents_of_servers_have_every_field() {
    let page = ["explore", "push-3", "--at", "127.0.0.1:0", "--json"];
    let mut page = start(&page);
    page.wait_for_stdout("}");
    has_every_field("page", &terminate(page));

    let titles = folder("released-titles").join("titles.txt");
    fs::write(&titles, "The key of the safe\n").expect("a file of the test");
    let titles = titles.to_str().expect("a path of ASCII");
    let node = ["run", "--upkeep-ms", "50", "--period-ms", "50", "--json", "--share-list", titles];
    let mut first = start(&node);
    let peer = first.wait_for_stdout("\"peer\"");
    let address = peer.split(['"', '#']).nth(3).expect("an address and an epoch");
    let mut second = start(&[&node[..], &["--join", address]].concat());
    second.write_stdin(b"hello\n");
    first.wait_for_stdout("hello");
    first.write_stdin(b"/size\n");
    // Wait for both estimates of the cluster size. The aggregates of the values come with one of
    // them.
    first.wait_for_stderr(" nodes");
    first.wait_for_stderr(" nodes");

    let search = ["search", "key", "--via", address, "--upkeep-ms", "50", "--json"];
    let planned = ["--recall", "0.5", "--replicated", "1", "--size", "3", "--probability", "0.5"];
    has_every_field("search", &finish(&[&search[..], &planned].concat()).json());
    has_every_field("node", &terminate(first));
    terminate(second);
}
