//! Reliable broadcast by streams: every message arrives, or its number is reported.
//!
//! Each origin cuts its messages into numbered parts. The parts of one origin are a *stream*. A
//! process receives each stream in order from one other process, its *source*. So duplicates, gaps,
//! order and flow control all depend on one number per stream: `next`, below which it has all.
//!
//! ```text
//!  1: function Broadcast(message)
//!  2:   cut message into parts, or collect it with others for one part
//!  3:   Take(me, part) for each full part, and for the collected messages at each tick
//!  4: function Take(origin, part)             ▷ Part number `next` of the stream
//!  5:   store part; next ← next + 1
//!  6:   send(PART) to GetNeighbors(ln N + c) if it is the first of the stream
//!  7:   send(PART) to the subscribers that have all before it, and credit for it
//!  8:   deliver the messages that it completes
//!  9: function Part(q, origin, number, part)  ▷ Receive part from q
//! 10:   source ← q if there is none; otherwise send(STOP) to q if q is not the source
//! 11:   if number = next then Take(origin, part)
//! 12:     send(WANT, next, credit) to source when half of the credit is used, or at the next tick
//! 13:   else if number > next then            ▷ Once for each gap, and again at some ticks
//! 14:     keep part until it is the next; send(WANT, next, credit, lost) to source
//! 15: function Want(q, origin, next, credit)  ▷ q has all below next; or next is ANY
//! 16:   if part number next is not stored then send(HEADS) to q; next ← oldest if it is ANY
//! 17:   subscribers ← subscribers ∪ {q}; send the lost parts, and those below next + credit, to q
//! 18: every period
//! 19:   send(HEADS, {origin, oldest, next} for each stream) to GetNeighbors(1)
//! 20:   remove the subscribers that made no progress for `patience` periods
//! 21:   CatchUp(stream) for each that made no progress, and of which another process has more
//! 22: function CatchUp(stream)
//! 23:   send(STOP) to source; source ← that process, or the origin in turns
//! 24:   send(WANT, next, credit, lost) to source ▷ ANY if none had part next for `patience` periods
//! 25: function Heads(q, heads)                ▷ Answered by HEADS where this process has more, or new parts
//! 26:   for each stream of which q is the source, and has only later parts do
//! 27:     if this process wants ANY then skip to the oldest part of q
//! 28:     else if q is the origin, and nothing was delivered then CatchUp(stream), with ANY
//! 29:   remember q for each stream of which it has more
//! ```
//!
//! - **A tree for each stream.** Its first part is flooded, as in
//!   [`renyi_erdos`](crate::protocols::renyi_erdos). The first sender becomes the source, and later
//!   parts come from it alone, so each process receives them about once. If a source fails, the
//!   comparison with random neighbours finds another one. Subscriptions do not depend on the view.
//! - **Flow control.** Credit is granted from process to process. A process grants a part of its
//!   free room, that is, of its store without the parts that its own subscribers lack. So a slow
//!   subscriber slows down the origin, for at most `patience` periods: then it is removed, and must
//!   catch up from what is stored. The origin refuses messages while it has no room
//!   ([`Streams::has_room`]). It keeps what no other process has yet. A process with a slow
//!   application grants no credit ([`Request::Accept`]). One with a full store asks its source to
//!   wait half as long again, so that it outlasts the subscriber that blocks it.
//! - **Stability** ([`Streams::with_stability`]) makes this end to end, if the view lists all members:
//!   the origin keeps each part until every member has it, has failed or has stopped reading. A
//!   subscriber that was removed then turns to the origin, and misses nothing.
//! - **A late start.** A process that has no message of a stream does not search for dropped parts:
//!   it goes on without them as soon as the origin says that it lacks them, too. `ANY` subscribes to
//!   what is stored when it arrives. So nothing is dropped between the answer and the subscription.
//! - **Receive buffers are small.** So a process halves its credit when a part is missing, and
//!   raises it with progress, as TCP does. Parts that come after a missing one are kept while there
//!   is room.
//! - **A part fills a datagram**, and holds several short messages or a piece of a long one. Since
//!   the origin packs it, other processes pass it on as it is. Each is counted as one, so a limit
//!   on parts is a limit on bytes.
//! - **Forged messages** can fill places and slow a stream down, but exceed no limit. If forged
//!   parts come first, the real ones are ignored. Authentication is the driver's task.

