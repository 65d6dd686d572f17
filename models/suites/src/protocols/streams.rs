//! Suites for streams (reliable broadcast). Buffers and flow-control windows are tiny, so that a
//! few messages exercise every branch.
//!
//! A sender (the *origin*) packs its messages into a *stream* of numbered *segments*. These travel
//! down a tree, in which each *child* subscribes to the stream at its *parent*.

use bytes::Bytes;
use rumormill_contract::{Effect, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Local, Scheduler, Setting, Snapshot, group};
use rumormill_protocols::protocols::streams::{
    Content, Head, LENGTH, Message, Notice, PART_OVERHEAD, Part, Request, Settings, Streams,
};
use serde::{Deserialize, Serialize};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

type Machine = Streams<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::streams::Streams<ModelPeer>;

type Claim<X> = Property<X, Listener>;

const IN_ORDER: &str = "each message is delivered at most once, and in order";
const ALL_RECEIVE: &str = "every live node receives every message that was sent";
const BOUNDED: &str = "the store, the streams and their children are bounded";
const NO_FALSE_LOSS: &str = "no loss is reported of a message that its origin still stores";
const GOES_ON: &str = "no node waits for a child that has crashed";
const NOT_BLOCKED: &str = "nodes that accept no messages do not block their parent";

pub(super) fn suites() -> Vec<Suite> {
    vec![
        lossy_suite(),
        long_suite(),
        relayed_suite(),
        flooded_suite(),
        flooded_pair_suite(),
        crash_suite(),
        unread_suite(),
        claims_suite(),
        adversary_suite(),
    ]
}

fn lossy_suite() -> Suite {
    let about = "streams: two messages from one of two nodes, in any order; any message can be lost \
                 or duplicated";
    Suite::new("streams-2", about, lossy::<Machine>)
        .with_bugs(lossy::<Seeded>, &[("relies_on_its_source", ALL_RECEIVE)])
}

fn long_suite() -> Suite {
    let about = "streams: a short message and one of two segments from one of two nodes, in \
                 rounds; a message between the nodes is lost";
    Suite::new("streams-long-2", about, long::<Machine>)
        .with_bugs(long::<Seeded>, &[("relies_on_its_source", ALL_RECEIVE)])
}

fn relayed_suite() -> Suite {
    let about = "streams: a message of two segments from the first of three nodes, in rounds; the \
                 first knows the second, and the second the third";
    Suite::new("streams-relayed-3", about, relayed::<Machine>)
}

fn flooded_suite() -> Suite {
    let about = "streams: a short message from one of three nodes, in rounds; nothing is lost";
    Suite::new("streams-flooded-3", about, || flooded::<Machine>(3))
}

fn flooded_pair_suite() -> Suite {
    let about = "streams: a short message from one of two nodes, in rounds; nothing is lost";
    Suite::new("streams-flooded-2", about, || flooded::<Machine>(2))
        .cross_checking_liveness()
        .with_bugs(|| flooded::<Seeded>(2), &[("delivers_only_to_others", ALL_RECEIVE)])
}

fn crash_suite() -> Suite {
    let about = "streams: two messages from one of two nodes, in rounds; a node crashes";
    Suite::new("streams-crash-2", about, crash::<Machine>)
        .with_bugs(crash::<Seeded>, &[("waits_for_the_dead", GOES_ON)])
}

fn unread_suite() -> Suite {
    let about = "streams: two messages from one of three nodes, in rounds; the applications of the \
                 others accept no messages; a message between the nodes is lost";
    Suite::new("streams-unread-3", about, unread::<Machine>)
        .with_bugs(unread::<Seeded>, &[("asks_for_patience_for_ever", NOT_BLOCKED)])
}

fn claims_suite() -> Suite {
    let about = "streams: replies arrive within a period, and two messages are lost; a forged \
                 digest offers only later segments";
    Suite::new("streams-claims-2", about, claims::<Machine>)
        .with_external_peers()
        .with_bugs(claims::<Seeded>, &[("believes_the_first_answer", NO_FALSE_LOSS)])
}

fn adversary_suite() -> Suite {
    let about = "streams: an adversary sends forged messages to a node at any time";
    Suite::new("streams-adversary-1", about, adversary::<Machine>).with_external_peers().with_bugs(
        adversary::<Seeded>,
        &[("trusts_the_numbers_of_messages", IN_ORDER), ("stores_one_too_many", BOUNDED)],
    )
}

/// The messages that a node has delivered, in order, and the losses that it has reported.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Received {
    delivered: Vec<(ModelPeer, u64)>,
    /// The reported losses, each as the origin and the first and last sequence number.
    missed: Vec<(ModelPeer, u64, u64)>,
}

/// An application that records messages and losses.
pub(super) struct Listener;

