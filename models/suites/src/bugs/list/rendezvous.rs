//! Deliberate bugs for mutation testing of rendezvous, which merges overlays that share a seed
//! node.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const RENDEZVOUS: &str = "protocols/rendezvous.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "calls_only_with_room",
        thought: "a node with a full view need not call its seeds",
        file: RENDEZVOUS,
        right: "if view.is_oneself(peer) ||",
        wrong: "if view.room() == 0 || view.is_oneself(peer) ||",
    },
    Bug {
        name: "admits_only_with_room",
        thought: "a seed with a full view need not admit callers",
        file: RENDEZVOUS,
        right: "if view.is_oneself(&peer) ||",
        wrong: "if view.room() == 0 || view.is_oneself(&peer) ||",
    },
];
