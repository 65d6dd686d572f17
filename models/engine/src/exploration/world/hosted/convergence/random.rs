//! Decides convergence under random scheduling, without a bound on the messages in flight.
//!
//! The premise is that all faults but loss cease, that each possible event has a positive
//! probability, and that the network becomes empty again and again. The states with an empty
//! network, the *starts*, then form a finite Markov chain. With probability 1, a run ends up in a
//! bottom component of that chain, and visits each of the component's states infinitely often. So
//! only reachability matters, and not the values of the probabilities.
//!
//! A start is *stable* if the predicate holds in every state that can follow it. A start is a *trap*
//! if it cannot reach a stable one. The property holds if and only if no trap is reachable.
//!
//! A bottom component has only [settled](crate::world::hosted::Hosting::is_settled) states, since an
//! open request is eventually made. So a start that can reach an unsettled state needs no verdict.

use hashbrown::HashSet;

use super::{Convergence, Divergence, Ending, nodes_of};
use crate::progress::ProgressPrinter;
use crate::world::State;
use crate::world::hosted::network::lose_all;
use crate::world::hosted::unbounded::{IsTarget, Query, Reachability, Undecided};
use crate::world::nodes::steps::Steps;

impl Convergence {
    /// Finds a run into a trap of the property with this index.
    pub fn find_trap(&mut self, property: usize) -> Result<Option<Divergence>, Undecided> {
        let engine = self.engine.clone();
        let tests = self.properties.tests();
        let holds = |steps: &Steps, it: &State| tests.0[property](&steps.machines, it);
        let is_settled =
            |steps: &Steps, it: &State| engine.hosting().is_settled(&engine.rules, steps, it);
        // Later starts are nearer to convergence. Their verdicts end the other searches early.
        let settled = self.starts.iter().rev().filter(|it| is_settled(&engine.steps(), it));
        let (good, bad): (Vec<_>, Vec<_>) =
            settled.cloned().partition(|it| holds(&engine.steps(), it));
        let mut progress = ProgressPrinter::on_terminal();

        let mut stable = HashSet::new();
        for (done, start) in good.iter().enumerate() {
            progress.print(&format_args!("{done} of {} states tested for stability", good.len()));
            let breaks =
                |steps: &mut Steps, it: &State| Ok(!holds(steps, it) || !is_settled(steps, it));
            if !stable.contains(&nodes_of(start))
                && let Reachability::Unreachable(future) = self.reach_calmly(start, &breaks)?
            {
                stable.extend(future.iter().map(nodes_of));
            }
        }

        let mut cleared = stable;
        let mut traps = HashSet::new();
        for (done, start) in bad.iter().enumerate() {
            progress.print(&format_args!("{done} of {} states tested for convergence", bad.len()));
            if traps.contains(&nodes_of(start)) {
                continue;
            }
            let escapes = |steps: &mut Steps, it: &State| {
                Ok(cleared.contains(&nodes_of(it)) || !is_settled(steps, it))
            };
            match self.reach_calmly(start, &escapes)? {
                Reachability::Reached(_) => _ = cleared.insert(nodes_of(start)),
                Reachability::Unreachable(future) => traps.extend(future.iter().map(nodes_of)),
            }
        }
        if traps.is_empty() {
            return Ok(None);
        }

        let refutes =
            |steps: &mut Steps, it: &State| Ok(traps.contains(&nodes_of(it)) && !holds(steps, it));
        let Reachability::Reached(mut run) = self.reach(Query::new(&refutes))? else {
            return Ok(None);
        };
        lose_all(&mut run);
        Ok(Some(Divergence::new(property, &run, Ending::Trap)))
    }

    fn reach_calmly(
        &mut self,
        start: &State,
        is_target: &IsTarget<'_>,
    ) -> Result<Reachability, Undecided> {
        self.reach(Query { calmly_from: Some(start), ..Query::new(is_target) })
    }
}
