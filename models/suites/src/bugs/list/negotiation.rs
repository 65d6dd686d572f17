//! Deliberate bugs for mutation testing of the negotiation by which members learn each other's
//! user-defined protocols.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const NEGOTIATION: &str = "protocols/negotiation.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "answers_an_unlisted_node",
        thought: "every offer deserves an answer",
        file: NEGOTIATION,
        right: "self.links.contains_key(&from)",
        wrong: "true",
    },
    Bug {
        name: "takes_an_answer_to_an_earlier_table",
        thought: "an answer is to the latest offer",
        file: NEGOTIATION,
        right: "answers == Some(self.table.len() as u8)",
        wrong: "answers.is_some()",
    },
    Bug {
        name: "takes_the_table_that_arrives_last",
        thought: "the latest message has the latest table",
        file: NEGOTIATION,
        right: "theirs.len() < known.len()",
        wrong: "theirs != *known",
    },
    Bug {
        name: "withdraws_without_an_offer",
        thought: "the timer will tell the members",
        file: NEGOTIATION,
        right: "false);\n                self.repeat(context);",
        wrong: "false);",
    },
    Bug {
        name: "answers_only_as_a_host",
        thought: "a node that hosts nothing has nothing to say",
        file: NEGOTIATION,
        right: " || self.table.is_empty()",
        wrong: "",
    },
    Bug {
        name: "offers_only_once",
        thought: "a path loses nothing",
        file: NEGOTIATION,
        right: "if self.is_settled() {",
        wrong: "if false {",
    },
];
