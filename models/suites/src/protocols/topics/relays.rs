//! Suites for relayed topic messages. Node 0 publishes, and node 1 forwards to node 2.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::world::{Fault, Scheduler, Setting, group};
use rumormill_protocols::protocols::topics::Settings;

use super::properties::{
    ACROSS_TOPICS, HANDED_OVER, IN_ORDER, LOSSLESS, PRIVATE, SERVED, TRUTHFUL, properties,
};
use super::user::{Machine, Step, User};
use super::{PUBLISHER, SUBSCRIBER, Seeded, World, publish, settings, settled, subscribe};
use crate::Suite;
use crate::framework::case::Case;
use crate::framework::scripted::Scripted;

pub(super) const LEAF: ModelPeer = ModelPeer(2);

pub(super) fn suites() -> [Suite; 5] {
    let mixed_about = "topics: a subscriber gets one message through a relay, and one directly";
    let lossy_about = "topics: a message takes a relay, and one message between the nodes is lost";
    let crash_about = "topics: a message takes a relay, and a node crashes";
    let demoted_about = "topics: a message takes a relay, which is replaced at any time";
    let flush_about = "topics: a message takes a relay, the publisher flushes, and a node crashes";
    [
        Suite::new("topics-relay-3", mixed_about, mixed::<Machine>).with_bugs(
            mixed::<Seeded>,
            &[
                ("delivers_what_has_overtaken", IN_ORDER),
                ("delivers_in_the_order_of_arrival", ACROSS_TOPICS),
                ("relays_through_any_member", PRIVATE),
            ],
        ),
        Suite::new("topics-relay-lossy-3", lossy_about, lossy::<Machine>).with_bugs(
            lossy::<Seeded>,
            &[("trusts_a_relay_that_answers", SERVED), ("counts_a_relay_for_its_route", TRUTHFUL)],
        ),
        Suite::new("topics-relay-crash-3", crash_about, crash::<Machine>)
            .with_bugs(crash::<Seeded>, &[("waits_for_a_silent_relay", SERVED)]),
        Suite::new("topics-relay-demoted-3", demoted_about, demoted),
        Suite::new("topics-relay-flush-3", flush_about, flush::<Machine>)
            .with_bugs(flush::<Seeded>, &[("leaves_a_flush_to_the_relays", HANDED_OVER)]),
    ]
}

/// Builds a model with relaying. The flow-control window is so small that even one message counts
/// as heavy traffic, which the publisher sends through a relay.
fn case<X: Protocol<ModelPeer>>(later: Vec<Step>, claims: &[&str]) -> World<X> {
    let mut settings = settings();
    settings.fanout = 1;
    settings.window = 1024;
    two_subscribers(settings, later, claims)
}

/// Node 1 subscribes to `a`, and node 2 to all topics.
pub(super) fn two_subscribers<X: Protocol<ModelPeer>>(
    settings: Settings,
    later: Vec<Step>,
    claims: &[&str],
) -> World<X> {
    let user = User { confirms: claims.contains(&TRUTHFUL), ..User::default() };
    let nodes = group(3, &Scripted::new(&Machine::new(settings), user));
    let mut setting = Setting::new(nodes, (), Scheduler::Prompt { in_flight: 1 });
    setting.first_requests = vec![(SUBSCRIBER, subscribe("a")), (LEAF, subscribe("*"))];
    let first = [Step::Relays(SUBSCRIBER), Step::Relays(LEAF), Step::Learn];
    setting.first_requests.extend(first.map(|step| (PUBLISHER, step)));
    setting.requests = later.into_iter().map(|step| (PUBLISHER, step)).collect();
    Case { setting, properties: properties(claims) }
}

fn mixed<X: Protocol<ModelPeer>>() -> World<X> {
    case(publish(["a", "b"]), &[IN_ORDER, ACROSS_TOPICS, LOSSLESS, PRIVATE])
}

fn demoted() -> World<Machine> {
    case([publish(["a"]), vec![Step::Demote(SUBSCRIBER)]].concat(), &[IN_ORDER, LOSSLESS, SERVED])
}

fn lossy<X: Protocol<ModelPeer>>() -> World<X> {
    let mut case = case(publish(["a"]), &[IN_ORDER, LOSSLESS, SERVED, TRUTHFUL]);
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

fn crash<X: Protocol<ModelPeer>>() -> World<X> {
    let mut case = case(publish(["a"]), &[IN_ORDER, LOSSLESS, SERVED]);
    case.setting.faults.crash = Fault::AtMost(1);
    case
}

fn flush<X: Protocol<ModelPeer>>() -> World<X> {
    let mut case = case([publish(["a"]), vec![Step::Flush]].concat(), &[IN_ORDER, HANDED_OVER]);
    case.setting.faults.crash = Fault::AtMost(1);
    settled(case)
}
