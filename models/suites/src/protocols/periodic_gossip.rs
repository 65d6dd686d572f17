//! Model-checking suites for periodic gossip: push, pull and push-pull. A rumor is *hot* at a node
//! for as long as the node keeps spreading it.

use std::num::NonZeroU16;

use bytes::Bytes;
use rumormill_contract::Bias;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind;
use rumormill_engine::world::{Fault, Faults, Scheduler, Setting, Witness, group};
use rumormill_protocols::protocols::periodic_gossip::{Mode, PeriodicGossip as Machine, Settings};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::properties::{
    ALL_DELIVER, AT_MOST_ONCE, BOUNDED, COOLS, ONE_NEVER, ONLY_BROADCAST, all_deliver,
    at_most_once, bounded, cools, one_never_delivers, only_broadcast,
};
use crate::framework::spreaders::{PeriodicGossip, pushing};

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::periodic_gossip::PeriodicGossip<ModelPeer>;

pub(crate) fn suites() -> Vec<Suite> {
    let mut suites = Vec::new();
    for nodes in [3, 4] {
        suites.push(covering_suite(nodes));
        suites.push(lossy_suite(nodes));
        suites.push(finite_suite(nodes));
        suites.push(pulling_suite(nodes));
    }
    suites.push(demo_suite());
    suites.push(numbered_suite());
    suites.push(crowded_suite());
    suites.push(exchanging_suite());
    suites.push(random_loss_suite());
    for (name, mode) in [("push", Mode::Push), ("pull", Mode::Pull), ("push-pull", Mode::PushPull)]
    {
        suites.push(lockstep_suite(name, mode));
    }
    suites
}

fn covering_suite(nodes: u8) -> Suite {
    let about = "push gossip to all others in every round, nothing is lost";
    Suite::new(format!("push-{nodes}"), about, move || covering::<Machine<_>>(nodes))
        .cross_checking_liveness()
        .with_bugs(
            move || covering::<Seeded>(nodes),
            &[
                ("gossips_to_one", ALL_DELIVER),
                ("starts_what_it_hears", ONLY_BROADCAST),
                ("delivers_every_copy", AT_MOST_ONCE),
                ("buffers_every_copy", BOUNDED),
            ],
        )
}

fn lossy_suite(nodes: u8) -> Suite {
    let about =
        "push gossip that stays hot for ever, in any order; any message can be lost or duplicated";
    Suite::new(format!("push-lossy-{nodes}"), about, move || lossy::<Machine<_>>(nodes)).with_bugs(
        move || lossy::<Seeded>(nodes),
        &[("gossips_once", ALL_DELIVER), ("delivers_every_copy", AT_MOST_ONCE)],
    )
}

/// The protocol that `rumormill demo` runs on sockets, with the same mode and fanout, in a cluster
/// small enough to explore.
fn demo_suite() -> Suite {
    let about = "push gossip to two peers that stays hot for ever, in any order; any message can \
                 be lost or duplicated";
    let fanout = 2;
    Suite::new("demo-4", about, move || lossy_to::<Machine<_>>(4, fanout)).with_bugs(
        move || lossy_to::<Seeded>(4, fanout),
        &[
            ("starts_what_it_hears", ONLY_BROADCAST),
            ("delivers_every_copy", AT_MOST_ONCE),
            ("gossips_once", ALL_DELIVER),
        ],
    )
}

fn finite_suite(nodes: u8) -> Suite {
    let about = "push gossip to one peer, hot for two periods: a node can miss the rumor although \
                 nothing is lost";
    Suite::new(format!("push-finite-{nodes}"), about, move || finite::<Machine<_>>(nodes))
        .with_bugs(
            move || finite::<Seeded>(nodes),
            &[("stays_hot_for_ever", ONE_NEVER), ("stays_hot_once_more", COOLS)],
        )
}

fn pulling_suite(nodes: u8) -> Suite {
    let about = "pull gossip from all others in every round, nothing is lost";
    let suite = Suite::new(format!("pull-{nodes}"), about, move || {
        covering_in::<Machine<_>>(nodes, Mode::Pull)
    })
    .with_bugs(
        move || covering_in::<Seeded>(nodes, Mode::Pull),
        &[("answers_nobody", ALL_DELIVER)],
    );
    // Cross-checking liveness with stateright can square the number of states, which is too
    // expensive with four nodes.
    if nodes == 3 { suite.cross_checking_liveness() } else { suite }
}

fn exchanging_suite() -> Suite {
    let about = "push-pull gossip with one peer in every round; up to two messages are lost, and \
                 one node crashes";
    Suite::new("push-pull-3", about, exchanging::<Machine<_>>)
        .with_bugs(exchanging::<Seeded>, &[("delivers_every_copy", AT_MOST_ONCE)])
}

fn numbered_suite() -> Suite {
    let about = "push gossip of two rumors from one node to all others in every round, nothing is \
                 lost";
    Suite::new("push-numbered-3", about, numbered::<Machine<_>>)
        .with_bugs(numbered::<Seeded>, &[("publishes_without_numbers", ALL_DELIVER)])
}

fn crowded_suite() -> Suite {
    let about = "push gossip of two rumors, with a buffer for one";
    Suite::new("push-crowded-3", about, crowded::<Machine<_>>)
        .with_bugs(crowded::<Seeded>, &[("keeps_one_too_many", BOUNDED)])
}

fn random_loss_suite() -> Suite {
    let about = "push gossip to one peer; each message is lost with probability 1/10";
    Suite::new("push-chance-3", about, random_loss::<Machine<_>>)
        .with_bugs(random_loss::<Seeded>, &[("gossips_once", ALL_DELIVER)])
}