impl<X: Protocol<ModelPeer>> Application<X> for Listener {
    type State = Received;

    fn on_effect(
        &self,
        _: ModelPeer,
        received: &mut Received,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        if let Effect::Notify(notice) = effect {
            match recast(notice) {
                Notice::Delivered(rumor) => {
                    received.delivered.push((rumor.id.origin, rumor.id.sequence));
                }
                Notice::Missed { origin, first, last } => {
                    received.missed.push((origin, first, last));
                }
                Notice::Has { .. } | Notice::NotSent(_) | Notice::TurnedAway(_) => {}
            }
        }
        Vec::new()
    }
}

/// Minimal settings. A segment holds three bytes, which is enough for a one-byte message or one
/// fragment of a longer message.
pub(super) fn tiny() -> Settings {
    Settings {
        margin: i16::MAX,
        tick: Ticks(1),
        period: Ticks(1),
        patience: 1,
        max_message: PART_OVERHEAD + LENGTH as u32 + 1,
        max_payload: 6,
        store: 5,
        credit: 2,
        subscribers: 2,
        streams: 2,
        for_neighbors: 0,
        forget_after: None,
        young: 0,
    }
}

/// A cluster in which node 0 sends these messages at its start.
fn setting<X: Protocol<ModelPeer>>(
    nodes: u8,
    messages: &[&'static [u8]],
    scheduler: Scheduler,
) -> Setting<X, Listener> {
    let nodes = group(nodes, &recast(&Machine::new(tiny())));
    let request = |message| recast(&Request::Broadcast(Bytes::from_static(message)));
    let first_requests = messages.iter().map(|&message| (ModelPeer(0), request(message)));
    Setting { first_requests: first_requests.collect(), ..Setting::new(nodes, Listener, scheduler) }
}

fn lossy<X: Protocol<ModelPeer>>() -> Case<X, Listener> {
    let mut setting = setting(2, &[b"a", b"b"], Scheduler::Asynchronous { in_flight: 2 });
    setting.faults.loss = Fault::Unlimited;
    setting.faults.duplication = Fault::Unlimited;
    let all_receive = all_receive(PropertyKind::PossibleFromEverywhere, 2);
    Case { setting, properties: vec![in_order(), all_receive, bounded()] }
}

fn long<X: Protocol<ModelPeer>>() -> Case<X, Listener> {
    let mut setting = setting(2, &[b"a", b"long"], Scheduler::Rounds);
    setting.faults.loss = Fault::AtMost(1);
    let all_receive = all_receive(PropertyKind::AlmostSurelyIfFair, 2);
    Case { setting, properties: vec![in_order(), all_receive, bounded()] }
}

fn relayed<X: Protocol<ModelPeer>>() -> Case<X, Listener> {
    let mut setting = setting(3, &[b"long"], Scheduler::Rounds);
    setting.nodes = with_views(&[&[1], &[2], &[]], 1, &Machine::new(tiny()));
    setting.stop = Some(Box::new(|at| have_all(1, at)));
    let all_receive = all_receive(PropertyKind::AlmostSurelyIfFair, 1);
    Case { setting, properties: vec![in_order(), all_receive, bounded()] }
}

fn flooded<X: Protocol<ModelPeer>>(nodes: u8) -> Case<X, Listener> {
    let mut setting = setting(nodes, &[b"a"], Scheduler::Rounds);
    setting.stop = Some(Box::new(|at| have_all(1, at)));
    setting.symmetric = nodes > 2;
    let all_receive = all_receive(PropertyKind::Surely, 1);
    Case { setting, properties: vec![in_order(), all_receive, bounded()] }
}

fn crash<X: Protocol<ModelPeer>>() -> Case<X, Listener> {
    let mut setting = setting(2, &[b"a", b"b"], Scheduler::Rounds);
    setting.faults.crash = Fault::AtMost(1);
    let goes_on = Claim::new(GOES_ON, PropertyKind::AgainIfFair, |at| {
        at.alive().all(|local| {
            machine(local).streams().iter().all(|stream| {
                let mut subscribers = stream.subscribers.iter();
                subscribers.all(|it| it.acknowledged == stream.next || at.is_alive(it.peer))
            })
        })
    });
    Case { setting, properties: vec![in_order(), goes_on] }
}

/// Checks that two subscribers that never read cannot block the sender for ever. The model allows
/// one lost message, which lets the two subscriptions begin in different periods.
fn unread<X: Protocol<ModelPeer>>() -> Case<X, Listener> {
    let mut setting = setting(3, &[b"a", b"b"], Scheduler::Rounds);
    setting.nodes = with_views(&[&[1, 2], &[], &[]], 2, &Machine::new(tiny()));
    setting.faults.loss = Fault::AtMost(1);
    let refusals = [1, 2].map(|node| (ModelPeer(node), recast(&Request::Accept(false))));
    setting.first_requests.extend(refusals);
    let not_blocked = Claim::new(NOT_BLOCKED, PropertyKind::AgainIfFair, |at| {
        at.alive().all(|local| machine(local).streams().iter().all(|it| it.subscribers.is_empty()))
    });
    Case { setting, properties: vec![in_order(), not_blocked] }
}

/// A peer outside the model claims to have segment 1 of the stream, but not segment 0.
fn claims<X: Protocol<ModelPeer>>() -> Case<X, Listener> {
    let mut setting = setting(2, &[b"a", b"b"], Scheduler::Prompt { in_flight: 2 });
    setting.faults.loss = Fault::AtMost(2);
    let head = Head { origin: ModelPeer(0), age: 0, oldest: 1, next: 2 };
    let claim = Message::Heads { heads: vec![head], answer: true };
    setting.forgeries = vec![(ModelPeer(9), ModelPeer(1), recast(&claim))];
    Case { setting, properties: vec![in_order(), no_false_loss()] }
}

fn adversary<X: Protocol<ModelPeer>>() -> Case<X, Listener> {
    let mut setting = setting(1, &[b"a"], Scheduler::Asynchronous { in_flight: 1 });
    let (victim, outsider) = (ModelPeer(0), ModelPeer(9));
    let part = |(number, sequence)| {
        let content = Content::Messages(Bytes::from_static(b"\x01\0x"));
        Message::Part {
            origin: outsider,
            number,
            silence: 0,
            part: Part { sequence, key: None, content },
        }
    };
    let want = |next| Message::Want { origin: victim, next, credit: u16::MAX, lost: 1 };
    let head = |(origin, oldest, next)| {
        let heads = vec![Head { origin: ModelPeer(origin), age: 0, oldest, next }];
        Message::Heads { heads, answer: true }
    };
    let parts = [(0, 0), (1, 0), (1, 1), (2, 2), (3, 3), (4, 4), (5, 5), (u64::MAX, 0)].map(part);
    let others = [want(0), want(u64::MAX), head((10, 0, u64::MAX)), head((10, 1, 2))];
    for message in parts.into_iter().chain(others) {
        setting.forgeries.push((outsider, victim, recast(&message)));
    }
    Case { setting, properties: vec![in_order(), bounded()] }
}

fn machine<X: Protocol<ModelPeer>>(local: &Local<X, Received>) -> Machine {
    recast(&local.node.protocol)
}

fn in_order<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(IN_ORDER, PropertyKind::Always, |at| {
        at.locals().all(|local| {
            let delivered = &local.application.delivered;
            let is_later = |&(origin, sequence): &(ModelPeer, u64), index: usize| {
                let mut earlier = delivered[..index].iter();
                earlier.all(|other| other.0 != origin || other.1 < sequence)
            };
            delivered.iter().enumerate().all(|(index, message)| is_later(message, index))
        })
    })
}

