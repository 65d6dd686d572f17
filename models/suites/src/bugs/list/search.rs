//! Deliberate bugs for mutation testing of search.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const SEARCH: &str = "protocols/search.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "goes_one_hop_farther",
        thought: "the hop from the origin does not count",
        file: SEARCH,
        right: "let Some(left) = own.mode.hops(own.ring) else { return };",
        wrong: "let Some(left) = own.mode.hops(own.ring).map(|hops| hops + 1) else { return };",
    },
    Bug {
        name: "goes_one_hop_less",
        thought: "a query with one hop left has reached its horizon",
        file: SEARCH,
        right: "if goes_on && left > 1 {",
        wrong: "if goes_on && left > 2 {",
    },
    Bug {
        name: "sends_it_back",
        thought: "GetNeighbors includes the sender",
        file: SEARCH,
        right: "next_hops(context, degree, from)",
        wrong: "{ let _ = from; context.neighbors(degree.into()) }",
    },
    Bug {
        name: "counts_no_hops",
        thought: "the responder knows its distance from the origin",
        file: SEARCH,
        right: "Message::Hit { id, server, hops: hops + 1, results }",
        wrong: "Message::Hit { id, server, hops, results }",
    },
    Bug {
        name: "asks_for_every_copy",
        thought: "a repeated query needs another answer",
        file: SEARCH,
        right: "            Some(received) => way == Way::Walk && received.count_return(),\n",
        wrong: "            Some(received) => {\n                context.notify(Notice::Asked { id, text: text.clone() });\n                way == Way::Walk && received.count_return()\n            }\n",
    },
    Bug {
        name: "forgets_its_own",
        thought: "a node only receives the queries of others",
        file: SEARCH,
        right: "            None if is_own => way == Way::Walk,\n",
        wrong: "",
    },
    Bug {
        name: "searches_for_ever",
        thought: "more hits may arrive",
        file: SEARCH,
        right: "let goes_on = own.periods < self.settings.patience && !own.has_enough();",
        wrong: "let goes_on = own.periods <= u8::MAX && !own.has_enough();",
    },
    Bug {
        name: "asks_in_every_ring",
        thought: "a wider ring is a new query",
        file: SEARCH,
        right: "                received.ring = ring;\n",
        wrong: "                received.ring = ring;\n                context.notify(Notice::Asked { id, text: text.clone() });\n",
    },
    Bug {
        name: "widens_when_content",
        thought: "a search should widen its ring after a hit",
        file: SEARCH,
        right: "        !self.has_enough() && is_next && self.periods >= wait.max(1)\n",
        wrong: "        self.has_enough() && is_next && self.periods >= wait.max(1)\n",
    },
    Bug {
        name: "hears_every_copy",
        thought: "every hit is new",
        file: SEARCH,
        right: "if own.servers.contains(&server) {",
        wrong: "if own.servers.contains(&server) && results.is_empty() {",
    },
    Bug {
        name: "remembers_every_query",
        thought: "memory is cheap",
        file: SEARCH,
        right: "self.received.iter_mut().for_each(|received| received.periods += 1);",
        wrong: "self.received.iter_mut().for_each(|_received| {});",
    },
    Bug {
        name: "carries_every_query",
        thought: "the table of queries is full only above its limit",
        file: SEARCH,
        right: "if self.received.len() >= usize::from(self.settings.carried) {",
        wrong: "if self.received.len() > usize::from(self.settings.carried) {",
    },
];
