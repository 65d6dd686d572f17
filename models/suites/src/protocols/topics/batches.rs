//! Suites for batches of topic messages, and for a publisher that can retransmit.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::world::Fault;
use rumormill_protocols::protocols::topics::Overflow;

use super::properties::{ACCOUNTED, IN_ORDER, LOSSLESS, TRUTHFUL};
use super::user::{Machine, Step};
use super::{SUBSCRIBER, Seeded, World, case, outage, publish, settings, subscribe};
use crate::Suite;

pub(super) fn suites() -> [Suite; 3] {
    let resent_about = "topics: a batch and a message for a subscriber that reads batches; one message \
                        between the nodes is lost, and one is duplicated";
    let failed_about = "topics: a batch and a message; at any time, the publisher learns that the \
                        subscriber reads batches, takes it for failed, and for recovered";
    let unread_about =
        "topics: two batches for a subscription that holds one, and is read late or never";
    [
        Suite::new("topics-batches-2", resent_about, resent::<Machine>).with_bugs(
            resent::<Seeded>,
            &[("reports_what_it_can_resend", LOSSLESS), ("receives_a_batch_as_one", ACCOUNTED)],
        ),
        Suite::new("topics-batches-failed-2", failed_about, failed::<Machine>)
            .with_bugs(failed::<Seeded>, &[("skips_a_batch_as_one", ACCOUNTED)]),
        Suite::new("topics-batches-unread-2", unread_about, unread::<Machine>)
            .with_bugs(unread::<Seeded>, &[("drops_a_batch_as_one", ACCOUNTED)]),
    ]
}

fn pair() -> Step {
    super::pair(["a"; 2], Overflow::Wait)
}

fn resent<X: Protocol<ModelPeer>>() -> World<X> {
    let first = vec![subscribe("a"), Step::Relays(SUBSCRIBER)];
    let later = [publish(["a"]), vec![pair()]].concat();
    let mut case = case(settings(), (first, later), &[IN_ORDER, ACCOUNTED, LOSSLESS, TRUTHFUL]);
    case.setting.faults.loss = Fault::AtMost(1);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

fn failed<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [&outage(false)[2..], &[pair(), Step::Relays(SUBSCRIBER)]].concat();
    case(settings(), (vec![subscribe("a")], later), &[IN_ORDER, ACCOUNTED])
}

fn unread<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.backlog = 1;
    settings.capacity = 1;
    let slow = Step::Subscribe { pattern: "a".parse().expect("it is valid"), reads: false };
    let later = vec![pair(), pair(), Step::Read];
    case(settings, (vec![slow, Step::Relays(SUBSCRIBER)], later), &[IN_ORDER, ACCOUNTED])
}
