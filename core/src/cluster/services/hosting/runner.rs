//! Runs one hosted protocol: schedules its steps within its quota, maintains its neighbours, and
//! ends it when the node leaves or the protocol fails.
//!
//! A *hosted protocol* is a protocol of the application that runs inside the node. A *step* is one
//! run of a handler, and a *notice* is the protocol's output to the application.

mod storing;

use alloc::boxed::Box;
use core::any::Any;
use core::mem;
use core::panic::AssertUnwindSafe;
use core::time::Duration;

use bytes::Bytes;
use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::subject::Subject;
use rumormill_contract::trace::Section;
use rumormill_contract::{
    CallId, Change, FromRng, MAX_MEMBERS, Neighborhood, Protocol, SocketPeer,
};
use rumormill_protocols::driver::Recordable;
use rumormill_protocols::protocols::negotiation::ProtocolId;

use super::barrier::Barrier;
use super::calls::Calls;
use super::instance::{Cause, Instance, Typed};
use super::mailbox::Mailbox;
use super::quota::{BURST, STEP};
use super::{Exclusion, Guard, Problem, ProtocolError, ProtocolStatus, Storage, Traffic};
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;

pub(crate) struct Runner {
    /// The protocol. It takes no further step after a panic, so it is unwind safe.
    instance: AssertUnwindSafe<Box<dyn Instance>>,
    guard: Guard,
    view: Neighborhood<SocketPeer>,
    /// Draws the position of each new neighbour. In the order of joining, all nodes would list the oldest
    /// members first, and a protocol that picks peers by position would reach only those.
    positions: FromRng<Xoshiro256PlusPlus>,
    mailbox: Mailbox,
    pub(super) calls: Calls,
    /// Holds back the protocol's output until its state is on disk. `None` unless the protocol is
    /// durable.
    barrier: Option<Barrier>,
    phase: Phase,
    /// The processor time charged for the application's requests.
    ///
    /// Some requests are admitted even under congestion, so that the application can still tell a
    /// busy protocol to stop. Once this time reaches `BURST`, further requests are blocked. The
    /// time is reset when the congestion ends.
    requested: Duration,
    /// One probe interval after the application's latest request. A leaving node waits for the
    /// timers that are due by then, since they may still send messages for that request.
    lingers_until: Duration,
    throttled_since: Option<Duration>,
    /// Whether there are notices, or a failure, that `poll_notified` has not reported.
    is_notified: bool,
}

#[derive(PartialEq)]
enum Phase {
    Starting,
    Running,
    /// The node leaves, and waits for the last messages.
    Draining,
    Ended,
    /// The protocol has failed. As after a crash, its latest state is not stored, and its held
    /// output is never released.
    Failed(ProtocolError),
}

impl Runner {
    pub(super) fn new(
        view: &NodeView,
        mailbox: Mailbox,
        instance: Box<dyn Instance>,
        guard: Guard,
        seed: u64,
    ) -> Self {
        let me = view.id();
        let budget = view.config.budget();
        Self {
            calls: Calls::new(me, budget),
            barrier: instance.is_durable().then(|| Barrier::new(budget)),
            instance: AssertUnwindSafe(instance),
            guard,
            view: Neighborhood::new(me, MAX_MEMBERS),
            positions: FromRng(Xoshiro256PlusPlus::seed_from_u64(seed)),
            mailbox,
            phase: Phase::Starting,
            requested: Duration::ZERO,
            lingers_until: Duration::ZERO,
            throttled_since: None,
            is_notified: false,
        }
    }

    pub(super) fn id(&self) -> &ProtocolId {
        &self.mailbox.id
    }

    pub(super) fn is_starting(&self) -> bool {
        self.phase == Phase::Starting
    }

