//! `rumormill demo`.

use serde_json::Value;

use crate::process::{Finished, finish_together, start};

const QUICK: [&str; 5] = ["demo", "--nodes", "8", "--period-ms", "50"];

/// Arguments for the smallest cluster and the highest loss.
const EXTREME: [&str; 9] =
    ["demo", "--nodes", "2", "--fanout", "32", "--loss", "90", "--period-ms", "20"];

#[test]
fn the_demo_succeeds_with_all_kinds_of_arguments() {
    let as_json = [&QUICK[..], &["--json", "--seed", "7"]].concat();
    let [people, programs, extreme] = finish_together([&QUICK, &as_json, &EXTREME]);
    draws_the_curve(&people);
    has_a_complete_document(&programs);
    assert_eq!(extreme.code, Some(0), "{extreme:?}");
}

fn draws_the_curve(finished: &Finished) {
    assert_eq!((finished.code, &finished.err[..]), (Some(0), ""), "{finished:?}");
    for words in [
        "1. Check: ",
        "✓ Another model checker",
        "2. Run: ",
        "All 8 nodes had it",
        "3. Replay: ",
        "✓ 8 of 8 nodes replay identically",
        "4. Join: ",
        "5. Send: ",
        "✓ 8 of 8 nodes delivered it",
        "✓ The sender reports: 8 of 8 members have it",
        "6. Replay: ",
        "✓ 8 of 8 nodes have all 8 members on their lists",
        "alive      1 2 3 4 5 6 7 8\n",
        "7. Split: ",
        "✓ healed, all nodes   color = blue, limit = 10\n",
        "Everything works",
    ] {
        assert!(finished.out.contains(words), "{words}: {}", finished.out);
    }
}

fn has_a_complete_document(finished: &Finished) {
    assert_eq!(finished.code, Some(0), "{finished:?}");
    assert!(finished.err.contains("1. Check"), "the text is on the standard error: {finished:?}");
    let document = finished.json();
    assert_eq!((&document["holds"], &document["failures"]), (&true.into(), &Value::Array(vec![])));
    assert_eq!(document["check"]["suite"], "demo-4");
    let run = &document["run"];
    assert_eq!((&run["seed"], &run["informed"]), (&7.into(), &8.into()));
    assert_eq!(run["delivered_exactly_once"], true);
    let curve = run["curve"].as_array().expect("a curve");
    let informed: Vec<_> = curve.iter().filter_map(|point| point["informed"].as_u64()).collect();
    assert!(
        informed.is_sorted() && informed[0] >= 1 && informed.last() == Some(&8),
        "{informed:?}"
    );
    assert!(curve.iter().all(|point| point["predicted"].as_f64().is_some_and(|p| p <= 1.0)));
    assert!(run["half_after"].as_f64() <= run["all_after"].as_f64());
    assert_eq!(
        (&document["replay"]["traces"], &document["replay"]["identical"]),
        (&8.into(), &8.into())
    );
    let cluster = &document["group"];
    for field in ["/broadcast/delivered", "/proof/have", "/proof/received", "/replay/identical"] {
        assert_eq!(cluster.pointer(field), Some(&8.into()), "{field}: {cluster}");
    }
    assert!(cluster["loss"] == 0.1 && cluster["lost"].as_u64() > Some(0), "{cluster}");
    let map = &document["map"];
    assert_eq!(map["left"], serde_json::json!({ "color": "red" }));
    assert_eq!(map["healed"], serde_json::json!({ "color": "blue", "limit": "10" }));
    assert!(map["converged_after"].as_f64() > Some(0.0), "{map}");
}

#[test]
fn an_interrupted_demo_dies_by_the_signal() {
    let slow = ["demo", "--nodes", "8", "--period-ms", "10000"];
    let mut running = start(&slow);
    running.wait_for_stdout("2. Run");
    running.end("INT");

    let mut running = start(&[&slow[..], &["--json"]].concat());
    running.wait_for_stderr("2. Run");
    assert_eq!(running.end("TERM").json(), serde_json::json!({ "interrupted": true }));
}

#[test]
fn every_line_fits_into_a_terminal() {
    let [demo] = finish_together([&QUICK]);
    // The hints at the end contain the path of the program.
    let text = demo.out.split("Next:").next().expect("text before the hints");
    for line in text.lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
}
