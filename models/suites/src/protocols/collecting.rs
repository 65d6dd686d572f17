//! Suites for collecting, which lets the updates of many senders travel together. The models are timed.
//!
//! Each model gives an update a *deadline*, by which all running members must have it. Nodes 0 and 1 send,
//! and node 2 is their usual collector.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::identity;

use bytes::Bytes;
use rumormill_contract::{
    Context, Neighborhood, Never, Node, Pending, Protocol, Route, Ticks, Wiring,
};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::collecting::{
    Collecting, Handover, Message, Notice, Request, Settings,
};
use rumormill_protocols::protocols::fanout::{self, Zone};
use serde::{Deserialize, Serialize};

use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = Collecting<ModelPeer>;
type Seeded = bugs::collecting::Collecting<ModelPeer>;
type World<X> = Case<Host<X>, ()>;

const PUNCTUAL: &str = "no update waits for longer than the linger of its sender";
const TOGETHER: &str = "the updates of two senders travel in one batch";
const ONCE: &str = "while its collector works, no update arrives twice";
const SURVIVES: &str = "an update reaches all members in time, even if its collector fails";
const RELEASED: &str = "a release or a departure sends at once what lingers";
const EXPEDITED: &str = "an expedited update reaches all members at once, and needs no relay";

const COLLECTOR: u8 = 2;

pub(super) fn suites() -> Vec<Suite> {
    let shared_about = "collecting: two of three nodes with different lingers hand three updates to the \
                        third, at any time; batches travel down a chain";
    let rivals_about =
        "collecting: each of three nodes hands an update to another collector, at any time";
    let crash_about = "collecting: two of three nodes hand three updates to the third, which crashes at \
                       any time";
    let slow_about = "collecting: an update may return after its sender's timeout";
    let released_about =
        "collecting: a sender releases its update, and the collector leaves, at any time";
    let expedited_about =
        "collecting: a sender expedites its update, and its only relay crashes, at any time";
    vec![
        Suite::new("collecting-3", shared_about, shared::<Machine>).with_bugs(
            shared::<Seeded>,
            &[
                ("holds_for_the_first_linger", PUNCTUAL),
                ("restarts_the_linger", PUNCTUAL),
                ("passes_each_update_on", TOGETHER),
                ("keeps_returned_updates", ONCE),
            ],
        ),
        Suite::new("collecting-rivals-3", rivals_about, rivals::<Machine>)
            .with_bugs(rivals::<Seeded>, &[("assumes_one_collector", PUNCTUAL)]),
        Suite::new("collecting-crash-3", crash_about, crash::<Machine>).with_bugs(
            crash::<Seeded>,
            &[
                ("awaits_only_the_first_update", SURVIVES),
                ("takes_any_batch_for_its_own", SURVIVES),
            ],
        ),
        Suite::new("collecting-slow-3", slow_about, slow::<Machine>)
            .with_bugs(slow::<Seeded>, &[("trusts_its_collector", SURVIVES)]),
        Suite::new("collecting-released-3", released_about, released::<Machine>).with_bugs(
            released::<Seeded>,
            &[
                ("releases_only_new_updates", RELEASED),
                ("leaves_with_held_updates", RELEASED),
                ("holds_while_leaving", RELEASED),
            ],
        ),
        Suite::new("collecting-expedited-3", expedited_about, expedited::<Machine>)
            .with_bugs(expedited::<Seeded>, &[("expedites_through_relays", EXPEDITED)]),
    ]
}

fn shared<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting([2, 4, 0], 1, 0);
    setting.requests = vec![
        hand_over(0, "a", COLLECTOR, Timing { timeout: 3, deadline: 3 }),
        hand_over(0, "b", COLLECTOR, Timing { timeout: 3, deadline: 3 }),
        hand_over(1, "c", COLLECTOR, Timing { timeout: 5, deadline: 5 }),
    ];
    let together = claim(TOGETHER, PropertyKind::Sometimes, |hosts| {
        hosts.iter().any(|it| it.has_seen_all_at_once)
    });
    Case { setting, properties: vec![in_time(PUNCTUAL), together, once()] }
}

