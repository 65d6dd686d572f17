//! The choices of the scheduler and the adversary.

use std::fmt;

use super::state::Flight;
use crate::ModelPeer;

/// A choice of the scheduler or the adversary.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Action {
    /// What happens.
    pub kind: Kind,
    /// Whether the machine crashes within it. Which of its messages are still sent is chosen next, by
    /// [`Kind::Leave`] and [`Kind::LeaveNoMore`]. With [`Kind::Lose`], no machine acts and the network is
    /// torn instead: a partition begins with this loss.
    pub torn: bool,
}

/// What happens.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Kind {
    /// The application makes the request at that place in the world's list.
    Request(u8),
    /// A latecomer starts, or a machine that has crashed starts its next life.
    Start {
        /// Its place.
        node: u8,
    },
    /// A timer of a machine fires: the one at that place among those armed.
    Timer {
        /// Which machine.
        node: u8,
        /// Which of its armed timers.
        place: u8,
        /// The number of the timer's key.
        timer: u32,
    },
    /// A message arrives.
    Deliver(Parcel),
    /// A message arrives and stays in flight.
    DeliverCopy(Parcel),
    /// A machine receives the forged message at that place in the world's list.
    Forge(u8),
    /// A message is lost, by itself or in a partition.
    Lose(Parcel),
    /// The network is full and drops a message.
    CrowdOut(Parcel),
    /// A machine has crashed within its step, but this message of the step is still sent.
    Leave(Parcel),
    /// A machine has crashed within its step, and its remaining messages are never sent.
    LeaveNoMore,
    /// A machine stops.
    Crash {
        /// Which machine.
        node: u8,
    },
    /// The round is over and the next begins.
    NextRound,
    /// A tick passes.
    Tick,
    /// All machines act at once, for one round.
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
            Self::CrowdOut(Parcel(flight)) => write!(f, "crowd out to {}", flight.to),
            Self::Leave(Parcel(flight)) => write!(f, "leaves to {}", flight.to),
            Self::LeaveNoMore => write!(f, "no more leaves"),
            Self::Crash { node } => write!(f, "{} crashes", ModelPeer(*node)),
            Self::NextRound => write!(f, "next round"),
            Self::Tick => write!(f, "tick"),
            Self::Lockstep => write!(f, "round"),
        }
    }
}

/// An event that a strongly fair scheduler lets happen infinitely often if it is possible infinitely often.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Claim {
    /// The delivery of a message with this text from this sender to this receiver.
    Message(Parcel),
    /// The expiry of a timer.
    Timer {
        /// The machine.
        node: u8,
        /// The number of the timer's key.
        timer: u32,
    },
    /// A tick.
    Tick,
}

impl Claim {
    /// A number for each claim, different ones for different claims.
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
    /// It happens, and no machine crashes within it.
    pub(super) fn whole(kind: Kind) -> Self {
        Self { kind, torn: false }
    }

    /// The claim that this action serves, if it serves one.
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

/// A message in flight, as an action names it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Parcel(pub(crate) Flight);
