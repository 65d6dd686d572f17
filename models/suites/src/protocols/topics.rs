//! Suites for topics. Node 0 publishes, and node 1 subscribes.
//!
//! The *window* limits how much the publisher may send without an acknowledgement. The *backlog*
//! limits how much a subscription holds unread before it asks the publisher to pause.

mod batches;
mod lagging;
mod meeting;
mod multiplexing;
mod ordering;
mod overtaking;
mod properties;
mod relays;
mod sharing;
mod user;

use std::collections::VecDeque;

use properties::{
    ACCOUNTED, ESTABLISHED, FLUSHED, FORGOTTEN, GOES_ON, IN_ORDER, ISOLATED, LEFT_BEHIND, NOTICED,
    PATIENT, PAUSED, PRIVATE, REPORTED, TRUTHFUL, properties,
};
use rumormill_contract::{Effect, Effects, Event, Protocol, Script, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::world::{Fault, Scheduler, Setting, group};
use rumormill_protocols::protocols::topics::{Overflow, Settings};
use user::Step::{Flap, Flush, Publish, Read, Resubscribe, Subscribe};
use user::{Machine, Report, Step, User};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::scripted::Scripted;

/// The copy of the protocol with seeded bugs.
type Seeded = bugs::topics::Topics<ModelPeer>;

type World<X> = Case<Scripted<X, User>, ()>;

const PUBLISHER: ModelPeer = ModelPeer(0);
const SUBSCRIBER: ModelPeer = ModelPeer(1);

pub(super) fn suites() -> Vec<Suite> {
    let lossy_about = "topics: messages on two topics for one subscription, at any time; one \
                       message between the nodes is lost, and one is duplicated";
    let stalled_about = "topics: two messages for one subscription; messages between the nodes are \
                         lost and delayed without limit, so the subscriber can be stalled";
    let changing_about = "topics: a subscription ends and begins again at any time, among three \
                          messages";
    let late_about = "topics: the publisher starts at any time, and so does a subscription to another \
                      topic; one message is lost";
    let unread_about = "topics: a subscription that holds one message is read late or never, beside \
                        one to another topic; one message between the nodes is lost";
    let crash_about = "topics: the window holds one message, and a node crashes";
    let failed_about = "topics: the publisher takes the subscriber for failed, and for recovered, at any \
                        time among three messages; the window holds one";
    let forgotten_about = "topics: the publisher forgets the subscriber, and meets it again, at any time \
                           among three messages";
    let relearned_about = "topics: the publisher forgets an established subscription, and learns of it \
                           again, at any time among three messages";
    let draining_about = "topics: the window holds one message; messages between the nodes are delayed \
                          without limit, and the transport reports progress in every period";
    let working_about = "topics: a subscription holds one message, and its application reports progress \
                         in every period; in rounds";
    let flush_about = "topics: the publisher flushes at any time among two messages";
    let vanished_about = "topics: the reader of a subscription has vanished, and its replacement \
                          subscribes at any time among two messages";
    let direct = [
        Suite::new("topics-2", lossy_about, lossy::<Machine>).with_bugs(
            lossy::<Seeded>,
            &[
                ("takes_any_later_publication", IN_ORDER),
                ("reports_the_whole_log", IN_ORDER),
                ("waits_for_the_next_publication", ACCOUNTED),
                ("confirms_reported_gaps", TRUTHFUL),
            ],
        ),
        Suite::new("topics-stalled-2", stalled_about, stalled::<Machine>)
            .with_bugs(stalled::<Seeded>, &[("skips_without_counting", IN_ORDER)]),
        Suite::new("topics-changing-2", changing_about, changing::<Machine>)
            .with_bugs(changing::<Seeded>, &[("feeds_later_subscriptions", IN_ORDER)]),
        Suite::new("topics-late-2", late_about, late::<Machine>).with_bugs(
            late::<Seeded>,
            &[
                ("publishes_before_it_has_learned", ESTABLISHED),
                ("is_established_when_sent", ESTABLISHED),
                ("matches_any_prefix", PRIVATE),
            ],
        ),
        Suite::new("topics-unread-2", unread_about, unread::<Machine>).with_bugs(
            unread::<Seeded>,
            &[
                ("pauses_the_whole_link", ISOLATED),
                ("renews_a_pause_for_ever", GOES_ON),
                ("confirms_what_overflows", TRUTHFUL),
            ],
        ),
        Suite::new("topics-crash-2", crash_about, crash::<Machine>)
            .with_bugs(crash::<Seeded>, &[("waits_for_a_silent_subscriber", GOES_ON)]),
        Suite::new("topics-failed-2", failed_about, failed::<Machine>).with_bugs(
            failed::<Seeded>,
            &[
                ("waits_for_a_failed_subscriber", LEFT_BEHIND),
                ("forgets_a_failed_subscriber", IN_ORDER),
            ],
        ),
        Suite::new("topics-forgotten-2", forgotten_about, forgotten::<Machine>).with_bugs(
            forgotten::<Seeded>,
            &[
                ("keeps_a_forgotten_link", FORGOTTEN),
                ("reports_no_gap_of_a_new_link", NOTICED),
                ("numbers_a_new_link_from_zero", NOTICED),
            ],
        ),
        Suite::new("topics-relearned-2", relearned_about, relearned::<Machine>)
            .with_bugs(relearned::<Seeded>, &[("overlooks_that_it_was_forgotten", REPORTED)]),
        Suite::new("topics-draining-2", draining_about, draining::<Machine>)
            .with_bugs(draining::<Seeded>, &[("takes_progress_for_an_answer", PATIENT)]),
        Suite::new("topics-working-2", working_about, working::<Machine>)
            .with_bugs(working::<Seeded>, &[("counts_only_reads", PAUSED)]),
        Suite::new("topics-vanished-2", vanished_about, vanished::<Machine>)
            .with_bugs(vanished::<Seeded>, &[("confirms_for_a_vanished_reader", TRUTHFUL)]),
        Suite::new("topics-flush-2", flush_about, flush::<Machine>)
            .with_bugs(flush::<Seeded>, &[("flushes_in_the_next_period", FLUSHED)]),
    ];
    direct
        .into_iter()
        .chain(batches::suites())
        .chain(meeting::suites())
        .chain(multiplexing::suites())
        .chain(ordering::suites())
        .chain(overtaking::suites())
        .chain(relays::suites())
        .chain(lagging::suites())
        .chain(sharing::suites())
        .collect()
}

fn settings() -> Settings {
    let mut settings = Settings::every(Ticks(1));
    settings.patience = 2;
    settings
}

/// Builds a model. The steps in `first` run at the start, and those in `later` at any time.
fn case<X: Protocol<ModelPeer>>(
    settings: Settings,
    (first, later): (Vec<Step>, Vec<Step>),
    claims: &[&str],
) -> World<X> {
    let user = User { confirms: claims.contains(&TRUTHFUL), ..User::default() };
    let nodes = group(2, &Scripted::new(&Machine::new(settings), user));
    let mut setting = Setting::new(nodes, (), Scheduler::Prompt { in_flight: 1 });
    let assign = |step| match step {
        Subscribe { .. }
        | Step::SubscribeToLatest(_)
        | Resubscribe
        | Read
        | Step::Vanish
        | Step::Doubt
        | Step::Meet { peer: PUBLISHER, .. }
        | Step::Report(Report::Working) => (SUBSCRIBER, step),
        _ => (PUBLISHER, step),
    };
    setting.first_requests =
        first.into_iter().map(assign).chain([(PUBLISHER, Step::Learn)]).collect();
    setting.requests = later.into_iter().map(assign).collect();
    Case { setting, properties: properties(claims) }
}

/// Runs the initial steps to completion in one fixed order, and starts the model from there. With
/// three nodes, the interleavings of these steps would otherwise make up most of the states.
fn settled<X: Protocol<ModelPeer>>(mut case: World<X>) -> World<X> {
    let Setting { nodes, first_requests, .. } = &mut case.setting;
    let starts = (0..nodes.len() as u8).map(|it| (ModelPeer(it), Event::Start));
    let steps = first_requests.drain(..).map(|(at, step)| (at, Event::Request(step)));
    let (mut events, mut timers) = (VecDeque::from_iter(starts.chain(steps)), Vec::new());
    while let Some((from, event)) = events.pop_front().or_else(|| timers.pop()) {
        let mut effects = Effects::new();
        nodes[usize::from(from.0)].handle(event, &mut Script::new(&[]), &mut effects);
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    events.extend(
                        to.iter()
                            .map(|to| (*to, Event::Message { from, message: message.clone() })),
                    );
                }
                Effect::Arm { timer, .. } => timers.push((from, Event::Timer(timer))),
                Effect::Disarm { .. } | Effect::Notify(_) => {}
            }
        }
    }
    case
}

