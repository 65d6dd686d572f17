//! Decides whether and when a datagram arrives.

use alloc::collections::BTreeMap;
use core::time::Duration;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};

use super::{Conditions, Datagram};

/// The bytes of the IP and UDP headers.
const IPV4_HEADERS: usize = 28;
const IPV6_HEADERS: usize = 48;

/// What a [`Network`](super::Network) has carried. A test can check here that its faults have
/// happened. Datagrams that a filter has dropped are not counted.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Traffic {
    /// The datagrams that were sent.
    pub datagrams: u64,
    /// The bytes of the sent datagrams, with the headers of IP and UDP.
    pub bytes: u64,
    /// The datagrams that were lost at random, were cut off, exceeded an MTU, or had no receiver.
    pub lost: u64,
    /// The datagrams that have arrived at a limited downlink.
    pub offered: u64,
    /// The datagrams that did not fit into the queue of a downlink.
    pub dropped: u64,
    /// The bytes that were offered to a limited uplink, for each pair of sender and receiver.
    pub links: BTreeMap<(usize, usize), u64>,
}

impl Traffic {
    /// The bytes that a node has offered to its uplink, while that link was limited.
    #[must_use]
    pub fn sent_by(&self, node: usize) -> u64 {
        self.links.range((node, 0)..(node + 1, 0)).map(|(_, bytes)| bytes).sum()
    }
}

/// The queues of the limited links, and the source of all random faults.
#[derive(Debug)]
pub(super) struct Links {
    pub(super) random: Xoshiro256PlusPlus,
    /// When the queue of each node's link becomes empty.
    uplinks_idle_at: BTreeMap<usize, Duration>,
    pub(super) downlinks_idle_at: BTreeMap<usize, Duration>,
}

impl Links {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            uplinks_idle_at: BTreeMap::new(),
            downlinks_idle_at: BTreeMap::new(),
        }
    }

    /// When a datagram that is sent now arrives; `None` if the network drops it.
    pub(super) fn carry(
        &mut self,
        now: Duration,
        datagram: &Datagram,
        conditions: &Conditions,
        traffic: &mut Traffic,
    ) -> Option<Duration> {
        let headers = if datagram.destination.is_ipv4() { IPV4_HEADERS } else { IPV6_HEADERS };
        let size = datagram.contents.len() + headers;
        traffic.datagrams += 1;
        traffic.bytes += size as u64;
        let from = datagram.sender;
        let Some(to) = datagram.receiver else {
            traffic.lost += 1;
            return None;
        };

        let mut leaves = now;
        if let Some(link) = conditions.impairment(from).uplink.or(conditions.uplink) {
            *traffic.links.entry((from, to)).or_default() += size as u64;
            leaves = link.pass(self.uplinks_idle_at.entry(from).or_default(), leaves, size)?;
        }
        let is_lost = self.random.random_bool(conditions.loss_between(from, to));
        if is_lost || conditions.stops(from, to, size) {
            traffic.lost += 1;
            return None;
        }
        let impairment = conditions.impairment(to);
        if let Some(link) = impairment.downlink {
            let passed = link.pass(self.downlinks_idle_at.entry(to).or_default(), leaves, size);
            traffic.offered += 1;
            traffic.dropped += u64::from(passed.is_none());
            leaves = passed?;
        }
        if impairment.late_share > 0.0 && self.random.random_bool(impairment.late_share) {
            leaves += impairment.lateness;
        }
        let jitter = conditions.jitter.mul_f64(self.random.random());
        Some(leaves + conditions.delay + impairment.delay + jitter)
    }
}
