//! The performance budget: limits on the time and the allocations of our broadcast protocols.

use std::process::ExitCode;

use crate::cost::Cost;
use crate::report::{Row, median, ratio};

/// The least ratio of the reference's time to ours.
const TIMES: f64 = 5.0;

/// The limits of the bare protocol, in nanoseconds. Unlike a ratio they depend on the processor.
const BARE_FIRST_SEEN: f64 = 80.0;
const BARE_DUPLICATE: f64 = 20.0;

/// Prints for each part of the budget whether it is kept. Fails if one is not.
pub fn judge(nodes: &[Row], bare: &Row, reference: &Row) -> ExitCode {
    println!("\nbudget");
    let mut kept = true;
    for node in nodes {
        kept &= is_times_as_fast(node, reference);
    }
    kept &= is_short(bare);
    kept &= allocates_nothing(bare);
    if kept { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn is_times_as_fast(ours: &Row, reference: &Row) -> bool {
    let times = ratio(&reference.first_seen, &ours.first_seen);
    let of = format!("{}: {} takes {TIMES} times as long", ours.name, reference.name);
    say(times >= TIMES, &format!("{of}, first seen: {times:.2}"))
}

fn is_short(bare: &Row) -> bool {
    let first_seen = median(&bare.first_seen, Cost::nanoseconds_per_operation);
    let duplicate = median(&bare.duplicate, Cost::nanoseconds_per_operation);
    let less = |than| format!("{}: less than {than} ns", bare.name);
    say(
        first_seen < BARE_FIRST_SEEN,
        &format!("{}, first seen: {first_seen:.1}", less(BARE_FIRST_SEEN)),
    ) & say(
        duplicate < BARE_DUPLICATE,
        &format!("{}, duplicate: {duplicate:.1}", less(BARE_DUPLICATE)),
    )
}

/// Whether no round has allocated.
fn allocates_nothing(ours: &Row) -> bool {
    let costs = ours.first_seen.iter().chain(&ours.duplicate);
    let allocations = costs.map(|cost| cost.allocations()).sum::<u64>();
    say(allocations == 0, &format!("{}: allocates nothing: {allocations}", ours.name))
}

fn say(kept: bool, what: &str) -> bool {
    println!("{}  {what}", if kept { "PASS" } else { "FAIL" });
    kept
}
