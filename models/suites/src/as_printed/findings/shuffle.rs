//! Model-checking suites for the literal transcription of Algorithm 8 (CYCLON). Line numbers refer
//! to the listing in `as_printed::cyclon`. `refuting` marks a property that is expected to fail.
//!
//! A *view* is a node's list of neighbours. A *pointer* is an entry of a view or of a shuffle
//! message: a directed edge of the overlay.

use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Scheduler, Setting};

use super::{MISSING, group, view};
use crate::Suite;
use crate::as_printed::cyclon::{Cyclon, Reply, Settings, Starts};
use crate::framework::case::Case;
use crate::framework::views::{connected, none_dead};

type Claim = Property<Cyclon, ()>;

const LEARNS: &str = "a node that starts a shuffle learns of another node";
const KNOWN: &str = "no node disappears from all views";
const CONNECTED: &str = "the overlay stays connected, counting pointers in flight";
const MAX_DEGREE: &str = "no view holds more than MAX-DEGREE";
const COMPLETE: &str = "a view holds all other nodes";
const AGAIN: &str = "there can be another shuffle";
const GONE: &str = "no view contains a failed node";

pub(super) fn findings() -> Vec<Suite> {
    let one_about = "three processes in a line; the first shuffles when it starts";
    let exchanged_about =
        "three processes in a line; the first shuffles when it starts; line 19 is corrected";
    let undisturbed_about =
        "one shuffle of two entries, and no other message; line 19 is corrected";
    let called_about = "each of three processes knows the next round a circle; line 1 calls \
                        ShuffleStart, as printed";
    let once_about =
        "each of three processes knows the next round a circle; line 1 passes ShuffleStart";
    let rounds_about = "a shuffle of one entry in every round, round a circle of three processes";
    let grows_about = "a shuffle of one entry in every round, round a circle of three processes; \
                       line 19 is corrected";
    let crossing_about = "two of five processes shuffle two entries each, and one of them may \
                          shuffle with the other";
    let failed_about =
        "two processes know each other and a third that never existed; a shuffle in every round";
    vec![
        Suite::new("printed-shuffle-one-3", one_about, || one(Reply::AsPrinted))
            .refuting(LEARNS)
            .refuting(KNOWN)
            .refuting(CONNECTED),
        Suite::new("printed-shuffle-exchanged-3", exchanged_about, || one(Reply::Exchanged))
            .refuting(MAX_DEGREE)
            .refuting(KNOWN),
        Suite::new("printed-shuffle-undisturbed-4", undisturbed_about, undisturbed).refuting(KNOWN),
        Suite::new("printed-shuffle-called-3", called_about, || again(Starts::Called))
            .refuting(AGAIN),
        Suite::new("printed-shuffle-once-3", once_about, || again(Starts::Once)).refuting(AGAIN),
        Suite::new("printed-shuffle-rounds-3", rounds_about, || rounds(Reply::AsPrinted))
            .refuting(KNOWN),
        Suite::new("printed-shuffle-grows-3", grows_about, || rounds(Reply::Exchanged))
            .refuting(MAX_DEGREE)
            .refuting(KNOWN),
        Suite::new("printed-shuffle-crossing-5", crossing_about, crossing).refuting(MAX_DEGREE),
        Suite::new("printed-shuffle-failed-2", failed_about, failed)
            .with_external_peers()
            .refuting(GONE),
    ]
}

const SETTINGS: Settings =
    Settings { length: 1, max_degree: 1, starts: Starts::Periodic, reply: Reply::AsPrinted };

fn setting(views: &[&[u8]], settings: impl Fn(u8) -> Settings) -> Setting<Cyclon, ()> {
    Setting::new(group(views, |me| Cyclon::new(settings(me))), (), Scheduler::Rounds)
}

fn max_degree(most: usize) -> Claim {
    Claim::new(MAX_DEGREE, PropertyKind::Always, move |at| {
        at.locals().all(|local| local.node.neighborhood.peers().len() <= most)
    })
}

