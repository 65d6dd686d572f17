//! The reversed state graph, for searching backwards from a goal.
//!
//! A *choice* is an action that the scheduler can pick in one source state. It leads to one of its
//! target states at random.

use super::Graph;

/// For each state, the choices that can lead to it and their source states.
pub(crate) struct Predecessors {
    /// The boundaries of each state's range in `choices`, beginning with 0.
    ends: Vec<u32>,
    /// The incoming choices, grouped by their target state.
    choices: Vec<u32>,
    /// The source state of each choice of the graph.
    sources: Vec<u32>,
}

impl Predecessors {
    pub(crate) fn of(graph: &Graph) -> Self {
        // A counting sort of the transitions by their targets.
        let mut ends = vec![0_u32; graph.states() as usize + 1];
        graph.targets().iter().for_each(|&target| ends[target as usize + 1] += 1);
        for index in 1..ends.len() {
            ends[index] += ends[index - 1];
        }
        let mut next = ends.clone();
        let mut choices = vec![0; graph.transitions()];
        let mut sources = vec![0; graph.choices()];
        for state in 0..graph.states() {
            for choice in graph.choices_of(state) {
                sources[choice] = state;
                for &target in graph.targets_of(choice) {
                    let index = &mut next[target as usize];
                    choices[*index as usize] = choice as u32;
                    *index += 1;
                }
            }
        }
        Self { ends, choices, sources }
    }

    /// The choices that can lead to the state.
    pub(crate) fn into(&self, state: u32) -> &[u32] {
        let state = state as usize;
        &self.choices[self.ends[state] as usize..self.ends[state + 1] as usize]
    }

    /// The predecessors of the state, possibly repeated.
    pub(crate) fn before(&self, state: u32) -> impl Iterator<Item = u32> {
        self.into(state).iter().map(|&choice| self.source(choice))
    }

    /// The state that the choice belongs to.
    pub(crate) fn source(&self, choice: u32) -> u32 {
        self.sources[choice as usize]
    }
}
