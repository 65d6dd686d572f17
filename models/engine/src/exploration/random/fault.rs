//! The kinds of faults in random runs of a *world* (a model of a cluster). Each run enables some of
//! these kinds, and the summary counts how often each occurred.

use std::fmt;

/// A kind of fault that a world can allow.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum FaultKind {
    /// A message is lost, other than to a partition.
    Loss,
    /// A message is delivered and stays in flight.
    Duplication,
    /// The network splits in two.
    Partition,
    /// A node crashes, either between two events or while it handles an event.
    Crash,
    /// A crashed node restarts.
    Restart,
    /// A node starts late.
    LateStart,
    /// A node receives a forged message.
    Forgery,
}

impl FaultKind {
    pub(super) const ALL: [Self; 7] = [
        Self::Loss,
        Self::Duplication,
        Self::Partition,
        Self::Crash,
        Self::Restart,
        Self::LateStart,
        Self::Forgery,
    ];
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Loss => "loss",
            Self::Duplication => "duplication",
            Self::Partition => "partition",
            Self::Crash => "crash",
            Self::Restart => "restart",
            Self::LateStart => "late start",
            Self::Forgery => "forgery",
        })
    }
}