fn rivals<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting([2; 3], 2, 0);
    let timing = Timing { timeout: 4, deadline: 3 };
    setting.requests = vec![
        hand_over(0, "a", 1, timing),
        hand_over(1, "b", COLLECTOR, timing),
        hand_over(COLLECTOR, "c", COLLECTOR, timing),
    ];
    Case { setting, properties: vec![in_time(PUNCTUAL), once()] }
}

/// The timeout of an update begins when the earlier ones have returned, so the deadline allows two.
fn crash<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting([1; 3], 2, 0);
    let timing = Timing { timeout: 2, deadline: 5 };
    setting.requests = vec![
        hand_over(0, "a", COLLECTOR, timing),
        hand_over(0, "b", COLLECTOR, timing),
        hand_over(1, "c", COLLECTOR, timing),
        (ModelPeer(COLLECTOR), Input::Crash),
    ];
    Case { setting, properties: vec![in_time(SURVIVES)] }
}

fn slow<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting([1; 3], 2, 3);
    setting.requests = vec![hand_over(0, "a", COLLECTOR, Timing { timeout: 2, deadline: 6 })];
    Case { setting, properties: vec![in_time(SURVIVES)] }
}

fn released<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting([3; 3], 2, 0);
    let timing = Timing { timeout: 4, deadline: 4 };
    setting.requests = vec![
        hand_over(0, "a", COLLECTOR, timing),
        (ModelPeer(0), Input::Now(Request::Release(vec!["b".into()]))),
        (ModelPeer(COLLECTOR), Input::Now(Request::Leave)),
    ];
    Case { setting, properties: vec![in_time(RELEASED)] }
}

/// Batches travel down a chain, in which node 1 relays for node 0.
fn expedited<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting([3; 3], 1, 0);
    setting.requests = vec![
        hand_over(0, "a", COLLECTOR, Timing { timeout: 4, deadline: 5 }),
        (ModelPeer(0), Input::Now(Request::Expedite)),
        (ModelPeer(1), Input::Crash),
    ];
    Case { setting, properties: vec![in_time(EXPEDITED)] }
}

/// Three nodes with these lingers. A message takes up to `delay` ticks.
fn setting<X: Protocol<ModelPeer>>(
    lingers: [u32; 3],
    fanout: u8,
    delay: u16,
) -> Setting<Host<X>, ()> {
    let peers = || (0..3).map(ModelPeer);
    let node = |(me, linger)| {
        let host = Host {
            machine: recast(&Machine::new(Settings { linger: Ticks(linger), capacity: 4, fanout })),
            has_crashed: false,
            is_leaving: false,
            entrusted: BTreeSet::new(),
            due: BTreeSet::new(),
            delivered: BTreeMap::new(),
            has_seen_all_at_once: false,
        };
        Node::new(Neighborhood::of(me, peers()), host)
    };
    let nodes = peers().zip(lingers).map(node).collect();
    Setting::new(nodes, (), Scheduler::Timed { delay })
}

/// The ticks after a handover at which its sender goes round the collector, and at which all members must
/// have the update.
#[derive(Clone, Copy)]
struct Timing {
    timeout: u32,
    deadline: u32,
}

fn hand_over(
    sender: u8,
    update: &'static str,
    collector: u8,
    timing: Timing,
) -> (ModelPeer, Input) {
    let collector = ModelPeer(collector);
    let handover = Handover { update: update.into(), collector, timeout: Ticks(timing.timeout) };
    (ModelPeer(sender), Input::HandOver(handover, Ticks(timing.deadline)))
}

fn in_time<X: Protocol<ModelPeer>>(name: &'static str) -> Property<Host<X>, ()> {
    claim(name, PropertyKind::Always, |hosts| {
        let mut due = hosts.iter().flat_map(|host| &host.due);
        due.all(|update| hosts.iter().all(|it| it.has_crashed || it.delivered.contains_key(update)))
    })
}

fn once<X: Protocol<ModelPeer>>() -> Property<Host<X>, ()> {
    claim(ONCE, PropertyKind::Always, |hosts| {
        hosts.iter().flat_map(|host| host.delivered.values()).all(|is_repeated| !is_repeated)
    })
}

