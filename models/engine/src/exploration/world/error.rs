//! The errors of building and exploring a *world*, the model checker's model of a cluster.

use std::fmt;

use super::{MAX_BUDGET, MAX_FORGERIES, MAX_MACHINES, MAX_SYMMETRIC};
use crate::ModelPeer;
use crate::draws::DrawError;
use crate::peer::LAST_INDEX;
use crate::renaming::Unreadable;

/// Why a world cannot be built or explored.
///
/// Some errors mean that the protocol breaks an assumption of the checker, such as symmetry. The
/// checker detects this by running a node's step twice, for example with the nodes renamed. The
/// error message then names the event, the difference between the inputs, and both outcomes.
///
/// `{:?}` prints the message too, so that it shows when `main` returns the error.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum WorldError {
    /// Too few or too many nodes.
    #[error("a world has 1 to {MAX_MACHINES} nodes, not {0}")]
    Size(usize),
    /// The node with this index is not `ModelPeer(index)`.
    #[error("the node at index {0} of `nodes` must be ModelPeer({0})")]
    Identity(usize),
    /// Too many requests to keep track of.
    #[error("a world makes at most 32 first requests, and 32 others, not {0}")]
    Requests(usize),
    /// A request to a node that is not in the cluster.
    #[error("a request goes to node {0}, which is not in the cluster")]
    Stranger(u8),
    /// An entry of `Setting::latecomers` is invalid. A node that starts late must be in the
    /// cluster, and cannot receive any of the `first_requests`.
    #[error("node {0} is in `latecomers`: it must be in the cluster, and have no `first_requests`")]
    Latecomer(u8),
    /// An entry of `later_lives` is not the next incarnation of any node, or is listed twice.
    #[error(
        "{0} in `later_lives` is not the next life of a node, or is listed twice; create it with \
         `later_life`"
    )]
    LaterLife(ModelPeer),
    /// An incomplete configuration of restarts.
    #[error(
        "restarts need `restarts` above 0, `faults.crash` and, unless they are durable, \
         `later_lives`: set all or none of them"
    )]
    Restarts,
    /// Too many forged messages, or one that cannot be received.
    #[error(
        "forgery {0} is not addressed to a node of the cluster, has the reserved sender \
         {LAST_INDEX}, or exceeds the limit of {MAX_FORGERIES} forgeries"
    )]
    Forgery(usize),
    /// A probability overflows a 128-bit fraction.
    #[error(
        "a probability overflows a 128-bit fraction; use probabilities with smaller denominators"
    )]
    Probability,
    /// A fault budget above [`MAX_BUDGET`].
    #[error("a budget is at most {MAX_BUDGET} faults, not {0}; use Fault::Unlimited")]
    Budget(u8),
    /// Crashes are unlimited. They need a budget, because a node can restart only a few times.
    #[error("crashes need a budget: use Fault::AtMost")]
    UnlimitedCrashes,
    /// The setting has a nondeterministic choice, which the lockstep scheduler does not allow.
    #[error(
        "lockstep allows no late starts, no requests but `first_requests`, and no faults but loss \
         with Fault::Chance; remove the others, or use Scheduler::Rounds"
    )]
    NotInLockstep,
    /// A handler is not deterministic, or exceeds a limit on its draws.
    #[error("{error} ({event})")]
    #[non_exhaustive]
    Draws {
        /// The node index.
        node: u8,
        /// The cause.
        error: DrawError,
        /// The event that the node was handling.
        event: String,
    },
    /// `Setting::anonymous_senders` is set, but a handler's behaviour depends on the sender of a
    /// message.
    #[error(
        "node {node} acts differently for different senders; set `anonymous_senders` to false ({details})"
    )]
    #[non_exhaustive]
    SenderMatters {
        /// The node index.
        node: u8,
        /// The event, and how the outcomes differ.
        details: String,
    },
    /// A symmetric world without interchangeable nodes.
    #[error(
        "no two nodes are interchangeable: each starts differently, or gets a request; make \
         common requests in `on_start`, or set `symmetric` to false"
    )]
    NobodyAlike,
    /// `Setting::anonymous_senders` is combined with partitions or with the
    /// [`Prompt`](super::Scheduler::Prompt) scheduler. Both need to know the sender of each
    /// message.
    #[error(
        "Scheduler::Prompt and partitions depend on the senders of messages; set \
         `anonymous_senders` to false"
    )]
    SendersForgotten,
    /// A symmetric world with more than [`MAX_SYMMETRIC`] nodes.
    #[error(
        "symmetry reduction supports at most {MAX_SYMMETRIC} nodes, not {0}; use fewer, or set \
         `symmetric` to false"
    )]
    TooManyAlike(usize),
    /// The lockstep scheduler is combined with `symmetric` or `unordered`, which it does not
    /// support.
    #[error(
        "in lockstep the order in which messages arrive depends on names and on the order of lists; \
         set `symmetric` and `unordered` to false"
    )]
    OrderedWaves,
    /// A handler or the application distinguishes interchangeable nodes by name.
    #[error(
        "node {node} acts differently when interchangeable nodes are renamed; treat them alike, \
         or set `symmetric` to false ({details})"
    )]
    #[non_exhaustive]
    NamesMatter {
        /// The node index.
        node: u8,
        /// The event, and how the outcomes differ.
        details: String,
    },
    /// A handler or the application depends on the order of a list that is marked as a set.
    #[error(
        "node {node} acts differently when a list that is marked as a set is in another order; \
         ignore the order, or also mark the list that is derived from it with `as_set` ({details})"
    )]
    #[non_exhaustive]
    OrderMatters {
        /// The node index.
        node: u8,
        /// The event, and how the outcomes differ.
        details: String,
    },
    /// A value does not survive serialisation and deserialisation.
    #[error(
        "a node, the state of its application or a message cannot be serialised and deserialised \
         with nodes renamed; check its `Serialize` and `Deserialize`"
    )]
    Unreadable,
}

impl fmt::Debug for WorldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl From<Unreadable> for WorldError {
    fn from(Unreadable: Unreadable) -> Self {
        Self::Unreadable
    }
}
