//! Suites for the order in which one subscription gets the messages of several topics.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::topics::Overflow;

use super::properties::{ACROSS_TOPICS, IN_ORDER, LOSSLESS, PRIVATE};
use super::relays::{LEAF, two_subscribers};
use super::user::{Machine, Step};
use super::{PUBLISHER, SUBSCRIBER, Seeded, World, publish, settings, settled, subscribe};
use crate::Suite;

pub(super) fn suites() -> [Suite; 2] {
    let divided_about = "topics: a batch alternates between two topics with different subscribers, and \
                         one subscription matches both; another subscription begins at any time";
    let paused_about = "topics: a slow reader pauses one of the two topics of another subscription on \
                        its node, while a second member keeps up";
    [
        Suite::new("topics-order-3", divided_about, divided::<Machine>).with_bugs(
            divided::<Seeded>,
            &[("divides_by_audience_alone", ACROSS_TOPICS), ("serves_each_subscription", IN_ORDER)],
        ),
        Suite::new("topics-order-paused-3", paused_about, paused::<Machine>)
            .with_bugs(paused::<Seeded>, &[("runs_ahead_of_any_pause", ACROSS_TOPICS)]),
    ]
}

fn divided<X: Protocol<ModelPeer>>() -> World<X> {
    let topics = ["a", "b", "a"].map(|topic| topic.parse().expect("it is valid"));
    let later = vec![Step::PublishBatch(topics.into(), Overflow::Wait)];
    let mut case =
        two_subscribers(settings(), later, &[ACROSS_TOPICS, IN_ORDER, LOSSLESS, PRIVATE]);
    case.setting.first_requests.push((PUBLISHER, Step::Multiplexes(LEAF)));
    case.setting.requests.push((LEAF, subscribe("a")));
    settled(case)
}

/// The slow reader starts with one unread message, and pauses `a` when the second arrives. Node 2
/// has kept up with another topic, so the publisher would normally continue, and queue the paused
/// messages for the slow reader.
fn paused<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.backlog = 200;
    settings.allowance = 1;
    let mut case = two_subscribers(settings, publish(["a", "b"]), &[ACROSS_TOPICS]);
    case.setting.first_requests = vec![
        (SUBSCRIBER, Step::Subscribe { pattern: "a".parse().expect("it is valid"), reads: false }),
        (SUBSCRIBER, subscribe("*")),
        (LEAF, subscribe("c")),
        (PUBLISHER, Step::Learn),
    ];
    for message in publish(["c", "a", "a"]) {
        case = settled(case);
        case.setting.first_requests.push((PUBLISHER, message));
    }
    case
}
