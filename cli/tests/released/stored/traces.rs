//! Traces of nodes, of suites, and of the protocols of applications.

use std::fs;

use rumormill::models::check::Topology;
use rumormill_contract::trace::replay_protocol;
use serde_json::{Value, json};

use crate::process::{finish, folder};
use crate::protocols::{Highest, Total, relay_check};
use crate::support::{Result, data};

/// The report of `rumormill replay` on a stored trace, which must replay.
fn replay(file: &str) -> Value {
    let replayed = finish(&["replay", "--json", &data(file)]);
    assert_eq!(replayed.code, Some(0), "{file}: {replayed:?}");
    replayed.json()[0].take()
}

/// Asserts the machine of a stored trace, and its numbers of nodes, steps, draws and effects.
fn assert_replays(file: &str, machine: &str, figures: [u64; 4]) {
    let report = replay(file);
    assert_eq!(report["machine"], machine, "{file}");
    let found = ["nodes", "steps", "draws", "effects"].map(|name| &report[name]);
    assert_eq!(found, figures.map(Value::from).each_ref(), "{file}");
}

/// In most of these traces, one node of a small cluster sends and receives messages, and uses the
/// services of its release. In some, another member then leaves or crashes.
#[test]
fn the_traces_of_nodes_replay_to_the_same_end() {
    for (file, machine, figures) in [
        ("first/node.trace", "socket/member", [1, 719, 228, 809]),
        ("early-0.1.0/list.trace", "socket/standard", [1, 235, 35, 319]),
        ("early-0.1.0/overlay.trace", "socket/standard", [1, 1498, 402, 1908]),
        ("0.1.0/list.trace", "socket/standard", [1, 396, 80, 469]),
        ("0.1.1/overlay.trace", "socket/standard", [1, 53, 24, 73]),
        ("0.1.2/node.trace", "socket/standard", [1, 99, 4, 147]),
        ("0.1.2/hosted.trace", "socket/standard", [1, 20, 4, 24]),
        ("0.1.3/node.trace", "socket/standard", [1, 60, 4, 83]),
        ("0.1.3/hosted.trace", "socket/standard", [1, 23, 3, 21]),
        ("0.1.4/node.trace", "socket/standard", [1, 47, 4, 53]),
        ("0.1.4/hosted.trace", "socket/standard", [1, 2, 3, 2]),
        ("0.1.5/node.trace", "socket/standard", [1, 47, 4, 60]),
        ("0.1.5/hosted.trace", "socket/standard", [1, 2, 3, 2]),
        ("0.1.6/node.trace", "socket/standard", [1, 63, 4, 79]),
        ("0.1.6/hosted.trace", "socket/standard", [1, 2, 3, 2]),
        ("0.1.7/node.trace", "socket/standard", [1, 119, 18, 140]),
        ("0.1.7/hosted.trace", "socket/standard", [1, 23, 5, 22]),
        ("0.1.7/overlay.trace", "socket/standard", [1, 904, 259, 1027]),
    ] {
        assert_replays(file, machine, figures);
    }
}

#[test]
fn the_traces_of_suites_replay_to_the_same_end() {
    for (file, machine, figures) in [
        ("first/suite.trace", "push-finite-3", [3, 13, 4, 14]),
        ("first/seeded-bug.trace", "push-finite-3+stays_hot_once_more", [3, 14, 4, 16]),
        ("first/as-printed.trace", "printed-search-identity-2", [2, 5, 0, 2]),
        ("0.1.7/push-finite-3.trace", "push-finite-3", [3, 13, 4, 14]),
        ("0.1.7/stack-racing-3.trace", "stack-racing-3", [3, 6, 0, 9]),
        ("0.1.7/stack-3+does_not_repair.trace", "stack-3+does_not_repair", [3, 12, 4, 13]),
        (
            "0.1.7/member-prompt-2+keeps_the_size_to_itself.trace",
            "member-prompt-2+keeps_the_size_to_itself",
            [2, 6, 3, 18],
        ),
    ] {
        assert_replays(file, machine, figures);
    }
}

