//! Reliable broadcast over per-origin streams: every message is delivered, or reported as missed.
//!
//! Each origin packs its messages into numbered *segments* ([`Part`]), which form its *stream*. A
//! node receives each stream in order from one other node, its *parent*, and forwards it to its
//! *children* ([`Subscriber`]). Deduplication, gap detection, ordering and flow control therefore
//! all rest on one number per stream: `next`, below which the node has every segment.
//!
//! Below, `PART` carries a segment, `WANT` subscribes, acknowledges and grants credit, `STOP`
//! unsubscribes, and `HEADS` is a *digest*: a list of the segments that a node has of each stream.
//! A period is one gossip interval, a tick is a shorter batching interval, and `patience` is the
//! stall timeout in periods.
//!
//! `credit` is the number of further segments that a child accepts, and `lost` is the number that
//! it needs retransmitted. `oldest` is the number of the oldest stored segment. `ANY` is a special
//! value of `next` that asks for whatever is still stored. `N` is the cluster size, and `c` is a
//! safety margin on the fanout. In the code, a *slot* is a stream's index in the table of streams.
//!
//! ```text
//!  1: function Broadcast(message)
//!  2:   split message into fragments, or batch it with others in one segment
//!  3:   Take(me, segment) for each full segment, and for the current batch at each tick
//!  4: function Take(origin, segment)          ▷ Segment number `next` of the stream
//!  5:   store segment; next ← next + 1
//!  6:   send(PART) to GetNeighbors(ln N + c) if it is the first of the stream
//!  7:   send(PART) to the children that have all earlier segments, and credit for this one
//!  8:   deliver the messages that it completes
//!  9: function Part(q, origin, number, segment) ▷ Receive segment from q
//! 10:   parent ← q if there is none; otherwise send(STOP) to q if q is not the parent
//! 11:   if number = next then Take(origin, segment)
//! 12:     send(WANT, next, credit) to parent when half of the credit is used, or at the next tick
//! 13:   else if number > next then            ▷ Once per gap, then with exponential backoff
//! 14:     buffer segment until it is in order; send(WANT, next, credit, lost) to parent
//! 15: function Want(q, origin, next, credit)  ▷ q has all below next; or next is ANY
//! 16:   if segment number next is not stored then send(HEADS) to q; next ← oldest if it is ANY
//! 17:   children ← children ∪ {q}; send the lost segments, and those below next + credit, to q
//! 18: every period
//! 19:   send(HEADS, {origin, oldest, next} for each stream) to GetNeighbors(1)
//! 20:   remove the children that made no progress for `patience` periods
//! 21:   CatchUp(stream) for each stalled stream in which another node is ahead
//! 22: function CatchUp(stream)
//! 23:   send(STOP) to parent; parent ← the node that is ahead
//!         ▷ Try the origin instead if that node was already the parent, or lacks segment `next`
//! 24:   send(WANT, next, credit, lost) to parent
//!         ▷ After `patience` periods in which no node had segment `next`, ask for ANY instead
//! 25: function Heads(q, digest)
//!       reply with HEADS for the streams in which this node is ahead, or has recent segments
//! 26:   for each stream whose parent is q, if q has already evicted segment `next`, do
//! 27:     if this node wants ANY then skip to the oldest segment of q
//! 28:     else if q is the origin, and nothing was delivered then CatchUp(stream), with ANY
//! 29:   for each stream in which q is ahead do remember q as a possible new parent
//! ```
//!
//! - **One tree per stream.** The first segment is flooded, as in
//!   [`renyi_erdos`](crate::protocols::renyi_erdos). The first sender becomes the parent, and later
//!   segments come from it alone, so each node receives them about once. If a parent fails, the
//!   digest exchange with random neighbours finds a new parent. A parent and its child need not
//!   remain neighbours.
//! - **Flow control.** Each node grants credit to its parent, out of the free capacity of its
//!   store. A segment occupies capacity until all of the node's children have it. A lagging child
//!   therefore slows down its parent, and eventually the origin. After `patience` periods without
//!   progress the child is removed, and must catch up from stored segments. A node that is blocked
//!   by a lagging child makes no progress either, so it could be removed at the same time. To prevent
//!   that, it asks its own parent to wait 50 % longer.
//! - **Backpressure.** The origin rejects messages while it has no capacity
//!   ([`Streams::has_room`]). It keeps each segment until at least one other node has it. A node
//!   with a slow application grants no credit ([`Request::Accept`]).
//! - **Stability** ([`Streams::with_stability`]) makes flow control end to end. It requires that
//!   the node's *view*, its set of neighbours, contains all members. The origin keeps each segment
//!   until every member has it, has failed or has stopped reading. A child that was removed then
//!   subscribes at the origin, and misses nothing.
//! - **Busy streams.** The origin of a busy stream assigns new parents to complete nodes, so that
//!   they share the load and few copies cross zones. `streams/assignment.rs` has these rules.
//! - **Quiet origins.** A complete node that lingers sends its segments in batches with those of other
//!   origins, and its stream then needs no tree. `streams/collected.rs` has these rules.
//! - **Lagging members.** The complete node leaves a parent through which it lags, and its origin
//!   can skip a lagging minority. `streams/moving.rs` and `streams/skipping.rs` have these rules.
//! - **Late joiners.** When a node first learns of a stream, its early segments may already be
//!   evicted. If the origin no longer has them, the node skips them without asking others. It
//!   subscribes with `ANY` rather than a segment number, because that segment could also be evicted
//!   before the request arrives.
//! - **Receive buffers are small**, so a node halves its credit when a segment is missing, and
//!   raises it with progress, as TCP does. Out-of-order segments are buffered while there is
//!   capacity.
//! - **A segment fills a datagram**, and holds several short messages or a fragment of a long one.
//!   The origin packs it, and other nodes forward it unchanged. Since segments have a maximum size,
//!   limiting their number also limits memory.
//! - **Forged messages** can occupy slots and slow a stream down, but cannot exceed a limit. If
//!   forged segments arrive first, the real ones are ignored. Authentication is the driver's task.

