//! Delivery confirmation: acknowledgements give a monotonic lower bound on the number of members
//! that have a message.
//!
//! The sender states a *requirement*: the share of the members that must get the message before the
//! timeout `within`. The *outcome* is *met* once enough members have acknowledged. At the timeout,
//! it is *missed* if too many members have failed or left, and *open* otherwise.
//!
//! Below, `number` is a message's sequence number, and `key` is a random token that
//! acknowledgements must echo. For another node `q`, `has[q]` is the range `first..next` of
//! messages received from `q`. `request[q]` is an acknowledgement request from `q` that this node
//! has yet to answer.
//!
//! ```text
//!  1: function Send(message, members, requirement)
//!  2:   asked ← a random subset of the members         ▷ Drawn once: no member is ever added
//!  3:   number ← Broadcast(message, key)               ▷ The key requests acks, if all are asked
//!  4: when no request is in flight, and otherwise at the next tick
//!  5:   send(ASK, key, number) about the latest message, unless it has carried the key
//!  6: every tick, while a message is tracked
//!  7:   repeat ASK to the members that have not acknowledged: after a period, then less often
//!  8:   when `within` expires: outcome ← missed if too many members are gone, otherwise open
//!  9: function Ask(q, key, number)                     ▷ Receive an ack request from q
//! 10:   if request[q] still awaits its message then send(HAVE, key, has[q]) to q
//! 11:   request[q] ← (key, number), unless it awaits a later message; Answer(q)
//! 12: function Has(q, first, next, key)                ▷ This node has these messages of q
//! 13:   has[q] ← first..next; if they carried a key then record (key, next - 1) as in line 11
//!       Answer(q)
//! 14: function Answer(q)
//! 15:   if request[q] = (key, number) and number < next then
//! 16:     send(HAVE, key, first, next) to q; forget the request
//! 17: function Have(q, key, first, next)               ▷ Receive an ack from q
//! 18:   for each message in first..next that still awaits an ack from q do
//! 19:     acks ← acks + 1; outcome ← met if there are enough
//! ```
//!
//! - **This protocol runs above a broadcast layer**, such as
//!   [`streams`](crate::protocols::streams). That layer delivers each sender's messages in order,
//!   and reports them with [`Request::Has`]. The stack [`delivery`](crate::stacks::delivery)
//!   connects the two.
//! - **Samples are sound** because the members to ask are drawn once, and dissemination does not
//!   depend on the draw. [`analysis::reach`](crate::analysis::reach) explains why, and computes the
//!   sample size. With an error probability (`doubt`) of 0, all members are asked and counted.
//! - **Acknowledgements are cumulative.** One sequence number per member says which messages it
//!   has, so an acknowledgement covers earlier messages, is idempotent, and may arrive late. If
//!   several messages need acknowledgements from the same members, one request per member covers
//!   them all.
//! - **A request waits only behind another**, as in Nagle's algorithm. A request is *in flight*
//!   until its message has an outcome. Later messages share the next request, which leaves at that
//!   outcome or at the next tick. So a caller that awaits each message needs one round trip, and a
//!   burst needs few acknowledgements.
//! - **A request does not carry the message.** A member remembers only the latest request, and
//!   acknowledges once it has that message. The requests of a busy sender could stay ahead of the
//!   messages for ever, so line 10 reports what has arrived meanwhile.
//! - **A request can travel with the message.** This happens if all members are asked and the
//!   previous message has its outcome. Confirmation then costs one acknowledgement per member.
//! - **Many acknowledgements are spread over several ticks**, to avoid a burst. If more than
//!   `at_once` members are asked, the sender staggers its requests, and the members delay their
//!   answers to a request that has travelled with the message.
//! - **A random token** (`key`), drawn at start-up, is in each request and must be echoed. A node
//!   that has seen no request cannot forge an acknowledgement. Members are trusted.
//! - **A restarted node counts as a new peer.** So a restarted member cannot acknowledge on behalf
//!   of its earlier process. A sender that restarts forgets its messages.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::reach::{Goal, Millionths, Reach};
use rumormill_contract::util::peer_index::Positions;
use rumormill_contract::{Change, Context, Neighborhood, Peer, Protocol, Ticks, as_set};
use serde::{Deserialize, Serialize};

