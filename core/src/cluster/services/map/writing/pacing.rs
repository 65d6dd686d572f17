//! Decides when a writer of the map has to wait.
//!
//! Anti-entropy repairs what a lagging member misses, so the writer *skips* a lagging minority. It waits
//! only when most of its recipients are lagging, which means that the writer itself is too fast.
//!
//! A skipped member must [learn](super::polling) that it is stale.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::{iter, mem};

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::fanout::Route;

use crate::cluster::context::Cx;
use crate::cluster::event::sink::WarningKey;
use crate::cluster::services::bottlenecks::Bottlenecks;
use crate::cluster::view::NodeView;
use crate::cluster::{Metrics, Warning};

#[derive(Default)]
pub(crate) struct Pacing {
    /// The members to which this node sends bulk writes directly. Each maps to the number of
    /// recipients that it stands for, including itself.
    children: BTreeMap<SocketPeer, usize>,
    /// The members that the writer need not wait for.
    skippable: BTreeSet<SocketPeer>,
    /// The members for which a write has waited since `bottlenecks` was last sampled.
    awaited: Vec<SocketPeer>,
    bottlenecks: Bottlenecks,
}

/// Whether this node may leave a member behind. An overlay has no member list to poll, and a node
/// with a memory limit has no room for the queues of lagging members.
pub(crate) fn may_skip(view: &NodeView) -> bool {
    !view.is_overlay() && !view.config.budget().is_limited()
}

/// Whether no other member answers. Such a member is never skipped.
pub(crate) fn is_sole_recipient(cx: &Cx<'_>, member: SocketPeer) -> bool {
    !cx.view.neighbors().any(|other| other != member && cx.transport.paths.is_answering(other))
}

impl Pacing {
    pub(crate) fn on_route(&mut self, view: &NodeView, route: &Route<SocketPeer>) {
        self.children = view.neighbors().map(|member| (member, 1)).collect();
        self.skippable = view.neighbors().filter(|_| may_skip(view)).collect();
        for (child, share) in route.clone().split(view.config.map_fanout.into()) {
            let served = iter::once(&child).chain(share.iter());
            let recipients = served.filter_map(|member| self.children.remove(member)).sum();
            self.children.insert(child, recipients);
        }
    }

    /// Whether this node sends bulk writes directly to the member. Without a route, that holds for all.
    pub(crate) fn is_child(&self, member: SocketPeer) -> bool {
        self.children.is_empty() || self.children.contains_key(&member)
    }

    /// Whether a write has to wait. If so, notes for whom.
    pub(crate) fn blocks(&mut self, cx: &Cx<'_>) -> bool {
        let paths = &cx.transport.paths;
        let mut behind = Vec::from_iter(paths.behind());
        if behind.is_empty() {
            return false;
        }
        let recipients = self.recipients(cx);
        let late: usize = behind.iter().filter_map(|child| self.children.get(child)).sum();
        let members = cx.view.neighborhood().peers().len();
        let is_blocked = if is_sole_recipient(cx, behind[0]) {
            paths.is_congested(members, &behind)
        } else if 2 * late <= recipients {
            behind.retain(|member| !self.skippable.contains(member));
            paths.is_congested(members, &behind)
        } else {
            true
        };
        if is_blocked {
            self.awaited = behind;
        }
        is_blocked
    }

    /// Whether these `slow` members and those that are behind stand for at most half of the recipients.
    pub(crate) fn is_minority(&self, cx: &Cx<'_>, slow: impl Iterator<Item = SocketPeer>) -> bool {
        let paths = &cx.transport.paths;
        let late = BTreeSet::from_iter(slow.chain(paths.behind()));
        let late: usize = late.iter().map(|member| self.children.get(member).unwrap_or(&1)).sum();
        // A node that only relays has no children of its own.
        let answering = cx.view.neighbors().filter(|it| paths.is_answering(*it)).count();
        2 * late <= self.recipients(cx).max(answering)
    }

    /// The number of members for which the children that answer stand.
    fn recipients(&self, cx: &Cx<'_>) -> usize {
        let is_answering = |child: &SocketPeer| cx.transport.paths.is_answering(*child);
        self.children.iter().filter(|(child, _)| is_answering(child)).map(|(_, count)| count).sum()
    }

    /// Names the members that keep the writer waiting. If no recipient keeps up, the writer's own
    /// link is the probable cause, and no member is named.
    pub(crate) fn warn_of_slow_replicas(&mut self, cx: &mut Cx<'_>) {
        if !self.bottlenecks.is_due(cx.now) {
            return;
        }
        let paths = &cx.transport.paths;
        let mut awaited = mem::take(&mut self.awaited);
        let is_child = |it: &SocketPeer| self.is_child(*it);
        let keeps_up = |it| paths.is_answering(it) && !paths.is_draining(it);
        if !awaited.is_empty() && !cx.view.neighbors().filter(is_child).any(keeps_up) {
            awaited.clear();
        }
        for id in self.bottlenecks.sample(cx.now, &awaited) {
            let warning = Warning::SlowReplica(cx.view.describe(id));
            cx.events.warn_about(cx.now, WarningKey::Replica(id), warning);
        }
    }

    pub(crate) fn report(&self, metrics: &mut Metrics) {
        metrics.held_back_by.extend(self.bottlenecks.reported());
    }
}
