//! Deliberate bugs for mutation testing of the fetching of ages.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const AGES: &str = "protocols/ages.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "asks_for_ages_once",
        thought: "a source that has just sent a page answers",
        file: AGES,
        right: "undated.attempts == self.settings.attempts",
        wrong: "true",
    },
    Bug {
        name: "takes_one_age_for_all",
        thought: "one answer has all ages",
        file: AGES,
        right: "context.notify(age);\n        }",
        wrong: "context.notify(age);\n        }\n        undated.entries.clear();",
    },
    Bug {
        name: "asks_for_ages_for_ever",
        thought: "a source keeps running",
        file: AGES,
        right: "undated.attempts += 1;",
        wrong: "",
    },
];