use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use rumormill_contract::rumor::PayloadTooLong;
use rumormill_contract::{Change, Context, MAX_FANOUT, Neighborhood, Peer, Peers, Protocol};
use serde::{Deserialize, Serialize};

use crate::protocols::renyi_erdos::Fanout;
use crate::protocols::streams::limits::{exceeded_by, max_fragments, max_segment};
use crate::protocols::streams::moving::Steadiness;
use crate::protocols::streams::poll::Status;
use crate::protocols::streams::stability::Stability;
use crate::protocols::streams::stored::Stored;
use crate::protocols::streams::table::{Table, Usage};

mod assignment;
mod catching_up;
mod collected;
mod delivering;
mod flow_control;
mod limits;
pub mod message;
mod moving;
pub mod part;
pub mod parts;
mod poll;
mod reporting;
pub mod settings;
mod skipping;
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

/// The upper bound on segment and message numbers. No node sends that many.
const LAST: u64 = 1 << 62;

/// The credit that suffices on a short path, in segments. A complete node uses more of its child's
/// credit only if the path to that child needs more.
pub const BASIC_CREDIT: u16 = 256;

/// The maximum number of polls per tick, so that the replies fit into a socket's receive buffer.
pub const BURST: usize = 256;

/// The index of this node's own stream.
const OWN: usize = 0;

/// Reliable broadcast over per-origin streams; see the [module documentation](self).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "", from = "Stored<P>", into = "Stored<P>")]
pub struct Streams<P: Peer> {
    settings: Settings,
    fanout: Fanout,
    /// The batch of short messages that this node has not sent yet.
    draft: Vec<u8>,
    /// All streams, this node's own first.
    streams: Table<P>,
    /// Whether the application accepts messages.
    accepts: bool,
    /// The number of this node's own messages that were accepted for broadcast. `None` if progress
    /// reports are disabled.
    reported: Option<u64>,
    /// Tracks which of this node's segments all members have. `None` if stability is disabled.
    stability: Option<Stability<P>>,
    /// How the node deals with lagging members. `None` if it treats them like all others.
    steadiness: Option<Steadiness<P>>,
    /// Whether one notice delivers all messages of a segment, as a [batch](part). A notice per
    /// short message takes more time, and a hundred times the memory.
    pub delivers_batches: bool,
    /// The node's uptime in periods, up to `settings.young`.
    age: u8,
    /// Whether [`Timer::Tick`] is armed.
    ticking: bool,
    /// The index of the first stream in the next digest ([`Message::Heads`]).
    digest_start: u32,
}

