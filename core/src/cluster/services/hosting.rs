//! Protocols of the application, hosted in an [`Endpoint`](crate::cluster::Endpoint).
//!
//! The node provides a [`Protocol`] with neighbours, timers, random numbers and encrypted,
//! congestion-controlled connections. A tick is a millisecond. A *step* is one run of a handler,
//! and a *notice* is the protocol's output to the application.
//!
//! - **Neighbours** are the live members that host the same name and version. The protocol cannot change them.
//! - **Start.** After joining, the node waits for each live member to announce its protocols, and
//!   then starts the protocol. It waits for at most the [stall
//!   timeout](crate::cluster::Config::stall_timeout). Later neighbours are reported to
//!   `on_neighbor`.
//! - **Messages** are retransmitted, but are dropped if the peer stops answering or the quota is
//!   exceeded. The protocol is not notified of such losses. A message may come from a peer that is
//!   not a neighbour; this does not make the peer a neighbour. A message to a bare address (a
//!   [contact](rumormill_contract::Peer::to_contact)) is dropped with a warning.
//! - **Shutdown.** A leaving node waits until the protocol [is flushed](Protocol::is_flushed). It
//!   also waits for timers that are due at most one probe interval after the application's latest
//!   request. The node then stops the protocol, and waits for the messages in flight.
//! - **State** is stored only for a [`Durable`](rumormill_contract::Durable) protocol. Its messages and notices
//!   are held until the state is on disk.
//!
//! Each protocol has this quota. [`Traffic`] counts what is dropped.
//!
//! | what | limit | beyond it |
//! |---|---|---|
//! | an encoded message | 1 MiB, and 64 KiB for further fields | it is dropped |
//! | steps; every 2 kB of messages counts as one more step | 100,000 a second | timers, messages and requests wait |
//! | messages to be sent | 2 MiB for each member, 32 MiB in all | the newest are dropped; requests are blocked well below the limit |
//! | messages to be handled | 16 MiB | the newest are dropped |
//! | unread notices | 16 MiB | the oldest are dropped |
//! | [calls](rumormill_contract::Callable) whose results are not taken | 65,536 | calls wait |
//! | output that waits for the disk | 512 KiB | timers, messages and requests wait |
//! | the stored state | 1 MiB [by default](crate::cluster::Config::max_protocol_state) | the protocol is stopped |
//!
//! Nothing limits the state in memory, or the time of a step: a handler that blocks stops the whole node.

mod barrier;
mod calls;
mod error;
mod instance;
mod mailbox;
pub(crate) mod observer;
mod queue;
mod quota;
mod registry;
mod runner;
mod status;
mod storage;

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

pub use self::error::{Problem, ProtocolError};
pub(crate) use self::registry::{Guard, Registry};
use self::runner::Runner;
pub use self::status::{Exclusion, ProtocolStatus, Traffic};
pub use self::storage::ProtocolCommit;
pub(crate) use self::storage::Storage;
pub use rumormill_contract::record::RecoveryError;
use rumormill_contract::subject::Subject;
use rumormill_contract::trace::Section;
use rumormill_contract::{CallId, Event, Protocol, SocketPeer};
use rumormill_protocols::driver::Recordable;
use rumormill_protocols::protocols::negotiation::{Message, Negotiation, ProtocolId, Request};

use super::Service;
use super::machine::ServiceMachine;
use crate::cluster::config::ticks;
use crate::cluster::context::Cx;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::{MemberChange, NodeView};
use crate::transport::frame::Frame;
use crate::transport::path::Class;

pub(crate) struct Hosting {
    negotiation: ServiceMachine<Negotiation<SocketPeer>>,
    runners: Vec<Runner>,
    pub(crate) storage: Storage,
    /// The time at which the protocols start even if some member has not announced its protocols.
    /// `None` until the node has joined.
    start_by: Option<Duration>,
}

impl Hosting {
    fn new(view: &NodeView, runners: Vec<Runner>, storage: Storage) -> Self {
        let table = runners.iter().map(|it| it.id().clone()).collect();
        let machine = Negotiation::new(table, ticks(view.config.gossip_interval));
        Self {
            negotiation: ServiceMachine::new(machine, send, 0),
            runners,
            storage,
            start_by: None,
        }
    }

    pub(crate) fn is_starting(&self) -> bool {
        self.runners.iter().any(Runner::is_starting)
    }