    pub(super) fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Ended | Phase::Failed(_))
    }

    pub(super) fn failure(&self) -> Option<&ProtocolError> {
        if let Phase::Failed(error) = &self.phase { Some(error) } else { None }
    }

    /// Returns the protocol's status. The caller fills in `neighbors` and `others`.
    pub(super) fn status(&self, storage: &Storage) -> ProtocolStatus {
        let work = self.instance.work();
        let name = self.id().name.as_str();
        let storage = self.barrier.is_some().then_some(storage);
        let (panic, store_error) = match self.failure() {
            Some(ProtocolError::Panicked(message)) => (Some(message), None),
            Some(ProtocolError::Unstorable(why)) => (None, Some(why)),
            _ => (None, storage.and_then(Storage::error)),
        };
        ProtocolStatus {
            name: name.into(),
            version: self.id().version,
            running: self.phase == Phase::Running,
            panic: panic.cloned(),
            store_error: store_error.cloned(),
            stored_bytes: storage
                .map(|it| it.record(name).map_or(0, rumormill_contract::record::size)),
            traffic: Traffic {
                dropped_notices: work.missed,
                refused: work.overflows,
                ..self.mailbox.traffic
            },
            ..ProtocolStatus::default()
        }
    }

    pub(super) fn state<X: Protocol<SocketPeer>>(&self) -> Result<&X, ProtocolError> {
        let typed = <dyn Any>::downcast_ref::<Typed<X>>(&**self.instance);
        Ok(&typed.ok_or(ProtocolError::OtherType(self.instance.type_name()))?.machine)
    }

    fn typed<X: Protocol<SocketPeer>>(&mut self) -> Result<&mut Typed<X>, ProtocolError> {
        let other = ProtocolError::OtherType(self.instance.type_name());
        <dyn Any>::downcast_mut(&mut **self.instance).ok_or(other)
    }

    pub(super) fn poll_notice<X: Protocol<SocketPeer>>(
        &mut self,
    ) -> Result<Option<X::Notice>, ProtocolError> {
        match self.typed::<X>()?.poll_notice()? {
            None => self.check().map(|()| None),
            notice => Ok(notice),
        }
    }

    pub(super) fn poll_notified(&mut self) -> Option<Subject> {
        mem::take(&mut self.is_notified).then(|| self.id().name.clone())
    }

    pub(super) fn recordable(&mut self) -> (Section, &mut dyn Recordable) {
        (Section::hosted(self.id().name.as_str(), self.id().version), &mut **self.instance)
    }

    pub(super) fn deadline(&self, now: Duration) -> Option<Duration> {
        self.next_step(now).into_iter().chain(self.calls.deadline()).min()
    }

    fn next_step(&self, now: Duration) -> Option<Duration> {
        let Mailbox { inbox, quota, .. } = &self.mailbox;
        // Wake up when the quota recovers, so that the caller can retry a blocked request.
        let may_block_request = self.requested >= BURST && now < quota.resumes_at();
        let due =
            if may_block_request || !inbox.is_empty() { now } else { self.instance.deadline()? };
        self.may_step().then(|| due.max(quota.resumes_at()))
    }

    pub(super) fn start(&mut self, cx: &mut Cx<'_>) {
        self.phase = Phase::Running;
        self.step(cx, Cause::Start);
    }

    pub(crate) fn request(
        &mut self,
        cx: &mut Cx<'_>,
        request: &dyn Any,
    ) -> Result<(), ProtocolError> {
        if self.is_starting() {
            return Err(ProtocolError::Starting);
        }
        if self.requested >= BURST && !self.is_congested(cx) {
            self.requested = Duration::ZERO;
        }
        if self.requested >= BURST
            || self.is_behind()
            || self.guarded(cx, |it, _| it.instance.has_room(request)) != Some(true)
        {
            return self.check().and(Err(ProtocolError::Blocked));
        }
        let before = self.mailbox.quota.debt(cx.now);
        self.step(cx, Cause::Request(request));
        self.requested += self.mailbox.quota.debt(cx.now) - before;
        self.lingers_until = cx.now + cx.view.config.probe_interval();
        self.check()
    }

    pub(crate) fn call<X: Protocol<SocketPeer>>(
        &mut self,
        cx: &mut Cx<'_>,
        request: &dyn Fn(CallId) -> X::Request,
        call_of: fn(&X::Notice) -> Option<CallId>,
        timeout: Duration,
    ) -> Result<CallId, ProtocolError> {
        self.typed::<X>()?.call_of = call_of;
        let call = self.calls.begin(cx.now.saturating_add(timeout))?;
        let result = self.request(cx, &request(call));
        result.map(|()| call).inspect_err(|_| self.calls.abandon(call))
    }

    pub(super) fn receive(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: &Bytes) {
        match self.phase {
            Phase::Starting | Phase::Running => self.mailbox.receive(cx, from, message),
            _ => cx.metrics.refuse("the hosted protocol of a message has stopped"),
        }
    }

    pub(super) fn on_member(
        &mut self,
        cx: &mut Cx<'_>,
        id: SocketPeer,
        exclusion: Option<Exclusion>,
    ) {
        match exclusion {
            None if self.view.add_anywhere(id, &mut self.positions).is_ok() => {
                self.step(cx, Cause::Change(Change::Up(id)))
            }
            Some(_) if self.view.remove(&id) => self.step(cx, Cause::Change(Change::Down(id))),
            Some(Exclusion::Version(it)) => {
                self.mailbox.warn(cx, Problem::OtherVersion(cx.view.describe(id), it))
            }
            _ => {}
        }
    }

    /// Handles due timers and queued messages alternately, as far as the quota allows.
    pub(super) fn run(&mut self, cx: &mut Cx<'_>) {
        while self.has_work(cx.now) && self.mailbox.quota.allows_step(cx.now) {
            if self.is_timer_due(cx.now) {
                self.step(cx, Cause::Timer);
            }
            if let Some((from, message)) = self.mailbox.inbox.pop() {
                self.step(cx, Cause::Message(from, &message));
            }
        }
        self.calls.fail_until(cx.now, &ProtocolError::Unanswered);
        self.note_throttling(cx);
        if cx.lifecycle.is_leaving() {
            self.flush(cx);
        }
    }

    pub(super) fn close(&mut self, cx: &mut Cx<'_>, after_flush: bool) {
        self.flush(cx);
        if !self.has_ended() {
            self.end();
            if after_flush {
                self.mailbox.warn(cx, Problem::Unflushed);
            }
        }
    }

    fn end(&mut self) {
        self.calls.fail_until(Duration::MAX, &ProtocolError::Unanswered);
        self.phase = Phase::Ended;
    }

    fn fail(&mut self, error: ProtocolError) {
        self.calls.fail_until(Duration::MAX, &error);
        self.phase = Phase::Failed(error);
        self.is_notified = true;
    }

    fn may_step(&self) -> bool {
        self.phase == Phase::Running && !self.is_behind()
    }

    fn is_timer_due(&self, now: Duration) -> bool {
        self.instance.deadline().is_some_and(|at| at <= now)
    }

    fn has_work(&self, now: Duration) -> bool {
        self.may_step() && (self.is_timer_due(now) || !self.mailbox.inbox.is_empty())
    }

    fn note_throttling(&mut self, cx: &mut Cx<'_>) {
        if !self.has_work(cx.now) {
            self.throttled_since = None;
        } else if cx.now - *self.throttled_since.get_or_insert(cx.now)
            >= cx.view.config.probe_interval()
        {
            self.throttled_since = None;
            self.mailbox.warn(cx, Problem::Throttled);
        }
    }

    /// Advances the shutdown. It waits first for the protocol to be flushed, and then for the last
    /// commit to finish and the sent messages to be acknowledged.
    fn flush(&mut self, cx: &mut Cx<'_>) {
        let lingers = !self.view.peers().is_empty()
            && self.instance.deadline().is_some_and(|at| at.max(cx.now) <= self.lingers_until);
        if self.is_starting()
            || !lingers && self.guarded(cx, |it, _| it.instance.is_flushed(&it.view)) == Some(true)
        {
            self.phase = Phase::Draining;
        }
        let is_flushed = |peer: &SocketPeer| cx.transport.paths.is_flushed(*peer);
        if self.phase == Phase::Draining
            && !self.awaits_commit()
            && self.view.peers().iter().all(is_flushed)
        {
            self.end();
        }
    }

    fn is_congested(&self, cx: &Cx<'_>) -> bool {
        let is_congested =
            |peer: &SocketPeer| cx.transport.paths.is_lane_congested(*peer, self.mailbox.lane);
        !self.mailbox.quota.allows_step(cx.now) || self.view.peers().iter().any(is_congested)
    }

    fn check(&self) -> Result<(), ProtocolError> {
        self.failure().cloned().map_or(Ok(()), Err)
    }

    fn step(&mut self, cx: &mut Cx<'_>, cause: Cause<'_>) {
        let before = self.instance.work();
        let Some(result) = self.guarded(cx, |Self { instance, view, mailbox, barrier, .. }, cx| {
            instance.step(cx.now, view, cause, &mut |to, message| match (
                mailbox.admit(cx, to, message),
                &mut *barrier,
            ) {
                (Some(message), Some(barrier)) => barrier.hold(to, message),
                (Some(message), None) => mailbox.send(cx, to, &message),
                (None, _) => {}
            })
        }) else {
            return;
        };
        self.mailbox.quota.charge(cx.now, STEP);
        if let Cause::Message(from, message) = cause {
            self.mailbox.on_handled(cx, from, message.len(), result);
        }
        match &mut self.barrier {
            Some(barrier) => barrier.steps += 1,
            None => self.is_notified |= self.instance.release(usize::MAX, &mut self.calls),
        }
        if self.instance.work().overflows > before.overflows {
            self.mailbox.warn(cx, Problem::Refused);
        }
    }

    /// Runs `code` as `catching` does, but only while the protocol is running.
    fn guarded<T>(
        &mut self,
        cx: &mut Cx<'_>,
        code: impl Fn(&mut Self, &mut Cx<'_>) -> T,
    ) -> Option<T> {
        (self.phase == Phase::Running).then(|| self.catching(cx, code))?
    }

    /// Runs `code`, and stops the protocol if it panics.
    fn catching<T>(
        &mut self,
        cx: &mut Cx<'_>,
        code: impl Fn(&mut Self, &mut Cx<'_>) -> T,
    ) -> Option<T> {
        let guard = self.guard;
        let mut result = None;
        if let Err(message) = guard(&mut || result = Some(code(self, cx))) {
            self.mailbox.warn(cx, Problem::Panicked(message.clone()));
            self.fail(ProtocolError::Panicked(message));
        }
        result
    }
}
