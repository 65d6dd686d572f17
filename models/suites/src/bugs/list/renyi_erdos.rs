//! Deliberate bugs for mutation testing of Rényi-Erdős broadcast.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const RENYI_ERDOS: &str = "protocols/renyi_erdos.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "forwards_every_copy",
        thought: "forwarding duplicates can only help",
        file: RENYI_ERDOS,
        right: "Err(Refusal::Repeated) => {}",
        wrong: "Err(Refusal::Repeated) => self.forward(context, rumor),",
    },
    Bug {
        name: "forgets_it_started",
        thought: "a node only receives the rumors of others",
        file: RENYI_ERDOS,
        right: "if rumor.id.origin == context.me() {",
        wrong: "if rumor.id.origin == context.me() && self.started == 0 {",
    },
    Bug {
        name: "relays_as_its_own",
        thought: "forwarding a rumor is the same as originating it",
        file: RENYI_ERDOS,
        right: "Ok(()) => self.forward(context, rumor),",
        wrong: "Ok(()) => self.start(context, rumor.payload),",
    },
    Bug {
        name: "takes_the_common_logarithm",
        thought: "log is the common logarithm, and c is a whole number",
        file: RENYI_ERDOS,
        right: "let fanout = libm::ceil(logarithm) as i32 + i32::from(margin);",
        wrong: "let fanout = libm::ceil(logarithm / 2.302_585) as i32 + i32::from(margin) / 64;",
    },
    Bug {
        name: "forwards_to_all",
        thought: "the fanout is only a minimum",
        file: RENYI_ERDOS,
        right: "context.send_to_neighbors(rumor.clone(), fanout);",
        wrong: "context.send_to_neighbors(rumor.clone(), fanout.max(MAX_FANOUT));",
    },
    Bug {
        name: "counts_messages_as_time",
        thought: "time can be counted in messages",
        file: RENYI_ERDOS,
        right: "        match self.received.insert(rumor.id) {",
        wrong: "        self.received.period_passed();\n        match self.received.insert(rumor.id) {",
    },
    Bug {
        name: "never_forgets",
        thought: "keeping every origin is safe",
        file: RENYI_ERDOS,
        right: "        self.received.period_passed();\n",
        wrong: "",
    },
    Bug {
        name: "broadcasts_without_numbers",
        thought: "the origin alone identifies a rumor",
        file: RENYI_ERDOS,
        right: "        self.started += 1;\n",
        wrong: "",
    },
];
