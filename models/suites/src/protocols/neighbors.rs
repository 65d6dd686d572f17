//! Model-checking suites for neighbour management, in which a node pings the peers in its *view*
//! (list of neighbours), and replaces the silent ones.
//!
//! The protocol is checked alone, and together with the random walks that find the replacements.

use std::num::NonZeroU16;

use rumormill_contract::{Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Local, Scheduler, Setting, later_life};
use rumormill_protocols::protocols::neighbor_management::{
    Message, NeighborManagement, Request, Settings,
};
use rumormill_protocols::protocols::random_walk::{self, RandomWalk};
use rumormill_protocols::stacks::neighbors::Neighbors;

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::{
    all_full, contains_exactly, is_within_bounds, none_dead, with_views,
};

type Alone = NeighborManagement<ModelPeer>;
type Walking = Neighbors<ModelPeer>;
type Claim<X> = Property<X, ()>;

const STAYS: &str = "no live neighbour is removed";
const MIRRORS: &str = "the list of neighbours is the view, and all lists are bounded";
const RESTORED: &str = "no view contains a failed node, and every view is full again";
const RECOVERS: &str = "every view is full of live nodes";
const REPLACED: &str = "a leaving node is replaced in every view that contained it";
const JOINED: &str = "the newcomer can find a neighbour";
const NO_MORE: &str = "no node has more neighbours than its target degree";

pub(super) fn suites() -> Vec<Suite> {
    vec![
        timed_suite(),
        leaving_suite(),
        joining_suite(),
        adversary_suite(),
        failed_suite(),
        crash_suite(),
    ]
}

fn timed_suite() -> Suite {
    let about = "neighbour management in a ring, with deadlines: a reply arrives within a period, \
                 and nothing is lost";
    Suite::new("neighbors-timed-3", about, timed::<Alone>).with_bugs(
        timed::<bugs::neighbor_management::NeighborManagement<_>>,
        &[("hears_no_answer", STAYS), ("lists_each_answer", MIRRORS)],
    )
}

fn leaving_suite() -> Suite {
    let about = "neighbour management in rounds: one of three nodes leaves at any time";
    Suite::new("neighbors-leave-3", about, leaving::<Alone>).with_bugs(
        leaving::<bugs::neighbor_management::NeighborManagement<_>>,
        &[("leaves_no_heir", REPLACED), ("welcomes_everybody", NO_MORE)],
    )
}

fn joining_suite() -> Suite {
    let about = "neighbour management in any order; one of three nodes joins through another, \
                 which may crash and restart; messages are lost and duplicated";
    Suite::new("neighbors-join-3", about, joining::<Alone>).with_bugs(
        joining::<bugs::neighbor_management::NeighborManagement<_>>,
        &[("begins_once", JOINED), ("remembers_the_gone", MIRRORS)],
    )
}

fn adversary_suite() -> Suite {
    let about =
        "neighbour management between two nodes; an adversary sends forged messages at any time";
    Suite::new("neighbors-adversary-2", about, adversary::<Alone>).with_external_peers().with_bugs(
        adversary::<bugs::neighbor_management::NeighborManagement<_>>,
        &[("remembers_the_gone", MIRRORS)],
    )
}

fn failed_suite() -> Suite {
    let about =
        "neighbour management over random walks in rounds: each of three nodes knows a failed peer";
    Suite::new("neighbors-failed-3", about, failed::<Walking>).with_external_peers().with_bugs(
        failed::<bugs::neighbors::Neighbors<_>>,
        &[("stands_on_a_silent_search", RESTORED)],
    )
}

fn crash_suite() -> Suite {
    let about = "neighbour management over random walks in rounds: one of four nodes crashes";
    Suite::new("neighbors-crash-4", about, crash::<Walking>)
        .with_bugs(
            crash::<bugs::neighbors::Neighbors<_>>,
            &[("stands_on_a_silent_search", RECOVERS)],
        )
        .only_when_named()
}

fn simple() -> Settings {
    Settings {
        period: Ticks(1),
        patience: 1,
        degree: 1,
        searches: 0,
        watchers: 0,
        acquaintances: 0,
    }
}

fn alone(settings: &Settings, contacts: Vec<ModelPeer>) -> Alone {
    Alone::new(settings.clone(), contacts)
}

/// A timed model. A ping and its answer take at most one tick each, and a period lasts three ticks.
/// The nodes form a directed ring, so no two nodes ping each other.
fn timed<X: Protocol<ModelPeer>>() -> Case<X, ()> {
    let settings = Settings { period: Ticks(3), ..simple() };
    let nodes = with_views(&[&[1], &[2], &[0]], 1, &alone(&settings, vec![]));
    let setting =
        Setting { unordered: true, ..Setting::new(nodes, (), Scheduler::Timed { delay: 1 }) };
    let stays = Claim::new(STAYS, PropertyKind::Always, all_full);
    Case { setting, properties: vec![stays, mirrors()] }
}

