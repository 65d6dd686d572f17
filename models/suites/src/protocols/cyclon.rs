//! Model-checking suites for CYCLON, in which nodes periodically *shuffle*: they swap some entries
//! of their *views* (neighbour lists). A *pointer* is one such entry, in a view or in a message.

mod prompt;

use std::num::NonZeroU16;

use rumormill_contract::{Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Local, Scheduler, Setting};
use rumormill_protocols::protocols::cyclon::{
    Cyclon, Entries, Entry, MAX_LENGTH, Message, Mode, Settings,
};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::{
    all_full, connected, contains_exactly, is_within_bounds, none_dead, with_views,
};

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::cyclon::Cyclon<ModelPeer>;

type Machine = Cyclon<ModelPeer>;
type Claim<X> = Property<X, ()>;

/// CYCLON, or its copy with seeded bugs, which has the same messages.
trait Shuffles: Protocol<ModelPeer, Message = Message<ModelPeer>> {}

impl<X: Protocol<ModelPeer, Message = Message<ModelPeer>>> Shuffles for X {}

const SOUND: &str = "the entries match the view, and the shuffle list is bounded";
const FULL: &str = "no pointer is lost: every view stays full";
const CONNECTED: &str = "the overlay stays connected, counting pointers in flight";
const IN_PIECES: &str = "the overlay becomes disconnected";
const KEPT: &str = "a second-hand report of a restart does not replace a neighbour";
const FORGOTTEN: &str = "no view contains a crashed node";
const GONE: &str = "no view contains a failed node";

pub(super) fn suites() -> Vec<Suite> {
    let mut suites: Vec<_> = [3, 4].into_iter().map(reliable_suite).collect();
    suites.push(symmetric_suite());
    suites.push(disorderly_suite());
    suites.push(ageing_suite());
    suites.push(lossy_suite());
    suites.push(crash_suite());
    suites.push(failed_suite());
    suites.extend([adversary_suite(), hearsay_suite()]);
    suites.extend(prompt::suites());
    suites
}

fn reliable_suite(nodes: u8) -> Suite {
    let about = "CYCLON, shuffling with a random neighbour in every round; nothing is lost";
    Suite::new(format!("cyclon-rounds-{nodes}"), about, move || reliable::<Machine>(nodes))
        .with_bugs(move || reliable::<Seeded>(nodes), &[("gives_its_partner_up", FULL)])
}

/// The model of `cyclon-rounds-4`, with symmetry reduction.
fn symmetric_suite() -> Suite {
    let about = "CYCLON among four nodes with symmetry reduction, shuffling with a random \
                 neighbour in every round; nothing is lost";
    Suite::new("cyclon-symmetric-4", about, || symmetric(reliable::<Machine>(4)))
        .with_bugs(|| symmetric(reliable::<Seeded>(4)), &[("gives_its_partner_up", FULL)])
        .expecting(456_528, 1_755_678)
}

fn disorderly_suite() -> Suite {
    let about = "CYCLON in any order, with at most one message in flight: replies may arrive late, \
                 or never";
    Suite::new("cyclon-disorderly-3", about, disorderly::<Machine>)
        .with_bugs(disorderly::<Seeded>, &[("counts_itself_twice", SOUND)])
}

fn ageing_suite() -> Suite {
    let about = "CYCLON, shuffling with the oldest neighbour in every round; nothing is lost";
    Suite::new("cyclon-ages-3", about, ageing::<Machine>).with_bugs(
        ageing::<Seeded>,
        &[("gives_its_partner_up", FULL), ("answers_with_what_it_takes", CONNECTED)],
    )
}

fn lossy_suite() -> Suite {
    let about = "CYCLON, shuffling in every round; two messages are lost";
    Suite::new("cyclon-lossy-3", about, lossy::<Machine>)
        .with_bugs(lossy::<Seeded>, &[("keeps_its_partner", IN_PIECES)])
}

