//! Decides whether a node's view of the cluster is fresh or may be stale.
//!
//! The basic test is that the node is ready and sees a live majority. However, the member list
//! changes one member at a time, so this test misses the beginning and the end of a network outage.
//! At the beginning, the first unreachable members look like ordinary crashes. At the end, a
//! majority returns before the remaining members. [`Outage`] detects these two periods.

use alloc::vec::Vec;
use core::ops::RangeInclusive;
use core::time::Duration;

use rumormill_contract::SocketPeer;

use super::{LifecycleView, NotReady, Severity};
use crate::cluster::view::NodeView;
use crate::cluster::{Member, Uncertainty};

/// During an outage, the node may declare healthy members failed. Afterwards, it waits this many
/// probe intervals for them to return. That is enough to recall half of the largest cluster.
const RECOVERY_INTERVALS: u32 = 10;

/// Why an answer is *stale*: it may lack members, keys or recent changes. An answer without such a
/// cause is *fresh*.
///
/// A node is fresh only while a majority of the cluster is live. The cluster's size is the number
/// of known members or the expected size, whichever is larger, minus the members that have left or
/// were forgotten. A node remembers departures beyond the retention, so a cluster that has scaled
/// down stays fresh. A node that starts later may not know of them, so lower the expected size when
/// you scale down for good.
///
/// # What a node cannot know
///
/// A fresh answer can still be out of date:
///
/// - A node usually notices its isolation with its first failed probe, and at the latest after 16
///   probe intervals or 5 s, whichever is longer. It notices a pause of its process at the first
///   read.
/// - Nodes that are cut off together notice that by probing a sample of the members. A watch can
///   then get a few deletes of ephemeral entries before it turns stale.
/// - The larger side of a partition stays fresh, although it lacks the writes of the smaller side.
///   When the partition heals, its map is stale only if a failed member returns while the node
///   repairs its member list.
/// - A node of an overlay cannot count a majority. It is stale when no neighbour answers.
///
/// # After an outage
///
/// A node that has reconnected waits up to ten probe intervals for the members that it has lost.
/// Before its map is fresh again, it compares its replica with one of them. If that member is
/// fetching missed writes itself, the node goes on with up to two others. The map then has every
/// write that the whole other side had when the outage ended, on these premises:
///
/// - The node has noticed the outage, its side had at most half of the members, and the cluster is
///   no overlay.
/// - No other fault interferes, and no member starts or stops meanwhile. If none of the lost
///   members answers in time, the node compares its replica with any member.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Stale {
    /// The node has not joined its cluster, or no longer reaches it.
    #[error(transparent)]
    NotReady(NotReady),
    /// The member list may be incomplete, for example on the smaller side of a partition.
    #[error(transparent)]
    Uncertain(Uncertainty),
    /// The node is ready, but its member list may still lack members. That is so for a moment when the
    /// first member joins a founder, and can be so when a partition heals.
    #[error("the node is synchronizing its member list with another member")]
    MembersUnsynchronized,
    /// At least half of the members do not answer, although they have not all failed yet.
    #[error("too few members answer the node, which may be cut off")]
    Unanswered,
    /// The node reaches a majority again, and briefly waits for the other members that it has lost.
    /// The map also waits until it has been compared with one of these members.
    #[error("the node was cut off, and may still lack what the other members know")]
    Recovering,
    /// The replica has not made its first copy of the map yet.
    #[error("the node has not synchronized its map yet")]
    MapUnsynchronized,
    /// The replica lacks keys because it has reached its capacity.
    #[error("the node's replica is full; raise the capacity of its map")]
    MapFull,
    /// The replica has not been compared with the others since a partition or a pause.
    #[error("the node has only just reached the other members again, and may lack their writes")]
    MapOutdated,
    /// The replica has known for some seconds that it lacks writes, for example because its link is slow.
    #[error("the node's replica is lagging, and is fetching the writes that it missed")]
    MapLagging,
    /// The driver's time has [gone back](crate::cluster::Warning::TimeWentBack), and has not caught up.
    #[error("the node's time has gone back, so it detects no failures; use a monotonic clock")]
    TimeWentBack,
}

