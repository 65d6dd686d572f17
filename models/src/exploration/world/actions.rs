//! The choices of the scheduler and the adversary.

use std::fmt;

use super::state::Flight;
use crate::ModelPeer;

/// A choice of the scheduler or the adversary.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Action {
    /// What happens.
    pub kind: Kind,
    /// Whether the node crashes within the step. [`Kind::Leave`] and [`Kind::LeaveNoMore`] then
    /// choose which of its messages are still sent. With [`Kind::Lose`] no node acts, and it means
    /// that a partition begins with this loss.
    pub torn: bool,
}

/// The kind of an [`Action`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Kind {
    /// The application makes the request with this index in the setting.
    Request(u8),
    /// A node starts late, or a crashed node restarts.
    Start {
        /// The node index.
        node: u8,
    },
    /// A timer fires.
    Timer {
        /// The node index.
        node: u8,
        /// The index among the node's armed timers.
        place: u8,
        /// The interned key of the timer.
        timer: u32,
    },
    /// A message arrives.
    Deliver(Parcel),
    /// A message arrives and stays in flight.
    DeliverCopy(Parcel),
    /// A node receives the forged message with this index in the setting.
    Forge(u8),
    /// A message is lost, on its own or to a partition.
    Lose(Parcel),
    /// The network is full and drops a message.
    CrowdOut(Parcel),
    /// A node has crashed within its step, but this message of the step is still sent.
    Leave(Parcel),
    /// A node has crashed within its step, and its remaining messages are never sent.
    LeaveNoMore,
    /// A node crashes between two steps.
    Crash {
        /// The node index.
        node: u8,
    },
    /// The round is over and the next begins.
    NextRound,
    /// A tick passes.
    Tick,
    /// All nodes act at once, for one round.
    Lockstep,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request(place) => write!(f, "request {place}"),
            Self::Timer { node, .. } => write!(f, "timer of {}", ModelPeer(*node)),
            Self::Start { node } => write!(f, "{} starts", ModelPeer(*node)),
            Self::Deliver(Parcel(flight)) => write!(f, "to {}", flight.to),
            Self::DeliverCopy(Parcel(flight)) => write!(f, "copy to {}", flight.to),
            Self::Forge(place) => write!(f, "forgery {place}"),
            Self::Lose(Parcel(flight)) => write!(f, "lose to {}", flight.to),
            Self::CrowdOut(Parcel(flight)) => write!(f, "drop to {}", flight.to),
            Self::Leave(Parcel(flight)) => write!(f, "still send to {}", flight.to),
            Self::LeaveNoMore => write!(f, "send no more"),
            Self::Crash { node } => write!(f, "{} crashes", ModelPeer(*node)),
            Self::NextRound => write!(f, "next round"),
            Self::Tick => write!(f, "tick"),
            Self::Lockstep => write!(f, "round"),
        }
    }
}

/// A strong fairness constraint: an event that is taken infinitely often if it is enabled
/// infinitely often.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Claim {
    /// The delivery of this message from this sender to this receiver.
    Message(Parcel),
    /// The expiry of a timer.
    Timer {
        /// The node index.
        node: u8,
        /// The interned key of the timer.
        timer: u32,
    },
    /// A tick.
    Tick,
}

impl Claim {
    /// A unique key for the constraint.
    pub(crate) fn key(self) -> u64 {
        match self {
            Self::Tick => 0,
            Self::Timer { node, timer } => 1 << 48 | u64::from(node) << 32 | u64::from(timer),
            Self::Message(Parcel(Flight { to, from, message, .. })) => {
                2 << 48 | u64::from(to.0) << 40 | u64::from(from.0) << 32 | u64::from(message)
            }
        }
    }
}

impl Action {
    /// The action without a crash within it.
    pub(super) fn whole(kind: Kind) -> Self {
        Self { kind, torn: false }
    }

    /// The fairness constraint that this action takes, if any.
    #[must_use]
    pub fn claim(&self) -> Option<Claim> {
        match self.kind {
            Kind::Deliver(Parcel(flight)) | Kind::DeliverCopy(Parcel(flight)) => {
                Some(Claim::Message(Parcel(Flight { ticks: 0, ..flight })))
            }
            Kind::Timer { node, timer, .. } => Some(Claim::Timer { node, timer }),
            Kind::Tick => Some(Claim::Tick),
            _ => None,
        }
    }
}

/// An opaque handle to a message in flight.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Parcel(pub(crate) Flight);
