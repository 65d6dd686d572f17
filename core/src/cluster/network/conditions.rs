//! The delays and faults that a test can set.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

/// The delays and faults of a [`Network`](super::Network).
///
/// A change does not affect the datagrams in flight, except that a suspended node receives none. A
/// *pair* is a sender and a receiver, in this order. Lengths and rates include the headers of IP and
/// UDP. The network panics when it uses a probability outside the range from 0 to 1.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Conditions {
    /// The time from any node to any other.
    pub delay: Duration,
    /// A random further delay of up to this time, which reorders datagrams.
    pub jitter: Duration,
    /// The probability that a datagram is lost.
    pub loss: f64,
    /// The limits of each node's own outgoing link.
    pub uplink: Option<Bottleneck>,
    /// The pairs between which no datagram passes.
    pub blocked: BTreeSet<(usize, usize)>,
    /// The pairs that have a probability of loss of their own, instead of `loss`.
    pub lossy: BTreeMap<(usize, usize), f64>,
    /// The pairs that have an MTU. Longer packets between them are lost.
    pub narrow: BTreeMap<(usize, usize), usize>,
    /// The nodes that do not run. Datagrams to them are lost. To the other nodes, a node that stays
    /// suspended has crashed.
    pub suspended: BTreeSet<usize>,
    impairments: BTreeMap<usize, Impairment>,
    /// One side of each partition.
    sides: Vec<BTreeSet<usize>>,
}

impl Conditions {
    /// Cuts these nodes off from all others, in both directions. Earlier partitions remain.
    pub fn partition(&mut self, side: impl IntoIterator<Item = usize>) {
        self.sides.push(side.into_iter().collect());
    }

    /// Ends all partitions. The `blocked` pairs remain.
    pub fn heal(&mut self) {
        self.sides.clear();
    }

    /// Replaces the impairment of a node.
    pub fn impair(&mut self, node: usize, impairment: Impairment) {
        self.impairments.insert(node, impairment);
    }

    pub(super) fn impairment(&self, node: usize) -> Impairment {
        self.impairments.get(&node).copied().unwrap_or_default()
    }

    /// Whether a packet of this size is lost for certain, because of a cut or an MTU.
    pub(super) fn stops(&self, from: usize, to: usize, size: usize) -> bool {
        let mtus = [self.impairment(to).mtu, self.narrow.get(&(from, to)).copied()];
        mtus.into_iter().flatten().any(|mtu| size > mtu)
            || self.blocked.contains(&(from, to))
            || self.sides.iter().any(|side| side.contains(&from) != side.contains(&to))
    }

    pub(super) fn loss_between(&self, from: usize, to: usize) -> f64 {
        let loss = self.lossy.get(&(from, to)).copied().unwrap_or(self.loss);
        loss.max(self.impairment(from).loss).max(self.impairment(to).loss)
    }
}

/// What is wrong with the connection of one node. The default is a healthy connection.
#[derive(Clone, Copy, Debug, Default)]
#[must_use]
pub struct Impairment {
    pub(super) delay: Duration,
    pub(super) late_share: f64,
    pub(super) lateness: Duration,
    loss: f64,
    mtu: Option<usize>,
    pub(super) downlink: Option<Bottleneck>,
    pub(super) uplink: Option<Bottleneck>,
}

impl Impairment {
    /// Adds a delay to all datagrams to the node.
    pub fn delay(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    /// Adds a delay to a random share of the datagrams to the node.
    pub fn late(self, share: f64, delay: Duration) -> Self {
        Self { late_share: share, lateness: delay, ..self }
    }

    /// Sets the probability that a datagram from or to the node is lost. If several probabilities
    /// apply to a datagram, the greatest counts.
    pub fn loss(self, loss: f64) -> Self {
        Self { loss, ..self }
    }

    /// Sets the length of the longest packet that reaches the node.
    pub fn mtu(self, mtu: usize) -> Self {
        Self { mtu: Some(mtu), ..self }
    }

    /// Limits the link through which the node receives.
    pub fn downlink(self, link: Bottleneck) -> Self {
        Self { downlink: Some(link), ..self }
    }

    /// Limits the link through which the node sends, instead of [`Conditions::uplink`].
    pub fn uplink(self, link: Bottleneck) -> Self {
        Self { uplink: Some(link), ..self }
    }
}

/// A link of limited capacity, which drops what does not fit into its queue.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Bottleneck {
    /// The link's capacity, in bits per second. It must be positive.
    pub rate: f64,
    /// The longest wait in its queue.
    pub queue: Duration,
}

impl Bottleneck {
    /// A link with this capacity in bits per second, and this longest wait in its queue.
    #[must_use]
    pub const fn new(rate: f64, queue: Duration) -> Self {
        Self { rate, queue }
    }

    /// Queues a packet, and returns the time at which it leaves the link; `None` if it is dropped.
    /// `idle_at` is the time at which the queue becomes empty.
    pub(super) fn pass(
        self,
        idle_at: &mut Duration,
        arrives: Duration,
        size: usize,
    ) -> Option<Duration> {
        if *idle_at > arrives + self.queue {
            return None;
        }
        *idle_at = arrives.max(*idle_at) + Duration::from_secs_f64(8.0 * size as f64 / self.rate);
        Some(*idle_at)
    }
}