use crate::analysis::reach::{SampleSize, most_shown, question};

pub mod poll;
pub mod progress;
pub mod settings;

use crate::protocols::reach::poll::{Followed, Poll};
pub use crate::protocols::reach::progress::Progress;
pub use crate::protocols::reach::settings::{
    Message, Notice, RecipientSet, Refusal, Request, Settings,
};

/// The largest share that can be confirmed by sampling a partial view.
///
/// A partial view, the few neighbours that a node knows in a large cluster, is not a perfectly
/// uniform sample. A bias of one percentage point would already make it impossible to confirm 99 %.
pub const MOST_OF_SAMPLE: Millionths = Millionths(900_000);

/// If a requirement is infeasible, the error suggests a feasible one. The suggestion uses this
/// error probability, 0.1 %, if the original requirement allowed none.
const FALLBACK_ERROR_PROBABILITY: Millionths = Millionths(1000);

/// The confirmation protocol: collects acknowledgements for this node's messages, and acknowledges
/// those of others.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias("confirmation", "acknowledgement"))]
pub struct Confirmer<P: Peer> {
    settings: Settings,
    /// The token that acknowledgements to this node must echo.
    key: u64,
    /// A message that the broadcast layer has not accepted yet.
    leaving: Option<Leaving<P>>,
    /// The tracked messages, grouped by the set of members that are asked to acknowledge them.
    polls: Vec<Poll<P>>,
    /// The messages received from other origins, and their pending requests.
    #[serde(serialize_with = "as_set")]
    origins: Vec<Origin<P>>,
    /// An index for finding a peer in `origins`.
    #[serde(skip)]
    positions: Positions<P>,
    /// Whether [`Tick`] is armed.
    ticking: bool,
}

/// A message on its way to the broadcast layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Leaving<P: Peer> {
    payload: Bytes,
    poll: Poll<P>,
    message: Followed<P>,
    /// Whether the message has been offered to the broadcast layer, and awaits that layer's
    /// response.
    is_offered: bool,
}

/// The acknowledgement state for a node whose messages or requests this one receives.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Origin<P: Peer> {
    /// The node.
    pub peer: P,
    /// The start of `first..next`, the latest unbroken range of messages received from `peer`.
    pub first: u64,
    /// The exclusive end of that range.
    pub next: u64,
    /// The pending acknowledgement request: its token, and the sequence number of the message.
    pub question: Option<(u64, u64)>,
    /// The number of ticks for which the acknowledgement is delayed.
    pub wait: u32,
}

impl<P: Peer> Origin<P> {
    /// The number in the pending request with this token, if that message has yet to arrive.
    fn awaited(&self, key: u64) -> Option<u64> {
        let (pending_key, number) = self.question?;
        (pending_key == key && number >= self.next).then_some(number)
    }

    /// Records a request. A request can overtake an earlier one, so the higher number stays.
    fn remember(&mut self, key: u64, number: u64) {
        let latest = self.awaited(key).map_or(number, |awaited| awaited.max(number));
        self.question = Some((key, latest));
    }

    fn acknowledgement(&self, key: u64) -> Message {
        Message::Have { key, first: self.first, next: self.next }
    }
}

/// The timer that sends requests and expires timeouts. Armed only while a message is tracked or an
/// acknowledgement is delayed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Tick;

