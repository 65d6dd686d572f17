//! `rumormill stress`.

use crate::process::{finish, finish_together};

/// `.ci/full` runs more seeds, and finds seeded bugs with them.
#[test]
fn no_seed_violates_an_invariant_and_every_fault_occurs() {
    let finished = finish(&["stress", "--runs", "1000", "--json"]);
    let report = finished.json();
    assert_eq!((finished.code, &report["runs"]), (Some(0), &1000.into()), "{report:#}");
    let counts = report["coverage"].as_object().expect("counters");
    assert!(counts.len() > 30 && counts.values().all(|count| count != 0), "{report:#}");
}

#[test]
fn the_same_seeds_give_the_same_runs_on_any_number_of_threads() {
    let stress = |seed, threads| ["stress", "--runs", "20", "--seed", seed, "--threads", threads];
    let [one, two, other] =
        finish_together([&stress("1", "1"), &stress("1", "2"), &stress("2", "1")]);
    assert!(one.out.ends_with("no violation in 20 runs\n"), "{one:?}");
    assert!(one.out == two.out && one.out != other.out);
}
