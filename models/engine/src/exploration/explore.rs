//! The explicit-state model checker: visits every reachable state of a *world* (a model of a small
//! cluster) and checks properties.
//!
//! States are compared by all their bytes, not by a hash. The search is breadth first, so the
//! counterexample to an invariant is a shortest one. Liveness is checked on the complete graph, so
//! it is sound with cycles and merging paths.
//!
//! A `symmetric` world merges states that differ only in the names of interchangeable nodes. An
//! `unordered` world merges states that differ only in the order of a set's elements. Each state of
//! the graph then stands for a whole equivalence class. Merging changes no probability and no
//! verdict.

mod cycle;
mod fairness;
mod limits;
mod liveness;
mod postponing;
mod quotient;
mod report;
mod runs;
mod silence;
mod starvation;

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use rumormill_contract::Protocol;
use rumormill_contract::trace::Title;

pub use crate::graph::Graph;
pub use crate::property::{Property, PropertyKind};
pub use limits::{ExploreError, Limit, Limits, Progress, WATCH_EVERY};
pub use report::Report;

use crate::graph::{Builder, Entry, StateStore};
use crate::progress::ProgressPrinter;
use crate::property::PropertyInfo;
use crate::world::{
    Application, Engine, Execution, ExecutionError, Growth, RenderedExecution, Successors, World,
    WorldError,
};
use crate::{ModelPeer, Weight};
use fairness::Fairness;
use quotient::ClassMarks;
use silence::Sending;

/// The maximum number of properties in one exploration.
pub const MAX_PROPERTIES: usize = 64;

/// The result of checking one property.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Verdict {
    /// The property's name.
    pub property: &'static str,
    /// The kind of property.
    pub notion: PropertyKind,
    /// Whether the property holds.
    pub holds: bool,
    /// A run that shows the verdict. For a failed property, this is a counterexample. For a
    /// [`PropertyKind::Sometimes`] that holds, it is a witness. It is `None` if no single run can
    /// show the verdict.
    pub evidence: Option<Run>,
}

/// A path or a lasso in the state graph.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Run {
    /// The state numbers, beginning with an initial state.
    pub states: Vec<u32>,
    /// If the run ends in a cycle (a *lasso*), the index of the state at which the cycle begins.
    pub back_to: Option<usize>,
}

/// The state graph and the verdicts of an explored world.
pub struct Exploration {
    /// All reachable states and the transitions between them. If the exploration ended early, the
    /// graph has only the states that were found until then.
    pub graph: Graph,
    /// The verdict on each property.
    ///
    /// If the exploration ended early, the only verdict is on the violated invariant. This happens
    /// with [`Limits::first_refutation`], or if a limit is hit after an
    /// [invariant](PropertyKind::Always) was violated.
    pub verdicts: Vec<Verdict>,
    /// Whether the graph has all reachable states.
    is_complete: bool,
    /// The sending choices of the "eventually silent" properties, by their indices in `verdicts`.
    sending: BTreeMap<usize, Sending>,
    /// The world that was explored. `AssertUnwindSafe` is justified because the world is only read,
    /// so a panic leaves it intact.
    engine: AssertUnwindSafe<Arc<Engine>>,
}

impl Exploration {
    /// Checks the property with index `property` again, as if its kind were `notion`. This reuses
    /// the explored graph.
    ///
    /// Returns `None` if there is no such property, or if it cannot be decided:
    ///
    /// - The exploration has ended early, so the graph is incomplete.
    /// - `notion` assumes fairness, which cannot be checked in a symmetric world.
    /// - A probability is known only as an interval, and the required threshold lies inside it.
    #[must_use]
    pub fn judge(&self, property: usize, notion: PropertyKind) -> Option<Verdict> {
        if !self.is_complete || self.engine.is_symmetric() && notion.names_machines() {
            return None;
        }
        let name = self.verdicts.get(property)?.property;
        liveness::check_property(Fairness::of(&self.graph, &self.engine), property, name, notion)
    }

    /// The counterexample or witness of a verdict; `None` if no single run can show it. To print it,
    /// use [`report`](Self::report).
    ///
    /// # Errors
    /// When the world is not the one that was explored.
    #[doc(alias("counterexample", "witness"))]
    pub fn execution<X: Protocol<ModelPeer>, A: Application<X>>(
        &self,
        world: &World<X, A>,
        verdict: &Verdict,
    ) -> Result<Option<Execution<X>>, ExecutionError> {
        let Some(run) = &verdict.evidence else { return Ok(None) };
        Execution::through(world, &self.classes(run), run.back_to).map(Some)
    }

