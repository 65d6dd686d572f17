//! Finds the states from which a set of *goal* states is reached with probability 0 or 1. This
//! needs only graph searches, and no arithmetic. Liveness checks and the probability solver use the
//! results.
//!
//! In each state, an *adversary* picks one of the state's *choices*, and random *draws* then decide
//! which of the choice's targets comes next. A state without choices is terminal: the run stays
//! there. Sets of states are vectors of booleans.

use super::Graph;
use super::backward::Predecessors;

/// A set of states.
pub(crate) type States = Vec<bool>;

/// The states from which the goal is reachable: its maximum probability is positive.
pub(crate) fn can_reach(backward: &Predecessors, goal: &[bool]) -> States {
    can_reach_through(backward, goal, |_| true)
}

/// The states from which some run reaches the goal, through states that all satisfy `pass`.
pub(crate) fn can_reach_through(
    backward: &Predecessors,
    goal: &[bool],
    pass: impl Fn(u32) -> bool,
) -> States {
    let mut reaches = goal.to_vec();
    let mut found = members(goal);
    while let Some(state) = found.pop() {
        for before in backward.before(state) {
            if pass(before) && !std::mem::replace(&mut reaches[before as usize], true) {
                found.push(before);
            }
        }
    }
    reaches
}

/// The states from which an adversary can avoid the goal forever, whatever the draws. In these
/// states, the minimum probability of reaching the goal is 0.
pub(crate) fn can_avoid(graph: &Graph, backward: &Predecessors, goal: &[bool]) -> States {
    can_avoid_by(graph, backward, goal, |_| true)
}

/// The states from which an adversary can avoid the goal forever, using only allowed choices.
pub(crate) fn can_avoid_by(
    graph: &Graph,
    backward: &Predecessors,
    goal: &[bool],
    allowed: impl Fn(usize) -> bool,
) -> States {
    // Begin with all states outside the goal, and remove the states that cannot avoid the goal. A
    // choice is ruled out if it can lead to the goal or to a removed state. A state is removed once
    // all its choices are ruled out.
    let mut ruled_out: Vec<bool> = (0..graph.choices()).map(|choice| !allowed(choice)).collect();
    let open_choices =
        |state| graph.choices_of(state).filter(|&choice| !ruled_out[choice]).count() as u32;
    let mut left: Vec<u32> = (0..graph.states()).map(open_choices).collect();
    let is_end = |state| graph.choices_of(state).is_empty();
    let mut stays: States = (0..graph.states())
        .map(|state| !goal[state as usize] && (left[state as usize] > 0 || is_end(state)))
        .collect();
    let mut removed: Vec<u32> = (0..graph.states()).filter(|&s| !stays[s as usize]).collect();
    while let Some(state) = removed.pop() {
        for &choice in backward.into(state) {
            let before = backward.source(choice) as usize;
            if std::mem::replace(&mut ruled_out[choice as usize], true) {
                continue;
            }
            left[before] -= 1;
            if left[before] == 0 && std::mem::replace(&mut stays[before], false) {
                removed.push(before as u32);
            }
        }
    }
    stays
}

/// The states from which the goal is reached with probability 1 for every sequence of choices.
pub(crate) fn certain(graph: &Graph, backward: &Predecessors, goal: &[bool]) -> States {
    let avoids = can_avoid(graph, backward, goal);
    let may_fail = can_reach_through(backward, &avoids, |state| !goal[state as usize]);
    may_fail.into_iter().map(|fails| !fails).collect()
}

/// The states from which the best choices reach the goal with probability 1.
///
/// All states begin as candidates. A choice is *safe* if all its targets are candidates. Each pass
/// keeps only the states that can reach the goal by safe choices. The passes end when the
/// candidates no longer change.
pub(crate) fn can_be_certain(graph: &Graph, backward: &Predecessors, goal: &[bool]) -> States {
    let mut all = vec![true; goal.len()];
    loop {
        let safe = |choice: u32| {
            graph.targets_of(choice as usize).iter().all(|&target| all[target as usize])
        };
        let mut reaches = goal.to_vec();
        let mut found = members(goal);
        while let Some(state) = found.pop() {
            for &choice in backward.into(state) {
                let before = backward.source(choice) as usize;
                if !reaches[before] && safe(choice) {
                    reaches[before] = true;
                    found.push(before as u32);
                }
            }
        }
        if reaches == all {
            return all;
        }
        all = reaches;
    }
}

/// The states that a run can visit before it first reaches the goal.
pub(crate) fn reachable_without(graph: &Graph, goal: &[bool]) -> States {
    let mut reached = vec![false; goal.len()];
    let mut pending: Vec<u32> = graph.first().iter().map(|&(state, _)| state).collect();
    while let Some(state) = pending.pop() {
        if goal[state as usize] || std::mem::replace(&mut reached[state as usize], true) {
            continue;
        }
        pending.extend(graph.successors(state));
    }
    reached
}

/// The members of a set.
pub(crate) fn members(set: &[bool]) -> Vec<u32> {
    let numbered = set.iter().enumerate();
    numbered.filter_map(|(state, &is_in)| is_in.then_some(state as u32)).collect()
}