/// A model in which node 0 leaves. Each view has room for two neighbours, but a node must keep only
/// one.
fn leaving<X: Protocol<ModelPeer>>() -> Case<X, ()> {
    let settings = Settings { watchers: 2, ..simple() };
    let nodes = with_views(&[&[1], &[2], &[0]], 2, &alone(&settings, vec![]));
    let mut setting = Setting::new(nodes, (), Scheduler::Rounds);
    setting.unordered = true;
    let candidate = Request::Candidate(ModelPeer(0));
    setting.requests = vec![
        (ModelPeer(0), recast(&Request::<ModelPeer>::Leave)),
        (ModelPeer(1), recast(&candidate)),
    ];
    let no_more = Claim::new(NO_MORE, PropertyKind::Always, |at| {
        at.locals().all(|local| local.node.neighborhood.peers().len() <= 1)
    });
    let replaced = Claim::new(REPLACED, PropertyKind::Sometimes, |at| {
        at.all_asked(2)
            && at.locals().skip(1).all(|local| {
                let view = &local.node.neighborhood;
                view.peers().len() == 1 && !view.contains(&ModelPeer(0))
            })
    });
    Case { setting, properties: vec![no_more, mirrors(), replaced] }
}

/// Node 2 starts late and knows only node 0, which may crash and restart.
fn joining<X: Protocol<ModelPeer>>() -> Case<X, ()> {
    let contacts = vec![ModelPeer(0)];
    let nodes = with_views(&[&[1], &[0], &[]], 1, &alone(&simple(), contacts));
    let later_lives = later_life(&nodes[0]).into_iter().collect();
    let mut setting = Setting::new(nodes, (), Scheduler::Asynchronous { in_flight: 2 });
    setting.unordered = true;
    setting.latecomers = vec![ModelPeer(2)];
    setting.later_lives = later_lives;
    setting.restarts = 1;
    setting.faults.crash = Fault::AtMost(1);
    setting.faults.loss = Fault::AtMost(2);
    setting.faults.duplication = Fault::AtMost(1);
    let joined = Claim::new(JOINED, PropertyKind::PossibleFromEverywhere, |at| {
        at.locals().last().is_some_and(|newcomer| {
            let has_crashed = newcomer.started && !newcomer.alive;
            has_crashed || !newcomer.node.neighborhood.peers().is_empty()
        })
    });
    Case { setting, properties: vec![mirrors(), joined] }
}

fn adversary<X: Protocol<ModelPeer>>() -> Case<X, ()> {
    let settings = Settings { watchers: 1, ..simple() };
    let nodes = with_views(&[&[1], &[0]], 2, &alone(&settings, vec![]));
    let mut setting = Setting::new(nodes, (), Scheduler::Asynchronous { in_flight: 1 });
    setting.unordered = true;
    let outsiders = [ModelPeer(9), ModelPeer(10)];
    for from in [ModelPeer(0), ModelPeer(1), outsiders[0], outsiders[1]] {
        let leave = |instead| Message::Leave { instead };
        for message in [
            Message::Ping,
            Message::Pong,
            leave(None),
            leave(Some(from)),
            leave(Some(ModelPeer(0))),
            leave(Some(outsiders[0])),
            leave(ModelPeer(1).next_life()),
        ] {
            setting.forgeries.push((from, ModelPeer(0), recast(&message)));
        }
    }
    Case { setting, properties: vec![mirrors()] }
}

fn walking(degree: u32) -> Walking {
    let neighbors = Settings { degree, searches: 1, ..simple() };
    let walk = random_walk::Settings {
        distance: 2,
        max_distance: 2,
        period: Ticks(1),
        retries: 0,
        detours: 0,
        patience: 1,
        started: 1,
        carried: 1,
        path: 0,
        numbers: NonZeroU16::MIN,
    };
    Walking { neighbors: alone(&neighbors, vec![]), walk: RandomWalk::new(walk) }
}

/// Peer 9 is in every view, but does not exist.
fn failed<X: Protocol<ModelPeer>>() -> Case<X, ()> {
    let nodes = with_views(&[&[1, 9], &[2, 9], &[0, 9]], 2, &walking(2));
    let mut setting = Setting::new(nodes, (), Scheduler::Rounds);
    setting.unordered = true;
    let restored = |at: &rumormill_engine::world::Snapshot<'_, X, ()>| {
        at.locals().all(|local| {
            let view = &local.node.neighborhood;
            view.room() == 0 && !view.contains(&ModelPeer(9))
        })
    };
    setting.stop = Some(Box::new(restored));
    let restored = Claim::new(RESTORED, PropertyKind::AlmostSurelyIfFair, restored);
    Case { setting, properties: vec![restored] }
}

fn crash<X: Protocol<ModelPeer>>() -> Case<X, ()> {
    let nodes = with_views(&[&[1, 2], &[2, 3], &[3, 0], &[0, 1]], 2, &walking(2));
    let mut setting = Setting::new(nodes, (), Scheduler::Rounds);
    setting.unordered = true;
    setting.faults.crash = Fault::AtMost(1);
    let recovers = Claim::new(RECOVERS, PropertyKind::AgainIfFair, |at| {
        none_dead(at) && at.alive().all(|local| local.node.neighborhood.room() == 0)
    });
    Case { setting, properties: vec![recovers] }
}

fn mirrors<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(MIRRORS, PropertyKind::Always, |at| {
        at.of_each(is_mirrored).all(|mirrored| *mirrored)
    })
}

fn is_mirrored<X: Protocol<ModelPeer>>(local: &Local<X, ()>) -> bool {
    let (machine, view): (Alone, _) = (recast(&local.node.protocol), &local.node.neighborhood);
    let listed: Vec<ModelPeer> = machine.neighbors().collect();
    let started = local.timers().next().is_some();
    let mirrored = contains_exactly(view, &listed) || !started;
    mirrored && machine.watchers() <= 2 && is_within_bounds(view)
}
