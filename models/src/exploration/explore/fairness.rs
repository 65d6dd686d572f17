//! Strongly fair end components.
//!
//! A fairness constraint is a timer of a node, a message to it from one sender, or a tick. A
//! scheduler is strongly fair if each constraint that is enabled infinitely often is taken
//! infinitely often. It can stay in an end component if each constraint that is enabled there is
//! taken by a choice that stays in it (a Streett condition). Otherwise the states that enable the
//! other constraints are removed and the rest is decomposed again, since a smaller component within
//! an unfair one can be fair.

use std::collections::HashSet;

use super::Graph;
use crate::graph::components::EndComponents;

/// An end component within the given states in which a strongly fair scheduler can stay forever.
pub(crate) fn fair_component(graph: &Graph, within: Vec<u32>) -> Option<Vec<u32>> {
    let mut components = EndComponents::new(graph, |_| true);
    let mut pending = components.within(within);
    while let Some(component) = pending.pop() {
        let unserved = unserved(graph, &component);
        if unserved.is_empty() {
            return Some(component);
        }
        let makes_none = |&state: &u32| {
            let mut claims = graph.choices_of(state).filter_map(|choice| graph.claim_of(choice));
            !claims.any(|claim| unserved.contains(&claim))
        };
        let rest = component.into_iter().filter(makes_none).collect();
        pending.extend(components.within(rest));
    }
    None
}

/// The constraints that are enabled in the component, and taken by no choice that stays in it.
fn unserved(graph: &Graph, component: &[u32]) -> HashSet<u32> {
    let members: HashSet<u32> = component.iter().copied().collect();
    let (mut made, mut served) = (HashSet::new(), HashSet::new());
    for choice in component.iter().flat_map(|&state| graph.choices_of(state)) {
        let Some(claim) = graph.claim_of(choice) else { continue };
        made.insert(claim);
        if graph.targets_of(choice).iter().all(|target| members.contains(target)) {
            served.insert(claim);
        }
    }
    &made - &served
}
