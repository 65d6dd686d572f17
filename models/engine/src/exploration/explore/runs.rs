//! Finds paths in the model checker's state graph, to serve as counterexamples and witnesses.
//!
//! In each state, the scheduler picks a *choice*, which leads to one of its *outcomes* at random. A
//! state without choices is *terminal*.

use std::collections::{HashMap, VecDeque};

use super::{Graph, Run};
use crate::graph::components::NONE;

/// A shortest run from an initial state to this one.
pub(super) fn run_to(graph: &Graph, state: u32) -> Run {
    Run { states: graph.path_to(state), back_to: None }
}

/// A shortest run from an initial state to a target, through states that satisfy `may_pass`.
pub(super) fn run_through(
    graph: &Graph,
    may_pass: impl Fn(u32) -> bool,
    is_target: impl Fn(u32) -> bool,
) -> Option<Run> {
    let starts = graph.first().iter().map(|&(state, _)| state).filter(|&state| may_pass(state));
    let states = shortest(graph, starts.collect(), may_pass, is_target)?;
    Some(Run { states, back_to: None })
}

/// Extends the run until a state is terminal or repeats, using only choices whose outcomes all lie
/// in the set `stays`.
pub(super) fn extend_by_closed_choices(graph: &Graph, run: Run, stays: &[bool]) -> Run {
    let inside = |&target: &u32| stays[target as usize];
    let next = |state| {
        let mut choices = graph.choices_of(state).map(|choice| graph.targets_of(choice));
        choices.find(|targets| targets.iter().all(inside)).and_then(|targets| targets.first())
    };
    extend(run, |state| next(state).copied())
}

/// Extends the run through states of the set `stays`, until a state is terminal or repeats.
pub(super) fn extend_within(graph: &Graph, run: Run, stays: &[bool]) -> Run {
    extend(run, |state| {
        graph.successors(state).iter().copied().find(|&target| stays[target as usize])
    })
}

fn extend(mut run: Run, next: impl Fn(u32) -> Option<u32>) -> Run {
    let Some(&last) = run.states.last() else { return run };
    let mut current = last;
    let mut index_of = HashMap::from([(current, run.states.len() - 1)]);
    while let Some(state) = next(current) {
        if let Some(&index) = index_of.get(&state) {
            run.back_to = Some(index);
            break;
        }
        index_of.insert(state, run.states.len());
        run.states.push(state);
        current = state;
    }
    run
}

/// A shortest path from one of the starts to a target.
fn shortest(
    graph: &Graph,
    starts: Vec<u32>,
    may_pass: impl Fn(u32) -> bool,
    is_target: impl Fn(u32) -> bool,
) -> Option<Vec<u32>> {
    let mut before: HashMap<u32, u32> = starts.iter().map(|&start| (start, NONE)).collect();
    let mut queue = VecDeque::from(starts);
    while let Some(state) = queue.pop_front() {
        if is_target(state) {
            let mut path: Vec<u32> =
                std::iter::successors(Some(state), |at| Some(before[at]).filter(|&b| b != NONE))
                    .collect();
            path.reverse();
            return Some(path);
        }
        for &target in graph.successors(state) {
            if !before.contains_key(&target) && may_pass(target) {
                before.insert(target, state);
                queue.push_back(target);
            }
        }
    }
    None
}
