//! Deliberate bugs for mutation testing of neighbour management.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const NEIGHBOR_MANAGEMENT: &str = "protocols/neighbor_management.rs";
const NEIGHBORS: &str = "stacks/neighbors.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "hears_no_answer",
        thought: "a live neighbour sends pings of its own",
        file: NEIGHBOR_MANAGEMENT,
        right: "Message::Pong => self.on_pong(context, from),",
        wrong: "Message::Pong => Ok(()),",
    },
    Bug {
        name: "lists_each_answer",
        thought: "a new entry replaces the old entry of the same neighbour",
        file: NEIGHBOR_MANAGEMENT,
        right: "known.periods = 0;\n        known.has_answered = self.settings.acquaintances > 0;",
        wrong: "self.neighbors.push(Silence::new(from));",
    },
    Bug {
        name: "leaves_no_heir",
        thought: "the neighbours of a leaving node find a replacement themselves",
        file: NEIGHBOR_MANAGEMENT,
        right: "context.send(Message::Leave { instead }, &[watcher]);",
        wrong: "context.send(Message::Leave { instead: instead.filter(|_| false) }, &[watcher]);",
    },
    Bug {
        name: "welcomes_everybody",
        thought: "a view with a free slot can take every candidate",
        file: NEIGHBOR_MANAGEMENT,
        right: "if self.missing(context) > 0 && ",
        wrong: "if context.neighborhood().room() > 0 && ",
    },
    Bug {
        name: "begins_once",
        thought: "seeds are only needed at the start",
        file: NEIGHBOR_MANAGEMENT,
        right: "        self.add_seeds(context);\n        self.heartbeat(context);",
        wrong: "        self.heartbeat(context);",
    },
    Bug {
        name: "remembers_the_gone",
        thought: "a removed neighbour leaves the list by itself",
        file: NEIGHBOR_MANAGEMENT,
        right: "index.map(|index| self.neighbors.remove(index))",
        wrong: "index.map(|index| self.neighbors[index])",
    },
    Bug {
        name: "stands_on_a_silent_search",
        thought: "a failed walk has no result to report",
        file: NEIGHBORS,
        right: "random_walk::Notice::Failed { .. } => Route::Layer(Request::Neighbors(NotFound)),",
        wrong: "random_walk::Notice::Failed { .. } => Route::Nowhere,",
    },
];