fn claim<X: Protocol<ModelPeer>>(
    name: &'static str,
    kind: PropertyKind,
    holds: fn(&[&Host<X>]) -> bool,
) -> Property<Host<X>, ()> {
    Property::new(name, kind, move |at: &Snapshot<'_, Host<X>, ()>| {
        holds(&Vec::from_iter(at.locals().map(|local| &local.node.protocol)))
    })
}

/// A node that keeps the deadlines of updates. `X` is `Collecting`, or its copy with seeded bugs. An update
/// is known by its only byte.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host<X> {
    machine: X,
    has_crashed: bool,
    is_leaving: bool,
    /// The updates that this node has sent or collected.
    entrusted: BTreeSet<u8>,
    /// The updates whose deadline has passed.
    due: BTreeSet<u8>,
    /// The delivered updates, and whether each has arrived more than once.
    delivered: BTreeMap<u8, bool>,
    /// Whether one batch has had three updates.
    has_seen_all_at_once: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Input {
    /// Hands an update over, with its deadline.
    HandOver(Handover<ModelPeer>, Ticks),
    /// Makes a request after which the entrusted updates must not wait any longer.
    Now(Request<ModelPeer>),
    Crash,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer<T> {
    Machine(T),
    Deadline(u8),
}

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

impl<X: Protocol<ModelPeer>> Host<X> {
    fn step(
        &mut self,
        context: &mut Cx<'_, X>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        if self.has_crashed {
            return;
        }
        let notices = RefCell::new(Vec::<Notice<ModelPeer>>::new());
        let route = |notice| {
            notices.borrow_mut().push(recast(&notice));
            Route::Nowhere
        };
        let wiring = Wiring { message: identity, timer: Timer::Machine, route };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.machine, context));
        for notice in notices.into_inner() {
            if let Notice::Delivered(updates) = notice {
                self.on_delivered(&updates);
            }
        }
    }

    fn on_delivered(&mut self, updates: &[Bytes]) {
        self.has_seen_all_at_once |= updates.len() == 3;
        for update in updates {
            self.delivered.insert(update[0], self.delivered.contains_key(&update[0]));
        }
    }

    fn request(&mut self, context: &mut Cx<'_, X>, request: &Request<ModelPeer>) {
        self.step(context, |machine, context| machine.on_request(context, recast(request)));
    }

    /// Moves the deadlines of the entrusted updates to the next tick.
    fn hurry(&self, context: &mut Cx<'_, X>) {
        for update in &self.entrusted {
            context.set_timer(Ticks(1), Timer::Deadline(*update));
        }
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = X::Message;
    type Timer = Timer<X::Timer>;
    type Request = Input;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Cx<'_, X>) {
        let members = context.neighborhood().peers().iter().map(|it| (Zone::default(), *it));
        let route = fanout::Route::new(Zone::default(), members);
        self.request(context, &Request::Route(route));
    }

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, message: X::Message) {
        if let Message::<ModelPeer>::Collect { update, .. } = recast(&message) {
            self.entrusted.insert(update[0]);
        }
        if self.is_leaving {
            self.hurry(context);
        }
        self.step(context, |machine, context| machine.on_message(context, from, message));
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: Self::Timer) {
        match timer {
            Timer::Machine(timer) => {
                self.step(context, |machine, context| machine.on_timer(context, timer))
            }
            Timer::Deadline(update) => _ = self.due.insert(update),
        }
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, input: Input) {
        match input {
            Input::HandOver(handover, deadline) => {
                self.entrusted.insert(handover.update[0]);
                context.set_timer(deadline, Timer::Deadline(handover.update[0]));
                self.request(context, &Request::HandOver(handover));
            }
            Input::Now(request) => {
                if let Request::Release(new) = &request {
                    self.entrusted.extend(new.iter().map(|update| update[0]));
                }
                self.is_leaving |= request == Request::Leave;
                self.hurry(context);
                self.request(context, &request);
            }
            Input::Crash => self.has_crashed = true,
        }
    }
}
