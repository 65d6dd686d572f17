//! Classic periodic gossip: push, pull, push-pull and rumor mongering.
//!
//! This algorithm is provided for study and reuse. A cluster node does not run it, and broadcasts
//! with [`streams`](crate::protocols::streams) instead.
//!
//! As described in "Gossip based dissemination", each node does this in every period:
//!
//! ```text
//! 1. Pick f peers from the membership list at random.
//! 2. Send recent messages from our messages buffer to each of these peers.
//! ```
//!
//! Here `f` is the fanout. Received messages, called *rumors*, are added to the buffer. This is the
//! mode *push*. In *pull*, a node asks the peers for their rumors; *push-pull* does both in one
//! exchange (Demers et al. 1987). With *rumor mongering*, a node stops spreading a rumor once
//! sending it seems useless. Receivers can send *feedback* on whether they needed it.
//!
//! That description leaves some rules open. This implementation chooses the following:
//! - A message is *recent* ("hot") for a number of periods, for ever, or until other nodes know it
//!   ([`Interest`]).
//! - The buffer is bounded. When it is full, the oldest message is evicted, and this node no longer
//!   spreads it ([`Notice::CrowdedOut`]). A rumor that exceeds this node's message size is
//!   delivered, but not spread.
//! - If the buffered rumors do not fit into one network message, they are pushed in several. A pull
//!   gets at most one message in reply, which limits amplification. If not all rumors fit, the
//!   selection is random, so each is eventually sent.
//! - A node with an empty buffer does not push, and consumes no randomness.
//! - Each message is delivered at most once; [`rumormill_contract::util::seen`] defines what this means.

pub mod interest;
pub mod message;
pub mod settings;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use rumormill_contract::rumor::{Id, Notice, PayloadTooLong, RUMOR_OVERHEAD, Rumor};
use rumormill_contract::util::seen::{Refusal, Seen};
use rumormill_contract::{Context, MAX_FANOUT, Peer, Protocol, as_set};
use serde::{Deserialize, Serialize};

pub use crate::protocols::periodic_gossip::interest::{Interest, Mongering, Removal, Response};
pub use crate::protocols::periodic_gossip::message::{MAX_RUMORS, Message, Verdict};
pub use crate::protocols::periodic_gossip::settings::{MIN_MESSAGE, Mode, Settings};

/// The maximum number of peers that can send feedback in one period.
///
/// This allows for the largest push fanout, plus the same number of peers that pull.
pub const MAX_CONTACTS: usize = 2 * MAX_FANOUT;

/// Periodic push, pull or push-pull gossip.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct PeriodicGossip<P: Peer> {
    settings: Settings,
    /// The number of rumors that this node has published.
    started: u64,
    seen: Seen<P>,
    buffer: VecDeque<Hot<P>>,
    /// The peers to which rumors were sent in this period. They may send feedback.
    #[serde(rename = "contacts", serialize_with = "as_set")]
    recipients: Vec<P>,
}

/// A rumor that this node spreads.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Hot<P: Peer> {
    rumor: Rumor<P>,
    /// The number of periods in which the rumor was sent. With mongering, a period counts only if
    /// no peer reported that it needed the rumor.
    periods: u16,
    /// Whether the rumor arrived in this period. Used only with feedback.
    fresh: bool,
    /// The result of sending the rumor in this period. Used only with mongering.
    outcome: Outcome,
}

/// The result of sending a rumor in one period. If the rumor went to several peers, the greatest
/// variant counts: one `Needed` outweighs any number of `Unneeded`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Outcome {
    /// The rumor was not sent.
    Unsent,
    /// The rumor was sent, and no feedback has arrived.
    Unheard,
    /// A peer did not need the rumor.
    Unneeded,
    /// A peer needed the rumor.
    Needed,
}

/// The requests of the application, or of another layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Sends a message to the whole cluster.
    Publish(Bytes),
    /// Spreads a rumor that another layer has received.
    Spread(Rumor<P>),
}

/// The gossip timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

impl<P: Peer> Protocol<P> for PeriodicGossip<P> {
    type Message = Message<P>;
    type Timer = Period;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(self.settings.period, Period);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        context.set_timer(self.settings.period, Period);
        self.drop_cold_rumors(context);
        if self.settings.mode != Mode::Push || !self.buffer.is_empty() {
            self.gossip(context);
        }
        self.cool();
        self.seen.period_passed();
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        match message {
            Message::Push { rumors } => self.on_rumors(context, from, rumors),
            Message::Pull { have } => self.answer(context, from, &have),
            Message::Exchange { have, rumors } => {
                self.answer(context, from, &have);
                self.on_rumors(context, from, rumors);
            }
            Message::Feedback { verdicts } => self.on_feedback(context, from, &verdicts),
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Publish(payload) => self.start(context, payload),
            Request::Spread(rumor) => {
                self.learn(context, rumor);
            }
        }
    }
}

