//! Counts the members of the cluster, and decides whether some of them are a majority.
//!
//! Three verdicts use these counts, and they differ on purpose:
//!
//! | verdict | a majority of | why |
//! |---|---|---|
//! | [confirmations](Counts::has_live_majority) | the known or the expected members, whichever are more | The expected size is a promise to the sender. |
//! | [freshness](LifecycleView::is_majority_of_the_rest) | the same, without the members that have left | A cluster that has scaled down has current answers. |
//! | [outages](Counts::is_answered) | the known members, of which suspects count as missing | Suspicions are the first sign of a partition. |

use super::LifecycleView;
use crate::cluster::{Member, MemberState};

#[derive(Clone, Copy)]
pub(crate) struct Counts {
    /// The number of members that are not even suspected.
    alive: u32,
    /// The number of members that are alive or suspected.
    pub(super) live: u32,
    /// The number of live and failed members. A failed member does not count once a newer process
    /// with its name has replaced it.
    pub(super) known: u32,
    /// The number of *absent* members, which the node remembers although they are not on its list.
    pub(super) absent: u32,
    /// The number of [fading](super::fading) members, which count only against a majority.
    pub(super) fading: u32,
    /// The size that the cluster should have. Unless it is configured, it is `known` plus `absent`.
    pub(super) expected: u32,
}

impl Counts {
    /// The number of members to which a majority refers.
    pub(super) fn size(self) -> u32 {
        (self.known + self.fading).max(self.expected)
    }

    /// The smallest number of members that are a majority.
    pub(crate) fn majority(self) -> u32 {
        self.size() / 2 + 1
    }

    pub(super) fn has_live_majority(self) -> bool {
        self.live >= self.majority()
    }

    /// Whether most known members are not even suspected.
    pub(super) fn is_answered(self) -> bool {
        2 * self.alive > self.known
    }
}

impl LifecycleView<'_> {
    pub(crate) fn count(self, members: &[Member]) -> Counts {
        let fading = self.fading(members);
        let mut counts = Counts { alive: 0, live: 0, known: 0, absent: 0, fading, expected: 0 };
        for member in self.counted(members) {
            counts.alive += u32::from(member.state == MemberState::Alive);
            counts.live += u32::from(member.is_live());
            counts.known += 1;
        }
        let mut absentees = self.absentees(members);
        absentees.retain(|it| !it.has_left());
        let absent = absentees.len() as u32;
        // A configured size already covers the absent members that were loaded from storage. A
        // member can also become absent during this run, when another process takes its address.
        // Such a displaced member is still expected in addition to the known members.
        let displaced = absentees.iter().filter(|it| !it.is_stored()).count() as u32;
        let least = if displaced > 0 { counts.known + displaced } else { 0 };
        let expected = self.expected_size().map_or(counts.known + absent, |size| size.max(least));
        Counts { absent, expected, ..counts }
    }

    /// A conservative test of whether the unsuspected members are a majority by all three verdicts.
    /// The test takes constant time, so a healthy node need not scan its member list.
    pub(super) fn has_clear_majority(self) -> bool {
        let Self { view, machine, .. } = self;
        let Some(list) = view.list() else { return false };
        // A member that has just failed is no longer in `list.size()`, and not yet in the cached
        // `summary.failed`. It is still in `summary.live`, so take the larger of the two live
        // counts.
        let failed = view.summary.failed.max(self.connectivity.fading.most());
        let known = list.size().max(view.summary.live.len() as u32) + failed;
        let alive = list.size().saturating_sub(list.suspected());
        let expected = self.expected_size().unwrap_or(0);
        let worst = Counts { alive, live: alive, known, absent: 0, fading: 0, expected };
        worst.has_live_majority() && machine.remembered.is_empty() && !view.is_alone()
    }

    /// Whether the live members are a majority once the members that have left are subtracted from
    /// the expected size. A member that has left cannot be on the other side of a partition.
    pub(super) fn is_majority_of_the_rest(self, members: &[Member]) -> bool {
        let Counts { live, absent, fading, .. } = self.count(members);
        let failed = members.iter().filter(|it| it.state == MemberState::Failed).count() as u32;
        let shortfall = self.connectivity.shortfall.updated(self, members);
        let size = shortfall.remaining_size();
        // A node does not know of departures whose records had expired before it joined. The last
        // remaining node need not know them, provided that its view was once fresh. The caller has
        // checked that the node is ready, so the other members have left and not failed.
        let is_last = live == 1 && self.connectivity.outage.was_fresh && shortfall.forgotten == 0;
        live > failed + absent + fading && (is_last || 2 * live as usize > size)
    }
}
