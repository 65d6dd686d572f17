//! The memory that the map takes in an agent.

use super::{Nodes, Replica};

const KEYS: usize = 1200;
const VALUE: usize = 10_000;

/// Sets all values, in batches that are small beside the map.
fn write_all(node: &Replica<'_>, letter: &str) {
    let lines = Vec::from_iter((0..KEYS).map(|key| format!("{key}={}\n", letter.repeat(VALUE))));
    for batch in lines.chunks(100) {
        let arguments = ["import", "--format=plain", "--all", "--within=1m"];
        let imported = node.feed(&arguments, batch.concat().as_bytes());
        assert_eq!(imported.code, Some(0), "{imported:?}");
    }
}

/// The values from clients and those from other members are allocated by different threads.
#[test]
fn values_from_another_member_reuse_the_memory_of_those_that_they_replace() {
    let nodes = Nodes::of("kv-rewritten");
    let [a, b] = nodes.pair(&[], &[]);
    let peak = || a.process.peak_memory().expect("Linux reports it");
    write_all(&a, "a");
    let filled = peak();
    write_all(&b, "b");
    let growth = peak().saturating_sub(filled) * 1024;
    assert!(growth < (KEYS * VALUE / 2) as u64, "the agent has grown by {growth} bytes");
}
