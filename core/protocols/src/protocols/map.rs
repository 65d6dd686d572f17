//! A replicated map: direct mail and anti-entropy (Demers et al., 1987), with tombstones that can be
//! purged at any time.
//!
//! Each key has at most one [`Entry`]: a value or a tombstone, with a *stamp* and a *dot*. The
//! stamp is a timestamp. The dot identifies the write, and consists of a writer id and a counter. A
//! node picks a new writer id at every start.
//!
//! A replica also keeps the set of dots that it has *seen*, as intervals. **If a replica has seen a
//! dot but no longer holds its entry, the dot is *dead*:** the entry was deleted or replaced. This
//! set prevents a deleted version from returning, even after its tombstone is purged. The *floor*
//! is an upper bound on the stamps of purged tombstones.
//!
//! A replica's *fingerprint* is a hash of its entries and seen dots. In a *pass*, a replica pulls
//! its differences from a peer, called `q` below. The peer's seen dots are *staged*: set aside
//! until the pass has fetched all entries. A replica is *full* if an entry did not fit its
//! capacity, and *synchronized* once it has made its first copy of the map.
//!
//! ```text
//!  1: function Write(key, value, time)
//!  2:   stamp ← max(time, stamp of the held entry + 1, floor + 1); dot ← (writer, next counter)
//!  3:   Receive(entry); send(WRITES, entry) to all members
//!  4: function Receive(entry)
//!  5:   Merge(entry); seen ← seen ∪ {dot}, unless the replica is full
//!  6: function Merge(entry)
//!  7:   if dot ∉ seen then keep the new or the held entry, whichever has the greater (stamp, dot);
//!         add the loser's dot to seen
//!  8: function Purge(tombstone)                ▷ When it is old, over the budget, or below the floor
//!  9:   drop it; seen ← seen ∪ {dot}; floor ← max(floor, stamp)
//! 10: every period
//! 11:   send(DIGEST, fingerprint, floor, |seen|) to GetNeighbors(1)
//! 12: function Digest(q, digest)
//! 13:   floor ← max(floor, floor of q)
//! 14:   if the fingerprints differ then
//!         if q has seen more dots then Pull(q) else send(DIGEST) to q
//! 15: function Pull(q)                         ▷ A pass
//! 16:   compare the two sets `seen`; staged ← q's dots in the ranges that differ
//! 17:   for each range of keys in which the entries differ do
//! 18:     send q the dots of this node's entries in the range
//!         q replies with the entries that this node lacks, its floor, and which dots are dead
//! 19:     atomically drop the dead entries and Merge q's entries; send(WRITES, what q lacks) to q
//! 20:   seen ← seen ∪ staged, if all ranges are done and every entry has fitted
//! 21:   ask q to pull in turn, if q still holds an entry that this node has deleted,
//!         or if q lacks one of this node's entries, and that entry's dot ∉ seen
//! ```
//!
//! - **Ranges that differ** are found by range-based set reconciliation (Meyer, 2023): a range is
//!   split until its fingerprints are equal, or it has few entries. So d differences among n keys
//!   cost O(d log(n/d)), and an empty replica copies in key order. The responder keeps no state.
//! - **Bulk writes.** A node that writes a lot sends its entries down a tree of relays. The tree
//!   enters each zone, such as a data centre, only once.
//! - **A writer skips a replica that does not keep up**, and passes repair it. Meanwhile it is
//!   [lagging](Map::is_lagging), and completes no other replica's first synchronization.
//! - **The floor** ensures that a new write has a higher stamp than any tombstone that its node has
//!   purged. Digests carry the floor, so all replicas purge the same tombstones without a pass.
//! - **A writer can *retract* its own value**, which deletes that version and no newer one. The
//!   writer issues a tombstone with the value's stamp, so the tombstone ranks immediately above the
//!   value. If another node's write beats the value, it thus beats the tombstone too. An ordinary
//!   delete takes a new stamp, and so may override such a write.
//! - **Restarts, restored backups and cloned disks** need no special handling, because a node never
//!   reuses a writer id. A [`Replica`] must be stored atomically, though. If a seen dot were stored
//!   without its entry, the dot would be dead, and the entry would be deleted everywhere.
//! - **Writer ids break ties** between equal stamps. The ids are random numbers, so the outcome
//!   does not depend on the nodes' addresses.
//! - **Nothing is retransmitted.** A lost write is repaired by a pass, and a pass with a lost message
//!   times out, keeping the entries that it has merged. Messages can be larger than a datagram, so
//!   the driver needs a transport with fragments.

