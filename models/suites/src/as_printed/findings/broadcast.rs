//! Model-checking suites for Algorithm 5 (Rényi-Erdős broadcast), as transcribed from its paper in
//! `as_printed::renyi_erdos`. `refuting` marks a property that is expected to fail.

use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Local, Scheduler, Setting};

use super::group;
use crate::Suite;
use crate::as_printed::renyi_erdos::{Base, Message, RenyiErdos, Rounding, Settings};
use crate::framework::case::Case;

type Claim = Property<RenyiErdos, ()>;

const REACHED: &str = "every node is reached";
const ANOTHER: &str = "a node other than the origin is reached";
const FORGETS: &str = "a message that is over is forgotten";

pub(super) fn findings() -> Vec<Suite> {
    let natural = Settings { size: 4, base: Base::Natural, rounding: Rounding::Down };
    let up = Settings { rounding: Rounding::Up, ..natural };
    let ten = Settings { base: Base::Ten, ..natural };
    let early = Settings { size: 2, ..natural };
    let down_about = "a broadcast among four nodes; ln 4 is rounded down to 1, and nothing is lost";
    let up_about = "a broadcast among four nodes; ln 4 is rounded up to 2, and nothing is lost";
    let ten_about = "a broadcast among four nodes; the logarithm to base 10 is rounded down to 0";
    let early_about =
        "a broadcast among four nodes that were two when they started; ln 2 is rounded down to 0";
    vec![
        Suite::new("printed-broadcast-down-4", down_about, move || reaching(natural))
            .refuting(REACHED)
            .refuting(FORGETS),
        Suite::new("printed-broadcast-up-4", up_about, move || reaching(up))
            .refuting(REACHED)
            .refuting(FORGETS),
        Suite::new("printed-broadcast-ten-4", ten_about, move || starting(ten)).refuting(ANOTHER),
        Suite::new("printed-broadcast-early-4", early_about, move || starting(early))
            .refuting(ANOTHER),
    ]
}

const COMPLETE: [&[u8]; 4] = [&[1, 2, 3], &[0, 2, 3], &[0, 1, 3], &[0, 1, 2]];

/// A broadcast from node 0, which may start at any time.
fn setting(settings: Settings) -> Setting<RenyiErdos, ()> {
    let nodes = group(&COMPLETE, |_| RenyiErdos::new(settings));
    let requests = vec![(ModelPeer(0), Message(1))];
    Setting { requests, ..Setting::new(nodes, (), Scheduler::Rounds) }
}

fn has_received(local: &Local<RenyiErdos, ()>) -> bool {
    !local.node.protocol.received().is_empty()
}

fn reaching(settings: Settings) -> Case<RenyiErdos, ()> {
    let reached = Claim::new(REACHED, PropertyKind::PossibleFromEverywhere, |at| {
        at.locals().all(has_received)
    });
    let forgets = Claim::new(FORGETS, PropertyKind::Surely, |at| {
        at.all_asked(1) && at.in_flight().next().is_none() && !at.locals().any(has_received)
    });
    Case { setting: setting(settings), properties: vec![reached, forgets] }
}

/// Checks that the broadcast reaches some node other than its origin. The property is required of
/// every run (`Surely`) instead of some run (`Sometimes`), because only then does a failure come
/// with a counterexample.
fn starting(settings: Settings) -> Case<RenyiErdos, ()> {
    let another =
        Claim::new(ANOTHER, PropertyKind::Surely, |at| at.locals().skip(1).any(has_received));
    Case { setting: setting(settings), properties: vec![another] }
}
