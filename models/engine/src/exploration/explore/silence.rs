//! Decides whether the nodes of a hosted world eventually stop sending certain messages.
//!
//! The property fails if a fair end component has a choice that sends such a message. The scheduler can
//! then take that choice again and again.

use std::collections::HashSet;

use super::Exploration;
use super::cycle::append_fair_cycle_by_step;
use super::fairness::Fairness;
use super::runs::run_to;

/// The choices of a graph that can send a chosen message, each with a state that it then leads to.
pub(super) struct Sending {
    targets: Vec<Option<u32>>,
    /// Whether the full network drops a chosen message in some state.
    has_dropped: bool,
}

impl Exploration {
    /// Replaces the verdict with this index by the verdict on silence. `is_chosen` has an entry for each
    /// interned message.
    pub fn judge_silence(&mut self, property: usize, is_chosen: &[bool]) {
        let Self { graph, engine, .. } = self;
        let mut targets = Vec::with_capacity(graph.choices());
        for state in (0..graph.states()).filter(|it| !graph.choices_of(*it).is_empty()) {
            let successors = engine.sending(graph.state(state), is_chosen);
            targets.extend(successors.iter().map(|it| graph.find(it.as_ref()?)));
        }
        let has_dropped = (0..graph.states()).any(|it| engine.can_drop(graph.state(it), is_chosen));
        let sending = Sending { targets, has_dropped };
        let fairness = Fairness::of(graph, engine);
        let evidence = sending.component(fairness).and_then(|component| {
            let (from, to) = sending.first_step(fairness, &component)?;
            Some(append_fair_cycle_by_step(fairness, run_to(graph, from), to, &component))
        });
        self.verdicts[property].holds = evidence.is_none();
        self.verdicts[property].evidence = evidence;
        self.sending.insert(property, sending);
    }

    /// The "eventually silent" properties whose messages the full network has dropped. These drops may be all that
    /// ends a broadcast storm.
    pub fn silent_after_drops(&self) -> impl Iterator<Item = &'static str> {
        let dropped = self.sending.iter().filter(|(_, sending)| sending.has_dropped);
        dropped.map(|(index, _)| self.verdicts[*index].property)
    }
}

impl Sending {
    /// A fair end component that keeps sending.
    pub(super) fn component(&self, fairness: Fairness<'_>) -> Option<Vec<u32>> {
        let states = (0..fairness.graph.states()).collect();
        fairness.component_where(states, &|it| self.first_step(fairness, it).is_some())
    }

    /// The sending step within a component that is nearest to the initial states.
    fn first_step(&self, fairness: Fairness<'_>, component: &[u32]) -> Option<(u32, u32)> {
        let members = HashSet::from_iter(component.iter().copied());
        let step_from = |&state: &u32| {
            let choices = fairness.graph.choices_of(state);
            let mut staying = choices.filter(|it| fairness.stays(*it, &members));
            Some((state, staying.find_map(|choice| self.targets[choice])?))
        };
        component.iter().filter_map(step_from).min()
    }
}
