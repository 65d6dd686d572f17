//! Implements [`skip_history`](crate::cluster::Config::skip_history).
//!
//! An *origin* is a sender of broadcasts. Its messages travel as a *stream* of numbered *segments*,
//! and a digest (`Heads`) says how far each stream has advanced.
//!
//! An origin's *history* is the messages that it sent before this node joined. The [history
//! protocol](rumormill_protocols::protocols::lifecycle::history) finds the segment at which each history ends,
//! and this module translates that into a message number. The node still fetches, stores and
//! forwards earlier messages, but neither delivers nor acknowledges them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Range;
use core::time::Duration;

use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::protocols::lifecycle::history::{self, Request};
use rumormill_protocols::protocols::reach;
use rumormill_protocols::protocols::streams::{self, Content, Head, Part};
use rumormill_protocols::stacks::delivery;

use crate::cluster::Message;
use crate::cluster::context::Cx;
use crate::cluster::services::machine::ServiceMachine;
use crate::cluster::view::NodeView;
use crate::transport::frame::Frame;

type Machine = history::History<SocketPeer>;

pub(crate) struct History {
    pub(in crate::cluster::services) protocol: ServiceMachine<Machine>,
    ends: BTreeMap<SocketPeer, End>,
}

/// The record of which messages this node skips. If the host's address changes, a new node replaces
/// this one, and inherits this record.
#[derive(Clone, Debug)]
pub(crate) struct Skipped {
    machine: Machine,
    ends: BTreeMap<SocketPeer, End>,
}

/// Where the history of one origin ends.
#[derive(Clone, Debug, Default)]
struct End {
    /// The messages with sequence numbers below this one are known to belong to the history.
    message: u64,
    /// Whether `message` must not grow any more.
    is_final: bool,
}

impl History {
    pub(crate) fn new(view: &NodeView, former: Option<Skipped>, seed: u64) -> Self {
        let skips = view.config.skip_history && !view.config.client;
        let machine = Machine::new(view.config.history(), skips);
        let Skipped { machine, ends } =
            former.unwrap_or(Skipped { machine, ends: BTreeMap::new() });
        Self { protocol: ServiceMachine::new(machine, send, seed), ends }
    }

    pub(crate) fn handover(&self) -> Skipped {
        Skipped { machine: self.protocol.machine.successor(), ends: self.ends.clone() }
    }

    /// Whether the end of the history is known, so that messages sent from now on are never
    /// skipped.
    pub(crate) fn is_known(&self) -> bool {
        self.protocol.machine.is_known()
    }

    /// Passes incoming digests to the history protocol. Returns whether the broadcast protocol
    /// should get the message too.
    ///
    /// Returns `false` for a digest that the history protocol has requested. The broadcast protocol
    /// would start to track the stream in each such reply, and fill its table with idle streams.
    pub(crate) fn observe(&mut self, view: &NodeView, from: SocketPeer, message: &Message) -> bool {
        let Message::Delivery(delivery::Message::Streams(streams::Message::Heads {
            heads,
            answer,
        })) = message
        else {
            return true;
        };
        if self.is_known() {
            return true;
        }
        let is_reply = *answer && matches!(heads[..], [head] if head.origin == from);
        let was_awaited = is_reply && self.protocol.machine.awaits(&from);
        let heads = heads.iter().filter(|it| self.may_skip(view, it));
        let heads = heads.map(|it| (it.origin, it.next)).collect();
        let message = history::Message::Heads { heads, is_reply };
        self.protocol.observe(view, Event::Message { from, message });
        !was_awaited
    }

    /// The first message of `origin` that is not skipped. This number grows while the history
    /// arrives.
    pub(crate) fn end(&mut self, view: &NodeView, origin: SocketPeer) -> u64 {
        let segment @ 1.. = self.protocol.machine.end(&origin) else { return 0 };
        let end = self.ends.entry(origin).or_default();
        if let Some(stream) = view.streams().stream(origin).filter(|_| !end.is_final) {
            let last = || stream.part(stream.next.min(segment).checked_sub(1)?);
            let known = stream.part(segment).map(|it| beginning(it).start);
            let known = known.or_else(|| last().map(|it| beginning(it).end));
            end.message = end.message.max(known.unwrap_or(0));
        }
        end.message
    }

    /// Freezes the end of an origin's history. Called when messages of that origin are reported as
    /// missed. From then on, the application expects every later message to be delivered or
    /// reported, so none may be skipped silently.
    pub(super) fn close(&mut self, origin: SocketPeer) {
        self.ends.entry(origin).and_modify(|end| end.is_final = true);
    }

    /// Removes the skipped messages from an outgoing acknowledgement.
    pub(crate) fn restrict(&mut self, view: &NodeView, to: &[SocketPeer], message: &mut Message) {
        if let Message::Delivery(delivery::Message::Reach(message)) = message
            && let (reach::Message::Have { first, .. }, &[origin]) = (message, to)
        {
            *first = self.end(view, origin).max(*first);
        }
    }

    pub(super) fn review(&mut self, cx: &mut Cx<'_>) {
        let machine = cx.lifecycle.machine;
        let has_cluster = || match cx.view.is_alone() {
            true => cx.lifecycle.readiness().is_ok() && !machine.awaits_former_members(),
            false => machine.joining.is_done(),
        };
        if !self.is_known() && has_cluster() {
            self.protocol.step(cx, Event::Request(Request::Joined));
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.protocol.host.deadline()
    }

    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.protocol.fire_timers(cx);
    }

    /// Whether more messages of this origin may be counted as history. This is not allowed if the
    /// origin started after this node, or if messages beyond the current end have already been
    /// delivered.
    fn may_skip(&self, view: &NodeView, &Head { origin, .. }: &Head<SocketPeer>) -> bool {
        let end = self.protocol.machine.end(&origin);
        let has_delivered = view.streams().stream(origin).is_some_and(|stream| stream.next > end);
        origin != view.id() && origin.epoch() <= view.id().epoch() && !has_delivered
    }
}

fn send(cx: &mut Cx<'_>, to: &[SocketPeer], message: history::Message<SocketPeer>) {
    let message = match message {
        history::Message::HeadRequest(origin) => streams::Message::head_request(origin),
        _ => streams::Message::Heads { heads: Vec::new(), answer: false },
    };
    cx.send(to, Frame::Machine(Message::Delivery(delivery::Message::Streams(message))));
}

/// The sequence numbers of the messages that begin in this segment.
fn beginning(segment: &Part) -> Range<u64> {
    let first = segment.sequence;
    match &segment.content {
        Content::Messages(block) => first..first + streams::part::slices(block).count() as u64,
        Content::Piece { index, .. } => first + u64::from(*index > 0)..first + 1,
    }
}
