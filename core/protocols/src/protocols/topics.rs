//! Publish/subscribe: a message goes only to the members that subscribe to its topic.
//!
//! Each member has a *table* of its subscriptions, whose *version* counts the changes. A
//! subscription's id is the version that added it. Every member keeps a copy of every table.
//!
//! Between two members there is a *link*, on which publications are numbered. The publisher keeps
//! unacknowledged publications in a *log*. A member that has not acknowledged for `patience`
//! periods is *stalled*. A *gap* tells a subscriber that it has missed publications. Below, `q` is
//! another member, and `received` is the number of the next publication that `q` expects.
//!
//! ```text
//!  1: function Subscribe(pattern)
//!  2:   version ← version + 1; send(CHANGE, version, pattern) to all members
//!  3:   the subscription is established when each member has acknowledged that version, or is stalled
//!  4: function Publish(topic, payload)   ▷ The first call waits for the members' tables
//!  5:   for each member q with a matching subscription do
//!  6:     if q is stalled then record a gap for q
//!  7:     else log the message; send(PUBLICATION, next number, version of q's table, topic, payload) to q
//!  8: function Publication(q, number, version, topic, payload)
//!  9:   if number is the expected one then queue payload in the matching subscriptions with id ≤ version
//! 10:   else if number is higher then send(REPAIR) to q ▷ Or buffer it, if relays may have reordered it
//! 11: function Repair(q)                 ▷ Also when q is no longer stalled
//! 12:   resend the log entries that still have payloads; list the rest in LOST, so that q can report its gaps
//! 13: every period, for each member q that has something to acknowledge
//! 14:   send(ASK, version, next number) to q, which replies with ACK, and with REPAIR if it is behind
//! 15:   q is stalled after `patience` periods without an ACK, and its log drops the payloads
//! 16: function Ack(q, version, received)
//! 17:   drop the log below `received`
//! 18: function Table(q, version, table)   ▷ Also for q's first CHANGE
//! 19:   if it is q's first table, and this node has published then log a gap of unknown size, and send LOST
//! 20:     ▷ q reports this gap to its subscriptions that are older than the link
//! ```
//!
//! - **The transport retransmits** and preserves order, but may give up. This layer detects the
//!   resulting losses. It is also correct on an unreliable transport, but then reports more gaps or
//!   resends more. On a slow link, the transport's [progress](Request::Progress) postpones line 15.
//! - **Control messages may overtake.** The transport keeps `ASK`, `LOST` and publications in order.
//!   The other messages keep their order, too, but may overtake these three.
//! - **Batches and relays.** The `Endpoint` tells this layer which members support batching and
//!   relaying. For such a member, the publisher batches messages and keeps their payloads for
//!   resending. Heavy traffic reaches it through a tree of subscribers. Other members get each
//!   message directly, without resends.
//! - **A batch can hold several topics.** It is split if the topics have different subscribers, if
//!   only some of them are paused, or if a member supports only one topic per batch.
//! - **Order is kept for each subscription**, across its topics, but not between subscriptions. As
//!   an exception, later messages can overtake a queued one whose topic another subscription of the
//!   same member has paused.
//! - **Backpressure.** A publisher waits while its log for a subscriber is full. It also waits
//!   while a matching subscription has asked for a pause, which does not affect other topics. It
//!   does not wait for a stalled member, or for a subscription that is no longer read.
//! - **One lagging subscriber does not block the publisher at once.** If its log is full or its reader
//!   is slow, but the publisher's other subscribers keep up, further publications for it are
//!   queued. The [allowance](Settings::allowance) limits the size of that queue.
//! - **Subscriptions share their payloads**, and a [total](Settings::total) of memory. Near the
//!   total, they ask for pauses sooner. A subscription that is no longer read drops new messages.
//! - **The tables are not stored in the replicated [map](super::map).** If they were, a publisher
//!   would have to copy the whole map first, and a full map would refuse subscriptions. The map's
//!   digests would also cause traffic in an idle cluster. Separate tables have their own versions,
//!   which show exactly which subscriptions a gap affects.
//! - **The members** are the peers that this node knows at its start, and those that come up later.
//!   If the node itself is listed as a member, it also receives its own publications.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem;

use rumormill_contract::subject::Subject;
use rumormill_contract::{Change, Context, Peer, Protocol};
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::Rank;

