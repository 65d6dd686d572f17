//! Serves one placement on this node. Runs the handover protocol, which moves shards between
//! members, and turns its notices and incoming calls into jobs for the application.
//!
//! A shard's *owner* is the participant that the placement assigns it to, and its *holder* is the
//! participant that currently has its state. A node *drains* by setting its weight to 0 and handing
//! all its shards over. An `Obstacle` is a reason why the node may not start missing shards with an
//! empty state.
//!
//! If nobody takes the shards of a leaving node, the node is their *last holder*: it stops them, so
//! that the application can store their states. The handover protocol still counts these shards as
//! held, so no other member starts them before this node has left.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::subject::Subject;
use rumormill_contract::trace::{Budget, Section};
use rumormill_contract::{Event, Input, SocketPeer};
use rumormill_protocols::driver::{Host, Recordable};
use rumormill_protocols::protocols::handover::{
    Envelope, Handover, Leg, Message, Notice, Origin, Request, Settings, Timer, View,
};

use super::damping::Damping;
use super::departure::{Departure, Milestone};
use super::directory::Participants;
use super::jobs::{Mailbox, Outcome, Queued};
use super::options::Tag;
use super::reminders::Reminders;
use super::silence::Silence;
use super::survey::Survey;
use super::table::shard_of;
use super::{
    Call, Obstacle, Options, PlacementError, Problem, ServingStatus, Shard, Task, warn, wire,
};
use crate::cluster::config::TICK;
use crate::cluster::context::Cx;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::queries::{CallError, QueriesService, Query, QueryId};
use crate::cluster::services::error::{check_joined, check_listed};
use crate::cluster::view::NodeView;
use crate::transport::frame::Frame;
use crate::transport::path::Class;

type Machine = Handover<SocketPeer>;

/// The node warns when an `Obstacle` has blocked missing shards for this many probe intervals.
/// Brief obstacles are normal during startup.
const GRACE_INTERVALS: u32 = 5;

pub(super) struct Server {
    pub(super) name: Subject,
    handler: Subject,
    pub(super) options: Options,
    machine: Machine,
    host: Host<Machine>,
    /// Whether the participants and owners known to the handover protocol may be outdated.
    pub(super) is_stale: bool,
    /// Before this node starts empty shards, a *survey* asks the other members whether they serve
    /// the placement. This finds participants whose tags have not arrived yet. `None` once the
    /// survey is complete. Receiving a shard also ends the survey, because the node that created
    /// that shard had already completed one.
    survey: Option<Survey>,
    /// Whether some live participant has a weight above 0, and so can take shards.
    has_taker: bool,
    /// The number of failed participants, if they are so many that the node refuses calls.
    pub(super) cut_off_from: Option<usize>,
    /// The number of consecutive probe intervals in which an obstacle kept missing shards from
    /// starting, or a silent participant held up the drain.
    obstructed: u32,
    silence: Silence,
    reminders: Reminders,
    damping: Damping,
    /// Whether the node announces that it is damped.
    is_damped: bool,
    drained_at: Duration,
    pub(super) departure: Departure,
    is_last_holder: bool,
    /// The states of the shards that this node has stopped as their last holder.
    stopped: BTreeMap<Shard, Bytes>,
    /// The shards that the application has stopped as their last holder, and that have had no call
    /// or other state since.
    stored: BTreeSet<Shard>,
    mailboxes: BTreeMap<Shard, Mailbox>,
    /// The shards that may have a job now.
    touched: BTreeSet<Shard>,
    /// The shards whose failed job is retried in the next probe interval.
    paused: Vec<Shard>,
    /// The members that have offered shards to this node.
    holders: BTreeMap<Shard, SocketPeer>,
    /// The transfer counters and the current `Obstacle`. The `status` method computes the other
    /// fields.
    status: ServingStatus,
}

