//! Looks for a violated invariant cheaply, before `explore` begins a search that may take minutes.
//!
//! A short search comes first, since its counterexample is a shortest one. If that search is incomplete,
//! random walks follow, which reach deep states at once.

use std::ops::Range;

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_engine::world::hosted::Hosting;
use rumormill_engine::world::nodes::orders::{Order, Orders, Treatment};

use super::exhaustive::Unbounded;
use super::{CheckError, ClusterCheck};

/// The limit of the short search.
const STATES: usize = 20_000;
const WALKS: Range<u64> = 0..200;

/// What remains to be done after the short search.
pub(super) enum Early {
    /// The short search has decided the safety properties.
    Decided(Unbounded),
    /// The full search must follow. `unwitnessed` has a bit for each `sometimes` property that has held in
    /// no walk.
    Open { unwitnessed: u64 },
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Fails only with a counterexample. The full search reports all other errors.
    pub(super) fn search_early(&self, hosting: Hosting) -> Result<Early, CheckError> {
        let limits = Limits { states: self.limits.states.min(STATES), ..self.limits };
        let mut short = Self { limits, cross_check: false, ..self.clone() };
        let unbounded = short.explore_unbounded(hosting)?;
        if let Unbounded::Decided { .. } = unbounded {
            return Ok(Early::Decided(unbounded));
        }
        short.properties.retain(|it| it.kind.is_safety());
        if short.safety_names().next().is_none() {
            return Ok(Early::Open { unwitnessed: u64::MAX });
        }
        let has_graph = unless_violated(short.explore_bounded(hosting, None))?.is_some();
        if has_graph && hosting.in_flight.is_some() {
            return Ok(Early::Open { unwitnessed: u64::MAX });
        }
        Ok(Early::Open { unwitnessed: self.try_walks()? })
    }

    /// Fails only with a counterexample. Returns a bit for each `sometimes` property that has held in no walk.
    pub(super) fn try_walks(&self) -> Result<u64, CheckError> {
        // The walks must be those of `sample`, which repeats them.
        let sampled = self.with_orders(&Orders::treating(&[Order::Views], Treatment::Drawn));
        let walks = unless_violated(sampled.walk(self.model_settings()?, WALKS))?;
        Ok(walks.map_or(u64::MAX, |it| it.unwitnessed))
    }
}

/// Passes a counterexample on as an error, and turns any other error into `None`.
fn unless_violated<T>(result: Result<T, CheckError>) -> Result<Option<T>, CheckError> {
    match result {
        Err(violation @ CheckError::Violated(_)) => Err(violation),
        other => Ok(other.ok()),
    }
}
