//! An anti-entropy *pass*, in which one replica pulls its differences from another by range-based
//! set reconciliation: lines 15 to 21 of [`map`](super).
//!
//! The pulling node keeps a stack of ranges that may differ. If a range has many items, the node
//! splits it and sends the fingerprints of the subranges. Otherwise it fetches the range.
//!
//! One query is in flight at a time, unless the driver widens the *window* to fill a long link. An
//! empty replica has no keys at which to split a range among several queries, so it asks the peer for
//! such keys.
//!
//! A pass has two phases. It first collects the *dots* (write ids) that the peer has *seen*, as
//! intervals. It *stages* these: sets them aside without applying them. It then fetches the entries
//! that differ. Only at the end does it mark the staged dots as seen, because a seen dot without
//! its entry means that the entry was deleted.

use alloc::vec::Vec;
use core::iter;

use rumormill_contract::{Context, Peer};
use serde::{Deserialize, Serialize};

use crate::protocols::map::entry::{Dot, Entry};
use crate::protocols::map::message::{
    Answer, MAX_BRANCHING, MAX_PROBES, Message, Probe, Query, Reply, Table,
};
use crate::protocols::map::pipeline::Pipeline;
use crate::protocols::map::seen::Interval;
use crate::protocols::map::tree::{Item, Range, Tree};
use crate::protocols::map::{Comparison, Map, Notice};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Pass<P: Peer> {
    /// The node to pull from. If that node restarts, the pass must not continue: the new process
    /// may have lost entries whose dots are already staged here.
    pub(super) peer: P,
    is_peer_synchronized: bool,
    pipeline: Pipeline,
    /// The periods since the latest answer.
    waited: u8,
    /// The peer's seen dots, which this replica adopts only if the pass completes. Adopting a dot
    /// before its entry arrives would make the entry count as deleted.
    staged: Vec<Interval>,
    /// Whether every fetched entry has fitted into the replica's capacity so far.
    is_complete: bool,
    /// Whether the peer needs to pull in turn, for example to drop a deleted entry.
    is_peer_stale: bool,
}

impl<P: Peer> Map<P> {
    /// Starts a pass (line 15).
    pub(super) fn pull(
        &mut self,
        context: &mut Context<'_, P, Self>,
        peer: P,
        is_peer_synchronized: bool,
    ) {
        let pass = Pass {
            peer,
            is_peer_synchronized,
            pipeline: Pipeline::new(Table::Seen),
            waited: 0,
            staged: Vec::new(),
            is_complete: true,
            is_peer_stale: false,
        };
        self.ask(context, pass);
    }

    /// Sends the next queries. All of the peer's dots are staged before any entries are compared. In
    /// the opposite order, the peer could accept a write in between, and this node would get its
    /// dot without its entry.
    fn ask(&mut self, context: &mut Context<'_, P, Self>, mut pass: Pass<P>) {
        if pass.pipeline.is_done() {
            if pass.pipeline.table == Table::Entries {
                return self.finish(context, pass);
            }
            pass.pipeline = Pipeline::new(Table::Entries);
        }
        while let Some(share) = pass.pipeline.share() {
            let probes = self.next_probes(&mut pass.pipeline, share);
            self.send_query(context, &mut pass, probes);
        }
        pass.waited = 0;
        self.pass = Some(pass);
    }

    fn send_query(
        &mut self,
        context: &mut Context<'_, P, Self>,
        pass: &mut Pass<P>,
        probes: Vec<(Range, Probe)>,
    ) {
        pass.pipeline.asked.push_back(probes.iter().map(|(range, _)| range.clone()).collect());
        self.queries += 1;
        let query = Query { number: self.queries, table: pass.pipeline.table, probes };
        context.send(Message::Query(query), &[pass.peer]);
    }

