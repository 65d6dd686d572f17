//! Suites for transport paths. A *path* is the state that delivers data in order between two nodes.
//! It splits the data (messages and frames) into *chunks* that fit into a packet. After a timeout,
//! the sender sends a limited number of loss *probes*, and then gives up on the lost chunks.
//!
//! In all suites, node 0 sends and node 1 receives.
//!
//! Path MTU discovery lets a sender use *bundles*: large packets that carry several chunks.

mod host;
mod properties;

use host::Kind::{Frame, Message, Urgent};
use host::Request::{self, Abandon, ProbeMtu, Send, Shrink};
use host::Settings;
use host::real::Host as Real;
use host::seeded::Host as Seeded;
use properties::{COMPLETE, COUNTED, GOES_ON, IN_ORDER, PROBED, WHOLE, properties};
use rumormill_contract::{Neighborhood, Node, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::world::{Fault, Scheduler, Setting, later_life};

use crate::Suite;
use crate::framework::case::Case;
use crate::framework::recast;

const SENDER: ModelPeer = ModelPeer(0);
const RECEIVER: ModelPeer = ModelPeer(1);

/// Short chunks, no congestion window, and no probes.
const SETTINGS: Settings = Settings {
    chunk: 30,
    bundle: 0,
    window: usize::MAX,
    probes: 0,
    idle: None,
    rewinds: false,
    is_short_of_memory: false,
};

/// A scheduler that reorders packets, but fires a timeout only when no packet is in flight.
const PROMPT: Scheduler = Scheduler::Prompt { in_flight: 1 };

/// The properties that hold even if the sender gives up on lost packets.
const GIVING_UP: &[&str] = &[IN_ORDER, WHOLE, COUNTED, GOES_ON];

trait Machine: Protocol<ModelPeer, Request = Request> {}
impl Machine for Real {}
impl Machine for Seeded {}

pub(super) fn suites() -> Vec<Suite> {
    let lossy_about = "path: a message and a frame of two large chunks each, in any order; two \
                       packets are lost";
    let late_about = "path: a frame of two chunks and a message; packets are lost and delayed \
                      without limit, one is duplicated, and timeouts pass at any time";
    let giving_up_about = "path: two messages of two chunks, and another at any time; three \
                           packets are lost, and the sender gives up at its first timeout";
    let abandoning_about = "path: two frames, one chunk at a time; at any time the sender gives up, \
                            abandons a chunk, or forgets its idle path";
    let idle_about = "path: two frames; both ends forget it after a time that exceeds all delays and \
                      probes; two packets are lost, and one is duplicated";
    let forgetful_about = "path: two frames, one chunk at a time; both ends forget it at any time, \
                           and a packet is duplicated";
    let behind_about = "path: the sender forgets it, and begins again with numbers far too low";
    let memory_about = "path: a long message and a frame; the receiver is out of memory at any \
                        time, and a packet is lost";
    let restart_about = "path: two frames; a node crashes and may restart, and a packet is lost";
    let shrinking_about = "path: a message and a frame in bundles of two chunks; the MTU shrinks at \
                           any time, and a packet is lost";
    let bundles_about = "path: a bundle of two chunks and a message; packets are lost and delayed \
                         without limit, and timeouts pass at any time";
    let mtu_about = "path: an MTU probe and a message of two chunks; the MTU shrinks at any time, \
                     and a packet is duplicated";
    let overtaking_about = "path: two frames, one chunk at a time, and two urgent frames at any \
                            time; a packet is lost";
    vec![
        Suite::new("path-lossy-2", lossy_about, lossy::<Real>).with_bugs(
            lossy::<Seeded>,
            &[
                ("retransmits_only_in_probes", COMPLETE),
                ("gives_up_a_probe_early", COMPLETE),
                ("acknowledges_across_a_gap", COUNTED),
            ],
        ),
        Suite::new("path-late-2", late_about, late::<Real>).with_bugs(
            late::<Seeded>,
            &[("delivers_old_chunks", IN_ORDER), ("gives_up_silently", COUNTED)],
        ),
        Suite::new("path-giving-up-2", giving_up_about, giving_up::<Real>).with_bugs(
            giving_up::<Seeded>,
            &[
                ("joins_chunks_across_a_gap", WHOLE),
                ("waits_below_the_floor", GOES_ON),
                ("counts_only_unacknowledged_chunks", COUNTED),
            ],
        ),
        Suite::new("path-abandoning-2", abandoning_about, abandoning::<Real>).with_bugs(
            abandoning::<Seeded>,
            &[
                ("ignores_positions", WHOLE),
                ("clears_the_position", WHOLE),
                ("positions_begin_at_zero", WHOLE),
            ],
        ),
        Suite::new("path-idle-2", idle_about, idle::<Real>)
            .with_bugs(idle::<Seeded>, &[("numbers_begin_at_zero", COUNTED)]),
        Suite::new("path-forgetful-2", forgetful_about, forgetful::<Real>)
            .with_bugs(forgetful::<Seeded>, &[("begins_with_any_fragment", WHOLE)]),
        Suite::new("path-behind-2", behind_about, behind::<Real>)
            .with_bugs(behind::<Seeded>, &[("believes_any_acknowledgement", COUNTED)]),
        Suite::new("path-memory-2", memory_about, memory::<Real>)
            .with_bugs(memory::<Seeded>, &[("discards_silently", COUNTED)]),
        Suite::new("path-restart-2", restart_about, restart::<Real>)
            .with_bugs(restart::<Seeded>, &[("waits_for_ever_after_a_probe", GOES_ON)]),
        Suite::new("path-shrinking-2", shrinking_about, shrinking::<Real>)
            .with_bugs(shrinking::<Seeded>, &[("retransmits_whole_bundles", COMPLETE)]),
        Suite::new("path-bundles-2", bundles_about, bundles::<Real>)
            .with_bugs(bundles::<Seeded>, &[("each_chunk_ends_its_bundle", WHOLE)]),
        Suite::new("path-overtaking-2", overtaking_about, overtaking::<Real>).with_bugs(
            overtaking::<Seeded>,
            &[("interrupts_a_partly_sent_frame", WHOLE), ("overtakes_urgent_frames", IN_ORDER)],
        ),
        Suite::new("path-mtu-2", mtu_about, mtu::<Real>).with_bugs(
            mtu::<Seeded>,
            &[("takes_a_late_mtu_answer", PROBED), ("keeps_a_suspect_size", PROBED)],
        ),
    ]
}

/// Builds a model. The sender gets the requests in `first` at its start, and those in `later` at
/// any time.
fn case<X: Machine>(
    [sender, receiver]: [Settings; 2],
    scheduler: Scheduler,
    [first, later]: [&[Request]; 2],
    claims: &[&str],
) -> Case<X, ()> {
    let node = |me, host: Real| Node::new(Neighborhood::of(me, []), recast(&host));
    let nodes = vec![
        node(SENDER, Real::new(sender, RECEIVER)),
        node(RECEIVER, Real::new(receiver, SENDER)),
    ];
    let mut setting = Setting::new(nodes, (), scheduler);
    setting.first_requests = first.iter().map(|request| (SENDER, *request)).collect();
    setting.requests = later.iter().map(|request| (SENDER, *request)).collect();
    Case { setting, properties: properties(claims) }
}

/// A model in which up to two packets are lost. The chunks are large, to cover the case in which
/// the sender follows its second loss probe with a ping.
fn lossy<X: Machine>() -> Case<X, ()> {
    let settings = Settings { chunk: 420, probes: 2, ..SETTINGS };
    let first = [Send(Message, 2), Send(Frame, 2)];
    let claims = [IN_ORDER, WHOLE, COUNTED, COMPLETE];
    let mut case = case([settings; 2], PROMPT, [&first, &[]], &claims);
    case.setting.faults.loss = Fault::AtMost(2);
    case
}

fn late<X: Machine>() -> Case<X, ()> {
    let (settings, scheduler) =
        (Settings { probes: 1, ..SETTINGS }, Scheduler::Asynchronous { in_flight: 2 });
    let mut case =
        case([settings; 2], scheduler, [&[Send(Frame, 2), Send(Message, 1)], &[]], GIVING_UP);
    case.setting.faults.loss = Fault::Unlimited;
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

fn giving_up<X: Machine>() -> Case<X, ()> {
    let three_chunks = Settings { window: 300, ..SETTINGS };
    let requests: [&[_]; 2] = [&[Send(Message, 2); 2], &[Send(Message, 1)]];
    let mut case = case([three_chunks; 2], PROMPT, requests, GIVING_UP);
    case.setting.faults.loss = Fault::AtMost(3);
    case
}

fn abandoning<X: Machine>() -> Case<X, ()> {
    let sender = Settings { window: 1, idle: Some(Ticks(1)), ..SETTINGS };
    let requests: [&[_]; 2] = [&[Send(Frame, 2)], &[Send(Frame, 2), Abandon]];
    let scheduler = Scheduler::Asynchronous { in_flight: 2 };
    let mut case = case([sender, SETTINGS], scheduler, requests, GIVING_UP);
    case.setting.faults.loss = Fault::Unlimited;
    case
}

fn idle<X: Machine>() -> Case<X, ()> {
    let settings = Settings { probes: 1, idle: Some(Ticks(10)), ..SETTINGS };
    let requests: [&[_]; 2] = [&[Send(Frame, 1)], &[Send(Frame, 1)]];
    let mut case = case([settings; 2], Scheduler::Timed { delay: 1 }, requests, GIVING_UP);
    case.setting.faults.loss = Fault::AtMost(2);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

/// A model in which either end may discard its idle path at any time. A frame can then be lost
/// without a report, or arrive twice, so only `WHOLE` is checked.
fn forgetful<X: Machine>() -> Case<X, ()> {
    let settings = Settings { window: 1, idle: Some(Ticks(1)), ..SETTINGS };
    let requests: [&[_]; 2] = [&[Send(Frame, 2)], &[Send(Frame, 2)]];
    let mut case =
        case([settings; 2], Scheduler::Asynchronous { in_flight: 2 }, requests, &[WHOLE]);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

fn behind<X: Machine>() -> Case<X, ()> {
    let sender = Settings { idle: Some(Ticks(1)), rewinds: true, ..SETTINGS };
    let requests: [&[_]; 2] = [&[Send(Message, 1)], &[Send(Frame, 2), Send(Message, 1)]];
    case([sender, SETTINGS], PROMPT, requests, GIVING_UP)
}

/// A model in which the receiver can run out of memory. A receiver without memory still buffers
/// small messages, so the model uses a large message.
fn memory<X: Machine>() -> Case<X, ()> {
    let settings = Settings { chunk: 1250, probes: 1, is_short_of_memory: true, ..SETTINGS };
    let first = [Send(Message, 2), Send(Frame, 2)];
    let mut case = case([settings; 2], PROMPT, [&first, &[]], &[IN_ORDER, WHOLE, COUNTED]);
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

fn restart<X: Machine>() -> Case<X, ()> {
    let settings = Settings { probes: 1, ..SETTINGS };
    let mut case = case([settings; 2], PROMPT, [&[Send(Frame, 2)], &[Send(Frame, 1)]], GIVING_UP);
    let setting = &mut case.setting;
    setting.faults.loss = Fault::AtMost(1);
    setting.faults.crash = Fault::AtMost(1);
    setting.later_lives = setting.nodes.iter().filter_map(later_life).collect();
    setting.restarts = 1;
    case
}

/// A model in which the sender never notices that the MTU has shrunk, and goes on sending bundles.
/// All data must still arrive, which shows that delivery does not rely on MTU discovery.
fn shrinking<X: Machine>() -> Case<X, ()> {
    let settings = Settings { bundle: 60, probes: 2, ..SETTINGS };
    let later = [Send(Message, 2), Send(Frame, 3), Shrink];
    let mut case =
        case([settings; 2], PROMPT, [&[], &later], &[IN_ORDER, WHOLE, COUNTED, COMPLETE]);
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

/// A model in which a bundle can arrive before, between and after the retransmissions of its chunks.
fn bundles<X: Machine>() -> Case<X, ()> {
    let settings = Settings { bundle: 60, probes: 1, ..SETTINGS };
    let first = [Send(Message, 2), Send(Message, 1)];
    let mut case =
        case([settings; 2], Scheduler::Asynchronous { in_flight: 2 }, [&first, &[]], GIVING_UP);
    case.setting.faults.loss = Fault::Unlimited;
    case
}

fn overtaking<X: Machine>() -> Case<X, ()> {
    let settings = Settings { window: 1, probes: 1, ..SETTINGS };
    let requests: [&[_]; 2] = [&[Send(Frame, 2); 2], &[Send(Urgent, 2); 2]];
    let mut case = case([settings; 2], PROMPT, requests, &[IN_ORDER, WHOLE, COMPLETE]);
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

fn mtu<X: Machine>() -> Case<X, ()> {
    let settings = Settings { probes: 1, ..SETTINGS };
    let requests: [&[_]; 2] = [&[ProbeMtu], &[Send(Message, 2), Shrink]];
    let mut case =
        case([settings; 2], Scheduler::Asynchronous { in_flight: 2 }, requests, &[WHOLE, PROBED]);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}
