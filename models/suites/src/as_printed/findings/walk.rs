//! Model-checking suites for Algorithm 6 (random walk), as transcribed from its paper in
//! `as_printed::random_walk`. `refuting` marks a property that is expected to fail.
//!
//! The walk's last node sends `WALK-DONE` to the node that started the walk, its *origin*.

use rumormill_contract::Bias;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot};

use super::{Listener, group, view};
use crate::Suite;
use crate::as_printed::random_walk::{Message, RandomWalk, WalkStart};
use crate::framework::case::Case;

type Claim = Property<RandomWalk, Listener>;

const ENDS: &str = "the walk ends, and its origin learns where";
const WITHIN: &str = "no walk goes on beyond its distance";
const HOME: &str = "the walk ends where it began";
const AT_THE_CENTRE: &str = "the walk ends at the node that all others know";
const AS_MANY: &str = "a view has as many neighbours as before";
const KNOWN: &str = "every node is in some view";
const AS_LIKELY: &str = "the walk ends at the node with a single neighbour as often as elsewhere";

pub(super) fn findings() -> Vec<Suite> {
    let plain_about =
        "a walk of three hops among three processes that know each other; nothing is lost";
    let zero_about =
        "a walk of distance 0 between two processes that know each other; nothing is lost";
    let home_about =
        "a walk of two hops between two processes that know each other: it ends at its origin";
    let known_about = "a walk of two hops round a circle of three processes; nothing is lost";
    let alone_about = "a walk of two hops that reaches a process without neighbours";
    let lossy_about = "a walk of one hop between two processes; a message is lost";
    let degrees_about = "a walk of seven hops among four processes: all others know the first, and \
                         only the first knows the last";
    vec![
        Suite::new("printed-walk-3", plain_about, plain).refuting(AS_MANY),
        Suite::new("printed-walk-zero-2", zero_about, zero).refuting(ENDS).refuting(WITHIN),
        Suite::new("printed-walk-home-2", home_about, home).refuting(AS_MANY),
        Suite::new("printed-walk-known-3", known_about, known).refuting(KNOWN),
        Suite::new("printed-walk-alone-2", alone_about, alone).refuting(ENDS),
        Suite::new("printed-walk-lossy-2", lossy_about, lossy).refuting(ENDS),
        Suite::new("printed-walk-degrees-4", degrees_about, degrees).refuting(AS_LIKELY),
    ]
}

/// A model with one walk of `distance` hops from node 0. At most that many hops are recorded in the
/// walk's path.
fn setting(views: &[&[u8]], distance: i8) -> Setting<RandomWalk, Listener> {
    let nodes = group(views, |_| RandomWalk::new(distance.unsigned_abs()));
    let first_requests = vec![(ModelPeer(0), WalkStart(distance))];
    Setting { first_requests, ..Setting::new(nodes, Listener, Scheduler::Rounds) }
}

/// Whether the origin has been notified.
fn has_ended(at: &Snapshot<'_, RandomWalk, Listener>) -> bool {
    at.locals().next().is_some_and(|local| local.application)
}

/// Whether a `WALK-DONE` message is on its way to the origin.
fn is_reported(at: &Snapshot<'_, RandomWalk, Listener>) -> bool {
    at.in_flight().any(|(_, _, message)| matches!(message, Message::WalkDone(_)))
}

/// Whether the walk ends at the node with this index.
fn ends_at(at: &Snapshot<'_, RandomWalk, Listener>, index: u8) -> bool {
    is_reported(at) && at.in_flight().any(|(_, from, _)| from == Some(ModelPeer(index)))
}

fn ends() -> Claim {
    Claim::new(ENDS, PropertyKind::Surely, has_ended)
}

fn within() -> Claim {
    Claim::new(WITHIN, PropertyKind::Always, |at| {
        at.in_flight().all(|(_, _, message)| match message {
            Message::Walk(walk) | Message::WalkDone(walk) => walk.hops >= 0,
        })
    })
}

fn as_many(neighbors: usize) -> Claim {
    Claim::new(AS_MANY, PropertyKind::Always, move |at| view(at, 0).len() == neighbors)
}

const MUTUAL: [&[u8]; 2] = [&[1], &[0]];

fn plain() -> Case<RandomWalk, Listener> {
    let setting = setting(&[&[1, 2], &[0, 2], &[0, 1]], 3);
    let home = Claim::new(HOME, PropertyKind::Sometimes, |at| ends_at(at, 0));
    Case { setting, properties: vec![within(), ends(), home, as_many(2)] }
}

/// A walk of distance 0. Its path is not recorded, so the origin gets no notice, and the property
/// looks for `WALK-DONE` in flight instead.
fn zero() -> Case<RandomWalk, Listener> {
    let ends = Claim::new(ENDS, PropertyKind::Surely, is_reported);
    Case { setting: setting(&MUTUAL, 0), properties: vec![ends, within()] }
}

fn home() -> Case<RandomWalk, Listener> {
    Case { setting: setting(&MUTUAL, 2), properties: vec![as_many(1), ends()] }
}

fn known() -> Case<RandomWalk, Listener> {
    let known = Claim::new(KNOWN, PropertyKind::Always, |at| {
        let is_known = |peer| at.locals().any(|local| local.node.neighborhood.contains(&peer));
        at.locals().map(|local| local.node.me()).all(is_known)
    });
    Case { setting: setting(&[&[1], &[2], &[0]], 2), properties: vec![known] }
}

fn alone() -> Case<RandomWalk, Listener> {
    Case { setting: setting(&[&[1], &[]], 2), properties: vec![ends()] }
}

fn lossy() -> Case<RandomWalk, Listener> {
    let mut setting = setting(&MUTUAL, 1);
    setting.faults.loss = Fault::AtMost(1);
    Case { setting, properties: vec![ends()] }
}

fn degrees() -> Case<RandomWalk, Listener> {
    let setting = setting(&[&[1, 2, 3], &[0, 2], &[0, 1], &[0]], 7);
    let quarter = Bias::new(1, 4).expect("a probability");
    let as_likely = Claim::new(AS_LIKELY, PropertyKind::AtLeast(quarter), |at| ends_at(at, 3));
    let at_the_centre = Claim::new(AT_THE_CENTRE, PropertyKind::Sometimes, |at| ends_at(at, 0));
    Case { setting, properties: vec![as_likely, at_the_centre] }
}
