//! The life of one hosted protocol: when it steps, with which neighbours, and when it ends.

use alloc::boxed::Box;
use alloc::string::String;
use core::any::Any;
use core::mem;
use core::panic::AssertUnwindSafe;
use core::time::Duration;

use bytes::Bytes;

use super::instance::{Cause, Instance, Typed};
use super::mailbox::Mailbox;
use super::quota::{BURST, STEP};
use super::{Exclusion, Guard, Problem, ProtocolError, ProtocolStatus, Traffic};
use crate::cluster::MAX_MEMBERS;
use crate::cluster::context::Cx;
use crate::driver::Recordable;
use crate::protocols::negotiation::ProtocolId;
use crate::subject::Subject;
use crate::trace::Section;
use crate::{Change, Neighborhood, Protocol, SocketPeer};

pub(super) struct Runner {
    /// A protocol that has panicked takes no further step.
    instance: AssertUnwindSafe<Box<dyn Instance>>,
    guard: Guard,
    view: Neighborhood<SocketPeer>,
    mailbox: Mailbox,
    phase: Phase,
    /// The work of the requests since backpressure was last found to be off. Up to a burst they do not wait,
    /// so that a protocol that keeps itself busy can still be told to stop.
    requested: Duration,
    /// Until when its timers may still pass the latest request on, even though the node leaves.
    lingers_until: Duration,
    throttled_since: Option<Duration>,
    is_notified: bool,
}

#[derive(PartialEq)]
enum Phase {
    Starting,
    Running,
    /// The node leaves, and waits for the last messages.
    Draining,
    Ended,
    Panicked(String),
}

