//! The actions of the model: the choices of the *scheduler*, which orders events, and of the
//! *adversary*, which injects faults. The *setting* is the model's configuration.

use std::fmt;

use super::state::Flight;
use crate::ModelPeer;

/// A choice of the scheduler or the adversary.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Action {
    /// What happens.
    pub kind: Kind,
    /// Whether the node crashes in the middle of this step. Later actions then decide which of the
    /// step's messages get out: [`Kind::Leave`] sends one, and [`Kind::LeaveNoMore`] discards the
    /// rest.
    ///
    /// With [`Kind::Lose`], this flag instead means that a partition begins with the loss.
    pub torn: bool,
}

/// The kind of an [`Action`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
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
    Deliver(MessageHandle),
    /// A message arrives and stays in flight.
    DeliverCopy(MessageHandle),
    /// A node receives the forged message with this index in the setting.
    Forge(u8),
    /// The view of a node changes. This happens only in the model of a `ClusterCheck`,
    /// and is not subject to fairness.
    ViewChange,
    /// A message is lost, either as a single loss or because a partition blocks it.
    Lose(MessageHandle),
    /// The network is full and drops a message.
    CrowdOut(MessageHandle),
    /// A node has crashed within its step, but this message of the step is still sent.
    Leave(MessageHandle),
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
            Self::Request(index) => write!(f, "request {index}"),
            Self::Timer { node, .. } => write!(f, "timer of {}", ModelPeer(*node)),
            Self::Start { node } => write!(f, "{} starts", ModelPeer(*node)),
            Self::Deliver(MessageHandle(flight)) => write!(f, "to {}", flight.to),
            Self::DeliverCopy(MessageHandle(flight)) => write!(f, "copy to {}", flight.to),
            Self::Forge(index) => write!(f, "forgery {index}"),
            Self::ViewChange => write!(f, "view change"),
            Self::Lose(MessageHandle(flight)) => write!(f, "lose to {}", flight.to),
            Self::CrowdOut(MessageHandle(flight)) => write!(f, "drop to {}", flight.to),
            Self::Leave(MessageHandle(flight)) => write!(f, "still send to {}", flight.to),
            Self::LeaveNoMore => write!(f, "send no more"),
            Self::Crash { node } => write!(f, "{} crashes", ModelPeer(*node)),
            Self::NextRound => write!(f, "next round"),
            Self::Tick => write!(f, "tick"),
            Self::Lockstep => write!(f, "round"),
        }
    }
}

/// An event that is subject to strong fairness. If the event is enabled infinitely often, the
/// scheduler must also take it infinitely often.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum FairnessConstraint {
    /// The delivery of this message from this sender to this receiver.
    Message(MessageHandle),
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

impl FairnessConstraint {
    /// A unique key for the constraint.
    pub(crate) fn key(self) -> u64 {
        match self {
            Self::Tick => 0,
            Self::Timer { node, timer } => 1 << 48 | u64::from(node) << 32 | u64::from(timer),
            Self::Message(MessageHandle(Flight { to, from, message, .. })) => {
                2 << 48 | u64::from(to.0) << 40 | u64::from(from.0) << 32 | u64::from(message)
            }
        }
    }
}

impl Action {
    /// An action of this kind in which no node crashes.
    pub(crate) fn whole(kind: Kind) -> Self {
        Self { kind, torn: false }
    }

    /// The fairness constraint that is satisfied by taking this action, if any.
    #[must_use]
    pub fn claim(&self) -> Option<FairnessConstraint> {
        match self.kind {
            Kind::Deliver(MessageHandle(flight)) | Kind::DeliverCopy(MessageHandle(flight)) => {
                Some(FairnessConstraint::Message(MessageHandle(Flight { ticks: 0, ..flight })))
            }
            Kind::Timer { node, timer, .. } => Some(FairnessConstraint::Timer { node, timer }),
            Kind::Tick => Some(FairnessConstraint::Tick),
            _ => None,
        }
    }
}

/// An opaque handle to a message in flight.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct MessageHandle(pub(crate) Flight);
