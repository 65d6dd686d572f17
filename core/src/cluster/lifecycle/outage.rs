//! Decides whether the node is in an *outage*: whether it is cut off, or has been paused.

use alloc::collections::BTreeSet;
use core::mem;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::membership::Cause;

use super::{Lifecycle, LifecycleView, NotReady, Stale};
use crate::cluster::view::{MemberChange, NodeView};
use crate::cluster::{Member, MemberState, Uncertainty};

/// How sure a node is that it is cut off.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Severity {
    Suspected,
    Certain,
}

impl Lifecycle {
    /// Decides anew whether the node is in an outage, and returns whether the decision has changed.
    /// A node that has just started often has no majority yet, so it is never certain before its map
    /// `is_synchronized`.
    pub(crate) fn detect_outage(&mut self, view: &NodeView, is_synchronized: bool) -> bool {
        let lifecycle = self.with_view(view);
        let outage = &self.connectivity.outage;
        let is_deaf = lifecycle.is_deaf();
        let signs = Some([is_synchronized, is_deaf, outage.is_unanswered || outage.is_outnumbered]);
        // Without a clear majority, the decision visits all members. That is too slow for each input.
        if view.list().is_none() || signs == outage.signs {
            return false;
        }
        let severity = if is_synchronized && (is_deaf || lifecycle.is_minority()) {
            Some(Severity::Certain)
        } else {
            let is_unanswered = lifecycle.check_outage() == Err(Stale::Unanswered);
            (is_unanswered || lifecycle.has_resumed()).then_some(Severity::Suspected)
        };
        self.connectivity.outage.signs = signs;
        mem::replace(&mut self.connectivity.outage.severity, severity) != severity
    }
}

impl LifecycleView<'_> {
    /// The latest decision of [`Lifecycle::detect_outage`].
    pub(crate) fn outage(self) -> Option<Severity> {
        self.connectivity.outage.severity
    }

    /// Whether a change reveals an outage at its end: a failed member returns while the node repairs
    /// its member list.
    pub(crate) fn reveals_outage(self, change: &MemberChange) -> bool {
        change.has_returned() && !self.has_joined() && !self.is_unjoined()
    }

    /// The members that share the outage with this node.
    ///
    /// When a partition heals, the other side spreads its suspicions of this side. So a suspect stays on
    /// this side until it has had the time to refute another member's report.
    pub(crate) fn side(self) -> BTreeSet<SocketPeer> {
        if self.is_deaf() {
            return BTreeSet::new();
        }
        let members = self.view.neighbors().filter_map(|id| self.view.get(id));
        let is_on_side = |it: &&Member| it.state == MemberState::Alive || self.may_refute(it);
        members.filter(is_on_side).map(Member::id).collect()
    }

    /// Whether a suspect was reported within half a probe interval, which is the usual timeout of a round trip.
    fn may_refute(self, suspect: &Member) -> bool {
        let age = self.view.system_time.saturating_sub(suspect.changed);
        suspect.cause == Some(Cause::Report) && age < self.view.config.probe_interval() / 2
    }

    /// Whether the node has heard no member at all. A pause lasts until the member list is refreshed.
    /// Until then, the node may be reading digests that have waited in its socket.
    fn is_deaf(self) -> bool {
        use NotReady::{InvalidCertificate, Isolated, Silence};
        let is_silent = matches!(self.readiness(), Err(Silence | Isolated | InvalidCertificate));
        is_silent || self.has_resumed()
    }

    /// A cluster that has scaled down has no majority of its expected size, and yet is in contact.
    fn is_minority(self) -> bool {
        matches!(self.reviewed_uncertainty(), Some(Uncertainty::NoMajority { .. }))
            && self.check_contact().is_err()
    }
}
