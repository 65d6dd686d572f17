//! Relay trees: heavy traffic to many subscribers is forwarded by the subscribers themselves, so
//! that no node sends more than a few copies.
//!
//! A relayed batch carries a *route*, which lists the subscribers that still need the batch. For
//! each subscriber, the route also gives the batch's sequence number.
//!
//! Below, `split` divides a route into subtrees. `q` is the root of a subtree, and `rest` lists its
//! other members. `Publication` handles a batch as if it had come directly from the publisher.
//!
//! ```text
//! 1: function Spread(batch, route)
//! 2:   for each (q, rest) in split(route) do send(RELAYED, rest, batch) to q
//! 3: function Relayed(publisher, route, batch)
//! 4:   Spread(batch, route); Publication(publisher, batch)
//! ```
//!
//! A relay keeps no state, and acknowledges only for itself. The publisher watches the [hops](super::hops).
//!
//! A publisher uses a tree if it sends more than about 32 kB/s, and has ten or more subscribers, or
//! several subscribers in other zones. Only one copy then enters each zone, and no payload passes
//! through a member that has not subscribed. A route takes about 20 bytes for each subscriber.
//! Messages from or to a node with a memory limit are never relayed.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::{Context, Peer};

use crate::protocols::fanout::{Rank, Route, Zone, saves_copies};
use crate::protocols::topics::backlog::Accepted;
use crate::protocols::topics::link::Link;
use crate::protocols::topics::message::{Head, Recipient};
use crate::protocols::topics::{Message, Publication, Relayed, Role, Topics};

/// Traffic counts as heavy enough for a relay tree at `window / STREAM` bytes per period, which is
/// 16 KiB by default.
const STREAM: u64 = 32;
/// A batch needs at least `window / WORTHWHILE` bytes to justify the overhead of a route, which is
/// 512 bytes by default.
const WORTHWHILE: u64 = 1024;

/// The number of batches by which the deepest member of a healthy tree may lag behind the others.
/// This is half of the maximum tree depth.
const LEVELS: usize = 4;

impl Link {
    fn takes_routes(&self) -> bool {
        self.zone.is_some() && !self.bypass.is_on()
    }

    pub(super) fn can_relay(&self) -> bool {
        self.takes_routes() && !self.is_silent()
    }

    /// Whether the member's unacknowledged batches are probably still travelling down the tree. A
    /// few large batches can fill its window even though the member is not lagging.
    pub(super) fn is_in_transit(&self) -> bool {
        !self.detours.is_empty() && self.outbox.batches() < LEVELS && !self.is_silent()
    }
}

impl<P: Peer> Topics<P> {
    /// The zone of a member that is known to [relay](super::Request::Relays).
    pub fn zone_of(&self, peer: P) -> Option<Zone> {
        self.links.get(&peer)?.zone
    }

    /// Whether a relay tree would save enough copies, compared with sending to these members
    /// directly.
    pub(super) fn warrants_tree(&self, me: P, members: impl Iterator<Item = P>) -> bool {
        let zones = members.filter(|it| *it != me).filter_map(|it| self.zone_of(it));
        saves_copies(self.settings.fanout, self.zone_of(me).unwrap_or_default(), zones)
    }

    /// Selects the recipients that get a batch through a tree, keeping their order.
    ///
    /// Members that do not answer acknowledgement requests are normally left out. If most members
    /// are silent, they are included, because the fault is probably at this node. After an outage they
    /// answer again one by one, and direct copies for all the others would fill this node's link.
    pub(super) fn tree(&mut self, me: P, recipients: &[(P, u64)], size: u64) -> Vec<P> {
        let others = recipients.iter().map(|it| it.0).filter(|it| *it != me);
        if !self.warrants_tree(me, others.clone()) {
            return Vec::new();
        }
        let silent = others.clone().filter(|it| self.links[it].is_silent());
        let is_cut_off = 2 * silent.count() > others.clone().count();
        let is_fit = if is_cut_off { Link::takes_routes } else { Link::can_relay };
        let members = others.filter(|it| is_fit(&self.links[it]));
        let stream = self.settings.window / STREAM;
        self.load = (self.load + size).min(2 * stream);
        let is_stream = self.load >= stream && size >= self.settings.window / WORTHWHILE;
        if is_stream && self.warrants_tree(me, members.clone()) {
            members.collect()
        } else {
            Vec::new()
        }
    }

