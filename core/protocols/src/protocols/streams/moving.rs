//! Moves a node away from a parent that is too slow to relay a stream.
//!
//! Each node chooses its own parent, so the child has to judge the relay. It compares itself with
//! the digests of other members. A *lead* is a digest of a member that is ahead, and that stores the
//! segment which this node needs next.
//!
//! ```text
//! every period, for each stream for which this node has credit
//!   if this node has not reached a lead that is LAG_PERIODS old,
//!   and at this period's pace the greatest lead is over HORIZON periods away then
//!     parent ← the member with the greatest lead
//! ```
//!
//! The second condition tells a slow parent from a saturated tree. There, each hop adds queueing delay,
//! so the leaves are seconds behind. But they keep the pace, and a move would only overload another relay.
//!
//! A descendant is never ahead, so a move forms no cycle. The node's own link may be the slow one,
//! and then no parent helps. Moves therefore back off exponentially until the node has caught up.

use alloc::collections::BTreeMap;
use core::mem;

use rumormill_contract::{Context, Neighborhood, Peer};
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::{FANOUT, LAG_PERIODS};
use crate::protocols::streams::Streams;
use crate::protocols::streams::message::Head;

/// The shortest and the longest pause between two moves, in periods.
const PAUSES: (u8, u8) = (4, 64);

/// The longest delay that counts as queueing, in periods. It is 8 s by default. A parent that supplies a tenth
/// of the stream's rate exceeds it within a second, and a parent that supplies half of the rate within 8 s.
const HORIZON: u64 = 16;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Steadiness<P: Peer> {
    /// Whether this node's own broadcasts [skip](super::skipping) a lagging minority.
    pub(super) skips_lagging: bool,
    /// The streams in which other members are ahead, by origin.
    pursuits: BTreeMap<P, Pursuit<P>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Pursuit<P: Peer> {
    /// The greatest lead of each recent period. The last entry is for the current period. The first is due
    /// at the end of this period, and is lowered to the position that shows a sufficient pace.
    leads: [Option<Lead<P>>; LAG_PERIODS + 1],
    /// The length of the latest pause, in periods.
    pause: u8,
    /// The periods until the pause ends.
    left: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Lead<P: Peer> {
    member: P,
    next: u64,
}

impl<P: Peer> Pursuit<P> {
    fn new() -> Self {
        Self { leads: [None; _], pause: 0, left: 0 }
    }

    /// Ends a period at which the node has the segments before `next`. Returns the member to move
    /// to, if a move is due.
    fn end_period(&mut self, next: u64) -> Option<P> {
        self.leads = self.leads.map(|lead| lead.filter(|it| it.next > next));
        let leader = self.leads.into_iter().flatten().max_by_key(|it| it.next);
        let is_lagging = self.leads[0].take().is_some();
        self.leads.rotate_left(1);
        if let Some((due, leader)) = self.leads[0].as_mut().zip(leader) {
            due.next = due.next.min(next + (leader.next - next).div_ceil(HORIZON));
        }
        self.left = self.left.saturating_sub(1);
        if !is_lagging || self.left > 0 {
            return None;
        }
        self.pause = self.pause.saturating_mul(2).clamp(PAUSES.0, PAUSES.1);
        self.left = self.pause;
        leader.map(|it| it.member)
    }

    fn is_over(&self) -> bool {
        self.left == 0 && self.leads.iter().all(Option::is_none)
    }
}

impl<P: Peer> Streams<P> {
    /// Makes a node with stability leave slow parents. With `skips_lagging`, its own broadcasts do
    /// not wait for a lagging minority. For the suites; not part of the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn steady(self, skips_lagging: bool) -> Self {
        Self { steadiness: Some(Steadiness { skips_lagging, pursuits: BTreeMap::new() }), ..self }
    }

    /// Remembers a member's digest entry if it is a lead.
    pub(super) fn note_lead(
        &mut self,
        view: &Neighborhood<P>,
        slot: usize,
        member: P,
        head: &Head<P>,
    ) {
        let Some(steadiness) = &mut self.steadiness else { return };
        let stream = &self.streams[slot];
        // An origin that sends too fast is ahead of all members. In a large cluster, it would become
        // the parent of more members than its link can serve.
        let may_serve = member != head.origin || view.peers().len() <= FANOUT * FANOUT;
        let is_ahead = (head.oldest..head.next).contains(&stream.next);
        if is_ahead && may_serve && stream.supply.source.is_some_and(|it| it != member) {
            let pursuit = steadiness.pursuits.entry(head.origin).or_insert_with(Pursuit::new);
            let greatest = &mut pursuit.leads[LAG_PERIODS];
            if greatest.is_none_or(|it| it.next < head.next) {
                *greatest = Some(Lead { member, next: head.next });
            }
        }
    }

    pub(super) fn leave_slow_parents(&mut self, context: &mut Context<'_, P, Self>) {
        let Some(mut steadiness) = self.steadiness.take_if(|it| !it.pursuits.is_empty()) else {
            return;
        };
        let mut pursuits = mem::take(&mut steadiness.pursuits);
        for slot in 0..self.streams.len() {
            let origin = self.streams[slot].origin;
            // Without credit, the node itself is the cause of its lag.
            let pursuit = pursuits.remove(&origin).filter(|_| self.credit(slot) > 0);
            let Some(mut pursuit) = pursuit else { continue };
            if let Some(leader) = pursuit.end_period(self.streams[slot].next)
                && self.streams[slot].supply.source != Some(leader)
            {
                self.move_to(context, slot, leader);
            }
            if !pursuit.is_over() {
                steadiness.pursuits.insert(origin, pursuit);
            }
        }
        self.steadiness = Some(steadiness);
    }
}
