//! The seeded bugs of the former stacks. No suite has them, but stored traces do.

use super::Bug;

const PERIODIC_GOSSIP: &str = "protocols/periodic_gossip.rs";
const BROADCAST: &str = "stacks/former/broadcast.rs";
const MEMBER: &str = "stacks/former/member.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "publishes_what_was_broadcast",
        thought: "the gossip layer spreads what it publishes",
        file: BROADCAST,
        right: "periodic_gossip::Request::Spread(rumor)",
        wrong: "periodic_gossip::Request::Publish(rumor.payload)",
    },
    Bug {
        name: "stands_on_a_broken_layer",
        thought: "the layer below has its own tests (it delivers every copy)",
        file: PERIODIC_GOSSIP,
        right: "Err(Refusal::Repeated) => {}",
        wrong: "Err(Refusal::Repeated) => context.notify(Notice::Delivered(rumor)),",
    },
    Bug {
        name: "leaves_itself_out",
        thought: "the cluster size does not include the node itself",
        file: BROADCAST,
        right: "renyi_erdos::Request::Size(size.0)",
        wrong: "renyi_erdos::Request::Size(size.0 - 1)",
    },
    Bug {
        name: "does_not_repair",
        thought: "delivering the rumor at once matters more than gossiping it",
        file: BROADCAST,
        right: "Route::Layer(Request::Repair(periodic_gossip::Request::Spread(rumor)))",
        wrong: "Route::Application(Notice::Delivered(rumor))",
    },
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
