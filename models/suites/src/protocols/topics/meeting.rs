//! Suites in which the two nodes start as strangers, and each learns of the other at its own time.

use rumormill_contract::{Neighborhood, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::world::{Fault, Scheduler};

use super::properties::{DOUBTED, REPORTED, UNALARMED};
use super::user::{Machine, Step};
use super::{PUBLISHER, SUBSCRIBER, Seeded, World, case, publish, settings, settled, subscribe};
use crate::Suite;

pub(super) fn suites() -> Vec<Suite> {
    let strangers_about = "topics: a subscription is older than the publisher; the nodes meet at any \
                           time among two messages, and one message between them is lost";
    let joining_about = "topics: a node subscribes before and after it joins a publisher that has \
                         published already; in lockstep";
    let doubted_about = "topics: one of three subscriptions is in doubt, before or after a message";
    vec![
        Suite::new("topics-doubted-2", doubted_about, doubted::<Machine>)
            .with_bugs(doubted::<Seeded>, &[("doubts_the_older_subscriptions", DOUBTED)]),
        Suite::new("topics-strangers-2", strangers_about, strangers::<Machine>).with_bugs(
            strangers::<Seeded>,
            &[
                ("reports_only_what_it_has_matched", REPORTED),
                ("takes_a_new_link_for_a_new_member", REPORTED),
            ],
        ),
        Suite::new("topics-joining-2", joining_about, joining::<Machine>).with_bugs(
            joining::<Seeded>,
            &[
                ("reports_a_late_table_to_all", UNALARMED),
                ("begins_a_subscription_before_joining", UNALARMED),
            ],
        ),
    ]
}

fn strangers<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [publish(["a", "a"]), vec![meet(SUBSCRIBER), meet(PUBLISHER)]].concat();
    let mut case = apart(case(settings(), (vec![subscribe("a")], later), &[REPORTED]));
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

/// Like the transport, lockstep lets no acknowledgement overtake the first `ASK` on a link. The
/// subscriber would otherwise conclude that it was forgotten.
fn joining<X: Protocol<ModelPeer>>() -> World<X> {
    let join = Step::Meet { peer: PUBLISHER, is_joining: true };
    let first = vec![subscribe("a"), join, subscribe("a")];
    let mut case = apart(case(settings(), (first, Vec::new()), &[UNALARMED]));
    let history = [publish(["a"]), vec![meet(SUBSCRIBER)]].concat();
    case.setting.first_requests.extend(history.into_iter().map(|step| (PUBLISHER, step)));
    case.setting.scheduler = Scheduler::Lockstep;
    case
}

fn doubted<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [publish(["a"]), vec![Step::Doubt]].concat();
    settled(case(settings(), (vec![subscribe("a"); 3], later), &[DOUBTED]))
}

fn meet(peer: ModelPeer) -> Step {
    Step::Meet { peer, is_joining: false }
}

/// Lets the nodes start without neighbours.
fn apart<X: Protocol<ModelPeer>>(mut case: World<X>) -> World<X> {
    for (node, me) in case.setting.nodes.iter_mut().zip([PUBLISHER, SUBSCRIBER]) {
        node.neighborhood = Neighborhood::of(me, []);
    }
    case
}
