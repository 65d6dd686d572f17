//! The documents of the subcommands that check, simulate and demonstrate protocols.

use std::fs;
use std::num::NonZeroUsize;

use rumormill_engine::experiments::Point;
use rumormill_experiments::validation::{Effort, Row, Trial};

use super::lists::has_every_field;
use crate::process::{finish, folder};
use crate::support::{Result, copy_of, start};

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
fn documents_of_clusters_have_every_field() {
    let demo = finish(&["demo", "--nodes", "2", "--period-ms", "20", "--json"]);
    has_every_field("demo", &demo.json());
    let periods = ["--period-ms", "50", "--json"];
    let crash = ["cluster", "--nodes", "4", "--view", "2", "--kill", "0.3"];
    has_every_field("cluster", &finish(&[&crash[..], &periods].concat()).json());
}

#[test]
fn the_document_of_the_explorer_has_every_field() {
    let folder = folder("released-explorer");
    let mut explorer = start(&folder, "explore push-3 --at 127.0.0.1:0 --json");
    explorer.wait_for_stdout("}");
    has_every_field("page", &explorer.end("TERM").json());
}

#[test]
fn the_document_of_a_replay_has_every_field() -> Result {
    let folder = copy_of("first", "replay-fields")?;
    fs::write(folder.join("truncated.trace"), &fs::read(folder.join("node.trace"))?[..1000])?;
    let replayed = start(&folder, "replay --json node.trace truncated.trace").finish();
    has_every_field("replay", &replayed.json());
    Ok(())
}
