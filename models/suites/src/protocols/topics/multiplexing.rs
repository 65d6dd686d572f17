//! Suites for batches that mix the messages of several topics.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::world::Fault;
use rumormill_protocols::protocols::topics::{Overflow, Settings};

use super::properties::{ACCOUNTED, IN_ORDER, LOSSLESS, PRIVATE, READABLE};
use super::relays::two_subscribers;
use super::user::{Machine, Step};
use super::{
    PUBLISHER, SUBSCRIBER, Seeded, World, outage, pair, publish, settings, settled, subscribe,
};
use crate::Suite;

pub(super) fn suites() -> [Suite; 5] {
    let split_about = "topics: a batch of two topics and a message, for two subscriptions that differ; \
                       one message between the nodes is lost";
    let private_about = "topics: batches of two topics for two members; one subscribes to only one \
                         topic, and the other reads only one in a batch";
    let failed_about = "topics: a batch of two topics; at any time, the publisher takes the subscriber \
                        for failed, and for recovered; one message between the nodes is lost";
    let paused_about = "topics: batches of two topics, of which one is paused";
    let dropping_about = "topics: three batches of two topics that do not wait; the window, the allowance \
                          and the subscription hold one each";
    [
        Suite::new("topics-mixed-2", split_about, split::<Machine>)
            .with_bugs(split::<Seeded>, &[("delivers_a_batch_by_its_first_topic", IN_ORDER)]),
        Suite::new("topics-mixed-3", private_about, private::<Machine>).with_bugs(
            private::<Seeded>,
            &[
                ("sends_a_batch_by_its_first_topic", PRIVATE),
                ("mixes_topics_for_any_relay", READABLE),
            ],
        ),
        Suite::new("topics-mixed-failed-2", failed_about, failed::<Machine>)
            .with_bugs(failed::<Seeded>, &[("reports_a_batch_by_its_first_topic", IN_ORDER)]),
        Suite::new("topics-mixed-paused-2", paused_about, paused::<Machine>)
            .with_bugs(paused::<Seeded>, &[("parks_a_whole_batch", IN_ORDER)]),
        Suite::new("topics-mixed-dropping-2", dropping_about, dropping::<Machine>)
            .with_bugs(dropping::<Seeded>, &[("gives_a_batch_one_gap", IN_ORDER)]),
    ]
}

fn case<X: Protocol<ModelPeer>>(
    settings: Settings,
    (mut first, later): (Vec<Step>, Vec<Step>),
    claims: &[&str],
) -> World<X> {
    first.extend([Step::Relays(SUBSCRIBER), Step::Multiplexes(SUBSCRIBER)]);
    settled(super::case(settings, (first, later), claims))
}

fn unread(pattern: &str) -> Step {
    Step::Subscribe { pattern: pattern.parse().expect("it is valid"), reads: false }
}

fn split<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [publish(["b"]), vec![pair(["a", "b"], Overflow::Wait)]].concat();
    let mut case =
        case(settings(), (vec![subscribe("b"), subscribe("*")], later), &[IN_ORDER, LOSSLESS]);
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

fn private<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [["a", "b"], ["b", "c"]].map(|topics| pair(topics, Overflow::Wait));
    let mut case = two_subscribers(settings(), later.into(), &[IN_ORDER, PRIVATE, READABLE]);
    case.setting.first_requests.push((PUBLISHER, Step::Multiplexes(SUBSCRIBER)));
    settled(case)
}

fn failed<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [&outage(false)[2..], &[pair(["b", "a"], Overflow::Wait)]].concat();
    let mut case = case(settings(), (vec![subscribe("*")], later), &[IN_ORDER, ACCOUNTED]);
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

/// The unread subscription to `a` is full after two messages, which pauses that topic.
fn paused<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.backlog = 200;
    let pairs = [["a", "a"], ["b", "a"]].map(|topics| pair(topics, Overflow::Wait));
    let later = [&pairs[..], &publish(["b"]), &[Step::Read]].concat();
    case(settings, (vec![unread("a"), subscribe("b")], later), &[IN_ORDER, LOSSLESS])
}

fn dropping<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.window = 1;
    settings.allowance = 1;
    settings.backlog = 1;
    settings.capacity = 1;
    let later = [vec![pair(["a", "b"], Overflow::Drop); 3], vec![Step::Read]].concat();
    case(settings, (vec![unread("*")], later), &[IN_ORDER, ACCOUNTED])
}
