//! Model-checking suites for rumor mongering: periodic gossip in which a node eventually stops
//! spreading a rumor.
//!
//! With *feedback*, a node stops after `k` periods in a row in which its partners already knew the
//! rumor. A *blind* node ignores what its partners knew. With a *coin* instead of a counter, a node
//! stops with probability `1/k` each time.

use std::num::NonZeroU16;

use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind;
use rumormill_engine::world::{Fault, Scheduler, Witness};
use rumormill_protocols::protocols::periodic_gossip::{
    Interest, Mode, Mongering, PeriodicGossip as Machine, Removal, Response, Settings,
};

use super::periodic_gossip::{payload, setting};
use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::properties::{
    AT_MOST_ONCE, COOLS, FORGIVES, ONCE_A_PERIOD, ONE_NEVER, ONLY_BROADCAST, RESTS, TOGETHER,
    at_most_once, bounded, cools, forgives, once_a_period, one_never_delivers, only_broadcast,
    rests, together,
};
use crate::framework::spreaders::{PeriodicGossip, pushing};

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::periodic_gossip::PeriodicGossip<ModelPeer>;

pub(super) fn suites() -> Vec<Suite> {
    let mut suites = Vec::new();
    for nodes in [3, 4] {
        suites.push(pushing_suite(nodes));
        suites.push(tossing_suite(nodes));
    }
    suites.push(blind_suite());
    suites.push(pulling_suite());
    suites.push(exchanging_suite());
    suites.push(lossy_suite());
    suites.push(forgiving_suite());
    suites.push(together_suite());
    suites.push(crowded_pull_suite());
    suites
}

fn pushing_suite(nodes: u8) -> Suite {
    let about = "rumors are pushed to one peer until the feedback says that a push was useless; a \
                 node can miss the rumor although nothing is lost";
    let name = format!("mongering-push-{nodes}");
    Suite::new(name, about, move || feedback::<Machine<_>>(nodes, Mode::Push)).with_bugs(
        move || feedback::<Seeded>(nodes, Mode::Push),
        &[
            ("gives_no_feedback", RESTS),
            ("gives_no_feedback", ONE_NEVER),
            ("delivers_every_copy", AT_MOST_ONCE),
            ("starts_what_it_hears", ONLY_BROADCAST),
        ],
    )
}

fn tossing_suite(nodes: u8) -> Suite {
    let about = "rumors are pushed to one peer until a coin toss stops it; there is no feedback";
    let name = format!("mongering-coin-{nodes}");
    Suite::new(name, about, move || tossing::<Machine<_>>(nodes)).with_bugs(
        move || tossing::<Seeded>(nodes),
        &[("waits_for_an_answer", RESTS), ("waits_for_an_answer", ONE_NEVER)],
    )
}

fn blind_suite() -> Suite {
    let about =
        "rumors are pushed to one peer in two periods, without feedback; any message can be lost";
    Suite::new("mongering-blind-4", about, blind::<Machine<_>>)
        .with_bugs(blind::<Seeded>, &[("waits_for_an_answer", RESTS), ("mongers_once_more", COOLS)])
}

fn pulling_suite() -> Suite {
    let about = "every node asks one peer for rumors in every period; the peer stops once the \
                 feedback says that its answer was useless";
    Suite::new("mongering-pull-3", about, || feedback::<Machine<_>>(3, Mode::Pull)).with_bugs(
        || feedback::<Seeded>(3, Mode::Pull),
        &[("gives_no_feedback", RESTS), ("gives_no_feedback", ONE_NEVER)],
    )
}

fn exchanging_suite() -> Suite {
    let about =
        "rumors are exchanged with one peer until the feedback says that an exchange was useless";
    Suite::new("mongering-push-pull-3", about, || feedback::<Machine<_>>(3, Mode::PushPull))
        .with_bugs(
            || feedback::<Seeded>(3, Mode::PushPull),
            &[("gives_no_feedback", RESTS), ("delivers_every_copy", AT_MOST_ONCE)],
        )
}

fn lossy_suite() -> Suite {
    let about = "rumors are pushed to one peer until the feedback says that a push was useless, in \
                 any order; rumors and feedback can be lost, late and duplicated";
    Suite::new("mongering-lossy-3", about, lossy::<Machine<_>>).with_bugs(
        lossy::<Seeded>,
        &[("gives_no_feedback", RESTS), ("delivers_every_copy", AT_MOST_ONCE)],
    )
}

fn forgiving_suite() -> Suite {
    let about =
        "pushes to one peer, all nodes in lockstep, until two periods in a row were useless";
    Suite::new("mongering-forgiving-3", about, || at_once::<Machine<_>>(2))
        .with_bugs(|| at_once::<Seeded>(2), &[("never_forgives", FORGIVES)])
}

