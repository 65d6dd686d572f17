//! The broadcast service. The protocol stack carries the messages and counts acknowledgements. This
//! service checks whether a message may be sent, emits events, applies backpressure, and waits for
//! outstanding acknowledgements before the node leaves (the *flush*).
//!
//! A second instance of the confirmation protocol, [`reach`], confirms that applications have
//! processed a message. That instance counts a member only after the member's application has
//! acknowledged the message.

mod activity;
mod backpressure;
mod duplicates;
mod error;
mod fingerprint;
mod flush;
mod history;
mod inbound;
mod lingering;
mod recent;
mod reunions;
mod tree;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::ops::{Range, RangeInclusive};
use core::time::Duration;

use bytes::Bytes;

pub(crate) use duplicates::Duplicates;
pub use error::SendError;
pub use flush::Unconfirmed;
pub(crate) use history::{History, Skipped};
pub use recent::RecentMessage;

use rumormill_contract::reach::{Millionths, Outcome};
use rumormill_contract::rumor::{Id, PayloadTooLong, Rumor};
use rumormill_contract::{Neighborhood, Node, Protocol, SocketPeer};
use rumormill_protocols::driver::Host;
use rumormill_protocols::protocols::lifecycle::Flush;
use rumormill_protocols::protocols::reach::{self, Confirmer, Progress, RecipientSet, Refusal};
use rumormill_protocols::protocols::streams;

use self::backpressure::Backpressure;
use self::inbound::Inbound;
use self::lingering::Lingering;
use self::recent::Recent;
use self::reunions::Reunions;
use self::tree::Tree;
use super::Service;
use super::bottlenecks::Bottlenecks;
use super::collecting::CollectingService;
use crate::cluster::config::TICK;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::confirm::{Audience, Ended, Pending, Tracker, check_list};
use crate::cluster::context::Cx;
use crate::cluster::event::messages::Messages;
use crate::cluster::event::sink::WarningKey;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::{MemberChange, NodeView};
use crate::cluster::{Event, Message, Metrics, Request, Requirement, Warning, reach_message};
use crate::transport::frame::{Extension, Frame, Receipt};

pub(crate) struct Broadcast {
    /// The sequence number of the next message. The number also serves as the *ticket* that
    /// identifies the message's confirmation.
    next: u64,
    confirming: Tracker,
    confirmed_alone: flush::ConfirmedAlone,
    /// Whether [`reach`] has accepted the message that is being sent. Kept here between
    /// `begin_send` and `finish_send`.
    reply: Option<Result<Progress<SocketPeer>, SendError>>,
    /// The second instance of `reach`, which confirms processing. `host` runs it.
    processing: Node<SocketPeer, Confirmer<SocketPeer>>,
    host: Host<Confirmer<SocketPeer>>,
    /// Whether `processing` has asked about messages that the protocol stack may still be batching.
    must_flush: bool,
    /// When the members that have not acknowledged are next asked indirectly, through other
    /// members.
    next_relay: Duration,
    duplicates: Duplicates,
    /// Whether the node has warned that it rejects broadcast data. The warning is emitted only
    /// once.
    has_rejected: bool,
    /// Whether a send has found the buffer full since `bottlenecks` was last sampled.
    was_blocked: bool,
    bottlenecks: Bottlenecks,
    tree: Tree,
    reunions: Reunions,
    pub(crate) lingering: Lingering,
    pub(crate) history: History,
    pub(crate) inbound: Inbound,
    pub(crate) backpressure: Backpressure,
    pub(crate) recent: Recent,
}

impl Broadcast {
    pub(crate) fn new(
        view: &NodeView,
        duplicates: Duplicates,
        history: History,
        seed: u64,
    ) -> Self {
        let mut processing =
            Node::new(Neighborhood::new(view.id(), 0), Confirmer::new(view.config.reach()));
        let mut host = Host::new(TICK, seed);
        // At its start the protocol only chooses a random identifier, and sends nothing.
        host.step(view.now, &mut processing, rumormill_contract::Event::Start).for_each(drop);
        let (next, confirming, reply, has_rejected, inbound, backpressure) = Default::default();
        let next_relay = view.now;
        Self {
            next,
            confirming,
            confirmed_alone: flush::ConfirmedAlone::default(),
            reply,
            processing,
            host,
            must_flush: false,
            next_relay,
            duplicates,
            has_rejected,
            was_blocked: false,
            bottlenecks: Bottlenecks::default(),
            tree: Tree::new(seed),
            reunions: Reunions::default(),
            lingering: Lingering::default(),
            history,
            inbound,
            backpressure,
            recent: Recent::new(view.config.budget()),
        }
    }

