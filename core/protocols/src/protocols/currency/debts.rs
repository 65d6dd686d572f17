//! Tracks the writes that a replica knows to be missing.
//!
//! A *debt* is a count of writes that another node, the *witness*, has reached, and this replica has
//! not. Digests, passes and the polls of busy writers reveal debts. Most debts are writes in flight, so
//! a replica is *behind* only once a debt has outlasted its *grace*.
//!
//! ```text
//! on a digest or a pass of q that shows a higher count
//!   note a debt to q, with the full grace
//! on a poll of a writer q
//!   drop the debts to q that q's own writes can explain     ▷ The writer itself may be slow
//!   if a due write is missing then
//!     note a debt to q, with a short grace, or with none if the replica was skipped
//! a debt ends when
//!   the replica reaches the count, or
//!   a later comparison with the witness has finished, or
//!   the witness has gone, and a later comparison with a complete replica has finished, or
//!   the witness has gone, and no complete replica is found
//! ```
//!
//! The last two rules are needed because the witness may have had the only copy of a write. If the witness
//! is merely cut off, the [outage](super::outage) keeps the replica stale.

use alloc::vec::Vec;

use rumormill_contract::{Neighborhood, Peer};
use serde::{Deserialize, Serialize};

use crate::protocols::currency::{Counter, Currency, Cx, Notice, Observation, Timer, Watermark};