    /// Takes up to `share` ranges from the stack, as far as their probes fit into a query.
    fn next_probes(&self, pipeline: &mut Pipeline, share: usize) -> Vec<(Range, Probe)> {
        let mut probes = Vec::new();
        let mut size = 0;
        for range in iter::from_fn(|| pipeline.todo.pop()).take(share) {
            let new = match pipeline.table {
                Table::Seen => self.probes(&self.replica.seen().intervals, range, |_| None),
                Table::Entries => self.probes(&self.replica.entries, range, |it| Some(it.dot())),
            };
            size += new.iter().map(|(range, probe)| probe.size(range)).sum::<usize>();
            probes.extend(new);
            if probes.len() + MAX_BRANCHING > MAX_PROBES || size >= self.settings.batch as usize {
                break;
            }
        }
        probes
    }

    fn probes<T: Item>(
        &self,
        tree: &Tree<T>,
        range: Range,
        dot: fn(&T) -> Option<Dot>,
    ) -> Vec<(Range, Probe)> {
        let branching = usize::from(self.settings.branching).clamp(2, MAX_BRANCHING);
        if tree.count(&range) <= branching {
            let held = tree.range(&range).filter_map(dot).collect();
            return Vec::from([(range, Probe::Fetch(held))]);
        }
        let probe = |subrange| {
            let fingerprint = tree.fingerprint_of(&subrange);
            (subrange, Probe::Compare(fingerprint))
        };
        tree.split(&range, branching).into_iter().map(probe).collect()
    }

    /// Answers a query (line 18). Once the answer has reached its size limit, each further fetch
    /// gets the reply `Differs`, which makes the asker request that range again.
    pub(super) fn answer(&self, query: Query) -> Answer {
        let entries = &self.replica.entries;
        let intervals = &self.replica.seen().intervals;
        let mut capacity = u64::from(self.settings.batch).max(1);
        // The keys for many splits would not fit into an answer.
        let is_single = query.probes.len() == 1;
        let reply = |(range, probe): (Range, Probe)| match (probe, query.table) {
            (Probe::Compare(theirs), Table::Seen) => compare(intervals, &range, theirs),
            (Probe::Compare(theirs), Table::Entries) => compare(entries, &range, theirs),
            (Probe::Split, Table::Entries) if is_single => split(entries, &range),
            (Probe::Split, _) => Reply::Differs,
            (Probe::Fetch(_), _) if capacity == 0 => Reply::Differs,
            (Probe::Fetch(_), Table::Seen) => {
                let size = |_: &Interval| Interval::LENGTH as u64;
                let (intervals, rest) = take(intervals.range(&range), size, &mut capacity);
                Reply::Intervals { intervals, rest }
            }
            (Probe::Fetch(mut dots), Table::Entries) => {
                let is_new =
                    |entry: &&Entry| dots.extract_if(.., |dot| *dot == entry.dot()).count() == 0;
                let new = entries.range(&range).filter(is_new);
                let (entries, rest) = take(new, Entry::size, &mut capacity);
                let (dead, unknown) =
                    dots.iter().partition(|dot| self.replica.seen().contains(**dot));
                Reply::Entries { entries, dead, unknown, rest }
            }
        };
        let replies = query.probes.into_iter().map(reply).collect();
        Answer { number: query.number, floor: self.replica.floor(), replies }
    }