    /// Like [`execution`](Self::execution), for a type-erased world.
    pub fn render(
        &self,
        engine: &Engine,
        verdict: &Verdict,
        title: &Title,
    ) -> Result<Option<RenderedExecution>, ExecutionError> {
        let Some(run) = &verdict.evidence else { return Ok(None) };
        let rendered = engine.render(&self.classes(run), run.back_to, title)?;
        let is_violation = verdict.notion == PropertyKind::Always && !verdict.holds;
        Ok(Some(if is_violation { rendered.violating_invariant() } else { rendered }))
    }

    /// The encoded states of a run.
    pub fn classes(&self, run: &Run) -> Vec<&[u8]> {
        run.states.iter().map(|&state| self.graph.state(state)).collect()
    }

    /// The numbers of states and transitions before symmetry reduction. The graph must be complete.
    ///
    /// # Errors
    /// When the world is not the one that was explored.
    pub fn stands_for<X: Protocol<ModelPeer>, A: Application<X>>(
        &self,
        world: &World<X, A>,
    ) -> Result<(u128, u128), WorldError> {
        self.stands_for_in(world.engine())
    }

    /// Like [`stands_for`](Self::stands_for), for a type-erased world.
    pub(crate) fn stands_for_in(&self, engine: &Engine) -> Result<(u128, u128), WorldError> {
        if engine.is_symmetric() {
            quotient::unreduced_size(engine, &self.graph)
        } else {
            Ok((self.graph.states().into(), self.graph.transitions() as u128))
        }
    }
}

/// Explores all reachable states of a world and checks the properties.
///
/// If standard error is a terminal, progress is printed there, first after two seconds.
/// [`explore_watched`] never prints.
///
/// # Errors
/// When the world exceeds the limits or has no transitions, or when a handler is not deterministic.
pub fn explore<X: Protocol<ModelPeer>, A: Application<X>>(
    world: &World<X, A>,
    properties: &[Property<X, A>],
    limits: Limits,
) -> Result<Exploration, ExploreError> {
    explore_watched(world, properties, limits, &mut print_progress(world.engine(), limits))
}

/// A watcher that prints the progress, if standard error is a terminal.
pub fn print_progress(engine: &Engine, limits: Limits) -> impl FnMut(Progress) {
    let mut lines = ProgressPrinter::on_terminal();
    let growth = Growth::suffix(|| engine.growth());
    move |progress| lines.print(&format_args!("{progress}; the limits are {limits}{growth}"))
}

/// Explores like [`explore`], and calls `watch` with the progress every [`WATCH_EVERY`] states.
///
/// # Errors
/// As [`explore`].
pub fn explore_watched<X: Protocol<ModelPeer>, A: Application<X>>(
    world: &World<X, A>,
    properties: &[Property<X, A>],
    limits: Limits,
    watch: &mut dyn FnMut(Progress),
) -> Result<Exploration, ExploreError> {
    explore_from(world, None, properties, limits, watch)
}

/// Explores like [`explore_watched`]. If `starts` is given, these encoded states replace the
/// initial states, and the probabilities in the graph's [`first`](Graph::first) mean nothing.
pub fn explore_from<X: Protocol<ModelPeer>, A: Application<X>>(
    world: &World<X, A>,
    starts: Option<&[Vec<u8>]>,
    properties: &[Property<X, A>],
    limits: Limits,
    watch: &mut dyn FnMut(Progress),
) -> Result<Exploration, ExploreError> {
    let marks =
        |state: &[u8]| world.judge(state, properties.iter().map(|property| &property.holds));
    let (engine, infos) = (world.engine(), &PropertyInfo::by(properties)[..]);
    let query = Query { engine, properties: infos, marks: &marks, starts, may_end_early: true };
    search(&query, limits, watch)
}

/// A type-erased world and the properties to check.
pub(crate) struct Query<'a> {
    pub(crate) engine: &'a Arc<Engine>,
    pub(crate) properties: &'a [PropertyInfo],
    /// Evaluates the predicates in an encoded state: one bit for each.
    pub(crate) marks: &'a dyn Fn(&[u8]) -> u64,
    /// The encoded states at which the search begins, instead of the world's initial states.
    pub(crate) starts: Option<&'a [Vec<u8>]>,
    /// Decides what happens if a limit is hit after an invariant was found violated. If true, the
    /// search returns that violation. If false, it returns the limit's error.
    pub(crate) may_end_early: bool,
}

