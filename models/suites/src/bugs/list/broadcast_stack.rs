//! Deliberate bugs for mutation testing of the `Broadcast` stack.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const PERIODIC_GOSSIP: &str = "protocols/periodic_gossip.rs";
const BROADCAST: &str = "stacks/broadcast.rs";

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
];
