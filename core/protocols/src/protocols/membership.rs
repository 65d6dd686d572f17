//! Membership and failure detection: SWIM (Das, Gupta, Motivala 2002) with the Lifeguard extensions
//! (Dadgar, Phillips, Currey 2017). Every node has the full member list.
//!
//! A *record* is a membership update: a member, its state, and its *incarnation*, a counter that
//! the member raises to refute a suspicion. An *epoch* distinguishes successive processes at one
//! address. A *seed* is a configured address through which a node joins. The *neighbourhood* is the
//! set of peers that the other protocols of this node talk to.
//!
//! Below, `Take` merges a record into the list, `Learn` queues it for gossip, and `Compare` checks
//! whether the sender `q` has a different list. ASK requests a copy of a list, which arrives in
//! *pages*. Single words on the right name the [components](#components).
//!
//! ```text
//!  1: every period
//!  2:   for all m suspected for longer than their timeout do Take(m, failed)    ▷ suspicion
//!  3:   if the oldest probe has no ack then Take(its member, suspected)         ▷ probing
//!  4:   send(PING) to the next member
//!  5:   send(ASK) to a silent seed; tell one failed member that it has failed   ▷ contacts
//!  6: function Take(record)                     ▷ From a message, or from lines 2 and 3
//!  7:   if record is newer than list[record.member] then                        ▷ record
//!  8:     list[record.member] ← record; Learn(record)                           ▷ news
//!  9:     add the member to the neighbourhood, or remove it
//! 10: function Receive(q, message, records)      ▷ If q has restarted: Take(q, alive)
//! 11:   for all r ∈ records do
//! 12:     if r is about this node then refute any suspicion or failure with a higher incarnation
//! 13:     else if q is a member, or r is about q, then Take(r)
//! 14:   reply to the message
//!       if the list does not show q as alive then tell q, so that it can refute ▷ buddy
//! 15:   Compare(q, message)                                                     ▷ exchange
//! ```
//!
//! A period is one probe interval.
//!
//! # Components
//!
//! Each component has a source file in `protocols/membership`, which begins with its pseudo-code.
//! The components are not separate protocols, since one message carries data for several of them.
//! Below, `n` is the number of live members.
//!
//! | component | rule |
//! |---|---|
//! | `probing` | Ping one member per period, in shuffled rounds. Without an ack, ask other members (*relays*) to ping it, and retry once before suspecting it. |
//! | `suspicion` | A suspect has [`Settings::suspicion`] + log₄ `n` periods to refute. That time doubles for each missing confirmation by a relay. |
//! | `local_health` | Late acks, silent relays and being suspected raise a score, and timely acks lower it. The probe interval and timeout are multiplied by the score + 1. |
//! | `buddy` | Tell a suspected or failed member of its state directly, so that it need not wait for gossip. |
//! | `record` | Order the records of an address by incarnation, then by epoch, and then by state: alive < suspected < failed < left. |
//! | `news` | Piggyback and gossip each update a multiple of ⌈ln(`n` + 1)⌉ times. A received duplicate counts as a transmission. |
//! | `exchange` | Messages carry a hash of the sender's list. If gossip will not repair a difference, pull that list. |
//! | `contacts` | Ask each seed that is not a live member for its list, for ever, with exponential backoff. |
//!
//! A client runs [`Guest`] instead, which only copies the list.
//!
//! # Further rules
//!
//! **The neighbourhood mirrors the member list**: its peers are the members that are alive or
//! suspected, and its capacity limits the list. Only a limited number of neighbours can change per
//! *step* (the handling of one message, timer or request). So after a large change to the list, the
//! neighbourhood needs several steps to catch up.
//!
//! Rules that the papers leave open:
//! - A message alone does not make its sender a member, since the message may be stale. The
//!   exception is a restart. If the list has an earlier process at the sender's address, the sender
//!   replaces it.
//! - A ping carries the suspicions that are about to expire, and its ack corrects outdated records.
//!   So a node that has missed a refutation learns of it before it declares the member failed.
//! - Line 13 ignores membership updates from a node that is considered failed, until that node has
//!   refuted its failure. Otherwise a node that can send but not receive would convince the cluster
//!   that all others have failed.
//! - When a partition heals, each side has declared the other failed. So a node that hears of a
//!   failure only suspects the member, and tells it at once so that it can refute. The node accepts
//!   the failure directly only if its own suspicion of that member is about to expire.
//! - A node that lists more failed than live members may be cut off itself, so it gossips no
//!   failures.
//! - A node also runs a second failure detector for mass outages, the *roll call*. To report member
//!   `m` as suspected or failed, the roll call injects a message that appears to come from `m`
//!   itself. A real member never accuses itself, so this protocol recognises such a record, and
//!   treats it as this node's own finding.
//! - A copied entry of a failed or departed member has no age. A node fetches that age separately, and
//!   hands it to this protocol in a page that appears to come from the node itself. No node sends a
//!   page to itself.
//! - If two running nodes have the same address, each raises its incarnation to displace the other
//!   from the list, until both know of the conflict. The newer node then stays on the list. The
//!   older node returns once the newer one has failed or left.
//! - A forged record can carry the maximum incarnation. The member then has no higher number with
//!   which to refute it. So at that incarnation, a node ignores suspicions from other nodes. If the
//!   member itself says that it is alive, the node believes it.
//! - All limits hold for forged messages too, but this protocol does not authenticate them.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use rumormill_contract::{
    Change, Context, MAX_CHANGES, MAX_FANOUT, NotAdded, Peer, Protocol, Ticks,
};
use serde::{Deserialize, Serialize};

