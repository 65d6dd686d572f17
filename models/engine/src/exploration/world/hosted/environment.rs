//! The rules for what a modelled cluster can do to one of its nodes. All searches of `ClusterCheck`
//! share these rules.
//!
//! The cluster can change the node's *view*, the list of peers that it believes to be running. It
//! can also restart the node as a new *incarnation*, and drop the node's messages.

use rumormill_contract::Change;

use super::Hosting;
use super::detector::Membership;
use crate::ModelPeer;
use crate::world::nodes::steps::{Outcome, Steps};
use crate::world::transitions::state::Flight;
use crate::world::{Rules, WorldError};

/// Everything outside a node that decides its possible views, restarts and receivers.
#[derive(Clone, Copy)]
pub(super) struct Environment<'a> {
    pub(super) hosting: &'a Hosting,
    pub(super) rules: &'a Rules,
    pub(super) membership: Membership,
}

impl Environment<'_> {
    /// The changes that the failure detector can make to the view of a running node.
    ///
    /// With `lazy_views`, the list is empty. Nodes then store no view, and each step is tried with
    /// every possible view instead.
    pub(super) fn view_changes(
        &self,
        steps: &mut Steps,
        local: u32,
    ) -> Result<Vec<Change<ModelPeer>>, WorldError> {
        if self.hosting.lazy_views {
            return self.verify_ignores_changes(steps, local).map(|()| Vec::new());
        }
        let view = steps.machines.parts(local).view;
        if self.hosting.is_overlay {
            let suspects = view.iter().filter(|_| self.hosting.false_suspicions);
            return Ok(suspects.copied().map(Change::Down).collect());
        }
        let mut changes = self.membership.changes(steps.summary(local).me, view);
        changes.retain(|it| self.hosting.false_suspicions || !self.membership.is_mistake(*it));
        Ok(changes)
    }

    /// Whether a change is a mistake of the failure detector. The views of an overlay need no detector,
    /// so all its changes count as mistakes.
    pub(super) fn is_mistake(&self, change: Change<ModelPeer>) -> bool {
        self.hosting.is_overlay || self.membership.is_mistake(change)
    }

    /// The possible identities of a node after a restart: at the same address or, if allowed, at a
    /// new one.
    pub(super) fn next_incarnations(self, me: ModelPeer) -> impl Iterator<Item = ModelPeer> {
        let moves = std::iter::once(false).chain(self.hosting.new_addresses.then_some(true));
        moves.map(move |moves| self.membership.next_incarnation(me, moves))
    }

    /// The possible values of `issued`, the bit set of the requests made so far, after a crash.
    ///
    /// A durable node may accept requests and crash before it commits them. Such requests count as
    /// issued, but have no effect. Calls (requests that expect an answer) are left out, because no
    /// property can tell a lost call from one that was never made.
    pub(super) fn issued_after_crash(&self, steps: &Steps, local: u32, issued: u32) -> Vec<u32> {
        let Self { hosting, rules, membership } = self;
        let node = membership.node_of(steps.summary(local).me);
        let mut sets = vec![issued];
        for (index, to) in (0..).zip(&rules.requests) {
            if hosting.recovers && to.place() == node && !hosting.is_call(index) {
                for issued in sets.clone() {
                    let is_open = hosting.is_open(rules, steps, local, issued, index);
                    sets.extend(is_open.then_some(issued | 1 << index));
                }
            }
        }
        sets
    }

    /// The messages that a step puts in flight. Messages to crashed incarnations are dropped at once.
    pub(super) fn sent(&self, from: ModelPeer, outcome: &Outcome) -> impl Iterator<Item = Flight> {
        let sends = outcome.sends.iter().filter(|(to, _)| self.membership.current.contains(to));
        sends.map(move |&(to, message)| Flight { to, from, message, ticks: 0 })
    }
}