mod allowance;
mod audience;
mod backlog;
mod batch;
mod deliveries;
mod dividing;
mod early;
mod hops;
mod inbox;
mod inboxes;
mod index;
mod lagging;
mod link;
mod message;
mod outbox;
mod pool;
mod publishing;
mod relaying;
mod settings;
mod subscribing;
mod tally;
mod widening;

pub use crate::protocols::topics::audience::Audience;
use crate::protocols::topics::backlog::Backlogs;
pub use crate::protocols::topics::batch::{Batch, BatchBuilder};
pub use crate::protocols::topics::deliveries::Deliveries;
use crate::protocols::topics::inboxes::Inboxes;
pub use crate::protocols::topics::index::Family;
use crate::protocols::topics::index::Index;
use crate::protocols::topics::link::Link;
pub use crate::protocols::topics::message::{BATCH, LOST, RELAYED};
pub use crate::protocols::topics::message::{Gap, Message, Publication, Relayed};
use crate::protocols::topics::pool::Pool;
pub use crate::protocols::topics::settings::{ALLOWANCE, TOTAL};
pub use crate::protocols::topics::settings::{
    Delivery, MAX_PATTERNS, MAX_PAYLOAD, MAX_SUBSCRIPTIONS, Notice, Overflow, Period, Request,
    Settings, SubscriptionId,
};

/// What a message costs in a log or a queue, besides its topic and its payload, in bytes.
const OVERHEAD: u64 = 128;

/// The maximum number of forgotten members that are still recognised when they return. This is the
/// size of a full member list.
const MAX_FORMER: usize = 5000;

/// Publish/subscribe; see the [module documentation](self).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Topics<P: Peer> {
    settings: Settings,
    links: BTreeMap<P, Link>,
    /// Former members whose links were recently dropped (*forgotten*), oldest first. Each is stored
    /// with the number of the next publication expected from it, in case it returns. Only members
    /// that knew a subscription of this node are listed.
    former: VecDeque<(P, u64)>,
    is_ticking: bool,

    /// This node's subscriptions, each with its queue.
    inboxes: Inboxes<P>,
    /// The version of this node's subscription table.
    version: u64,
    /// The total size of this node's patterns, in bytes.
    patterns: usize,
    /// This node's subscriptions, indexed by pattern.
    local: Index<SubscriptionId>,
    /// The subscriptions whose readers have fallen behind, but have not yet timed out.
    behind: BTreeSet<SubscriptionId>,
    pool: Pool,

    /// The members' subscriptions, indexed by pattern.
    remote: Index<(P, SubscriptionId)>,
    role: Role<P>,
    /// The number of messages published so far. If a batch is divided among several groups of
    /// subscribers, a message counts once per group that gets it. Each [`Gap::UNMATCHED`] counts, too.
    ///
    /// A new link starts its sequence numbers at this value. If a forgotten member returns, the
    /// jump in the numbers tells it that it may have missed messages.
    published: u64,
    /// The total size of the messages published so far.
    volume: u64,
    /// The members for which this node has published recently, on any topic.
    recent: Vec<P>,
    /// A leaky bucket of the bytes recently published to many subscribers. It decides when to use a
    /// relay tree.
    load: u64,
    backlogs: Backlogs<P>,
    /// Whether a flush has followed the latest publication.
    is_flushing: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
enum Role<P: Peer> {
    /// The node has never wanted to publish.
    Listener,
    /// The node is waiting for the members' subscription tables.
    Learner,
    Publisher,
    /// The node is a publisher that avoids these members as relays.
    Selective(BTreeMap<P, Rank>),
}