    /// Applies an answer, and sends the next query (lines 16 to 19).
    pub(super) fn on_answer(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        answer: Answer,
    ) {
        self.replica.raise_floor(answer.floor);
        let is_cut_short = answer.is_cut_short();
        let Some((mut pass, asked)) = self.take_awaiting(from, &answer) else {
            return self.on_late_answer(context, answer);
        };
        let mut differing = Vec::new();
        let mut lacking = Vec::new();
        for (range, reply) in asked.into_iter().zip(answer.replies) {
            let rest = match reply {
                Reply::Equal => None,
                Reply::Differs => Some(range.start),
                Reply::Bounds(bounds) => {
                    differing.extend(range.divide(bounds));
                    continue;
                }
                Reply::Intervals { intervals, rest } => {
                    let capacity =
                        (self.settings.intervals as usize).saturating_sub(pass.staged.len());
                    let new = intervals.into_iter().filter(|it| !self.replica.seen().covers(it));
                    pass.staged.extend(new.take(capacity));
                    rest
                }
                Reply::Entries { entries, dead, unknown, rest } => {
                    let end = rest.clone().or(range.end.clone());
                    let covered = Range { start: range.start, end };
                    pass.is_complete &= self.reconcile(context, &covered, &entries, &dead);
                    pass.is_peer_stale |= entries.iter().any(|entry| self.is_deleted(entry));
                    lacking.extend(self.held(&covered, &unknown));
                    rest
                }
            };
            differing.extend(rest.map(|start| Range { start, end: range.end }));
        }
        // A peer normally pulls when this node has seen more dots than the peer. But after an
        // interrupted pass, this node can hold entries whose dots it has not marked as seen. If the
        // peer lacks such an entry, the dot counts do not reveal it. So ask the peer explicitly to
        // pull.
        pass.is_peer_stale |= lacking.iter().any(|it| !self.replica.seen().contains(it.dot()));
        // Send at most one batch. The peer fetches the rest in its own pass.
        let (entries, _) = take(lacking.iter(), Entry::size, &mut self.settings.batch.into());
        if !entries.is_empty() {
            context.send(Message::Writes { entries, relay: Vec::new() }, &[from]);
        }
        // Each split follows a full answer, so the splitting ends.
        if is_cut_short
            && pass.pipeline.lacks_ranges()
            && let [rest] = &differing[..]
        {
            self.send_query(context, &mut pass, Vec::from([(rest.clone(), Probe::Split)]));
        } else {
            pass.pipeline.todo.extend(differing.into_iter().rev());
        }
        self.ask(context, pass);
    }

    /// Takes the pass if it awaits this answer. Also returns the ranges that the answer is about.
    fn take_awaiting(&mut self, from: P, answer: &Answer) -> Option<(Pass<P>, Vec<Range>)> {
        let pass = self.pass.as_mut().filter(|pass| pass.peer == from)?;
        let age = self.queries.checked_sub(answer.number)?;
        let asked = pass.pipeline.take_asked(age, answer.replies.len())?;
        Some((self.pass.take()?, asked))
    }

    /// Merges the entries of an answer that is no longer awaited. Passes thus make progress even on
    /// a link that is too slow for the timeout.
    fn on_late_answer(&mut self, context: &mut Context<'_, P, Self>, answer: Answer) {
        for reply in answer.replies {
            if let Reply::Entries { entries, .. } = reply {
                self.reconcile(context, &Range::default(), &entries, &[]);
            }
        }
    }

    /// Merges fetched entries, and drops those that the peer has deleted or replaced (line 19).
    /// Returns whether all entries fitted. If a replacement does not fit, the old entry is kept, so
    /// that the key does not appear deleted.
    fn reconcile(
        &mut self,
        context: &mut Context<'_, P, Self>,
        range: &Range,
        entries: &[Entry],
        dead: &[Dot],
    ) -> bool {
        let mut dead = self.held(range, dead);
        let mut is_complete = true;
        for entry in entries {
            let is_replacement = dead.extract_if(.., |it| it.key() == entry.key()).count() > 0;
            if !self.admit(entry) {
                is_complete = false;
                continue;
            } else if is_replacement {
                self.discard(context, entry.key());
            }
            self.merge(context, entry);
        }
        dead.iter().for_each(|deleted| self.discard(context, deleted.key()));
        is_complete
    }

    /// The entries in a range that have these dots.
    fn held(&self, range: &Range, dots: &[Dot]) -> Vec<Entry> {
        let held = self.replica.entries.range(range).filter(|held| dots.contains(&held.dot()));
        held.take(dots.len()).cloned().collect()
    }

    fn is_deleted(&self, entry: &Entry) -> bool {
        self.replica.seen().contains(entry.dot()) && self.replica.get(entry.key()).is_none()
    }