pub mod buddy;
pub mod contacts;
pub mod exchange;
pub mod guest;
mod learning;
pub mod local_health;
pub mod members;
pub mod message;
pub mod news;
pub mod probing;
pub mod profile;
pub mod record;
mod sending;
pub mod settings;
pub mod suspicion;

pub use crate::protocols::membership::guest::Guest;
pub use crate::protocols::membership::members::{Full, Member, Members, Merged};
pub use crate::protocols::membership::message::{Kind, MAX_RECORDS, Message};
pub use crate::protocols::membership::profile::{BadProfile, MAX_PROFILE, Profile};
pub use crate::protocols::membership::record::{MAX_CONFIRMATIONS, Record, State, Versioned};
pub use crate::protocols::membership::settings::{Cause, MIN_MESSAGE, Notice, Request, Settings};

use crate::protocols::membership::contacts::{Contacts, Pause};
use crate::protocols::membership::exchange::{Copying, Exchange};
use crate::protocols::membership::local_health::LocalHealth;
use crate::protocols::membership::news::News;
use crate::protocols::membership::probing::{Probe, Probing};

/// The SWIM membership protocol of one node; see the [module documentation](self).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Membership<P: Peer> {
    settings: Settings,
    /// The name and tags of this node, until it starts.
    profile: Profile,
    members: Members<P>,
    probing: Probing<P>,
    health: LocalHealth,
    news: News<P>,
    exchange: Exchange<P>,
    #[serde(rename = "contacts")]
    seeds: Contacts<P>,
    /// The backoff before the next attempt to reach a failed member.
    recall: Pause,
    /// The length of the current period, in probe intervals.
    stretch: u8,
    /// The pending changes to the neighbourhood, in order.
    changes: VecDeque<Change<P>>,
    /// Whether [`Timer::Beat`] is armed.
    is_beating: bool,
    /// Whether the list was found to be full, and reported as such, in this period.
    is_full: bool,
    /// How often this node has raised its incarnation to displace a newer node with the same
    /// address.
    claims: u8,
    seen: Seen,
}

/// Whether other nodes see this node at its advertised address. Behind NAT, they may not.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Seen {
    /// Others see this node at its own address, as far as it knows.
    Here,
    /// Others see this node at another address, so they cannot list it.
    Elsewhere,
    /// Some nodes see this node at another address. But a member has pinged it since, so at least
    /// that member lists it.
    Both,
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The next probe interval begins.
    Period,
    /// The probe timeout: the latest ping has not been acknowledged.
    TimeOut,
    /// Gossips pending membership updates. Armed only if there are any.
    Beat,
    /// Applies pending changes to the neighbourhood. Armed only after a step with many changes.
    Changes,
}

