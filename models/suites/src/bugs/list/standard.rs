//! Deliberate bugs for mutation testing of the `Standard` stack and its inner stacks.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const STANDARD: &str = "stacks/standard.rs";
const DELIVERY: &str = "stacks/delivery.rs";
const PROVIDER: &str = "stacks/provider.rs";
const PARTIAL_VIEW: &str = "stacks/partial_view.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "keeps_messages_to_itself",
        thought: "the layer below has notified the application",
        file: STANDARD,
        right: "    Route::Application(Notice::Delivery(notice))\n",
        wrong: "    match notice {\n        delivery::Notice::Broadcast(_) => Route::Nowhere,\n        other => Route::Application(Notice::Delivery(other)),\n    }\n",
    },
    Bug {
        name: "keeps_the_proof_to_itself",
        thought: "the application needs no outcome of a message that it has sent",
        file: DELIVERY,
        right: "        other => Route::Application(Notice::Reach(other)),\n",
        wrong: "        _ => Route::Nowhere,\n",
    },
    Bug {
        name: "answers_queries_itself",
        thought: "a query does not concern the application",
        file: STANDARD,
        right: "    Route::Application(Notice::Search(notice))\n",
        wrong: "    match notice {\n        search::Notice::Asked { .. } => Route::Nowhere,\n        other => Route::Application(Notice::Search(other)),\n    }\n",
    },
    Bug {
        name: "drops_its_samples",
        thought: "the end of a walk concerns the application alone",
        file: PARTIAL_VIEW,
        right: "            Route::Layer(sampled(Sample::Sampled(at)))\n",
        wrong: "            let _unused = at;\n            Route::Nowhere\n",
    },
    Bug {
        name: "prefers_its_guess",
        thought: "only the application needs the size",
        file: PARTIAL_VIEW,
        right: "        size_estimator::Notice::Size(system_size::Notice::AtMost(size)) => {",
        wrong: "        size_estimator::Notice::Size(system_size::Notice::AtMost(size)) if size == 0 => {",
    },
    Bug {
        name: "counts_the_neighbours",
        thought: "the number of neighbours is the cluster size",
        file: PROVIDER,
        right: "context.neighborhood().peers().len() as u32 + 1;",
        wrong: "context.neighborhood().peers().len() as u32;",
    },
    Bug {
        name: "gives_no_seeds_to_the_list",
        thought: "a member list has its seeds from the start",
        file: PROVIDER,
        right: "(Self::List(it), Request::Contacts(peers)) =>",
        wrong: "(Self::List(it), Request::Contacts(peers)) if false =>",
    },
    Bug {
        name: "gives_no_seeds_to_the_overlay",
        thought: "an overlay has its seeds from the start",
        file: PROVIDER,
        right: "(Self::Overlay(it), Request::Contacts(peers)) =>",
        wrong: "(Self::Overlay(it), Request::Contacts(peers)) if false =>",
    },
    Bug {
        name: "leaves_the_overlay_silently",
        thought: "an overlay replaces a silent neighbour anyway",
        file: PROVIDER,
        right: "(Self::Overlay(it), Request::Leave) =>",
        wrong: "(Self::Overlay(it), Request::Leave) if false =>",
    },
    Bug {
        name: "keeps_its_first_value",
        thought: "an overlay takes requests only from its own layers",
        file: PROVIDER,
        right: "overlay(context, |context| it.on_request(context, request));",
        wrong: "",
    },
];