use alloc::string::String;
use alloc::vec::Vec;

use rumormill_contract::{Context, Peer, Protocol};
use serde::{Deserialize, Serialize};

mod completeness;
mod entry;
mod leaf;
mod message;
mod pass;
mod pipeline;
mod replica;
mod seen;
mod settings;
mod spreading;
mod tree;

use crate::protocols::map::completeness::Completeness;
pub use crate::protocols::map::entry::{Dot, Entry, InvalidEntry, MAX_KEY, MAX_VALUE, Write};
pub use crate::protocols::map::message::QUERY;
pub use crate::protocols::map::message::{Answer, Digest, Message, Query};
use crate::protocols::map::pass::Pass;
pub use crate::protocols::map::replica::Replica;
pub use crate::protocols::map::seen::{Interval, Seen};
pub use crate::protocols::map::settings::{
    Comparison, Notice, Refusal, Request, Settings, Spread, Timer,
};
use crate::protocols::map::spreading::Relaying;

pub use crate::protocols::map::completeness::Mark;

/// The upper bound on stamps and counters.
const LAST: u64 = 1 << 62;

/// A replicated map; see the [module documentation](self).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Map<P: Peer> {
    settings: Settings,
    replica: Replica,
    /// The dot of this node's next write.
    next: Dot,
    /// The batched writes and their size, while [`Timer::Batch`] is armed.
    batch: Option<(Vec<Entry>, u64)>,
    relaying: Relaying<P>,
    /// The floor that takes effect when [`Timer::Purge`] fires, if that timer is armed.
    next_floor: Option<u64>,
    pass: Option<Pass<P>>,
    /// The number of the latest query.
    queries: u64,
    /// How many differing digests this node has received without starting a pass.
    declined: u8,
    /// Whether an entry did not fit since the replica last agreed with another one.
    is_full: bool,
    /// The periods until a full replica takes part in anti-entropy again.
    backoff: u16,
    /// The number of consecutive passes in which the driver dropped a message for lack of memory.
    overflows: u8,
    completeness: Completeness,
}

impl<P: Peer> Map<P> {
    /// Creates a node with an empty or a stored replica. `writer` must be a random number that no
    /// other node, and no earlier run of this one, has used.
    #[must_use]
    pub fn new(settings: Settings, writer: u128, replica: Replica) -> Self {
        Self {
            settings,
            replica,
            next: Dot { writer, counter: 0 },
            batch: None,
            relaying: Relaying::default(),
            next_floor: None,
            pass: None,
            queries: 0,
            declined: 0,
            is_full: false,
            backoff: 0,
            overflows: 0,
            completeness: Completeness::Unsynchronized,
        }
    }

    /// The state that a durable node stores.
    #[must_use]
    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    /// The dot of this node's next write.
    #[must_use]
    pub fn next_dot(&self) -> Dot {
        self.next
    }

    /// The dot of the oldest write that waits for [`Timer::Batch`].
    #[must_use]
    pub fn first_batched(&self) -> Option<Dot> {
        self.batch.as_ref()?.0.first().map(Entry::dot)
    }

