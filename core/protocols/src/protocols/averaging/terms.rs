//! The settings, requests, notices and errors of averaging.
//!
//! In an *exchange*, a node pushes its state to a partner, the partner replies with its own, and
//! both adopt the mean. The computation restarts regularly. Each run is an *epoch*, and its periods
//! are numbered as *rounds*. A *count* estimates the cluster size `n`: one node, the leader, starts
//! with 1 and all others with 0, so that each node's share converges to `1 / n`.

use alloc::vec::Vec;
use core::num::NonZeroU32;

use rumormill_contract::Ticks;
use serde::{Deserialize, Serialize};

use crate::protocols::averaging::message::MAX_COUNTS;

/// The settings of averaging. They must be equal at all nodes of a cluster.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The length of a period. Each node starts one exchange in it.
    pub period: Ticks,
    /// The retransmission timeout.
    pub answer: Ticks,
    /// The maximum number of transmissions of a push; at least 1.
    pub tries: u8,
    /// How long replies are cached, in periods. It must cover a partner's retransmissions.
    pub patience: u8,
    /// How many periods a new node waits to hear of an epoch before it starts one itself; at least
    /// 1.
    pub listens: u16,
    /// The last round in which a node may join an epoch.
    pub young: u16,
    /// The round in which the result is reported; greater than `young`.
    pub rounds: u16,
    /// The number of periods for which an epoch continues after its result, for nodes that lag.
    pub rest: u16,
    /// The modulus of epoch numbers; at least 3. They wrap around, and are compared by serial
    /// number arithmetic.
    pub epochs: NonZeroU32,
    /// The maximum number of incoming exchanges that a node remembers per epoch, to detect
    /// duplicates. It declines any further exchanges.
    pub met: u16,
    /// The number of concurrent counts (independent estimates of the cluster size), at most
    /// [`MAX_COUNTS`]. 0 disables size estimation.
    pub counts: u8,
    /// The number of possible tickets. Each count draws a random *ticket*, and only the counts with
    /// the smallest tickets are kept. If two counts tie for the last slot, both are dropped.
    pub tickets: u32,
    /// The integer that represents the leader's initial 1 in a count. It must be much greater than
    /// the number of nodes, so that each node's share keeps enough digits.
    pub unit: u64,
}

impl Settings {
    /// The round in which the result is reported; at least 1.
    #[must_use]
    pub fn told_in(&self) -> u16 {
        self.rounds.max(1)
    }

    /// The length of an epoch in periods.
    #[must_use]
    pub fn length(&self) -> u16 {
        self.told_in().saturating_add(self.rest)
    }

    /// The maximum number of counts that a node holds.
    #[must_use]
    pub fn most_counts(&self) -> usize {
        usize::from(self.counts).min(MAX_COUNTS)
    }

    /// The number of the next epoch.
    #[must_use]
    pub fn following(&self, epoch: u32) -> u32 {
        epoch.wrapping_add(1) % self.epochs
    }

    /// Whether `epoch` is later than `than`, by serial number arithmetic.
    #[must_use]
    pub fn is_later(&self, epoch: u32, than: u32) -> bool {
        let epochs = self.epochs.get();
        let ahead = if epoch >= than { epoch - than } else { epochs - (than - epoch) };
        (1..=(epochs - 1) / 2).contains(&ahead)
    }
}

/// Sets this node's value, in a unit on which the cluster has agreed. It takes effect in the next
/// epoch.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request(pub i64);

/// The notices of this layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Notice<P> {
    /// An epoch has a result.
    Averaged(Averaged),
    /// This node left an epoch before there was a result.
    Broken {
        /// The number of the epoch.
        epoch: u32,
    },
    /// A message was rejected.
    Refused {
        /// The sender.
        from: P,
        /// The reason.
        refusal: Refusal,
    },
}

/// The result of an epoch at this node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Averaged {
    /// The number of the epoch.
    pub epoch: u32,
    /// The mean of all values.
    pub average: i64,
    /// The minimum value.
    pub least: i64,
    /// The maximum value.
    pub greatest: i64,
    /// This node's shares of the counts, in ascending order. In a cluster of `n` nodes, each is
    /// about [`unit`](Settings::unit)`/ n`.
    pub parts: Vec<u64>,
    /// The number of exchanges that this node abandoned. Their partners may or may not have
    /// averaged.
    pub given_up: u16,
}

/// Why a message is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The reply matches no outstanding exchange.
    #[error("no exchange awaits this answer")]
    Unasked,
    /// The epoch or the round is out of range.
    #[error("an epoch or a round beyond those that there are")]
    Time,
    /// The received state is invalid, for one of these reasons:
    /// - Its mean is not between its minimum and its maximum.
    /// - It has too many counts, or the same count twice.
    /// - A share exceeds the unit.
    /// - A ticket is at or above the state's cut-off for tickets, `Held::cut`.
    #[error("the values that it holds are impossible")]
    Held,
    /// The leader of a count does not identify a process: it is a bare address, or its address is
    /// unusable.
    #[error("the leader of a count is no process")]
    NamesNobody,
    /// The table of exchanges is full ([`Settings::met`]).
    #[error("there is no room for another exchange")]
    NoRoom,
    /// The message duplicates an old exchange, whose reply is no longer cached.
    #[error("its answer was given long ago and is not kept")]
    TooLate,
}