impl<P: Peer> Confirmer<P> {
    /// Creates the protocol with no tracked messages.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            key: 0,
            leaving: None,
            polls: Vec::new(),
            origins: Vec::new(),
            positions: Positions::default(),
            ticking: false,
        }
    }

    /// The acknowledgement state for each known origin.
    #[must_use]
    pub fn origins(&self) -> &[Origin<P>] {
        &self.origins
    }

    /// The number of tracked messages.
    #[must_use]
    pub fn followed(&self) -> usize {
        self.polls.iter().map(Poll::followed).sum()
    }

    /// The token that acknowledgements to this node must echo.
    pub fn key(&self) -> u64 {
        self.key
    }

    /// The members that have left two requests unanswered, each with the first message that it may
    /// lack.
    pub fn overdue(&self) -> impl Iterator<Item = (P, u64)> {
        self.polls.iter().flat_map(Poll::overdue)
    }

    /// The messages that have no outcome yet. Yields the caller's identifier (*ticket*) of each,
    /// and how many members are known to have it.
    pub fn pending(&self) -> impl Iterator<Item = (u64, Reach<P>)> {
        self.polls.iter().flat_map(Poll::pending)
    }

    /// Whether another message can be tracked.
    pub fn has_room(&self) -> bool {
        self.leaving.is_none() && self.followed() < self.settings.messages as usize
    }

    /// Chooses the members to ask, and offers the message to the broadcast layer (lines 1 to 3).
    fn send(
        &mut self,
        context: &mut Context<'_, P, Self>,
        ticket: u64,
        payload: Bytes,
        (recipients, goal): (RecipientSet<P>, Goal),
    ) {
        let drawn = if self.has_room() {
            self.draw(context, ticket, recipients, &goal)
        } else {
            Err(Refusal::NoRoom)
        };
        match drawn {
            Ok((poll, message)) => {
                self.leaving = Some(Leaving { payload, poll, message, is_offered: false });
                self.offer(context);
            }
            Err(why) => context.notify(Notice::Refused { ticket, why }),
        }
    }

    /// Computes the sample size that the requirement needs, and draws the members to ask (line 2).
    fn draw(
        &self,
        context: &mut Context<'_, P, Self>,
        ticket: u64,
        recipients: RecipientSet<P>,
        goal: &Goal,
    ) -> Result<(Poll<P>, Followed<P>), Refusal> {
        let me = context.me();
        let view = context.neighborhood().peers();
        let of_view = recipients == RecipientSet::Members;
        let (size, members) = match recipients {
            RecipientSet::Members => (view.len() as u32 + 1, view.to_vec()),
            RecipientSet::Sample(size) => (size.max(view.len() as u32 + 1), view.to_vec()),
            RecipientSet::These(mut list) => {
                let mut listed = BTreeSet::new();
                list.retain(|peer| listed.insert(*peer));
                let size = list.len() as u32;
                list.retain(|peer| *peer != me);
                (size, list)
            }
        };
        if size == 0 {
            return Err(Refusal::NoAudience);
        }
        let is_sample = members.len() as u32 + 1 < size;
        let own = u32::from(is_sample || members.len() as u32 + 1 == size);
        let others = size - own;
        let most = self.settings.asked.min(members.len() as u32);
        let silence = self.settings.silence.into();
        let needed = goal.share.of(size);
        let allowed = !is_sample || goal.share <= MOST_OF_SAMPLE;
        let shown = question(others, needed - own.min(needed), goal.doubt.into(), silence, most);
        let Some(SampleSize { asked, silent }) = shown.filter(|_| allowed) else {
            let doubt =
                if goal.doubt > Millionths::ZERO { goal.doubt } else { FALLBACK_ERROR_PROBABILITY };
            let shown = own + most_shown(others, doubt.into(), silence, most);
            let share = (u64::from(shown) * u64::from(Millionths::ONE.0) / u64::from(size)) as u32;
            let most = if is_sample { MOST_OF_SAMPLE } else { Millionths::ONE };
            let nearest = Goal { share: Millionths(share).min(most), doubt, ..*goal };
            return Err(Refusal::Infeasible { nearest });
        };
        let asked = subset(context, members, asked as usize);
        let counts_all = asked.len() as u32 == others;
        let doubt = if counts_all { Millionths::ZERO } else { goal.doubt };
        let answers = asked.len() as u32 - silent;
        let message = Followed::new(ticket, goal.within, (answers, needed, doubt));
        Ok((Poll::new(size, own, asked, of_view), message))
    }

    /// Offers the waiting message to the broadcast layer, which accepts or rejects it before the
    /// next event (line 3).
    ///
    /// The message carries an acknowledgement request, unless it has to share a later one.
    fn offer(&mut self, context: &mut Context<'_, P, Self>) {
        if let Some(leaving) = &mut self.leaving {
            leaving.is_offered = true;
            let shared = self.polls.last().filter(|last| last.also_asks_for(&leaving.poll));
            let asks = leaving.poll.asks_all() && shared.is_none_or(Poll::is_idle);
            let pause = self.settings.pause(context.neighborhood().peers().len());
            leaving.message.pause = if asks { pause } else { Ticks(0) };
            let payload = leaving.payload.clone();
            let key = asks.then_some(self.key);
            context.notify(Notice::Broadcast { payload, key });
            self.tick_later(context);
        }
    }

    /// Starts tracking the offered message under the sequence number that it was given, and asks
    /// about it if no request is in flight (lines 4 and 5).
    fn follow(&mut self, context: &mut Context<'_, P, Self>, number: u64) {
        let Some(leaving) = self.leaving.take_if(|leaving| leaving.is_offered) else { return };
        let Leaving { poll, message, .. } = leaving;
        if !self.polls.last().is_some_and(|last| last.also_asks_for(&poll)) {
            self.polls.push(poll);
        }
        let Some(poll) = self.polls.last_mut() else { return };
        let was_idle = poll.is_idle();
        poll.follow(number, message, |notice| context.notify(notice));
        if was_idle {
            ask_first(context, poll, self.key, &self.settings);
        }
    }

    fn on_not_sent(&mut self, context: &mut Context<'_, P, Self>, why: Refusal) {
        let offered = self.leaving.as_mut().filter(|leaving| leaving.is_offered);
        match (offered, why) {
            (Some(leaving), Refusal::NoRoom) => leaving.is_offered = false,
            (Some(leaving), why) => {
                context.notify(Notice::Refused { ticket: leaving.message.ticket, why });
                self.leaving = None;
            }
            (None, why) => context.notify(Notice::NotSent(why)),
        }
    }

    /// Sends the requests and acknowledgements that are due, and expires timeouts (lines 4 to 8).
    fn on_tick(&mut self, context: &mut Context<'_, P, Self>) {
        self.offer(context);
        let is_crowded = self.followed() > self.settings.messages as usize / 2;
        for poll in &mut self.polls {
            ask_first(context, poll, self.key, &self.settings);
            if let Some((number, to)) = poll.questions(context, &self.settings) {
                context.send(Message::Ask { key: self.key, number }, &to);
            }
            poll.pass(context, self.settings.tick, is_crowded);
        }
        self.polls.retain(|poll| poll.followed() > 0);
        self.ticking = false;
        if self.leaving.is_some() || !self.polls.is_empty() {
            self.tick_later(context);
        }
        for index in 0..self.origins.len() {
            self.origins[index].wait = self.origins[index].wait.saturating_sub(1);
            self.answer(context, index);
        }
    }

    fn tick_later(&mut self, context: &mut Context<'_, P, Self>) {
        if !core::mem::replace(&mut self.ticking, true) {
            context.set_timer(self.settings.tick, Tick);
        }
    }

    /// Returns the index of an origin, adding the origin if it is new. If the table is full, a
    /// random origin is evicted; its next message or request adds it again.
    fn index_of(&mut self, context: &mut Context<'_, P, Self>, peer: P) -> usize {
        self.positions.update(&self.origins, |origin| origin.peer);
        if let Some(index) = self.positions.find(&self.origins, |origin| origin.peer, peer) {
            return index;
        }
        if self.origins.len() >= usize::from(self.settings.origins).max(1) {
            let index = context.random(self.origins.len() as u32);
            self.origins.swap_remove(index as usize);
            self.positions = Positions::default();
        }
        self.origins.push(Origin { peer, first: 0, next: 0, question: None, wait: 0 });
        self.origins.len() - 1
    }

    /// Remembers an acknowledgement request, and answers it if possible (lines 9 to 11).
    fn on_ask(&mut self, context: &mut Context<'_, P, Self>, from: P, key: u64, number: u64) {
        let index = self.index_of(context, from);
        let origin = &mut self.origins[index];
        if origin.awaited(key).is_some() && origin.next > 0 {
            context.send(origin.acknowledgement(key), &[from]);
        }
        origin.remember(key, number);
        self.answer(context, index);
    }

    /// Records the messages that the broadcast layer has received from an origin (lines 12 and 13).
    fn on_has(
        &mut self,
        context: &mut Context<'_, P, Self>,
        peer: P,
        (first, next): (u64, u64),
        key: Option<u64>,
    ) {
        let index = self.index_of(context, peer);
        let origin = &mut self.origins[index];
        if next <= origin.next {
            return;
        }
        let is_continued = (origin.first..=origin.next).contains(&first);
        if !is_continued || origin.next == 0 {
            origin.first = first;
        }
        origin.next = next;
        if let Some(key) = key {
            origin.remember(key, next - 1);
            let members = context.neighborhood().peers().len();
            origin.wait = context.random(self.settings.ticks(members));
        }
        self.answer(context, index);
    }

    /// Acknowledges an origin's request once its message has arrived (lines 14 to 16). A delayed
    /// acknowledgement is sent at a later tick.
    fn answer(&mut self, context: &mut Context<'_, P, Self>, index: usize) {
        let origin = &mut self.origins[index];
        if origin.wait > 0 {
            return self.tick_later(context);
        }
        if let Some((key, _)) = origin.question.take_if(|(_, number)| *number < origin.next) {
            context.send(origin.acknowledgement(key), &[origin.peer]);
        }
    }

    /// Counts an acknowledgement that echoes this node's token (lines 17 to 19). An outcome may
    /// release the next request (lines 4 and 5).
    fn on_have(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        key: u64,
        (first, next): (u64, u64),
    ) {
        if key != self.key {
            return;
        }
        for poll in &mut self.polls {
            poll.count(from, first..next, &self.settings, |notice| context.notify(notice));
            if !poll.has_request_in_flight() {
                ask_first(context, poll, self.key, &self.settings);
            }
        }
        self.polls.retain(|poll| poll.followed() > 0);
    }
}

