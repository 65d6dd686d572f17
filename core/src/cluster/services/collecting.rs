//! Implements [`linger`](crate::cluster::Config::linger): drives the
//! [collecting](rumormill_protocols::protocols::collecting) protocol, which carries short writes and broadcasts.
//!
//! The protocol gets each update to the members, whichever collector is chosen. The parts of this service
//! only make that fast:
//!
//! | part | role of the node | job |
//! |---|---|---|
//! | [`participants`] | any | lists the members that take part, in the order in which they become collectors |
//! | [`quota`] | sender | decides whether a service is quiet enough to linger |
//! | [`choice`] | sender | chooses the collector, avoids bad ones, and gives up on overloaded ones |
//! | [`trips`] | sender | measures how well the collector works |
//! | [`complaints`] | collector | decides to resign |
//! | [`relays`] | collector | plans the route, and demotes slow relays |
//! | [`sending`] | collector or relay | goes round a silent child, skips a lagging one, and detects overload |
//!
//! All nodes choose the collector by the same hash, so they need no election. The collector sends
//! each batch to nine members, down a tree that enters each zone once. Faults have these effects:
//!
//! | situation | what happens |
//! |---|---|
//! | the collector crashes | Updates are about a second late, and the senders choose the next collector. |
//! | the collector is slow or loses datagrams | Within 5 s, the senders choose the next collector. They try the first one again after 30 s, and then ever more rarely. |
//! | the collector's link cannot carry the batches | It refuses updates, which are then up to 5 s late. A sender that two collectors refuse stops lingering until it tries them again. |
//! | some members cannot reach the collector | Those members use the next collector, and get the batches of the first one through another member. |
//! | the collector leaves | It first passes on what it holds. |
//! | a relay crashes | The members behind it fetch the lost batch by anti-entropy, usually within a second. Later batches go round the relay. |
//! | a relay is slow | The senders behind it complain, and the relay becomes a leaf of the tree. If none of those members lingers, the relay keeps its place. They then get each update late, or by anti-entropy. |
//! | a member lags behind all senders together | Batches skip that member. Its replica is stale with the cause `lagging` within 3 s, and fetches what it lacks. |
//!
//! Anti-entropy may fetch a write from its writer while the write still lingers.

mod choice;
mod complaints;
mod participants;
mod quota;
mod relays;
mod sending;
mod trips;
mod update;

use alloc::collections::VecDeque;
use core::mem;
use core::time::Duration;

use bytes::Bytes;

use self::choice::Choice;
use self::complaints::Complaints;
use self::participants::Participants;
pub(super) use self::participants::hash;
pub(super) use self::quota::Quota;
use self::relays::Relays;
use self::sending::{is_overloaded, send};
use self::trips::{Delay, Trips};
pub(crate) use self::update::Update;
use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::protocols::collecting::{Collecting, Handover, Message, Notice, Request};

use super::Service;
use super::machine::ServiceMachine;
use crate::cluster::Config;
use crate::cluster::config::ticks;
use crate::cluster::context::Cx;
use crate::cluster::view::{MemberChange, NodeView};
use crate::transport::frame::{Extension, Frame};
use crate::transport::path::Class;

pub(crate) struct CollectingService {
    pub(super) protocol: ServiceMachine<Collecting<SocketPeer>>,
    participants: Participants,
    choice: Choice,
    trips: Trips,
    complaints: Complaints,
    relays: Relays,
    /// The delivered updates that their services have not taken yet.
    delivered: VecDeque<Bytes>,
    /// Whether this node has handed an update over since it last expedited its updates.
    has_handed_over: bool,
}

impl CollectingService {
    pub(crate) fn new(config: &Config, seed: u64) -> Self {
        Self {
            protocol: ServiceMachine::new(Collecting::new(config.collecting()), send, seed),
            participants: Participants::default(),
            choice: Choice::default(),
            trips: Trips::default(),
            complaints: Complaints::default(),
            relays: Relays::new(seed),
            delivered: VecDeque::new(),
            has_handed_over: false,
        }
    }

    /// Whether this node's updates can linger now.
    pub(super) fn is_available(&mut self, cx: &Cx<'_>) -> bool {
        let is_wanted = !cx.view.config.linger.is_zero();
        is_wanted
            && cx.lifecycle.has_joined()
            && !cx.lifecycle.is_leaving()
            && self.participants.ranked(cx.view).len() > 1
            && !self.choice.has_given_up(cx.view)
    }

    /// The live members that get no batches.
    pub(super) fn outsiders(&mut self, view: &NodeView) -> &[SocketPeer] {
        self.participants.outsiders(view)
    }

    pub(super) fn hand_over(&mut self, cx: &mut Cx<'_>, update: &Update) {
        let update = update.encoded();
        let collector = self.choice.collector(cx.view, self.participants.ranked(cx.view));
        self.relays.note_collector(cx.view, collector);
        self.trips.begin(cx, collector, &update);
        let timeout = ticks(self.trips.timeout(cx.view));
        cx.metrics.mechanisms.lingering_updates += 1;
        self.has_handed_over = true;
        self.request(cx, Request::HandOver(Handover { update, collector, timeout }));
    }

