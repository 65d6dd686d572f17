//! The graph of all reachable states of a *world* (a model of a cluster).
//!
//! The search in `explore` builds the graph. Liveness checks and the probability solver then
//! analyse it with the algorithms in the submodules.

pub(crate) mod backward;
pub(crate) mod components;
pub(crate) mod qualitative;
mod store;

use std::hash::BuildHasher;
use std::ops::Range;

use hashbrown::{DefaultHashBuilder, HashMap, HashTable};

pub(crate) use store::{Entry, StateStore};

use crate::Weight;
use crate::world::{Cost, FairnessConstraint};

/// The state graph of a world, as a Markov decision process.
///
/// States are numbered in breadth-first order. In each state, the scheduler picks a *choice*, such
/// as the delivery of a message. The choice leads to one of its *outcomes* at random.
///
/// A *fairness constraint* is an event that a fair scheduler must not put off for ever. A choice
/// *satisfies* the constraint if it performs that event.
#[derive(Default)]
pub struct Graph {
    states: StateStore,
    /// For each state, a bit set of the properties whose predicates hold in it.
    marks: Vec<u64>,
    /// The breadth-first parent of each state; an initial state is its own parent.
    parents: Vec<u32>,
    /// The initial states, with their probabilities.
    first: Vec<(u32, Weight)>,
    /// For each state, the end of its range of choices.
    choice_ends: Vec<u32>,
    /// For each choice, the end of its range in `targets`.
    outcome_ends: Vec<u32>,
    /// The label of each choice, as an index into `label_values`.
    labels: Vec<u32>,
    /// For each choice, the id of the [`FairnessConstraint`] that it satisfies, or else
    /// [`NO_CONSTRAINT`] or [`MISTAKE`].
    constraints: Vec<u32>,
    /// The id of each fairness constraint, by its key.
    constraint_numbers: HashMap<u64, u32>,
    /// The target state of each transition.
    targets: Vec<u32>,
    label_values: Vec<Label>,
}

/// The cost of a choice, and the probabilities of its outcomes. Many choices have equal labels, so
/// each distinct label is stored only once.
struct Label {
    /// The probabilities of the outcomes, in their order.
    weights: Box<[Weight]>,
    cost: Cost,
}

/// Marks a choice that satisfies no fairness constraint.
const NO_CONSTRAINT: u32 = u32::MAX;
/// Marks a choice in which a node's failure detector is wrong about which peers are running.
const MISTAKE: u32 = NO_CONSTRAINT - 1;

impl Label {
    /// Whether the label has this cost and these weights. Fractions are always reduced, so
    /// comparing numerators and denominators suffices, and avoids divisions.
    fn is(&self, cost: &Cost, weights: &[Weight]) -> bool {
        let same = |one: &Weight, other: &Weight| {
            (one.numer(), one.denom()) == (other.numer(), other.denom())
        };
        same(&self.cost.messages, &cost.messages)
            && same(&self.cost.steps, &cost.steps)
            && same(&self.cost.rounds, &cost.rounds)
            && self.weights.len() == weights.len()
            && self.weights.iter().zip(weights).all(|(one, other)| same(one, other))
    }
}

impl Graph {
    /// The number of states.
    #[must_use]
    pub fn states(&self) -> u32 {
        self.states.len()
    }

    /// The number of choices in all states.
    #[must_use]
    pub fn choices(&self) -> usize {
        self.outcome_ends.len()
    }

    /// The number of transitions: the different outcomes of every choice.
    #[must_use]
    pub fn transitions(&self) -> usize {
        self.targets.len()
    }

    /// The encoding of a state, for [`World::look`](crate::world::World::look).
    #[must_use]
    pub fn state(&self, number: u32) -> &[u8] {
        self.states.get(number)
    }

    /// The number of an encoded state, if it is reachable.
    #[must_use]
    pub fn find(&self, state: &[u8]) -> Option<u32> {
        self.states.find(state)
    }

    /// Whether the property with this index holds in the state.
    #[must_use]
    pub fn holds(&self, property: usize, state: u32) -> bool {
        self.marks[state as usize] >> property & 1 == 1
    }

