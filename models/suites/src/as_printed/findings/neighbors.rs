//! Model-checking suites for Algorithm 4 (neighbour management), as transcribed from its paper in
//! `as_printed::neighbor_management`. `refuting` marks a property that is expected to fail.
//!
//! The algorithm pings each neighbour, and replaces a silent neighbour with a node from
//! `RandomNode()`.

use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting};

use super::{MISSING, group, view};
use crate::Suite;
use crate::as_printed::neighbor_management::{NeighborManagement, Settings, Unassigned};
use crate::framework::case::Case;
use crate::framework::views::none_dead;

type Machine = NeighborManagement<ModelPeer>;
type Claim = Property<Machine, ()>;

const STAYS: &str = "no live neighbour is removed";
const GONE: &str = "a failed neighbour is removed";
const PINGED: &str = "the replacement of a neighbour is pinged";
const REPLACED: &str = "a failed neighbour is replaced by a live node";
const AS_MANY: &str = "there are always as many neighbours as before";
const ENDS: &str = "the search for a replacement ends";

pub(super) fn findings() -> Vec<Suite> {
    let mutual_about = "two processes that know each other, in rounds; clocks start at 0";
    let crash_about = "two of three processes know each other, and one of them crashes";
    let hasty_about = "two processes that know each other; TIMEOUT is one heartbeat";
    let clock_about =
        "two processes that know each other, with clocks that ran before they started";
    let circle_about = "each of three processes knows the next round a circle, and nothing is lost";
    let unheard_about =
        "a process knows a peer that never existed; an unassigned time has no value";
    let newcomer_about = "two of three processes know each other; one of them crashes, and the \
                          other finds the third";
    let oneself_about = "a process knows a peer that never existed; RandomNode() can return any \
                         process, also the caller";
    let complete_about =
        "a process knows both others, and one of these crashes; RandomNode() returns the live one";
    vec![
        Suite::new("printed-neighbors-mutual-2", mutual_about, mutual),
        Suite::new("printed-neighbors-crash-3", crash_about, crash),
        Suite::new("printed-neighbors-hasty-2", hasty_about, hasty).refuting(STAYS),
        Suite::new("printed-neighbors-clock-2", clock_about, running_clock).refuting(STAYS),
        Suite::new("printed-neighbors-circle-3", circle_about, circle).refuting(STAYS),
        Suite::new("printed-neighbors-unheard-2", unheard_about, unheard)
            .with_external_peers()
            .refuting(GONE),
        Suite::new("printed-neighbors-newcomer-3", newcomer_about, newcomer).refuting(PINGED),
        Suite::new("printed-neighbors-oneself-2", oneself_about, oneself)
            .with_external_peers()
            .refuting(REPLACED)
            .refuting(AS_MANY),
        Suite::new("printed-neighbors-complete-3", complete_about, complete).refuting(ENDS),
    ]
}

/// Settings in which `RandomNode()` draws from `nodes`.
fn settings(nodes: &[u8]) -> Settings<ModelPeer> {
    let nodes = nodes.iter().map(|&node| ModelPeer(node)).collect();
    Settings { timeout: 2, started_at: 0, unassigned: Unassigned::Zero, nodes }
}

fn setting(views: &[&[u8]], settings: &Settings<ModelPeer>) -> Setting<Machine, ()> {
    let nodes = group(views, |_| Machine::new(settings.clone()));
    Setting::new(nodes, (), Scheduler::Rounds)
}

/// Every node keeps its initial neighbours. Use this property only in models without crashes.
fn stays(views: &'static [&'static [u8]]) -> Claim {
    Claim::new(STAYS, PropertyKind::Always, move |at| {
        let mut first = at.locals().zip(views);
        first.all(|(local, first)| {
            let view = &local.node.neighborhood;
            first.iter().all(|&peer| view.contains(&ModelPeer(peer)))
        })
    })
}

const MUTUAL: [&[u8]; 2] = [&[1], &[0]];

fn mutual() -> Case<Machine, ()> {
    Case { setting: setting(&MUTUAL, &settings(&[0, 1])), properties: vec![stays(&MUTUAL)] }
}

fn hasty() -> Case<Machine, ()> {
    let settings = Settings { timeout: 1, ..settings(&[0, 1]) };
    Case { setting: setting(&MUTUAL, &settings), properties: vec![stays(&MUTUAL)] }
}

fn running_clock() -> Case<Machine, ()> {
    let settings = Settings { started_at: 100, ..settings(&[0, 1]) };
    Case { setting: setting(&MUTUAL, &settings), properties: vec![stays(&MUTUAL)] }
}

fn circle() -> Case<Machine, ()> {
    const CIRCLE: [&[u8]; 3] = [&[1], &[2], &[0]];
    Case { setting: setting(&CIRCLE, &settings(&[0, 1, 2])), properties: vec![stays(&CIRCLE)] }
}

fn crash() -> Case<Machine, ()> {
    let mut setting = setting(&[&[1], &[0], &[]], &settings(&[2]));
    setting.faults.crash = Fault::AtMost(1);
    Case { setting, properties: vec![Claim::new(GONE, PropertyKind::AgainIfFair, none_dead)] }
}

fn unheard() -> Case<Machine, ()> {
    let settings = Settings { unassigned: Unassigned::Nothing, ..settings(&[0, 1]) };
    let setting = setting(&[&[MISSING], &[0]], &settings);
    let gone = Claim::new(GONE, PropertyKind::AlmostSurelyIfFair, none_dead);
    Case { setting, properties: vec![gone] }
}

/// A model in which node 2 is the only replacement for a crashed neighbour. Node 2 has no
/// neighbours itself, so it never sends a ping.
fn newcomer() -> Case<Machine, ()> {
    let mut setting = setting(&[&[1], &[0], &[]], &settings(&[2]));
    setting.faults.crash = Fault::AtMost(1);
    let pinged = Claim::new(PINGED, PropertyKind::AgainIfFair, |at| {
        let is_in_place = view(at, 0) != [ModelPeer(2)] || !at.is_alive(ModelPeer(0));
        is_in_place || at.in_flight().any(|(to, _, _)| to == ModelPeer(2))
    });
    Case { setting, properties: vec![pinged] }
}

/// A model in which node 0 must replace a nonexistent neighbour. `RandomNode()` may return node 1,
/// node 0 itself, or the same nonexistent peer again.
fn oneself() -> Case<Machine, ()> {
    let setting = setting(&[&[MISSING], &[0]], &settings(&[0, 1, MISSING]));
    let replaced =
        Claim::new(REPLACED, PropertyKind::AlmostSurelyIfFair, |at| view(at, 0) == [ModelPeer(1)]);
    let as_many = Claim::new(AS_MANY, PropertyKind::Always, |at| view(at, 0).len() == 1);
    Case { setting, properties: vec![replaced, as_many] }
}

/// A model in which `RandomNode()` at node 0 always returns node 2, which is already its neighbour.
fn complete() -> Case<Machine, ()> {
    let nodes = group(&[&[1, 2], &[0], &[0]], |me| {
        let found: &[u8] = if me == 0 { &[2] } else { &[0] };
        Machine::new(settings(found))
    });
    let mut setting = Setting::new(nodes, (), Scheduler::Rounds);
    setting.faults.crash = Fault::AtMost(1);
    let ends = Claim::new(ENDS, PropertyKind::Always, |at| {
        at.locals().all(|local| !local.node.protocol.loops())
    });
    Case { setting, properties: vec![ends] }
}