    /// Ends a pass: adopts the staged dots if every entry fitted, and asks a stale peer to pull
    /// (lines 20 and 21).
    fn finish(&mut self, context: &mut Context<'_, P, Self>, pass: Pass<P>) {
        let result = if pass.is_complete {
            pass.staged.into_iter().for_each(|interval| self.replica.see(interval));
            self.mark_caught_up(pass.is_peer_synchronized);
            Comparison::Repaired
        } else {
            self.backoff = self.settings.timeout.into();
            Comparison::Incomplete
        };
        if pass.is_peer_stale {
            context.send(Message::Digest(self.summons()), &[pass.peer]);
        }
        context.notify(Notice::Compared { with: pass.peer, result });
    }

    /// Whether a pass with a complete replica is in progress.
    pub fn has_complete_source(&self) -> bool {
        self.pass.as_ref().is_some_and(|pass| pass.is_peer_synchronized)
    }

    /// The intervals of dots that the peer of the pass had seen, and that this replica has not seen yet.
    /// `None` if no pass has staged all of them.
    pub fn unseen(&self) -> Option<impl Iterator<Item = &Interval>> {
        let pass = self.pass.as_ref().filter(|pass| pass.pipeline.table == Table::Entries)?;
        Some(pass.staged.iter().filter(|it| !self.replica.seen().covers(it)))
    }

    /// The most queries that the pass with this peer keeps in flight, if there is such a pass.
    pub fn window(&self, peer: P) -> Option<u8> {
        self.pass.as_ref().filter(|pass| pass.peer == peer).map(|pass| pass.pipeline.window)
    }

    pub(super) fn set_window(&mut self, queries: u8) {
        self.pass.iter_mut().for_each(|pass| pass.pipeline.window = queries.max(1));
    }

    /// Restarts the timeout of the pass.
    pub(super) fn prolong_pass(&mut self) {
        self.pass.iter_mut().for_each(|pass| pass.waited = 0);
    }

    /// Replaces any pass in progress by a new one. The staged dots are dropped, since `peer` may lack
    /// their entries.
    pub(super) fn switch_source(
        &mut self,
        context: &mut Context<'_, P, Self>,
        peer: P,
        is_peer_synchronized: bool,
    ) {
        if let Some(former) = self.pass.take() {
            context.notify(Notice::Compared { with: former.peer, result: Comparison::Incomplete });
        }
        if !self.is_busy() {
            self.pull(context, peer, is_peer_synchronized);
        }
    }

    /// Counts a period, and ends a pass that has timed out.
    pub(super) fn time_pass(&mut self, context: &mut Context<'_, P, Self>) {
        if let Some(pass) = self.pass.take_if(|pass| pass.waited >= self.settings.timeout) {
            context.notify(Notice::Compared { with: pass.peer, result: Comparison::Incomplete });
        }
        self.pass.iter_mut().for_each(|pass| pass.waited += 1);
    }
}

fn compare<T: Item>(tree: &Tree<T>, range: &Range, theirs: u128) -> Reply {
    if tree.fingerprint_of(range) == theirs { Reply::Equal } else { Reply::Differs }
}

fn split<T: Item>(tree: &Tree<T>, range: &Range) -> Reply {
    let parts = tree.split(range, tree.count(range).min(MAX_BRANCHING));
    Reply::Bounds(parts.into_iter().skip(1).map(|part| part.start).collect())
}

/// Takes items until `capacity` is used up. Also returns the key of the first item left over.
fn take<'a, T: Item + Clone + 'a>(
    mut items: impl Iterator<Item = &'a T>,
    size: fn(&T) -> u64,
    capacity: &mut u64,
) -> (Vec<T>, Option<Vec<u8>>) {
    let mut taken = Vec::new();
    while *capacity > 0
        && let Some(item) = items.next()
    {
        *capacity = capacity.saturating_sub(size(item));
        taken.push(item);
    }
    let rest = if *capacity == 0 { items.next() } else { None };
    // Clone after the loop. Cloning an entry atomically increments a reference count. Inside the
    // loop, that would keep the CPU from loading several items from memory at once.
    (taken.into_iter().cloned().collect(), rest.map(|item| item.key().to_vec()))
}
