//! Where a node stands in its life cycle, and how far its member list can be trusted.
//!
//! The member list may be incomplete during a join, a restart, a pause or a partition. A
//! confirmation could then overlook members, so a node that detects such a situation refuses to
//! send confirmed messages.

use super::counts::Counts;
use super::{Connectivity, Machine};
use crate::cluster::view::NodeView;
use crate::cluster::{Member, Uncertainty};

/// The members of a moved seed find it within this many probe intervals. That outlasts a DNS cache of 30 s.
const LOOKUP_INTERVALS: u32 = 60;

/// Read-only access to the life cycle.
#[derive(Clone, Copy)]
pub(crate) struct LifecycleView<'a> {
    pub(crate) view: &'a NodeView,
    pub(crate) machine: &'a Machine,
    pub(super) connectivity: &'a Connectivity,
}

impl LifecycleView<'_> {
    pub(crate) fn has_joined(self) -> bool {
        self.machine.has_joined(self.view.neighborhood())
    }

    /// Whether the node has joined, and is copying no list that may have further members.
    pub(crate) fn knows_all_members(self) -> bool {
        self.has_joined() && !self.connectivity.may_be_merging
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

    /// Whether the node is the whole cluster: a founder that has met nobody, the last member after the others
    /// have left, or a lone node that expects no other.
    pub(crate) fn is_rightly_alone(self) -> bool {
        self.view.is_alone()
            && !self.seeks_cluster()
            && (self.expected_size() == Some(1) || !self.is_isolated(&self.view.members()))
    }

    /// Whether the node is [rightly alone](Self::is_rightly_alone), and is no founder that waits for its
    /// first member.
    pub(crate) fn expects_nobody(self) -> bool {
        self.is_rightly_alone()
            && (self.machine.joining.is_done() || self.expected_size() == Some(1))
    }

    /// Whether the members that seem to have failed may be running on the other side of a partition.
    pub(crate) fn may_be_cut_off(self) -> bool {
        let members = self.view.members();
        let live = members.iter().filter(|it| it.is_live()).count();
        let failed = self.counted(&members).filter(|it| !it.is_live()).count();
        (failed >= live || self.is_isolated(&members)) && !self.is_rightly_alone()
    }

    /// Whether the node has seeds, and has never joined through them.
    pub(crate) fn seeks_cluster(self) -> bool {
        self.is_unjoined() && !self.machine.seeds.is_founder()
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
        let counts = self.count(members);
        let Counts { live, known, absent, fading, expected, .. } = counts;
        if (only_live || fading > 0) && !counts.has_live_majority() {
            Some(Uncertainty::NoMajority { live, known: counts.size() })
        } else if !only_live && known < expected {
            let absent = if self.expected_size().is_none() { absent } else { 0 };
            Some(Uncertainty::below_expected_size(known, expected, absent))
        } else if self.view.is_alone()
            && (self.machine.may_be_restarting() || self.may_have_moved())
        {
            Some(Uncertainty::JustStarted)
        } else if self.has_resumed() {
            Some(Uncertainty::Resumed)
        } else {
            (known == 1 && self.is_isolated(members)).then_some(Uncertainty::Isolated)
        }
    }

    /// Whether the node is a founder that may have restarted at a new address, which its members have yet to
    /// look up. A founder on loopback is a trial or a test.
    fn may_have_moved(self) -> bool {
        let Self { view, machine, .. } = self;
        let has_met_nobody = machine.seeds.is_founder() && !machine.joining.is_done();
        let may_have_members = view.list().is_some() && view.config.expected_size.is_none();
        has_met_nobody
            && may_have_members
            && !view.id().address().ip().is_loopback()
            && view.running_time < view.config.probe_interval() * LOOKUP_INTERVALS
    }

    /// Like [`uncertainty`](Self::uncertainty) with `only_live`, but skips the scan of all members
    /// if the majority is clear.
    pub(crate) fn reviewed_uncertainty(self) -> Option<Uncertainty> {
        if self.has_clear_majority() && !self.has_resumed() {
            return None;
        }
        self.uncertainty(true, &self.view.members())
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
