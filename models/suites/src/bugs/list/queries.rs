//! Deliberate bugs for mutation testing of queries.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const QUERIES: &str = "protocols/queries.rs";
const ASKING: &str = "protocols/queries/asking.rs";
const RESPONDING: &str = "protocols/queries/responding.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "forgets_below_the_floor",
        thought: "a query that has ended is not sent again",
        file: RESPONDING,
        right: "id >= it.floor && ",
        wrong: "",
    },
    Bug {
        name: "forgets_what_has_expired",
        thought: "no copy of a query arrives after its timeout",
        file: RESPONDING,
        right: "|(from, id)| self.release(from, id)",
        wrong: "|(from, id)| { self.release(from, id); self.askers.remove(&from); }",
    },
    Bug {
        name: "yields_every_answer",
        thought: "a member answers once",
        file: ASKING,
        right: "let Some(stage) = open.waiting.remove(&from) else { return };",
        wrong: "let stage = open.waiting.remove(&from).unwrap_or(Stage::Asked);",
    },
    Bug {
        name: "sends_a_query_once",
        thought: "the transport never gives up",
        file: QUERIES,
        right: "self.on_unknown(context, from, id)",
        wrong: "{}",
    },
    Bug {
        name: "fetches_an_answer_once",
        thought: "a second offer is a duplicate",
        file: ASKING,
        right: "Some(Stage::Fetching(_)) if is_lost",
        wrong: "Some(Stage::Fetching(_)) if false",
    },
    Bug {
        name: "fetches_all_at_once",
        thought: "it is enough to limit the unread answers",
        file: ASKING,
        right: "free @ 1.. = budget.saturating_sub(self.fetching)",
        wrong: "(free @ 1.., share) = (budget, u64::MAX)",
    },
    Bug {
        name: "keeps_a_removed_handler",
        thought: "the application ignores the queries of a handler that it has removed",
        file: QUERIES,
        right: "_ = self.handlers.remove(&name)",
        wrong: "{}",
    },
    Bug {
        name: "waits_for_a_failed_member",
        thought: "a member that is down is silent when the query expires",
        file: QUERIES,
        right: "self.give_up(context, peer);",
        wrong: "",
    },
    Bug {
        name: "closes_without_its_fetches",
        thought: "all that belongs to a query is dropped with it",
        file: ASKING,
        right: "self.expire(context, id);",
        wrong: "",
    },
    Bug {
        name: "forgets_without_releasing",
        thought: "all that belongs to an asker is dropped with it",
        file: RESPONDING,
        right: "self.remove(peer, id);",
        wrong: "self.askers.remove(&peer);",
    },
];