    /// Whether the transport may accept more data.
    pub(crate) fn accepts_chunks(&self) -> bool {
        !self.inbound.is_full()
    }

    /// Inspects an incoming message. Returns whether the protocol stack should get it.
    pub(crate) fn observe(&mut self, view: &NodeView, from: SocketPeer, message: &Message) -> bool {
        self.history.observe(view, from, message) && self.reunions.observe(from, message)
    }

    /// Frames an outgoing message. Also returns the recipients, if they are not all of `to`.
    #[inline]
    pub(crate) fn frame(
        &mut self,
        view: &NodeView,
        to: &[SocketPeer],
        mut message: Message,
    ) -> (Frame, Option<Vec<SocketPeer>>) {
        self.history.restrict(view, to, &mut message);
        let remaining = self.lingering.hold_back(view, to, &message);
        let frame = self.with_fingerprint(view, &message);
        (frame.unwrap_or(Frame::Machine(message)), remaining)
    }

    /// Admits a message and returns its sequence number. The caller must pass the message to the
    /// protocol stack next.
    pub(crate) fn broadcast(&mut self, cx: &mut Cx<'_>, payload: &Bytes) -> Result<u64, SendError> {
        self.admit(cx, payload)?;
        Ok(self.count_sent(cx.view, payload))
    }

    /// Admits a confirmed message and returns the request for the protocol stack. Call
    /// [`finish_send`](Self::finish_send) after the stack has handled it.
    pub(crate) fn begin_send(
        &mut self,
        cx: &mut Cx<'_>,
        payload: Bytes,
        requirement: &Requirement,
    ) -> Result<Request, SendError> {
        let mut goal = requirement.delivery().in_ticks(TICK)?;
        self.admit(cx, &payload)?;
        if !self.has_slot(cx.view, Some(requirement)) {
            return Err(SendError::Blocked);
        }
        let list = cx.view.members();
        let ticket = self.next;
        check_list(cx.lifecycle, requirement, &list)?;
        let audience = Audience::of(cx.lifecycle, requirement, &list)?;
        goal.share = audience.share;
        self.confirming.start_for(requirement, ticket, Pending::delegated(&audience, cx.now));
        if !requirement.processed {
            return Ok(Request::send(ticket, payload, among(cx.view, audience.members), goal));
        }
        let copy = payload.clone();
        let among = RecipientSet::These(audience.members);
        self.process(
            cx,
            rumormill_contract::Event::Request(reach::Request::Send {
                ticket,
                payload: copy,
                among,
                goal,
            }),
        );
        self.take_reply().transpose()?;
        Ok(Request::broadcast(payload))
    }

    pub(crate) fn finish_send(
        &mut self,
        cx: &mut Cx<'_>,
        payload: &[u8],
        requirement: &Requirement,
    ) -> Result<Progress<SocketPeer>, SendError> {
        if requirement.processed {
            self.mark_processed(cx, cx.view.id(), 0..self.next + 1);
        }
        let progress = self.take_reply().expect("with capacity, the protocol replies at once")?;
        let sequence = self.count_sent(cx.view, payload);
        self.lingering.on_confirmed(sequence);
        if !requirement.recipients.is_filtered()
            && requirement.delivery().in_ticks(TICK)?.doubt == Millionths::ZERO
        {
            self.recent.confirm_latest(&progress.reach);
        }
        Ok(progress)
    }

    /// The request that sends the batch, if a confirmation of processing awaits it.
    pub(crate) fn take_flush(&mut self) -> Option<Request> {
        mem::take(&mut self.must_flush).then(Request::flush)
    }

    /// Passes this node's new segments to the collector, if they may linger.
    pub(crate) fn offer(&mut self, cx: &mut Cx<'_>, collecting: &mut CollectingService) {
        self.lingering.offer(cx, collecting, &mut self.tree);
    }

    /// Whether another confirmation with this requirement can begin. With `None`, checks that a
    /// confirmation can begin whatever its requirement.
    pub(crate) fn has_slot(&self, view: &NodeView, requirement: Option<&Requirement>) -> bool {
        let is_free = match requirement {
            Some(requirement) => self.confirming.has_slot(view, requirement),
            None => !self.confirming.is_full(view),
        };
        is_free && self.prover(view, false).has_room() && self.prover(view, true).has_room()
    }

    /// The number of messages that this node has sent.
    pub(crate) fn sent(&self) -> u64 {
        self.next
    }

    pub(crate) fn is_confirming(&self) -> bool {
        !self.confirming.pending.is_empty()
    }

