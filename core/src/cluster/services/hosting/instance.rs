//! Hides the types of a hosted protocol behind a trait object, so that the rest of hosting is
//! compiled once, and not for each protocol.
//!
//! A *step* is one run of a handler. The *notices* that it emits for the application are *held*
//! until the caller releases them. For a durable protocol, that happens once the state is stored.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::any::{Any, type_name};
use core::mem;
use core::time::Duration;

use bytes::Bytes;
use postcard::ser_flavors::Size;
use rumormill_contract::record::{Codec, Comparison, Update, Verified};
use rumormill_contract::trace::{Budget, Section};
use rumormill_contract::util::budget::MemoryBudget;
use rumormill_contract::wire::{Malformed, Reader, Wire, try_encode};
use rumormill_contract::{CallId, Change, Event, Input, Neighborhood, Protocol, SocketPeer};
use rumormill_protocols::driver::{Host, Recordable, Work};

use super::calls::Calls;
use super::observer::{Observation, Observer, report};
use super::queue::ByteQueue;
use super::{ProtocolError, RecoveryError};
use crate::cluster::config::TICK;

/// The cause of a step.
#[derive(Clone, Copy)]
pub(super) enum Cause<'a> {
    Start,
    Message(SocketPeer, &'a Bytes),
    /// The earliest timer, which is due.
    Timer,
    Request(&'a dyn Any),
    Change(Change<SocketPeer>),
}

/// Takes the destinations of a message, and its encoding if it has one.
type Sink<'a> = &'a mut dyn FnMut(&[SocketPeer], Option<Vec<u8>>);

/// The notices that are not released yet.
pub(super) struct Held {
    pub(super) notices: usize,
    pub(super) bytes: usize,
}

/// A hosted protocol with its types erased.
pub(super) trait Instance: Recordable + Any + Send + Sync {
    fn step(
        &mut self,
        now: Duration,
        view: &Neighborhood<SocketPeer>,
        cause: Cause<'_>,
        send: Sink<'_>,
    ) -> Result<(), Malformed>;
    fn held(&self) -> Held;
    /// Releases the oldest held notices; `notices` says how many. A notice that answers a call ends
    /// that call. Any other notice is queued for the application. Returns whether a notice was
    /// queued.
    fn release(&mut self, notices: usize, calls: &mut Calls) -> bool;
    /// Compares the protocol's state with its state at the previous call, whose record is `former`.
    ///
    /// The first call always returns a record, even after `recover`. The recovered record may have
    /// come from the page cache, and never been flushed.
    fn update(&mut self, former: &[u8]) -> Update;
    fn recover(&mut self, record: &[u8]) -> Result<(), RecoveryError>;
    fn is_durable(&self) -> bool;
    fn has_codec(&self) -> bool;
    fn deadline(&self) -> Option<Duration>;
    fn has_room(&self, request: &dyn Any) -> bool;
    fn is_flushed(&self, view: &Neighborhood<SocketPeer>) -> bool;
    fn work(&self) -> Work;
    fn type_name(&self) -> &'static str;
}

/// The `Instance` for the protocol `X`.
pub(super) struct Typed<X: Protocol<SocketPeer>> {
    pub(super) machine: X,
    host: Host<X>,
    codec: Option<Codec<X>>,
    verified: Verified,
    observer: Option<Observer<X>>,
    /// Finds the call that a notice answers. Set when the application makes a call.
    pub(super) call_of: fn(&X::Notice) -> Option<CallId>,
    /// Notices that wait for their step to be stored, each with the call that it answers.
    held: ByteQueue<(X::Notice, Option<CallId>)>,
    notices: ByteQueue<X::Notice>,
    /// The number of dropped notices that were already reported as `Lagged`.
    reported: u64,
}

impl<X: Protocol<SocketPeer>> Typed<X> {
    pub(super) fn new(
        machine: X,
        codec: Option<Codec<X>>,
        observer: Option<Observer<X>>,
        seed: u64,
        budget: MemoryBudget,
    ) -> Self {
        Self {
            machine,
            host: Host::new(TICK, seed),
            codec,
            verified: Verified::default(),
            observer,
            call_of: |_| None,
            held: ByteQueue::new(budget),
            notices: ByteQueue::new(budget),
            reported: 0,
        }
    }

    pub(super) fn poll_notice(&mut self) -> Result<Option<X::Notice>, ProtocolError> {
        let missed = self.host.work.missed;
        match missed - mem::replace(&mut self.reported, missed) {
            0 => Ok(self.notices.pop()),
            dropped => Err(ProtocolError::Lagged(dropped)),
        }
    }

    fn hold_notices(&mut self) {
        while let Some(notice) = self.host.poll_notice() {
            report(&self.observer, Observation::Notice(&notice));
            let length = postcard::serialize_with_flavor(&notice, Size::default());
            let call = (self.call_of)(&notice);
            self.held.push((notice, call), length.unwrap_or_default());
        }
    }

    fn keep(&mut self, notice: X::Notice, length: usize) {
        while self.notices.is_full() && self.notices.pop().is_some() {
            self.host.work.missed += 1;
        }
        self.notices.push(notice, length);
    }

    fn request(request: &dyn Any) -> &X::Request {
        request.downcast_ref().expect("the endpoint has checked the type")
    }
}

impl<X: Protocol<SocketPeer, Message: Wire>> Instance for Typed<X> {
    fn step(
        &mut self,
        now: Duration,
        view: &Neighborhood<SocketPeer>,
        cause: Cause<'_>,
        send: Sink<'_>,
    ) -> Result<(), Malformed> {
        let input = match cause {
            Cause::Start => Input::Event(Event::Start),
            Cause::Message(from, it) => Input::Event(Event::Message { from, message: decode(it)? }),
            Cause::Timer => Input::Event(self.host.pop_due(now).expect("it is due")),
            Cause::Request(it) => Input::Event(Event::Request(Self::request(it).clone())),
            Cause::Change(change) => Input::Change(change),
        };
        report(&self.observer, Observation::Begin(now, view.me(), &self.machine));
        match &input {
            Input::Event(event) => report(&self.observer, Observation::Event(event)),
            Input::Change(change) => report(&self.observer, Observation::Change(*change)),
        }
        for (to, message) in self.host.step_beside(now, &mut self.machine, view, input) {
            report(&self.observer, Observation::Sent(&to, &message));
            send(&to, try_encode(&message));
        }
        self.hold_notices();
        report(&self.observer, Observation::End(&self.machine));
        Ok(())
    }

    fn held(&self) -> Held {
        Held { notices: self.held.len(), bytes: self.held.bytes() }
    }

    fn release(&mut self, notices: usize, calls: &mut Calls) -> bool {
        let mut is_notified = false;
        for _ in 0..notices {
            let Some(((notice, call), length)) = self.held.pop_with_length() else { break };
            if let Some(call) = call.filter(|it| calls.has_issued(*it)) {
                calls.end(call, Ok(Box::new(notice)));
            } else {
                self.keep(notice, length);
                is_notified = true;
            }
        }
        is_notified
    }

    fn update(&mut self, former: &[u8]) -> Update {
        let Some(codec) = &self.codec else { return Ok(Comparison::Equal) };
        (codec.update)(&self.machine, &mut self.verified, former)
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), RecoveryError> {
        self.codec.as_ref().map_or(Ok(()), |codec| (codec.recover)(&mut self.machine, record))
    }

    fn is_durable(&self) -> bool {
        X::IS_DURABLE
    }

    fn has_codec(&self) -> bool {
        self.codec.is_some()
    }

    fn deadline(&self) -> Option<Duration> {
        self.host.deadline()
    }

    fn has_room(&self, request: &dyn Any) -> bool {
        self.machine.has_room(Self::request(request))
    }

    fn is_flushed(&self, view: &Neighborhood<SocketPeer>) -> bool {
        self.machine.is_flushed(view)
    }

    fn work(&self) -> Work {
        self.host.work
    }

    fn type_name(&self) -> &'static str {
        type_name::<X>()
    }
}

impl<X: Protocol<SocketPeer>> Recordable for Typed<X> {
    fn record(&mut self, section: Section, budget: &Budget) {
        self.host.record_beside(section, budget, &self.machine);
    }

    fn take_section(&mut self) -> Option<Section> {
        self.host.take_section(&self.machine)
    }
}

fn decode<M: Wire>(bytes: &Bytes) -> Result<M, Malformed> {
    let reader = &mut Reader::new(bytes);
    let message = M::decode(reader)?;
    if reader.remaining() > 0 { Err(Malformed::Trailing) } else { Ok(message) }
}
