//! Deliberate bugs for mutation testing of gauges, the per-node numbers that are aggregated over a
//! cluster.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const GAUGES: &str = "protocols/gauges.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "merges_every_report",
        thought: "a report comes once, and only from a current delegate",
        file: GAUGES,
        right: "let Some(branch) = collection.position(from) else { return };",
        wrong: "let branch = collection.position(from).unwrap_or(0);",
    },
    Bug {
        name: "names_only_the_silent_delegate",
        thought: "at the timeout, the members that were asked directly are missing",
        file: GAUGES,
        right: "flat_map(|it| &it.members)",
        wrong: "map(|it| &it.members[0])",
    },
    Bug {
        name: "gives_up_a_whole_branch",
        thought: "a branch can only be reached through its first member",
        file: GAUGES,
        right: "self.delegate(context, &mut collection, branch.members.split_off(1), 2);",
        wrong: "collection.report.silent.extend(branch.members[1..].iter().map(|it| it.0));",
    },
    Bug {
        name: "delegates_once",
        thought: "the transport never gives up",
        file: GAUGES,
        right: "self.send_branch(context, collection, &collection.branches[branch]);",
        wrong: "",
    },
    Bug {
        name: "removes_by_zeroing",
        thought: "a gauge of zero adds nothing to the statistics",
        file: GAUGES,
        right: "self.values.remove(&name)",
        wrong: "self.values.insert(name, Value::new(0.0).expect(\"it is finite\"))",
    },
];
