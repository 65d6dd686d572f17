//! Suites for subscribers that fall behind. A publisher may run ahead of a subscriber by a limited
//! amount, the *allowance*. Beyond that it must wait, unless it chooses to drop messages or the
//! subscription keeps only the latest ones.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::world::Fault;
use rumormill_protocols::protocols::topics::Settings;

use super::properties::{
    ACCOUNTED, AHEAD, BOUNDED, IN_ORDER, LOSSLESS, PATIENT, SERVED, TRUTHFUL, UNHELD,
};
use super::relays::two_subscribers;
use super::user::{Machine, Step};
use super::{SUBSCRIBER, Seeded, World, case, outage, publish, settings, settled, subscribe};
use crate::Suite;

pub(super) fn suites() -> [Suite; 7] {
    let lagging_about =
        "topics: three messages for two subscribers; a window and an allowance hold one each";
    let failed_about =
        "topics: the publisher takes a subscriber with a backlog for failed, and for recovered";
    let dropping_about = "topics: four messages that do not wait; the window and the allowance hold one \
                          each, and one message between the nodes is lost";
    let paused_about =
        "topics: three messages that do not wait, for a subscription that asks for a pause";
    let latest_about = "topics: three messages for a subscription that keeps the latest, and is read late or never";
    let widened_about = "topics: a window of one message grows to two and shrinks, at any time among \
                         three messages";
    let window_about = "topics: the subscriber has announced a window of one message";
    [
        Suite::new("topics-lagging-3", lagging_about, lagging::<Machine>).with_bugs(
            lagging::<Seeded>,
            &[
                ("waits_for_the_slowest", AHEAD),
                ("runs_ahead_without_limit", BOUNDED),
                ("defers_with_its_own_version", SERVED),
            ],
        ),
        Suite::new("topics-lagging-failed-2", failed_about, failed::<Machine>)
            .with_bugs(failed::<Seeded>, &[("discards_a_backlog", ACCOUNTED)]),
        Suite::new("topics-dropping-2", dropping_about, dropping::<Machine>).with_bugs(
            dropping::<Seeded>,
            &[("drops_without_a_gap", IN_ORDER), ("waits_instead_of_dropping", UNHELD)],
        ),
        Suite::new("topics-paused-2", paused_about, paused::<Machine>)
            .with_bugs(paused::<Seeded>, &[("unparks_in_the_next_period", IN_ORDER)]),
        Suite::new("topics-latest-2", latest_about, latest::<Machine>)
            .with_bugs(latest::<Seeded>, &[("reports_the_oldest_last", IN_ORDER)]),
        Suite::new("topics-widened-2", widened_about, widened::<Machine>)
            .with_bugs(widened::<Seeded>, &[("adds_up_extensions", BOUNDED)]),
        Suite::new("topics-window-2", window_about, window::<Machine>)
            .with_bugs(window::<Seeded>, &[("ignores_an_announced_window", PATIENT)]),
    ]
}

fn tight() -> Settings {
    let mut settings = settings();
    settings.window = 1;
    settings.allowance = 1;
    settings
}

fn publish_or_drop(count: usize) -> Vec<Step> {
    vec![Step::PublishOrDrop("a".parse().expect("it is valid")); count]
}

fn lagging<X: Protocol<ModelPeer>>() -> World<X> {
    let claims = [IN_ORDER, LOSSLESS, SERVED, AHEAD, BOUNDED];
    settled(two_subscribers(tight(), publish(["a"; 3]), &claims))
}

fn failed<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [&publish_or_drop(2), &outage(false)[2..]].concat();
    case(tight(), (vec![subscribe("a")], later), &[IN_ORDER, ACCOUNTED, TRUTHFUL])
}

fn dropping<X: Protocol<ModelPeer>>() -> World<X> {
    let steps = (vec![subscribe("a"), Step::Relays(SUBSCRIBER)], publish_or_drop(4));
    let mut case = case(tight(), steps, &[IN_ORDER, ACCOUNTED, TRUTHFUL, UNHELD]);
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

fn paused<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.backlog = 1;
    settings.window = 1;
    case(settings, (vec![subscribe("a")], publish_or_drop(3)), &[IN_ORDER, ACCOUNTED, UNHELD])
}

fn latest<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.backlog = 1;
    let first = vec![Step::SubscribeToLatest("a".parse().expect("it is valid"))];
    let later = [publish(["a"; 3]), vec![Step::Read]].concat();
    case(settings, (first, later), &[IN_ORDER, ACCOUNTED])
}

fn window<X: Protocol<ModelPeer>>() -> World<X> {
    case(settings(), (vec![subscribe("a"), Step::Window], publish(["a"; 2])), &[IN_ORDER, PATIENT])
}

fn widened<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = tight();
    settings.allowance = 0;
    // A message counts as 130 bytes.
    let later = [publish(["a"; 3]), [130, 130, 0].map(Step::Widen).into()].concat();
    settled(case(settings, (vec![subscribe("a")], later), &[IN_ORDER, ACCOUNTED, BOUNDED]))
}
