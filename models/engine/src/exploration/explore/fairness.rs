//! Finds the *end components* of a state graph that are fair. An end component is a set of states
//! in which the scheduler can keep a run for ever. If a fair scheduler can do so without reaching
//! the goal of a liveness property, the property fails.
//!
//! A fairness constraint is an event: the expiry of a timer, the delivery of a message, or a tick.
//! A scheduler is strongly fair if it takes an event infinitely often whenever the event is enabled
//! infinitely often.
//!
//! A component is fair if each event enabled in it can also be taken without leaving it (a Streett
//! condition). An unfair component may still contain a smaller, fair one. So the states that enable
//! the offending event are removed, and the remaining states are searched again.
//!
//! Strong fairness still lets a scheduler starve an event by never enabling it. A
//! [fair](crate::world::WorldBuilder::fair) world prevents that with three more rules:
//!
//! 1. If the network is over its capacity, the delivery of each message in flight counts as
//!    enabled. So the network cannot always drop the same message.
//! 2. A timer that stays armed must eventually fire, if the scheduler is able to fire it. A timer
//!    that is cancelled again and again need not fire. For example, a timeout need not expire if a
//!    reply always cancels it.
//! 3. No request to a running node stays open for ever.
//!
//! Every state has a run that obeys these rules, so they cannot make a property hold vacuously.

use std::cmp::Reverse;
use std::collections::{HashSet, VecDeque};

use super::Graph;
use crate::Weight;
use crate::graph::components::EndComponents;
use crate::world::{Engine, FairnessConstraint};

/// A state graph, with the rules that say which of its runs are fair. Fairness constraints are
/// identified by their numbers in the graph.
#[derive(Clone, Copy)]
pub(super) struct Fairness<'a> {
    pub(super) graph: &'a Graph,
    /// The world of the graph, if the rules against starvation apply.
    fair_world: Option<&'a Engine>,
    /// Present if a timer need not fire while other events postpone it again and again. It tells for each
    /// choice whether real durations rule that choice out.
    postponing: Option<&'a [bool]>,
}

impl<'a> Fairness<'a> {
    /// The fairness that the world was built with.
    pub(super) fn of(graph: &'a Graph, world: &'a Engine) -> Self {
        Self { graph, fair_world: world.is_fair().then_some(world), postponing: None }
    }

    /// Applies the rules against starvation, even if the world was not built as fair.
    pub(super) fn without_starvation(graph: &'a Graph, world: &'a Engine) -> Self {
        Self { graph, fair_world: Some(world), postponing: None }
    }

    /// Weakens the fairness of timers: a timer need not fire if other events set it anew or cancel
    /// it again and again. The choices that `is_impossible` marks are left out.
    pub(super) fn allowing_postponing(self, is_impossible: &'a [bool]) -> Self {
        Self { postponing: Some(is_impossible), ..self }
    }

    fn is_possible(self, choice: usize) -> bool {
        self.postponing.is_none_or(|is_impossible| !is_impossible[choice])
    }

    fn can_recur(self, choice: usize) -> bool {
        self.graph.can_recur(choice) && self.is_possible(choice)
    }

    /// Whether a fair run can end in the state. Normally, this requires that no action is enabled.
    ///
    /// In a *hosted* world, the model that `ClusterCheck` builds, a run can also end while faults
    /// are enabled. Fairness never forces a fault to happen.
    pub(super) fn can_end(self, state: u32) -> bool {
        match self.fair_world.filter(|world| world.is_hosted()) {
            None => self.graph.choices_of(state).is_empty(),
            Some(world) => {
                self.enabled(state).next().is_none()
                    && self.awaited(state).is_empty()
                    && !world.is_unsettled(self.graph.state(state))
            }
        }
    }

    /// Finds a fair end component among the states `within`. At least one of its states must lie
    /// outside the goal.
    pub(super) fn component(self, within: Vec<u32>, goal: &[bool]) -> Option<Vec<u32>> {
        self.component_where(within, &|component| component.iter().any(|&it| !goal[it as usize]))
    }

