//! Deliberate bugs for mutation testing of the `Member` stack.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const MEMBER: &str = "stacks/member.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "keeps_the_size_to_itself",
        thought: "only the application needs the size",
        file: MEMBER,
        right: "        size_estimator::Notice::Size(system_size::Notice::AtMost(size)) => {",
        wrong: "        size_estimator::Notice::Size(system_size::Notice::AtMost(size)) if size == 0 => {",
    },
    Bug {
        name: "walks_for_nothing",
        thought: "every walk was requested by the application",
        file: MEMBER,
        right: "            Route::Layer(sampled(Sample::Sampled(at)))\n",
        wrong: "            Route::Application(Notice::Overlay(overlay::Notice::Walk(Ended {\n                tag: SAMPLE,\n                at,\n                left: 0,\n                path: Vec::new(),\n            })))\n",
    },
    Bug {
        name: "answers_for_the_application",
        thought: "a query does not concern the application",
        file: MEMBER,
        right: "    Route::Application(Notice::Search(notice))\n",
        wrong: "    match notice {\n        search::Notice::Asked { .. } => Route::Nowhere,\n        other => Route::Application(Notice::Search(other)),\n    }\n",
    },
    Bug {
        name: "delivers_to_nobody",
        thought: "the layer below has notified the application",
        file: MEMBER,
        right: "    Route::Application(Notice::Rumor(notice))\n",
        wrong: "    Route::Nowhere\n",
    },
];