fn crash_suite() -> Suite {
    let about =
        "CYCLON, shuffling with the oldest neighbour in every round; one of three nodes crashes";
    Suite::new("cyclon-crash-3", about, crash::<Machine>)
        .with_bugs(crash::<Seeded>, &[("keeps_its_partner", FORGOTTEN)])
}

fn failed_suite() -> Suite {
    let about = "CYCLON between two nodes that both know a failed third";
    Suite::new("cyclon-failed-2", about, failed::<Machine>)
        .with_external_peers()
        .with_bugs(failed::<Seeded>, &[("keeps_its_partner", GONE), ("believes_hearsay", GONE)])
}

fn adversary_suite() -> Suite {
    let about = "CYCLON between two nodes; an adversary sends forged messages at any time";
    Suite::new("cyclon-adversary-2", about, adversary::<Machine>)
        .with_external_peers()
        .with_bugs(adversary::<Seeded>, &[("counts_itself_twice", SOUND)])
}

fn hearsay_suite() -> Suite {
    let about =
        "CYCLON between two nodes; a forged reply tells one of them that the other has restarted";
    Suite::new("cyclon-hearsay-2", about, hearsay::<Machine>).with_bugs(
        hearsay::<Seeded>,
        &[("believes_in_a_later_life", KEPT), ("offers_its_partner", SOUND)],
    )
}

/// Settings for basic shuffling with two entries per message. All exchanges share one sequence
/// number, which keeps the model small.
fn simple() -> Settings {
    Settings {
        mode: Mode::Simple,
        length: 2,
        period: Ticks(1),
        max_age: 0,
        numbers: NonZeroU16::MIN,
    }
}

/// A ring in which each node knows its `view` successors.
fn circle<X: Shuffles>(
    nodes: u8,
    view: u8,
    settings: &Settings,
    scheduler: Scheduler,
) -> Setting<X, ()> {
    let views: Vec<Vec<u8>> =
        (0..nodes).map(|me| (1..=view).map(|step| (me + step) % nodes).collect()).collect();
    let views: Vec<&[u8]> = views.iter().map(|view| &view[..]).collect();
    let nodes = with_views(&views, view.into(), &Machine::new(settings.clone()));
    Setting { unordered: true, ..Setting::new(nodes, (), scheduler) }
}

fn disorderly<X: Shuffles>() -> Case<X, ()> {
    let setting = circle(3, 2, &simple(), Scheduler::Asynchronous { in_flight: 1 });
    Case { setting, properties: vec![sound()] }
}

/// Enables symmetry reduction. The protocol is symmetric but the ring is not, so every permutation
/// of the ring becomes an initial state.
fn symmetric<X: Shuffles>(mut case: Case<X, ()>) -> Case<X, ()> {
    case.setting.symmetric = true;
    case.setting.from_any_start = true;
    case
}

fn reliable<X: Shuffles>(nodes: u8) -> Case<X, ()> {
    let view = if nodes == 3 { 1 } else { 2 };
    let setting = circle(nodes, view, &simple(), Scheduler::Rounds);
    Case { setting, properties: vec![sound(), full(), stays_connected()] }
}

fn ageing<X: Shuffles>() -> Case<X, ()> {
    let settings = Settings { mode: Mode::Enhanced, max_age: 2, ..simple() };
    let setting = circle(3, 1, &settings, Scheduler::Rounds);
    Case { setting, properties: vec![sound(), full(), stays_connected()] }
}

fn lossy<X: Shuffles>() -> Case<X, ()> {
    let mut setting = circle(3, 1, &simple(), Scheduler::Rounds);
    setting.faults.loss = Fault::AtMost(2);
    let falls = Claim::new(IN_PIECES, PropertyKind::Sometimes, |at| !connected(at, pointers));
    Case { setting, properties: vec![sound(), falls] }
}

fn crash<X: Shuffles>() -> Case<X, ()> {
    let settings = Settings { mode: Mode::Enhanced, max_age: 2, ..simple() };
    let mut setting = circle(3, 2, &settings, Scheduler::Rounds);
    setting.faults.crash = Fault::AtMost(1);
    Case { setting, properties: vec![sound(), forgotten(PropertyKind::AgainIfFair)] }
}