    /// Records that the application has processed these messages.
    pub(crate) fn acknowledge(
        &mut self,
        cx: &mut Cx<'_>,
        sender: SocketPeer,
        sequences: RangeInclusive<u64>,
    ) {
        if !sequences.is_empty()
            && sender != cx.view.id()
            && !cx.lifecycle.machine.leaving.is_closed()
        {
            self.mark_processed(cx, sender, *sequences.start()..sequences.end().saturating_add(1));
        }
    }

    pub(crate) fn to_flush(&self, view: &NodeView, has_written: bool) -> Flush {
        Flush { messages: self.next, is_offered: flush::is_offered(view, self.next), has_written }
    }

    pub(crate) fn flushed(&self, lifecycle: LifecycleView<'_>) -> Result<(), Unconfirmed> {
        flush::check(lifecycle, self.next)
    }

    /// The messages that this node has delivered or sent. If the host's address changes, a new node
    /// replaces this one. The new node uses this record to avoid delivering the messages again.
    pub(crate) fn seen(&self, view: &NodeView) -> Duplicates {
        let mut duplicates = self.duplicates.clone();
        self.next.checked_sub(1).and_then(|last| duplicates.admit(view.id(), 0, last));
        duplicates
    }

    /// Whether a message that is not [flushed](Self::flushed) had, or could still have had, a recipient.
    pub(crate) fn may_lose_messages(&self, lifecycle: LifecycleView<'_>) -> bool {
        let is_confirmed_alone =
            lifecycle.is_rightly_alone() && self.unconfirmed(lifecycle.view) == 0;
        !is_confirmed_alone && !lifecycle.expects_nobody()
    }

    /// The number of messages that no other node has, unless this node has confirmed them as a cluster of one.
    fn unconfirmed(&self, view: &NodeView) -> u64 {
        let uncopied = self.next - flush::first_uncopied(view);
        uncopied.saturating_sub(self.confirmed_alone.count(view))
    }

    pub(crate) fn report(&self, view: &NodeView, metrics: &mut Metrics) {
        let streams = view.streams().streams();
        metrics.sent = self.next;
        metrics.unconfirmed = self.unconfirmed(view);
        metrics.stored_segments = streams.iter().map(|stream| stream.stored() as u64).sum();
        metrics.origins = streams.len() as u64;
        metrics.paused = self.backpressure.is_paused();
        metrics.held_back_by.extend(self.bottlenecks.reported());
    }

    pub(crate) fn on_notice(&mut self, cx: &mut Cx<'_>, notice: streams::Notice<SocketPeer>) {
        use streams::Notice::{Delivered, Has, Missed, NotSent, TurnedAway};
        match notice {
            Delivered(Rumor { id, payload }) if id.origin != cx.view.id() => {
                let from = cx.view.describe(id.origin);
                let messages = match cx.view.streams().delivers_batches {
                    true => Messages::of_batch(from, id.sequence, payload),
                    false => Messages::one(from, id.sequence, payload),
                };
                self.deliver(cx, messages);
            }
            Missed { origin, first, last } => {
                let Some(lost) = self.duplicates.admit(origin, first, last) else { return };
                let first = self.history.end(cx.view, origin).clamp(lost, last + 1);
                cx.metrics.skipped = cx.metrics.skipped.saturating_add(first - lost);
                if first <= last {
                    self.history.close(origin);
                    cx.metrics.missed = cx.metrics.missed.saturating_add(last - first + 1);
                    let from = cx.view.describe(origin);
                    cx.events.push(Event::Missed { from, first, last, lagged: false });
                }
            }
            // A client only sends. It rejects all incoming broadcasts by design, so it does not
            // warn.
            TurnedAway(origin) if !cx.view.config.client => {
                cx.metrics.rejected_segments += 1;
                if !mem::replace(&mut self.has_rejected, true) {
                    cx.events.warn(Warning::Rejected(cx.view.describe(origin)));
                }
            }
            Delivered(_) | TurnedAway(_) | Has { .. } | NotSent(_) => {}
        }
    }

    pub(crate) fn on_confirmation(&mut self, cx: &mut Cx<'_>, notice: reach::Notice<SocketPeer>) {
        match notice {
            reach::Notice::Has { ticket: sequence, member } => {
                self.recent.acknowledge(Id { origin: cx.view.id(), sequence });
                cx.events.push(Event::Acknowledged { sequence, by: member });
            }
            reach::Notice::Ended { ticket, outcome } => self.end(cx, ticket, outcome),
            reach::Notice::Flush => self.must_flush = true,
            reach::Notice::Refused { why, .. } => {
                self.reply = Some(Err(match why {
                    Refusal::NoRoom => SendError::Blocked,
                    Refusal::NoAudience => SendError::NoRecipients,
                    _ => SendError::Refused(why),
                }));
            }
            _ => _ = Progress::begin(&notice).map(|(_, progress)| self.reply.insert(Ok(progress))),
        }
    }

