//! Builds the cycle of a liveness counterexample (a lasso), which must be strongly fair and should
//! be short.
//!
//! A *fairness constraint* is an event that must not be starved, such as the expiry of a timer. A
//! step *takes* or *serves* a constraint if the event happens in that step. A cycle is strongly
//! fair if it takes every constraint that is enabled in any of its states.
//!
//! The cycle is sought within an *end component*, a set of states in which the scheduler can keep a
//! run for ever. It need not visit all of these states. Finding the shortest fair cycle is as hard
//! as the travelling salesman problem, so this module uses a heuristic:
//!
//! 1. From a start state, walk to the nearest step that takes an outstanding constraint. Repeat
//!    until none is left, then return to the start.
//! 2. Remove each detour that is not needed for fairness.
//! 3. Try several starts, and keep the shortest run.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};

use super::fairness::Fairness;
use super::{Graph, Run};

/// The maximum number of start states to try. States closest to the run's entry into the component
/// are tried first.
const MAX_STARTS: usize = 64;

/// An upper bound on `starts * component size`. Large components get fewer starts, since each
/// search may traverse the whole component several times.
const EFFORT: usize = 1 << 22;

/// Appends a short fair cycle to a run whose last state is in the end component.
pub(super) fn append_fair_cycle(fairness: Fairness<'_>, mut run: Run, component: &[u32]) -> Run {
    let Some(&arrived) = run.states.last() else { return run };
    let component = Component::new(fairness, component);
    let paths = component.nearest(arrived).into_iter();
    let lassos = paths.map(|path| {
        let mut cycle = component.cycle_from(path[path.len() - 1]);
        // The path may meet the cycle before its last state.
        let entry = path.iter().position(|state| cycle.contains(state)).unwrap_or_default();
        let start = cycle.iter().position(|state| *state == path[entry]).unwrap_or_default();
        cycle.rotate_left(start);
        (path[..entry].to_vec(), cycle)
    });
    let Some((path, cycle)) = lassos.min_by_key(|(path, cycle)| path.len() + cycle.len()) else {
        return run;
    };
    run.states.pop();
    run.states.extend(path);
    run.back_to = Some(run.states.len());
    run.states.extend(cycle);
    run
}

/// Like [`append_fair_cycle`], but the cycle must pass through the last state of the run.
pub(super) fn append_fair_cycle_through_end(
    fairness: Fairness<'_>,
    mut run: Run,
    component: &[u32],
) -> Run {
    let Some(arrived) = run.states.pop() else { return run };
    run.back_to = Some(run.states.len());
    run.states.extend(Component::new(fairness, component).cycle_from(arrived));
    run
}

/// Like [`append_fair_cycle`], but the cycle begins with the step from the last state of the run to `next`.
pub(super) fn append_fair_cycle_by_step(
    fairness: Fairness<'_>,
    mut run: Run,
    next: u32,
    component: &[u32],
) -> Run {
    let Some(arrived) = run.states.pop() else { return run };
    run.back_to = Some(run.states.len());
    run.states.extend(Component::new(fairness, component).cycle_along(vec![arrived, next]));
    run
}

/// The end component in which a fair cycle is sought.
struct Component<'a> {
    graph: &'a Graph,
    fairness: Fairness<'a>,
    members: HashSet<u32>,
    /// The fairness constraints that can be taken without leaving the component.
    served: HashSet<u32>,
    /// The fairness constraints that `shown` returns for at least one step in the component.
    visible: HashSet<u32>,
}

impl<'a> Component<'a> {
    fn new(fairness: Fairness<'a>, component: &[u32]) -> Self {
        let members = component.iter().copied().collect();
        let (graph, served) = (fairness.graph, fairness.served(component));
        let mut this = Self { graph, fairness, members, served, visible: HashSet::new() };
        for &state in component {
            let shown: Vec<_> =
                this.next(state).filter_map(|next| this.shown(state, next)).collect();
            this.visible.extend(shown);
        }
        this
    }

    /// The choices of a state that cannot leave the component.
    fn choices_of(&self, state: u32) -> impl Iterator<Item = usize> {
        self.graph.choices_of(state).filter(|&choice| self.fairness.stays(choice, &self.members))
    }

    /// The successors of a state under the choices that cannot leave the component.
    fn next(&self, state: u32) -> impl Iterator<Item = u32> {
        self.choices_of(state).flat_map(|choice| self.graph.targets_of(choice)).copied()
    }

    /// The constraint that a printed counterexample shows for the step from `state` to `next`. A
    /// run records only states, so the printed step is the first choice that connects the two.
    fn shown(&self, state: u32, next: u32) -> Option<u32> {
        let leads_there = |&choice: &usize| self.graph.targets_of(choice).contains(&next);
        self.graph.claim_of(self.graph.choices_of(state).find(leads_there)?)
    }