fn lockstep_suite(name: &str, mode: Mode) -> Suite {
    let about = format!("{name} gossip to one peer, all nodes in lockstep: a Markov chain");
    Suite::new(format!("lockstep-{name}-4"), about, move || lockstep::<Machine<_>>(mode))
        .with_bugs(move || lockstep::<Seeded>(mode), &[("gossips_once", ALL_DELIVER)])
}

pub(super) fn payload() -> Bytes {
    Bytes::from_static(b"a")
}

fn covering<X: PeriodicGossip>(nodes: u8) -> Case<X, Witness> {
    let mut case = covering_in(nodes, Mode::Push);
    case.setting.stop = None;
    case
}

fn covering_in<X: PeriodicGossip>(nodes: u8, mode: Mode) -> Case<X, Witness> {
    let settings = Settings { mode, fanout: nodes - 1, ..pushing() };
    let asked = vec![(ModelPeer(0), payload())];
    let mut setting = setting(nodes, &settings, Scheduler::Rounds);
    setting.stop = Some(Box::new(|at| crate::framework::properties::all_delivered(1, at)));
    Case {
        setting,
        properties: vec![
            only_broadcast(asked),
            at_most_once(),
            all_deliver(PropertyKind::Surely, 1),
            bounded(2),
        ],
    }
}

/// A model with arbitrary reordering and loss, in which delivery is never guaranteed but always
/// remains possible.
fn lossy<X: PeriodicGossip>(nodes: u8) -> Case<X, Witness> {
    lossy_to(nodes, 1)
}

fn lossy_to<X: PeriodicGossip>(nodes: u8, fanout: u8) -> Case<X, Witness> {
    let in_flight = 4;
    let settings = Settings { fanout, ..pushing() };
    let mut setting = setting(nodes, &settings, Scheduler::Asynchronous { in_flight });
    setting.faults.loss = Fault::Unlimited;
    setting.faults.duplication = Fault::Unlimited;
    let asked = vec![(ModelPeer(0), payload())];
    let properties = vec![
        only_broadcast(asked),
        at_most_once(),
        all_deliver(PropertyKind::PossibleFromEverywhere, 1),
        bounded(2),
    ];
    Case { setting, properties }
}

fn finite<X: PeriodicGossip>(nodes: u8) -> Case<X, Witness> {
    let settings = Settings { hot: NonZeroU16::new(2).into(), ..pushing() };
    let mut setting = setting(nodes, &settings, Scheduler::Rounds);
    setting.application.counts_sends = true;
    setting.stop = Some(Box::new(|at| at.locals().any(|local| local.application.sends > 3)));
    let properties = vec![one_never_delivers(), at_most_once(), cools(2), bounded(2)];
    Case { setting, properties }
}

fn exchanging<X: PeriodicGossip>() -> Case<X, Witness> {
    let settings = Settings { mode: Mode::PushPull, ..pushing() };
    let mut setting = setting(3, &settings, Scheduler::Rounds);
    setting.faults =
        Faults { loss: Fault::AtMost(2), crash: Fault::AtMost(1), ..Faults::default() };
    let asked = vec![(ModelPeer(0), payload())];
    let properties = vec![only_broadcast(asked), at_most_once(), bounded(2)];
    Case { setting, properties }
}

fn numbered<X: PeriodicGossip>() -> Case<X, Witness> {
    let settings = Settings { fanout: 2, ..pushing() };
    let mut setting = setting(3, &settings, Scheduler::Rounds);
    let second = (ModelPeer(0), Bytes::from_static(b"b"));
    setting.first_requests.push((second.0, X::start(second.1.clone())));
    let asked = vec![(ModelPeer(0), payload()), second];
    let properties = vec![
        only_broadcast(asked),
        at_most_once(),
        all_deliver(PropertyKind::Surely, 2),
        bounded(2),
    ];
    Case { setting, properties }
}

fn crowded<X: PeriodicGossip>() -> Case<X, Witness> {
    let settings = Settings { buffer: 1, ..pushing() };
    let mut setting = setting(3, &settings, Scheduler::Rounds);
    let second = (ModelPeer(1), Bytes::from_static(b"b"));
    setting.requests.push((second.0, X::start(second.1.clone())));
    let asked = vec![(ModelPeer(0), payload()), second];
    let properties = vec![only_broadcast(asked), at_most_once(), bounded(1)];
    Case { setting, properties }
}

fn random_loss<X: PeriodicGossip>() -> Case<X, Witness> {
    let mut setting = setting(3, &pushing(), Scheduler::Rounds);
    setting.faults.loss = Bias::new(1, 10).map_or(Fault::Never, Fault::Chance);
    setting.stop = Some(Box::new(|at| crate::framework::properties::all_delivered(1, at)));
    let properties = vec![at_most_once(), all_deliver(PropertyKind::AlmostSurely, 1)];
    Case { setting, properties }
}

fn lockstep<X: PeriodicGossip>(mode: Mode) -> Case<X, Witness> {
    let settings = Settings { mode, ..pushing() };
    let mut setting = setting(4, &settings, Scheduler::Lockstep);
    setting.stop = Some(Box::new(|at| crate::framework::properties::all_delivered(1, at)));
    let properties = vec![at_most_once(), all_deliver(PropertyKind::AlmostSurely, 1)];
    Case { setting, properties }
}

/// Node 0 publishes a rumor at the start.
pub(super) fn setting<X: PeriodicGossip>(
    nodes: u8,
    settings: &Settings,
    scheduler: Scheduler,
) -> Setting<X, Witness> {
    let nodes = group(nodes, &X::with(settings.clone()));
    Setting {
        first_requests: vec![(ModelPeer(0), X::start(payload()))],
        anonymous_senders: settings.mode == Mode::Push && !settings.hot.has_feedback(),
        ..Setting::new(nodes, Witness::default(), scheduler)
    }
}