    pub(super) fn on_processing(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        message: reach::Message,
    ) {
        if cx.view.is_epoch_reused && matches!(message, reach::Message::Have { .. }) {
            return;
        }
        self.process(cx, rumormill_contract::Event::Message { from, message });
    }

    /// Handles an acknowledgement that another member has relayed. Returns it if the protocol stack
    /// must handle it.
    pub(super) fn on_relayed(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        processed: bool,
        key: u64,
        Range { start: first, end: next }: Range<u64>,
    ) -> Option<Message> {
        let message = (key == self.prover(cx.view, processed).key())
            .then_some(reach::Message::Have { key, first, next })?;
        cx.metrics.indirect_acknowledgements += 1;
        if processed {
            self.on_processing(cx, from, message);
        }
        (!processed).then(|| reach_message(message))
    }

    pub(super) fn prover<'a>(
        &'a self,
        view: &'a NodeView,
        processed: bool,
    ) -> &'a Confirmer<SocketPeer> {
        if processed { &self.processing.protocol } else { &view.node.protocol.delivery.reach }
    }

    /// Delivers messages to the application. Duplicates are dropped. With `skip_history`, so are
    /// messages from before this node joined. Both can occur only before the first new message.
    fn deliver(&mut self, cx: &mut Cx<'_>, mut messages: Messages) {
        let origin = messages.sender().id();
        let Range { start, end } = messages.sequences();
        let Some(first_new) = self.duplicates.admit(origin, start, end - 1) else { return };
        self.inbound.count_deliveries(end - first_new);
        let first = self.history.end(cx.view, origin).clamp(first_new, end);
        cx.metrics.skipped += first - first_new;
        cx.metrics.delivered += end - first;
        messages.skip_to(first);
        self.recent.extend(&messages, cx.view.system_time);
        cx.events.push_messages(messages);
    }

    fn end(&mut self, cx: &mut Cx<'_>, sequence: u64, outcome: Outcome<SocketPeer>) {
        let Some(pending) = self.confirming.pending.remove(&sequence) else { return };
        let Ended { outcome, elapsed, excluded } = pending.end_with(cx.view, outcome);
        cx.metrics.on_outcome(&outcome, elapsed);
        if let Outcome::Met(_) = outcome {
            self.confirmed_alone.on_met(cx.view, sequence);
        }
        cx.events.push(Event::Outcome { sequence, outcome, elapsed, excluded });
    }

    /// Ends the confirmations that can no longer succeed because recipients have left. [`reach`]
    /// keeps counting their acknowledgements, but the outcome that it reports later is ignored.
    fn end_missed(&mut self, cx: &mut Cx<'_>) {
        let pending = [false, true].map(|processed| self.prover(cx.view, processed).pending());
        let missed = pending.into_iter().flatten().filter(|(ticket, reach)| {
            self.confirming.pending.get(ticket).is_some_and(|it| it.is_missed_with(cx.view, reach))
        });
        for (ticket, reach) in Vec::from_iter(missed) {
            self.end(cx, ticket, Outcome::Missed(reach));
        }
    }

    fn admit(&mut self, cx: &Cx<'_>, payload: &Bytes) -> Result<(), SendError> {
        PayloadTooLong::check(payload, cx.view.config.limits().message as u32)?;
        if cx.lifecycle.is_leaving() {
            return Err(SendError::Closed);
        } else if cx.view.is_epoch_reused {
            return Err(SendError::EpochReused);
        }
        let fits = cx.view.streams().has_room(payload.len());
        self.was_blocked |= !fits;
        self.backpressure.check_sender(cx.view, fits)
    }

    fn warn_of_slow_receivers(&mut self, cx: &mut Cx<'_>) {
        let slow = mem::take(&mut self.was_blocked).then(|| cx.view.streams().slowest_members());
        for id in self.bottlenecks.sample(cx.now, &slow.unwrap_or_default()) {
            let warning = Warning::SlowReceiver(cx.view.describe(id));
            cx.events.warn_about(cx.now, WarningKey::Receiver(id), warning);
        }
    }

    fn count_sent(&mut self, view: &NodeView, payload: &[u8]) -> u64 {
        self.recent.push(Id { origin: view.id(), sequence: self.next }, payload, view.system_time);
        self.next += 1;
        self.next - 1
    }

    fn take_reply(&mut self) -> Option<Result<Progress<SocketPeer>, SendError>> {
        Some(self.reply.take()?.inspect_err(|_| _ = self.confirming.pending.remove(&self.next)))
    }

    fn mark_processed(
        &mut self,
        cx: &mut Cx<'_>,
        origin: SocketPeer,
        Range { start: first, end: next }: Range<u64>,
    ) {
        self.process(
            cx,
            rumormill_contract::Event::Request(reach::Request::Has {
                origin,
                first,
                next,
                key: None,
            }),
        );
    }

    fn process(
        &mut self,
        cx: &mut Cx<'_>,
        event: rumormill_contract::Event<SocketPeer, Confirmer<SocketPeer>>,
    ) {
        for (to, message) in self.host.step(cx.now, &mut self.processing, event) {
            cx.send(&to, Frame::Extension(Extension::Processing(message)));
        }
        while let Some(notice) = self.host.poll_notice() {
            self.on_confirmation(cx, notice);
        }
    }

    /// Asks the silent members for acknowledgements [through others](super::relay).
    fn relay_requests(&self, cx: &mut Cx<'_>) {
        let view = cx.view;
        let mut silent = BTreeMap::new();
        let overdue =
            |processed| self.prover(view, processed).overdue().map(move |it| (it, processed));
        let flush = cx.lifecycle.machine.leaving.overdue().map(|it| (it, false));
        for ((member, number), processed) in overdue(false).chain(overdue(true)).chain(flush) {
            let least = silent.entry((member, processed)).or_insert(number);
            *least = number.min(*least);
        }
        let query = |((to, processed), number)| {
            let origin = view.id();
            let key = self.prover(view, processed).key();
            (to, Receipt::Query { origin, processed, key, number })
        };
        cx.transport.relay(
            cx.now,
            view.neighborhood().peers(),
            silent.into_iter().map(query).collect(),
        );
    }
}