    pub(super) fn rank(&self, member: P) -> Rank {
        let Role::Selective(ranks) = &self.role else { return Rank::default() };
        ranks.get(&member).copied().unwrap_or_default()
    }

    pub(super) fn demote(&mut self, ranks: Vec<(P, Rank)>) {
        if self.has_learned() {
            self.role = Role::Selective(ranks.into_iter().collect());
        }
    }

    /// Drains one period's worth from the leaky bucket `load`.
    pub(super) fn leak_load(&mut self) {
        self.load = self.load.saturating_sub(self.settings.window / STREAM);
    }

    /// Sends a batch to the first relays (lines 1 and 2). Each publisher starts its route with the
    /// member after itself, so that publishers use different relays. Silent members relay last.
    pub(super) fn spread(
        &mut self,
        context: &mut Context<'_, P, Self>,
        it: &Accepted,
        mut recipients: Vec<(P, Head)>,
    ) {
        let me = context.me();
        let zone = |peer| self.zone_of(peer).unwrap_or_default();
        let is_silent = |peer| self.links[&peer].is_silent();
        let has_silent = recipients.iter().any(|(peer, _)| is_silent(*peer));
        recipients.sort_by_key(|(peer, _)| *peer < me);
        let recipients = recipients.into_iter().map(|(peer, head)| {
            (
                zone(peer),
                Recipient { peer: encode(peer), head: Head { may_overtake: true, ..head } },
            )
        });
        let mut route = Route::new(zone(me), recipients);
        if has_silent || matches!(self.role, Role::Selective(_)) {
            let rank = |member| (is_silent(member), self.rank(member));
            route
                .promote(self.settings.fanout, |it| decode(&it.peer).map(rank).unwrap_or_default());
        }
        let children = Vec::from_iter(route.split(self.settings.fanout));
        self.track_hops(None, &children, it.size);
        for (child, route) in children {
            let publication = Publication::new(child.head, &it.batch);
            context.send(relayed(Bytes::new(), route, publication), decode(&child.peer).as_slice());
        }
    }

    /// Forwards a relayed batch, and then delivers it locally (lines 3 and 4).
    pub(super) fn on_relayed(&mut self, context: &mut Context<'_, P, Self>, from: P, it: Relayed) {
        let Relayed { publisher, route, publication } = it;
        let publisher = if publisher.is_empty() { encode(from) } else { publisher };
        self.forward(context, &publisher, route, &publication);
        if let Some(publisher) = decode(&publisher).filter(|it| self.links.contains_key(it)) {
            self.on_publication(context, publisher, publication);
        }
    }

    /// Forwards a batch to this relay's children (lines 1 and 2). If a child is not a live member,
    /// the relay serves that child's subtree itself.
    fn forward(
        &self,
        context: &mut Context<'_, P, Self>,
        publisher: &Bytes,
        route: Route<Recipient>,
        publication: &Publication,
    ) {
        let mut children = Vec::from_iter(route.split(self.settings.fanout));
        while let Some((Recipient { peer, head }, route)) = children.pop() {
            match decode(&peer).filter(|it| self.links.get(it).is_some_and(|it| it.is_up)) {
                Some(child) => {
                    let copy = Publication { head, ..publication.clone() };
                    context.send(relayed(publisher.clone(), route, copy), &[child]);
                }
                None => children.extend(route.split(self.settings.fanout)),
            }
        }
    }
}

pub(super) fn relayed(
    publisher: Bytes,
    route: Route<Recipient>,
    publication: Publication,
) -> Message {
    Message::Relayed(Box::new(Relayed { publisher, route, publication }))
}

fn encode(peer: impl Peer) -> Bytes {
    postcard::to_allocvec(&peer).expect("a peer can be encoded").into()
}

pub(super) fn decode<P: Peer>(peer: &[u8]) -> Option<P> {
    postcard::from_bytes(peer).ok()
}
