//! [`ClusterCheck::sample`]: checks safety properties along random walks through the *world*, the
//! model of a cluster that runs the user's protocol.

use std::ops::Range;

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::ExploreError;
use rumormill_engine::progress::ProgressPrinter;
use rumormill_engine::world::hosted::{Finding, Hosting, SafetyProperties, WalkCounts};

use super::settings::Engine;
use super::summary::Covered;
use super::{CheckError, ClusterCheck, Summary};

/// Walks share a world, which caches their steps. To bound memory, the world is rebuilt once it has
/// more than this many node states.
const MAX_LOCALS: usize = 50_000;

/// Walks in which no invariant has failed.
pub(super) struct Walks {
    counts: WalkCounts,
    /// A bit for each `sometimes` property that has held in no walk.
    pub(super) unwitnessed: u64,
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Takes one random walk per seed, with the same model and faults as
    /// [`explore`](Self::explore). Use this if the state space is too large or infinite. It can
    /// find bugs, but cannot prove an invariant. It reorders messages far more than `stress` does.
    ///
    /// A walk has up to 200 steps, and 50 more for each request. A walk that fails is shrunk, and
    /// `seed..seed + 1` repeats it. Liveness is not checked, and the summary says so.
    ///
    /// # Errors
    /// - An invariant fails or the protocol misbehaves, as in `explore`.
    /// - A `sometimes` property holds in no walk.
    /// - No walk makes all requests, or no walk answers all calls.
    /// - With short [`delays`](Self::delays), messages keep a timer waiting for ever.
    /// - The range of seeds is empty.
    /// - The check has only liveness properties.
    #[doc(alias = "random")]
    pub fn sample(&self, seeds: Range<u64>) -> Result<Summary, CheckError> {
        let ignored = self.admit(Engine::Sample)?;
        let hosting = self.model_settings()?;
        if seeds.is_empty() {
            return Err(CheckError::NoSeeds);
        } else if let (None, Some(name)) =
            (self.safety_names().next(), self.liveness_names().next())
        {
            return Err(CheckError::UndecidableLiveness(name));
        }
        let Walks { counts, unwitnessed } =
            self.walk(hosting, seeds).map_err(|error| self.review_advice(error))?;
        self.require_witnesses(unwitnessed)?;
        Ok(Summary { ignored, ..self.summary(Covered::Walks(counts)) })
    }

    /// Takes one walk per seed. Fails if a walk violates an invariant.
    pub(super) fn walk(&self, hosting: Hosting, seeds: Range<u64>) -> Result<Walks, CheckError> {
        let hosting = hosting.for_safety();
        let mut world = self.world(hosting)?;
        let mut properties = SafetyProperties::new(self.world_properties());
        let mut counts = WalkCounts::default();
        let mut progress = ProgressPrinter::on_terminal();
        for seed in seeds.clone() {
            progress.print(&format_args!("{} of {} walks", counts.walks, seeds.end - seeds.start));
            if world.locals() > MAX_LOCALS {
                world = self.world(hosting)?;
            }
            let walked = world.engine().random_walk(seed, &mut properties, &mut counts);
            match walked.map_err(ExploreError::from)? {
                None => {}
                Some(Finding::Violation(run)) => {
                    return Err(self.refutation(&world, run, Some(seed))?);
                }
                Some(Finding::Starvation(run)) => return Err(Self::starvation(&world, &run)?),
            }
        }
        Ok(Walks { counts, unwitnessed: properties.unwitnessed })
    }
}
