//! Decomposes the state graph into maximal end components: the sets of states in which a scheduler
//! can keep a run for ever.
//!
//! Liveness checks and the probability solver both need them. In each state, the scheduler picks a
//! *choice*, which leads to one of its *outcomes* at random.

use super::Graph;
use crate::adjacency::AdjacencyList;

/// A placeholder for a missing index.
pub(crate) const NONE: u32 = u32::MAX;

/// Finds end components. A set of states is an end component if it is strongly connected using only
/// choices whose outcomes all stay in the set.
pub(crate) struct EndComponents<'a, F> {
    graph: &'a Graph,
    /// Which choices may be taken at all.
    allowed: F,
    /// The index of each state in the current set, or [`NONE`].
    index_of: Vec<u32>,
}

impl<'a, F: Fn(usize) -> bool> EndComponents<'a, F> {
    pub(crate) fn new(graph: &'a Graph, allowed: F) -> Self {
        Self { graph, allowed, index_of: vec![NONE; graph.states() as usize] }
    }

    /// The maximal end components within these states.
    pub(crate) fn within(&mut self, states: Vec<u32>) -> Vec<Vec<u32>> {
        let mut pending = vec![states];
        let mut found = Vec::new();
        while let Some(set) = pending.pop() {
            for (index, &state) in set.iter().enumerate() {
                self.index_of[state as usize] = index as u32;
            }
            let mut parts = self.connected_parts(&set);
            set.iter().for_each(|&state| self.index_of[state as usize] = NONE);
            // After a split, choices that lead from one part into another no longer count, so each
            // part must be decomposed again.
            if parts.first().is_some_and(|part| part.len() == set.len()) {
                found.append(&mut parts);
            } else {
                pending.append(&mut parts);
            }
        }
        found
    }

    /// The strongly connected components of a set, using only the choices that cannot leave it.
    /// States without such a choice are left out.
    fn connected_parts(&self, set: &[u32]) -> Vec<Vec<u32>> {
        let mut edges = AdjacencyList::default();
        for &state in set {
            let choices = self.graph.choices_of(state).filter(|&choice| self.stays(choice));
            let targets = choices.flat_map(|choice| self.graph.targets_of(choice));
            edges.push(targets.map(|&target| self.index_of[target as usize]));
        }
        let is_part = |part: &&[u32]| part.len() > 1 || !edges.of(part[0]).is_empty();
        let components = edges.components();
        let parts = components.lists().filter(is_part);
        parts.map(|part| part.iter().map(|&index| set[index as usize]).collect()).collect()
    }

    /// Whether the choice is allowed and cannot leave the current set.
    fn stays(&self, choice: usize) -> bool {
        let inside = |&target: &u32| self.index_of[target as usize] != NONE;
        (self.allowed)(choice) && self.graph.targets_of(choice).iter().all(inside)
    }
}
