//! Builds the Bellman equations of a Markov decision process, for the solvers in `rational` and
//! `interval`. The solution gives each state a *value*: its probability of reaching a goal, or the
//! expected cost of doing so.
//!
//! In each state, the scheduler has several *choices*. The value of a choice is its cost, plus the
//! expected value of the next state. The value of a state is the minimum or maximum of its choices'
//! values. A *weight* is the probability of a transition.

use std::collections::HashMap;

use super::Optimum;
use super::number::Number;
use crate::Weight;
use crate::adjacency::AdjacencyList;
use crate::graph::Graph;
use crate::graph::components::{EndComponents, NONE};
use crate::graph::qualitative::members;

/// Maps states to the unknowns of the equations, and lists the choices of each unknown.
pub(super) struct Unknowns {
    /// The unknown that stands for each state; [`NONE`] where the value is known.
    index_of: Vec<u32>,
    /// The choices of each unknown.
    choices: AdjacencyList,
}

impl Unknowns {
    /// Makes each state of the set an unknown of its own.
    pub(super) fn each(graph: &Graph, states: &[bool]) -> Self {
        Self::blocks(graph, states, &[], |_| true)
    }

    /// Like `each`, but merges each end component into one unknown. Here, an end component is a set
    /// of states among which a scheduler can move for ever, using only choices that satisfy `free`.
    /// These moves cost nothing, so all states of the component have the same value.
    ///
    /// The merged unknown gets the `allowed` choices of all its states. Free choices that stay
    /// inside the component are left out.
    pub(super) fn collapsed(
        graph: &Graph,
        states: &[bool],
        free: impl Fn(usize) -> bool,
        allowed: impl Fn(usize) -> bool,
    ) -> Self {
        let components = EndComponents::new(graph, &free).within(members(states));
        let mut component_of = vec![NONE; states.len()];
        for (number, component) in components.iter().enumerate() {
            component.iter().for_each(|&state| component_of[state as usize] = number as u32);
        }
        let mut inner = vec![false; graph.choices()];
        for &state in components.iter().flatten() {
            let home = component_of[state as usize];
            for choice in graph.choices_of(state) {
                let mut targets = graph.targets_of(choice).iter();
                inner[choice] =
                    free(choice) && targets.all(|&target| component_of[target as usize] == home);
            }
        }
        Self::blocks(graph, states, &components, |choice| allowed(choice) && !inner[choice])
    }

    /// Creates one unknown for each component, and one for each remaining state of the set.
    fn blocks(
        graph: &Graph,
        states: &[bool],
        components: &[Vec<u32>],
        allowed: impl Fn(usize) -> bool,
    ) -> Self {
        let mut index_of = vec![NONE; states.len()];
        let mut choices = AdjacencyList::default();
        let mut add = |block: &[u32]| {
            let index = choices.len() as u32;
            block.iter().for_each(|&state| index_of[state as usize] = index);
            let all = block.iter().flat_map(|&state| graph.choices_of(state));
            choices.push(all.filter(|&choice| allowed(choice)).map(|choice| choice as u32));
        };
        components.iter().for_each(|component| add(component));
        let mut alone = states.to_vec();
        components.iter().flatten().for_each(|&state| alone[state as usize] = false);
        members(&alone).into_iter().for_each(|state| add(&[state]));
        Self { index_of, choices }
    }

    /// The unknown that stands for the state, if its value is unknown.
    pub(super) fn index_of(&self, state: u32) -> Option<usize> {
        let index = self.index_of[state as usize];
        (index != NONE).then_some(index as usize)
    }
}

/// Interns weights. The latest weight is cached, since most weights repeat the previous one.
#[derive(Default)]
struct WeightInterner {
    all: HashMap<Weight, u32>,
    latest: Option<(Weight, u32)>,
}

/// A summand of an equation: a weight times the value of an unknown.
#[derive(Clone, Copy)]
pub(super) struct Term {
    pub(super) unknown: u32,
    /// An index into `System::weights`.
    weight: u32,
}

/// A system of Bellman equations, in compressed sparse row form. An unknown has choices, and the
/// value of a choice is a constant plus a sum of terms.
pub(super) struct System<V> {
    /// For each unknown, the end of its range of choices.
    choice_ends: Vec<u32>,
    /// For each choice, the end of its range in `terms`.
    term_ends: Vec<u32>,
    terms: Vec<Term>,
    /// The constant of each choice.
    constants: Vec<V>,
    weights: Vec<V>,
    /// The strongly connected components of the unknowns, with dependencies first.
    components: AdjacencyList,
}

impl<V: Number> System<V> {
    /// Builds the equations for `unknowns`. `cost` returns the cost of a choice. `known` returns
    /// the value of a choice's target state, or `None` if that state is an unknown.
    pub(super) fn new(
        graph: &Graph,
        unknowns: &Unknowns,
        cost: impl Fn(usize) -> V,
        known: impl Fn(usize, u32) -> Option<V>,
    ) -> Self {
        let mut system = Self::empty();
        let mut weight_numbers = WeightInterner::default();
        for unknown in 0..unknowns.choices.len() as u32 {
            for &choice in unknowns.choices.of(unknown) {
                let choice = choice as usize;
                let mut constant = cost(choice);
                for (target, weight) in graph.outcomes_of(choice) {
                    let number = system.weight(&mut weight_numbers, weight);
                    match known(choice, target) {
                        Some(value) => {
                            constant.add_product(&system.weights[number as usize], &value);
                        }
                        None => {
                            let unknown = unknowns.index_of[target as usize];
                            system.terms.push(Term { unknown, weight: number });
                        }
                    }
                }
                system.constants.push(constant);
                system.term_ends.push(system.terms.len() as u32);
            }
            system.choice_ends.push(system.term_ends.len() as u32);
        }
        system.components = system.edges(|_, _| true).components();
        system
    }