impl Query<'_> {
    fn verdict(&self, graph: &Graph, index: usize) -> Result<Verdict, ExploreError> {
        let PropertyInfo { name, notion } = self.properties[index];
        let fairness = Fairness::of(graph, self.engine);
        liveness::check_property(fairness, index, name, notion).ok_or(ExploreError::Undecided(name))
    }
}

pub(crate) fn search(
    query: &Query<'_>,
    limits: Limits,
    watch: &mut dyn FnMut(Progress),
) -> Result<Exploration, ExploreError> {
    if query.properties.len() > MAX_PROPERTIES {
        return Err(ExploreError::TooManyProperties(query.properties.len()));
    }
    let needs_names = query.properties.iter().any(|property| property.notion.names_machines());
    if query.engine.is_symmetric() && needs_names {
        return Err(ExploreError::FairnessByName);
    }
    query.engine.check_reduction()?;
    let mut search = match query.starts {
        Some(starts) => Search::new(query).begin_at(starts)?,
        None => Search::new(query).begin()?,
    };
    while search.current < search.states.len() {
        if let Some(index) = search.refuted.filter(|_| limits.first_refutation) {
            return search.refutation(index);
        }
        search.expand()?;
        if let Err(hit) = search.stay_within(limits, watch) {
            // A counterexample is valid even if the search is incomplete.
            let refuted = search.refuted.filter(|_| query.may_end_early);
            return refuted.map_or(Err(hit), |index| search.refutation(index));
        }
    }
    search.finish()
}

/// A breadth-first search in progress.
struct Search<'a> {
    query: &'a Query<'a>,
    states: StateStore,
    graph: Builder,
    /// The next state to expand.
    current: u32,
    /// The distance of `current` from the initial states. All states up to that distance have been found.
    depth: u32,
    /// The first state beyond `depth`.
    next_level: u32,
    /// The index of the first violated invariant.
    refuted: Option<usize>,
    /// A copy of the state that is being expanded, since `states` grows during the expansion.
    bytes: Vec<u8>,
    successors: Successors,
    /// The state numbers of the current state's successors, which are looked up in one batch.
    /// `None` marks a successor that the lookup did not find.
    known: Vec<Option<u32>>,
    /// Scratch space for the batched lookup.
    entries: Vec<(u32, Entry)>,
}

impl<'a> Search<'a> {
    fn new(query: &'a Query<'a>) -> Self {
        Self {
            query,
            states: StateStore::default(),
            graph: Builder::default(),
            current: 0,
            depth: 0,
            next_level: 0,
            refuted: None,
            bytes: Vec::new(),
            successors: Successors::default(),
            known: Vec::new(),
            entries: Vec::new(),
        }
    }

    fn begin(mut self) -> Result<Self, ExploreError> {
        let first = self.query.engine.first_states()?;
        for choice in first.choices() {
            let mut outcomes = Vec::new();
            for (&weight, state) in first.outcomes(choice) {
                outcomes.push((self.visit(state, None)?, weight));
            }
            quotient::merge(&mut outcomes)?;
            outcomes.iter().for_each(|(number, weight)| self.graph.add_first(*number, *weight));
        }
        self.next_level = self.states.len();
        Ok(self)
    }

    fn begin_at(mut self, starts: &[Vec<u8>]) -> Result<Self, ExploreError> {
        for state in starts {
            let number = self.visit(state, None)?;
            self.graph.add_first(number, Weight::ONE);
        }
        self.next_level = self.states.len();
        Ok(self)
    }

    /// Records a state if it is new; returns its number.
    fn visit(&mut self, state: &[u8], parent: Option<u32>) -> Result<u32, ExploreError> {
        let query = self.query;
        let has_classes = query.engine.has_classes();
        let class = has_classes.then(|| query.engine.class_of(state)).transpose()?;
        let representative = class.as_ref().map_or(state, |class| &class.representative);
        let (number, new) = self.states.insert(representative);
        if new {
            let marks = if query.properties.is_empty() { 0 } else { (query.marks)(representative) };
            ClassMarks { representative, marks }.check_swapped(query)?;
            self.graph.add_state(marks, parent);
            let is_wrong = |(index, property): (usize, &PropertyInfo)| {
                (property.notion == PropertyKind::Always && marks >> index & 1 == 0)
                    .then_some(index)
            };
            self.refuted =
                self.refuted.or_else(|| query.properties.iter().enumerate().find_map(is_wrong));
        }
        // Merging states is sound only if every predicate has one value in the whole class.
        if has_classes {
            let marks = self.graph.marks_of(number);
            ClassMarks { representative, marks }.check(query, state)?;
        }
        Ok(number)
    }