use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::protocols::renyi_erdos::Fanout;
use crate::protocols::streams::limits::{exceeded_by, max_part, max_pieces};
use crate::protocols::streams::poll::Status;
use crate::protocols::streams::stability::Stability;
use crate::protocols::streams::stored::Stored;
use crate::protocols::streams::table::{Table, Usage};
use crate::rumor::PayloadTooLong;
use crate::{Change, Context, MAX_FANOUT, Neighborhood, Peer, Peers, Protocol};

mod catching_up;
mod delivering;
mod limits;
pub mod message;
pub mod part;
pub mod parts;
mod poll;
mod reporting;
pub mod settings;
mod slots;
mod stability;
mod stored;
pub mod stream;
mod table;

pub use crate::protocols::streams::message::{ANY, Head, MAX_HEADS, Message, PART_OVERHEAD};
pub use crate::protocols::streams::part::{Content, LENGTH, Part, append, messages, pieces};
pub use crate::protocols::streams::parts::Parts;
pub use crate::protocols::streams::settings::{NotSent, Notice, Request, Settings, Timer};
pub use crate::protocols::streams::stream::{Offer, Stream, Subscriber};

/// The greatest number of a part or a message. No process sends that many.
const LAST: u64 = 1 << 62;

/// The place of the stream of this process.
const OWN: usize = 0;

/// Reliable broadcast by streams.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "", from = "Stored<P>", into = "Stored<P>")]
pub struct Streams<P: Peer> {
    settings: Settings,
    fanout: Fanout,
    /// Short messages of this process that are not sent yet.
    draft: Vec<u8>,
    /// All streams, the one of this process first.
    streams: Table<P>,
    /// Whether the application accepts messages.
    accepts: bool,
    /// How many messages of this process were accepted, if it reports what it has.
    reported: Option<u64>,
    stability: Option<Stability<P>>,
    /// For how many periods the process has run, up to `settings.young`.
    age: u8,
    /// Whether [`Timer::Tick`] is armed.
    ticking: bool,
    /// The place of the stream that is first in the next [`Message::Heads`].
    first_told: u32,
}

