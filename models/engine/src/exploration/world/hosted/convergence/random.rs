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
//! The first trap of a run says little: it can be the initial state. So a counterexample goes on into a bottom
//! component, where the nodes have made all the progress that they ever will.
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
        let future = self.enter_bottom(&mut run, &|steps, it| Ok(!holds(steps, it)))?;
        let ending = Ending::Trap(future.iter().map(State::encoded).collect());
        Ok(Some(Divergence::new(property, &run, ending)))
    }

    /// Extends a run that ends in a trap, up to a start of a bottom component in which the predicate `fails`.
    /// Returns the starts that can follow the run.
    ///
    /// The run already refutes the property. So it stays as it is if no longer run is found.
    fn enter_bottom(
        &mut self,
        run: &mut Vec<State>,
        fails: &IsTarget<'_>,
    ) -> Result<Vec<State>, Undecided> {
        let trap = run[run.len() - 1].clone();
        if let Ok(bottom) = self.bottom_below(&trap) {
            let members = HashSet::<_>::from_iter(bottom.iter().map(nodes_of));
            let is_target = |steps: &mut Steps, it: &State| {
                Ok(members.contains(&nodes_of(it)) && fails(steps, it)?)
            };
            if let Ok(Reachability::Reached(descent)) = self.reach_calmly(&trap, &is_target) {
                // The calm search has had no budget of faults, but the run keeps its own.
                run.extend(descent.into_iter().skip(1).map(|it| State { left: trap.left, ..it }));
                lose_all(run);
            }
        }
        self.future(&run[run.len() - 1])
    }

    /// The starts of a bottom component that can follow this start.
    fn bottom_below(&mut self, start: &State) -> Result<Vec<State>, Undecided> {
        let mut future = self.future(start)?;
        let mut untested = future.clone();
        // The starts that can reach all of `future`.
        let mut returning = HashSet::<_>::from_iter([nodes_of(start)]);
        while let Some(later) = untested.pop() {
            let returns = |_: &mut Steps, it: &State| Ok(returning.contains(&nodes_of(it)));
            match self.reach_calmly(&later, &returns)? {
                Reachability::Unreachable(smaller) if smaller.len() < future.len() => {
                    returning.clear();
                    untested.clone_from(&smaller);
                    future = smaller;
                }
                // Widening has hidden the progress. Going on from here might never end.
                Reachability::Unreachable(_) => continue,
                Reachability::Reached(_) => {}
            }
            returning.insert(nodes_of(&later));
        }
        Ok(future)
    }

    /// The starts that can follow this start without further faults.
    fn future(&mut self, start: &State) -> Result<Vec<State>, Undecided> {
        match self.reach_calmly(start, &|_, _| Ok(false))? {
            Reachability::Unreachable(future) => Ok(future),
            Reachability::Reached(_) => unreachable!("the query has no target"),
        }
    }

    fn reach_calmly(
        &mut self,
        start: &State,
        is_target: &IsTarget<'_>,
    ) -> Result<Reachability, Undecided> {
        self.reach(Query { calmly_from: Some(start), ..Query::new(is_target) })
    }
}
