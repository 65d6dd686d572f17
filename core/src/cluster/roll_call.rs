//! Drives the [roll call](rumormill_protocols::protocols::roll_call) protocol, which speeds up the detection of
//! many simultaneous failures. The roll call probes members itself. Its conclusion about a silent
//! member, a *verdict*, is fed into the membership protocol.

use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::{Event, Input, Peer, SocketPeer};
use rumormill_protocols::driver::Host;
use rumormill_protocols::protocols::membership;
use rumormill_protocols::protocols::roll_call::{self, Request, Settings, Verdict};
use rumormill_protocols::stacks::provider::Message::List;
use rumormill_protocols::stacks::{provider, standard};

use super::Message;
use super::config::TICK;
use super::context::Cx;
use super::lifecycle::LifecycleView;
use super::services::Service;
use super::view::{MemberChange, NodeView};
use crate::cluster::config::layers::MachineSettings;
use crate::transport::Transport;
use crate::transport::frame::Frame;

type Machine = roll_call::RollCall<SocketPeer>;

/// The most members that are recalled in one probe interval. A roll call probes as many at a time.
const RECALLS: usize = 512;

pub(super) struct RollCall {
    machine: Machine,
    host: Host<Machine>,
    is_outnumbered: bool,
    /// When the latest call began.
    began: Duration,
    /// Rotates through the members to recall. Each node starts at a random one.
    next_recall: usize,
}

/// The timer that begins a probe interval of the member list.
pub(super) const PERIOD: standard::Timer<SocketPeer> =
    standard::Timer::Neighbors(provider::Timer::List(membership::Timer::Period));

/// Gives the members whose suspicions are about to expire a last chance to refute them.
pub(super) fn send_last_calls(view: &NodeView, transport: &mut Transport) {
    for (to, message) in view.list().into_iter().flat_map(roll_call::last_calls) {
        transport.send(view.now, &[to], Frame::Machine(Message::Neighbors(List(message))));
    }
}

impl RollCall {
    pub(super) fn new(view: &NodeView, seed: u64) -> Self {
        let list = view.config.membership();
        let numbers = super::turnover::PRUNING_NUMBERS.start - list.numbers;
        let machine = Machine::new(Settings { numbers, ..Settings::beside(list) });
        let next_recall = usize::from(seed as u16);
        let host = Host::new(TICK, seed);
        Self { machine, host, is_outnumbered: false, began: Duration::ZERO, next_recall }
    }

    pub(super) fn is_calling(&self) -> bool {
        self.machine.is_calling()
    }

    /// Whether most called members were silent, and no later replies have outweighed them. Merely
    /// calling more members does not clear this, since it is no evidence of a majority.
    pub(super) fn is_outnumbered(&self) -> bool {
        self.is_outnumbered
    }

    /// After an outage, reports to each lost member that this node has declared it failed. A
    /// running member then refutes the report.
    ///
    /// A verdict of failure is not gossiped, and the membership protocol recalls only one member at
    /// a time. That is too slow for a node that has lost many.
    fn recall(&mut self, lifecycle: LifecycleView<'_>, transport: &mut Transport) {
        let Some(list) = lifecycle.view.list() else { return };
        let lost = lifecycle.lost_members();
        for _ in 0..lost.len().min(RECALLS) {
            self.next_recall = (self.next_recall + 1) % lost.len();
            let member = lost[self.next_recall];
            let verdict = Verdict { member, state: membership::State::Failed };
            let Some(report) = verdict.message(list) else { continue };
            let to = [member.to_contact()];
            let mut message = Message::Neighbors(List(report));
            lifecycle.add_sought_name(&to, &mut message);
            lifecycle.send(transport, &to, Frame::Machine(message));
        }
    }

    pub(super) fn on_message(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        from: SocketPeer,
        message: &Message,
    ) {
        if let Message::Neighbors(List(message)) = message
            && self.is_calling()
        {
            self.step(view, transport, Event::Message { from, message: message.kind });
        }
    }

    /// Returns the next member on which the roll call has reached a verdict, and a membership
    /// message that states the verdict. The caller handles the message as if that member had sent
    /// it.
    pub(super) fn poll_verdict(&mut self, view: &NodeView) -> Option<(SocketPeer, Message)> {
        loop {
            let verdict = self.host.poll_notice()?;
            if let Some(message) = verdict.message(view.list()?) {
                return Some((verdict.member, Message::Neighbors(List(message))));
            }
        }
    }

    fn step(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        event: Event<SocketPeer, Machine>,
    ) {
        if !self.is_calling() {
            self.began = view.now;
        }
        let Self { machine, host, .. } = self;
        for (to, kind) in
            host.step_beside(view.now, machine, view.neighborhood(), Input::Event(event))
        {
            let message = membership::Message { kind, digest: 0, records: Vec::new() };
            transport.send(view.now, &to, Frame::Machine(Message::Neighbors(List(message))));
        }
        self.is_outnumbered |= machine.is_outnumbered();
        self.is_outnumbered &= !machine.has_enough_replies();
    }

    /// A failure hides the member's ephemeral entries, so a node in a minority must be stale by then. It cannot
    /// wait for a second silent round, but the members get half a probe interval to reply.
    fn on_failure(&mut self, view: &NodeView) {
        let are_replies_due = view.now - self.began >= view.config.probe_interval() / 2;
        self.is_outnumbered |= are_replies_due && !self.machine.has_enough_replies();
    }
}

impl Service for RollCall {
    fn deadline(&self, _: &NodeView) -> Option<Duration> {
        self.host.deadline()
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        if let Some(timer) = self.host.pop_due(cx.now) {
            // Count the next timeout from now. Even if this process was paused, the members then
            // have a whole period to reply.
            self.host.ignore_lateness();
            self.step(cx.view, cx.transport, timer);
        }
    }

    fn on_member(&mut self, cx: &mut Cx<'_>, change: &MemberChange) {
        match change.notice {
            Some(membership::Notice::Recovered(id)) => {
                self.step(cx.view, cx.transport, Event::Request(Request::Recovered(id)));
            }
            Some(membership::Notice::Failed { .. }) => self.on_failure(cx.view),
            _ => {}
        }
    }

    fn review(&mut self, cx: &mut Cx<'_>) {
        if let Some(call) = cx.view.list().and_then(roll_call::needed) {
            self.step(cx.view, cx.transport, Event::Request(call));
        }
        self.recall(cx.lifecycle, cx.transport);
    }
}
