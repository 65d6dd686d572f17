//! Remembers why a cluster is below its expected size, even after the members' records have expired.
//!
//! A member that is missing from the expected size has either left, or is *unaccounted for*: this
//! node has never seen it, or its record has expired after a failure. Only an unaccounted member can
//! be on the other side of a partition. [Partial seeds](Scheduler::PartialSeeds) let a minority forget
//! the majority, so a failed member then remains unaccounted for when it is listed as having left.
//!
//! The node counts the unaccounted members, and takes the rest of the shortfall for departures. A
//! join reduces the shortfall, and so cancels one departure. Rolling updates therefore accumulate no
//! departures, whether the new member joins before or after the old member leaves.

use alloc::collections::BTreeSet;
use core::net::SocketAddr;

use super::LifecycleView;
use super::counts::Counts;
use crate::cluster::{Member, MemberState, Scheduler, Uncertainty};

/// The shortfall as of one member list. Members are given by address, so that a restart changes
/// nothing.
#[derive(Default)]
pub(super) struct Shortfall {
    listed: BTreeSet<SocketAddr>,
    /// The live and the failed members.
    counted: BTreeSet<SocketAddr>,
    failed: BTreeSet<SocketAddr>,
    /// How many of the unaccounted members were forgotten under partial seeds.
    pub(super) forgotten: u32,
    /// The number of unaccounted members. `None` before the first update.
    unaccounted: Option<u32>,
}

impl Shortfall {
    /// Returns the shortfall as of `members`, a later list.
    pub(super) fn updated(&self, lifecycle: LifecycleView<'_>, members: &[Member]) -> Self {
        let listed = BTreeSet::from_iter(members.iter().map(Member::address));
        let counted = BTreeSet::from_iter(lifecycle.counted(members).map(Member::address));
        let left = members.iter().filter(|it| it.state == MemberState::Left);
        let total = lifecycle.expected_size().unwrap_or(0).saturating_sub(counted.len() as u32);
        let expired = self.counted.difference(&listed).count() as u32;
        let failed = members.iter().filter(|it| it.state == MemberState::Failed);
        let failed = BTreeSet::from_iter(failed.map(Member::address));
        let is_partial = lifecycle.view.config.scheduler == Some(Scheduler::PartialSeeds);
        let just_forgotten =
            left.clone().filter(|it| is_partial && self.failed.contains(&it.address())).count()
                as u32;
        let forgotten = total.min(self.forgotten + just_forgotten);
        let unaccounted =
            self.unaccounted.map_or(total, |it| total.min(it + expired + just_forgotten));
        // A member that had left before this node first listed it is now accounted for.
        let explained = left.filter(|it| !self.listed.contains(&it.address())).count() as u32;
        Self {
            listed,
            counted,
            failed,
            forgotten,
            unaccounted: Some(unaccounted.saturating_sub(explained)),
        }
    }

    /// The size of the cluster without the members that have left.
    pub(super) fn remaining_size(&self) -> usize {
        self.counted.len() + self.unaccounted.unwrap_or(0) as usize
    }
}

impl LifecycleView<'_> {
    /// Reports the absent members, or else the expected members that are unaccounted for.
    pub(crate) fn missing_members(self) -> Option<Uncertainty> {
        self.view.list()?;
        let members = self.view.members();
        let Counts { known, absent, expected, .. } = self.count(&members);
        if absent > 0 && known + absent >= expected {
            return Some(Uncertainty::below_expected_size(known, known + absent, absent));
        }
        let unaccounted = self.connectivity.shortfall.updated(self, &members).unaccounted;
        let is_short = absent > 0 || unaccounted.is_some_and(|it| it > 0);
        is_short.then_some(Uncertainty::below_expected_size(known, expected, 0))
    }
}
