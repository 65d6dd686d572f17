//! Implements [`ClusterCheck::explore`]. Where possible, properties are decided for any number of
//! messages in flight. The remaining properties are decided in the [bounded world](super::bounded),
//! which limits that number.

use rumormill_core::Protocol;

use super::summary::{Covered, Explored};
use super::{CheckError, ClusterCheck, Summary};
use crate::ModelPeer;
use crate::world::WorldError;
use crate::world::hosted::{Hosting, SafetyProperties, Undecided, Verdict};

/// The number of random walks that follow if the unbounded search gives up.
const FALLBACK_WALKS: u64 = 200;

/// The result of the unbounded search, if it found no violation.
enum Unbounded {
    /// The search was complete. `unwitnessed` has a bit set for each `sometimes` property that
    /// never held.
    Decided {
        states: u32,
        has_messages: bool,
        unwitnessed: u64,
    },
    GaveUp(Undecided),
    NotTried,
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Checks every state: every order of events, every allowed fault, and every outcome of every
    /// random choice.
    ///
    /// `always`, `sometimes` and `linearizable` are decided for any number of messages in flight. Liveness
    /// needs a [bound on that number](Self::in_flight). The summary says which properties rest on the bound.
    ///
    /// Timers can fire at any time. Liveness is checked under three fairness assumptions:
    ///
    /// - Every node's view of the members is eventually correct.
    /// - A timer that is armed infinitely often eventually fires.
    /// - A message that is sent infinitely often eventually arrives.
    ///
    /// The search also calls handlers speculatively, with messages that could not really arrive in
    /// that state. A handler must terminate on such input, but may panic. These panics do not fail
    /// the check, and the process's panic hook is wrapped to hide them.
    ///
    /// # Errors
    /// - A property fails, or its predicate panics.
    /// - The protocol panics, tries to change its neighbours, or uses a contact (a bare address
    ///   instead of a member's identity).
    /// - The protocol never accepts its requests, or never answers its calls.
    /// - A limit is reached, or a setting is invalid.
    pub fn explore(&self) -> Result<Summary, CheckError> {
        let hosting = self.model_settings()?;
        let hosting = Hosting { lazy_views: hosting.false_suspicions, ..hosting };
        let liveness = self.liveness_names().next();
        if let Some(name) = liveness.filter(|_| !self.bounds.is_empty()) {
            return Err(CheckError::UndecidableLiveness(name));
        }
        let explored = match self.explore_unbounded(hosting)? {
            Unbounded::Decided { states, has_messages, unwitnessed } => {
                let needs_graph = liveness.is_some() || self.cross_check;
                let bounded = needs_graph.then(|| self.explore_bounded(hosting)).transpose()?;
                self.require_witnesses(unwitnessed)?;
                Explored::Unbounded { states, has_messages, bounded: bounded.map(|it| it.0) }
            }
            undecided => {
                let (bounded, unwitnessed) = self.explore_bounded(hosting)?;
                let gave_up = if let Unbounded::GaveUp(why) = undecided {
                    // The bounded search misses bugs that need more messages in flight, but a
                    // random walk may find them. Only a violation counts here. Other errors prove
                    // nothing, since the walks may miss a `sometimes` property by chance.
                    if let Err(violation @ CheckError::Violated(_)) = self.sample(0..FALLBACK_WALKS)
                    {
                        return Err(violation);
                    }
                    Some(why.to_string())
                } else {
                    None
                };
                self.require_witnesses(unwitnessed)?;
                Explored::Bounded { bounded, gave_up }
            }
        };
        Ok(self.summary(Covered::States(explored)))
    }

    fn explore_unbounded(&self, hosting: Hosting) -> Result<Unbounded, CheckError> {
        if !hosting.loss || hosting.in_flight.is_some() || self.safety_names().next().is_none() {
            return Ok(Unbounded::NotTried);
        }
        let world = self.world(hosting)?;
        let mut properties = SafetyProperties::new(self.world_properties());
        match world.engine().search_unbounded(&mut properties, self.limits) {
            Ok(Verdict::Holds { states, has_messages }) => {
                Ok(Unbounded::Decided { states, has_messages, unwitnessed: properties.unwitnessed })
            }
            Ok(Verdict::Violated(violation)) => Err(self.refutation(&world, violation, None)?),
            Err(Undecided::World(WorldError::OrderMatters { .. })) if hosting.lazy_views => {
                self.explore_unbounded(Hosting { lazy_views: false, ..hosting })
            }
            Err(why) => Ok(Unbounded::GaveUp(why)),
        }
    }
}
