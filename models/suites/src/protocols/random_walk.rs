//! Model-checking suites for random walks, which sample a node of the cluster. A walk is forwarded
//! to a random neighbour for a fixed number of hops. Its last node then reports to the node that
//! started it, the *origin*.

use std::num::NonZeroU16;

use rumormill_contract::{Bias, Effect, Protocol, Ticks, as_set};
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Local, Scheduler, Setting};
use rumormill_engine::{ModelPeer, sorted};
use rumormill_protocols::protocols::random_walk::{
    Distance, Hop, Message, Mode, Notice, RandomWalk, Request, Settings, Walk,
};
use serde::{Deserialize, Serialize};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::random_walk::RandomWalk<ModelPeer>;

type Machine = RandomWalk<ModelPeer>;
type Claim<X> = Property<X, WalkLog>;

const ENDS: &str = "the walk ends, and its origin learns where";
const EXACTLY: &str = "a walk takes exactly as many hops as requested";
const ONCE: &str = "no walk ends twice";
const ANSWERED: &str = "a walk ends or is abandoned, and no state of it remains";
const BOUNDED: &str = "the state of walks is bounded";
const AT_THE_CENTRE: &str = "the walk ends at the centre of the star";

pub(super) fn suites() -> Vec<Suite> {
    let mut suites: Vec<_> = [3, 4].into_iter().map(reliable_suite).collect();
    suites.extend([persistent_suite(), lossy_suite(), metropolis_suite(), adversary_suite()]);
    suites
}

fn reliable_suite(nodes: u8) -> Suite {
    let about = "a plain walk of three hops among nodes that all know each other, in any order; \
                 nothing is lost";
    Suite::new(format!("walk-{nodes}"), about, move || reliable::<Machine>(nodes)).with_bugs(
        move || reliable::<Seeded>(nodes),
        &[("ends_one_hop_early", EXACTLY), ("keeps_the_end_to_itself", ENDS)],
    )
}

fn persistent_suite() -> Suite {
    let about = "a walk of two hops in rounds; one message is lost, and the walk still ends";
    Suite::new("walk-persistent-3", about, persistent::<Machine>)
        .with_bugs(persistent::<Seeded>, &[("tries_once", ENDS), ("ends_every_time", ONCE)])
}

fn lossy_suite() -> Suite {
    let about =
        "a walk of two hops in rounds; two messages are lost, and one of three nodes crashes";
    Suite::new("walk-lossy-3", about, lossy::<Machine>)
        .with_bugs(lossy::<Seeded>, &[("waits_for_ever", ANSWERED), ("ends_every_time", ONCE)])
}

fn metropolis_suite() -> Suite {
    let about =
        "a Metropolis-Hastings walk of three hops, from the centre of a star of three nodes";
    Suite::new("walk-metropolis-3", about, metropolis::<Machine>)
        .with_bugs(metropolis::<Seeded>, &[("lets_everybody_in", AT_THE_CENTRE)])
}

fn adversary_suite() -> Suite {
    let about =
        "a walk of two hops between two nodes; an adversary sends forged messages at any time";
    Suite::new("walk-adversary-2", about, adversary::<Machine>).with_external_peers().with_bugs(
        adversary::<Seeded>,
        &[("ends_every_time", ONCE), ("carries_everything", BOUNDED)],
    )
}

/// The results of the walks of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Walks {
    /// The first two walks that ended. Each entry holds the walk's last node, its number of unused
    /// hops, and the length of its path.
    #[serde(serialize_with = "as_set", deserialize_with = "sorted")]
    ended: Vec<(ModelPeer, u8, u8)>,
    /// The number of walks that failed, up to 1.
    failed: u8,
}

/// An application that records the results of walks.
pub(super) struct WalkLog;

impl<X: Protocol<ModelPeer>> Application<X> for WalkLog {
    type State = Walks;

    fn on_effect(
        &self,
        _: ModelPeer,
        walks: &mut Walks,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        if let Effect::Notify(notice) = effect {
            match recast(notice) {
                Notice::Ended { at, left, path, .. } if walks.ended.len() < 2 => {
                    walks.ended.push((at, left, path.len() as u8));
                    walks.ended.sort_unstable();
                }
                Notice::Failed { .. } => walks.failed = 1,
                Notice::Ended { .. } | Notice::Refused { .. } => {}
            }
        }
        Vec::new()
    }
}

/// Settings without acknowledgements. Messages carry their path, so that hops can be counted.
fn simple() -> Settings {
    Settings {
        distance: 3,
        max_distance: 3,
        period: Ticks(1),
        retries: 0,
        detours: 0,
        patience: 1,
        started: 1,
        carried: 2,
        path: 3,
        numbers: const { NonZeroU16::new(2).unwrap() },
    }
}

fn setting<X: Protocol<ModelPeer>>(
    views: &[&[u8]],
    settings: &Settings,
    mode: Mode,
    scheduler: Scheduler,
) -> Setting<X, WalkLog> {
    let nodes = with_views(views, 3, &Machine::new(settings.clone()));
    let request = Request { tag: 7, distance: Distance::Usual, mode };
    Setting {
        first_requests: vec![(ModelPeer(0), recast(&request))],
        unordered: true,
        ..Setting::new(nodes, WalkLog, scheduler)
    }
}

fn complete(nodes: u8) -> Vec<Vec<u8>> {
    (0..nodes).map(|me| (0..nodes).filter(|&peer| peer != me).collect()).collect()
}

fn slices(views: &[Vec<u8>]) -> Vec<&[u8]> {
    views.iter().map(|view| &view[..]).collect()
}