impl<P: Peer> Streams<P> {
    /// Creates a node that has received nothing.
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
            steadiness: None,
            delivers_batches: false,
            age: 0,
            ticking: false,
            digest_start: 0,
        }
    }

    /// Enables progress reports: [`Notice::Has`].
    #[must_use]
    pub fn reporting(self) -> Self {
        Self { reported: Some(0), ..self }
    }

    /// Enables message stability, for a view that lists all members.
    ///
    /// The node keeps its messages until each member has them, has failed, or has stopped reading.
    /// From then on their segments are *stable*. The node stores at most `cache` stable segments.
    /// At most `cache / 2` of its own segments may be unstable.
    #[must_use]
    pub fn with_stability(self, cache: u32) -> Self {
        Self { stability: Some(Stability::new(cache)), ..self }
    }

    /// Whether there is capacity to broadcast a message of this length now. The result changes only
    /// when the node handles an event.
    #[must_use]
    pub fn has_room(&self, length: usize) -> bool {
        let parts = self.settings.parts(length);
        !self.streams.is_empty()
            && self.outstanding() + parts < self.free()
            && self.members_have_capacity(parts)
    }

    /// The number of neighbours to which the first segment of a stream is flooded.
    #[must_use]
    pub fn fanout(&self) -> Fanout {
        self.fanout
    }

    /// The streams that this node knows, its own first.
    #[must_use]
    pub fn streams(&self) -> &[Stream<P>] {
        &self.streams
    }

    /// The stream of this origin.
    #[must_use]
    pub fn stream(&self, origin: P) -> Option<&Stream<P>> {
        self.streams.find(origin).map(|slot| &self.streams[slot])
    }

    /// Whether messages of this node wait for the next tick to become a segment.
    pub fn has_draft(&self) -> bool {
        !self.draft.is_empty()
    }

    fn free(&self) -> u64 {
        self.streams.usage().free(&self.settings)
    }

    /// Batches or fragments a message into this node's own stream (lines 1 to 3).
    fn broadcast(&mut self, context: &mut Context<'_, P, Self>, message: &Bytes, key: Option<u64>) {
        if let Err(too_long) = PayloadTooLong::check(message, self.settings.max_payload) {
            return context.notify(Notice::NotSent(NotSent::TooLong(too_long)));
        }
        if !self.has_room(message.len()) {
            return context.notify(Notice::NotSent(NotSent::NoRoom));
        }
        if let Some(accepted) = &mut self.reported {
            *accepted += 1;
            let origin = context.me();
            let next = *accepted;
            context.notify(Notice::Has { origin, first: 0, next, key });
        }
        let size = self.settings.part();
        // A burst stays batched until the next tick. Each acknowledgement would otherwise release
        // a series of nearly empty segments.
        let is_in_burst = !self.draft.is_empty();
        if self.draft.len() + LENGTH + message.len() > size {
            self.send_draft(context);
        }
        self.streams[OWN].key = key.or(self.streams[OWN].key);
        if LENGTH + message.len() > size {
            for fragment in pieces(message, size) {
                self.take_own(context, fragment);
            }
        } else {
            append(&mut self.draft, message);
            if !self.ticking || !is_in_burst && self.has_few_in_flight() {
                self.send_draft(context);
            }
        }
        self.tick_later(context);
    }

    /// Whether few enough segments are in flight to send a message at once, without batching (as in
    /// Nagle's algorithm).
    ///
    /// Always false if stability is disabled. The send window counts segments, and is then too
    /// small to waste on nearly empty ones.
    fn has_few_in_flight(&self) -> bool {
        let Stream { next, copied, .. } = self.streams[OWN];
        self.stability.is_some()
            && next - copied < u64::from(self.settings.credit.min(BASIC_CREDIT) / 4)
    }

    /// Sends the current batch before its tick. Without stability, the send window is too small for
    /// that.
    fn flush(&mut self, context: &mut Context<'_, P, Self>) {
        if self.stability.is_some() {
            self.send_draft(context);
        }
    }

    /// Sends the current batch as a segment, unless it is empty or the store is full.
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
        let sequence = sequence.unwrap_or_default();
        let key = key.take();
        self.take(context, OWN, Part { sequence, key, content });
    }

    /// Stores, forwards and delivers the next segment of a stream (lines 4 to 8). Returns whether
    /// the store had capacity for it.
    fn take(&mut self, context: &mut Context<'_, P, Self>, slot: usize, segment: Part) -> bool {
        // The first fragment reserves capacity for its whole message. Otherwise incomplete messages
        // could fill the store, and block each other.
        let needed = match segment.content {
            Content::Messages(_) => 1,
            Content::Piece { index: 0, count, .. } => count.min(max_fragments(&self.settings)),
            Content::Piece { .. } => 0,
        };
        let usage = self.streams.usage();
        if usage.free(&self.settings) < needed.into() || !self.make_capacity(slot, usage) {
            self.streams[slot].supply.lacking = needed.max(1);
            return false;
        }
        let stream = &mut self.streams[slot];
        let Stream { origin, next: number, silence, .. } = *stream;
        stream.push(segment);
        // Deliver the stored copy. The original may keep a much larger buffer alive.
        let segment = stream.part(number).expect("it has just been stored").clone();
        if slot != OWN {
            stream.copied = stream.next;
            stream.key = segment.key.or(stream.key);
        }
        if number == 0 {
            let fanout = self.fanout.whole() + usize::from(context.flip(self.fanout.fraction()));
            let first = Message::Part { origin, number, silence, part: segment.clone() };
            context.send_to_neighbors(first, fanout);
        }
        self.send_segments(context, slot);
        self.deliver(context, slot, &segment);
        true
    }

    /// Evicts a segment if the store is full, or if it holds the maximum number of stable segments
    /// (the *cache*). Returns whether another segment fits.
    fn make_capacity(&mut self, slot: usize, usage: Usage) -> bool {
        let cache = self.stability.as_ref().map_or(u64::MAX, |it| it.cache.into());
        let fits = usage.stored < self.settings.store.into();
        if fits && usage.cached < cache {
            return true;
        }
        let has_evicted = self.streams.evict(slot, usage, &self.settings);
        // Many segments can become stable at once, which overfills the cache. Evict a second
        // segment for each new one until the cache is back within its limit.
        if usage.cached > cache.max(1) {
            self.streams.evict(slot, self.streams.usage(), &self.settings);
        }
        fits || has_evicted
    }

    /// Sends stored segments to the children that have granted credit for them.
    fn send_segments(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let stream = &mut self.streams[slot];
        let mut to = Peers::new();
        while let Some(number) = stream.select_children(&mut to) {
            send_segment(context, stream, number, &to);
        }
    }

    /// Handles a received segment: takes it if it is next, and otherwise buffers it (lines 9 to
    /// 14).
    fn on_segment(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        (origin, number): (P, u64),
        silence: u16,
        segment: Part,
    ) {
        if origin == context.me() || number >= LAST || segment.sequence >= LAST {
            return;
        }
        if segment.bytes().len() > max_segment(&self.settings) {
            if let Some(slot) = self.streams.find(origin).filter(|_| self.stability.is_some()) {
                self.streams[slot].tracking.is_rejected = true;
            }
            return context.notify(Notice::TurnedAway(origin));
        }
        let first_message = (number == 0).then_some(0);
        let Some(slot) = self.slot_of(context, origin, number, first_message) else { return };
        let stream = &mut self.streams[slot];
        let parent = *stream.supply.source.get_or_insert(from);
        if parent != from && number > 0 {
            context.send(Message::Stop { origin }, &[from]);
        }
        if number < stream.next {
            // A duplicate from the parent may mean that our acknowledgement was lost.
            if parent == from {
                self.want(context, slot, false);
            }
            return;
        }
        stream.silence = silence;
        if number == stream.next {
            let before = stream.sequence;
            self.take_all(context, slot, segment);
            if self.streams[slot].sequence != before {
                self.notify_progress(context, slot);
            }
        } else if number - stream.next < self.settings.credit.into() {
            if !stream.has_gap() {
                stream.supply.pace = (stream.supply.pace / 2).max(1);
            }
            if self.make_capacity(slot, self.streams.usage()) {
                self.streams[slot].keep_ahead(number, segment);
            }
        }
        if self.streams[slot].next > number && !self.streams[slot].has_gap() {
            self.acknowledge(context, slot);
        } else {
            self.ask_again(context, slot, from);
        }
    }

    /// Takes the next segment, and the buffered ones that follow it.
    fn take_all(&mut self, context: &mut Context<'_, P, Self>, slot: usize, segment: Part) {
        let mut next = Some(segment);
        while next.is_some_and(|segment| self.take(context, slot, segment)) {
            self.note_progress(context, slot);
            next = self.streams[slot].take_ahead();
        }
    }

    /// Subscribes a child or records its acknowledgement, and sends what its credit allows (lines
    /// 15 to 17).
    fn on_want(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        (origin, next): (P, u64),
        credit: u16,
        lost: u16,
    ) {
        let Some(slot) = self.streams.find(origin) else { return };
        let stream = &mut self.streams[slot];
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
        if slot == OWN && next < stream.next && self.stability.is_some() {
            self.make_slot(context, from, most);
        }
        let stream = &mut self.streams[slot];
        let Some(child) = stream.subscriber(from, next, most) else { return };
        let credit = credit.min(self.settings.credit);
        let Some(lost) = child.acknowledge(next, credit, lost) else { return };
        stream.copied = stream.copied.max(next);
        lost.for_each(|number| send_segment(context, stream, number, &[from]));
        self.send_segments(context, slot);
        self.renew_credit(context, slot);
    }

    fn on_stop(&mut self, context: &mut Context<'_, P, Self>, from: P, origin: P) {
        if let Some(slot) = self.streams.find(origin) {
            self.streams[slot].subscribers.retain(|child| child.peer != from);
            self.renew_credit(context, slot);
        }
    }

    /// Removes stalled children, repairs the streams, and sends a digest (lines 18 to 21).
    fn on_period(&mut self, context: &mut Context<'_, P, Self>) {
        let patience = self.settings.patience;
        self.age = self.settings.young.min(self.age.saturating_add(1));
        for slot in 0..self.streams.len() {
            let is_store_full =
                self.streams[slot].pieces > 0 && self.free() < self.settings.most_pieces().into();
            let stream = &mut self.streams[slot];
            stream.count_period(&self.settings);
            stream.subscribers.retain(|it| it.stalled / 2 <= u16::from(patience));
            if is_store_full && stream.quiet >= patience {
                stream.drop_pieces();
            }
            self.retransmit_first(context, slot);
            self.renew_credit(context, slot);
            self.catch_up(context, slot);
            self.ask_to_wait(context, slot);
            if self.stability.is_some() {
                self.track_period(context, slot);
            }
        }
        self.leave_slow_parents(context);
        self.await_members(context);
        let heads = self.next_digest();
        context.send_to_neighbors(Message::Heads { heads, answer: false }, 1);
        context.set_timer(self.settings.period, Timer::Period);
    }

    /// Retransmits the first unacknowledged segment to each stalled child. If only the
    /// acknowledgement was lost, the child repeats it.
    fn retransmit_first(&self, context: &mut Context<'_, P, Self>, slot: usize) {
        let stream = &self.streams[slot];
        let silent = stream.subscribers.iter().filter(|it| it.stalled > 0);
        for child in silent.filter(|it| it.acknowledged < it.sent) {
            send_segment(context, stream, child.acknowledged, &[child.peer]);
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
            let slot = self.streams.due(index);
            let Stream { next, supply, .. } = &mut self.streams[slot];
            if supply.gap > 0 && supply.gap < self.settings.patience {
                supply.gap += 1;
                if supply.gap.is_power_of_two() {
                    self.want(context, slot, true);
                }
                self.tick_later(context);
            } else if *next > supply.acknowledged {
                // Also grow the window here. `acknowledge` grows it only if half of the credit is
                // used within one tick, which never happens on a slow link.
                if supply.gap == 0 && *next > self.settings.first_credit().into() {
                    let raise = (*next / 2 - supply.acknowledged / 2).min(u16::MAX.into()) as u16;
                    supply.pace = supply.pace.saturating_add(raise).min(self.settings.credit);
                }
                self.want(context, slot, false);
            }
        }
    }

    fn tick_later(&mut self, context: &mut Context<'_, P, Self>) {
        if !mem::replace(&mut self.ticking, true) {
            context.set_timer(self.settings.tick, Timer::Tick);
        }
    }
}

