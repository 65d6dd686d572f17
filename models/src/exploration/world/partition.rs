//! Partitions of the network.
//!
//! Nodes notice a partition only by the messages that it drops. So it begins with the first of
//! them, and heals with the first message that crosses it again. This leaves the same runs as
//! separate actions would, and fewer states. A strongly fair scheduler delivers a message that is
//! sent again and again, so it heals the partition.

use std::fmt;

use rumormill_core::{Bias, Randomness};

use super::state::{Flight, State};
use crate::ModelPeer;

/// The bit set of the nodes that are cut off from node 0; empty without a partition.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Partition(pub(super) u64);

impl Partition {
    pub(super) const NONE: Self = Self(0);

    /// The partition between the nodes in `side` and the rest of a cluster of this size.
    fn between(side: u64, size: u8) -> Self {
        Self(if side & 1 == 0 { side } else { !side & ((1 << size) - 1) })
    }

    /// Draws a partition that separates the sender of the message from its receiver. Each size of the
    /// receiver's side is as likely as any other.
    pub(super) fn draw(flight: Flight, size: u8, random: &mut dyn Randomness) -> Self {
        let ends = [flight.from.place(), flight.to.place()];
        let mut undecided = u32::from(size) - 2;
        let mut wanted = if undecided == 0 { 0 } else { random.below(undecided + 1) };
        let mut side = 1 << flight.to.place();
        for place in (0..size).filter(|place| !ends.contains(place)) {
            if Bias::new(wanted, undecided).is_ok_and(|share| share.happens(random)) {
                side |= 1 << place;
                wanted -= 1;
            }
            undecided -= 1;
        }
        Self::between(side, size)
    }

    /// Whether the sender of the message and its receiver are on different sides.
    pub(super) fn cuts(self, flight: Flight) -> bool {
        self.has(flight.from.place()) != self.has(flight.to.place())
    }

    /// The same partition with its nodes renamed.
    pub(super) fn renamed(self, size: u8, place: impl Fn(u8) -> u8) -> Self {
        Self::between(self.places().fold(0, |side, old| side | 1 << place(old)), size)
    }

    fn has(self, place: u8) -> bool {
        self.0 >> place & 1 == 1
    }

    fn places(self) -> impl Iterator<Item = u8> {
        (0..(u64::BITS - self.0.leading_zeros()) as u8).filter(move |&place| self.has(place))
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let side: Vec<_> = self.places().map(ModelPeer).collect();
        write!(f, "the partition between {side:?} and the rest")
    }
}

impl State {
    /// Whether a new partition can begin with the loss of this message.
    pub(super) fn may_split_at(&self, flight: Flight) -> bool {
        self.left.partitions > 0
            && flight.from.place() != flight.to.place()
            && !self.partition.cuts(flight)
    }

    /// The partition begins, and drops the message. An earlier one has healed unnoticed.
    pub(super) fn split(&mut self, partition: Partition, flight: Flight) {
        self.left.partitions -= 1;
        self.partition = partition;
        self.remove(flight);
    }

    /// Loses the message: to the partition, or else from the loss budget.
    pub(super) fn lose(&mut self, flight: Flight) {
        if !self.partition.cuts(flight) {
            self.left.losses = self.left.losses.saturating_sub(1);
        }
        self.remove(flight);
    }

    /// The message gets through, so a partition in its way has healed.
    pub(super) fn let_through(&mut self, flight: Flight) {
        if self.partition.cuts(flight) {
            self.partition = Partition::NONE;
        }
    }
}
