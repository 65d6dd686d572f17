//! Deliberate bugs for mutation testing of size estimation by Sample & Collide.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const SAMPLE_AND_COLLIDE: &str = "protocols/sample_and_collide.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "remembers_it_again",
        thought: "every sample is added to the list",
        file: SAMPLE_AND_COLLIDE,
        right: "            estimate.collisions += 1;\n",
        wrong: "            estimate.collisions += 1;\n            estimate.seen.push(peer);\n",
    },
    Bug {
        name: "waits_for_lost_walks",
        thought: "only a completed walk frees a slot for another",
        file: SAMPLE_AND_COLLIDE,
        right: "                self.walks = self.walks.saturating_sub(1);\n                self.fail(context);\n",
        wrong: "                self.fail(context);\n",
    },
    Bug {
        name: "wants_one_more",
        thought: "the collisions must exceed their target",
        file: SAMPLE_AND_COLLIDE,
        right: "if collisions >= enough.max(1) ||",
        wrong: "if collisions > enough.max(1) ||",
    },
    Bug {
        name: "samples_on",
        thought: "more samples give a better estimate",
        file: SAMPLE_AND_COLLIDE,
        right: "        self.estimate = None;\n",
        wrong: "",
    },
    Bug {
        name: "keeps_its_timer",
        thought: "an unused timer does no harm",
        file: SAMPLE_AND_COLLIDE,
        right: "        context.cancel_timer(Period);\n",
        wrong: "",
    },
];