/// With this many debts, further digests and passes add none. The oldest debts are the ones that count.
const CAPACITY: usize = 256;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Debts<P: Peer> {
    /// The debts, oldest first.
    all: Vec<Debt<P>>,
    /// The number of further rounds for which the replica counts as skipped.
    skipped: u16,
    /// The number of rounds for which the replica has been behind without finding a complete one.
    searched: u16,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Debt<P: Peer> {
    witness: P,
    counter: Counter,
    /// The count that is missing.
    due: u64,
    /// The count at which the debt ends. For a poll, this includes the writes that were not due yet, so
    /// that the mark does not flicker between two polls.
    target: u64,
    /// The number of further rounds before the debt makes the replica behind.
    grace: u16,
    /// Whether the comparison in progress ends the debt when it finishes.
    is_compared: bool,
}

impl<P: Peer> Debt<P> {
    fn new(witness: P, counter: Counter, due: u64, grace: u16) -> Self {
        Self { witness, counter, due, target: due, grace, is_compared: false }
    }

    fn is_polled(&self) -> bool {
        matches!(self.counter, Counter::Writer(_))
    }

    /// Whether this debt makes another one redundant.
    fn includes(&self, other: &Self) -> bool {
        let is_higher = self.due >= other.due && self.target >= other.target;
        self.counter == other.counter && self.grace <= other.grace && is_higher
    }
}

impl<P: Peer> Default for Debts<P> {
    fn default() -> Self {
        Self { all: Vec::new(), skipped: 0, searched: 0 }
    }
}

impl<P: Peer> Debts<P> {
    pub(super) fn is_behind(&self) -> bool {
        self.all.iter().any(|debt| debt.grace == 0)
    }

    /// Ends the debts whose counts the replica has reached.
    pub(super) fn settle(&mut self, replica: &Observation) {
        self.all.retain(|debt| replica.count(debt.counter) < debt.target);
    }

    pub(super) fn on_began(&mut self, source: P, is_complete: bool, members: &Neighborhood<P>) {
        for debt in &mut self.all {
            let is_orphaned = !members.contains(&debt.witness);
            debt.is_compared = debt.witness == source || is_orphaned && is_complete;
        }
    }

    pub(super) fn on_finished(&mut self) {
        self.all.retain(|debt| !debt.is_compared);
    }

    pub(super) fn on_complete_replica(&mut self) {
        self.searched = 0;
    }

    /// Ends the debts whose witnesses have gone.
    pub(super) fn forgive_orphans(&mut self, members: &Neighborhood<P>) {
        self.all.retain(|debt| members.contains(&debt.witness));
    }

    /// Counts a round without a complete replica. If a witness has gone, also asks the next member for its
    /// digest, since random digests could miss the only complete replica.
    fn search(&mut self, context: &mut Cx<'_, P>) {
        let members = context.neighborhood();
        let has_orphan = self.all.iter().any(|debt| !members.contains(&debt.witness));
        let next = members.peers().iter().cycle().nth(self.searched.into()).copied();
        if let Some(member) = next.filter(|_| has_orphan) {
            context.notify(Notice::Digest(member));
        }
        self.searched += 1;
    }

    fn is_idle(&self) -> bool {
        self.all.is_empty() && self.skipped == 0
    }

    /// Drops each debt that a later one includes.
    fn merge(&mut self) {
        let mut merged = Vec::<Debt<P>>::new();
        for debt in self.all.drain(..) {
            merged.retain(|earlier| !debt.includes(earlier));
            merged.push(debt);
        }
        self.all = merged;
    }
}

impl<P: Peer> Currency<P> {
    /// Whether the replica has lacked a write for longer than the grace.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.debts.is_behind()
    }

    /// Whether the replica is behind, and not merely because it is making its first copy.
    #[must_use]
    pub fn is_lagging(&self) -> bool {
        let mut overdue = self.debts.all.iter().filter(|debt| debt.grace == 0);
        overdue.any(|debt| self.is_synchronized || debt.is_polled())
    }

    /// Whether the replica lacks a write that its writer has declared due, even if the grace is not over.
    #[must_use]
    pub fn lacks_due_write(&self) -> bool {
        self.debts.all.iter().any(Debt::is_polled)
    }

    /// Whether a writer or a relay has recently skipped the replica.
    fn was_skipped(&self) -> bool {
        self.debts.skipped > 0
    }

    /// The counters that the next [`Observation`] must include.
    pub fn counters(&self) -> impl Iterator<Item = Counter> {
        self.debts.all.iter().map(|debt| debt.counter).chain([Counter::All])
    }

    /// Whether these counts would end a debt that marks the replica, or that a writer has declared due.
    pub fn would_settle(&self, count: impl Fn(Counter) -> u64) -> bool {
        let mut debts = self.debts.all.iter().filter(|debt| debt.grace == 0 || debt.is_polled());
        debts.any(|debt| count(debt.counter) >= debt.target)
    }

    /// Notes that `witness` has reached a count.
    pub(super) fn note_debt(
        &mut self,
        context: &mut Cx<'_, P>,
        witness: P,
        counter: Counter,
        due: u64,
    ) {
        let debt = Debt::new(witness, counter, due, self.settings.grace);
        let is_known = self.debts.all.iter().any(|it| it.witness == witness && it.includes(&debt));
        if self.replica.count(counter) < due && !is_known && self.debts.all.len() < CAPACITY {
            self.start_rounds(context);
            self.debts.all.push(debt);
        }
    }

    /// Handles the poll of a busy writer, or of a relay that has skipped a batch of writes.
    pub(super) fn note_due_writes(
        &mut self,
        context: &mut Cx<'_, P>,
        from: P,
        Watermark { writer, due, written }: Watermark,
    ) {
        let counter = Counter::Writer(writer);
        let is_met = self.replica.count(counter) >= due;
        let is_marked = self.debts.all.iter().any(|it| it.counter == counter && it.grace == 0);
        let has_capacity = self.debts.all.len() < CAPACITY;
        let is_superseded = |debt: &Debt<P>| match debt.counter {
            Counter::All => true,
            Counter::Run { writer: of_run, .. } => of_run == writer,
            // A relay polls for many writers in turn, and that must not interrupt the mark.
            Counter::Writer(other) if other != writer => debt.grace > 0 || !has_capacity,
            // Polls can overtake each other, and an older poll proves nothing.
            Counter::Writer(_) => is_met && debt.due <= due,
        };
        self.debts.all.retain(|debt| debt.witness != from || !is_superseded(debt));
        let debt = if is_marked || self.was_skipped() {
            Debt { target: written.max(due), ..Debt::new(from, counter, due, 0) }
        } else {
            Debt::new(from, counter, due, self.settings.grace_after_poll)
        };
        if !is_met && !self.debts.all.iter().any(|it| it.includes(&debt)) {
            self.start_rounds(context);
            self.debts.all.retain(|it| !debt.includes(it));
            self.debts.all.push(debt);
        }
    }

    /// A skipped write will not arrive by itself, so the due writes get no grace.
    pub(super) fn on_skipped(&mut self, context: &mut Cx<'_, P>) {
        self.start_rounds(context);
        self.debts.skipped = self.settings.grace;
        self.debts.all.iter_mut().filter(|debt| debt.is_polled()).for_each(|debt| debt.grace = 0);
    }

    /// Call this before a debt is added. The timer already runs if there are other debts.
    fn start_rounds(&mut self, context: &mut Cx<'_, P>) {
        if self.debts.is_idle() {
            self.debts.searched = 0;
            context.set_timer(self.settings.round, Timer::Debts);
        }
    }

    /// Ends a round.
    pub(super) fn age_debts(&mut self, context: &mut Cx<'_, P>) {
        let debts = &mut self.debts;
        if !self.is_synchronized || !debts.is_behind() {
            debts.searched = 0;
        } else if debts.searched >= self.settings.search {
            debts.forgive_orphans(context.neighborhood());
        } else if self.comparison.is_none() {
            debts.search(context);
        }
        debts.all.iter_mut().for_each(|debt| debt.grace = debt.grace.saturating_sub(1));
        debts.skipped = debts.skipped.saturating_sub(1);
        debts.merge();
        if !debts.is_idle() {
            context.set_timer(self.settings.round, Timer::Debts);
        }
    }
}
