//! Finds the timers on which a liveness verdict relies, although they may never fire in real time.
//!
//! The model has no durations, and assumes that a timer that is armed infinitely often fires. But a
//! real timer never fires if other events always set it anew or cancel it before its deadline. So
//! the property is checked again without that assumption for such *postponed* timers.
//!
//! That second check uses one fact about durations. If two timers are always set together, and one is always
//! shorter, then the longer one cannot fire while the shorter one is armed.

use std::collections::BTreeSet;

use super::fairness::Fairness;
use super::{Exploration, PropertyKind};
use crate::world::FairnessConstraint;

impl Exploration {
    /// The names of postponed timers without which a liveness property would fail. The property
    /// with this index must hold.
    pub fn postponed_timers(&self, property: usize) -> Vec<String> {
        let Self { graph, engine, .. } = self;
        if engine.ever_postponed().is_empty() {
            return Vec::new();
        }
        let fairness = Fairness::of(graph, engine);
        let is_impossible = self.premature_choices();
        let component =
            self.violating_component(fairness.allowing_postponing(&is_impossible), property);
        let component = component.unwrap_or_default();

        let fired = fairness.served(&component);
        let mut starved = BTreeSet::new();
        for armed in component.iter().flat_map(|&it| engine.awaited(graph.state(it))) {
            if let FairnessConstraint::Timer { timer, .. } = armed
                && graph.number_of(armed).is_none_or(|it| !fired.contains(&it))
            {
                starved.insert(timer);
            }
        }
        starved.into_iter().map(|it| engine.show_timer(it)).collect()
    }

    /// For each choice, whether it fires a timer before one that always precedes it.
    fn premature_choices(&self) -> Vec<bool> {
        let Self { graph, engine, .. } = self;
        let ordered = engine.ordered_timers();
        let mut is_premature = vec![false; graph.choices()];
        for state in (0..graph.states()).filter(|_| !ordered.is_empty()) {
            let mut blocked = Vec::new();
            for armed in engine.awaited(graph.state(state)) {
                let FairnessConstraint::Timer { node, timer: short } = armed else { continue };
                let later = ordered.range((short, 0)..=(short, u32::MAX));
                let later = later.map(|&(_, timer)| FairnessConstraint::Timer { node, timer });
                blocked.extend(later.filter_map(|it| graph.number_of(it)));
            }
            for choice in graph.choices_of(state) {
                is_premature[choice] =
                    graph.claim_of(choice).is_some_and(|it| blocked.contains(&it));
            }
        }
        is_premature
    }

    /// A fair end component in which the property with this index fails.
    fn violating_component(&self, fairness: Fairness<'_>, property: usize) -> Option<Vec<u32>> {
        if let Some(sending) = self.sending.get(&property) {
            return sending.component(fairness);
        }
        let goal = self.graph.where_holds(property);
        let must_last = self.verdicts[property].notion == PropertyKind::EventuallyAlways;
        let within = (0..self.graph.states()).filter(|&it| must_last || !goal[it as usize]);
        fairness.component(within.collect(), &goal)
    }
}
