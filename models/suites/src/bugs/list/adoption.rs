//! Deliberate bugs for mutation testing of adoption, by which a node joins a partial-view overlay.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const ADOPTION: &str = "protocols/adoption.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "hands_somebody_over",
        thought: "any neighbour can be handed over",
        file: ADOPTION,
        right: "context.send(Message::Adopted { instead }, &[newcomer]);",
        wrong: "let instead = context.choose(&others, 1).first().copied();\n    context.send(Message::Adopted { instead }, &[newcomer]);",
    },
    Bug {
        name: "does_not_let_go",
        thought: "a full view still has a free slot",
        file: ADOPTION,
        right: "            context.remove_neighbor(given);\n",
        wrong: "            let _kept = given;\n",
    },
    Bug {
        name: "asks_for_ever",
        thought: "every request is answered",
        file: ADOPTION,
        right: "        if self.asked.is_empty() {\n            context.set_timer(self.settings.period, Period);",
        wrong: "        if self.asked.is_empty() {",
    },
    Bug {
        name: "believes_anybody",
        thought: "an adoption always follows a request",
        file: ADOPTION,
        right: "self.asked.remove(index.ok_or(Refusal::Unasked)?);",
        wrong: "index.map(|index| self.asked.remove(index));",
    },
];