/// The maximum number of suspicions in a ping, chosen so that the ack has room to correct each of
/// them.
const MAX_SUSPICIONS: usize = 12;

/// The maximum number of neighbourhood changes applied in one step. Two changes are reserved for
/// replacing a restarted neighbour.
const CHANGES: usize = MAX_CHANGES - 2;

impl<P: Peer> Membership<P> {
    /// Creates a node that will join through these seeds. Its initial neighbours are members, too.
    #[must_use]
    pub fn new(settings: Settings, profile: Profile, seeds: impl IntoIterator<Item = P>) -> Self {
        Self {
            settings,
            profile,
            members: Members::new(),
            probing: Probing::new(),
            health: LocalHealth::default(),
            news: News::new(),
            exchange: Exchange::new(),
            seeds: Contacts::new(seeds),
            recall: Pause::default(),
            stretch: 1,
            changes: VecDeque::new(),
            is_beating: false,
            is_full: false,
            claims: 0,
            seen: Seen::Here,
        }
    }

    /// The member list, in no particular order: this node, the live members, and those that have
    /// failed or left.
    #[must_use]
    pub fn members(&self) -> &[Member<P>] {
        self.members.all()
    }

    /// The live members that have this tag.
    pub fn with_tag(&self, key: &str, value: &str) -> impl Iterator<Item = &Member<P>> {
        let has_tag = move |member: &&Member<P>| member.profile.tag(key) == Some(value);
        self.members().iter().filter(|member| member.state.is_live()).filter(has_tag)
    }

    /// The entry of this peer on the member list.
    #[must_use]
    pub fn member(&self, peer: &P) -> Option<&Member<P>> {
        self.members.get(peer)
    }

    /// The entry at the address of this peer, in any epoch.
    pub fn at_place_of(&self, peer: &P) -> Option<&Member<P>> {
        self.members.at_place_of(peer)
    }

    /// The entry of an earlier epoch at the address of this peer.
    pub fn superseded_by(&self, peer: &P) -> Option<&Member<P>> {
        self.members.at_place_of(peer).filter(|known| peer.supersedes(&known.peer))
    }

