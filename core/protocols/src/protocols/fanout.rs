//! Source-routed multicast: a payload carries the list of its recipients, and stateless relays split that list.
//!
//! The list is called the *route*. A node splits its route into at most `fanout` *shares*. The
//! first recipient of each share is a *child* of the node, and forwards the payload to the rest of
//! that share. A *zone* is a group of nearby nodes, such as a data centre.
//!
//! ```text
//! 1: function Forward(payload, route)            ▷ At the sender, and at each recipient
//! 2:   divide the remote zones among the shares, without splitting any zone
//!      (leave at least one share free if there are recipients in this node's zone)
//! 3:   divide the recipients in this node's zone among the remaining shares
//! 4:   for each share do send(payload, the rest of the share) to its first recipient
//! ```
//!
//! Each recipient gets one copy, no node sends more than `fanout` copies, and the payload enters
//! each remote zone once. With n recipients in z zones and a fanout of 3, delivery takes about log₂
//! z + log₃ n hops. If a relay fails, the recipients behind it get nothing, so the calling protocol
//! must retransmit to them.
//!
//! A slow relay delays all recipients behind it. The sender therefore [ranks](Rank) the recipients,
//! and moves the unfit ones to the leaves of the tree. That costs no further copies.

use alloc::vec::Vec;
use core::cmp::Reverse;
use core::{iter, mem};

use rumormill_contract::MAX_MEMBERS;
use rumormill_contract::wire::{Malformed, Reader, Writer};
use serde::{Deserialize, Serialize};

/// The default fanout. With three copies per node, payload throughput is about 30 % of a node's
/// uplink bandwidth, and six hops reach a thousand members.
pub const FANOUT: usize = 3;

/// A member *lags* if it lacks data that another node had this many gossip intervals ago, which is
/// a second by default. Broadcast, topics and the map all stop relaying through such a member.
pub const LAG_PERIODS: usize = 2;

/// How unfit a member is to relay. The default is the best rank.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Rank {
    /// Whether the member lags now.
    pub is_lagging: bool,
    /// The latest round of judgement in which the member seemed to cause a lag, or 0.
    pub blamed_in: u64,
}

/// How far a recipient has got, as its sender knows. The sender chooses the unit of the counts.
#[derive(Clone, Copy, Debug)]
pub struct Progress<T> {
    /// The recipient.
    pub member: T,
    /// The recipient's parent in the tree, unless that is the sender.
    pub relay: Option<T>,
    /// How much the recipient was sent.
    pub sent: u64,
    /// How much of that the recipient has acknowledged.
    pub acknowledged: u64,
}

/// A recipient's place in the tree of a route.
#[derive(Clone, Copy, Debug)]
pub struct Hop<T> {
    /// The recipient.
    pub member: T,
    /// The recipient's parent in the tree, unless that is the sender.
    pub relay: Option<T>,
    /// The number of recipients behind this one.
    pub dependents: usize,
}

/// A hash of a zone's name. Nodes without a configured zone share the default value.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Zone(u32);

impl Zone {
    /// The zone with this name; the default if it is empty.
    #[must_use]
    pub fn named(name: &str) -> Self {
        if name.is_empty() {
            return Self::default();
        }
        Self(siphasher::sip::SipHasher13::new().hash(name.as_bytes()) as u32)
    }
}

/// Whether relaying is worth the extra hop. `own` is the sender's zone, and `zones` has the zone of
/// each recipient. Returns true if there are more than `fanout²` recipients, or if at least two
/// recipients are outside the sender's zone.
pub fn saves_copies(fanout: usize, own: Zone, zones: impl IntoIterator<Item = Zone>) -> bool {
    let mut remote = 0;
    zones.into_iter().enumerate().any(|(earlier, zone)| {
        remote += usize::from(zone != own);
        earlier >= fanout * fanout || remote > 1
    })
}

/// The recipients that a node must forward a payload to, grouped by zone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Route<T> {
    /// The recipients in the forwarding node's own zone.
    local: Vec<T>,
    /// The recipients in each other zone. No list is empty.
    remote: Vec<Vec<T>>,
}

impl<T> Default for Route<T> {
    fn default() -> Self {
        Self { local: Vec::new(), remote: Vec::new() }
    }
}

impl<T> Route<T> {
    /// The route of a sender in the zone `own`. The order of the recipients decides which of them relay.
    #[must_use]
    pub fn new(own: Zone, recipients: impl IntoIterator<Item = (Zone, T)>) -> Self {
        let mut route = Self::default();
        let mut zones = Vec::new();
        for (zone, recipient) in recipients {
            if zone == own {
                route.local.push(recipient);
            } else if let Some(index) = zones.iter().position(|it| *it == zone) {
                route.remote[index].push(recipient);
            } else {
                zones.push(zone);
                route.remote.push(Vec::from([recipient]));
            }
        }
        route
    }

