//! Tests that the work of an idle node does not grow with its cluster. Allocated bytes serve as a
//! deterministic measure of that work.

use rumormill_testbed::idle::{Recording, Usage};

#[test]
fn an_idle_node_copies_nothing_for_each_member() {
    for usage in [Usage::Membership, Usage::Services] {
        let [small, large] = [10, 60].map(|size| {
            let recording = Recording::new(size, usage);
            let mut node = recording.settled();
            allocation_counter::measure(|| recording.idle(&mut node)).bytes_total
        });
        assert!(large < 2 * small, "{usage:?}: {small} bytes among 10, and {large} among 60");
    }
}