    /// The constraints that count as taken by the step from `state` to `next`.
    ///
    /// Several choices may connect the same two states, but a counterexample prints only the first.
    /// The printed choice's constraint always counts as taken.
    ///
    /// An unprinted choice's constraint counts only as a last resort, when no step in the component
    /// would print it. This is still sound, because an infinite run can take a different choice on
    /// each pass through the cycle.
    fn served_by(&self, state: u32, next: u32) -> impl Iterator<Item = u32> {
        let shown = self.shown(state, next);
        let leads_there = move |&choice: &usize| self.graph.targets_of(choice).contains(&next);
        let choices = self.choices_of(state).filter(leads_there);
        let constraints = choices.filter_map(|choice| self.graph.claim_of(choice));
        constraints.filter(|constraint| !self.visible.contains(constraint)).chain(shown)
    }

    /// The constraints that the walk must still take to be fair.
    ///
    /// The walk must take every constraint that is enabled in a state that it visits. If the model
    /// forbids starvation, the walk must also fire the timers that are armed in these states, even
    /// if they cannot fire there yet.
    fn unserved(&self, walk: &[u32]) -> HashSet<u32> {
        let due = |&state: &u32| self.fairness.enabled(state).chain(self.fairness.awaited(state));
        let mut constraints: HashSet<u32> = walk
            .iter()
            .flat_map(due)
            .filter(|constraint| self.served.contains(constraint))
            .collect();
        for step in walk.windows(2) {
            self.served_by(step[0], step[1])
                .for_each(|constraint| _ = constraints.remove(&constraint));
        }
        constraints
    }

    /// Shortest paths from `from` to the nearest states, beginning with the path to `from` itself.
    fn nearest(&self, from: u32) -> Vec<Vec<u32>> {
        let starts = (EFFORT / self.members.len()).clamp(1, MAX_STARTS);
        let (mut paths, mut visited) = (vec![vec![from]], HashSet::from([from]));
        let mut at = 0;
        while at < paths.len() && paths.len() < starts {
            let path = paths[at].clone();
            for next in self.next(path[path.len() - 1]).filter(|&next| visited.insert(next)) {
                paths.push([&path[..], &[next]].concat());
            }
            at += 1;
        }
        paths.truncate(starts);
        paths
    }

    /// A short fair cycle: its states, without the return to `start`.
    fn cycle_from(&self, start: u32) -> Vec<u32> {
        self.cycle_along(vec![start])
    }

    /// A short fair cycle that begins with these states.
    fn cycle_along(&self, mut walk: Vec<u32>) -> Vec<u32> {
        let (start, fixed_steps) = (walk[0], walk.len() - 1);
        loop {
            let at = walk[walk.len() - 1];
            let unserved = self.unserved(&walk);
            let path = if !unserved.is_empty() {
                let is_useful = |constraint| unserved.contains(&constraint);
                self.path(at, |state, next| self.served_by(state, next).any(is_useful))
            } else if at != start || walk.len() == 1 {
                self.path(at, |_, next| next == start)
            } else {
                break;
            };
            walk.extend(path);
        }
        self.cut_detours(&mut walk, fixed_steps);
        walk.pop();
        walk
    }

    /// A shortest path that ends with a step which satisfies `is_target`. The result omits `from`.
    ///
    /// Such a path exists: the component is strongly connected, and each outstanding constraint is
    /// taken by some step inside it.
    fn path(&self, from: u32, is_target: impl Fn(u32, u32) -> bool) -> Vec<u32> {
        let mut before = HashMap::from([(from, None)]);
        let mut queue = VecDeque::from([from]);
        while let Some(state) = queue.pop_front() {
            for next in self.next(state) {
                if is_target(state, next) {
                    let back = |at: &u32| before.get(at).copied().flatten();
                    let mut path: Vec<_> = std::iter::successors(Some(state), back).collect();
                    path.pop();
                    path.reverse();
                    path.push(next);
                    return path;
                }
                if let Entry::Vacant(slot) = before.entry(next) {
                    slot.insert(Some(state));
                    queue.push_back(next);
                }
            }
        }
        unreachable!("a fair end component takes all its constraints and leads back to each state")
    }

    /// Removes detours from a closed walk, longest first, as long as the walk stays fair. A detour
    /// is the part between two visits to the same state. The first `fixed_steps` steps are kept.
    fn cut_detours(&self, walk: &mut Vec<u32>, fixed_steps: usize) {
        for length in (1..walk.len() - 1).rev() {
            let mut start = fixed_steps;
            while start + length < walk.len() {
                if walk[start] == walk[start + length] && length + 1 < walk.len() {
                    let rest = [&walk[..start], &walk[start + length..]].concat();
                    if self.unserved(&rest).is_empty() {
                        *walk = rest;
                        continue;
                    }
                }
                start += 1;
            }
        }
    }
}
