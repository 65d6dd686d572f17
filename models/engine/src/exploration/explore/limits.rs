//! The resource limits, progress reports and errors of an *exploration*: the model checker's search
//! through all states of a modelled cluster, the *world*.

use std::fmt;

use super::{MAX_PROPERTIES, WorldError};

/// Resource limits of an exploration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The maximum number of states.
    pub states: usize,
    /// The maximum memory for states and transitions, in bytes; checked every [`WATCH_EVERY`]
    /// states.
    pub bytes: usize,
    /// Whether to stop at the first violation of an [invariant](super::PropertyKind::Always). Its
    /// verdict is then the only one.
    ///
    /// A `ClusterCheck` always stops there. With this setting, it also stops at a counterexample to a liveness
    /// property, instead of trying that property under stronger assumptions.
    pub first_refutation: bool,
}

impl Default for Limits {
    /// Sixteen million states, and 4 GB. On a 32-bit target, the memory limit is 1 GB.
    fn default() -> Self {
        let gigabytes = if usize::BITS > 32 { 4 } else { 1 };
        Self { states: 16_000_000, bytes: gigabytes << 30, first_refutation: false }
    }
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} states and {} MB", self.states, self.bytes >> 20)
    }
}

/// The progress of an exploration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Progress {
    /// How many states were found.
    pub states: u32,
    /// How many of the found states are not expanded yet.
    pub frontier: u32,
    /// How many transitions were found.
    pub transitions: usize,
    /// How many bytes of memory are reserved for the states and transitions.
    pub bytes: usize,
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { states, frontier, transitions, bytes } = self;
        let megabytes = bytes >> 20;
        write!(
            f,
            "{states} states found, {frontier} of them not expanded yet, {transitions} transitions, \
             {megabytes} MB"
        )
    }
}

/// The number of expanded states between two progress reports and memory checks.
pub const WATCH_EVERY: u32 = 1 << 14;

/// A limit that was hit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Limit {
    /// [`Limits::states`].
    States(usize),
    /// [`Limits::bytes`].
    Bytes(usize),
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::States(most) => write!(f, "{most} states"),
            Self::Bytes(most) => write!(f, "{most} bytes of memory"),
        }
    }
}

/// Why an exploration failed. `{:?}` prints the message too, so that it shows when `main` returns
/// the error.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ExploreError {
    /// The world is invalid.
    #[error(transparent)]
    World(#[from] WorldError),
    /// A limit was hit, so there is no verdict on any property.
    #[error(
        "incomplete: {states} states were found, {frontier} of them not expanded yet, when the limit of \
         {limit} was hit; make the world smaller (docs/check/worlds.md lists the ways and what each saves) or \
         raise `Limits`"
    )]
    #[non_exhaustive]
    Incomplete {
        /// How many states were found.
        states: u32,
        /// How many of the found states were not expanded.
        frontier: u32,
        /// All runs of up to this many steps were explored.
        depth: u32,
        /// The limit that was hit.
        limit: Limit,
    },
    /// The world has no transition, so each verdict would be vacuous.
    #[error(
        "the world has no transitions, so nothing was checked; set a timer when a node starts, or \
         add a request"
    )]
    Nothing,
    /// A property requires a minimum probability, and cannot be decided. The probability was
    /// computed as an interval, and the required minimum lies inside that interval.
    #[error(
        "the property \"{0}\" is undecided: the computed interval of its probability contains the \
         bound; make the world smaller, or lower the bound"
    )]
    Undecided(&'static str),
    /// More than [`MAX_PROPERTIES`] properties.
    #[error(
        "an exploration checks at most {MAX_PROPERTIES} properties, not {0}; split them over \
         several explorations"
    )]
    TooManyProperties(usize),
    /// A property is true in one state and false in another, although symmetry or set reduction
    /// merges the two states.
    #[error(
        "the property \"{0}\" depends on the names of interchangeable nodes, or on the order of a \
         list that is marked as a set; make it independent of both, or set `symmetric` and \
         `unordered` to false"
    )]
    Distinguishes(&'static str),
    /// The world's `stop` predicate, which ends runs, is true in one state and false in another,
    /// although the search merges the two states.
    #[error(
        "`stop` depends on the names of interchangeable nodes, or on the order of a list that is \
         marked as a set; make it independent of both, or set `symmetric` and `unordered` to \
         false"
    )]
    EndDistinguishes,
    /// A property assumes strong fairness, which cannot be checked under symmetry reduction.
    #[error(
        "strong fairness applies to each node by name, which symmetry reduction does not \
         preserve; set `symmetric` to false, or use a kind of property without fairness"
    )]
    FairnessByName,
}

impl fmt::Debug for ExploreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
