//! Plans the route of this node's batches.
//!
//! Members do not acknowledge batches, so a slow relay shows only in the complaints of the senders behind
//! it. A complaint blames its sender and all relays above that sender. Suspected members become leaves
//! first, and then the members that were blamed most recently.
//!
//! A sender needs its own route when its collector fails, so it blames each collector in advance.
//!
//! A child that does not answer this node may still answer others, so its batches take a detour through
//! another member.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;
use core::{iter, mem};

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::fanout::{Route, Zone};

use super::hash;
use super::sending::is_silent;
use crate::cluster::MemberState;
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;

pub(super) struct Relays {
    /// Orders the members. Different nodes load different relays, and each keeps its order through churn.
    seed: u64,
    is_current: bool,
    /// The relay of each member that has one.
    relays: BTreeMap<SocketPeer, SocketPeer>,
    /// The members to which this node sends its batches.
    children: Vec<SocketPeer>,
    /// The members that do not answer this node.
    silent: Vec<SocketPeer>,
    blamed_at: BTreeMap<SocketPeer, Duration>,
    /// The collector of this node's latest update.
    collector: Option<SocketPeer>,
}

impl Relays {
    pub(super) fn new(seed: u64) -> Self {
        let (relays, children, silent, blamed_at) = Default::default();
        Self { seed, is_current: false, relays, children, silent, blamed_at, collector: None }
    }

    pub(super) fn children(&self) -> &[SocketPeer] {
        &self.children
    }

    pub(super) fn note_collector(&mut self, view: &NodeView, collector: SocketPeer) {
        if self.collector.replace(collector) != Some(collector) {
            self.blamed_at.insert(collector, view.now);
            self.invalidate();
        }
    }

    pub(super) fn invalidate(&mut self) {
        self.is_current = false;
    }

    pub(super) fn blame_those_above(&mut self, view: &NodeView, sender: SocketPeer) {
        if view.serves(sender) {
            let culprits = iter::successors(Some(sender), |it| self.relays.get(it).copied());
            self.blamed_at.extend(culprits.map(|member| (member, view.now)));
            self.invalidate();
        }
    }

    /// Returns a new route through the participants, if the present one is outdated.
    pub(super) fn poll(
        &mut self,
        cx: &Cx<'_>,
        participants: &[SocketPeer],
    ) -> Option<Route<SocketPeer>> {
        let is_misjudged = |it: &SocketPeer| is_silent(cx, *it) != self.silent.contains(it);
        let is_outdated = self.children.iter().chain(&self.silent).any(is_misjudged);
        if mem::replace(&mut self.is_current, true) && !is_outdated {
            return None;
        }
        let view = cx.view;
        let members = Vec::from_iter(participants.iter().copied().filter(|it| *it != view.id()));
        self.blamed_at.retain(|member, _| view.is_live(*member));
        self.silent = members.iter().copied().filter(|it| is_silent(cx, *it)).collect();
        let fanout = view.config.collecting().fanout.into();
        let route = self.plan(view, members, fanout);
        let hops = route.hops(fanout);
        self.relays = hops.iter().filter_map(|hop| Some((hop.member, hop.relay?))).collect();
        self.children =
            hops.iter().filter(|hop| hop.relay.is_none()).map(|hop| hop.member).collect();
        Some(route)
    }

    /// The silent members and the member of their detour form a zone, since a route enters each zone once.
    fn plan(
        &self,
        view: &NodeView,
        mut members: Vec<SocketPeer>,
        fanout: usize,
    ) -> Route<SocketPeer> {
        members.sort_by_cached_key(|member| hash(self.seed, *member));
        let rank = |member: &SocketPeer| self.rank(view, *member);
        let detour = members.iter().copied().min_by_key(rank).filter(|_| !self.silent.is_empty());
        let zone = |member| match self.silent.contains(&member) || detour == Some(member) {
            true => Zone::named("the detour"),
            false => view.zone_of(member),
        };
        let members = members.into_iter().map(|member| (zone(member), member));
        let mut route = Route::new(view.zone_of(view.id()), members);
        route.promote(fanout, rank);
        route
    }

    /// How unfit a member is to relay.
    fn rank(&self, view: &NodeView, member: SocketPeer) -> (bool, Option<Duration>) {
        let is_suspected = view.get(member).is_none_or(|it| it.state != MemberState::Alive);
        (is_suspected || self.silent.contains(&member), self.blamed_at.get(&member).copied())
    }
}