impl Service for Broadcast {
    fn deadline(&self, view: &NodeView) -> Option<Duration> {
        let timers = [
            self.host.deadline(),
            self.history.deadline(),
            self.confirming.deadline(),
            self.tree.deadline(),
        ];
        if self.inbound.is_empty() { timers.into_iter().flatten().min() } else { Some(view.now) }
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        if let Some(timer) = self.host.pop_due(cx.now) {
            self.process(cx, timer);
        }
        self.history.on_timeout(cx);
        self.tree.on_timeout(cx, self.next);
        if self.confirming.count_departures(cx.now) {
            self.end_missed(cx);
        }
        // `deadline` need not include `next_relay`, because the gossip timer wakes the node often
        // enough.
        if self.next_relay <= cx.now {
            self.next_relay = cx.now + cx.view.config.gossip_interval * 3 / 4;
            self.relay_requests(cx);
        }
    }

    fn on_member(&mut self, cx: &mut Cx<'_>, &MemberChange { id, .. }: &MemberChange) {
        self.confirming.on_member(cx.view, id);
    }

    fn review(&mut self, cx: &mut Cx<'_>) {
        let view = cx.view;
        self.tree.review(view);
        self.recent.review(view, &view.summary.live);
        self.duplicates.forget(view.config.budget(), |id| {
            view.get(id).is_some() || view.streams().stream(id).is_some()
        });
        self.history.review(cx);
        self.reunions.review(cx);
        if self.bottlenecks.is_due(cx.now) {
            self.warn_of_slow_receivers(cx);
        }
    }

    /// A leaving node waits for the acknowledgements of its children, so it needs a tree.
    fn flush(&mut self, cx: &mut Cx<'_>) {
        self.lingering.end(cx, &mut self.tree);
    }

    fn is_flushed(&self, LifecycleView { view, .. }: LifecycleView<'_>) -> bool {
        !self.is_confirming() && view.node.protocol.is_flushed(view.neighborhood())
    }
}

/// Describes the recipients to `reach`. Uses `RecipientSet::Members` if they are exactly this node and all
/// its neighbours, because one acknowledgement can then cover several messages.
fn among(view: &NodeView, recipients: Vec<SocketPeer>) -> RecipientSet<SocketPeer> {
    let view = view.neighborhood();
    let is_view = recipients.len() == view.peers().len() + 1
        && recipients.iter().all(|id| *id == view.me() || view.contains(id));
    if is_view { RecipientSet::Members } else { RecipientSet::These(recipients) }
}
