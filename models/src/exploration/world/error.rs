//! Why a world is refused, or why its exploration is.

use std::cell::RefCell;
use std::fmt;

use super::{MAX_BUDGET, MAX_FORGERIES, MAX_MACHINES, MAX_SYMMETRIC};
use crate::ModelPeer;
use crate::draws::DrawError;
use crate::peer::LAST_PLACE;
use crate::renaming::Unreadable;

/// Why a world cannot be built or examined.
///
/// Where two steps of a machine differ that must not, the message names the event, what was different
/// before it, and both outcomes. It does so on the thread that found the error, until the thread finds
/// another one: to keep the details for longer, keep the text. `{:?}` prints the message, too, since a `main`
/// that returns the error prints that.
#[derive(Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WorldError {
    /// Too few or too many machines.
    #[error("a world has 1 to {MAX_MACHINES} machines, not {0}")]
    Size(usize),
    /// A machine that is not at its place in the list.
    #[error("the machine at place {0} must be ModelPeer({0})")]
    Identity(usize),
    /// Too many requests to keep track of.
    #[error("a world makes at most 32 first requests, and 32 others, not {0}")]
    Requests(usize),
    /// A request to a machine that is not in the group.
    #[error("a request goes to node {0}, which is not in the group")]
    Stranger(u8),
    /// A machine that starts late, but is not in the group, or has first requests.
    #[error("node {0} starts late: it must be in the group, and without first requests")]
    Latecomer(u8),
    /// A later life that does not follow an earlier one, or is listed twice.
    #[error("{0} is not the next life of a machine of the group, or is listed twice")]
    LaterLife(ModelPeer),
    /// Restarts without what they need.
    #[error(
        "restarts need a budget, crashes and, unless they are durable, machines for the later lives: set all or none of them"
    )]
    Restarts,
    /// Too many forged messages, or one that cannot be received.
    #[error(
        "forgery {0} does not go to a place of the group, claims to be from place {LAST_PLACE}, or \
         exceeds the limit of {MAX_FORGERIES} forgeries"
    )]
    Forgery(usize),
    /// A probability with a fraction that exceeds 128 bits.
    #[error("a probability is too fine for an exact fraction of 128 bits; use rounder ones")]
    Probability,
    /// A budget that is too large to be counted.
    #[error("a budget is at most {MAX_BUDGET} faults, not {0}; use Fault::Unlimited")]
    Budget(u8),
    /// Crashes without a budget: there is at most one for each life of a machine.
    #[error("crashes need a budget: use Fault::AtMost")]
    UnlimitedCrashes,
    /// A choice in lockstep, which has none.
    #[error(
        "in lockstep the only fault is loss by chance, all machines start at the beginning, and all \
         requests are first requests"
    )]
    NotInLockstep,
    /// A handler that depends on something besides state, event and draws, or that draws without end.
    #[error("{error}{}", details(WorldError::Draws { node: *node, error: *error }))]
    Draws {
        /// Which machine.
        node: u8,
        /// What was found.
        error: DrawError,
    },
    /// The world forgets senders, but a handler uses them.
    #[error(
        "node {node} acts differently for different senders; set `anonymous_senders` to false{}",
        details(WorldError::SenderMatters { node: *node })
    )]
    SenderMatters {
        /// Which machine.
        node: u8,
    },
    /// A symmetric world without interchangeable machines.
    #[error(
        "no two machines are interchangeable: each starts differently, or gets a request; let machines \
         make their requests at their start, or set `symmetric` to false"
    )]
    NobodyAlike,
    /// The world forgets senders, but timers wait for messages of their machines, or it has partitions.
    #[error(
        "prompt answers and partitions depend on the senders of messages; set `anonymous_senders` to \
         false"
    )]
    SendersForgotten,
    /// More renamings than can be counted.
    #[error("symmetry is used among at most {MAX_SYMMETRIC} machines, not {0}")]
    TooManyAlike(usize),
    /// Lockstep with symmetry or unordered sets.
    #[error(
        "in lockstep the order in which messages arrive depends on names and on the order of lists; \
         set `symmetric` and `unordered` to false"
    )]
    OrderedWaves,
    /// Interchangeable machines, but a handler or the application prefers one by its name.
    #[error(
        "node {node} acts differently when interchangeable machines are renamed; treat them alike, or \
         set `symmetric` to false{}",
        details(WorldError::NamesMatter { node: *node })
    )]
    NamesMatter {
        /// Which machine.
        node: u8,
    },
    /// A handler or the application depends on the order of a list that is marked as a set.
    #[error(
        "node {node} acts differently when a list that is marked as a set is in another order; ignore \
         the order, or mark the list that comes of it with `as_set`, too{}",
        details(WorldError::OrderMatters { node: *node })
    )]
    OrderMatters {
        /// Which machine.
        node: u8,
    },
    /// A value that its own bytes do not give back.
    #[error(
        "a machine, the state of its application or a message cannot be written and read back under \
         other names; check its `Serialize` and `Deserialize`"
    )]
    Unreadable,
}

thread_local! {
    /// The latest error of the thread that has details. The error itself is `Copy` and has no room for them.
    static DETAILS: RefCell<Option<(WorldError, String)>> = const { RefCell::new(None) };
}

/// What is known about the error, to be put behind its message.
fn details(error: WorldError) -> String {
    DETAILS.with_borrow(|latest| match latest {
        Some((known, details)) if *known == error => format!(" ({details})"),
        _ => String::new(),
    })
}

impl WorldError {
    pub(super) fn with_details(self, details: String) -> Self {
        DETAILS.set(Some((self, details)));
        self
    }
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
