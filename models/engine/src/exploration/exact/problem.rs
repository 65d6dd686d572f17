//! Translates queries about a Markov decision process into Bellman equations.
//!
//! Graph analysis gives some states a known value, such as probability 0 or 1. The other states
//! become the unknowns. A query returns `None` if the solver exceeds its limits.
//!
//! A *choice* is an action that the scheduler can pick in a state. An *end component* is a set of
//! states in which the scheduler can keep a run for ever. *Collapsing* it gives all its states one
//! shared unknown.

use super::number::Number;
use super::system::{System, Unknowns};
use super::{Optimum, Reward, Strategy};
use crate::Weight;
use crate::graph::Graph;
use crate::graph::backward::Predecessors;
use crate::graph::qualitative::{
    can_avoid, can_avoid_by, can_be_certain, can_reach, can_reach_through, certain, members,
    reachable_without,
};

/// A reachability problem: a state graph, and the set of its goal states.
pub(super) struct Problem<'a> {
    graph: &'a Graph,
    backward: Predecessors,
    goal: Vec<bool>,
    /// The states that a run can visit before it first reaches the goal.
    before: Vec<bool>,
}

impl<'a> Problem<'a> {
    pub(super) fn new(graph: &'a Graph, goal: Vec<bool>) -> Self {
        let before = reachable_without(graph, &goal);
        Self { graph, backward: Predecessors::of(graph), goal, before }
    }

    /// The problem whose goal also holds where no run has any further cost before this problem's goal.
    pub(super) fn ending_when_free(&self, reward: Reward) -> Self {
        let is_costly = |choice| self.cost(reward, choice) != Weight::ZERO;
        let costly = self.before_goal(|state| self.graph.choices_of(state as u32).any(is_costly));
        let may_cost =
            can_reach_through(&self.backward, &costly, |state| !self.goal[state as usize]);
        Self::new(self.graph, may_cost.into_iter().map(|may_cost| !may_cost).collect())
    }

    /// The number of transitions out of the states that are reachable before the goal.
    pub(super) fn transitions(&self) -> usize {
        let states = members(&self.before).into_iter();
        states.map(|state| self.graph.successors(state).len()).sum()
    }

    /// Whether the goal is reached with probability 1, so that the expected cost is finite. For
    /// `Strategy::Min` this must hold under some scheduler, and for `Strategy::Max` under every
    /// scheduler.
    pub(super) fn is_certain(&self, strategy: Strategy) -> bool {
        let certain = match strategy {
            Strategy::Min => can_be_certain(self.graph, &self.backward, &self.goal),
            Strategy::Max => certain(self.graph, &self.backward, &self.goal),
            Strategy::Uniform => self.certain_by_chance(),
        };
        self.graph.first().iter().all(|&(state, _)| certain[state as usize])
    }

    /// The probability that the goal is reached.
    pub(super) fn probability<V: Number>(&self, strategy: Strategy) -> Option<V> {
        let Self { graph, backward, goal, .. } = self;
        let (never_reaches, certain) = match strategy {
            Strategy::Min => (can_avoid(graph, backward, goal), certain(graph, backward, goal)),
            Strategy::Max => (self.never_reaches(), can_be_certain(graph, backward, goal)),
            Strategy::Uniform => (self.never_reaches(), self.certain_by_chance()),
        };
        let unknown = self.before_goal(|state| !never_reaches[state] && !certain[state]);
        // An end component would give the equations several solutions, so it is collapsed. Only the
        // maximum needs this. A minimising scheduler would stay in the component for ever and miss
        // the goal, so those states already have the known value 0.
        let unknowns = match strategy {
            Strategy::Max => Unknowns::collapsed(graph, &unknown, |_| true, |_| true),
            Strategy::Min | Strategy::Uniform => Unknowns::each(graph, &unknown),
        };
        let known = |state: u32| {
            let is_known = unknowns.index_of(state).is_none();
            is_known.then(|| if certain[state as usize] { one() } else { V::nothing() })
        };
        let system = System::new(graph, &unknowns, |_| V::nothing(), |_, target| known(target));
        let values = strategy.solve(&system)?;
        Some(self.initial_value(|state| match unknowns.index_of(state) {
            Some(index) => values[index].clone(),
            None => known(state).unwrap_or_else(V::nothing),
        }))
    }