fn all_receive<X: Protocol<ModelPeer>>(kind: PropertyKind, messages: usize) -> Claim<X> {
    Claim::new(ALL_RECEIVE, kind, move |at| have_all(messages, at))
}

fn have_all<X: Protocol<ModelPeer>>(messages: usize, at: &Snapshot<'_, X, Listener>) -> bool {
    at.alive().all(|local| local.application.delivered.len() == messages)
}

fn bounded<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(BOUNDED, PropertyKind::Always, |at| at.of_each(is_bounded).all(|bounded| *bounded))
}

fn is_bounded<X: Protocol<ModelPeer>>(local: &Local<X, Received>) -> bool {
    let (machine, limits) = (machine(local), tiny());
    let streams = machine.streams();
    let stored: usize = streams.iter().map(|stream| stream.stored()).sum();
    stored <= limits.store as usize
        && streams.len() <= usize::from(limits.streams)
        && streams.iter().all(|it| it.subscribers.len() <= usize::from(limits.subscribers))
}

/// No message is reported lost while its origin stores it. Assumes one message in each segment.
fn no_false_loss<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(NO_FALSE_LOSS, PropertyKind::Always, |at| {
        let origins = at.locals().map(|local| (local.node.me(), machine(local)));
        let stored: Vec<(ModelPeer, u64)> = origins
            .flat_map(|(me, machine)| {
                let own = machine.streams().first().into_iter().flat_map(|own| own.parts().iter());
                own.map(|part| (me, part.sequence)).collect::<Vec<_>>()
            })
            .collect();
        at.locals().flat_map(|local| &local.application.missed).all(|&(origin, first, last)| {
            !stored.iter().any(|&(me, number)| me == origin && (first..=last).contains(&number))
        })
    })
}