    fn empty() -> Self {
        Self {
            choice_ends: Vec::new(),
            term_ends: Vec::new(),
            terms: Vec::new(),
            constants: Vec::new(),
            weights: Vec::new(),
            components: AdjacencyList::default(),
        }
    }

    fn weight(&mut self, numbers: &mut WeightInterner, weight: &Weight) -> u32 {
        match numbers.latest {
            Some((latest, number)) if latest == *weight => number,
            _ => {
                let number = *numbers.all.entry(*weight).or_insert_with(|| {
                    self.weights.push(V::of(weight));
                    self.weights.len() as u32 - 1
                });
                numbers.latest = Some((*weight, number));
                number
            }
        }
    }

    /// Replaces the constant of each choice for which `constant` returns a value.
    pub(super) fn set_constants(
        &mut self,
        unknowns: &Unknowns,
        constant: impl Fn(usize) -> Option<V>,
    ) {
        let choices = unknowns.choices.lists().flatten();
        for (known, &choice) in self.constants.iter_mut().zip(choices) {
            if let Some(constant) = constant(choice as usize) {
                *known = constant;
            }
        }
    }

    /// The strongly connected components of the unknowns, with dependencies first.
    pub(super) fn components(&self) -> &AdjacencyList {
        &self.components
    }

    /// Whether the equation of an unknown contains the unknown itself.
    pub(super) fn is_loop(&self, unknown: u32) -> bool {
        let mut terms = self.choices_of(unknown).flat_map(|choice| self.terms_of(choice));
        terms.any(|term| term.unknown == unknown)
    }

    /// The equations for a scheduler that chooses uniformly at random. The choices of each unknown
    /// are replaced by their average.
    pub(super) fn averaged(&self) -> Self {
        let mut averaged = Self { components: self.components.clone(), ..Self::empty() };
        let mut numbers = HashMap::new();
        for unknown in 0..self.len() as u32 {
            let choices = self.choices_of(unknown);
            let share = V::of(&Weight::new(1, choices.len().max(1) as u128));
            let mut constant = V::nothing();
            for choice in choices.clone() {
                constant.add_product(&share, &self.constants[choice]);
                for term in self.terms_of(choice) {
                    let number = numbers.entry((term.weight, choices.len()));
                    let weight = *number.or_insert_with(|| {
                        let mut weight = V::nothing();
                        weight.add_product(&share, self.factor(*term));
                        averaged.weights.push(weight);
                        averaged.weights.len() as u32 - 1
                    });
                    averaged.terms.push(Term { unknown: term.unknown, weight });
                }
            }
            averaged.constants.push(constant);
            averaged.term_ends.push(averaged.terms.len() as u32);
            averaged.choice_ends.push(averaged.term_ends.len() as u32);
        }
        averaged
    }

    /// Converts the equations to another number type.
    pub(super) fn translated<W>(&self, translate: impl Fn(&V) -> W) -> System<W> {
        System {
            choice_ends: self.choice_ends.clone(),
            term_ends: self.term_ends.clone(),
            terms: self.terms.clone(),
            constants: self.constants.iter().map(&translate).collect(),
            weights: self.weights.iter().map(&translate).collect(),
            components: self.components.clone(),
        }
    }

    /// How many unknowns there are.
    pub(super) fn len(&self) -> usize {
        self.choice_ends.len()
    }

    /// The choices of an unknown.
    pub(super) fn choices_of(&self, unknown: u32) -> std::ops::Range<usize> {
        let start = unknown.checked_sub(1).map_or(0, |before| self.choice_ends[before as usize]);
        start as usize..self.choice_ends[unknown as usize] as usize
    }

    /// The terms of a choice.
    pub(super) fn terms_of(&self, choice: usize) -> &[Term] {
        let start = choice.checked_sub(1).map_or(0, |before| self.term_ends[before]);
        &self.terms[start as usize..self.term_ends[choice] as usize]
    }

    /// The constant of a choice.
    pub(super) fn constant(&self, choice: usize) -> &V {
        &self.constants[choice]
    }

    /// The weight of a term.
    pub(super) fn factor(&self, term: Term) -> &V {
        &self.weights[term.weight as usize]
    }

    /// The value of a choice if the unknowns have these values.
    pub(super) fn choice_value(&self, choice: usize, values: &[V]) -> V {
        let mut value = self.constants[choice].clone();
        for &term in self.terms_of(choice) {
            value.add_product(self.factor(term), &values[term.unknown as usize]);
        }
        value
    }

    /// The dependency graph of the unknowns, restricted to the choices that `counts` accepts.
    pub(super) fn edges(&self, counts: impl Fn(u32, usize) -> bool) -> AdjacencyList {
        let mut edges = AdjacencyList::default();
        for unknown in 0..self.len() as u32 {
            let choices = self.choices_of(unknown).filter(|&choice| counts(unknown, choice));
            let terms = choices.flat_map(|choice| self.terms_of(choice));
            edges.push(terms.map(|term| term.unknown));
        }
        edges
    }
}

impl Optimum {
    /// Whether `one` is strictly better than `other`.
    pub(super) fn prefers<V: PartialOrd>(self, one: &V, other: &V) -> bool {
        match self {
            Self::Min => one < other,
            Self::Max => one > other,
        }
    }
}