fn together_suite() -> Suite {
    let about = "pushes to one peer, all nodes in lockstep, until one period was useless";
    Suite::new("mongering-together-3", about, || at_once::<Machine<_>>(1))
        .with_bugs(|| at_once::<Seeded>(1), &[("judges_at_once", TOGETHER)])
}

fn crowded_pull_suite() -> Suite {
    let about = "every node asks all others for rumors, in lockstep, until three periods in a row \
                 were useless";
    Suite::new("mongering-asked-4", about, asked_by_all::<Machine<_>>)
        .cross_checking_liveness()
        .with_bugs(
            asked_by_all::<Seeded>,
            &[("counts_answers", ONCE_A_PERIOD), ("gives_no_feedback", RESTS)],
        )
}

fn mongering(k: u16, response: Response, removal: Removal) -> Settings {
    let k = NonZeroU16::new(k).expect("the suites use k > 0");
    let hot = Interest::Mongering(Mongering { k, response, removal });
    Settings { hot, ..pushing() }
}

fn counting(k: u16) -> Settings {
    mongering(k, Response::Feedback, Removal::Counter)
}

fn feedback<X: PeriodicGossip>(nodes: u8, mode: Mode) -> Case<X, Witness> {
    let setting = setting(nodes, &Settings { mode, ..counting(1) }, Scheduler::Rounds);
    let kind = match mode {
        Mode::Push => PropertyKind::Surely,
        Mode::PushPull => PropertyKind::AlmostSurely,
        // Stopping is possible but not certain: feedback for a pull at the very end of a period may
        // arrive too late.
        Mode::Pull => PropertyKind::PossibleFromEverywhere,
    };
    let asked = vec![(ModelPeer(0), payload())];
    let mut properties = vec![only_broadcast(asked), at_most_once(), rests(kind), bounded(2)];
    if mode != Mode::PushPull {
        properties.push(one_never_delivers());
    }
    Case { setting, properties }
}

fn tossing<X: PeriodicGossip>(nodes: u8) -> Case<X, Witness> {
    let settings = mongering(2, Response::Blind, Removal::Coin);
    let setting = setting(nodes, &settings, Scheduler::Rounds);
    let properties = vec![at_most_once(), rests(PropertyKind::AlmostSurely), one_never_delivers()];
    Case { setting, properties }
}

fn blind<X: PeriodicGossip>() -> Case<X, Witness> {
    let settings = mongering(2, Response::Blind, Removal::Counter);
    let mut setting = setting(4, &settings, Scheduler::Rounds);
    setting.faults.loss = Fault::Unlimited;
    setting.application.counts_sends = true;
    setting.stop = Some(Box::new(|at| at.locals().any(|local| local.application.sends > 3)));
    Case { setting, properties: vec![rests(PropertyKind::Surely), cools(2), at_most_once()] }
}

fn lossy<X: PeriodicGossip>() -> Case<X, Witness> {
    let mut setting = setting(3, &counting(1), Scheduler::Asynchronous { in_flight: 2 });
    setting.faults.loss = Fault::Unlimited;
    setting.faults.duplication = Fault::Unlimited;
    let asked = vec![(ModelPeer(0), payload())];
    let rests = rests(PropertyKind::PossibleFromEverywhere);
    Case { setting, properties: vec![only_broadcast(asked), at_most_once(), rests, bounded(2)] }
}

/// A model in which all three nodes push in lockstep. `forgives` needs the maximum number of
/// periods in which a node informs a new peer. That number is 2, since there are only two other
/// nodes.
fn at_once<X: PeriodicGossip>(k: u8) -> Case<X, Witness> {
    let mut setting = setting(3, &counting(k.into()), Scheduler::Lockstep);
    setting.application.counts_periods = true;
    setting.stop = Some(Box::new(|at| at.locals().any(|local| local.application.periods > 9)));
    let claim = if k == 1 { together() } else { forgives(2, k) };
    Case { setting, properties: vec![claim, at_most_once()] }
}

fn asked_by_all<X: PeriodicGossip>() -> Case<X, Witness> {
    let k = 3;
    let settings = Settings { mode: Mode::Pull, fanout: 3, ..counting(k) };
    let mut setting = setting(4, &settings, Scheduler::Lockstep);
    setting.application.counts_periods = true;
    setting.stop = Some(Box::new(|at| at.locals().any(|local| local.application.periods > 9)));
    Case {
        setting,
        properties: vec![once_a_period(k as u8), rests(PropertyKind::Surely), at_most_once()],
    }
}