impl Runner {
    pub(super) fn new(
        me: SocketPeer,
        mailbox: Mailbox,
        instance: Box<dyn Instance>,
        guard: Guard,
    ) -> Self {
        Self {
            instance: AssertUnwindSafe(instance),
            guard,
            view: Neighborhood::new(me, MAX_MEMBERS),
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
        matches!(self.phase, Phase::Ended | Phase::Panicked(_))
    }

    pub(super) fn panic(&self) -> Option<&String> {
        if let Phase::Panicked(message) = &self.phase { Some(message) } else { None }
    }

    /// The status without the members.
    pub(super) fn status(&self) -> ProtocolStatus {
        let work = self.instance.work();
        ProtocolStatus {
            name: self.id().name.as_str().into(),
            version: self.id().version,
            running: self.phase == Phase::Running,
            panic: self.panic().cloned(),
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

    pub(super) fn poll_notice<X: Protocol<SocketPeer>>(
        &mut self,
    ) -> Result<Option<X::Notice>, ProtocolError> {
        let other = ProtocolError::OtherType(self.instance.type_name());
        match <dyn Any>::downcast_mut::<Typed<X>>(&mut **self.instance)
            .ok_or(other)?
            .poll_notice()?
        {
            None => self.check_panic().map(|()| None),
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
        let Mailbox { inbox, quota, .. } = &self.mailbox;
        let may_block_request = self.requested >= BURST && now < quota.resumes_at();
        let due =
            if may_block_request || !inbox.is_empty() { now } else { self.instance.deadline()? };
        (self.phase == Phase::Running).then(|| due.max(quota.resumes_at()))
    }

    pub(super) fn start(&mut self, cx: &mut Cx<'_>) {
        self.phase = Phase::Running;
        self.step(cx, Cause::Start);
    }

    pub(super) fn request(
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
            || self.guarded(cx, |it, _| it.instance.has_room(request)) != Some(true)
        {
            return self.check_panic().and(Err(ProtocolError::Blocked));
        }
        let before = self.mailbox.quota.debt(cx.now);
        self.step(cx, Cause::Request(request));
        self.requested += self.mailbox.quota.debt(cx.now) - before;
        self.lingers_until = cx.now + cx.view.config.probe_interval();
        self.check_panic()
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
            None if self.view.add(id).is_ok() => self.step(cx, Cause::Change(Change::Up(id))),
            Some(_) if self.view.remove(&id) => self.step(cx, Cause::Change(Change::Down(id))),
            Some(Exclusion::Version(it)) => {
                self.mailbox.warn(cx, Problem::OtherVersion(cx.view.describe(id), it))
            }
            _ => {}
        }
    }

    /// Handles timers and messages in turns, as far as the quota allows.
    pub(super) fn run(&mut self, cx: &mut Cx<'_>) {
        while self.has_work(cx.now) && self.mailbox.quota.allows_step(cx.now) {
            if self.is_timer_due(cx.now) {
                self.step(cx, Cause::Timer);
            }
            if let Some((from, message)) = self.mailbox.inbox.pop() {
                self.step(cx, Cause::Message(from, &message));
            }
        }
        self.note_throttling(cx);
        if cx.standing.is_leaving() {
            self.flush(cx);
        }
    }

    pub(super) fn close(&mut self, cx: &mut Cx<'_>, after_flush: bool) {
        self.flush(cx);
        if !self.has_ended() {
            self.phase = Phase::Ended;
            if after_flush {
                self.mailbox.warn(cx, Problem::Unflushed);
            }
        }
    }

    fn is_timer_due(&self, now: Duration) -> bool {
        self.instance.deadline().is_some_and(|at| at <= now)
    }

    fn has_work(&self, now: Duration) -> bool {
        self.phase == Phase::Running && (self.is_timer_due(now) || !self.mailbox.inbox.is_empty())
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

    fn flush(&mut self, cx: &mut Cx<'_>) {
        let lingers = !self.view.peers().is_empty()
            && self.instance.deadline().is_some_and(|at| at.max(cx.now) <= self.lingers_until);
        if self.is_starting()
            || !lingers && self.guarded(cx, |it, _| it.instance.is_flushed(&it.view)) == Some(true)
        {
            self.phase = Phase::Draining;
        }
        let is_flushed = |peer: &SocketPeer| cx.transport.paths.is_flushed(*peer);
        if self.phase == Phase::Draining && self.view.peers().iter().all(is_flushed) {
            self.phase = Phase::Ended;
        }
    }

    fn is_congested(&self, cx: &Cx<'_>) -> bool {
        let is_congested =
            |peer: &SocketPeer| cx.transport.paths.is_lane_congested(*peer, self.mailbox.lane);
        !self.mailbox.quota.allows_step(cx.now) || self.view.peers().iter().any(is_congested)
    }

    fn check_panic(&self) -> Result<(), ProtocolError> {
        self.panic().map_or(Ok(()), |message| Err(ProtocolError::Panicked(message.clone())))
    }

    fn step(&mut self, cx: &mut Cx<'_>, cause: Cause<'_>) {
        let before = self.instance.work();
        let Some(result) = self.guarded(cx, |Self { instance, view, mailbox, .. }, cx| {
            instance.step(cx.now, view, cause, &mut |to, message| mailbox.send(cx, to, message))
        }) else {
            return;
        };
        self.mailbox.quota.charge(cx.now, STEP);
        if let Cause::Message(from, message) = cause {
            self.mailbox.on_handled(cx, from, message.len(), result);
        }
        let after = self.instance.work();
        self.is_notified |= after.notices > before.notices;
        if after.overflows > before.overflows {
            self.mailbox.warn(cx, Problem::Refused);
        }
    }

    /// Calls code of the protocol if that is running, and stops it if the code panics.
    fn guarded<T>(
        &mut self,
        cx: &mut Cx<'_>,
        code: impl Fn(&mut Self, &mut Cx<'_>) -> T,
    ) -> Option<T> {
        let (guard, mut result) = (self.guard, None);
        if self.phase == Phase::Running
            && let Err(message) = guard(&mut || result = Some(code(self, cx)))
        {
            self.mailbox.warn(cx, Problem::Panicked(message.clone()));
            (self.phase, self.is_notified) = (Phase::Panicked(message), true);
        }
        result
    }
}
