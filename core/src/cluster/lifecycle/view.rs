//! Where a node stands in its life cycle, and how far its member list can be trusted.
//!
//! The member list may be incomplete during a join, a restart, a pause or a partition. A
//! confirmation could then overlook members, so a node that detects such a situation refuses to
//! send confirmed messages.

use super::{Connectivity, Machine};
use crate::cluster::view::NodeView;
use crate::cluster::{Member, Uncertainty};

/// Read-only access to the life cycle.
#[derive(Clone, Copy)]
pub(crate) struct LifecycleView<'a> {
    pub(crate) view: &'a NodeView,
    pub(crate) machine: &'a Machine,
    pub(super) connectivity: &'a Connectivity,
}

pub(crate) struct Counts {
    live: u32,
    /// The number of live and failed members. A failed member does not count once a newer process
    /// with its name has replaced it.
    pub(crate) known: u32,
    /// The size that the cluster should have. Unless it is configured, it is `known` plus the
    /// *absent* members, which the node remembers although they are not on the member list.
    pub(crate) expected: u32,
}

impl LifecycleView<'_> {
    pub(crate) fn has_joined(self) -> bool {
        self.machine.has_joined(self.view.neighborhood())
    }

    pub(crate) fn is_unjoined(self) -> bool {
        self.machine.is_unjoined(self.view.neighborhood())
    }

    pub(crate) fn is_leaving(self) -> bool {
        self.machine.leaving.has_begun()
    }

    /// Whether the node is alone because it has lost the others. That remains true after the failed
    /// members have dropped off the list.
    pub(crate) fn is_isolated(self, members: &[Member]) -> bool {
        let Connectivity { is_isolated, is_unreachable, .. } = *self.connectivity;
        let is_address_taken = self.machine.seeds.is_founder() && is_unreachable;
        self.view.is_alone()
            && (is_isolated || is_address_taken || self.counted(members).any(|it| !it.is_live()))
    }

    /// Whether the node is alone although it has seeds, and has lost no member to a failure. This
    /// is the case after all other members have left.
    pub(super) fn is_last(self) -> bool {
        !self.machine.seeds.is_founder()
            && self.view.is_alone()
            && !self.is_isolated(&self.view.members())
    }

    /// The reason why `members` may not be the whole cluster, if any. With `only_live`, a live
    /// majority is enough.
    pub(crate) fn uncertainty(self, only_live: bool, members: &[Member]) -> Option<Uncertainty> {
        let Counts { live, known, expected } = self.count(members);
        if only_live && 2 * live <= known.max(expected) {
            Some(Uncertainty::NoMajority { live, known: known.max(expected) })
        } else if !only_live && known < expected {
            Some(Uncertainty::BelowExpectedSize { known, expected })
        } else if self.view.is_alone() && self.machine.may_be_restarting() {
            Some(Uncertainty::JustStarted)
        } else if self.has_resumed() {
            Some(Uncertainty::Resumed)
        } else {
            (known == 1 && self.is_isolated(members)).then_some(Uncertainty::Isolated)
        }
    }

    /// Like [`uncertainty`](Self::uncertainty) with `only_live`, but skips the scan of all members
    /// if the cached summary shows a clear majority. The summary may be one probe interval old.
    pub(crate) fn reviewed_uncertainty(self) -> Option<Uncertainty> {
        let Self { view, machine, .. } = self;
        let listed = view.summary.live.len() as u32 + view.summary.failed;
        let is_clear = 2 * view.summary.alive > listed.max(self.expected_size().unwrap_or(0));
        if is_clear && machine.remembered.is_empty() && !view.is_alone() && !self.has_resumed() {
            return None;
        }
        self.uncertainty(true, &view.members())
    }

    /// Whether the [members to remember](Self::members_to_remember) can change only when the member
    /// list changes.
    ///
    /// This holds if the node has joined, tracks no unlisted or forgotten member, and is not
    /// checking a duplicate name.
    pub(crate) fn is_settled(self) -> bool {
        let Self { view, machine, .. } = self;
        machine.joining.is_done()
            && machine.remembered.is_empty()
            && machine.forgotten.is_empty()
            && view.summary.namesakes.keys().all(|id| machine.namesakes.attempts(id) == 0)
    }

    pub(crate) fn count(self, members: &[Member]) -> Counts {
        let (live, known) = self
            .counted(members)
            .fold((0, 0), |(live, known), it| (live + u32::from(it.is_live()), known + 1));
        let mut absentees = self.absentees(members);
        absentees.retain(|it| !it.has_left());
        let absent = absentees.len() as u32;
        // A configured size already covers the absent members that were loaded from storage. A
        // member can also become absent during this run, when another process takes its address.
        // Such a displaced member is still expected in addition to the known members.
        let displaced = absentees.iter().filter(|it| !it.is_stored()).count() as u32;
        let least = if displaced > 0 { known + displaced } else { 0 };
        let expected = self.expected_size().map(|size| size.max(least));
        Counts { live, known, expected: expected.unwrap_or(known + absent) }
    }

    /// Returns the expected cluster size while members are missing. `None` if the node remembers no
    /// unlisted member, or already knows as many members as it expects.
    pub(super) fn remembered_size(self) -> Option<u32> {
        let counts =
            (!self.machine.remembered.is_empty()).then(|| self.count(&self.view.members()));
        counts.filter(|it| it.expected > it.known).map(|it| it.expected)
    }

    /// The configured cluster size. A client uses its seed's.
    pub(super) fn expected_size(self) -> Option<u32> {
        self.view.config.expected_size.or_else(|| self.machine.joining.seed()?.expected_size)
    }

    pub(crate) fn has_resumed(self) -> bool {
        let Self { view, machine, .. } = self;
        let has_just_resumed = view.pause.is_some() && view.list().is_some() && !view.is_alone();
        has_just_resumed || machine.is_refreshing(view.neighborhood())
    }
}