/// Sends the first request about the poll's new messages, which must then wait in no batch (line 5).
fn ask_first<P: Peer>(
    context: &mut Context<'_, P, Confirmer<P>>,
    poll: &mut Poll<P>,
    key: u64,
    settings: &Settings,
) {
    if let Some((number, to)) = poll.first_question(settings) {
        context.notify(Notice::Flush);
        context.send(Message::Ask { key, number }, &to);
    }
}

/// A uniform random subset. Taking the whole list consumes no randomness.
fn subset<P: Peer>(
    context: &mut Context<'_, P, Confirmer<P>>,
    mut list: Vec<P>,
    size: usize,
) -> Vec<P> {
    if size < list.len() {
        for index in 0..size {
            let other = context.random((list.len() - index) as u32);
            list.swap(index, index + other as usize);
        }
        list.truncate(size);
    }
    list
}

impl<P: Peer> Protocol<P> for Confirmer<P> {
    type Message = Message;
    type Timer = Tick;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        let half = |context: &mut Context<'_, P, Self>| context.random(self.settings.keys).into();
        let (high, low): (u64, u64) = (half(context), half(context));
        self.key = high << 32 | low;
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        match message {
            Message::Ask { key, number } => self.on_ask(context, from, key, number),
            Message::Have { key, first, next } => self.on_have(context, from, key, (first, next)),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Tick: Tick) {
        self.on_tick(context);
    }

    fn has_room(&self, request: &Request<P>) -> bool {
        match request {
            Request::Send { .. } => self.has_room(),
            Request::Has { .. } | Request::NotSent(_) | Request::Silence(_) => true,
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Send { ticket, payload, among: recipients, goal } => {
                self.send(context, ticket, payload, (recipients, goal));
            }
            Request::Has { origin, next, .. } if origin == context.me() => {
                self.follow(context, next.saturating_sub(1));
            }
            Request::Has { origin, first, next, key } => {
                self.on_has(context, origin, (first, next), key);
            }
            Request::NotSent(why) => self.on_not_sent(context, why),
            Request::Silence(silence) => self.settings.silence = silence,
        }
    }

    /// Closes all polls to new messages, since the set of members has changed. A *poll* is a group
    /// of messages that ask the same members.
    ///
    /// A new message can join only the last poll in `polls`. But an earlier poll becomes the last
    /// when the later polls finish, so all of them must be closed.
    fn on_neighbor(&mut self, _: &mut Context<'_, P, Self>, _: Change<P>) {
        self.polls.iter_mut().for_each(Poll::close);
    }

    fn is_flushed(&self, _: &Neighborhood<P>) -> bool {
        self.leaving.is_none()
    }
}