fn subscribe(pattern: &str) -> Step {
    Subscribe { pattern: pattern.parse().expect("it is valid"), reads: true }
}

fn publish<const N: usize>(topics: [&str; N]) -> Vec<Step> {
    topics.map(|topic| Publish(topic.parse().expect("it is valid"))).into()
}

fn pair(topics: [&str; 2], overflow: Overflow) -> Step {
    Step::PublishBatch(topics.map(|topic| topic.parse().expect("it is valid")).into(), overflow)
}

fn lossy<X: Protocol<ModelPeer>>() -> World<X> {
    let steps = (vec![subscribe("*")], publish(["a", "b"]));
    let mut case = case(settings(), steps, &[IN_ORDER, ACCOUNTED, TRUTHFUL]);
    case.setting.faults.loss = Fault::AtMost(1);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

fn stalled<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.patience = 0;
    let mut case =
        case(settings, (vec![subscribe("a")], publish(["a", "a"])), &[IN_ORDER, TRUTHFUL]);
    case.setting.scheduler = Scheduler::Asynchronous { in_flight: 2 };
    case.setting.faults.loss = Fault::Unlimited;
    case
}

fn changing<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [publish(["a", "a", "a"]), vec![Resubscribe]].concat();
    case(settings(), (vec![subscribe("a")], later), &[IN_ORDER])
}