    /// Whether the replica lacks entries because it is at capacity.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.is_full
    }

    /// The peer of the pass in progress.
    #[must_use]
    pub fn source(&self) -> Option<P> {
        self.pass.as_ref().map(|pass| pass.peer)
    }

    /// Checks whether a write would be accepted now.
    ///
    /// # Errors
    /// The reason for which it would be refused.
    pub fn check(&self, write: &Write) -> Result<(), Refusal> {
        write.validate()?;
        let Settings { capacity, intervals, .. } = self.settings;
        if write.value.is_some() && !self.replica.fits(write.key.as_bytes(), write.size(), capacity)
        {
            Err(Refusal::Full { used: self.replica.size(), capacity })
        } else if self.next.counter == 0 && self.replica.seen().len() >= intervals as usize / 2 {
            Err(Refusal::TooManyWriters)
        } else if self.stamp(write) >= LAST {
            Err(Refusal::StampOverflow)
        } else {
            Ok(())
        }
    }

    /// The stamp for a write: high enough to outrank the held entry and all purged tombstones (line
    /// 2).
    fn stamp(&self, write: &Write) -> u64 {
        let held = self.replica.get(write.key.as_bytes()).map_or(0, Entry::stamp);
        write.time.max(held + 1).max(self.replica.floor() + 1)
    }

    /// Checks and applies a local write (lines 1 to 3). Returns its entry, which the caller must spread.
    fn write(&mut self, context: &mut Context<'_, P, Self>, write: &Write) -> Option<Entry> {
        if let Err(why) = self.check(write) {
            context.notify(Notice::Refused(why));
            return None;
        }
        Some(self.issue(context, write, self.stamp(write)))
    }

    fn retract(&mut self, context: &mut Context<'_, P, Self>, key: String) {
        if let Some(stamp) = self.own_value(&key).map(Entry::stamp) {
            let tombstone = self.issue(context, &Write::new(key, None, stamp), stamp);
            self.spread(context, tombstone);
        }
    }

    /// The entry of a key, if it is a value that this run of the node has written.
    pub fn own_value(&self, key: &str) -> Option<&Entry> {
        let held = self.replica.get(key.as_bytes());
        held.filter(|held| !held.is_tombstone() && held.dot().writer == self.next.writer)
    }

    /// Gives a write the next dot, and applies it (line 3).
    fn issue(&mut self, context: &mut Context<'_, P, Self>, write: &Write, stamp: u64) -> Entry {
        let replaces = self.replica.get(write.key.as_bytes()).map(Entry::dot);
        let entry = Entry::new(write, stamp, self.next, replaces);
        self.next.counter += 1;
        self.receive(context, &entry);
        entry
    }

    /// Merges an entry, and marks its dot as seen (lines 4 and 5). Returns whether the entry
    /// fitted. A dot must stay unseen if its entry does not fit, or the entry would count as
    /// deleted.
    fn receive(&mut self, context: &mut Context<'_, P, Self>, entry: &Entry) -> bool {
        let fits = self.admit(entry);
        if fits {
            self.merge(context, entry);
            self.replica.see(entry.dot().into());
        }
        fits
    }

    /// Whether there is capacity to merge an entry. Nodes that write concurrently can together
    /// exceed the capacity, so a replica accepts up to 25 % more.
    fn admit(&mut self, entry: &Entry) -> bool {
        let limit = self.settings.capacity.saturating_add(self.settings.capacity / 4);
        let fits = entry.is_tombstone()
            || self.replica.fits(entry.key(), entry.size(), limit)
            || self.replica.seen().contains(entry.dot());
        self.is_full |= !fits;
        fits
    }

    /// Keeps the higher ranked of the new and the held entry, and marks the other as dead (lines 6
    /// and 7). A seen dot is ignored, which keeps a deleted version from returning.
    fn merge(&mut self, context: &mut Context<'_, P, Self>, entry: &Entry) {
        if self.replica.seen().contains(entry.dot()) {
            return;
        }
        let rank = |entry: &Entry| (entry.stamp(), entry.dot());
        match self.replica.get(entry.key()) {
            Some(held) if held.dot() == entry.dot() => {}
            Some(held) if rank(held) > rank(entry) => self.replica.mark_dead(entry),
            _ => {
                let old = self.replica.hold(entry.clone());
                context.notify(Notice::Changed { old, new: Some(entry.clone()) });
            }
        }
    }

    /// Drops the entry of a key. Its dot is dead from now on.
    fn discard(&mut self, context: &mut Context<'_, P, Self>, key: &[u8]) {
        if let Some(old) = self.replica.discard(key) {
            context.notify(Notice::Changed { old: Some(old), new: None });
        }
    }

    /// Drops an entry, and raises the floor so that later writes outrank it (lines 8 and 9).
    fn purge(&mut self, context: &mut Context<'_, P, Self>, entry: &Entry) {
        self.discard(context, entry.key());
        self.replica.raise_floor(entry.stamp());
    }

    /// Purges the tombstones that are due, and schedules the next purge. Runs after every event.
    fn purge_tombstones(&mut self, context: &mut Context<'_, P, Self>) {
        while let Some(oldest) = self.replica.purgeable(self.settings.tombstones) {
            self.purge(context, &oldest);
        }
        if self.next_floor.is_none()
            && let Some(newest) = self.replica.newest_tombstone()
        {
            self.next_floor = Some(newest);
            context.set_timer(self.settings.retention, Timer::Purge);
        }
    }

    /// Sends a digest to one neighbour (lines 10 and 11). A map that was never written to causes no
    /// traffic.
    fn on_period(&mut self, context: &mut Context<'_, P, Self>) {
        self.backoff = self.backoff.saturating_sub(1);
        self.time_pass(context);
        self.age_volume();
        if !self.is_busy() && !self.replica.is_blank() {
            context.send_to_neighbors(Message::Digest(self.digest(false)), 1);
        }
        context.set_timer(self.settings.period, Timer::Period);
    }

    fn is_busy(&self) -> bool {
        self.pass.is_some() || self.backoff > 0
    }

    /// Builds this replica's digest.
    ///
    /// Normally the replica with fewer seen dots pulls. A full replica has always seen fewer dots
    /// than its peers, so no peer would pull its writes. It therefore reports `u64::MAX` dots,
    /// which makes the receiver pull.
    fn digest(&self, is_reply: bool) -> Digest {
        Digest {
            fingerprint: self.replica.fingerprint(),
            floor: self.replica.floor(),
            seen: if self.is_full { u64::MAX } else { self.replica.seen().dots() },
            is_synchronized: self.is_complete(),
            is_reply,
        }
    }

    /// Builds a reply that makes its receiver pull if the replicas differ, whatever their counts are.
    fn summons(&self) -> Digest {
        Digest { seen: u64::MAX, ..self.digest(true) }
    }

    /// Compares digests, and starts a pass if needed (lines 12 to 14).
    ///
    /// Only the replica that has seen fewer dots pulls, since the other replica would learn little.
    /// But a node that writes constantly may always have more dots, and still lack entries. So a
    /// node also pulls once it has ignored `settings.timeout` differing digests.
    fn on_digest(&mut self, context: &mut Context<'_, P, Self>, from: P, theirs: Digest) {
        self.replica.raise_floor(theirs.floor);
        self.purge_tombstones(context);
        let is_starting = !theirs.is_reply && !theirs.is_synchronized;
        if self.is_busy() {
            // Reply even while busy, or the starting node would conclude that no neighbour has the map.
            // A marked replica cannot say that it is synchronized, so it makes that node pull.
            if is_starting && self.is_complete() {
                context.send(Message::Digest(self.digest(true)), &[from]);
            } else if is_starting && self.is_synchronized() && self.mark().is_some() {
                context.send(Message::Digest(self.summons()), &[from]);
            }
            return;
        }
        let differs = theirs.fingerprint != self.replica.fingerprint();
        let ours = (self.replica.seen().dots(), self.replica.floor(), self.replica.fingerprint());
        let is_behind = (theirs.seen, theirs.floor, theirs.fingerprint) > ours;
        let is_overdue = !self.is_synchronized() || self.declined >= self.settings.timeout;
        let may_wait =
            self.relaying.is_receiving && theirs.is_synchronized && theirs.seen < u64::MAX;
        // Another incomplete replica is probably lagging, too, and a pass with it would not end the lag.
        let seeks_other =
            self.is_lagging() && !theirs.is_synchronized && !is_overdue && !theirs.is_summons();
        if !differs {
            self.mark_caught_up(theirs.is_synchronized);
            context.notify(Notice::Compared { with: from, result: Comparison::Equal });
        } else if is_behind && !may_wait && !seeks_other || is_overdue && theirs.is_synchronized {
            return self.pull(context, from, theirs.is_synchronized);
        } else if theirs.is_synchronized || seeks_other {
            self.declined += 1;
        }
        if is_starting || differs && !theirs.is_reply {
            context.send(Message::Digest(self.digest(true)), &[from]);
        }
    }

    /// Records that this replica has caught up with another one.
    fn mark_caught_up(&mut self, is_other_synchronized: bool) {
        if is_other_synchronized {
            self.synchronize();
        }
        self.declined = 0;
        self.is_full = false;
        self.backoff = 0;
        self.overflows = 0;
    }

    /// Pauses anti-entropy after the driver has dropped a message for lack of memory, since an
    /// immediate pass would only fetch the same answer again. Successive pauses last 4, 16 and then
    /// 64 times `settings.timeout` periods.
    fn on_overflow(&mut self) {
        self.is_full = true;
        if self.pass.is_some() && self.backoff == 0 {
            self.overflows = (self.overflows + 1).min(3);
            self.backoff = u16::from(self.settings.timeout) << (2 * self.overflows);
        }
    }
}