impl<P: Peer> Topics<P> {
    /// Creates a node without subscriptions.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            links: BTreeMap::new(),
            former: VecDeque::new(),
            is_ticking: false,
            inboxes: Inboxes::default(),
            version: 0,
            patterns: 0,
            local: Index::default(),
            behind: BTreeSet::new(),
            pool: Pool::default(),
            remote: Index::default(),
            role: Role::Listener,
            published: 0,
            volume: 0,
            recent: Vec::new(),
            load: 0,
            backlogs: Backlogs::new(),
            is_flushing: false,
        }
    }

    /// An upper bound of the sequence numbers that this node has used on any link.
    pub fn published(&self) -> u64 {
        self.published
    }

    /// The members, and the former ones that are not [forgotten](Request::Forget).
    pub fn members(&self) -> impl Iterator<Item = P> {
        self.links.keys().copied()
    }

    fn link(&mut self, member: P) -> &mut Link {
        self.links.get_mut(&member).expect("it is a member")
    }

    /// Whether a member is up and has something to acknowledge.
    fn awaits(&self, link: &Link) -> bool {
        let lacks_table = self.role != Role::Listener && !link.is_current();
        link.is_up && (link.confirmed < self.version || lacks_table || !link.outbox.is_empty())
    }

    /// Arms the period timer unless it is running. An idle node has no timer.
    fn arm_timer(&mut self, context: &mut Context<'_, P, Self>) {
        if !self.is_ticking {
            self.is_ticking = true;
            context.set_timer(self.settings.period, Period);
        }
    }

    /// Requests all outstanding acknowledgements (line 14).
    fn ask_all(&mut self, context: &mut Context<'_, P, Self>) {
        let mut is_waiting = false;
        for (peer, link) in self.links.iter().filter(|(_, link)| self.awaits(link)) {
            context.send(link.ask(self.version), &[*peer]);
            is_waiting = true;
        }
        if is_waiting {
            self.arm_timer(context);
        }
    }

    /// Detects stalled members, and repeats acknowledgement requests (lines 13 to 15).
    fn on_period(&mut self, context: &mut Context<'_, P, Self>) {
        self.is_ticking = false;
        let mut links = mem::take(&mut self.links);
        for link in links.values_mut() {
            link.count_period(self.awaits(link), self.settings.patience);
        }
        self.links = links;
        self.leak_load();
        self.expire_recent();
        self.time_hops();
        self.review_backlogs(context);
        self.ask_all(context);
        self.renew_pauses(context);
        self.finish_learning();
        if self.load > 0 || self.links.values().any(|link| !link.paused.is_empty()) {
            self.arm_timer(context);
        }
    }

    /// Answers an acknowledgement request, and asks for a repair if this node is behind (line 14).
    fn on_ask(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        (version, known, sent): (u64, u64, u64),
    ) {
        let link = self.links.get_mut(&from).expect("the sender is a member");
        link.note_version(version);
        // A member that has dropped its link to this node has no copy of our table. Any other
        // outdated version only shows that an acknowledgement has overtaken this request.
        let is_overtaken = 0 < known && known < link.confirmed;
        if !is_overtaken {
            if known < link.confirmed {
                link.predating = self.version;
            }
            link.confirmed = known.min(self.version);
        }
        let table = !link.is_current();
        let gaps = sent > link.received;
        if table || gaps {
            context.send(Message::Repair { table, gaps }, &[from]);
        }
        context.send(link.ack(self.version), &[from]);
    }

    fn on_up(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        let former = || self.former.iter().rfind(|it| it.0 == peer).map(|(_, received)| *received);
        let new = || Link::new(self.published, former().unwrap_or(0), self.version);
        let link = self.links.entry(peer).or_insert_with(new);
        if mem::replace(&mut link.is_up, true) {
            return;
        }
        self.resume(context, peer);
        if self.links[&peer].confirmed < self.version {
            context.send(self.table(), &[peer]);
        }
        if self.awaits(&self.links[&peer]) {
            context.send(self.links[&peer].ask(self.version), &[peer]);
            self.arm_timer(context);
        }
    }

    fn forget(&mut self, peer: P) {
        if let Some(link) = self.links.remove(&peer) {
            self.recent.retain(|it| *it != peer);
            if link.confirmed > 0 || link.received > 0 {
                self.former.push_back((peer, link.received));
                self.former.drain(..self.former.len().saturating_sub(MAX_FORMER));
            }
            link.table.iter().for_each(|(id, pattern)| self.remote.remove(pattern, &(peer, *id)));
        }
    }
}

/// The size of a message in a log or a queue.
pub fn size(topic: &[u8], payload: &[u8]) -> u64 {
    OVERHEAD + (topic.len() + payload.len()) as u64
}

fn size_of_gap(topic: Option<&Subject>) -> u64 {
    size(topic.map_or(&[], Subject::as_bytes), &[])
}