    /// Whether the state is initial.
    #[must_use]
    pub fn is_first(&self, state: u32) -> bool {
        self.parents[state as usize] == state
    }

    /// The initial states, with their probabilities.
    #[must_use]
    pub fn first(&self) -> &[(u32, Weight)] {
        &self.first
    }

    /// The choices of a state, by their numbers.
    #[must_use]
    pub fn choices_of(&self, state: u32) -> Range<usize> {
        between(&self.choice_ends, state as usize)
    }

    /// The outcomes of a choice: their target states and probabilities.
    pub fn outcomes_of(&self, choice: usize) -> impl Iterator<Item = (u32, &Weight)> {
        self.targets_of(choice).iter().copied().zip(&self.label(choice).weights)
    }

    /// The target states of a choice.
    #[must_use]
    pub fn targets_of(&self, choice: usize) -> &[u32] {
        &self.targets[between(&self.outcome_ends, choice)]
    }

    /// The cost of a choice.
    #[must_use]
    pub fn price_of(&self, choice: usize) -> &Cost {
        &self.label(choice).cost
    }

    /// The id of the [`FairnessConstraint`] that the choice satisfies, if any.
    #[must_use]
    pub fn claim_of(&self, choice: usize) -> Option<u32> {
        Some(self.constraints[choice]).filter(|&constraint| constraint < MISTAKE)
    }

    /// Whether a fair run can take the choice infinitely often. This is false only for a mistake of
    /// the failure detector, because the model assumes that such mistakes eventually stop.
    pub(crate) fn can_recur(&self, choice: usize) -> bool {
        self.constraints[choice] != MISTAKE
    }

    /// The id of a constraint; `None` if no choice satisfies it.
    pub(crate) fn number_of(&self, constraint: FairnessConstraint) -> Option<u32> {
        self.constraint_numbers.get(&constraint.key()).copied()
    }

    fn label(&self, choice: usize) -> &Label {
        &self.label_values[self.labels[choice] as usize]
    }

    /// The successors of a state, repeated if several choices lead to them.
    #[must_use]
    pub fn successors(&self, state: u32) -> &[u32] {
        let choices = self.choices_of(state);
        let start = choices.start.checked_sub(1).map_or(0, |before| self.outcome_ends[before]);
        let end = choices.end.checked_sub(1).map_or(0, |last| self.outcome_ends[last]);
        &self.targets[start as usize..end as usize]
    }

    /// The targets of all transitions, in the order of their choices.
    pub(crate) fn targets(&self) -> &[u32] {
        &self.targets
    }

    /// For each state, whether the property with this index holds.
    pub(crate) fn where_holds(&self, property: usize) -> Vec<bool> {
        (0..self.states()).map(|state| self.holds(property, state)).collect()
    }

    /// A shortest run from an initial state to this one, both included.
    #[must_use]
    pub fn path_to(&self, state: u32) -> Vec<u32> {
        let mut path = vec![state];
        while let Some(&last) = path.last()
            && !self.is_first(last)
        {
            path.push(self.parents[last as usize]);
        }
        path.reverse();
        path
    }

    /// The memory reserved for the graph and its states, in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let Self {
            states,
            marks,
            parents,
            choice_ends,
            outcome_ends,
            labels,
            constraints,
            targets,
            ..
        } = self;
        let numbers =
            [parents, choice_ends, outcome_ends, labels, constraints, targets].map(Vec::capacity);
        let label = |label: &Label| size_of::<Label>() + size_of_val(&*label.weights);
        states.bytes_reserved()
            + marks.capacity() * size_of::<u64>()
            + numbers.iter().sum::<usize>() * size_of::<u32>()
            + self.label_values.iter().map(label).sum::<usize>()
    }
}

fn between(ends: &[u32], index: usize) -> Range<usize> {
    let start = index.checked_sub(1).map_or(0, |before| ends[before]);
    start as usize..ends[index] as usize
}

