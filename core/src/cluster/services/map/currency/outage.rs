//! Tells the currency protocol when the node is cut off, and when it is connected again.

use alloc::collections::BTreeSet;

use super::CurrencyDriver;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::{Capability, MemberState, NotReady, Stale, Uncertainty};
use crate::protocols::currency::Request;
use crate::{Event, SocketPeer};

/// How sure a node is that it is cut off.
#[derive(Clone, Copy, PartialEq)]
enum Severity {
    Suspected,
    Certain,
}

impl CurrencyDriver {
    /// Reports the beginning or the end of an outage. An outage may be over by the next review.
    pub(crate) fn detect_outage(&mut self, lifecycle: LifecycleView<'_>) {
        let severity = self.severity(lifecycle);
        if severity.is_some() != self.machine().is_cut_off() {
            self.report(lifecycle, severity);
        }
    }

    /// Reports the state of an outage. Call this once per probe interval.
    pub(crate) fn review_outage(&mut self, lifecycle: LifecycleView<'_>) {
        let severity = self.severity(lifecycle);
        if severity.is_some() || self.machine().has_outage() {
            self.report(lifecycle, severity);
        }
    }

    /// Notices an outage at its end: a failed member returns while the node repairs its member list.
    /// The node is stale during that repair, and must not turn fresh without the member's writes.
    pub(crate) fn on_returned(&mut self, lifecycle: LifecycleView<'_>, member: SocketPeer) {
        let is_rejoining = !lifecycle.has_joined() && !lifecycle.is_unjoined();
        if is_rejoining && !self.machine().has_outage() {
            // Suspects count as on this side, since the other side now spreads its suspicions.
            let side = lifecycle.view.neighbors().filter(|id| *id != member).collect();
            let request = Request::CutOff { is_certain: false, side };
            self.protocol.observe(lifecycle.view, Event::Request(request));
            self.review_outage(lifecycle);
        }
    }

    fn report(&mut self, lifecycle: LifecycleView<'_>, severity: Option<Severity>) {
        let view = lifecycle.view;
        let without_map = view.neighbors().filter(|id| view.lacks(*id, Capability::Map));
        self.protocol.observe(view, Event::Request(Request::WithoutMap(without_map.collect())));
        let request = match severity {
            Some(severity) => {
                Request::CutOff { is_certain: severity == Severity::Certain, side: side(lifecycle) }
            }
            None => Request::Reconnected { awaits_members: lifecycle.check_outage().is_err() },
        };
        self.protocol.observe(view, Event::Request(request));
        self.has_changed = true;
    }

    /// How sure the node is that it is cut off, or `None` if nothing suggests so. A node that has just
    /// started often has no majority yet, so it is never certain before its first synchronisation.
    fn severity(&self, lifecycle: LifecycleView<'_>) -> Option<Severity> {
        lifecycle.view.list()?;
        if self.machine().is_synchronized() && (is_deaf(lifecycle) || is_minority(lifecycle)) {
            return Some(Severity::Certain);
        }
        let is_unanswered = lifecycle.check_outage() == Err(Stale::Unanswered);
        (is_unanswered || lifecycle.has_resumed()).then_some(Severity::Suspected)
    }
}

/// The members that share the outage with this node.
fn side(lifecycle: LifecycleView<'_>) -> BTreeSet<SocketPeer> {
    let view = lifecycle.view;
    let is_alive = |id: &_| view.get(*id).is_some_and(|it| it.state == MemberState::Alive);
    if is_deaf(lifecycle) { BTreeSet::new() } else { view.neighbors().filter(is_alive).collect() }
}

/// Whether the node has heard no member at all. A pause lasts until the member list is refreshed. Until
/// then, the node may be reading digests that have waited in its socket.
fn is_deaf(lifecycle: LifecycleView<'_>) -> bool {
    use NotReady::{InvalidCertificate, Isolated, Silence};
    let is_silent = matches!(lifecycle.readiness(), Err(Silence | Isolated | InvalidCertificate));
    is_silent || lifecycle.has_resumed()
}

/// A cluster that has scaled down has no majority of its expected size, and yet is in contact.
fn is_minority(lifecycle: LifecycleView<'_>) -> bool {
    matches!(lifecycle.reviewed_uncertainty(), Some(Uncertainty::NoMajority { .. }))
        && lifecycle.check_contact().is_err()
}