impl<P: Peer> Protocol<P> for Topics<P> {
    type Message = Message;
    type Timer = Period;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        for peer in context.neighborhood().peers().to_vec() {
            self.on_up(context, peer);
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        if !self.links.contains_key(&from) {
            return;
        }
        if let Message::Pause { on: false, .. } | Message::Change { .. } | Message::Table { .. } =
            message
        {
            self.backlogs.unpark(from);
        }
        match message {
            Message::Publication(it) => return self.on_publication(context, from, it),
            Message::Relayed(it) => return self.on_relayed(context, from, *it),
            Message::Lost { first, gaps } => self.on_lost(context, from, first, gaps),
            Message::Change { version, id, pattern } => {
                self.on_change(context, from, version, id, pattern);
            }
            Message::Table { version, entries } => self.on_table(context, from, version, entries),
            Message::Ask { version, known, sent } => {
                self.on_ask(context, from, (version, known, sent));
            }
            Message::Ack { version, known, intact, received } => {
                self.on_ack(context, from, (version, known), intact..received);
            }
            Message::Repair { table, gaps } => self.on_repair(context, from, table, gaps),
            Message::Pause { id, on } => self.on_pause(context, from, id, on),
        }
        self.refill(context, from);
        self.finish_learning();
        if self.awaits(&self.links[&from]) {
            self.arm_timer(context);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        self.on_period(context);
    }

    fn has_room(&self, request: &Request<P>) -> bool {
        match request {
            Request::Subscribe(pattern) | Request::SubscribeToLatest(pattern) => {
                self.can_subscribe(pattern)
            }
            Request::Publish { topic, .. } => self.can_publish(topic.as_bytes()),
            Request::PublishOrDrop(batch, _) => self.admits(&batch.topic, Overflow::Drop),
            Request::PublishBatch(_) => self.has_learned(),
            _ => true,
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        if !self.has_room(&request) {
            return context.notify(Notice::Refused);
        }
        match request {
            Request::Subscribe(pattern) => self.subscribe(context, pattern, Overflow::Wait),
            Request::SubscribeToLatest(pattern) => self.subscribe(context, pattern, Overflow::Drop),
            Request::Unsubscribe(id) => self.unsubscribe(context, id),
            Request::Read(id) => self.read(context, id, false),
            Request::ReadBatch(id) => self.read(context, id, true),
            Request::Working(id) => {
                self.inboxes.get_mut(&id).into_iter().for_each(|it| it.unread = 0)
            }
            Request::Attended(id, is_attended) => {
                self.inboxes.get_mut(&id).into_iter().for_each(|it| it.is_attended = is_attended)
            }
            Request::Learn => self.learn(context),
            Request::Publish { topic, payload, ticket } => {
                self.publish(context, Batch::of(topic, payload), ticket, Overflow::Wait);
            }
            Request::PublishBatch(batch) => self.publish(context, batch, None, Overflow::Wait),
            Request::PublishOrDrop(batch, ticket) => {
                self.publish(context, batch, ticket, Overflow::Drop)
            }
            Request::Demote(ranks) => self.demote(ranks),
            Request::Flush => self.flush(context),
            Request::IgnorePauses => self.ignore_pauses(context),
            Request::Progress(peer) => _ = self.links.entry(peer).and_modify(Link::on_progress),
            Request::Relays(peer, zone) => {
                self.links.entry(peer).and_modify(|link| link.zone = Some(zone));
            }
            Request::Multiplexes(peer) => {
                self.links.entry(peer).and_modify(|link| link.multiplexes = true);
            }
            Request::Window(peer, bytes) => {
                self.links.entry(peer).and_modify(|link| link.outbox.limit = Some(bytes));
            }
            Request::Widen(peer, bytes) => {
                self.links.entry(peer).and_modify(|link| link.outbox.extension = bytes);
            }
            Request::MetOnJoining(peer) => {
                self.links.entry(peer).and_modify(|link| link.predating = 0);
            }
            Request::Doubt { member, after, until } => {
                self.deliver_to(
                    context,
                    after + 1..=until,
                    &Delivery::missed(member, None, 0).into(),
                );
            }
            Request::Forget(peer) => {
                self.skip_backlog(context, peer);
                self.forget(peer);
            }
        }
    }

    fn on_neighbor(&mut self, context: &mut Context<'_, P, Self>, change: Change<P>) {
        match change {
            Change::Up(peer) => self.on_up(context, peer),
            Change::Down(peer) => {
                self.links.entry(peer).and_modify(Link::go_down);
                self.skip_backlog(context, peer);
                self.finish_learning();
            }
        }
    }
}
