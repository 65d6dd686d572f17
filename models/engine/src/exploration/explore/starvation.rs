//! Finds exchanges of messages that never end, and so starve the timers that wait for an empty network.

use super::runs::run_to;
use super::{Exploration, Run};
use crate::graph::components::EndComponents;
use crate::world::WorldError;

/// The number of states at the edge of a graph from which an exchange is tried. The nearest ones are taken.
const EDGE_STATES: usize = 1000;

impl Exploration {
    /// A run after which messages can keep a timer waiting for ever. The graph must be complete.
    pub fn starvation(&self) -> Result<Option<Run>, WorldError> {
        if !self.engine.assumptions().timers_wait() {
            return Ok(None);
        }
        let state = match self.starving_in_cycle() {
            None => self.starving_beyond_edge()?,
            found => found,
        };
        Ok(state.map(|state| run_to(&self.graph, state)))
    }

    /// A state with a waiting timer, from which the network can stay busy whatever the nodes draw. Fairness does
    /// not count here, nor whether the state is settled.
    fn starving_in_cycle(&self) -> Option<u32> {
        let Self { graph, engine, .. } = self;
        let traffic = Vec::from_iter((0..graph.states()).map(|it| engine.traffic(graph.state(it))));
        let traffic = |state: u32| &traffic[state as usize];
        let busy = Vec::from_iter((0..graph.states()).filter(|it| traffic(*it).is_busy));
        let mut is_allowed = vec![false; graph.choices()];
        for &state in &busy {
            let is_loss = |to: &u32| traffic(*to).messages < traffic(state).messages;
            for choice in graph.choices_of(state).filter(|it| graph.can_recur(*it)) {
                let is_step = graph.claim_of(choice).is_some();
                is_allowed[choice] = is_step || graph.targets_of(choice).iter().all(is_loss);
            }
        }
        let components = EndComponents::new(graph, |choice| is_allowed[choice]).within(busy);
        components.into_iter().flatten().filter(|it| traffic(*it).has_waiting_timer).min()
    }

    /// The graph has no cycle for an exchange that overfills the network, or that leaves the user's bounds. So
    /// exchanges are tried from the states in which that happens.
    fn starving_beyond_edge(&self) -> Result<Option<u32>, WorldError> {
        let Self { graph, engine, .. } = self;
        let is_edge = |state: &[u8]| engine.stops_at(state) || engine.traffic(state).is_overfull;
        for state in (0..graph.states()).filter(|it| is_edge(graph.state(*it))).take(EDGE_STATES) {
            if engine.starves_timer_without_bound(graph.state(state))? {
                return Ok(Some(state));
            }
        }
        Ok(None)
    }
}