impl<P: Peer> PeriodicGossip<P> {
    /// Creates the protocol with an empty buffer.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let seen = Seen::new(settings.memory);
        Self { settings, started: 0, seen, buffer: VecDeque::new(), recipients: Vec::new() }
    }

    /// Whether the rumor was delivered here.
    #[must_use]
    pub fn knows(&self, id: &Id<P>) -> bool {
        self.seen.contains(id)
    }

    /// The rumors that this node spreads, the oldest first.
    pub fn hot(&self) -> impl Iterator<Item = &Rumor<P>> {
        self.buffer.iter().map(|hot| &hot.rumor)
    }

    fn gossip(&mut self, context: &mut Context<'_, P, Self>) {
        let to = context.neighbors(self.settings.fanout.into());
        let mut rest: Vec<&Rumor<P>> = self.hot().collect();
        match self.settings.mode {
            Mode::Push => {}
            Mode::Pull => {
                let asks_for_all = self.settings.hot.is_mongering();
                let have = self.latest(if asks_for_all { 0 } else { self.settings.room() });
                return context.send(Message::Pull { have }, &to);
            }
            Mode::PushPull => {
                let half = self.settings.room() / 2;
                let fitting = fitting(&rest, half);
                let have = self.latest(half);
                let rumors = take(&mut rest, fitting);
                context.send(Message::Exchange { have, rumors }, &to);
            }
        }
        while !rest.is_empty() {
            let rumors = take_fitting(&mut rest, self.settings.room());
            context.send(Message::Push { rumors }, &to);
        }
        self.record_sending(&to, |_| true);
    }

    /// Answers a pull with the buffered rumors that are not in `have`. Call this before adding any
    /// rumors that arrived with the pull, so that they are not sent straight back.
    fn answer(&mut self, context: &mut Context<'_, P, Self>, asker: P, have: &[Id<P>]) {
        let mut lacking: Vec<_> = self.hot().filter(|rumor| !have.contains(&rumor.id)).collect();
        if lacking.is_empty() {
            return;
        }
        let capacity = self.settings.room();
        if fitting(&lacking, capacity) < lacking.len() {
            let first = context.random(lacking.len() as u32);
            lacking.rotate_left(first as usize);
        }
        let rumors = take_fitting(&mut lacking, capacity);
        self.record_sending(&[asker], |id| rumors.iter().any(|rumor| rumor.id == *id));
        context.send(Message::Push { rumors }, &[asker]);
    }

    /// Records that rumors were sent to these peers, so that their feedback is accepted until the
    /// next period.
    fn record_sending(&mut self, to: &[P], sent: impl Fn(&Id<P>) -> bool) {
        if to.is_empty() || !self.settings.hot.is_mongering() {
            return;
        }
        for hot in self.buffer.iter_mut().filter(|hot| sent(&hot.rumor.id)) {
            hot.outcome = hot.outcome.max(Outcome::Unheard);
        }
        for peer in to.iter().filter(|_| self.settings.hot.has_feedback()) {
            if self.recipients.len() < MAX_CONTACTS && !self.recipients.contains(peer) {
                self.recipients.push(*peer);
            }
        }
    }

    fn on_rumors(&mut self, context: &mut Context<'_, P, Self>, from: P, rumors: Vec<Rumor<P>>) {
        if self.settings.hot.has_feedback() {
            return self.on_rumors_with_feedback(context, from, rumors);
        }
        for rumor in rumors {
            self.receive(context, rumor);
        }
    }

    fn on_rumors_with_feedback(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        rumors: Vec<Rumor<P>>,
    ) {
        let mut verdicts = Vec::new();
        for rumor in rumors {
            let id = rumor.id;
            let is_new = self.receive(context, rumor);
            verdicts.push(Verdict { id, needed: is_new || self.is_fresh(&id) });
        }
        verdicts.truncate(ids_within(self.settings.room()));
        if !verdicts.is_empty() {
            context.send(Message::Feedback { verdicts }, &[from]);
        }
    }

    /// Handles a rumor of another node. Returns whether it was new.
    fn receive(&mut self, context: &mut Context<'_, P, Self>, rumor: Rumor<P>) -> bool {
        rumor.id.origin != context.me() && self.learn(context, rumor)
    }

    /// Whether a rumor in the buffer arrived in this period.
    fn is_fresh(&self, id: &Id<P>) -> bool {
        self.buffer.iter().rev().take_while(|hot| hot.fresh).any(|hot| hot.rumor.id == *id)
    }

    /// Handles a peer's feedback on the rumors that this node sent in this period.
    fn on_feedback(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        verdicts: &[Verdict<P>],
    ) {
        if !self.recipients.iter().any(|peer| from.answers_for(peer)) {
            return context.notify(Notice::FeedbackRefused(from));
        }
        for Verdict { id, needed } in verdicts {
            let mut sent = self.buffer.iter_mut().filter(|hot| hot.outcome != Outcome::Unsent);
            if let Some(hot) = sent.find(|hot| hot.rumor.id == *id) {
                let reported = if *needed { Outcome::Needed } else { Outcome::Unneeded };
                hot.outcome = hot.outcome.max(reported);
            }
        }
    }

    /// At the end of a period, removes the rumors in which this node has lost interest.
    fn drop_cold_rumors(&mut self, context: &mut Context<'_, P, Self>) {
        let Interest::Mongering(mongering) = self.settings.hot else { return };
        self.recipients.clear();
        self.buffer.retain_mut(|hot| {
            hot.fresh = false;
            hot.stays_hot(mongering, context)
        });
    }

    fn start(&mut self, context: &mut Context<'_, P, Self>, payload: Bytes) {
        if let Err(too_long) = PayloadTooLong::check(&payload, self.settings.max_payload()) {
            return context.notify(Notice::NotStarted(too_long));
        }
        let id = Id { origin: context.me(), sequence: self.started };
        self.started += 1;
        self.learn(context, Rumor { id, payload });
    }

    /// Delivers a new rumor, and adds it to the buffer. Returns whether it was new.
    fn learn(&mut self, context: &mut Context<'_, P, Self>, rumor: Rumor<P>) -> bool {
        let accepted = self.seen.insert(rumor.id);
        match accepted {
            Ok(()) => {
                let delivered = rumor.clone();
                let evicted = self.keep(rumor);
                context.notify(Notice::Delivered(delivered));
                if let Some(id) = evicted {
                    context.notify(Notice::CrowdedOut(id));
                }
            }
            Err(Refusal::Repeated) => {}
            Err(refusal) => context.notify(Notice::TurnedAway { id: rumor.id, refusal }),
        }
        accepted.is_ok()
    }

    /// Adds a rumor to the buffer. Returns the id of a rumor that was evicted, or is too long to
    /// spread.
    fn keep(&mut self, rumor: Rumor<P>) -> Option<Id<P>> {
        if PayloadTooLong::check(&rumor.payload, self.settings.max_payload()).is_err() {
            return Some(rumor.id);
        }
        let mut evicted = None;
        if self.buffer.len() >= usize::from(self.settings.buffer.max(1)) {
            evicted = self.buffer.pop_front().map(|oldest| oldest.rumor.id);
        }
        let fresh = self.settings.hot.has_feedback();
        self.buffer.push_back(Hot { rumor, periods: 0, fresh, outcome: Outcome::Unsent });
        evicted
    }

    /// Counts a period for each rumor, and removes those that are no longer hot.
    fn cool(&mut self) {
        let Interest::Periods(limit) = self.settings.hot else { return };
        self.buffer.retain_mut(|hot| {
            hot.periods = hot.periods.saturating_add(1);
            hot.periods < limit.get()
        });
    }

    /// The ids of the latest rumors, as many as fit into `bytes`.
    fn latest(&self, bytes: u32) -> Vec<Id<P>> {
        let skipped = self.buffer.len().saturating_sub(ids_within(bytes));
        self.hot().skip(skipped).map(|rumor| rumor.id).collect()
    }
}

