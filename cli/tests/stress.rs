//! `rumormill stress`. It keeps all processors busy, so it does not run beside the tests that use sockets.

use std::process::Command;

use serde_json::Value;

/// The mechanisms that only heavy traffic or churn brings into play, and their checks.
const MECHANISMS: [&str; 11] = [
    "restarts under a new name",
    "members checked for availability",
    "runs of datagrams joined",
    "broadcast trees planned",
    "updates collected for others",
    "updates that went round their collector",
    "members skipped by a batch of writes",
    "replicas that began to lag",
    "marks of lagging replicas checked",
    "departures that waited for a replica",
    "departures whose writes were looked for elsewhere",
];

/// The output of a run that passes.
fn stress(arguments: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rumormill"));
    let output = command.arg("stress").args(arguments).output().expect("the command starts");
    let out = String::from_utf8(output.stdout).expect("text");
    assert!(output.status.success(), "{out}{}", String::from_utf8_lossy(&output.stderr));
    out
}

/// Runs the first seeds. Each of the [`MECHANISMS`] must occur in a hundredth of them.
fn sweep(runs: u64) -> Value {
    let output = stress(&["--runs", &runs.to_string(), "--json"]);
    let report: Value = serde_json::from_str(&output).expect("a document");
    assert_eq!(report["runs"], runs);
    for mechanism in MECHANISMS {
        let runs_with = &report["runs_with"][mechanism];
        assert!(runs_with.as_u64() >= Some(runs / 100), "{runs_with} runs have {mechanism}");
    }
    report
}

#[test]
#[ignore = "takes minutes; `.ci/full stress` runs it"]
fn no_seed_violates_an_invariant_and_every_fault_occurs() {
    let report = sweep(1000);
    let counts = report["coverage"].as_object().expect("counters");
    assert!(counts.len() > 30 && counts.values().all(|count| count != 0), "{report:#}");
}

#[test]
#[ignore = "slow; `.ci/run stress` runs it"]
fn the_first_two_hundred_seeds_violate_no_invariant() {
    assert_eq!(sweep(200)["holds"], true);
}

#[test]
fn a_sample_of_the_seeds_violates_no_invariant() {
    assert!(stress(&["--seed", "22", "--runs", "20"]).ends_with("no violation in 20 runs\n"));
}

#[test]
fn the_fingerprint_depends_only_on_the_seeds() {
    let fingerprint = |seed, threads| {
        let output = stress(&[seed, threads, "--runs=2", "--fingerprint", "--json"]);
        serde_json::from_str::<Value>(&output).expect("a document")["fingerprint"].take()
    };
    let first = fingerprint("--seed=22", "--threads=1");
    assert_eq!(first, fingerprint("--seed=22", "--threads=2"));
    assert_ne!(first, fingerprint("--seed=23", "--threads=2"));
}

#[test]
fn restarted_nodes_that_a_virtual_seed_misleads_find_their_cluster() {
    let report: Value =
        serde_json::from_str(&stress(&["--seed=44", "--runs=1", "--json"])).expect("a document");
    for kind in ["back to their sender", "to a joining node beside a cluster"] {
        let count = &report["coverage"][format!("datagrams that a virtual seed led {kind}")];
        assert!(count.as_u64() > Some(0), "none {kind}");
    }
}

/// The seed has walks of 32 hops among three nodes, while most datagrams are duplicated.
#[test]
fn duplicates_do_not_multiply_the_walks_of_a_search() {
    let report: Value =
        serde_json::from_str(&stress(&["--seed=4311", "--runs=1", "--driver=plain", "--json"]))
            .expect("a document");
    let duplicates = report["coverage"]["datagrams duplicated"].as_u64().expect("a count");
    assert!((500..50_000).contains(&duplicates), "{duplicates}");
}

#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn the_same_seeds_give_the_same_runs_on_any_number_of_threads() {
    let run = |seed, threads| stress(&["--runs", "20", "--seed", seed, "--threads", threads]);
    let first = run("1", "1");
    assert!(first.ends_with("no violation in 20 runs\n"), "{first}");
    assert!(first == run("1", "2") && first != run("2", "1"));
}

#[test]
#[ignore = "takes minutes; `.ci/full stress` runs it"]
fn no_placement_of_one_fault_violates_an_invariant() {
    let report: Value =
        serde_json::from_str(&stress(&["--faults", "1", "--json"])).expect("a document");
    assert!(report["runs"].as_u64() > Some(10_000) && report["exhausted"].is_string());
    for kind in [
        "datagrams lost",
        "datagrams duplicated",
        "datagrams delayed and reordered",
        "datagrams dropped by a partition",
        "crashes",
        "departures",
        "restarts at the same address",
        "restarts at a new address",
        "key rotations completed",
        "publications confirmed",
        "writes confirmed as stored",
    ] {
        assert!(report["coverage"][kind].as_u64() > Some(0), "no {kind}");
    }
}
