//! Network partitions in the model checker. A partition splits the nodes into two sides, and drops
//! the messages between the sides.
//!
//! Nodes notice a partition only by the messages that it drops. So a partition begins with the
//! first dropped message, and heals with the first message that crosses it again. Separate actions
//! for splitting and healing would give the same runs, with more states.
//!
//! Liveness checks can assume strong fairness: a message that is sent again and again is eventually
//! delivered. That delivery heals the partition, so a partition cannot block such a message for
//! ever.

use std::fmt;

use rumormill_contract::{Bias, Randomness};

use super::state::{Flight, State};
use crate::ModelPeer;

/// The bit set of the nodes that are cut off from node 0; empty without a partition.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Partition(pub u64);

impl Partition {
    pub(crate) const NONE: Self = Self(0);

    /// The partition between the nodes in `side` and the rest of a cluster of this size.
    fn between(side: u64, size: u8) -> Self {
        Self(if side & 1 == 0 { side } else { !side & ((1 << size) - 1) })
    }

    /// Draws a partition that separates the sender of the message from its receiver. Each size of the
    /// receiver's side is as likely as any other.
    pub(crate) fn draw(flight: Flight, size: u8, random: &mut dyn Randomness) -> Self {
        let ends = [flight.from.place(), flight.to.place()];
        let mut undecided = u32::from(size) - 2;
        let mut missing = if undecided == 0 { 0 } else { random.below(undecided + 1) };
        let mut side = 1 << flight.to.place();
        // Selection sampling: every subset of the drawn size is equally likely.
        for index in (0..size).filter(|index| !ends.contains(index)) {
            if Bias::new(missing, undecided).is_ok_and(|share| share.happens(random)) {
                side |= 1 << index;
                missing -= 1;
            }
            undecided -= 1;
        }
        Self::between(side, size)
    }

    /// Whether the sender of the message and its receiver are on different sides.
    pub(crate) fn cuts(self, flight: Flight) -> bool {
        self.has(flight.from.place()) != self.has(flight.to.place())
    }

    /// This partition with its nodes renamed.
    pub(crate) fn renamed(self, size: u8, rename: impl Fn(u8) -> u8) -> Self {
        Self::between(self.nodes().fold(0, |side, old| side | 1 << rename(old)), size)
    }

    fn has(self, index: u8) -> bool {
        self.0 >> index & 1 == 1
    }

    fn nodes(self) -> impl Iterator<Item = u8> {
        (0..(u64::BITS - self.0.leading_zeros()) as u8).filter(move |&index| self.has(index))
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let side: Vec<_> = self.nodes().map(ModelPeer).collect();
        write!(f, "the partition between {side:?} and the rest")
    }
}

impl State {
    /// Whether a new partition can begin with the loss of this message.
    pub(crate) fn may_split_at(&self, flight: Flight) -> bool {
        self.left.partitions > 0
            && flight.from.place() != flight.to.place()
            && !self.partition.cuts(flight)
    }

    /// Begins a partition, which drops the message. Any earlier partition counts as healed.
    pub(crate) fn split(&mut self, partition: Partition, flight: Flight) {
        self.left.partitions -= 1;
        self.partition = partition;
        self.remove(flight);
    }

    /// Drops the message. The loss counts against the allowed number of losses only if no partition
    /// separates the sender from the receiver.
    pub(crate) fn lose(&mut self, flight: Flight) {
        if !self.partition.cuts(flight) {
            self.left.losses = self.left.losses.saturating_sub(1);
        }
        self.remove(flight);
    }

    /// Heals the partition if this message, which is being delivered, crosses it.
    pub(crate) fn let_through(&mut self, flight: Flight) {
        if self.partition.cuts(flight) {
            self.partition = Partition::NONE;
        }
    }
}