    /// All recipients, starting with those in the forwarding node's zone.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.local.iter().chain(self.remote.iter().flatten())
    }

    /// Whether the route has no recipient.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.local.is_empty() && self.remote.is_empty()
    }

    /// Keeps only the recipients for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&T) -> bool) {
        self.local.retain(&mut keep);
        self.remote.iter_mut().for_each(|zone| zone.retain(&mut keep));
        self.remote.retain(|zone| !zone.is_empty());
    }

    /// Splits the route among at most `fanout` children, each with the recipients that it must
    /// serve (lines 2 to 4). A fanout of 0 counts as 1.
    pub fn split(self, fanout: usize) -> impl Iterator<Item = (T, Self)> {
        let Self { local, mut remote } = self;
        let fanout = fanout.max(1);
        let exits = remote.len().min(fanout - usize::from(!local.is_empty()));
        // With a fanout of 1, no share may be left for the remote zones. The payload then visits
        // the local recipients one by one, and the last of them forwards it to the remote zones.
        let mut onward = if exits == 0 { mem::take(&mut remote) } else { Vec::new() };
        let far = divide(remote, exits).map(|(local, remote)| Self { local, remote });
        let near = divide(local, fanout - exits)
            .map(move |(child, local)| (child, Self { local, remote: mem::take(&mut onward) }));
        let far = far.map(|mut share| (share.local.remove(0), share));
        Vec::from_iter(far.chain(near)).into_iter()
    }

    /// Makes the recipients with the best ranks the relays. As with [`Rank`], a lower rank is
    /// better, and the default is the best.
    pub fn promote<R: Copy + Ord + Default>(&mut self, fanout: usize, rank: impl Fn(&T) -> R) {
        // Earlier zones relay to later ones.
        self.remote.sort_by_cached_key(|zone| zone.iter().map(&rank).min());
        let dependents = self.dependents(fanout);
        let mut first = 0;
        for zone in iter::once(&mut self.local).chain(&mut self.remote) {
            promote_within(zone, &dependents[first..], &rank);
            first += zone.len();
        }
    }

    /// The number of recipients behind each recipient, in the order of [`iter`](Self::iter).
    fn dependents(&self, fanout: usize) -> Vec<usize> {
        let mut indices = 0..;
        let mut number = |zone: &Vec<T>| Vec::from_iter(indices.by_ref().take(zone.len()));
        let local: Vec<usize> = number(&self.local);
        let remote = self.remote.iter().map(number).collect();
        let mut hops = Route { local, remote }.hops(fanout);
        hops.sort_by_key(|hop| hop.member);
        hops.into_iter().map(|hop| hop.dependents).collect()
    }

    /// Appends the route to a frame. Each recipient must take at least one byte.
    pub fn encode<'a>(&self, frame: &mut Writer<'a>, mut write: impl FnMut(&mut Writer<'a>, &T)) {
        frame.list(&self.local, &mut write);
        frame.list(&self.remote, |frame, zone| frame.list(zone, &mut write));
    }

    /// Reads a route back.
    ///
    /// # Errors
    /// If it is malformed, or has more than [`MAX_MEMBERS`] recipients.
    pub fn decode<'a>(
        frame: &mut Reader<'a>,
        mut read: impl FnMut(&mut Reader<'a>) -> Result<T, Malformed>,
    ) -> Result<Self, Malformed> {
        let local = frame.list(MAX_MEMBERS as usize, &mut read)?;
        let mut left = MAX_MEMBERS as usize - local.len();
        let remote = frame.list(left, |frame| {
            let zone = frame.list(left, &mut read)?;
            left -= zone.len();
            if zone.is_empty() { Err(Malformed::Garbled) } else { Ok(zone) }
        })?;
        Ok(Self { local, remote })
    }
}

impl<T: Copy> Route<T> {
    /// The place of each recipient in the tree.
    #[must_use]
    pub fn hops(&self, fanout: usize) -> Vec<Hop<T>> {
        let mut hops = Vec::new();
        let mut subtrees = Vec::from([(None, self.clone())]);
        while let Some((relay, route)) = subtrees.pop() {
            for (member, share) in route.split(fanout) {
                hops.push(Hop { member, relay, dependents: share.iter().count() });
                subtrees.push((Some(member), share));
            }
        }
        hops
    }
}

/// Reorders the recipients of one zone, so that better ranks have more dependents. A relay keeps its
/// place unless a better one is available, since each new hop begins with a slow start.
fn promote_within<T, R: Copy + Ord + Default>(
    zone: &mut [T],
    dependents: &[usize],
    rank: impl Fn(&T) -> R,
) {
    let mut ranks = Vec::from_iter(zone.iter().map(rank));
    let mut places = Vec::from_iter(0..zone.len());
    places.sort_by_key(|place| Reverse(dependents[*place]));
    for level in places.clone().chunk_by_mut(|a, b| dependents[*a] == dependents[*b]) {
        // Among equal places, replace the worst relay first, since better ones may be scarce.
        level.sort_by_key(|place| Reverse(ranks[*place]));
        for &mut place in level {
            if ranks[place] == R::default() {
                break;
            }
            let lower = places.iter().rev().take_while(|it| dependents[**it] < dependents[place]);
            if let Some(&best) = lower.min_by_key(|it| ranks[**it])
                && ranks[best] < ranks[place]
            {
                zone.swap(place, best);
                ranks.swap(place, best);
            }
        }
    }
}

