//! Deliberate bugs for mutation testing of CYCLON peer sampling.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const CYCLON: &str = "protocols/cyclon.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "counts_itself_twice",
        thought: "a peer that is added was not in the view",
        file: CYCLON,
        right: "Change::Up(peer) if self.entries.iter().any(|entry| entry.peer == peer) => {}\n",
        wrong: "",
    },
    Bug {
        name: "offers_its_partner",
        thought: "any neighbour can be offered in a shuffle",
        file: CYCLON,
        right: "entry.peer != with && !entry.peer.is_contact()",
        wrong: "!entry.peer.is_contact()",
    },
    Bug {
        name: "gives_its_partner_up",
        thought: "a shuffle reverses the pointer to the partner, so that can be removed at once",
        file: CYCLON,
        right: "        self.exchange = Some(Exchange { number, with, offered });\n",
        wrong: "        context.remove_neighbor(with);\n        self.exchange = Some(Exchange { number, with, offered });\n",
    },
    Bug {
        name: "keeps_its_partner",
        thought: "the reply may still arrive",
        file: CYCLON,
        right: "            && context.remove_failed(with)\n",
        wrong: "            && self.entries.is_empty()\n",
    },
    Bug {
        name: "believes_hearsay",
        thought: "no shuffle brings a removed peer back",
        file: CYCLON,
        right: "            && context.remove_failed(with)\n",
        wrong: "            && context.remove_neighbor(with)\n",
    },
    Bug {
        name: "believes_in_a_later_life",
        thought: "a restarted neighbour is an unrelated peer",
        file: CYCLON,
        right: "!view.knows(&peer)",
        wrong: "!view.contains(&peer)",
    },
    Bug {
        name: "waits_for_its_partner",
        thought: "only one shuffle may be pending at a time",
        file: CYCLON,
        right: "        self.remove_silent_partner(context);\n",
        wrong: "        if self.exchange.is_some() {\n            return;\n        }\n",
    },
    Bug {
        name: "keeps_its_name",
        thought: "the receiver knows the sender already",
        file: CYCLON,
        right: "let entries = [own_entry].into_iter().chain(chosen).collect();",
        wrong: "let entries = [own_entry].into_iter().skip(1).chain(chosen).collect();",
    },
    Bug {
        name: "forgets_nobody",
        thought: "only this layer removes neighbours",
        file: CYCLON,
        right: "Change::Down(gone) => self.entries.retain(|entry| entry.peer != gone),",
        wrong: "Change::Down(_) => {}",
    },
    Bug {
        name: "answers_with_what_it_takes",
        thought: "received entries can be sent back in the reply",
        file: CYCLON,
        right: "                let given = self.answer(context, from, number);\n                self.add_received(context, from, &entries, &[], &given);",
        wrong: "                let names: Names<P> = entries.iter().map(|entry| entry.peer).collect();\n                self.add_received(context, from, &entries, &[], &names);\n                self.answer(context, from, number);\n                for name in names {\n                    context.remove_neighbor(name);\n                }",
    },
];