/// Tracks the early signs of a network outage, and when the latest outage took place.
#[derive(Default)]
pub(crate) struct Outage {
    /// Whether a probe has failed while no member replied to anything. The next reply clears this.
    pub(super) is_unanswered: bool,
    /// Whether most members have not answered the current roll call, the rapid probing that follows
    /// many simultaneous failures.
    pub(crate) is_outnumbered: bool,
    /// The start and end of the latest outage, in system time. Cleared `RECOVERY_INTERVALS` after
    /// the end.
    period: Option<RangeInclusive<Duration>>,
    /// Whether the view has ever been fresh.
    pub(super) was_fresh: bool,
    pub(super) severity: Option<Severity>,
    /// The signs on which `severity` rests. `None` if the members may have changed since.
    pub(super) signs: Option<[bool; 3]>,
}

impl Outage {
    /// Updates the outage period from the current `freshness`. Called once per probe interval.
    pub(super) fn review(&mut self, view: &NodeView, freshness: Result<(), Stale>) {
        let now = view.system_time;
        let interval = view.config.probe_interval();
        self.signs = None;
        self.was_fresh |= freshness.is_ok();
        if let Ok(()) | Err(Stale::Recovering) = freshness {
            self.period.take_if(|it| now.abs_diff(*it.end()) >= interval * RECOVERY_INTERVALS);
        } else if self.was_fresh {
            // The outage may have begun just after the previous review.
            let start = self.period.as_ref().map_or(now.saturating_sub(interval), |it| *it.start());
            self.period = Some(start..=now);
        }
    }

    /// Whether the node is in no outage, and has recovered from any earlier one.
    pub(super) fn is_past(&self) -> bool {
        self.severity.is_none() && self.period.is_none()
    }

    fn has_lost(&self, member: &Member) -> bool {
        !member.is_live() && self.period.as_ref().is_some_and(|it| member.changed >= *it.start())
    }
}

impl LifecycleView<'_> {
    pub(crate) fn freshness(self) -> Result<(), Stale> {
        self.check_contact()?;
        self.check_outage()
    }

    /// Checks that the node has joined, reaches its cluster, and lists a live majority.
    pub(crate) fn check_contact(self) -> Result<(), Stale> {
        if self.view.is_time_frozen {
            return Err(Stale::TimeWentBack);
        }
        self.reported_readiness().map_err(|cause| match cause {
            NotReady::Paused => Stale::Uncertain(Uncertainty::Resumed),
            cause => Stale::NotReady(cause),
        })?;
        if self.view.is_overlay() {
            return Ok(());
        } else if !self.has_joined() {
            return Err(Stale::MembersUnsynchronized);
        } else if self.has_clear_majority() && !self.has_resumed() {
            return Ok(());
        }
        let members = self.view.members();
        let uncertainty = match self.uncertainty(true, &members) {
            Some(Uncertainty::NoMajority { .. }) if self.is_majority_of_the_rest(&members) => {
                self.has_resumed().then_some(Uncertainty::Resumed)
            }
            uncertainty => uncertainty,
        };
        uncertainty.map_or(Ok(()), |cause| Err(Stale::Uncertain(cause)))
    }

    /// Checks that no outage is beginning or ending.
    pub(crate) fn check_outage(self) -> Result<(), Stale> {
        let outage = &self.connectivity.outage;
        if self.view.list().is_none() || self.view.is_alone() {
            return Ok(());
        } else if outage.is_unanswered || outage.is_outnumbered {
            return Err(Stale::Unanswered);
        } else if self.has_clear_majority() && outage.period.is_none() {
            return Ok(());
        }
        let members = self.view.members();
        if !self.count(&members).is_answered() {
            Err(Stale::Unanswered)
        } else if self.counted(&members).any(|it| outage.has_lost(it)) {
            Err(Stale::Recovering)
        } else {
            Ok(())
        }
    }

    /// The failed members for which the node waits while it is [recovering](Stale::Recovering).
    pub(crate) fn lost_members(self) -> Vec<SocketPeer> {
        let outage = &self.connectivity.outage;
        if outage.period.is_none() || self.freshness() != Err(Stale::Recovering) {
            return Vec::new();
        }
        self.counted(&self.view.members())
            .filter(|it| outage.has_lost(it))
            .map(Member::id)
            .collect()
    }
}
