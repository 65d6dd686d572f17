//! Randomised testing of properties, for *worlds* (models of a cluster) that are too large to
//! explore exhaustively.
//!
//! A [`RandomCheck`] takes the [`World`]s and [`Property`]s that [`explore`](crate::explore) takes, and
//! makes one run for each seed. A run has two phases, as in TigerBeetle's simulator:
//!
//! 1. **With faults.** The seed disables some of the world's kinds of faults, and draws a rate for
//!    each remaining kind (swarm testing). All other actions are equally likely.
//! 2. **Settling.** No more faults occur. Nodes that have not started yet start, and crashed nodes
//!    restart if they can. The remaining requests are made. The run then goes on until each
//!    liveness property has held.
//!
//! | kind | it fails when the predicate |
//! |---|---|
//! | `Always` | is false in a state of a run |
//! | `Sometimes` | is true in no state of any run |
//! | `Surely`, `AlmostSurely`, `AlmostSurelyIfFair` | is true in no state of a run |
//! | `PossibleFromEverywhere`, `AgainIfFair`, `EventuallyAlways` | is true in no state after a run's last fault and request |
//!
//! A liveness property must hold within [`settle_within`](RandomCheck::settle_within) steps. So a
//! correct but slow protocol can fail, too. A check that passes proves nothing about other runs.
//!
//! A run that fails is shrunk to few nodes, faults and steps, and returned as a [`Counterexample`].
//! Each run builds a new world, so memory use depends on the length of a run and not on the number
//! of runs.

mod fault;
mod report;
mod run;
mod shrink;
mod step;
mod swarm;

use std::ops::Range;
use std::sync::Arc;

use rumormill_contract::Protocol;

pub use fault::FaultKind;
pub use report::count;
pub use report::{Counterexample, Failure, Size, Summary};

use crate::ModelPeer;
use crate::explore::MAX_PROPERTIES;
use crate::property::{Property, PropertyInfo, PropertyKind};
use crate::world::{Application, Engine, Scheduler, Tests, World, WorldError};
use run::Run;

/// A randomised check: the number of runs, their cluster size and their length.
#[derive(Clone, PartialEq, Eq, Debug)]
#[must_use]
pub struct RandomCheck {
    nodes: u8,
    fewest_nodes: u8,
    seeds: Range<u64>,
    steps: u32,
    settle_within: u32,
}

impl RandomCheck {
    /// A check with this number of nodes, at most [`MAX_MACHINES`](crate::world::MAX_MACHINES).
    pub fn new(nodes: u8) -> Self {
        Self { nodes, fewest_nodes: 2, seeds: 0..100, steps: 2_000, settle_within: 10_000 }
    }

    /// One run for each of these seeds; `0..100` by default. `seed..seed + 1` repeats a failure.
    pub fn seeds(self, seeds: Range<u64>) -> Self {
        Self { seeds, ..self }
    }

    /// The maximum number of steps in the fault phase of a run; 2,000 by default.
    pub fn steps(self, steps: u32) -> Self {
        Self { steps, ..self }
    }

    /// The number of steps after the faults within which each liveness property must hold; 10,000
    /// by default.
    pub fn settle_within(self, steps: u32) -> Self {
        Self { settle_within: steps, ..self }
    }

    /// The fewest nodes that a counterexample is shrunk to; 2 by default.
    pub fn fewest_nodes(self, fewest_nodes: u8) -> Self {
        Self { fewest_nodes, ..self }
    }

    /// Checks the properties in random runs.
    ///
    /// `world` builds a new world with the given number of nodes, and must be deterministic.
    /// Shrinking also calls it with fewer nodes. If it returns an error for such a size, that size
    /// is skipped.
    ///
    /// # Errors
    /// When a property fails, when a kind of fault that the world allows never occurred, or when the
    /// world or a property does not suit random runs.
    pub fn run<X: Protocol<ModelPeer>, A: Application<X>>(
        &self,
        world: impl Fn(u8) -> Result<World<X, A>, WorldError>,
        properties: Vec<Property<X, A>>,
    ) -> Result<Summary, Failure> {
        let infos = PropertyInfo::by(&properties);
        let tests = World::tests(properties.into_iter().map(|property| property.holds));
        let engine = &|nodes| Ok(world(nodes)?.engine().clone());
        Target { check: self, engine, properties: infos, tests }.run_all()
    }
}

/// The system under test: a type-erased world factory, with the properties to check.
struct Target<'a> {
    check: &'a RandomCheck,
    engine: &'a dyn Fn(u8) -> Result<Arc<Engine>, WorldError>,
    properties: Vec<PropertyInfo>,
    /// The predicates of the properties, in the same order.
    tests: Tests,
}

impl Target<'_> {
    /// Makes one run for each seed. Also fails if the runs were vacuous: if a `Sometimes` property
    /// never held, or an allowed fault never occurred.
    fn run_all(&self) -> Result<Summary, Failure> {
        self.validate_properties()?;
        let engine = self.world(self.check.nodes)?;
        let allowed = FaultKind::ALL.into_iter().filter(|&fault| engine.allows(fault));
        let (mut summary, mut held) = (Summary::new(self.check.nodes, allowed), 0);
        for seed in self.check.seeds.clone() {
            let run = Run::begin(self, self.check.nodes, seed, None)?.at_random()?;
            if let Some(violation) = run.violation {
                return Err(Failure::Violated(Box::new(self.shrink(run, violation)?)));
            }
            summary.add(&run.steps);
            held |= run.held;
        }
        if summary.runs() == 0 {
            return Err(Failure::NoSeeds);
        }
        if let Some(index) =
            first(self.properties_where(|it| it == PropertyKind::Sometimes) & !held)
        {
            return Err(Failure::NeverHeld(self.properties[index].name));
        }
        let missing = summary.faults().find(|&(_, times)| times == 0);
        missing.map_or(Ok(summary), |(fault, _)| Err(Failure::FaultNeverOccurred(fault)))
    }

    fn validate_properties(&self) -> Result<(), Failure> {
        if !(1..=MAX_PROPERTIES).contains(&self.properties.len()) {
            return Err(Failure::Properties(self.properties.len()));
        }
        let bounded = first(self.properties_where(|it| matches!(it, PropertyKind::AtLeast(_))));
        bounded.map_or(Ok(()), |index| Err(Failure::Probability(self.properties[index].name)))
    }

    /// Builds a new world of this size, and rejects it if it does not suit random runs.
    fn world(&self, nodes: u8) -> Result<Arc<Engine>, Failure> {
        let engine = (self.engine)(nodes)?;
        if engine.scheduler() == Scheduler::Lockstep {
            return Err(Failure::Lockstep);
        }
        if engine.has_random_faults() { Err(Failure::FaultByChance) } else { Ok(engine) }
    }

    /// The bit set of the properties whose kind matches.
    fn properties_where(&self, is_meant: impl Fn(PropertyKind) -> bool) -> u64 {
        let properties = self.properties.iter().enumerate();
        properties
            .fold(0, |bits, (index, property)| bits | u64::from(is_meant(property.notion)) << index)
    }
}

/// The lowest index in a bit set of properties.
fn first(properties: u64) -> Option<usize> {
    (properties != 0).then(|| properties.trailing_zeros() as usize)
}