/// Only the release that has recorded the section of a built-in service compares that section.
/// Only an application can replay the section of its own protocol.
#[test]
fn each_section_replays_or_says_why_it_is_skipped() -> Result {
    for (release, file, count) in [
        ("0.1.2", "node.trace", 5),
        ("0.1.2", "hosted.trace", 6),
        ("0.1.3", "node.trace", 7),
        ("0.1.3", "hosted.trace", 9),
        ("0.1.4", "node.trace", 7),
        ("0.1.4", "hosted.trace", 8),
        ("0.1.5", "node.trace", 7),
        ("0.1.5", "hosted.trace", 8),
        ("0.1.6", "node.trace", 8),
        ("0.1.6", "hosted.trace", 9),
        ("0.1.7", "node.trace", 12),
        ("0.1.7", "hosted.trace", 13),
        ("0.1.7", "overlay.trace", 11),
    ] {
        let report = replay(&format!("{release}/{file}"));
        let sections = report["sections"].as_array().ok_or("a list")?;
        assert_eq!(sections.len(), count, "{release}/{file}");
        for section in sections {
            let reason = section["reason"].as_str().unwrap_or_default();
            let is_explained = reason.contains(release) || reason.contains("replay_protocol");
            assert!(section["verdict"] == "identical" || is_explained, "{section}");
        }
    }
    Ok(())
}

#[test]
fn a_truncated_trace_is_recognised_but_does_not_replay() -> Result {
    let truncated = folder("released-truncated").join("node.trace");
    fs::write(&truncated, &fs::read(data("first/node.trace"))?[..1000])?;
    let report = finish(&["replay", "--json", &truncated.to_string_lossy()]).json()[0].take();
    let found = json!([report["machine"], report["holds"], report["steps"]]);
    assert_eq!(found, json!(["socket/member", false, 0]));
    Ok(())
}

#[test]
fn the_trace_of_a_hosted_protocol_replays() -> Result {
    for (file, figures) in [("0.1.2/hosted.trace", (30, 2)), ("0.1.7/hosted.trace", (23, 4))] {
        let replayed = replay_protocol::<Highest>(&fs::read(data(file))?, "highest", 1)?;
        assert_eq!((replayed.steps, replayed.draws), figures, "{file}");
    }
    Ok(())
}

#[test]
fn the_trace_of_a_durable_protocol_replays() -> Result {
    for (release, steps) in [("0.1.3", 2), ("0.1.4", 2), ("0.1.5", 2), ("0.1.6", 2), ("0.1.7", 2)] {
        let trace = fs::read(data(&format!("{release}/hosted.trace")))?;
        assert_eq!(replay_protocol::<Total>(&trace, "total", 1)?.steps, steps, "{release}");
    }
    Ok(())
}

/// With random views, the token visits the nodes 0, 2, 3 and 1. On the ring, it visits 0, 3, 2 and
/// 1. In the last trace, node 0 wrongly removes its only neighbour, and so keeps the token.
#[test]
fn the_counterexample_of_a_cluster_check_replays_and_is_still_found() -> Result {
    let (safety, liveness) = ("the token misses a node", "all have seen the token");
    let with_views = |topology| {
        let check = relay_check().topology(topology, 3).nodes(4);
        check.always(safety, |cluster| cluster.states().any(|it| !it.has_seen))
    };
    let with_suspicions = relay_check()
        .nodes(2)
        .eventually_always(liveness, |cluster| cluster.states().all(|it| it.has_seen));
    for (file, check, property, figures) in [
        ("0.1.6/random-views.trace", with_views(Topology::random(2)), safety, (4, 8, 4, 4)),
        ("0.1.6/ring.trace", with_views(Topology::ring(3)), safety, (4, 8, 0, 4)),
        ("0.1.7/view-change.trace", with_suspicions, liveness, (2, 4, 0, 0)),
    ] {
        let replayed = check.replay(&fs::read(data(file))?)?;
        let found = (replayed.nodes, replayed.steps, replayed.draws, replayed.effects);
        assert_eq!(found, figures, "{file}");
        let error = check.explore().expect_err("a counterexample");
        assert_eq!(error.property(), Some(property), "{file}: {error}");
    }
    Ok(())
}