    /// Sends this node's lingering updates at once, followed by these new ones.
    pub(super) fn release(&mut self, cx: &mut Cx<'_>, new: &[Update]) {
        self.request(cx, Request::Release(new.iter().map(Update::encoded).collect()));
    }

    /// Sends this node's lingering updates ahead of a confirmed call. They take no relays, since the
    /// call may reach a member directly.
    pub(crate) fn expedite(&mut self, cx: &mut Cx<'_>) {
        if mem::take(&mut self.has_handed_over) {
            self.request(cx, Request::Expedite);
        }
    }

    /// The next update that has arrived. A malformed update is counted, and skipped.
    pub(crate) fn poll_update(&mut self, cx: &mut Cx<'_>) -> Option<Update> {
        loop {
            match Update::decoded(&self.delivered.pop_front()?) {
                Ok(update) => return Some(update),
                Err(_) => cx.transport.garbled += 1,
            }
        }
    }

    pub(crate) fn has_updates(&self) -> bool {
        !self.delivered.is_empty()
    }

    pub(super) fn on_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        message: Message<SocketPeer>,
    ) {
        if let Message::Collect { .. } = message {
            self.renew_route(cx);
            if is_overloaded(cx, self.relays.children()) {
                // The update does not return, so its sender passes it on to all members.
                return self.resign(cx, &[from]);
            }
            cx.metrics.mechanisms.collected_updates += 1;
            self.complaints.on_update(cx.view, from);
        }
        self.step(cx, Event::Message { from, message });
    }

    pub(super) fn on_complaint(&mut self, view: &NodeView, from: SocketPeer, is_late: bool) {
        self.complaints.on_complaint(view, from);
        if is_late {
            self.relays.blame_those_above(view, from);
        }
    }

    pub(super) fn on_resignation(&mut self, view: &NodeView, from: SocketPeer) {
        self.choice.on_resignation(view, from);
    }

    fn resign(&mut self, cx: &mut Cx<'_>, senders: &[SocketPeer]) {
        self.choice.avoid(cx.view, cx.view.id());
        tell(cx, senders, Extension::Resignation);
    }

    fn request(&mut self, cx: &mut Cx<'_>, request: Request<SocketPeer>) {
        self.renew_route(cx);
        self.step(cx, Event::Request(request));
    }

    /// Call this before each step that may begin a batch.
    fn renew_route(&mut self, cx: &mut Cx<'_>) {
        if let Some(route) = self.relays.poll(cx, self.participants.ranked(cx.view)) {
            self.step(cx, Event::Request(Request::Route(route)));
        }
    }

    fn step(&mut self, cx: &mut Cx<'_>, event: Event<SocketPeer, Collecting<SocketPeer>>) {
        self.protocol.step(cx, event);
        while let Some(notice) = self.protocol.host.poll_notice() {
            match notice {
                Notice::Delivered(updates) => {
                    if let Some(delay) = self.trips.on_batch(cx, &updates) {
                        self.on_delay(cx, delay);
                    }
                    self.delivered.extend(updates);
                }
                Notice::Overdue(collector) => {
                    cx.metrics.mechanisms.overdue_updates += 1;
                    self.trips.abandon();
                    self.choice.on_overdue(cx.view, collector);
                    tell(cx, &[collector], Extension::Complaint { is_late: true });
                }
            }
        }
    }

    fn on_delay(&mut self, cx: &mut Cx<'_>, Delay { collector, is_late, is_lasting }: Delay) {
        tell(cx, &[collector], Extension::Complaint { is_late });
        if is_lasting {
            self.choice.avoid(cx.view, collector);
        }
    }

    fn invalidate(&mut self) {
        self.participants.invalidate();
        self.relays.invalidate();
    }
}

impl Service for CollectingService {
    fn deadline(&self, view: &NodeView) -> Option<Duration> {
        if self.has_updates() { Some(view.now) } else { self.protocol.host.deadline() }
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        if self.protocol.host.deadline().is_some_and(|at| at <= cx.now) {
            self.renew_route(cx);
        }
        while let Some(timer) = self.protocol.host.pop_due(cx.now) {
            self.step(cx, timer);
        }
        if let Some(senders) = self.complaints.judge(cx.lifecycle) {
            self.resign(cx, &senders);
        }
    }

    fn on_member(&mut self, _: &mut Cx<'_>, _: &MemberChange) {
        self.invalidate();
    }

    fn review(&mut self, cx: &mut Cx<'_>) {
        self.choice.review(cx.view);
    }

    fn flush(&mut self, cx: &mut Cx<'_>) {
        self.request(cx, Request::Leave);
        let senders = self.complaints.take_senders();
        self.resign(cx, &senders);
    }
}

fn tell(cx: &mut Cx<'_>, to: &[SocketPeer], extension: Extension) {
    cx.send_bulk(to, Class::Plain, &Frame::Extension(extension), Bytes::new());
}
