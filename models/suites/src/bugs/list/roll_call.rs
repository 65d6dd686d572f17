//! Deliberate bugs for mutation testing of the roll call, which probes many members at once to
//! detect a mass failure.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const ROLL_CALL: &str = "protocols/roll_call.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "calls_only_directly",
        thought: "a member that runs answers a ping",
        file: ROLL_CALL,
        right: "if misses > 0 {",
        wrong: "if false {",
    },
    Bug {
        name: "takes_a_nack_for_an_ack",
        thought: "any reply with its number comes from the member",
        file: ROLL_CALL,
        right: "Kind::Ack { number, prober: None }",
        wrong: "(Kind::Ack { number, .. } | Kind::Nack { number })",
    },
    Bug {
        name: "calls_only_a_sample",
        thought: "SWIM finds the other failures",
        file: ROLL_CALL,
        right: "self.silent.is_empty() && self.uncalled.is_empty()",
        wrong: "self.silent.is_empty()",
    },
    Bug {
        name: "suspects_without_a_reply",
        thought: "silence is always the fault of the others",
        file: ROLL_CALL,
        right: "patience && is_credible",
        wrong: "patience",
    },
    Bug {
        name: "calls_all_at_once",
        thought: "a cluster is small",
        file: ROLL_CALL,
        right: "window - self.silent.len() as u32",
        wrong: "u32::MAX",
    },
    Bug {
        name: "overrules_a_refutation",
        thought: "a member that refutes a suspicion also answers a probe",
        file: ROLL_CALL,
        right: "Request::Recovered(member) => self.note_present(member),",
        wrong: "Request::Recovered(_) => {}",
    },
    Bug {
        name: "trusts_every_sample",
        thought: "if half reply, the others gossip the failures",
        file: ROLL_CALL,
        right: "!self.calls_all && 2",
        wrong: "2",
    },
    Bug {
        name: "gives_the_sample_one_round",
        thought: "a member that runs replies within a period",
        file: ROLL_CALL,
        right: "u8::from(is_sample)",
        wrong: "0",
    },
];