impl Server {
    pub(super) fn new(view: &NodeView, name: Subject, handler: Subject, options: Options) -> Self {
        Self {
            name,
            handler,
            options,
            machine: Handover::new(Settings::default()),
            host: Host::new(TICK, 0),
            is_stale: true,
            survey: Some(Survey::default()),
            has_taker: false,
            cut_off_from: None,
            obstructed: 0,
            silence: Silence::default(),
            reminders: Reminders::default(),
            damping: Damping::new(view.config.probe_interval()),
            is_damped: false,
            drained_at: Duration::ZERO,
            departure: Departure::default(),
            is_last_holder: false,
            stopped: BTreeMap::new(),
            stored: BTreeSet::new(),
            mailboxes: BTreeMap::new(),
            touched: BTreeSet::new(),
            paused: Vec::new(),
            holders: BTreeMap::new(),
            status: ServingStatus::default(),
        }
    }

    pub(super) fn deadline(&self, now: Duration) -> Option<Duration> {
        if self.is_stale || !self.touched.is_empty() {
            return Some(now);
        }
        self.host.deadline().into_iter().chain(self.reminders.deadline()).min()
    }

    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        while let Some(timer) = self.host.pop_due(cx.now) {
            // A last holder does not retry shards whose states were too large to move. Each retry
            // would restart and stop them. That counts as progress, so it would keep postponing the
            // node's departure.
            if !(self.is_last_holder && matches!(timer, Event::Timer(Timer::Retry))) {
                self.step(cx, timer);
            }
        }
        if let Some((to, request)) = self.reminders.poll(cx.now, &self.machine) {
            cx.send(&to, Frame::Handover(self.name.clone(), request.into()));
        }
    }

    /// The tag that this node announces. Damping leaves the application's weight in `options`.
    pub(super) fn announced_tag(&self) -> Tag {
        if self.is_damped { self.options.tag.damped() } else { self.options.tag }
    }

    pub(super) fn observe_outage(&mut self, cx: &Cx<'_>) {
        let is_in_outage = cx.lifecycle.outage().is_some() || cx.lifecycle.has_resumed();
        let hold = self.damping.hold();
        self.damping.observe(cx.now, is_in_outage);
        // Before the node withdraws, `follow` must count the members that would take its shards.
        self.is_stale |= self.damping.hold() != hold;
    }

    /// Begins or ends the damping if that is due, and returns whether it was.
    pub(super) fn apply_damping(&mut self, cx: &mut Cx<'_>) -> bool {
        let hold = self.damping.hold();
        if self.is_stale || self.is_damped == hold.is_some() {
            return false;
        }
        self.is_damped = hold.is_some();
        warn(cx, self.name.as_str(), hold.map_or(Problem::DampingEnded, Problem::Damped));
        true
    }

    pub(super) fn review(&mut self, cx: &mut Cx<'_>) {
        self.observe_outage(cx);
        if let Some(failed) = self.cut_off_from {
            warn(cx, self.name.as_str(), Problem::CutOff(failed));
        }
        self.is_stale |= self.status.obstacle.is_some() || !is_list_reliable(cx.lifecycle);
        self.survey.iter_mut().for_each(|it| it.review(cx));
        for shard in mem::take(&mut self.paused) {
            self.touched.insert(shard);
            self.mailboxes.entry(shard).and_modify(Mailbox::resume);
        }
        for reroute in self.silence.review(cx, &self.machine) {
            self.request(cx, reroute);
        }
        let problem = match self.machine.view().is_draining {
            true => self.silence.longest(cx.view).map(|it| Problem::DrainBlocked(it.into())),
            false => self.waiting_for(cx.view).map(Problem::Waiting),
        };
        // Every founder first waits for members of an earlier run, so that wait deserves no warning.
        let is_founding = cx.lifecycle.machine.awaits_former_members();
        let problem =
            problem.filter(|it| !(is_founding && *it == Problem::Waiting(Obstacle::UncertainList)));
        self.obstructed = if problem.is_some() { self.obstructed.saturating_add(1) } else { 0 };
        if let Some(problem) = problem.filter(|_| self.obstructed > GRACE_INTERVALS) {
            warn(cx, self.name.as_str(), problem);
        }
    }

    /// What keeps the missing shards from starting. `None` if no shard is missing.
    pub(super) fn waiting_for(&self, view: &NodeView) -> Option<Obstacle> {
        if self.machine.missing().is_empty() {
            return None;
        }
        self.status.obstacle.clone().or_else(|| self.silence.longest(view).map(Obstacle::Silent))
    }

    /// Passes the current participants and shard owners to the handover protocol.
    pub(super) fn follow(
        &mut self,
        cx: &mut Cx<'_>,
        queries: &mut QueriesService,
        participants: &mut Participants,
    ) {
        self.is_stale = false;
        let me = cx.view.id();
        self.has_taker = participants.live().any(|(_, weight)| *weight > 0);
        let may_serve_alone =
            self.min_members(cx.view) <= 1 || self.options.tag.layout.waits_for_failed;
        let is_minority = participants.failed > participants.live().count();
        self.cut_off_from = (is_minority && !may_serve_alone).then_some(participants.failed);
        let other_takers = participants.undamped_takers().filter(|id| *id != me).count();
        let other_damped = participants.damped.iter().filter(|id| **id != me).count();
        self.damping.on_others(other_takers, other_damped);
        // A leaving node refuses calls if no other member can take its shards. The calls would
        // delay its departure, and would only change states that are about to be lost.
        queries.divert(&self.handler, self.has_taker || !cx.lifecycle.is_leaving());
        self.status.obstacle = self.find_obstacle(cx, queries, participants);
        let fingerprint = participants.fingerprint();
        let may_create = self.status.obstacle.is_none();
        let known = self.machine.view();
        if (known.fingerprint, known.may_create) == (fingerprint, may_create) {
            return;
        }
        // A new view begins all checks anew.
        self.reminders = Reminders::default();
        let table = participants.table(1);
        let owners =
            (0..table.shards()).flat_map(|it| table.owners_of(it)).map(|it| it.id()).collect();
        let others = participants.members.keys().copied().filter(|id| *id != me).collect();
        let is_draining = participants.members.get(&me).is_none_or(|(_, weight)| *weight == 0);
        self.request(
            cx,
            Request::View(View { others, owners, fingerprint, is_draining, may_create }),
        );
    }

    fn min_members(&self, view: &NodeView) -> u32 {
        let default = if view.config.expected_size == Some(1) { 1 } else { 2 };
        self.options.min_members.unwrap_or(default)
    }

    fn find_obstacle(
        &mut self,
        cx: &mut Cx<'_>,
        queries: &mut QueriesService,
        participants: &Participants,
    ) -> Option<Obstacle> {
        let least = self.min_members(cx.view);
        if participants.live().count() < least as usize {
            return Some(Obstacle::TooFewMembers(least));
        }
        if !is_list_reliable(cx.lifecycle) {
            return Some(Obstacle::UncertainList);
        }
        let unconfirmed = self.survey.as_mut()?.advance(cx, queries, &self.handler, participants);
        self.survey.take_if(|_| unconfirmed.is_none());
        unconfirmed.map(|id| Obstacle::Unconfirmed(cx.view.describe(id)))
    }

    pub(super) fn on_reply(&mut self, query: QueryId, result: &Result<Bytes, CallError>) {
        self.is_stale |= self.survey.as_mut().is_some_and(|it| it.on_reply(query, result));
    }

    pub(super) fn request(&mut self, cx: &mut Cx<'_>, request: Request<SocketPeer>) {
        self.step(cx, Event::Request(request));
    }

    pub(super) fn on_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        envelope: Envelope<SocketPeer>,
    ) {
        let origin = match envelope.leg {
            Leg::Direct => Some(from),
            Leg::From(origin) => Some(origin),
            Leg::To(_) => None,
        };
        if let Some(origin) = origin {
            self.silence.on_message(cx.now, origin, &envelope.message);
            self.reminders.on_message(origin, &envelope.message);
            if let Message::Got(_) = envelope.message {
                self.departure.on_progress(cx.now);
            }
        }
        self.step(cx, Event::Message { from, message: envelope });
    }

    fn step(&mut self, cx: &mut Cx<'_>, event: Event<SocketPeer, Machine>) {
        let Self { name, machine, host, reminders, .. } = &mut *self;
        let input = Input::Event(event);
        for (to, envelope) in host.step_beside(cx.now, machine, cx.view.neighborhood(), input) {
            for &hop in to.iter() {
                reminders.on_send(cx.now, hop, &envelope);
                if reminders.repeats_answer(hop, &envelope) {
                    cx.send(&[hop], Frame::Handover(name.clone(), envelope.clone()));
                }
            }
            send(cx, &to, name, envelope);
        }
        while let Some(notice) = self.host.poll_notice() {
            self.count(&notice);
            self.on_notice(cx, notice);
        }
    }

    fn on_notice(&mut self, cx: &mut Cx<'_>, notice: Notice<SocketPeer>) {
        use Origin::{Empty, Kept, Received, Returned};
        if let Notice::Start(shard, Empty | Received(_)) | Notice::Merge(shard, _) = &notice {
            self.stored.remove(shard);
        }
        match notice {
            Notice::Start(shard, Empty) => _ = self.touch(shard),
            Notice::Start(shard, Received(state) | Kept(state) | Returned(state))
            | Notice::Merge(shard, state) => {
                self.is_stale |= self.survey.take().is_some();
                self.holders.remove(&shard);
                self.touch(shard).states.push_back(state);
                if self.is_last_holder || self.is_moving(shard) {
                    self.touch(shard).release();
                }
            }
            // `next_task` sends the state of a stopped shard. A restart would delay the handover.
            Notice::Release(shard) if self.stopped.contains_key(&shard) => {
                _ = self.touched.insert(shard)
            }
            Notice::Release(shard) => self.touch(shard).release(),
            Notice::TooLarge { shard, bytes } => {
                warn(cx, self.name.as_str(), Problem::TooLarge(shard, bytes))
            }
            Notice::HeldBy(holder, shards) => {
                let is_second_holder = shards.iter().any(|it| self.machine.held().contains(it));
                if is_second_holder && !self.options.tag.layout.waits_for_failed {
                    self.is_stale |= self.damping.on_second_holder(cx.now);
                }
                self.holders.extend(shards.into_iter().map(|shard| (shard, holder)));
            }
            Notice::Drained => {
                self.drained_at = cx.now;
                self.departure.on_progress(cx.now);
            }
            Notice::Sent { .. } => {}
        }
    }

    fn count(&mut self, notice: &Notice<SocketPeer>) {
        let it = &mut self.status;
        let (count, total, bytes) = match notice {
            Notice::Start(_, Origin::Empty) => (&mut it.created, &mut 0, 0),
            Notice::Start(_, Origin::Received(state)) => {
                (&mut it.received, &mut it.bytes_received, state.len() as u64)
            }
            Notice::Merge(_, state) => (&mut it.merged, &mut it.bytes_received, state.len() as u64),
            Notice::Sent { bytes, .. } => (&mut it.sent, &mut it.bytes_sent, *bytes),
            _ => return,
        };
        *count += 1;
        *total += bytes;
    }

    fn touch(&mut self, shard: Shard) -> &mut Mailbox {
        self.touched.insert(shard);
        let mailbox = self.mailboxes.entry(shard).or_default();
        // This node may have stopped the shard as its last holder. The shard then restarts from the
        // saved state. This happens if another member sends a state to merge.
        mailbox.states.extend(self.stopped.remove(&shard));
        mailbox
    }

    pub(super) fn serves(&self, shard: Shard) -> bool {
        self.mailboxes.get(&shard).is_some_and(Mailbox::takes_calls)
    }

    /// Handles a call. The holder of a shard serves it, even if its member list names another
    /// owner.
    pub(super) fn on_query(&mut self, cx: &mut Cx<'_>, queries: &mut QueriesService, query: Query) {
        let Query { id, from, payload, timeout, .. } = query;
        // A query without a key is part of another node's survey. Any answer tells that node that
        // this node serves the placement.
        let Some((key, payload)) = wire::read_call(&payload) else {
            return queries.answer(cx, id, Err(wire::not_held(None)));
        };
        let shard = shard_of(&key, self.options.tag.layout.shards);
        let queued = Queued { id, call: Call { from, key, payload }, deadline: cx.now + timeout };
        if self.cut_off_from.is_some() {
            queries.answer(cx, id, Err(wire::not_held(None)));
        } else if !self.serves(shard) {
            queries.answer(cx, id, Err(self.redirect(cx, shard)));
        } else if !self.touch(shard).push(
            cx.now,
            queued,
            queries.protocol.machine.free(&query.name),
        ) {
            queries.answer(cx, id, Err(wire::QUEUE_FULL.into()));
        }
    }

    fn redirect(&self, cx: &Cx<'_>, shard: Shard) -> String {
        let known = [self.machine.view().owners.get(shard as usize), self.holders.get(&shard)];
        let other =
            known.into_iter().flatten().find(|id| **id != cx.view.id() && cx.view.is_live(**id));
        wire::not_held(other.map(|id| id.address()))
    }

    pub(super) fn next_task(
        &mut self,
        cx: &mut Cx<'_>,
        queries: &mut QueriesService,
    ) -> Option<(Shard, Task)> {
        loop {
            let shard = self.touched.pop_first()?;
            let is_moving = self.is_moving(shard);
            if is_moving && let Some(state) = self.stopped.remove(&shard) {
                self.request(cx, Request::Released(shard, state));
                continue;
            }
            let Some(mailbox) = self.mailboxes.get_mut(&shard) else { continue };
            let refused = mailbox.take_refused();
            let task = mailbox.next_task(cx.now, is_moving);
            if let Some(Task::Call(_)) = task {
                self.stored.remove(&shard);
            }
            for Queued { id, .. } in refused {
                queries.answer(cx, id, Err(self.redirect(cx, shard)));
            }
            if let Some(task) = task {
                return Some((shard, task));
            }
        }
    }

    pub(super) fn finish(
        &mut self,
        cx: &mut Cx<'_>,
        queries: &mut QueriesService,
        shard: Shard,
        result: Result<Bytes, String>,
    ) {
        match self.touch(shard).finish(result) {
            Outcome::Started if self.is_last_holder => {
                self.departure.on_milestone(cx, shard, Milestone::StartedAtLastHolder)
            }
            Outcome::Started => self.departure.on_milestone(cx, shard, Milestone::Started),
            Outcome::Merging => self.departure.on_merging(cx.now, shard),
            Outcome::Answer(id, result) => {
                queries.answer(cx, id, result.map_err(|it| wire::failed(&it)))
            }
            Outcome::Released { state, is_stored } => {
                self.mailboxes.remove(&shard);
                self.stored.extend(is_stored.then_some(shard));
                if self.is_moving(shard) {
                    self.departure.on_milestone(cx, shard, Milestone::StoppedToMove);
                    self.request(cx, Request::Released(shard, state));
                } else {
                    self.stopped.insert(shard, state);
                    self.departure.extend(cx.now);
                }
            }
            Outcome::Failed(text) => {
                self.paused.push(shard);
                warn(cx, self.name.as_str(), Problem::JobFailed(shard, text));
            }
        }
    }

    pub(super) fn drained(&self) -> Result<(), PlacementError> {
        let held = self.machine.held();
        let sending = self.machine.sending().count();
        // A node that is only damped will take shards again.
        let is_only_damped = self.announced_tag().is_damped;
        Err(match () {
            () if self.machine.is_drained() && !is_only_damped => return Ok(()),
            () if held.is_empty() || sending > 0 => PlacementError::Draining(held.len() + sending),
            () if !self.has_taker => PlacementError::NoTaker(held.len()),
            () if held.is_subset(self.machine.oversized()) => {
                PlacementError::TooLarge(self.remaining())
            }
            () => PlacementError::Draining(held.len()),
        })
    }

    /// Whether another member waits for the shard to stop.
    pub(super) fn is_moving(&self, shard: Shard) -> bool {
        self.machine.is_releasing(shard)
    }

    pub(super) fn is_stored(&self, shard: Shard) -> bool {
        self.stored.contains(&shard)
    }

    pub(super) fn has_taker(&self) -> bool {
        self.has_taker
    }

    pub(super) fn runs_shards(&self) -> bool {
        !self.mailboxes.is_empty()
    }

    /// Stops the shards of a leaving node once it turns out that nobody takes them in time.
    pub(super) fn advance_departure(&mut self, cx: &Cx<'_>) {
        self.departure.detect_stall(cx.lifecycle);
        let is_stuck = !self.has_taker
            || self.departure.has_stalled()
            || self.departure.is_deadline_near
            || matches!(self.drained(), Err(PlacementError::TooLarge(_)));
        if !mem::replace(&mut self.is_last_holder, is_stuck) && is_stuck {
            for (shard, mailbox) in self.mailboxes.iter_mut().filter(|(_, it)| !it.is_released()) {
                mailbox.release();
                self.touched.insert(*shard);
                self.departure.extend(cx.now);
            }
        }
    }

    /// Whether the drain is over, or has failed and all shards have stopped.
    ///
    /// A drained node stays for one more probe interval and redirects calls, until the callers have
    /// learned that its weight is 0. If it left at once, their calls would get no reply, and could
    /// not safely be retried.
    pub(super) fn may_leave(&self, LifecycleView { view, .. }: LifecycleView<'_>) -> bool {
        match self.drained() {
            Ok(()) => !self.has_taker || self.drained_at + view.config.probe_interval() <= view.now,
            Err(PlacementError::Draining(_)) if !self.departure.has_stalled() => false,
            Err(_) => !self.runs_shards(),
        }
    }

    /// Whether a leaving node should stay past its timeout for this placement.
    pub(super) fn delays_departure(&self, lifecycle: LifecycleView<'_>) -> bool {
        let is_empty = self.machine.held().is_empty() && self.machine.sending().next().is_none();
        let has_time = match is_empty {
            true => self.departure.lingers(lifecycle.view),
            false => self.departure.goes_on(lifecycle.view),
        };
        has_time && !self.may_leave(lifecycle)
    }

    /// The shards that no other member is known to have.
    pub(super) fn remaining(&self) -> Vec<Shard> {
        let sending = BTreeSet::from_iter(self.machine.sending().map(|(shard, ..)| shard));
        self.machine.held().union(&sending).copied().collect()
    }

    pub(super) fn status(&self, view: &NodeView) -> ServingStatus {
        let machine = &self.machine;
        let me = view.id();
        let unstarted = self.mailboxes.values().filter(|it| !it.is_started()).count();
        let is_misplaced =
            |shard: &&Shard| machine.view().owners.get(**shard as usize) != Some(&me);
        ServingStatus {
            held: machine.held().len() as u32,
            missing: (machine.missing().len() + unstarted) as u32,
            misplaced: machine.held().iter().filter(is_misplaced).count() as u32,
            sending: machine.sending().count() as u32,
            oversized: machine.oversized().iter().copied().collect(),
            obstacle: self.status.obstacle.clone().or_else(|| self.waiting_for(view)),
            ..self.status.clone()
        }
    }
}

impl Recordable for Server {
    fn record(&mut self, section: Section, budget: &Budget) {
        self.host.record_beside(section, budget, &self.machine);
    }

    fn take_section(&mut self) -> Option<Section> {
        self.host.take_section(&self.machine)
    }
}

pub(super) fn send(
    cx: &mut Cx<'_>,
    to: &[SocketPeer],
    name: &Subject,
    mut envelope: Envelope<SocketPeer>,
) {
    let payload = envelope.message.take_payload();
    cx.send_bulk(to, Class::Plain, &Frame::Handover(name.clone(), envelope), payload);
}

/// Whether the member list is reliable enough to start empty shards: it has a live majority, or
/// lists all expected members.
fn is_list_reliable(lifecycle: LifecycleView<'_>) -> bool {
    check_joined(lifecycle).and(check_listed(lifecycle)).is_ok()
        && (lifecycle.reviewed_uncertainty().is_none()
            || lifecycle.uncertainty(false, &lifecycle.view.members()).is_none())
}
