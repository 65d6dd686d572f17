//! Verdicts on the complete graph.

use std::collections::HashSet;

use rumormill_core::Bias;

use super::cycle::{go_round_fairly, return_fairly};
use super::fairness::Fairness;
use super::runs::{go_on_within, go_round, run_through, run_to};
use super::{Graph, PropertyKind, Run, Verdict};
use crate::Weight;
use crate::exact::{Effort, Exact};
use crate::graph::backward::Predecessors;
use crate::graph::qualitative::{can_avoid, can_reach, members, reachable_without};

/// Checks the property with this index; `None` if the interval of a probability contains the bound.
pub(super) fn judge_one(
    fairness: Fairness<'_>,
    place: usize,
    property: &'static str,
    notion: PropertyKind,
    must_last: bool,
) -> Option<Verdict> {
    let graph = fairness.graph;
    let (holds, evidence) = match notion {
        PropertyKind::Always => refuted(always(graph, place)),
        PropertyKind::Sometimes => shown(sometimes(graph, place)),
        PropertyKind::PossibleFromEverywhere => refuted(stuck(graph, place)),
        PropertyKind::Surely => refuted(avoided(graph, place)),
        PropertyKind::AlmostSurely => refuted(avoided_by_chance(graph, place)),
        PropertyKind::AlmostSurelyIfFair => refuted(avoided_fairly(fairness, place, Since::Start)),
        PropertyKind::AgainIfFair if must_last => refuted(left_fairly(fairness, place)),
        PropertyKind::AgainIfFair => refuted(avoided_fairly(fairness, place, Since::Ever)),
        PropertyKind::AtLeast(bias) => (is_as_likely(graph, place, bias)?, None),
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
/// Such a run starts from the largest set in which the property does not hold and each state is
/// terminal or has a successor in the set. That greatest fixed point is found by removing states.
fn avoided(graph: &Graph, property: usize) -> Option<Run> {
    let backward = Predecessors::of(graph);
    let mut ways_out: Vec<u32> =
        (0..graph.states()).map(|state| graph.successors(state).len() as u32).collect();
    let goal = graph.where_holds(property);
    let mut stays: Vec<bool> = goal.iter().map(|&is_goal| !is_goal).collect();
    let mut removed = members(&goal);
    while let Some(state) = removed.pop() {
        for before in backward.before(state) {
            let before_index = before as usize;
            ways_out[before_index] -= 1;
            if ways_out[before_index] == 0 && std::mem::replace(&mut stays[before_index], false) {
                removed.push(before);
            }
        }
    }
    let start = run_through(graph, |state| stays[state as usize], |_| true)?;
    Some(go_on_within(graph, start, &stays))
}

/// A run to a state from which an adversary can avoid the property forever, whatever the draws, and
/// one of the runs that follow.
fn avoided_by_chance(graph: &Graph, property: usize) -> Option<Run> {
    let goal = graph.where_holds(property);
    let stays = can_avoid(graph, &Predecessors::of(graph), &goal);
    let run = run_through(graph, |state| !goal[state as usize], |state| stays[state as usize])?;
    Some(go_round(graph, run, &stays))
}

/// Whether the property is reached with at least this probability for all choices.
fn is_as_likely(graph: &Graph, property: usize, bias: Bias) -> Option<bool> {
    let least = Exact::new(graph, property, Effort::default()).probability().least;
    least.is_at_least(&Weight::new(bias.numerator().into(), bias.denominator().into()))
}

/// From when on a counterexample avoids the property.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Since {
    /// From the initial state.
    Start,
    /// From some state on; it may have held before.
    Ever,
}

/// A run to a state from which a strongly fair scheduler and an adversary can avoid the property
/// forever, whatever the draws, and one of the fair runs that follow.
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
    Some(go_round_fairly(fairness, run, &component))
}

/// A fair run in which the property does not stay true: it ends without it, or lacks it again and again.
fn left_fairly(fairness: Fairness<'_>, property: usize) -> Option<Run> {
    let (graph, goal) = (fairness.graph, fairness.graph.where_holds(property));
    let lacks = |state: &u32| !goal[*state as usize];
    if let Some(end) = (0..graph.states()).filter(lacks).find(|&state| fairness.can_end(state)) {
        return Some(run_to(graph, end));
    }
    let component = fairness.component((0..graph.states()).collect(), &goal)?;
    let nearest = component.iter().copied().filter(lacks).min()?;
    Some(return_fairly(fairness, run_to(graph, nearest), &component))
}