fn late<X: Protocol<ModelPeer>>() -> World<X> {
    let mut case = case(
        settings(),
        (Vec::new(), [publish(["a.b"]), vec![subscribe("a")]].concat()),
        &[ESTABLISHED, PRIVATE],
    );
    case.setting.first_requests.clear();
    case.setting.requests.push((PUBLISHER, Step::Learn));
    case.setting.latecomers = vec![PUBLISHER];
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

fn unread<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.backlog = 1;
    settings.capacity = 1;
    let slow = Subscribe { pattern: "a".parse().expect("it is valid"), reads: false };
    let steps = (vec![slow, subscribe("b")], [publish(["a", "a"]), vec![Read]].concat());
    let mut case = case(settings, steps, &[IN_ORDER, TRUTHFUL, ISOLATED, GOES_ON]);
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

fn vanished<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [publish(["a", "a"]), vec![subscribe("a")]].concat();
    case(settings(), (vec![subscribe("a"), Step::Vanish], later), &[IN_ORDER, TRUTHFUL])
}

fn crash<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.window = 1;
    let mut case = case(settings, (vec![subscribe("a")], publish(["a", "a"])), &[GOES_ON]);
    case.setting.faults.crash = Fault::AtMost(1);
    case
}

/// The steps of an outage: two publications, and two `Flap` steps. The first `Flap` declares the
/// subscriber failed and publishes a third message. The second lets the subscriber recover.
fn outage(forgets: bool) -> Vec<Step> {
    let flap = Flap { forgets, topic: "a".parse().expect("it is valid") };
    [publish(["a", "a"]), vec![flap; 2]].concat()
}

fn failed<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.window = 1;
    let later = outage(false);
    case(settings, (vec![subscribe("a")], later), &[IN_ORDER, ACCOUNTED, LEFT_BEHIND])
}

fn forgotten<X: Protocol<ModelPeer>>() -> World<X> {
    let later = outage(true);
    case(settings(), (vec![subscribe("a")], later), &[FORGOTTEN, NOTICED, TRUTHFUL])
}

fn relearned<X: Protocol<ModelPeer>>() -> World<X> {
    settled(case(settings(), (vec![subscribe("a")], outage(true)), &[REPORTED]))
}

fn draining<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.window = 1;
    settings.patience = 1;
    let first = vec![subscribe("a"), Step::Report(Report::Progress)];
    let mut case = case(settings, (first, publish(["a", "a"])), &[IN_ORDER, PATIENT]);
    case.setting.scheduler = Scheduler::Asynchronous { in_flight: 2 };
    case
}

fn working<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.backlog = 1;
    let slow = Subscribe { pattern: "a".parse().expect("it is valid"), reads: false };
    let first = vec![slow, Step::Report(Report::Working)];
    let mut case = case(settings, (first, publish(["a"])), &[PAUSED]);
    case.setting.scheduler = Scheduler::Rounds;
    case
}

fn flush<X: Protocol<ModelPeer>>() -> World<X> {
    let later = [publish(["a", "a"]), vec![Flush]].concat();
    case(settings(), (vec![subscribe("a")], later), &[IN_ORDER, FLUSHED])
}