/// The overlay stays weakly connected. A pointer in flight counts as a pointer of its receiver.
fn connected_always() -> Claim {
    Claim::new(CONNECTED, PropertyKind::Always, |at| {
        connected(at, |shuffle| shuffle.new_peers.clone())
    })
}

/// Every node is in some view, or in a shuffle on its way to another node. Node 0 is exempt,
/// because it may be in no view at the start.
fn known() -> Claim {
    Claim::new(KNOWN, PropertyKind::Always, |at| {
        let is_known = |peer| {
            let mut shuffles = at.in_flight().filter(|&(to, _, _)| to != peer);
            at.locals().any(|local| local.node.neighborhood.contains(&peer))
                || shuffles.any(|(_, _, shuffle)| shuffle.new_peers.contains(&peer))
        };
        at.locals().skip(1).map(|local| local.node.me()).all(is_known)
    })
}

/// Node 0 shuffles at its start, and node 1 a period later.
fn one(reply: Reply) -> Case<Cyclon, ()> {
    let starts = |me| if me == 0 { Starts::Called } else { Starts::Once };
    let setting =
        setting(&[&[1], &[2], &[]], |me| Settings { starts: starts(me), reply, ..SETTINGS });
    let learns = Claim::new(LEARNS, PropertyKind::Surely, |at| view(at, 0).contains(&ModelPeer(2)));
    Case { setting, properties: vec![learns, max_degree(1), known(), connected_always()] }
}

/// A model of a single shuffle, which node 0 begins when it starts. Messages take no time, so the
/// reply arrives before any other node shuffles. The run ends with that reply.
fn undisturbed() -> Case<Cyclon, ()> {
    let settings = Settings { length: 2, max_degree: 2, reply: Reply::Exchanged, ..SETTINGS };
    let starts = |me| if me == 0 { Starts::Called } else { Starts::Once };
    let mut setting =
        setting(&[&[1, 2], &[2, 3], &[], &[]], |me| Settings { starts: starts(me), ..settings });
    setting.scheduler = Scheduler::Timed { delay: 0 };
    setting.stop = Some(Box::new(|at| at.in_flight().next().is_none()));
    Case { setting, properties: vec![known(), max_degree(2)] }
}

fn again(starts: Starts) -> Case<Cyclon, ()> {
    let setting = setting(&[&[1], &[2], &[0]], |_| Settings { starts, ..SETTINGS });
    let again = Claim::new(AGAIN, PropertyKind::PossibleFromEverywhere, |at| {
        at.in_flight().next().is_some()
    });
    Case { setting, properties: vec![again] }
}

fn rounds(reply: Reply) -> Case<Cyclon, ()> {
    let setting = setting(&[&[1], &[2], &[0]], |_| Settings { reply, ..SETTINGS });
    let complete = Claim::new(COMPLETE, PropertyKind::Sometimes, |at| view(at, 0).len() == 2);
    let mut properties = vec![max_degree(1), known()];
    if reply == Reply::Exchanged {
        properties.push(complete);
    }
    Case { setting, properties }
}

/// Node 0 shuffles with node 1 or 2, and node 3 with node 0 or 4.
fn crossing() -> Case<Cyclon, ()> {
    let settings = Settings { length: 2, max_degree: 2, starts: Starts::Once, ..SETTINGS };
    let setting = setting(&[&[1, 2], &[], &[], &[0, 4], &[]], |_| settings);
    Case { setting, properties: vec![max_degree(2)] }
}

fn failed() -> Case<Cyclon, ()> {
    let settings = Settings { length: 2, max_degree: 2, ..SETTINGS };
    let setting = setting(&[&[1, MISSING], &[0, MISSING]], |_| settings);
    let gone = Claim::new(GONE, PropertyKind::AlmostSurelyIfFair, none_dead);
    Case { setting, properties: vec![gone, max_degree(2)] }
}