/// No walk times out: all messages arrive before the timeout.
fn reliable<X: Protocol<ModelPeer>>(nodes: u8) -> Case<X, WalkLog> {
    let views = complete(nodes);
    let settings = Settings { patience: u8::MAX, ..simple() };
    let mut setting =
        setting(&slices(&views), &settings, Mode::Plain, Scheduler::Timed { delay: 1 });
    setting.stop =
        Some(Box::new(|at| at.locals().any(|local| !local.application.ended.is_empty())));
    Case { setting, properties: vec![exactly(3), ends(PropertyKind::Surely), bounded()] }
}

fn persistent<X: Protocol<ModelPeer>>() -> Case<X, WalkLog> {
    let settings =
        Settings { distance: 2, retries: 1, detours: 1, patience: 20, path: 0, ..simple() };
    let views = complete(3);
    let mut setting = setting(&slices(&views), &settings, Mode::Plain, Scheduler::Rounds);
    setting.faults.loss = Fault::AtMost(1);
    Case { setting, properties: vec![once(), ends(PropertyKind::Surely), bounded()] }
}

fn lossy<X: Protocol<ModelPeer>>() -> Case<X, WalkLog> {
    let settings = Settings { distance: 2, retries: 1, patience: 2, path: 0, ..simple() };
    let views = complete(3);
    let mut setting = setting(&slices(&views), &settings, Mode::Plain, Scheduler::Rounds);
    setting.faults.loss = Fault::AtMost(2);
    setting.faults.crash = Fault::AtMost(1);
    let answered = Claim::new(ANSWERED, PropertyKind::Surely, |at| {
        at.alive().all(|local| {
            let Walks { ended, failed } = &local.application;
            let results = ended.len() + usize::from(*failed);
            let asked = usize::from(local.node.me() == ModelPeer(0));
            let (machine, nothing): (Machine, _) = (recast(&local.node.protocol), 0);
            results >= asked && machine.awaited() == nothing && machine.carried().0 == nothing
        })
    });
    Case { setting, properties: vec![once(), answered, bounded()] }
}

/// A Metropolis walk on a star with two leaves, starting at the centre. From the centre, the walk
/// always moves to a leaf. From a leaf, it stays or returns with probability 1/2 each. After 1, 2
/// and 3 hops, it is therefore at the centre with probability 0, 1/2 and 1/4, under every
/// scheduler.
fn metropolis<X: Protocol<ModelPeer>>() -> Case<X, WalkLog> {
    let settings = Settings { patience: u8::MAX, ..simple() };
    let views: [&[u8]; 3] = [&[1, 2], &[0], &[0]];
    let mut setting = setting(&views, &settings, Mode::Metropolis, Scheduler::Timed { delay: 0 });
    setting.stop =
        Some(Box::new(|at| at.locals().any(|local| !local.application.ended.is_empty())));
    let as_computed = Bias::new(1, 4).map_or(PropertyKind::Surely, PropertyKind::AtLeast);
    let central = Claim::new(AT_THE_CENTRE, as_computed, |at| {
        let mut ends = at.locals().flat_map(|local| &local.application.ended);
        ends.any(|&(at, ..)| at == ModelPeer(0))
    });
    Case { setting, properties: vec![central, bounded()] }
}

fn adversary<X: Protocol<ModelPeer>>() -> Case<X, WalkLog> {
    let settings =
        Settings { distance: 2, retries: 1, patience: 2, carried: 1, path: 1, ..simple() };
    let views = complete(2);
    let scheduler = Scheduler::Asynchronous { in_flight: 1 };
    let mut setting = setting(&slices(&views), &settings, Mode::Plain, scheduler);
    let outsider = ModelPeer(9);
    for origin in [ModelPeer(0), outsider] {
        for left in [0, 1, 2, u8::MAX] {
            let hop = Hop { origin, number: 0, left };
            let (degree, path) = (u32::MAX, vec![outsider]);
            let walk = Walk { hop, mode: Mode::Metropolis, degree, path };
            setting.forgeries.push((outsider, ModelPeer(0), recast(&Message::Walk(walk))));
            setting.forgeries.push((ModelPeer(1), ModelPeer(0), recast(&Message::Stays(hop))));
        }
    }
    let too_long = vec![outsider; 2];
    for message in [
        Message::End { number: 0, left: u8::MAX, path: vec![] },
        Message::End { number: 0, left: 0, path: too_long },
        Message::Heard { number: u16::MAX },
    ] {
        setting.forgeries.push((outsider, ModelPeer(0), recast(&message)));
    }
    Case { setting, properties: vec![once(), bounded()] }
}

fn exactly<X: Protocol<ModelPeer>>(distance: u8) -> Claim<X> {
    Claim::new(EXACTLY, PropertyKind::Always, move |at| {
        let mut ends = at.locals().flat_map(|local| &local.application.ended);
        ends.all(|&(_, left, hops)| left == 0 && hops == distance)
    })
}

fn ends<X: Protocol<ModelPeer>>(kind: PropertyKind) -> Claim<X> {
    Claim::new(ENDS, kind, |at| at.locals().any(|local| !local.application.ended.is_empty()))
}

fn once<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(ONCE, PropertyKind::Always, |at| {
        at.locals()
            .all(|local| local.application.ended.len() + usize::from(local.application.failed) <= 1)
    })
}

fn bounded<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(BOUNDED, PropertyKind::Always, |at| {
        let is_small = |local: &Local<X, Walks>| {
            let machine: Machine = recast(&local.node.protocol);
            let (carried, recognised) = machine.carried();
            // `carried` counts the walks that the node is forwarding, including those that it began
            // itself.
            machine.awaited() <= 1 && carried <= 3 && recognised <= 2
        };
        at.of_each(is_small).all(|is_small| *is_small)
    })
}
