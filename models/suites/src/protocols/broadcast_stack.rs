//! Suites for the `Broadcast` stack: Rényi-Erdős broadcast, repaired by periodic gossip. That stack
//! is kept for compatibility; the node runs `Standard`.

use std::num::NonZeroU16;

use bytes::Bytes;
use rumormill_core::protocols::{periodic_gossip, renyi_erdos};
use rumormill_core::stacks::broadcast::Broadcast;
use rumormill_models::ModelPeer;
use rumormill_models::explore::PropertyKind;
use rumormill_models::world::{Fault, Faults, Scheduler, Setting, Witness, group};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::properties::{
    ALL_DELIVER, AT_MOST_ONCE, BOUNDED, ONLY_BROADCAST, all_deliver, at_most_once, bounded,
    only_broadcast,
};
use crate::framework::spreaders::{Stacked, covering, pushing};

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::broadcast::Broadcast<ModelPeer>;

pub(super) fn suites() -> Vec<Suite> {
    let both = |nodes| [repairing_suite(nodes), racing_suite(nodes)];
    [3, 4].into_iter().flat_map(both).chain([sized_suite()]).collect()
}

fn repairing_suite(nodes: u8) -> Suite {
    let about = "the older Broadcast stack: a flood to one or two others, repaired by push gossip; \
                 a message is lost, and all nodes still get the rumor";
    Suite::new(format!("stack-{nodes}"), about, move || repairing::<Broadcast<_>>(nodes))
        .with_bugs(move || repairing::<Seeded>(nodes), &[("does_not_repair", ALL_DELIVER)])
}

fn racing_suite(nodes: u8) -> Suite {
    let about =
        "the older Broadcast stack: the flood and the gossip of one rumor race, in any order";
    Suite::new(format!("stack-racing-{nodes}"), about, move || racing::<Broadcast<_>>(nodes))
        .with_bugs(
            move || racing::<Seeded>(nodes),
            &[
                ("stands_on_a_broken_layer", AT_MOST_ONCE),
                ("publishes_what_was_broadcast", ONLY_BROADCAST),
                ("buffers_every_copy", BOUNDED),
            ],
        )
}

fn sized_suite() -> Suite {
    let about = "the older Broadcast stack: a flood with a fanout of ln N for N = 4, among 3 \
                 nodes; its gossip reaches no node";
    Suite::new("stack-sized-3", about, sized::<Broadcast<_>>)
        .cross_checking_liveness()
        .with_bugs(sized::<Seeded>, &[("leaves_itself_out", ALL_DELIVER)])
}

fn payload() -> Bytes {
    Bytes::from_static(b"a")
}

/// Gossip goes to all other nodes in every round, and must repair one lost message.
fn repairing<X: Stacked>(nodes: u8) -> Case<X, Witness> {
    let forward = renyi_erdos::Settings { margin: 0, ..covering() };
    let repair = periodic_gossip::Settings { fanout: nodes - 1, ..pushing() };
    let mut setting = setting(nodes, &forward, &repair, Scheduler::Rounds);
    setting.faults.loss = Fault::AtMost(1);
    setting.stop = Some(Box::new(|at| crate::framework::properties::all_delivered(1, at)));
    Case { setting, properties: properties(all_deliver(PropertyKind::Surely, 1)) }
}

/// Checks that broadcast uses the configured cluster size N. The fanout `ln N + c` is tuned to
/// reach both neighbours with the configured N = 4, but not with N = 3.
fn sized<X: Stacked>() -> Case<X, Witness> {
    let margin = ((2.0 - 4_f64.ln()) * 64.0).ceil() as i16;
    let forward = renyi_erdos::Settings { margin, ..covering() };
    let repair = periodic_gossip::Settings { fanout: 0, ..pushing() };
    let mut setting = setting(3, &forward, &repair, Scheduler::Rounds);
    setting.nodes = group(3, &X::with(4, forward, repair));
    setting.stop = Some(Box::new(|at| crate::framework::properties::all_delivered(1, at)));
    Case { setting, properties: properties(all_deliver(PropertyKind::Surely, 1)) }
}

/// A model in which events occur in any order, with few messages in flight. A node gossips a rumor
/// for only one period.
fn racing<X: Stacked>(nodes: u8) -> Case<X, Witness> {
    let repair = periodic_gossip::Settings { hot: NonZeroU16::new(1).into(), ..pushing() };
    let in_flight = if nodes < 4 { 5 } else { 4 };
    let scheduler = Scheduler::Asynchronous { in_flight };
    let mut setting = setting(nodes, &covering(), &repair, scheduler);
    setting.faults =
        Faults { loss: Fault::AtMost(1), duplication: Fault::AtMost(1), ..Faults::default() };
    Case { setting, properties: properties(all_deliver(PropertyKind::Sometimes, 1)) }
}

fn properties<X: Stacked>(
    liveness: crate::framework::properties::Claim<X>,
) -> Vec<crate::framework::properties::Claim<X>> {
    let asked = vec![(ModelPeer(0), payload())];
    vec![only_broadcast(asked), at_most_once(), bounded(2), liveness]
}

fn setting<X: Stacked>(
    nodes: u8,
    forward: &renyi_erdos::Settings,
    repair: &periodic_gossip::Settings,
    scheduler: Scheduler,
) -> Setting<X, Witness> {
    let stack = X::with(nodes.into(), forward.clone(), repair.clone());
    Setting {
        first_requests: vec![(ModelPeer(0), X::start(payload()))],
        anonymous_senders: true,
        ..Setting::new(group(nodes, &stack), Witness::default(), scheduler)
    }
}
