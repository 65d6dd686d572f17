//! Deliberate bugs for mutation testing of the announcement of a departure.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const DEPARTURE: &str = "protocols/departure.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "announces_a_departure_once",
        thought: "gossip repairs a lost announcement",
        file: DEPARTURE,
        right: "self.rounds == self.settings.rounds",
        wrong: "true",
    },
    Bug {
        name: "trusts_one_acknowledgement",
        thought: "the member that has acknowledged will stay and gossip",
        file: DEPARTURE,
        right: "*sent < self.settings.attempts",
        wrong: "false",
    },
    Bug {
        name: "gives_up_unacknowledged",
        thought: "a member that stays silent has crashed",
        file: DEPARTURE,
        right: "} else if self.is_acknowledged {",
        wrong: "} else {",
    },
    Bug {
        name: "announces_for_ever",
        thought: "some member answers in the end",
        file: DEPARTURE,
        right: "self.awaited.clear();",
        wrong: "self.rounds = 0; self.awaited.values_mut().for_each(|sent| *sent = 0);",
    },
    Bug {
        name: "announces_beyond_the_deadline",
        thought: "the announcement is brief anyway",
        file: DEPARTURE,
        right: "Request::Stop => self.awaited.clear(),",
        wrong: "Request::Stop => {}",
    },
];
