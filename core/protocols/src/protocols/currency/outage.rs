//! Catches a replica up after an *outage*: a partition or a pause that the node has noticed.
//!
//! The node's *side* is the set of members from which it can learn nothing, because they have shared
//! the outage. All other members are *sources*.
//!
//! ```text
//! while the outage lasts
//!   side ← side ∩ the members that answer
//!   when a comparison with q finishes: side ← side ∪ {q}
//! once the outage is over
//!   compare with a random source, again and again
//!   when a comparison with a source q finishes that began after the outage
//!     the replica has caught up if q is complete, or if q is the last source or the third
//! a comparison with any member suffices if
//!   there is no source, and the node waits for no lost member, or
//!   the sources do not answer for `reviews` probe intervals
//! ```
//!
//! An incomplete source must suffice in the end, since both sides of a partition may be recovering.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use rumormill_contract::{Neighborhood, Peer};
use serde::{Deserialize, Serialize};

use crate::protocols::currency::{Comparison, Currency, Cx, Notice, Status, Timer};

/// The number of incomplete sources that together stand in for a complete one.
const INCOMPLETE_SOURCES: usize = 3;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Outage<P: Peer> {
    is_certain: bool,
    side: BTreeSet<P>,
    /// `None` while the outage lasts.
    recovery: Option<Recovery<P>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Recovery<P: Peer> {
    /// Whether the node still waits for members that it has lost.
    awaits_members: bool,
    /// The number of probe intervals that have ended without a comparison in progress.
    reviews: u8,
    /// The incomplete sources with which the replica has caught up.
    incomplete: BTreeSet<P>,
}

impl<P: Peer> Currency<P> {
    /// Whether the node has noticed an outage, and has not caught up since.
    #[must_use]
    pub fn has_outage(&self) -> bool {
        self.outage.is_some()
    }

    /// Whether the latest report of an outage was that it still lasts.
    #[must_use]
    pub fn is_cut_off(&self) -> bool {
        self.outage.as_ref().is_some_and(|it| it.recovery.is_none())
    }

    /// The [status](Self::status) that the latest outage alone would give.
    #[must_use]
    pub fn status_after_outage(&self, members: &Neighborhood<P>) -> Status {
        let Some(outage) = &self.outage else { return Status::Current };
        if self.replicas(members).next().is_none() {
            Status::Current
        } else if !outage.is_certain {
            Status::Recovering
        } else if self.other_side(outage, members).next().is_some() {
            Status::Outdated
        } else if outage.recovery.is_none() {
            Status::CutOff
        } else {
            Status::Recovering
        }
    }

    /// Whether the replica may lack what `peer` has got during an outage. The node may not list that
    /// peer as live yet, so the status need not show this.
    pub fn was_cut_off_from(&self, peer: P) -> bool {
        self.outage.as_ref().is_some_and(|it| !it.side.contains(&peer))
    }

    pub(super) fn on_cut_off(
        &mut self,
        context: &mut Cx<'_, P>,
        mut is_certain: bool,
        mut side: BTreeSet<P>,
    ) {
        if let Some(earlier) = &self.outage {
            is_certain |= earlier.is_certain;
            side.retain(|member| earlier.side.contains(member));
        }
        self.outage = Some(Outage { is_certain, side, recovery: None });
        self.outdate_comparison();
        self.seek_other_side(context);
    }

    pub(super) fn on_reconnected(&mut self, context: &mut Cx<'_, P>, awaits_members: bool) {
        if self.is_cut_off() {
            self.outdate_comparison();
        }
        let Some(outage) = &mut self.outage else { return };
        let recovery = outage.recovery.get_or_insert(Recovery {
            awaits_members,
            reviews: 0,
            incomplete: BTreeSet::new(),
        });
        recovery.awaits_members = awaits_members;
        if self.comparison.is_none() && recovery.reviews <= self.settings.reviews {
            recovery.reviews += 1;
        }
        self.seek_other_side(context);
    }

    fn outdate_comparison(&mut self) {
        self.comparison.iter_mut().for_each(|it| it.is_outdated = true);
    }

    /// Asks a source for a comparison, if the replica is free for one.
    pub(super) fn seek_other_side(&mut self, context: &mut Cx<'_, P>) {
        let Some(outage) = &self.outage else { return };
        if self.replicas(context.neighborhood()).next().is_none() {
            self.outage.take_if(|it| it.recovery.is_some());
            return;
        }
        context.set_timer(self.settings.retry, Timer::Recovery);
        // While a suspected outage lasts, the members outside the side are those that do not answer.
        let is_useful = outage.recovery.is_some() || outage.is_certain;
        if is_useful && self.is_synchronized && !self.replica.is_full && self.comparison.is_none() {
            let sources = self.sources(outage, context.neighborhood());
            for source in context.choose(&sources, 1) {
                context.notify(Notice::Compare(source));
            }
        }
    }

    /// Handles a finished comparison.
    pub(super) fn recover(&mut self, context: &mut Cx<'_, P>, comparison: Comparison<P>) {
        let members = context.neighborhood();
        let is_from_source = self.is_from_source(comparison, members);
        let Some(outage) = &mut self.outage else { return };
        match &mut outage.recovery {
            None if !comparison.is_outdated && members.contains(&comparison.source) => {
                outage.side.insert(comparison.source);
            }
            Some(recovery) if is_from_source => {
                recovery.incomplete.insert(comparison.source);
                if comparison.is_source_complete || self.has_asked_enough(members) {
                    self.outage = None;
                    context.cancel_timer(Timer::Recovery);
                }
            }
            None | Some(_) => {}
        }
    }

    /// Handles a comparison whose source has seen no write that the replica lacks.
    ///
    /// Such a source is about to fetch the differences itself, perhaps over a slow link. Comparing the
    /// entries would double that work, so the comparison ends here. The source then counts as incomplete,
    /// because an unfinished pass may have given it entries that it does not count as seen. If a complete
    /// source is needed after all, its second comparison goes on.
    pub(super) fn on_covered(&mut self, context: &mut Cx<'_, P>, comparison: Comparison<P>) {
        let is_needed = comparison.is_source_complete && self.has_asked(comparison.source);
        let is_from_source = self.is_from_source(comparison, context.neighborhood());
        if self.is_synchronized && is_from_source && !is_needed {
            self.comparison = None;
            context.notify(Notice::Abandon);
            self.recover(context, Comparison { is_source_complete: false, ..comparison });
        }
    }

    /// Whether a comparison began after the outage, and is with a source.
    fn is_from_source(&self, comparison: Comparison<P>, members: &Neighborhood<P>) -> bool {
        let over = self.outage.as_ref().filter(|it| it.recovery.is_some());
        !comparison.is_outdated
            && over.is_some_and(|it| self.sources(it, members).contains(&comparison.source))
    }

    fn sources(&self, outage: &Outage<P>, members: &Neighborhood<P>) -> Vec<P> {
        let other_side = Vec::from_iter(self.other_side(outage, members));
        let is_futile = outage.recovery.as_ref().is_some_and(|it| {
            other_side.is_empty() && !it.awaits_members || it.reviews > self.settings.reviews
        });
        if is_futile { self.replicas(members).collect() } else { other_side }
    }

    fn other_side(&self, outage: &Outage<P>, members: &Neighborhood<P>) -> impl Iterator<Item = P> {
        self.replicas(members).filter(|it| !outage.side.contains(it))
    }

    /// Whether the replica has caught up with this source, which was incomplete.
    fn has_asked(&self, source: P) -> bool {
        let recovery = self.outage.as_ref().and_then(|it| it.recovery.as_ref());
        recovery.is_some_and(|it| it.incomplete.contains(&source))
    }

    /// Whether the incomplete sources stand in for a complete one.
    fn has_asked_enough(&self, members: &Neighborhood<P>) -> bool {
        let Some(outage @ Outage { recovery: Some(recovery), .. }) = &self.outage else {
            return false;
        };
        recovery.incomplete.len() >= INCOMPLETE_SOURCES
            || recovery.reviews > self.settings.reviews
            || self.other_side(outage, members).all(|it| self.has_asked(it))
    }
}
