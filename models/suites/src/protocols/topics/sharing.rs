//! Suites for subscribers that share a publisher, or the memory of a node.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::world::Scheduler;
use rumormill_protocols::protocols::topics::{Overflow, Settings};

use super::properties::{AHEAD_OF_ONE, AHEAD_OF_READER, EMPTIED, IN_ORDER, LOSSLESS, PAUSED};
use super::relays::two_subscribers;
use super::user::{Machine, Report, Step};
use super::{SUBSCRIBER, Seeded, World, case, pair, publish, settings, settled, subscribe};
use crate::Suite;

pub(super) fn suites() -> [Suite; 6] {
    let lone_about =
        "topics: one of two topics has a single subscriber; a window holds one message";
    let apart_about = "topics: a slow reader and a prompt one on different nodes; in rounds";
    let together_about = "topics: a slow reader and a prompt one on the same node; in rounds";
    let total_about =
        "topics: one message for a slow reader fills the total of its node; in rounds";
    let beyond_about = "topics: two messages for a slow reader exceed the total of its node";
    let leaving_about =
        "topics: a publisher has to stop while a slow reader has paused it; in rounds";
    [
        Suite::new("topics-lone-3", lone_about, lone::<Machine>)
            .with_bugs(lone::<Seeded>, &[("compares_within_a_topic", AHEAD_OF_ONE)]),
        Suite::new("topics-readers-3", apart_about, apart::<Machine>)
            .with_bugs(apart::<Seeded>, &[("waits_for_a_slow_reader", AHEAD_OF_READER)]),
        Suite::new("topics-readers-2", together_about, together::<Machine>)
            .with_bugs(together::<Seeded>, &[("pauses_its_neighbours", AHEAD_OF_READER)]),
        Suite::new("topics-total-2", total_about, total::<Machine>)
            .with_bugs(total::<Seeded>, &[("pauses_only_at_its_own_limit", PAUSED)]),
        Suite::new("topics-beyond-total-2", beyond_about, beyond::<Machine>)
            .with_bugs(beyond::<Seeded>, &[("drops_at_the_total", LOSSLESS)]),
        Suite::new("topics-leaving-2", leaving_about, leaving::<Machine>)
            .with_bugs(leaving::<Seeded>, &[("leaves_with_a_backlog", EMPTIED)]),
    ]
}

fn with(change: impl FnOnce(&mut Settings)) -> Settings {
    let mut settings = settings();
    change(&mut settings);
    settings
}

/// A subscription whose application reports progress, but takes no message before `Step::Read`.
fn slow_reader() -> Vec<Step> {
    let pattern = "a".parse().expect("it is valid");
    vec![Step::Subscribe { pattern, reads: false }, Step::Report(Report::Working)]
}

/// Runs the model in synchronous rounds. A lagging subscriber then always renews its request to pause
/// the publisher before that request expires.
fn in_rounds<X: Protocol<ModelPeer>>(mut case: World<X>) -> World<X> {
    case.setting.scheduler = Scheduler::Rounds;
    settled(case)
}

fn lone<X: Protocol<ModelPeer>>() -> World<X> {
    let claims = [IN_ORDER, LOSSLESS, AHEAD_OF_ONE];
    settled(two_subscribers(with(|it| it.window = 1), publish(["a", "b"]), &claims))
}

fn apart<X: Protocol<ModelPeer>>() -> World<X> {
    let mut case = two_subscribers(with(|it| it.backlog = 1), publish(["a"]), &[AHEAD_OF_READER]);
    let first = &mut case.setting.first_requests;
    first.retain(|(node, _)| *node != SUBSCRIBER);
    first.extend(slow_reader().into_iter().map(|step| (SUBSCRIBER, step)));
    in_rounds(case)
}

fn together<X: Protocol<ModelPeer>>() -> World<X> {
    let steps = ([slow_reader(), vec![subscribe("a")]].concat(), publish(["a"]));
    in_rounds(case(with(|it| it.backlog = 1), steps, &[IN_ORDER, AHEAD_OF_READER]))
}

fn total<X: Protocol<ModelPeer>>() -> World<X> {
    in_rounds(case(with(|it| it.total = 1), (slow_reader(), publish(["a"])), &[PAUSED]))
}

fn beyond<X: Protocol<ModelPeer>>() -> World<X> {
    let first = [slow_reader(), vec![Step::Relays(SUBSCRIBER)]].concat();
    let later = [publish(["a"; 2]), vec![Step::Read]].concat();
    settled(case(with(|it| it.total = 1), (first, later), &[IN_ORDER, LOSSLESS]))
}

fn leaving<X: Protocol<ModelPeer>>() -> World<X> {
    let later = vec![pair(["a"; 2], Overflow::Wait), Step::Leave];
    let settings = with(|it| (it.backlog, it.window) = (1, 1));
    in_rounds(case(settings, (slow_reader(), later), &[EMPTIED]))
}