    /// Whether a protocol on which readiness depends has failed.
    pub(crate) fn lacks_required(&self, view: &NodeView) -> bool {
        let has_failed = |name: &String| self.runner(name).is_ok_and(|it| it.failure().is_some());
        view.config.required_protocols.iter().any(has_failed)
    }

    pub(crate) fn state<X: Protocol<SocketPeer>>(&self, name: &str) -> Result<&X, ProtocolError> {
        self.runner(name)?.state()
    }

    pub(crate) fn runner(&self, name: &str) -> Result<&Runner, ProtocolError> {
        Ok(&self.runners[self.find(name)?])
    }

    pub(crate) fn has_answered(&self) -> bool {
        self.runners.iter().any(|it| it.calls.has_ended())
    }

    pub(crate) fn poll_answered(&mut self) -> Option<(Subject, CallId)> {
        self.runners
            .iter_mut()
            .find_map(|it| it.calls.poll_ended().map(|call| (it.id().name.clone(), call)))
    }

    pub(crate) fn take_answer<X: Protocol<SocketPeer>>(
        &mut self,
        name: &str,
        call: CallId,
    ) -> Result<Option<X::Notice>, ProtocolError> {
        let index = self.state::<X>(name).and(self.find(name))?;
        let answer = self.runners[index].calls.take(call).transpose()?;
        Ok(answer.map(|it| *it.downcast().expect("the protocol has this type")))
    }

    pub(crate) fn abandon(&mut self, name: &str, call: CallId) {
        if let Ok(index) = self.find(name) {
            self.runners[index].calls.abandon(call);
        }
    }

    /// Whether some protocol is still waiting for its initial state to be stored. Always `false`
    /// while the disk is failing.
    pub(crate) fn awaits_first_commit(&self) -> bool {
        self.storage.error().is_none() && self.runners.iter().any(Runner::awaits_first_commit)
    }

    pub(crate) fn needs_commit(&self) -> bool {
        self.storage.error().is_some() || self.runners.iter().any(Runner::awaits_commit)
    }

    pub(crate) fn poll_commit(&mut self, cx: &mut Cx<'_>) -> Option<ProtocolCommit> {
        self.storage.poll(cx, &mut self.runners)
    }

    pub(crate) fn commit_finished(&mut self, cx: &mut Cx<'_>, result: Result<(), String>) {
        self.storage.finish(cx, &mut self.runners, result);
    }

    /// Runs a request or call of the application, after the steps that are already due.
    pub(crate) fn enter<T>(
        &mut self,
        cx: &mut Cx<'_>,
        name: &str,
        step: impl FnOnce(&mut Runner, &mut Cx<'_>) -> Result<T, ProtocolError>,
    ) -> Result<T, ProtocolError> {
        if cx.lifecycle.is_leaving() {
            return Err(ProtocolError::Closed);
        }
        let index = self.find(name)?;
        self.advance(cx);
        let result = step(&mut self.runners[index], cx);
        self.advance(cx);
        result
    }

    pub(crate) fn poll_notice<X: Protocol<SocketPeer>>(
        &mut self,
        name: &str,
    ) -> Result<Option<X::Notice>, ProtocolError> {
        let index = self.find(name)?;
        self.runners[index].poll_notice::<X>()
    }

    pub(crate) fn poll_notified(&mut self) -> Option<Subject> {
        self.runners.iter_mut().find_map(Runner::poll_notified)
    }

    pub(crate) fn status(&self, view: &NodeView) -> Vec<ProtocolStatus> {
        let status = |runner: &Runner| {
            let mut status = runner.status(&self.storage);
            for id in view.ids().filter(|id| view.is_live(*id) && *id != view.id()) {
                match exclusion(&self.negotiation.machine, id, runner.id()) {
                    None => status.neighbors.push(view.describe(id)),
                    Some(reason) => status.others.push((view.describe(id), reason)),
                }
            }
            status
        };
        self.runners.iter().map(status).collect()
    }

    pub(super) fn recordable(&mut self) -> impl Iterator<Item = (Section, &mut dyn Recordable)> {
        self.runners.iter_mut().map(Runner::recordable)
    }

    pub(super) fn on_negotiation(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: Message) {
        if cx.view.serves(from) {
            self.negotiation.step(cx, Event::Message { from, message });
            self.advance(cx);
        }
    }

    pub(super) fn on_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        id: &ProtocolId,
        message: Bytes,
    ) {
        match self.runners.iter_mut().find(|it| it.id() == id) {
            Some(runner) if cx.view.serves(from) => runner.receive(cx, from, &message),
            Some(_) => cx.metrics.refuse("the sender of a hosted protocol's message is no member"),
            None => cx.metrics.refuse("this node does not host the protocol of a message"),
        }
        self.advance(cx);
    }