    /// Whether the member list is complete: this node has copied one, or needs none, and no copy is
    /// in progress.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.exchange.is_complete && self.exchange.copying.is_none()
    }

    /// The source and the offset of the page that a copy in progress awaits.
    pub fn awaited_page(&self) -> Option<(P, u32)> {
        self.exchange.copying.map(|it| (it.from, it.at))
    }

    /// Whether others see this node at another address ([`Notice::SeenElsewhere`]), and no member
    /// has pinged it since.
    #[must_use]
    pub fn is_unlisted(&self) -> bool {
        self.seen == Seen::Elsewhere
    }

    /// Whether the list has changes that the neighbourhood does not have yet.
    pub fn is_ahead(&self) -> bool {
        !self.changes.is_empty()
    }

    /// The list's change counter, or `None` while the neighbourhood lags behind the list.
    pub fn revision(&self) -> Option<members::Revision> {
        (!self.is_ahead()).then(|| self.members.revision())
    }

    /// Whether an unanswered probe suggests a wider outage. That is the case if at least half of
    /// its *relays*, the members that were asked to ping the target, did not reply either.
    pub(crate) fn lacks_relays(&self) -> bool {
        self.probing.lacks_relays()
    }

    /// How many members are suspected.
    pub fn suspected(&self) -> u32 {
        self.members.suspected()
    }

    /// The suspicions that have lasted at least a whole period, and expire within `patience`
    /// periods.
    pub(crate) fn expiring(&self) -> impl Iterator<Item = Record<P>> {
        let from = |time: u16| time.saturating_sub(self.settings.patience.into()).max(2);
        let expiring =
            self.members.suspects(&self.settings).filter(move |(it, time)| it.age >= from(*time));
        expiring.map(|(member, _)| member.record(false))
    }

    /// A hash of the live members.
    pub fn digest(&self) -> u32 {
        self.members.digest()
    }

    /// How many members are alive or suspected, including this node.
    #[must_use]
    pub fn size(&self) -> u32 {
        self.members.live()
    }

    /// The factor by which Lifeguard stretches this node's timeouts.
    #[must_use]
    pub fn slowdown(&self) -> u8 {
        self.health.factor()
    }

    /// Returns whether the sender of a message is a live member. If the sender has restarted, this
    /// first replaces its old entry on the list; the neighbourhood is already up to date.
    fn meet(&mut self, context: &mut Context<'_, P, Self>, sender: P) -> bool {
        if let Some(earlier) = self.superseded_by(&sender) {
            let record = Record::new(sender, earlier.incarnation, State::Alive);
            self.take(context, &record, Cause::Report, true);
        }
        self.members.is_live(&sender)
    }

    /// Applies a [`backdating`] message. Other messages from the node's own address are ignored.
    fn on_own_message(&mut self, is_own_epoch: bool, message: &Message<P>) {
        if let (true, Kind::Piece { at, .. }) = (is_own_epoch, message.kind) {
            let age = at.min(self.settings.remember.into()) as u16;
            message.records.iter().for_each(|record| self.members.backdate(record, age));
        }
    }

    /// Merges a record from gossip or from a page of a list (line 13). A reported failure of a live
    /// member is downgraded to a suspicion, so that the member can refute it.
    fn take_report(
        &mut self,
        context: &mut Context<'_, P, Self>,
        mut record: Record<P>,
        page: Option<Copying<P>>,
    ) {
        let is_downgraded = record.state == State::Failed
            && self.members.is_live(&record.peer)
            && (page.is_some() || !self.is_about_to_fail(&record.peer));
        if is_downgraded {
            // A gossiped failure is recent, so it counts as a fully confirmed suspicion. A copied
            // list may date from a partition, so its failures count as unconfirmed, and take longer
            // to expire.
            let needed = suspicion::needed(&self.settings, self.size());
            let confirmations = if page.is_some() { 0 } else { needed };
            record.state = State::Suspected { confirmations };
        }
        if let Some(copying) = page
            && self.is_new_suspicion(&record)
        {
            self.send_to_refute(context, record.peer, Record { profile: None, ..record });
            if copying.is_news {
                return;
            }
        }
        self.take(context, &record, Cause::Report, page.is_none_or(|copying| copying.is_news));
        if is_downgraded && page.is_none() {
            self.ask_to_refute(context, record.peer);
        }
    }

    /// Whether this node pings a member on behalf of others. That includes a failed member. Without
    /// NACKs, the last node to list it as live would seem slow to itself, and could never confirm
    /// its suspicion.
    fn relays_to(&self, peer: &P) -> bool {
        self.members.get(peer).is_some_and(|it| it.state != State::Left)
    }

    fn receive_answer(&mut self, context: &mut Context<'_, P, Self>, from: P, number: u16) {
        let answered = self.probing.answer(number);
        let member = answered.map_or(from, |probe| probe.peer);
        let is_direct = from == member;
        match answered {
            Some(probe) if !probe.is_late => {
                self.health.improve();
                context.cancel_timer(Timer::TimeOut);
            }
            Some(_) if is_direct => self.health.note_late(self.settings.slowdown),
            _ => {}
        }
        if self.members.note_route(&member, is_direct, self.settings.detours) {
            context.notify(Notice::OnlyThroughOthers(member));
        }
    }

    /// Copies the member list of a node if its digest differs ([`exchange`]).
    fn compare(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        digest: u32,
        (is_new, has_updates): (bool, bool),
    ) {
        let Exchange { is_complete, copying, rest } = &self.exchange;
        let differs = digest != 0 && digest != self.members.digest();
        let has_time = !has_updates && self.news.is_empty() || self.news.is_flooded();
        let is_needed = !is_complete || differs && *rest == 0 && (is_new || has_time);
        if is_needed && copying.is_none() && self.members.is_live(&from) {
            let is_news = *is_complete && is_new && self.members.live() > 2;
            self.exchange.copying = Some(Copying { from, at: 0, waited: 0, is_news });
            self.ask(context, 0, from);
        }
    }

    fn suspect(&mut self, context: &mut Context<'_, P, Self>, probe: Probe<P>) {
        if probe.asked > 0 && probe.confirmed == 0 {
            self.health.worsen(self.settings.slowdown);
        }
        let Some(member) = self.members.get(&probe.peer) else { return };
        let needed = suspicion::needed(&self.settings, self.members.live());
        let state = State::Suspected { confirmations: probe.confirmed.min(needed) };
        let record = Record::new(probe.peer, member.incarnation, state);
        self.take(context, &record, Cause::Silence, true);
    }

    /// The suspicions that are about to expire. A ping carries them, so that its ack can correct
    /// outdated ones.
    fn urgent_suspicions(&self, context: &mut Context<'_, P, Self>) -> Vec<Record<P>> {
        let mut urgent = self.members.questions(&self.settings);
        if urgent.len() > MAX_SUSPICIONS {
            urgent = context.choose(&urgent, MAX_SUSPICIONS).to_vec();
        }
        let record = |(peer, incarnation, state)| Record::new(peer, incarnation, state);
        urgent.into_iter().map(record).collect()
    }

    /// Retries an overdue page, silent seeds and one failed member (line 5).
    fn seek_others(&mut self, context: &mut Context<'_, P, Self>) {
        let Settings { pause, patience, .. } = self.settings;
        if let Some(Copying { from, at, .. }) = self.exchange.pass_period(patience) {
            self.ask(context, at, from);
        }
        let most = if self.exchange.is_complete { 1 } else { MAX_FANOUT };
        let members = &self.members;
        let is_member = |seed: &P| members.at_place_of(seed).is_some_and(|it| it.state.is_live());
        let due = self.seeds.pass_period(is_member);
        if !due.is_empty() {
            let tried = context.choose(&due, most);
            for seed in &tried {
                self.ask(context, 0, *seed);
            }
            for seed in self.seeds.tried(&tried, pause) {
                context.notify(Notice::SilentContact(seed));
            }
        }
        let failed = |it: &&Member<P>| it.state == State::Failed;
        let count = self.members.failed();
        if count == 0 {
            self.recall = Pause::default();
        } else if self.recall.pass_period() {
            self.recall.begin(pause);
            let index = context.random(count) as usize;
            if let Some(member) = self.members().iter().filter(failed).nth(index) {
                let to = member.peer.to_contact();
                let record = member.record(false);
                context.send(self.message(Kind::News, Vec::from([record])), &[to]);
            }
        }
    }

    /// Applies pending changes to the neighbourhood, and arms the timers that are needed.
    #[inline]
    fn settle(&mut self, context: &mut Context<'_, P, Self>) {
        for _ in 0..CHANGES {
            let Some(change) = self.changes.front() else { break };
            match *change {
                Change::Up(peer) => {
                    if context.add_neighbor(peer) == Err(NotAdded::TooManyChanges) {
                        break;
                    }
                }
                Change::Down(peer) => {
                    context.remove_neighbor(peer);
                }
            }
            self.changes.pop_front();
        }
        if !self.changes.is_empty() {
            context.set_timer(Ticks(1), Timer::Changes);
        }
        if !self.is_beating && !self.news.is_empty() && self.members.live() > 1 {
            self.is_beating = true;
            context.set_timer(self.settings.beat, Timer::Beat);
        }
    }
}