    /// The expected cost of reaching the goal. The caller must have checked with `is_certain` that
    /// the goal is reached with probability 1.
    pub(super) fn expected<V: Number>(&self, strategy: Strategy, reward: Reward) -> Option<V> {
        let graph = self.graph;
        let unknowns = if strategy == Strategy::Min {
            // A scheduler could lower the cost by never reaching the goal, which must not count. So
            // forbid the choices that risk missing the goal. Also collapse the cycles that cost
            // nothing, where a run could stay for ever.
            let certain = can_be_certain(graph, &self.backward, &self.goal);
            let allowed = |choice: usize| {
                graph.targets_of(choice).iter().all(|&target| certain[target as usize])
            };
            let free = |choice| allowed(choice) && self.cost(reward, choice) == Weight::ZERO;
            let unknown = self.before_goal(|state| certain[state]);
            Unknowns::collapsed(graph, &unknown, free, allowed)
        } else {
            Unknowns::each(graph, &self.before)
        };
        let cost = |choice| V::of(&self.cost(reward, choice));
        let known = |_, target| unknowns.index_of(target).is_none().then(V::nothing);
        let system = System::new(graph, &unknowns, cost, known);
        let values = strategy.solve(&system)?;
        Some(self.initial_value(|state| match unknowns.index_of(state) {
            Some(index) => values[index].clone(),
            None => V::nothing(),
        }))
    }

    /// The probability that the goal is reached within 0, 1, … `most` rounds.
    ///
    /// The equations are solved once for each number `k` of remaining rounds. After a choice that
    /// begins a new round, only `k - 1` rounds remain. So the value of such a choice is a constant,
    /// taken from the previous solution.
    pub(super) fn within_rounds<V: Number>(
        &self,
        strategy: Strategy,
        most: usize,
    ) -> Option<Vec<V>> {
        let Self { graph, backward, goal, .. } = self;
        let begins_round = |choice: usize| graph.price_of(choice).rounds != Weight::ZERO;
        let never_reaches = if strategy == Strategy::Min {
            can_avoid_by(graph, backward, goal, |choice| !begins_round(choice))
        } else {
            let begins = |state| graph.choices_of(state).any(begins_round);
            let exits: Vec<bool> =
                (0..graph.states()).map(|state| goal[state as usize] || begins(state)).collect();
            can_reach(backward, &exits).into_iter().map(|reaches| !reaches).collect()
        };
        let unknown = self.before_goal(|state| !never_reaches[state]);
        let unknowns = if strategy == Strategy::Max {
            Unknowns::collapsed(graph, &unknown, |choice| !begins_round(choice), |_| true)
        } else {
            Unknowns::each(graph, &unknown)
        };
        let value_of = |state: u32, values: &[V]| match unknowns.index_of(state) {
            Some(index) => values[index].clone(),
            None if goal[state as usize] => one(),
            None => V::nothing(),
        };
        let known = |choice, target: u32| {
            if begins_round(choice) {
                return Some(V::nothing());
            }
            let is_known = unknowns.index_of(target).is_none();
            is_known.then(|| if goal[target as usize] { one() } else { V::nothing() })
        };
        let mut system = System::new(graph, &unknowns, |_| V::nothing(), known);
        let mut answers = Vec::new();
        loop {
            let values = strategy.solve(&system)?;
            answers.push(self.initial_value(|state| value_of(state, &values)));
            if answers.len() > most {
                return Some(answers);
            }
            system.set_constants(&unknowns, |choice| {
                let after_round = || mean(graph.outcomes_of(choice), |s| value_of(s, &values));
                begins_round(choice).then(after_round)
            });
        }
    }

    fn cost(&self, reward: Reward, choice: usize) -> Weight {
        reward.of(self.graph.price_of(choice))
    }

    /// The states from which the goal is unreachable.
    fn never_reaches(&self) -> Vec<bool> {
        can_reach(&self.backward, &self.goal).into_iter().map(|reaches| !reaches).collect()
    }

    /// The states that reach the goal with probability 1 under the uniform scheduler.
    fn certain_by_chance(&self) -> Vec<bool> {
        let may_fail = can_reach_through(&self.backward, &self.never_reaches(), |state| {
            !self.goal[state as usize]
        });
        may_fail.into_iter().map(|fails| !fails).collect()
    }

    fn before_goal(&self, also: impl Fn(usize) -> bool) -> Vec<bool> {
        let numbered = self.before.iter().enumerate();
        numbered.map(|(state, &is_before)| is_before && also(state)).collect()
    }

    /// The mean value over the initial states.
    fn initial_value<V: Number>(&self, value: impl Fn(u32) -> V) -> V {
        mean(self.graph.first().iter().map(|(state, weight)| (*state, weight)), value)
    }
}

impl Strategy {
    fn solve<V: Number>(self, system: &System<V>) -> Option<Vec<V>> {
        match self {
            Self::Min => V::solve(system, Optimum::Min),
            Self::Max => V::solve(system, Optimum::Max),
            // After averaging, each unknown has one choice, so minimum and maximum are equal.
            Self::Uniform => V::solve(&system.averaged(), Optimum::Min),
        }
    }
}

/// The mean value over states with these weights.
fn mean<'a, V: Number>(
    states: impl Iterator<Item = (u32, &'a Weight)>,
    value: impl Fn(u32) -> V,
) -> V {
    states.fold(V::nothing(), |mut sum, (state, weight)| {
        sum.add_product(&V::of(weight), &value(state));
        sum
    })
}

fn one<V: Number>() -> V {
    V::of(&Weight::ONE)
}
