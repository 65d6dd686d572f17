//! Deliberate bugs for mutation testing of random walks.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const RANDOM_WALK: &str = "protocols/random_walk.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "ends_one_hop_early",
        thought: "the walk ends when one hop is left",
        file: RANDOM_WALK,
        right: "if walk.hop.left == 0 { self.end(context, walk) } else {",
        wrong: "if walk.hop.left <= 1 { self.end(context, walk) } else {",
    },
    Bug {
        name: "keeps_the_end_to_itself",
        thought: "the last node need not report the end",
        file: RANDOM_WALK,
        right: "        self.carry(context, Message::End { number, left, path }, origin);\n",
        wrong: "        let _over = (number, left, path);\n",
    },
    Bug {
        name: "tries_once",
        thought: "the network delivers every message",
        file: RANDOM_WALK,
        right: "            self.carried.push(Carried { message, to, retried, detours, overdue });\n",
        wrong: "            let _sent = (message, to, retried, detours, overdue);\n",
    },
    Bug {
        name: "ends_every_time",
        thought: "every reported end belongs to a pending walk",
        file: RANDOM_WALK,
        right: "let tag = self.awaited.remove(index.ok_or(Refusal::Unasked)?).tag;",
        wrong: "let tag = self.awaited[index.ok_or(Refusal::Unasked)?].tag;",
    },
    Bug {
        name: "waits_for_ever",
        thought: "a walk with retries always ends",
        file: RANDOM_WALK,
        right: "        self.drop_overdue_walks(context);\n",
        wrong: "",
    },
    Bug {
        name: "lets_everybody_in",
        thought: "a walk may move to any neighbour",
        file: RANDOM_WALK,
        right: "Mode::Metropolis if walk.degree >= degree => true,",
        wrong: "Mode::Metropolis if walk.degree > 0 => true,",
    },
    Bug {
        name: "carries_everything",
        thought: "walks are short, so their number needs no limit",
        file: RANDOM_WALK,
        right: "            None if self.is_full() => return Err(Refusal::NoRoom),\n",
        wrong: "",
    },
];