/// Sends a segment if it is stored.
fn send_segment<P: Peer>(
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
        if let Some(parent) = message.assigned_parent().filter(|_| self.steadiness.is_some()) {
            return self.on_assignment(context, from, parent);
        }
        match message {
            Message::Part { origin, number, silence, part } if from == context.me() => {
                self.on_collected(context, (origin, number), silence, part);
            }
            Message::Part { origin, number, silence, part } => {
                self.on_segment(context, from, (origin, number), silence, part);
            }
            Message::Want { origin, next, credit, lost } => {
                self.on_want(context, from, (origin, next), credit, lost);
            }
            Message::Stop { origin } => self.on_stop(context, from, origin),
            Message::Heads { heads, answer } => self.on_digest(context, from, &heads, answer),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Tick => self.on_tick(context),
            Timer::Period => self.on_period(context),
        }
    }

    /// An oversized message needs no capacity, since it is rejected.
    fn has_room(&self, request: &Request) -> bool {
        match request {
            Request::Broadcast(message) | Request::Ask { message, .. } => {
                PayloadTooLong::check(message, self.settings.max_payload).is_err()
                    || self.has_room(message.len())
            }
            Request::Size(_) | Request::Accept(_) | Request::Flush => true,
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request) {
        match request {
            Request::Broadcast(message) => self.broadcast(context, &message, None),
            Request::Ask { message, key } => {
                self.broadcast(context, &message, Some(key));
                self.flush(context);
            }
            Request::Flush => self.flush(context),
            Request::Size(size) => self.fanout = Fanout::reaching(size, self.settings.margin),
            Request::Accept(accepts) => {
                if let Some(stability) = &mut self.stability {
                    stability.reading = if accepts || self.accepts { 0 } else { 2 };
                }
                self.accepts = accepts;
                (0..self.streams.len()).for_each(|slot| self.renew_credit(context, slot));
            }
        }
    }

    /// Handles a member's departure, but only if stability is enabled. Otherwise the view may be
    /// partial, and a neighbour can drop out of it without having left the cluster.
    fn on_neighbor(&mut self, context: &mut Context<'_, P, Self>, change: Change<P>) {
        if let (Some(stability), Change::Down(member)) = (&mut self.stability, change) {
            stability.forget(&member);
            self.on_departure(context, member);
        }
    }

    /// Whether all of this node's messages have been handed on: at least one other node has them,
    /// and every child that is still a neighbour has acknowledged them.
    fn is_flushed(&self, view: &Neighborhood<P>) -> bool {
        let Some(own) = self.streams.first() else { return true };
        let lags = |it: &Subscriber<P>| it.acknowledged < own.next && view.contains(&it.peer);
        self.draft.is_empty() && own.copied == own.next && !own.subscribers.iter().any(lags)
    }

    fn is_reliable(message: &Message<P>) -> bool {
        matches!(message, Message::Part { .. })
    }

    fn exceeded_limit(&self, message: &Message<P>) -> Option<&'static str> {
        let Message::Part { part, .. } = message else { return None };
        exceeded_by(&self.settings, part)
    }
}
