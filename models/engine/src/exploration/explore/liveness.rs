//! Decides each kind of property on the complete state graph, by searching for a counterexample or
//! a witness.
//!
//! A run *reaches* a property when it visits a state in which the property's predicate holds. Such
//! states are the *goal*. An *adversary* controls scheduling and faults, but not the nodes' random
//! *draws*. A *lasso* is a run that ends in a cycle.

use std::collections::HashSet;

use rumormill_contract::Bias;

use super::cycle::{append_fair_cycle, append_fair_cycle_through_end};
use super::fairness::Fairness;
use super::runs::{extend_by_closed_choices, extend_within, run_through, run_to};
use super::{Graph, PropertyKind, Run, Verdict};
use crate::Weight;
use crate::exact::{Effort, Exact};
use crate::graph::backward::Predecessors;
use crate::graph::qualitative::{can_avoid, can_reach, members, reachable_without};

/// Checks the property with this index. Returns `None` if an `AtLeast` property is undecided,
/// because its threshold lies within the computed probability interval.
pub(super) fn check_property(
    fairness: Fairness<'_>,
    index: usize,
    property: &'static str,
    notion: PropertyKind,
) -> Option<Verdict> {
    let graph = fairness.graph;
    let (holds, evidence) = match notion {
        PropertyKind::Always => refuted(always(graph, index)),
        PropertyKind::Sometimes => shown(sometimes(graph, index)),
        PropertyKind::PossibleFromEverywhere => refuted(stuck(graph, index)),
        PropertyKind::Surely => refuted(avoided(graph, index)),
        PropertyKind::AlmostSurely => refuted(avoided_by_chance(graph, index)),
        PropertyKind::AlmostSurelyIfFair => refuted(avoided_fairly(fairness, index, Since::Start)),
        PropertyKind::EventuallyAlways => refuted(left_fairly(fairness, index)),
        PropertyKind::AgainIfFair => refuted(avoided_fairly(fairness, index, Since::Ever)),
        PropertyKind::AtLeast(bias) => (is_as_likely(graph, index, bias)?, None),
    };
    Some(Verdict { property, notion, holds, evidence })
}

fn refuted(counterexample: Option<Run>) -> (bool, Option<Run>) {
    (counterexample.is_none(), counterexample)
}

fn shown(witness: Option<Run>) -> (bool, Option<Run>) {
    (witness.is_some(), witness)
}

/// A shortest run to a state where the property does not hold.
fn always(graph: &Graph, property: usize) -> Option<Run> {
    let wrong = (0..graph.states()).find(|&state| !graph.holds(property, state));
    wrong.map(|state| run_to(graph, state))
}

/// A shortest run to a state where the property holds.
fn sometimes(graph: &Graph, property: usize) -> Option<Run> {
    let right = (0..graph.states()).find(|&state| graph.holds(property, state));
    right.map(|state| run_to(graph, state))
}

/// A shortest run to a state from which no run leads to the property.
fn stuck(graph: &Graph, property: usize) -> Option<Run> {
    let reaches = can_reach(&Predecessors::of(graph), &graph.where_holds(property));
    let hopeless = (0..graph.states()).find(|&state| !reaches[state as usize]);
    hopeless.map(|state| run_to(graph, state))
}

/// A run that never reaches the property: one that terminates, or a lasso.
///
/// The function first finds the states from which such a run exists. It begins with all states, and
/// removes the goal states. If all successors of a state have been removed, that state cannot avoid
/// the goal, and is removed too.
fn avoided(graph: &Graph, property: usize) -> Option<Run> {
    let backward = Predecessors::of(graph);
    let mut successors_left: Vec<u32> =
        (0..graph.states()).map(|state| graph.successors(state).len() as u32).collect();
    let goal = graph.where_holds(property);
    let mut stays: Vec<bool> = goal.iter().map(|&is_goal| !is_goal).collect();
    let mut removed = members(&goal);
    while let Some(state) = removed.pop() {
        for before in backward.before(state) {
            let before_index = before as usize;
            successors_left[before_index] -= 1;
            if successors_left[before_index] == 0
                && std::mem::replace(&mut stays[before_index], false)
            {
                removed.push(before);
            }
        }
    }
    let start = run_through(graph, |state| stays[state as usize], |_| true)?;
    Some(extend_within(graph, start, &stays))
}

/// A counterexample to "almost surely". The run first leads to a trap: a state from which the
/// adversary can avoid the goal forever, whatever the draws. The rest of the run shows one way to
/// do so.
fn avoided_by_chance(graph: &Graph, property: usize) -> Option<Run> {
    let goal = graph.where_holds(property);
    let stays = can_avoid(graph, &Predecessors::of(graph), &goal);
    let run = run_through(graph, |state| !goal[state as usize], |state| stays[state as usize])?;
    Some(extend_by_closed_choices(graph, run, &stays))
}

/// Whether every scheduler reaches the property with a probability of at least `bias`; `None` if
/// the computed interval does not decide that.
fn is_as_likely(graph: &Graph, property: usize, bias: Bias) -> Option<bool> {
    let least = Exact::new(graph, property, Effort::default()).probability().least;
    least.is_at_least(&Weight::new(bias.numerator().into(), bias.denominator().into()))
}

/// The point from which a counterexample must avoid the property.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Since {
    /// From the initial state.
    Start,
    /// From any state on. The property may have held earlier in the run.
    Ever,
}

/// A counterexample under strong fairness. The run either ends outside the goal, or enters a set of
/// non-goal states and cycles there. A fair scheduler and the adversary must be able to keep it in
/// that set, whatever the draws.
fn avoided_fairly(fairness: Fairness<'_>, property: usize, since: Since) -> Option<Run> {
    let graph = fairness.graph;
    let goal = graph.where_holds(property);
    let reachable = match since {
        Since::Start => members(&reachable_without(graph, &goal)),
        Since::Ever => (0..graph.states()).filter(|&state| !goal[state as usize]).collect(),
    };
    let may_pass = |state| since == Since::Ever || !goal[state as usize];
    let ends = |&state: &u32| fairness.can_end(state);
    let to = |target: &dyn Fn(u32) -> bool| run_through(graph, may_pass, target);
    if let Some(end) = reachable.iter().copied().find(ends) {
        return to(&|state| state == end);
    }
    let component = fairness.component(reachable, &goal)?;
    let members: HashSet<u32> = component.iter().copied().collect();
    let run = to(&|state| members.contains(&state))?;
    Some(append_fair_cycle(fairness, run, &component))
}

/// A counterexample to "eventually always": a fair run in which the predicate is false at the end,
/// or infinitely often.
fn left_fairly(fairness: Fairness<'_>, property: usize) -> Option<Run> {
    let (graph, goal) = (fairness.graph, fairness.graph.where_holds(property));
    let lacks = |state: &u32| !goal[*state as usize];
    if let Some(end) = (0..graph.states()).filter(lacks).find(|&state| fairness.can_end(state)) {
        return Some(run_to(graph, end));
    }
    let component = fairness.component((0..graph.states()).collect(), &goal)?;
    let nearest = component.iter().copied().filter(lacks).min()?;
    Some(append_fair_cycle_through_end(fairness, run_to(graph, nearest), &component))
}