    fn expand(&mut self) -> Result<(), ExploreError> {
        self.bytes.clear();
        self.bytes.extend_from_slice(self.states.get(self.current));
        let mut successors = std::mem::take(&mut self.successors);
        self.query.engine.expand(&self.bytes, &mut successors)?;
        if self.query.engine.has_classes() {
            self.add_classes(&successors)?;
        } else {
            self.add_successors(&successors)?;
        }
        self.graph.mark_mistakes(successors.mistakes);
        self.graph.end_state();
        self.successors = successors;
        self.current += 1;
        if self.current == self.next_level {
            self.depth += 1;
            self.next_level = self.states.len();
        }
        Ok(())
    }

    /// Records the successors of the current state and their probabilities.
    fn add_successors(&mut self, successors: &Successors) -> Result<(), ExploreError> {
        let mut known = std::mem::take(&mut self.known);
        self.states.find_most(successors.states(), &mut known, &mut self.entries);
        let mut numbers = known.iter();
        for choice in successors.choices() {
            for (weight, state) in successors.outcomes(choice) {
                let target = match numbers.next() {
                    Some(&Some(number)) => number,
                    _ => self.visit(state, Some(self.current))?,
                };
                self.graph.add_transition(target, weight);
            }
            self.graph.end_choice(&choice.price, choice.action.claim());
        }
        self.known = known;
        Ok(())
    }

    /// Records the successors in a reduced world, merging outcomes in the same equivalence class.
    fn add_classes(&mut self, successors: &Successors) -> Result<(), ExploreError> {
        let is_symmetric = self.query.engine.is_symmetric();
        let mut outcomes = Vec::new();
        for choice in successors.choices() {
            for (&weight, state) in successors.outcomes(choice) {
                outcomes.push((self.visit(state, Some(self.current))?, weight));
            }
            quotient::merge(&mut outcomes)?;
            for (target, weight) in outcomes.drain(..) {
                self.graph.add_transition(target, &weight);
            }
            // Drop fairness constraints under symmetry reduction. They refer to nodes by name, and
            // the reduction renames nodes along a path.
            let constraint = choice.action.claim().filter(|_| !is_symmetric);
            self.graph.end_choice(&choice.price, constraint);
        }
        Ok(())
    }

    fn stay_within(
        &self,
        limits: Limits,
        watch: &mut dyn FnMut(Progress),
    ) -> Result<(), ExploreError> {
        let (states, frontier) = (self.states.len(), self.states.len() - self.current);
        let hit =
            |limit| Err(ExploreError::Incomplete { states, frontier, depth: self.depth, limit });
        if states as usize > limits.states {
            return hit(Limit::States(limits.states));
        }
        if self.current.is_multiple_of(WATCH_EVERY) {
            let bytes = self.states.bytes_reserved() + self.graph.bytes();
            watch(Progress { states, frontier, transitions: self.graph.transitions(), bytes });
            if bytes > limits.bytes {
                return hit(Limit::Bytes(limits.bytes));
            }
        }
        Ok(())
    }

    /// Ends the search early, with a verdict only on the violated invariant with this index.
    fn refutation(self, index: usize) -> Result<Exploration, ExploreError> {
        let graph = self.graph.finish(self.states);
        let verdicts = vec![self.query.verdict(&graph, index)?];
        let engine = AssertUnwindSafe(self.query.engine.clone());
        Ok(Exploration { graph, verdicts, is_complete: false, sending: BTreeMap::new(), engine })
    }

    fn finish(self) -> Result<Exploration, ExploreError> {
        let graph = self.graph.finish(self.states);
        if graph.transitions() == 0 {
            return Err(ExploreError::Nothing);
        }
        let verdicts =
            (0..self.query.properties.len()).map(|index| self.query.verdict(&graph, index));
        let verdicts = verdicts.collect::<Result<_, _>>()?;
        let engine = AssertUnwindSafe(self.query.engine.clone());
        Ok(Exploration { graph, verdicts, is_complete: true, sending: BTreeMap::new(), engine })
    }
}