    /// Finds a fair end component among the states `within` that is wanted. No part of an unwanted
    /// component may be wanted.
    pub(super) fn component_where(
        self,
        mut within: Vec<u32>,
        is_wanted: &dyn Fn(&[u32]) -> bool,
    ) -> Option<Vec<u32>> {
        if let Some(world) = self.fair_world {
            within.retain(|&state| !world.is_unsettled(self.graph.state(state)));
        }
        let mut components = EndComponents::new(self.graph, |it| self.can_recur(it));
        let mut pending = components.within(within);
        if self.fair_world.is_some_and(Engine::is_hosted) {
            // Try the component nearest to the start first. The paths to more distant components
            // contain faults that are irrelevant to the violation.
            pending.sort_by_cached_key(|component| Reverse(component.iter().copied().min()));
        }
        while let Some(component) = pending.pop() {
            if !is_wanted(&component) {
                continue;
            }
            let served = self.served(&component);
            let is_served = |&state: &u32| self.enabled(state).all(|it| served.contains(&it));
            let rest: Vec<_> = component.iter().copied().filter(is_served).collect();
            if rest.len() < component.len() {
                pending.extend(components.within(rest));
            } else if !self.starves_timer(&component, &served) {
                return Some(component);
            }
        }
        None
    }

    /// Whether a run can take the choice again and again, without leaving these states.
    pub(super) fn stays(self, choice: usize, members: &HashSet<u32>) -> bool {
        self.can_recur(choice)
            && self.graph.targets_of(choice).iter().all(|it| members.contains(it))
    }

    /// The constraints that are taken by a choice that stays in the component.
    pub(super) fn served(self, component: &[u32]) -> HashSet<u32> {
        let graph = self.graph;
        let members = HashSet::from_iter(component.iter().copied());
        let stays = |&choice: &usize| self.stays(choice, &members);
        let mut served = HashSet::new();
        for &state in component {
            served
                .extend(graph.choices_of(state).filter(stays).filter_map(|it| graph.claim_of(it)));
            if let Some(world) = self.fair_world.filter(|_| self.postponing.is_some()) {
                let choices = graph.choices_of(state).zip(world.postponed(graph.state(state)));
                let timers = choices.filter(|it| stays(&it.0)).flat_map(|it| it.1);
                served.extend(timers.filter_map(|it| graph.number_of(it)));
            }
        }
        served
    }

    /// The constraints that count as enabled in the state.
    pub(super) fn enabled(self, state: u32) -> impl Iterator<Item = u32> {
        let choices = self.graph.choices_of(state).filter(move |it| self.is_possible(*it));
        let taken = choices.filter_map(move |it| self.graph.claim_of(it));
        taken.chain(self.pending(state, Engine::crowded))
    }

    /// The events that the state's armed timers are waiting for, such as their own expiry. The list
    /// is empty unless the rules against starvation apply.
    pub(super) fn awaited(self, state: u32) -> Vec<u32> {
        self.pending(state, Engine::awaited)
    }

    fn pending(self, state: u32, list: fn(&Engine, &[u8]) -> Vec<FairnessConstraint>) -> Vec<u32> {
        let pending = self.fair_world.into_iter().flat_map(|it| list(it, self.graph.state(state)));
        pending.filter_map(|constraint| self.graph.number_of(constraint)).collect()
    }

    /// Whether a timer stays armed throughout the component and never fires, although the scheduler
    /// could let it fire (rule 2).
    fn starves_timer(self, component: &[u32], served: &HashSet<u32>) -> bool {
        self.awaited(component[0]).into_iter().any(|timer| {
            !served.contains(&timer)
                && component.iter().all(|&state| self.awaited(state).contains(&timer))
                && self.can_take(timer, component)
        })
    }

    /// Whether the scheduler could let a waiting timer fire. `constraint` is the event that the
    /// timer waits for. This searches from the states `from` for a state that enables the event.
    /// The path must inject no fault, and the timer must stay armed along it.
    fn can_take(self, constraint: u32, from: &[u32]) -> bool {
        let Self { graph, fair_world: Some(world), .. } = self else { return false };
        let mut queue: VecDeque<u32> = from.iter().copied().collect();
        let mut visited: HashSet<u32> = from.iter().copied().collect();
        let is_scheduled = |&choice: &usize| {
            graph.claim_of(choice).is_some() || graph.price_of(choice).rounds == Weight::ONE
        };
        while let Some(state) = queue.pop_front() {
            if self.enabled(state).any(|enabled| enabled == constraint) {
                return true;
            }
            let choices = graph.choices_of(state).filter(is_scheduled);
            queue.extend(choices.flat_map(|choice| graph.targets_of(choice)).filter(|&&next| {
                !world.spends_fault(graph.state(state), graph.state(next))
                    && visited.insert(next)
                    && self.awaited(next).contains(&constraint)
            }));
        }
        false
    }
}
