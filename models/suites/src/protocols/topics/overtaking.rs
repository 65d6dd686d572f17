//! Suites in which a publisher also sends control messages, which the transport lets overtake its
//! publications, `ASK` and `LOST`. The model reorders all messages, so it includes these orders.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::world::Fault;

use super::properties::{ACCOUNTED, ANNOUNCED, IN_ORDER, MUTUAL};
use super::user::{Machine, Step};
use super::{PUBLISHER, SUBSCRIBER, Seeded, World, case, publish, settings, settled, subscribe};
use crate::Suite;

pub(super) fn suites() -> Vec<Suite> {
    let overtaking_about = "topics: both nodes subscribe at any time, while one publishes and \
                            flushes; announcements and acknowledgements overtake";
    let duplex_about = "topics: two nodes publish to each other, and pause each other; one message \
                        between the nodes is lost";
    vec![
        Suite::new("topics-overtaking-2", overtaking_about, overtaking::<Machine>)
            .with_bugs(overtaking::<Seeded>, &[("believes_an_overtaken_request", ANNOUNCED)]),
        Suite::new("topics-duplex-2", duplex_about, duplex::<Machine>)
            .with_bugs(duplex::<Seeded>, &[("repairs_only_as_a_listener", MUTUAL)]),
    ]
}

fn overtaking<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [publish(["a"]), vec![Step::Flush, subscribe("b")]].concat();
    let claims = [IN_ORDER, ACCOUNTED, ANNOUNCED];
    let mut case = case(settings(), (vec![subscribe("a")], later), &claims);
    case.setting.requests.push((PUBLISHER, subscribe("c")));
    settled(case)
}

fn duplex<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.backlog = 1;
    let mut case = case(settings, (vec![subscribe("a")], publish(["a"])), &[MUTUAL]);
    case.setting.first_requests.extend([(PUBLISHER, subscribe("b")), (SUBSCRIBER, Step::Learn)]);
    case.setting.requests.extend(publish(["b"]).into_iter().map(|step| (SUBSCRIBER, step)));
    case.setting.faults.loss = Fault::AtMost(1);
    settled(case)
}