impl<P: Peer> Hot<P> {
    /// Whether the rumor remains hot after this period.
    fn stays_hot(
        &mut self,
        mongering: Mongering,
        context: &mut Context<'_, P, PeriodicGossip<P>>,
    ) -> bool {
        let useful = match mem::replace(&mut self.outcome, Outcome::Unsent) {
            Outcome::Unsent => return true,
            Outcome::Unheard if mongering.response == Response::Feedback => return true,
            Outcome::Unheard | Outcome::Unneeded => false,
            Outcome::Needed => true,
        };
        match (mongering.removal, useful) {
            (Removal::Coin, false) => return !context.flip(mongering.chance()),
            (Removal::Counter | Removal::CounterWithoutReset, false) => {
                self.periods = self.periods.saturating_add(1)
            }
            (Removal::Counter, true) => self.periods = 0,
            (Removal::CounterWithoutReset | Removal::Coin, true) => {}
        }
        self.periods < mongering.k.get()
    }
}

/// How many ids, or verdicts, fit into `bytes`.
fn ids_within(bytes: u32) -> usize {
    (bytes as usize / RUMOR_OVERHEAD).min(MAX_RUMORS)
}

/// How many rumors, from the front, fit into this many bytes.
fn fitting<P: Peer>(rumors: &[&Rumor<P>], bytes: u32) -> usize {
    let ends = rumors.iter().scan(0, |end, rumor| {
        *end += RUMOR_OVERHEAD + rumor.payload.len();
        Some(*end)
    });
    ends.take(MAX_RUMORS).take_while(|&end| end <= bytes as usize).count()
}

/// Takes rumors from the front that fit into one message; at least one, if there is any.
fn take_fitting<P: Peer>(rumors: &mut Vec<&Rumor<P>>, bytes: u32) -> Vec<Rumor<P>> {
    let fitting = fitting(rumors, bytes).max(1).min(rumors.len());
    take(rumors, fitting)
}

fn take<P: Peer>(rumors: &mut Vec<&Rumor<P>>, count: usize) -> Vec<Rumor<P>> {
    rumors.drain(..count).cloned().collect()
}