/// Splits items into at most `shares` runs whose lengths differ by at most one. Yields each run as
/// its first item and the rest.
fn divide<T>(items: Vec<T>, shares: usize) -> impl Iterator<Item = (T, Vec<T>)> {
    let mut items = items.into_iter();
    let mut shares = (1..=shares).rev();
    iter::from_fn(move || {
        let length = items.len().div_ceil(shares.next()?);
        Some((items.next()?, items.by_ref().take(length - 1).collect()))
    })
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use bytes::Bytes;
    use proptest::prelude::*;
    use rumormill_contract::wire::{Wire, encode_message};

    use super::*;

    /// Recipient i is in `zones[i]`, and the sender in zone 0.
    fn route(zones: &[u32]) -> Route<usize> {
        Route::new(Zone(0), zones.iter().map(|it| Zone(*it)).zip(0..))
    }

    impl Wire for Route<usize> {
        fn encode(&self, frame: &mut Writer<'_>) {
            self.encode(frame, Writer::value);
        }

        fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
            Self::decode(frame, Reader::value)
        }
    }

    fn decoded(bytes: Vec<u8>) -> Result<Route<usize>, Malformed> {
        Wire::decode(&mut Reader::new(&Bytes::from(bytes)))
    }

    fn encoded(route: &Route<usize>) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode_message(route, &mut bytes);
        bytes
    }

    #[test]
    fn the_limit_is_for_all_zones_together() {
        let zones = Vec::from_iter((0..=MAX_MEMBERS).map(|it| it % 3));
        assert!(decoded(encoded(&route(&zones[1..]))).is_ok());
        assert!(matches!(decoded(encoded(&route(&zones))), Err(Malformed::TooLong { .. })));
    }

    proptest! {
        #[test]
        fn a_shallow_tree_reaches_each_recipient_and_enters_each_zone_once(
            zones in (1..20u32).prop_flat_map(|count| prop::collection::vec(0..count, 1..300)),
            fanout in 1..6usize,
        ) {
            let (mut reached, mut crossings, mut depth) = (Vec::new(), 0, 0);
            let mut relays = Vec::from([(0, 1, route(&zones))]);
            while let Some((zone, hops, route)) = relays.pop() {
                prop_assert!(route.clone().split(fanout).count() <= fanout);
                for (child, share) in route.split(fanout) {
                    reached.push(child);
                    crossings += usize::from(zones[child] != zone);
                    depth = depth.max(hops);
                    relays.push((zones[child], hops + 1, share));
                }
            }
            reached.sort_unstable();
            prop_assert!(reached.into_iter().eq(0..zones.len()));
            prop_assert_eq!(crossings, BTreeSet::from_iter(zones.iter().filter(|it| **it != 0)).len());
            prop_assert!(fanout < 3 || depth <= (crossings + 1).ilog2() + zones.len().ilog(fanout) + 2);
        }

        #[test]
        fn the_order_within_a_zone_stays_and_any_part_is_read_back(
            zones in prop::collection::vec(0..4u32, 0..20),
            step in 1..5usize,
        ) {
            let mut route = route(&zones);
            route.retain(|it| it % step == 0);
            prop_assert_eq!(route.iter().count(), zones.len().div_ceil(step));
            prop_assert!(route.local.is_sorted() && route.remote.iter().all(|it| it.is_sorted()));
            prop_assert_eq!(decoded(encoded(&route)), Ok(route));
        }

        #[test]
        fn within_a_zone_a_worse_rank_never_has_more_dependents(
            members in prop::collection::vec((0..3u32, 0..3u64), 1..60),
            fanout in 1..5usize,
        ) {
            let (zones, blames): (Vec<_>, Vec<_>) = members.into_iter().unzip();
            let rank = |it: &usize| Rank { is_lagging: false, blamed_in: blames[*it] };
            let mut route = route(&zones);
            route.promote(fanout, rank);
            prop_assert!(BTreeSet::from_iter(route.iter().copied()).into_iter().eq(0..zones.len()));
            let hops = route.hops(fanout);
            for (a, b) in hops.iter().flat_map(|a| hops.iter().map(move |b| (a, b))) {
                let is_worse = zones[a.member] == zones[b.member] && rank(&a.member) > rank(&b.member);
                prop_assert!(!is_worse || a.dependents <= b.dependents);
            }
            let before = route.clone();
            route.promote(fanout, rank);
            prop_assert_eq!(route, before);
        }

        #[test]
        fn whatever_is_decoded_can_be_split(bytes in prop::collection::vec(0..4u8, 0..20)) {
            if let Ok(route) = decoded(bytes) {
                let shares = route.clone().split(FANOUT).map(|(_, share)| 1 + share.iter().count());
                prop_assert_eq!(shares.sum::<usize>(), route.iter().count());
            }
        }
    }
}