fn failed<X: Shuffles>() -> Case<X, ()> {
    let settings = Settings { mode: Mode::Enhanced, max_age: 2, ..simple() };
    let nodes = with_views(&[&[1, 2], &[0, 2]], 2, &Machine::new(settings));
    let setting = Setting { unordered: true, ..Setting::new(nodes, (), Scheduler::Rounds) };
    let gone = Claim::new(GONE, PropertyKind::AlmostSurelyIfFair, none_dead);
    Case { setting, properties: vec![sound(), gone] }
}

fn adversary<X: Shuffles>() -> Case<X, ()> {
    let settings = Settings { mode: Mode::Enhanced, max_age: 1, ..simple() };
    let mut setting = circle(2, 1, &settings, Scheduler::Asynchronous { in_flight: 1 });
    let outsider = ModelPeer(9);
    let entry = |peer, age| Entry { peer, age };
    let lists: Vec<Vec<Entry<ModelPeer>>> = vec![
        vec![],
        vec![entry(ModelPeer(0), 0)],
        vec![entry(outsider, u8::MAX); MAX_LENGTH],
        (1..=3).map(|peer| entry(ModelPeer(peer), u8::MAX)).collect(),
    ];
    for entries in lists {
        let entries: Entries<_> = entries.into_iter().collect();
        for from in [ModelPeer(1), outsider] {
            for message in [
                Message::Shuffle { number: u16::MAX, entries: entries.clone() },
                Message::Answer { number: 0, entries: entries.clone() },
            ] {
                setting.forgeries.push((from, ModelPeer(0), message.clone()));
            }
        }
    }
    Case { setting, properties: vec![sound()] }
}

fn hearsay<X: Shuffles>() -> Case<X, ()> {
    let mut setting = circle(2, 1, &simple(), Scheduler::Prompt { in_flight: 1 });
    let later = ModelPeer(1).next_life().into_iter();
    let entries: Entries<_> = later.map(|peer| Entry { peer, age: 0 }).collect();
    let answer = Message::Answer { number: 0, entries };
    setting.forgeries.push((ModelPeer(1), ModelPeer(0), answer));
    let kept = Claim::new(KEPT, PropertyKind::Always, |at| {
        at.locals().all(|local| local.node.neighborhood.peers().iter().all(|peer| peer.life() == 0))
    });
    Case { setting, properties: vec![sound(), kept] }
}

/// The peers in a message.
fn pointers(message: &Message<ModelPeer>) -> Vec<ModelPeer> {
    let (Message::Shuffle { entries, .. } | Message::Answer { entries, .. }) = message;
    entries.iter().map(|entry| entry.peer).collect()
}

fn sound<X: Shuffles>() -> Claim<X> {
    Claim::new(SOUND, PropertyKind::Always, |at| at.of_each(is_sound).all(|sound| *sound))
}

/// Whether the node has crashed, or its entries are consistent and bounded.
fn is_sound<X: Shuffles>(local: &Local<X, ()>) -> bool {
    let (machine, view): (Machine, _) = (recast(&local.node.protocol), &local.node.neighborhood);
    let peers: Vec<ModelPeer> = machine.entries().iter().map(|entry| entry.peer).collect();
    let offer = machine.exchange();
    let bounded = offer.is_none_or(|(with, offered)| {
        offered.len() < 2 && with != view.me() && !offered.contains(&with)
    });
    !local.alive || contains_exactly(view, &peers) && bounded && is_within_bounds(view)
}

fn full<X: Shuffles>() -> Claim<X> {
    Claim::new(FULL, PropertyKind::Always, all_full)
}

fn forgotten<X: Shuffles>(kind: PropertyKind) -> Claim<X> {
    Claim::new(FORGOTTEN, kind, none_dead)
}

fn stays_connected<X: Shuffles>() -> Claim<X> {
    Claim::new(CONNECTED, PropertyKind::Always, |at| connected(at, pointers))
}
