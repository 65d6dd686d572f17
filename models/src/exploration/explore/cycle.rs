//! Short, strongly fair lassos.
//!
//! A cycle in an end component is strongly fair if it takes each fairness constraint that is
//! enabled in one of its states. It need not visit the rest of the component. Finding the shortest
//! such cycle is hard (it includes the travelling salesman problem), but this heuristic finds a
//! short one:
//!
//! 1. From a start, follow shortest paths to steps that take an enabled constraint that is not
//!    taken yet, until none is left. Then return to the start.
//! 2. Cut out each detour without which the cycle is still fair.
//! 3. Try several starts, and keep the shortest run.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};

use super::fairness::Fairness;
use super::{Graph, Run};

/// The maximum number of starts. Those nearest to the state where the run enters are tried.
const MOST_STARTS: usize = 64;

/// The bound on the number of starts times the size of the component: a search from one start may
/// visit all of it several times.
const EFFORT: usize = 1 << 22;

/// Continues a run that has arrived in an end component by a short fair cycle in it.
pub(super) fn go_round_fairly(fairness: Fairness<'_>, mut run: Run, component: &[u32]) -> Run {
    let Some(&arrived) = run.states.last() else { return run };
    let component = Component::new(fairness, component);
    let ways = component.nearest(arrived).into_iter();
    let rounds = ways.map(|way| {
        let mut cycle = component.cycle_from(way[way.len() - 1]);
        // The path may meet the cycle before its last state.
        let entry = way.iter().position(|state| cycle.contains(state)).unwrap_or_default();
        let start = cycle.iter().position(|state| *state == way[entry]).unwrap_or_default();
        cycle.rotate_left(start);
        (way[..entry].to_vec(), cycle)
    });
    let Some((way, cycle)) = rounds.min_by_key(|(way, cycle)| way.len() + cycle.len()) else {
        return run;
    };
    run.states.pop();
    run.states.extend(way);
    run.back_to = Some(run.states.len());
    run.states.extend(cycle);
    run
}

/// Like [`go_round_fairly`], by a cycle through the state in which the run has arrived.
pub(super) fn return_fairly(fairness: Fairness<'_>, mut run: Run, component: &[u32]) -> Run {
    let Some(arrived) = run.states.pop() else { return run };
    run.back_to = Some(run.states.len());
    run.states.extend(Component::new(fairness, component).cycle_from(arrived));
    run
}

/// An end component.
struct Component<'a> {
    graph: &'a Graph,
    fairness: Fairness<'a>,
    members: HashSet<u32>,
    /// The fairness constraints that can be taken within it.
    served: HashSet<u32>,
    /// The fairness constraints that a counterexample can show as taken.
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
        let is_inside = |target: &u32| self.members.contains(target);
        let stays = move |&choice: &usize| self.graph.targets_of(choice).iter().all(is_inside);
        self.graph.choices_of(state).filter(|&choice| self.graph.can_recur(choice)).filter(stays)
    }

    /// The states that these choices lead to.
    fn next(&self, state: u32) -> impl Iterator<Item = u32> {
        self.choices_of(state).flat_map(|choice| self.graph.targets_of(choice)).copied()
    }

    /// The constraint that a counterexample shows as taken by a step: that of the first choice from
    /// `state` to `next`.
    fn shown(&self, state: u32, next: u32) -> Option<u32> {
        let leads_there = |&choice: &usize| self.graph.targets_of(choice).contains(&next);
        self.graph.claim_of(self.graph.choices_of(state).find(leads_there)?)
    }

    /// The constraints that a step takes: the one that a counterexample shows, and those that none
    /// can show, which alternate with it on each pass.
    fn served_by(&self, state: u32, next: u32) -> impl Iterator<Item = u32> {
        let shown = self.shown(state, next);
        let leads_there = move |&choice: &usize| self.graph.targets_of(choice).contains(&next);
        let choices = self.choices_of(state).filter(leads_there);
        let claims = choices.filter_map(|choice| self.graph.claim_of(choice));
        claims.filter(|claim| !self.visible.contains(claim)).chain(shown)
    }

    /// The constraints that are enabled or awaited in a state of the walk, and taken by none of its steps.
    fn unserved(&self, walk: &[u32]) -> HashSet<u32> {
        let due = |&state: &u32| self.fairness.enabled(state).chain(self.fairness.awaited(state));
        let mut claims: HashSet<u32> =
            walk.iter().flat_map(due).filter(|claim| self.served.contains(claim)).collect();
        for step in walk.windows(2) {
            self.served_by(step[0], step[1]).for_each(|claim| _ = claims.remove(&claim));
        }
        claims
    }

    /// Shortest paths from a state to its nearest states, itself first.
    fn nearest(&self, from: u32) -> Vec<Vec<u32>> {
        let starts = (EFFORT / self.members.len()).clamp(1, MOST_STARTS);
        let (mut ways, mut met) = (vec![vec![from]], HashSet::from([from]));
        let mut at = 0;
        while at < ways.len() && ways.len() < starts {
            let way = ways[at].clone();
            for next in self.next(way[way.len() - 1]).filter(|&next| met.insert(next)) {
                ways.push([&way[..], &[next]].concat());
            }
            at += 1;
        }
        ways.truncate(starts);
        ways
    }

    /// A short fair cycle: its states, without the return to `start`.
    fn cycle_from(&self, start: u32) -> Vec<u32> {
        let mut walk = vec![start];
        loop {
            let at = walk[walk.len() - 1];
            let unserved = self.unserved(&walk);
            let way = if !unserved.is_empty() {
                let is_useful = |claim| unserved.contains(&claim);
                self.way(at, |state, next| self.served_by(state, next).any(is_useful))
            } else if at != start || walk.len() == 1 {
                self.way(at, |_, next| next == start)
            } else {
                break;
            };
            walk.extend(way);
        }
        self.cut_detours(&mut walk);
        walk.pop();
        walk
    }

    /// A shortest path from a state, excluding it, through the first step that satisfies
    /// `is_wanted`. One exists, since the component is strongly connected and takes all its
    /// constraints.
    fn way(&self, from: u32, is_wanted: impl Fn(u32, u32) -> bool) -> Vec<u32> {
        let mut before = HashMap::from([(from, None)]);
        let mut queue = VecDeque::from([from]);
        while let Some(state) = queue.pop_front() {
            for next in self.next(state) {
                if is_wanted(state, next) {
                    let back = |at: &u32| before.get(at).copied().flatten();
                    let mut way: Vec<_> = std::iter::successors(Some(state), back).collect();
                    way.pop();
                    way.reverse();
                    way.push(next);
                    return way;
                }
                if let Entry::Vacant(place) = before.entry(next) {
                    place.insert(Some(state));
                    queue.push_back(next);
                }
            }
        }
        unreachable!("a fair end component takes all its constraints and leads back to each state")
    }

    /// Cuts out of the closed walk the parts between two visits to a state, long ones first, unless the
    /// rest would not be fair.
    fn cut_detours(&self, walk: &mut Vec<u32>) {
        for length in (1..walk.len() - 1).rev() {
            let mut start = 0;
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