    fn find(&self, name: &str) -> Result<usize, ProtocolError> {
        let index = self.runners.iter().position(|it| it.id().name == name);
        index.ok_or_else(|| ProtocolError::Unknown(name.into()))
    }

    fn track(&mut self, cx: &mut Cx<'_>, id: SocketPeer) {
        let is_up = id != cx.view.id() && cx.view.is_live(id);
        if is_up != self.negotiation.machine.links.contains_key(&id) {
            let request = if is_up { Request::Up(id) } else { Request::Down(id) };
            self.negotiation.step(cx, Event::Request(request));
        }
    }

    fn try_start(&mut self, cx: &mut Cx<'_>) {
        if self.start_by.is_none() && cx.lifecycle.has_joined() {
            self.start_by = Some(cx.now + cx.view.config.stall_timeout);
            // Announce this node's protocols again: a member ignores announcements that arrive
            // before this node is on its member list.
            let unaware = self.negotiation.machine.links.iter().filter(|(_, link)| !link.is_aware);
            for id in Vec::from_iter(unaware.map(|(id, _)| *id)) {
                self.negotiation.step(cx, Event::Request(Request::Up(id)));
            }
        }
        if self.start_by.is_some_and(|at| at <= cx.now || self.negotiation.machine.is_settled()) {
            self.runners.iter_mut().for_each(|runner| runner.start(cx));
        }
    }

    /// Updates each protocol's neighbours from the members' announcements of what they host. Then
    /// runs the steps that are due.
    fn advance(&mut self, cx: &mut Cx<'_>) {
        while let Some(id) = self.negotiation.host.poll_notice() {
            for runner in &mut self.runners {
                let exclusion = exclusion(&self.negotiation.machine, id, runner.id());
                runner.on_member(cx, id, exclusion);
            }
        }
        if self.is_starting() {
            self.try_start(cx);
        }
        for runner in &mut self.runners {
            runner.run(cx);
            if runner.failure().is_some() && self.negotiation.machine.table.contains(runner.id()) {
                self.negotiation.step(cx, Event::Request(Request::Withdraw(runner.id().clone())));
            }
        }
    }
}

impl Service for Hosting {
    fn deadline(&self, view: &NodeView) -> Option<Duration> {
        let runners = self.runners.iter().filter_map(|it| it.deadline(view.now));
        let start = self.start_by.filter(|_| self.is_starting());
        let retry = self.storage.deadline(view.now);
        runners.chain(start).chain(retry).chain(self.negotiation.host.deadline()).min()
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.negotiation.fire_timers(cx);
        self.advance(cx);
    }

    fn on_member(&mut self, cx: &mut Cx<'_>, &MemberChange { id, .. }: &MemberChange) {
        if !self.runners.is_empty() {
            self.track(cx, id);
            self.advance(cx);
        }
    }

    fn review(&mut self, cx: &mut Cx<'_>) {
        if !self.runners.is_empty() {
            self.storage.review(cx, &mut self.runners);
            self.advance(cx);
        }
    }

    fn flush(&mut self, cx: &mut Cx<'_>) {
        self.advance(cx);
    }

    fn is_flushed(&self, _: LifecycleView<'_>) -> bool {
        self.runners.iter().all(Runner::has_ended)
    }

    fn close(&mut self, cx: &mut Cx<'_>, after_flush: bool) {
        self.runners.iter_mut().for_each(|runner| runner.close(cx, after_flush));
    }
}

/// Returns the reason why `member` is not a neighbour of `protocol`, or `None` if it is a
/// neighbour.
fn exclusion(
    negotiation: &Negotiation<SocketPeer>,
    member: SocketPeer,
    protocol: &ProtocolId,
) -> Option<Exclusion> {
    let table = negotiation.links.get(&member).and_then(|link| link.table.as_ref());
    match table.map(|table| table.iter().find(|it| it.name == protocol.name)) {
        Some(Some(theirs)) if theirs == protocol => None,
        Some(Some(theirs)) => Some(Exclusion::Version(theirs.version)),
        Some(None) => Some(Exclusion::NotHosted),
        None => Some(Exclusion::Silent),
    }
}

fn send(cx: &mut Cx<'_>, to: &[SocketPeer], message: Message) {
    cx.send_bulk(to, Class::Plain, &Frame::Negotiation(message), Bytes::new());
}