impl<P: Peer> Streams<P> {
    /// A process that has received nothing.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            fanout: Fanout::reaching(1, 0),
            draft: Vec::new(),
            streams: Table::new(Vec::new()),
            accepts: true,
            reported: None,
            stability: None,
            age: 0,
            ticking: false,
            first_told: 0,
        }
    }

    /// The same process, which also reports what it has: [`Notice::Has`].
    #[must_use]
    pub fn reporting(self) -> Self {
        Self { reported: Some(0), ..self }
    }

    /// The same process, for a view that lists all members. It keeps its messages until each member
    /// has them, has failed, or has stopped reading. Of the stable parts it stores at most `cache`,
    /// and at most half as many of its own are unstable.
    #[must_use]
    pub fn with_stability(self, cache: u32) -> Self {
        Self { stability: Some(Stability::new(cache)), ..self }
    }

    /// Whether a message of this length can be broadcast now. This changes only when the process
    /// handles an event.
    #[must_use]
    pub fn has_room(&self, length: usize) -> bool {
        let Some(own) = self.streams.first() else { return false };
        let parts = self.settings.parts(length);
        own.needed() + parts < self.free() && self.members_have_room(parts)
    }

    /// The number of neighbours to which the first part of a stream is sent.
    #[must_use]
    pub fn fanout(&self) -> Fanout {
        self.fanout
    }

    /// The streams that this process knows, its own first.
    #[must_use]
    pub fn streams(&self) -> &[Stream<P>] {
        &self.streams
    }

    /// The stream of this origin.
    #[must_use]
    pub fn stream(&self, origin: P) -> Option<&Stream<P>> {
        self.streams.find(origin).map(|place| &self.streams[place])
    }

    fn free(&self) -> u64 {
        self.streams.usage().free(&self.settings)
    }

    /// Lines 1 to 3.
    fn broadcast(&mut self, context: &mut Context<'_, P, Self>, message: &Bytes, key: Option<u64>) {
        if let Err(too_long) = PayloadTooLong::check(message, self.settings.max_payload) {
            return context.notify(Notice::NotSent(NotSent::TooLong(too_long)));
        }
        if !self.has_room(message.len()) {
            return context.notify(Notice::NotSent(NotSent::NoRoom));
        }
        if let Some(accepted) = &mut self.reported {
            *accepted += 1;
            let (origin, next) = (context.me(), *accepted);
            context.notify(Notice::Has { origin, first: 0, next, key });
        }
        let size = self.settings.part();
        if self.draft.len() + LENGTH + message.len() > size {
            self.send_draft(context);
        }
        self.streams[OWN].key = key.or(self.streams[OWN].key);
        if LENGTH + message.len() > size {
            for piece in pieces(message, size) {
                self.take_own(context, piece);
            }
        } else {
            append(&mut self.draft, message);
            if !self.ticking || self.has_few_in_flight() {
                self.send_draft(context);
            }
        }
        self.tick_later(context);
    }

    /// As in Nagle's algorithm, messages are then not collected. Their parts are nearly empty, so this
    /// needs the larger window of stability.
    fn has_few_in_flight(&self) -> bool {
        let Stream { next, copied, .. } = self.streams[OWN];
        self.stability.is_some() && next - copied < u64::from(self.settings.credit / 4)
    }

    /// Makes a part of the collected messages, if there are any and the store has room.
    fn send_draft(&mut self, context: &mut Context<'_, P, Self>) {
        if !self.draft.is_empty() && self.free() > 0 {
            let block = Bytes::copy_from_slice(&self.draft);
            self.draft.clear();
            self.take_own(context, Content::Messages(block));
        }
    }

    fn take_own(&mut self, context: &mut Context<'_, P, Self>, content: Content) {
        let Stream { sequence, key, silence, .. } = &mut self.streams[OWN];
        *silence = 0;
        let (sequence, key) = (sequence.unwrap_or_default(), key.take());
        self.take(context, OWN, Part { sequence, key, content });
    }

    /// Lines 4 to 8. Returns whether there was room for the part.
    fn take(&mut self, context: &mut Context<'_, P, Self>, place: usize, part: Part) -> bool {
        let room = match part.content {
            Content::Messages(_) => 1,
            Content::Piece { index: 0, count, .. } => count.min(max_pieces(&self.settings)),
            Content::Piece { .. } => 0,
        };
        let usage = self.streams.usage();
        if usage.free(&self.settings) < room.into() || !self.make_room(place, usage) {
            self.streams[place].supply.lacking = room.max(1);
            return false;
        }
        let stream = &mut self.streams[place];
        let Stream { origin, next: number, silence, .. } = *stream;
        stream.push(part.clone());
        if place != OWN {
            (stream.copied, stream.key) = (stream.next, part.key.or(stream.key));
        }
        if number == 0 {
            let fanout = self.fanout.whole() + usize::from(context.flip(self.fanout.fraction()));
            let part = part.clone();
            context.send_to_neighbors(Message::Part { origin, number, silence, part }, fanout);
        }
        self.send_parts(context, place);
        self.deliver(context, place, &part);
        true
    }

    /// Evicts a part if the store or the cache is full. Returns whether there is room for another one.
    fn make_room(&mut self, place: usize, usage: Usage) -> bool {
        let cache = self.stability.as_ref().map_or(u64::MAX, |it| it.cache.into());
        let has_room = usage.stored < self.settings.store.into();
        if has_room && usage.cached < cache {
            return true;
        }
        let has_evicted = self.streams.evict(place, usage, &self.settings);
        // Parts become stable in batches, and then the cache shrinks with each part that comes.
        if usage.cached > cache.max(1) {
            self.streams.evict(place, self.streams.usage(), &self.settings);
        }
        has_room || has_evicted
    }

    /// Sends stored parts to the subscribers that have credit for them.
    fn send_parts(&mut self, context: &mut Context<'_, P, Self>, place: usize) {
        let (stream, mut to) = (&mut self.streams[place], Peers::new());
        while let Some(number) = stream.select_subscribers(&mut to) {
            send_part(context, stream, number, &to);
        }
    }

    /// Lines 9 to 14.
    fn on_part(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        (origin, number): (P, u64),
        silence: u16,
        part: Part,
    ) {
        if origin == context.me() || number >= LAST || part.sequence >= LAST {
            return;
        }
        if part.bytes().len() > max_part(&self.settings) {
            if let Some(place) = self.streams.find(origin).filter(|_| self.stability.is_some()) {
                self.streams[place].tracking.is_rejected = true;
            }
            return context.notify(Notice::TurnedAway(origin));
        }
        let first_message = (number == 0).then_some(0);
        let Some(place) = self.place_of(context, origin, number, first_message) else { return };
        let stream = &mut self.streams[place];
        let source = *stream.supply.source.get_or_insert(from);
        if source != from && number > 0 {
            context.send(Message::Stop { origin }, &[from]);
        }
        if number < stream.next {
            if source == from {
                self.want(context, place, false);
            }
            return;
        }
        stream.silence = silence;
        if number == stream.next {
            let before = stream.sequence;
            self.take_all(context, place, part);
            if self.streams[place].sequence != before {
                self.notify_progress(context, place);
            }
        } else if number - stream.next < self.settings.credit.into() {
            if !stream.has_gap() {
                stream.supply.pace = (stream.supply.pace / 2).max(1);
            }
            if self.make_room(place, self.streams.usage()) {
                self.streams[place].keep_ahead(number, part);
            }
        }
        if self.streams[place].next > number && !self.streams[place].has_gap() {
            self.acknowledge(context, place);
        } else {
            self.ask_again(context, place, from);
        }
    }

    /// Takes the next part, and those after it that came ahead.
    fn take_all(&mut self, context: &mut Context<'_, P, Self>, place: usize, part: Part) {
        let mut next = Some(part);
        while next.is_some_and(|part| self.take(context, place, part)) {
            self.note_progress(context, place);
            next = self.streams[place].take_ahead();
        }
    }

    /// Line 12.
    fn acknowledge(&mut self, context: &mut Context<'_, P, Self>, place: usize) {
        let Stream { next, supply, .. } = &mut self.streams[place];
        if 2 * (*next - supply.acknowledged) >= supply.limit - supply.acknowledged {
            let raised = supply.pace.saturating_add(supply.pace / 4 + 1);
            supply.pace = raised.min(self.settings.credit);
            self.want(context, place, false);
        } else {
            self.tick_later(context);
        }
    }

    /// Lines 13 and 14.
    fn ask_again(&mut self, context: &mut Context<'_, P, Self>, place: usize, from: P) {
        let Stream { next, supply, .. } = &mut self.streams[place];
        supply.offer.get_or_insert(Offer { from, oldest: *next });
        if supply.gap == 0 {
            supply.gap = 1;
            self.want(context, place, true);
            self.tick_later(context);
        }
    }

    /// Tells the source what this process has and how much it accepts.
    fn want(&mut self, context: &mut Context<'_, P, Self>, place: usize, again: bool) {
        let (credit, wants_any) = (self.credit(place), self.wants_any(place));
        let stream = &self.streams[place];
        let asks_again = credit > 0 && (again || stream.supply.lacking > 0);
        let lost = if asks_again { stream.missing() } else { 0 };
        let Stream { origin, next, supply, .. } = &mut self.streams[place];
        let Some(source) = supply.source else { return };
        (supply.acknowledged, supply.limit) = (*next, *next + u64::from(credit));
        let next = if wants_any { ANY } else { *next };
        context.send(Message::Want { origin: *origin, next, credit, lost }, &[source]);
    }

    /// An equal share of the free room for each stream that is not quiet, or what is reserved for it,
    /// within the stream's pace.
    fn credit(&self, place: usize) -> u16 {
        if !self.accepts {
            return 0;
        }
        let usage = self.streams.usage();
        let free = usage.free(&self.settings);
        let Stream { reserved, supply, .. } = &self.streams[place];
        if free < supply.lacking.into() {
            return 0;
        }
        let share = free.div_ceil(usage.active.max(1)).max(u64::from(*reserved));
        share.min(supply.pace.into()) as u16
    }

    /// Lines 15 to 17.
    fn on_want(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        (origin, next): (P, u64),
        credit: u16,
        lost: u16,
    ) {
        let Some(place) = self.streams.find(origin) else { return };
        let stream = &mut self.streams[place];
        let has_none = next == stream.next && lost > 0;
        if next > stream.next || next < stream.oldest() || has_none {
            let heads = Vec::from([stream.head()]);
            context.send(Message::Heads { heads, answer: true }, &[from]);
        }
        let next = if next == ANY { stream.oldest() } else { next };
        if next > stream.next || next < stream.oldest() {
            return;
        }
        let most = usize::from(self.settings.subscribers).min(MAX_FANOUT);
        if place == OWN && next < stream.next && self.stability.is_some() {
            self.make_slot(context, from, most);
        }
        let stream = &mut self.streams[place];
        let Some(subscriber) = stream.subscriber(from, next, most) else { return };
        let credit = credit.min(self.settings.credit);
        let Some(lost) = subscriber.acknowledge(next, credit, lost) else { return };
        stream.copied = stream.copied.max(next);
        lost.for_each(|number| send_part(context, stream, number, &[from]));
        self.send_parts(context, place);
        self.renew_credit(context, place);
    }

    /// Grants new credit to a source that has none left. The source has not caused the delay, so
    /// earlier offers are no reason to leave it.
    fn renew_credit(&mut self, context: &mut Context<'_, P, Self>, place: usize) {
        let stream = &self.streams[place];
        if stream.next >= stream.supply.limit && self.credit(place) > 0 {
            self.streams[place].supply.offer = None;
            self.want(context, place, false);
        }
    }

    fn on_stop(&mut self, context: &mut Context<'_, P, Self>, from: P, origin: P) {
        if let Some(place) = self.streams.find(origin) {
            self.streams[place].subscribers.retain(|subscriber| subscriber.peer != from);
            self.renew_credit(context, place);
        }
    }

    /// Lines 18 to 21.
    fn on_period(&mut self, context: &mut Context<'_, P, Self>) {
        let patience = self.settings.patience;
        self.age = self.settings.young.min(self.age.saturating_add(1));
        for place in 0..self.streams.len() {
            let is_crowded =
                self.streams[place].pieces > 0 && self.free() < self.settings.most_pieces().into();
            let stream = &mut self.streams[place];
            stream.count_period(&self.settings);
            stream.subscribers.retain(|it| it.stalled / 2 <= u16::from(patience));
            if is_crowded && stream.quiet >= patience {
                stream.drop_pieces();
            }
            self.repeat_first(context, place);
            self.renew_credit(context, place);
            self.catch_up(context, place);
            self.ask_to_wait(context, place);
            if self.stability.is_some() {
                self.track_period(context, place);
            }
        }
        self.await_members(context);
        let heads = self.next_heads();
        context.send_to_neighbors(Message::Heads { heads, answer: false }, 1);
        context.set_timer(self.settings.period, Timer::Period);
    }

    /// Asks a source without credit to wait for room in the store. Each `Want` renews the
    /// subscription, so these must end: otherwise processes would take turns in blocking the source.
    fn ask_to_wait(&mut self, context: &mut Context<'_, P, Self>, place: usize) {
        let Stream { next, quiet, supply, .. } = &self.streams[place];
        let expects_room = self.accepts && *quiet < self.settings.patience;
        if *next >= supply.limit && expects_room {
            self.want(context, place, false);
        }
    }

    /// Sends the first part that a subscriber has not acknowledged once more. If only the
    /// acknowledgement was lost, it is repeated.
    fn repeat_first(&self, context: &mut Context<'_, P, Self>, place: usize) {
        let stream = &self.streams[place];
        let silent = stream.subscribers.iter().filter(|it| it.stalled > 0);
        for subscriber in silent.filter(|it| it.acknowledged < it.sent) {
            send_part(context, stream, subscriber.acknowledged, &[subscriber.peer]);
        }
    }

    fn on_tick(&mut self, context: &mut Context<'_, P, Self>) {
        self.ticking = false;
        if !self.draft.is_empty() {
            self.send_draft(context);
            self.tick_later(context);
        }
        self.poll(context);
        let is_due = |it: &Stream<P>| it.supply.gap > 0 || it.next > it.supply.acknowledged;
        for index in 0..self.streams.select(is_due) {
            let place = self.streams.due(index);
            let Stream { next, supply, .. } = &mut self.streams[place];
            if supply.gap > 0 && supply.gap < self.settings.patience {
                supply.gap += 1;
                if supply.gap.is_power_of_two() {
                    self.want(context, place, true);
                }
                self.tick_later(context);
            } else if *next > supply.acknowledged {
                // On a slow link, half of the credit never comes within a tick. The pace rises as fast.
                if supply.gap == 0 && *next > self.settings.first_credit().into() {
                    let raise = (*next / 2 - supply.acknowledged / 2).min(u16::MAX.into()) as u16;
                    supply.pace = supply.pace.saturating_add(raise).min(self.settings.credit);
                }
                self.want(context, place, false);
            }
        }
    }

    fn tick_later(&mut self, context: &mut Context<'_, P, Self>) {
        if !mem::replace(&mut self.ticking, true) {
            context.set_timer(self.settings.tick, Timer::Tick);
        }
    }
}

