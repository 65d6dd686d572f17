//! The error of a search that has reached a limit, with advice on how to make the check smaller.

use std::fmt;

use rumormill_engine::explore::Limit;
use rumormill_engine::random::count;
use rumormill_engine::world::{Engine, Growth};

use super::CheckError;

/// A search that has reached a limit. Its message says what was covered, and how to make the check
/// smaller.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Incomplete {
    /// How many states were found.
    pub states: u32,
    /// All runs of up to this many steps were explored.
    pub depth: u32,
    /// The limit that was hit.
    pub limit: Limit,
    open: OpenKinds,
    /// The field that was still growing at the limit.
    growth: Option<Growth>,
}

/// The kinds of the stated properties that a search was to decide.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct OpenKinds {
    pub(super) invariants: bool,
    /// Invariants or `sometimes` properties.
    pub(super) safety: bool,
    pub(super) liveness: bool,
}

impl Incomplete {
    /// An error with advice for all kinds of properties.
    pub(super) fn new(states: u32, depth: u32, limit: Limit) -> Self {
        let open = OpenKinds { invariants: true, safety: true, liveness: true };
        Self { states, depth, limit, open, growth: None }
    }
}

impl CheckError {
    /// Makes the error of an incomplete search name the field that was growing in this engine.
    pub(super) fn with_growth(mut self, engine: &Engine) -> Self {
        if let Self::Incomplete(search) = &mut self {
            search.growth = engine.growth();
        }
        self
    }

    /// Makes the advice of an incomplete search fit these kinds of properties.
    pub(super) fn with_open_kinds(mut self, open: OpenKinds) -> Self {
        if let Self::Incomplete(search) = &mut self {
            search.open = open;
        }
        self
    }
}

impl fmt::Display for Incomplete {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { states, depth, limit, open, growth } = self;
        write!(f, "incomplete: {states} states were found when the limit of {limit} was hit")?;
        if open.invariants {
            let steps = count(*depth, "step");
            write!(
                f,
                "\n  no invariant fails in runs of up to {steps}, within the bound `in_flight`"
            )?;
        }
        if let Some(growth) = growth {
            write!(
                f,
                "\n  note: {growth}\n  \
                 help: if only faults make `{0}` grow, give it a `bound`\n  \
                 help: if `{0}` grows by design, as a heartbeat does, use `stress` and `simulate`",
                growth.field
            )?;
        }
        f.write_str("\n  help: use fewer nodes, requests or restarts, or raise `limits`")?;
        if open.safety {
            f.write_str(
                "\n  help: for safety, limit a counter that only grows with `bound`, \
                 or take random walks with `sample`",
            )?;
        }
        if open.liveness {
            f.write_str(
                "\n  help: for liveness, try `in_flight(1)`, `eventually_always_if_random` or `stress`",
            )?;
        }
        Ok(())
    }
}

impl std::error::Error for Incomplete {}
