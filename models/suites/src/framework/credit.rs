//! Credits a property with a seeded bug, but only if the suite runs the code that holds the bug.
//!
//! Different protocols share claims, such as "each node delivers a rumor at most once". So the claim
//! alone does not show that a bug of another suite says anything about this suite.
//!
//! Instead, random runs of the suite are replayed on the mutated copy of the protocol, with the bug
//! switched off. A replay must be identical, which shows that the copy is the suite's own state
//! machine. For a bug of another suite, the replay must also call the function that holds the bug.
//! Sampling can miss a function that the suite runs rarely, but it never credits a function that
//! the suite does not run. A suite's own bug needs no such sample, since the suite must catch it.

use std::collections::HashMap;

use rumormill_contract::Randomness;
use rumormill_contract::trace::Title;
use rumormill_engine::erased::{ErasedModel, trace_through};
use rumormill_engine::exact::seeded;
use rumormill_engine::world::{Action, Successors};

use super::report::{Catch, SuiteError};
use crate::{SeededBug, Suite, bugs};

/// The number of random runs after which a function counts as not run.
const RUNS: usize = 64;

/// The maximum number of states in a run.
const MAX_STATES: usize = 96;

/// The weights that a run can give to an action.
const WEIGHTS: [u32; 3] = [1, 8, 64];

/// Finds the seeded bugs to credit to the properties of one suite.
pub(crate) struct Credits<'a> {
    name: &'a str,
    model: &'a ErasedModel,
    /// The suites whose bugs are tried: the suite itself, and then the others by their distance in
    /// the catalogue.
    suites: Vec<&'a Suite>,
    /// The traces of the random runs that were needed so far. The index of a trace is its seed.
    traces: Vec<Vec<u8>>,
}

impl<'a> Credits<'a> {
    /// Prepares the search for the suite with this name. A suite outside the catalogue gets no bugs.
    pub(crate) fn new(name: &'a str, model: &'a ErasedModel, catalogue: &'a [Suite]) -> Self {
        let mut suites = Vec::new();
        if let Some(here) = catalogue.iter().position(|suite| suite.name == name) {
            suites.extend(catalogue.iter().enumerate());
            suites.sort_by_key(|(index, _)| index.abs_diff(here));
        }
        let suites = suites.into_iter().map(|(_, suite)| suite).collect();
        Self { name, model, suites, traces: Vec::new() }
    }

    /// The nearest seeded bug that `claim` catches, in a function that the suite runs.
    pub(crate) fn catch(&mut self, claim: &str) -> Result<Option<Catch>, SuiteError> {
        for suite in self.suites.clone() {
            let is_own = suite.name == self.name;
            for seeded in suite.bugs.iter().filter(|seeded| seeded.claim == claim) {
                if self.runs_the_code_of(seeded, is_own)? {
                    return Ok(Some(Catch { bug: seeded.bug.name, suite: suite.name.clone() }));
                }
            }
        }
        Ok(None)
    }

    fn runs_the_code_of(&mut self, seeded: &SeededBug, is_own: bool) -> Result<bool, SuiteError> {
        let copy = (seeded.case)(Some(seeded.claim))?;
        for seed in 0..RUNS {
            let trace = self.trace(seed)?;
            let replay = || Title::read(trace).and_then(|(_, entries)| copy.replay(entries));
            match bugs::reaches(seeded.bug, replay) {
                Ok(is_reached) if is_reached || is_own => return Ok(true),
                Ok(_) => {}
                Err(_another_machine) => return Ok(false),
            }
        }
        Ok(false)
    }

    /// The trace of the random run with this seed.
    fn trace(&mut self, seed: usize) -> Result<&[u8], SuiteError> {
        while self.traces.len() <= seed {
            let mut random = seeded(self.traces.len() as u64);
            self.traces.push(random_trace(self.model, &mut random)?);
        }
        Ok(&self.traces[seed])
    }
}

/// The trace of a random run.
fn random_trace(model: &ErasedModel, random: &mut dyn Randomness) -> Result<Vec<u8>, SuiteError> {
    let space = model.space();
    let mut swarm = Swarm { random, weights: HashMap::new() };
    let mut successors = space.first_states()?;
    let mut classes = Vec::new();
    while classes.len() < MAX_STATES
        && let Some(state) = swarm.draw(&successors)
    {
        classes.push(space.class_of(&state)?.representative.into_owned());
        space.expand(&state, &mut successors)?;
    }
    let classes = Vec::from_iter(classes.iter().map(Vec::as_slice));
    let title = Title { machine: String::new(), about: String::new() };
    Ok(trace_through(model, &classes, &title)?)
}

/// Draws the steps of one run, and gives each action a random weight for that run (swarm testing).
/// With equal weights, a node would crash in the first steps of nearly every run, and one timer
/// would rarely fire many times before another.
struct Swarm<'a> {
    random: &'a mut dyn Randomness,
    weights: HashMap<Action, u32>,
}

impl Swarm<'_> {
    /// Draws one of the successors; `None` if the run has ended.
    fn draw(&mut self, successors: &Successors) -> Option<Vec<u8>> {
        let mut total = 0;
        let mut states = Vec::new();
        for choice in successors.choices() {
            let weight = self.weight(choice.action);
            for (_, state) in successors.outcomes(choice) {
                total += weight;
                states.push((total, state));
            }
        }
        let drawn = if total > 1 { self.random.below(total) } else { 0 };
        states.into_iter().find(|(end, _)| drawn < *end).map(|(_, state)| state.to_vec())
    }

    fn weight(&mut self, action: Action) -> u32 {
        let draw = || WEIGHTS[self.random.below(WEIGHTS.len() as u32) as usize];
        *self.weights.entry(action).or_insert_with(draw)
    }
}