/// Sends a part if it is stored.
fn send_part<P: Peer>(
    context: &mut Context<'_, P, Streams<P>>,
    stream: &Stream<P>,
    number: u64,
    to: &[P],
) {
    if let Some(part) = stream.part(number).cloned() {
        let Stream { origin, silence, .. } = *stream;
        context.send(Message::Part { origin, number, silence, part }, to);
    }
}

impl<P: Peer> Protocol<P> for Streams<P> {
    type Message = Message<P>;
    type Timer = Timer;
    type Request = Request;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        let known = context.neighborhood().peers().len() as u32 + 1;
        self.fanout = Fanout::reaching(known, self.settings.margin);
        let mut own = Stream::new(context.me(), 0, Some(0), 0);
        own.tracking.pinned = self.stability.is_some().then_some(0);
        self.streams = Table::new([&[own], &*self.streams].concat());
        context.set_timer(self.settings.period, Timer::Period);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        if let Some(status) = Status::of(&message).filter(|_| self.stability.is_some()) {
            return match status.origin == context.me() {
                true => self.on_report(context, from, status.next, true),
                false => self.on_poll(context, from, status),
            };
        }
        match message {
            Message::Part { origin, number, silence, part } => {
                self.on_part(context, from, (origin, number), silence, part);
            }
            Message::Want { origin, next, credit, lost } => {
                self.on_want(context, from, (origin, next), credit, lost);
            }
            Message::Stop { origin } => self.on_stop(context, from, origin),
            Message::Heads { heads, answer } => self.on_heads(context, from, &heads, answer),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Tick => self.on_tick(context),
            Timer::Period => self.on_period(context),
        }
    }

    /// A message that is too long needs no room, since it is refused.
    fn has_room(&self, request: &Request) -> bool {
        match request {
            Request::Broadcast(message) | Request::Ask { message, .. } => {
                PayloadTooLong::check(message, self.settings.max_payload).is_err()
                    || self.has_room(message.len())
            }
            Request::Size(_) | Request::Accept(_) => true,
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request) {
        match request {
            Request::Broadcast(message) => self.broadcast(context, &message, None),
            Request::Ask { message, key } => self.broadcast(context, &message, Some(key)),
            Request::Size(size) => self.fanout = Fanout::reaching(size, self.settings.margin),
            Request::Accept(accepts) => {
                if let Some(stability) = &mut self.stability {
                    stability.reading = if accepts || self.accepts { 0 } else { 2 };
                }
                self.accepts = accepts;
                (0..self.streams.len()).for_each(|place| self.renew_credit(context, place));
            }
        }
    }

    /// A partial view changes without a departure, so only a list of all members is followed.
    fn on_neighbor(&mut self, context: &mut Context<'_, P, Self>, change: Change<P>) {
        if let (Some(stability), Change::Down(member)) = (&mut self.stability, change) {
            stability.forget(&member);
            self.on_departure(context, member);
        }
    }

    /// Another process has all own messages, and so has each neighbour that subscribes to them.
    fn is_flushed(&self, view: &Neighborhood<P>) -> bool {
        let Some(own) = self.streams.first() else { return true };
        let lags = |it: &Subscriber<P>| it.acknowledged < own.next && view.contains(&it.peer);
        self.draft.is_empty() && own.copied == own.next && !own.subscribers.iter().any(lags)
    }

    fn is_reliable(message: &Message<P>) -> bool {
        matches!(message, Message::Part { .. })
    }

    fn backpressure(&self, on: bool) -> Option<Request> {
        (self.accepts == on).then_some(Request::Accept(!on))
    }

    fn exceeded_limit(&self, message: &Message<P>) -> Option<&'static str> {
        let Message::Part { part, .. } = message else { return None };
        exceeded_by(&self.settings, part)
    }
}
