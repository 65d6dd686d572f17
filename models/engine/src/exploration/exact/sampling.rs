//! Monte Carlo sampling of a *world* (a model of a cluster). In each step of a run, one enabled
//! action is chosen uniformly. The nodes use a real random number generator.
//!
//! Sampling cross-checks the exact solver. Both use the same nodes, enabled actions and reachable
//! states, but sampling uses none of the solver's probabilities, costs or equations.

use std::collections::HashMap;

use rumormill_contract::rand::SeedableRng;
use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::{FromRng, Protocol, Randomness};

use super::{Estimate, Reward};
use crate::ModelPeer;
use crate::graph::Graph;
use crate::graph::backward::Predecessors;
use crate::graph::qualitative::can_reach;
use crate::space::Space;
use crate::world::{Action, Application, RunCost, Successors, World, WorldError};

/// The maximum number of actions in one run. Each run terminates with probability 1, so a longer
/// one is an error.
pub const MAX_ACTIONS: u32 = 10_000_000;

/// Why a random run failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SampleError {
    /// The world is invalid.
    #[error(transparent)]
    World(#[from] WorldError),
    /// A random run reached a state that is missing from the explored graph.
    #[error(
        "a random run reached a state that the exploration did not find; pass the complete graph \
         of the same world"
    )]
    Unexplored,
    /// The run exceeded `MAX_ACTIONS`. The goal was still reachable, but had not been reached.
    #[error("a random run did not end within {MAX_ACTIONS} actions")]
    Endless,
}

/// The results of random runs. Each run ended either at the goal, or in a state from which the goal
/// was unreachable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sample {
    runs: usize,
    /// The costs of the runs that reached the goal.
    reached: Vec<RunCost>,
}

/// A deterministic random number generator for random runs.
#[must_use]
pub fn seeded(seed: u64) -> FromRng<Xoshiro256PlusPlus> {
    FromRng(Xoshiro256PlusPlus::seed_from_u64(seed))
}

/// Makes random runs through an explored world. The *goal* is a state in which the property with
/// index `property` holds. A run ends when it reaches the goal, or when the goal has become
/// unreachable.
///
/// # Errors
/// When the world is not the one that was explored.
pub fn sample<X: Protocol<ModelPeer>, A: Application<X>>(
    world: &World<X, A>,
    graph: &Graph,
    property: usize,
    runs: u32,
    random: &mut dyn Randomness,
) -> Result<Sample, SampleError> {
    sample_space(world, graph, property, runs, random)
}

/// Like [`sample`], for a type-erased world.
///
/// # Errors
/// As [`sample`].
pub fn sample_space(
    space: &dyn Space,
    graph: &Graph,
    property: usize,
    runs: u32,
    random: &mut dyn Randomness,
) -> Result<Sample, SampleError> {
    let mut sampler = Sampler::new(space, graph, property);
    let mut reached = Vec::new();
    for _ in 0..runs {
        reached.extend(sampler.run(random)?);
    }
    Ok(Sample { runs: runs as usize, reached })
}

impl Sample {
    /// The estimated probability that the goal is reached.
    #[must_use]
    pub fn probability(&self) -> Estimate {
        Estimate::share(self.reached.len(), self.runs)
    }

    /// The estimated probability that the goal is reached within `most` rounds.
    #[must_use]
    pub fn within_rounds(&self, most: u64) -> Estimate {
        let in_time = self.reached.iter().filter(|total| total.rounds <= most);
        Estimate::share(in_time.count(), self.runs)
    }

    /// The estimated cost until the goal; `None` where a run missed it, or with fewer than two runs.
    #[must_use]
    pub fn expected(&self, reward: Reward) -> Option<Estimate> {
        let is_certain = self.reached.len() == self.runs && self.runs > 1;
        let total = self.reached.iter().map(|total| reward.in_all(total));
        is_certain.then(|| Estimate::mean(total))
    }
}

/// How a run continues in a state.
enum Continuation {
    /// The run ends at the goal.
    Goal,
    /// The run ends, because the goal can no longer be reached.
    Unreachable,
    /// The run continues with one of these actions, drawn uniformly.
    Open(Vec<Action>),
}

/// Makes random runs through a world, and uses its explored graph to know when to stop.
struct Sampler<'a> {
    space: &'a dyn Space,
    graph: &'a Graph,
    goal: Vec<bool>,
    /// The states from which the goal is reachable.
    can_reach_goal: Vec<bool>,
    /// The cached continuation of each encoded state that a run has visited.
    continuations: HashMap<Vec<u8>, Continuation>,
    successors: Successors,
}

impl<'a> Sampler<'a> {
    fn new(space: &'a dyn Space, graph: &'a Graph, property: usize) -> Self {
        let goal = graph.where_holds(property);
        let can_reach_goal = can_reach(&Predecessors::of(graph), &goal);
        let (continuations, successors) = (HashMap::new(), Successors::default());
        Self { space, graph, goal, can_reach_goal, continuations, successors }
    }

    /// The cost of a run to the goal; `None` if the run missed it.
    fn run(&mut self, random: &mut dyn Randomness) -> Result<Option<RunCost>, SampleError> {
        let mut state = self.space.begin(random)?;
        let mut total = RunCost::default();
        for _ in 0..MAX_ACTIONS {
            let actions = match self.continuation(&state)? {
                Continuation::Goal => return Ok(Some(total)),
                Continuation::Unreachable => return Ok(None),
                Continuation::Open(actions) => actions,
            };
            let action = one_of(actions, random);
            let (next, cost) = self.space.take(&state, action, random)?;
            state = next;
            total += cost;
        }
        Err(SampleError::Endless)
    }

    fn continuation(&mut self, state: &[u8]) -> Result<&Continuation, SampleError> {
        if !self.continuations.contains_key(state) {
            let continuation = self.find(state)?;
            self.continuations.insert(state.to_vec(), continuation);
        }
        Ok(&self.continuations[state])
    }

    fn find(&mut self, state: &[u8]) -> Result<Continuation, SampleError> {
        let class = self.space.class_of(state)?;
        let number = self.graph.find(&class.representative).ok_or(SampleError::Unexplored)?;
        if self.goal[number as usize] {
            return Ok(Continuation::Goal);
        }
        if !self.can_reach_goal[number as usize] {
            return Ok(Continuation::Unreachable);
        }
        self.space.expand(state, &mut self.successors)?;
        Ok(Continuation::Open(self.successors.choices().map(|choice| choice.action).collect()))
    }
}

/// Chooses an action uniformly.
fn one_of(actions: &[Action], random: &mut dyn Randomness) -> Action {
    match actions {
        [action] => *action,
        _ => actions[random.below(actions.len() as u32) as usize],
    }
}