/// Records a graph while it is discovered.
#[derive(Default)]
pub(crate) struct Builder {
    graph: Graph,
    /// The probabilities of the current choice.
    weights: Vec<Weight>,
    /// The numbers of all labels, by the hash of their contents.
    label_numbers: HashTable<u32>,
    hasher: DefaultHashBuilder,
    /// A cache of two label numbers. Entry 0 is the latest label with a single outcome, and entry 1
    /// is the latest label with several. Most choices reuse one of the two.
    latest: [u32; 2],
}

impl Builder {
    /// Adds an initial state.
    pub(crate) fn add_first(&mut self, state: u32, weight: Weight) {
        self.graph.first.push((state, weight));
    }

    /// The number of transitions so far.
    pub(crate) fn transitions(&self) -> usize {
        self.graph.transitions()
    }

    /// The memory reserved so far, in bytes, without the states.
    pub(crate) fn bytes(&self) -> usize {
        self.graph.bytes()
    }

    /// Adds the next state, discovered from `parent` unless it is initial.
    pub(crate) fn add_state(&mut self, marks: u64, parent: Option<u32>) {
        let Graph { marks: all_marks, parents, .. } = &mut self.graph;
        parents.push(parent.unwrap_or(parents.len() as u32));
        all_marks.push(marks);
    }

    pub(crate) fn marks_of(&self, state: u32) -> u64 {
        self.graph.marks[state as usize]
    }

    /// Adds an outcome to the current choice.
    pub(crate) fn add_transition(&mut self, target: u32, weight: &Weight) {
        self.weights.push(*weight);
        self.graph.targets.push(target);
    }

    /// Completes the current choice.
    pub(crate) fn end_choice(&mut self, cost: &Cost, constraint: Option<FairnessConstraint>) {
        let constraint = constraint.map(|constraint| {
            let next = self.graph.constraint_numbers.len() as u32;
            *self.graph.constraint_numbers.entry(constraint.key()).or_insert(next)
        });
        self.graph.constraints.push(constraint.unwrap_or(NO_CONSTRAINT));
        let label = self.label(cost);
        self.weights.clear();
        self.graph.labels.push(label);
        self.graph.outcome_ends.push(self.graph.targets.len() as u32);
    }

    /// Marks the last `count` choices as mistakes of a failure detector.
    pub(crate) fn mark_mistakes(&mut self, count: usize) {
        self.graph
            .constraints
            .iter_mut()
            .rev()
            .take(count)
            .for_each(|constraint| *constraint = MISTAKE);
    }

    /// Completes the current state, after all its choices have been added.
    pub(crate) fn end_state(&mut self) {
        self.graph.choice_ends.push(self.graph.outcome_ends.len() as u32);
    }

    /// The graph; states that were not completed have no choices.
    pub(crate) fn finish(self, states: StateStore) -> Graph {
        let mut graph = Graph { states, ..self.graph };
        graph.choice_ends.resize(graph.marks.len(), graph.outcome_ends.len() as u32);
        graph
    }

    /// The number of the label with this cost and the probabilities of the current choice.
    fn label(&mut self, cost: &Cost) -> u32 {
        let Self { graph: Graph { label_values: values, .. }, weights, hasher, .. } = self;
        let same = |label: &Label| label.is(cost, weights);
        let latest = &mut self.latest[usize::from(weights.len() > 1)];
        if values.get(*latest as usize).is_some_and(same) {
            return *latest;
        }
        // Hash only the parts in which most labels differ. Hashing all fractions would cost more
        // than the occasional collision.
        let hash_of = |weights: &[Weight], cost: &Cost| {
            let first = weights.first().map(|weight| (*weight.numer(), *weight.denom()));
            hasher.hash_one((weights.len(), first, *cost.messages.numer(), *cost.messages.denom()))
        };
        let hash = hash_of(weights, cost);
        let found = self.label_numbers.find(hash, |&number| same(&values[number as usize]));
        *latest = found.copied().unwrap_or_else(|| {
            let number = values.len() as u32;
            values.push(Label { weights: weights.as_slice().into(), cost: *cost });
            let rehash = |&number: &u32| {
                let Label { weights, cost } = &values[number as usize];
                hash_of(weights, cost)
            };
            self.label_numbers.insert_unique(hash, number, rehash);
            number
        });
        *latest
    }
}