/// Builds the message that raises the age of a failed or departed member to this many periods. Pass it
/// to the member list with the node itself as its sender.
pub fn backdating<P: Peer>(record: Record<P>, age: u16) -> Message<P> {
    Message { kind: Kind::Piece { at: age.into(), next: 0 }, digest: 0, records: [record].into() }
}

/// Whether this record shows that its sender sees this node at a different address, as with NAT.
///
/// The sender has no entry for the address that it sees. A node answers any unknown peer with a
/// placeholder record about that peer: failed, at incarnation 0 (line 14). This function recognises
/// such a placeholder about this node's translated address.
fn is_oneself_elsewhere<P: Peer>(me: &P, record: &Record<P>) -> bool {
    record.incarnation == 0 && record.state == State::Failed && me.can_appear_as(&record.peer)
}

impl<P: Peer> Protocol<P> for Membership<P> {
    type Message = Message<P>;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        let me = context.me();
        let version = 1 + context.random(self.settings.versions);
        let profile = Some(Versioned { version, profile: mem::take(&mut self.profile) });
        let own = Record { profile, ..Record::new(me, 1, State::Alive) };
        let others = context.neighborhood().peers().iter();
        let others = others.map(|peer| Record::new(*peer, 0, State::Alive));
        for record in core::iter::once(own).chain(others.filter(|it| !it.peer.is_contact())) {
            let _no_limit_yet = self.members.merge(&record, u32::MAX / 2, &self.settings);
        }
        self.seeds.remove(|seed| seed.shares_place_with(&me));
        self.exchange.is_complete = self.seeds.is_empty();
        self.news.learn(me, true);
        context.set_timer(self.settings.period, Timer::Period);
    }

    /// Merges a message's records, replies, and compares digests (lines 10 to 15).
    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let me = context.me();
        if from.shares_place_with(&me) {
            return self.on_own_message(from == me, &message);
        }
        let was_member = self.meet(context, from);
        let Message { kind, digest, records } = message;
        let page = match kind {
            Kind::Piece { at, next } => {
                let knows_others = self.members.live() > 1 + u32::from(was_member);
                let is_news = match &self.exchange.copying {
                    Some(copying) => copying.is_news,
                    None => self.exchange.is_complete && knows_others,
                };
                Some((Copying { from, at, waited: 0, is_news }, next))
            }
            _ => None,
        };
        let has_updates = !records.is_empty();
        let mut lacks_record = false;
        let mut corrections = Vec::new();
        for record in records {
            corrections.extend(self.correction(&record));
            if record.peer.shares_place_with(&me) {
                lacks_record |= self.on_own_record(context, from, &record);
            } else if is_oneself_elsewhere(&me, &record) {
                if self.seen == Seen::Here {
                    self.seen = Seen::Elsewhere;
                    context.notify(Notice::SeenElsewhere(record.peer));
                }
            } else if record.peer == from
                && matches!(record.state, State::Suspected { .. } | State::Failed)
            {
                self.take_verdict(context, &record);
            } else if record.peer == from || self.members.is_live(&from) {
                if record.incarnation == u32::MAX && !self.admit_max_incarnation(from, &record) {
                    continue;
                }
                self.take_report(context, record, page.map(|(copying, _)| copying));
            }
        }
        let has_left = self.members.has_left(&me);
        match kind {
            Kind::Ping { number, prober } if !has_left => {
                if self.seen == Seen::Elsewhere {
                    self.seen = Seen::Both;
                }
                let mut answer = if lacks_record { self.introduction(&me) } else { Vec::new() };
                answer.append(&mut corrections);
                self.send(context, Kind::Ack { number, prober }, from, answer);
            }
            Kind::Ask { at } if !has_left => self.send_page(context, at, from),
            _ if lacks_record || has_left && matches!(kind, Kind::Ping { .. }) => {
                let own = self.introduction(&me);
                self.send(context, Kind::News, from, own);
            }
            _ => {}
        }
        match kind {
            Kind::Ack { number, prober: Some(prober) } if self.members.is_live(&prober) => {
                self.send(context, Kind::Ack { number, prober: None }, prober, Vec::new());
            }
            Kind::Ack { number, prober: None } => self.receive_answer(context, from, number),
            Kind::Relay { number, to } if self.relays_to(&to) && to != me => {
                let ping = Kind::Ping { number, prober: Some(from) };
                self.send(context, ping, to, Vec::new());
                self.send(context, Kind::Nack { number }, from, Vec::new());
            }
            Kind::Nack { number } => self.probing.confirm(number),
            _ => {}
        }
        if let Some((page, next)) = page {
            if self.exchange.arrived(page, next, self.settings.rest) {
                self.ask(context, next, from);
            }
        } else if !has_left {
            self.compare(context, from, digest, (!was_member, has_updates));
        }
        self.settle(context);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        let has_left = self.members.has_left(&context.me());
        match timer {
            Timer::Period if !has_left => {
                self.is_full = false;
                for record in self.members.pass_periods(self.stretch, &self.settings) {
                    self.take(context, &record, Cause::Silence, true);
                }
                self.news.retain(&self.members);
                let Settings { numbers, patience, .. } = self.settings;
                if let Some(probe) = self.probing.end_oldest(patience) {
                    self.suspect(context, probe);
                }
                if let Some(probe) = self.probing.begin(context, numbers, patience) {
                    let ping = Kind::Ping { number: probe.number, prober: None };
                    let suspicions = self.urgent_suspicions(context);
                    self.send(context, ping, probe.peer, suspicions);
                    let time_out = self.health.stretched(self.settings.time_out);
                    context.set_timer(time_out, Timer::TimeOut);
                }
                self.seek_others(context);
                self.stretch = self.health.factor();
                context.set_timer(self.health.stretched(self.settings.period), Timer::Period);
            }
            Timer::TimeOut => {
                if let Some(probe) = self.probing.time_out() {
                    let helpers =
                        context.neighbors_except(self.settings.helpers.into(), probe.peer);
                    probe.asked = helpers.len() as u8;
                    let request = Kind::Relay { number: probe.number, to: probe.peer };
                    context.send(self.message(request, Vec::new()), &helpers);
                }
            }
            Timer::Beat => {
                self.is_beating = false;
                let mut records = Vec::new();
                self.add_updates(&mut records, self.settings.fanout);
                if !records.is_empty() {
                    let message = self.message(Kind::News, records);
                    context.send_to_neighbors(message, self.settings.fanout.into());
                }
            }
            Timer::Period | Timer::Changes => {}
        }
        self.settle(context);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        let me = context.me();
        let Some(own) = self.members.get(&me) else { return };
        let incarnation = own.incarnation;
        let version = own.version;
        let most = u32::MAX / 2;
        match request {
            Request::Describe(profile) if profile == own.profile => {
                // The profile is unchanged, so only announce it again. Omit the digest: if it
                // differed from theirs, all receivers would copy this node's list.
                let records = self.introduction(&me);
                let announcement = Message { kind: Kind::News, digest: 0, records };
                context.send_to_neighbors(announcement, MAX_FANOUT);
            }
            Request::Describe(profile) => {
                let profile = Some(Versioned { version: version.saturating_add(1), profile });
                let record = Record { profile, ..Record::new(me, incarnation, State::Alive) };
                let merged = self.members.merge(&record, most, &self.settings);
                if matches!(merged, Ok(Some(merged)) if merged.has_new_name) {
                    self.compare_names(context);
                }
                self.news.learn(me, true);
            }
            Request::Contacts(seeds) => {
                self.seeds = Contacts::new(seeds);
                self.seeds.remove(|seed| seed.shares_place_with(&me));
            }
            Request::Retain(periods) => {
                self.members.limit_age_of_failures(self.settings.remember.saturating_sub(periods));
            }
            Request::Leave => {
                let record = Record::new(me, incarnation, State::Left);
                let _it_is_there = self.members.merge(&record, most, &self.settings);
                let copies = self.settings.copies(self.members.live()).max(self.settings.fanout);
                let message = self.message(Kind::News, Vec::from([record]));
                context.send_to_neighbors(message, copies.into());
            }
        }
        self.settle(context);
    }

    fn on_neighbor(&mut self, _: &mut Context<'_, P, Self>, change: Change<P>) {
        match change {
            Change::Up(peer) => self.probing.join(peer),
            Change::Down(peer) => self.probing.remove(&peer),
        }
    }
}