impl<P: Peer> Protocol<P> for Map<P> {
    type Message = Message<P>;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(self.settings.period, Timer::Period);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        match message {
            Message::Writes { entries, relay } => self.on_writes(context, entries, relay),
            Message::Routed { entries, route, .. } => self.on_routed(context, entries, route),
            Message::Digest(digest) => self.on_digest(context, from, digest),
            Message::Compare => context.send(Message::Digest(self.summons()), &[from]),
            Message::Query(query) => context.send(Message::Answer(self.answer(query)), &[from]),
            Message::Answer(answer) => self.on_answer(context, from, answer),
        }
        self.purge_tombstones(context);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Batch => {
                let (batch, _) = self.batch.take().unwrap_or_default();
                self.send_batch(context, batch);
            }
            Timer::Quiet => self.relaying.is_receiving = false,
            Timer::Period => self.on_period(context),
            Timer::Purge => self.replica.raise_floor(self.next_floor.take().unwrap_or_default()),
        }
        self.purge_tombstones(context);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Write(write) => {
                if let Some(entry) = self.write(context, &write) {
                    self.spread(context, entry);
                }
            }
            Request::WriteFor(write, members) => {
                if let Some(entry) = self.write(context, &write) {
                    self.withhold(context, entry, members);
                }
            }
            Request::Retract(key) => self.retract(context, key),
            Request::Expire(key) => {
                if let Some(entry) = self.replica.get(key.as_bytes()).cloned() {
                    self.purge(context, &entry);
                }
            }
            Request::Compare(peer) if !self.is_busy() => {
                // `on_digest` postpones passes while bulk writes arrive, until `declined` reaches
                // the timeout. An explicit comparison must not wait that long.
                if self.relaying.is_receiving {
                    self.declined = self.settings.timeout;
                }
                context.send(Message::Digest(self.digest(false)), &[peer]);
            }
            Request::Compare(_) => {}
            Request::Insist(peer) => context.send(Message::Compare, &[peer]),
            Request::Synchronized => self.synchronize(),
            Request::Mark(mark) => self.set_mark(mark),
            Request::Abandon => self.pass = None,
            Request::Progress => self.prolong_pass(),
            Request::Window(queries) => self.set_window(queries),
            Request::Switch(peer) => self.switch_source(context, peer, false),
            Request::SwitchToComplete(peer) => self.switch_source(context, peer, true),
            Request::Overflow => self.on_overflow(),
            Request::Route(route) => self.relaying.route = route,
        }
        self.purge_tombstones(context);
    }
}
