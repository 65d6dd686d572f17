//! Random walks through the states of a modelled cluster, for models that are too large to explore
//! exhaustively.
//!
//! Each walk draws its own rate for each class of event, and holds some messages back (swarm
//! testing). For example, one walk has many losses, and another has many timeouts. This reaches
//! schedules that fixed rates would rarely produce. A walk that violates an invariant is shrunk by
//! deleting steps.

use std::cmp::Ordering;

use hashbrown::HashMap;
use rumormill_contract::Randomness;

use super::moves::{Label, Moves};
use super::safety::{Failure, SafetyProperties, Violation};
use crate::exact::seeded;
use crate::world::nodes::steps::Steps;
use crate::world::transitions::state::Flight;
use crate::world::{Engine, Kind, State, WorldError};

/// The maximum length of a walk is `BASE_STEPS`, plus `STEPS_PER_REQUEST` for each request.
const BASE_STEPS: usize = 200;
const STEPS_PER_REQUEST: usize = 50;
/// One message in this many is held back.
const SLOW_ONE_IN: u32 = 4;
/// A held-back message is this many times less likely than others to be delivered, duplicated or
/// lost in a step.
const SLOWDOWN: u32 = 32;
/// In a state where only faults are enabled, the walk ends with probability `1 / END_ONE_IN`.
const END_ONE_IN: u32 = 4;

/// What has happened in a series of walks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct WalkCounts {
    /// The walks that were run.
    pub walks: u64,
    /// The steps of all walks.
    pub steps: u64,
    /// The messages that were lost.
    pub losses: u64,
    /// The messages that were duplicated.
    pub duplicates: u64,
    /// The nodes that crashed.
    pub crashes: u64,
    /// The mistakes of the failure detector.
    pub wrong_view_changes: u64,
    /// The messages that the bound `in_flight` has dropped.
    pub dropped: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Class {
    Delivery,
    Request,
    Timer,
    /// A node starts, or its failure detector correctly reports a peer as up or down.
    Join,
    Loss,
    Duplicate,
    Crash,
    WrongViewChange,
}

/// A step of a walk: an action, and a random number that selects one of its successor states.
type Step = (Label, u32);

/// Why a walk has failed.
pub enum Finding {
    /// A safety property fails.
    Violation(Violation),
    /// After these encoded states, messages keep a timer waiting for ever.
    Starvation(Vec<Vec<u8>>),
}

impl Engine {
    /// Runs one random walk from this seed. Its steps do not depend on earlier walks.
    pub fn random_walk(
        &self,
        seed: u64,
        properties: &mut SafetyProperties,
        counts: &mut WalkCounts,
    ) -> Result<Option<Finding>, WorldError> {
        let mut random = seeded(seed);
        let steps = &mut *self.steps();
        let initial = self.decoded(&self.rules.begin(steps, &mut random)?);
        let mut walker = Walker { engine: self, steps, properties, initial };
        let chooser = Chooser { random: &mut random, rates: HashMap::new(), slow: HashMap::new() };
        counts.walks += 1;
        walker.walk(chooser, counts)
    }
}

struct Walker<'a> {
    engine: &'a Engine,
    steps: &'a mut Steps,
    properties: &'a mut SafetyProperties,
    initial: State,
}

impl Walker<'_> {
    fn walk(
        &mut self,
        mut chooser: Chooser<'_>,
        counts: &mut WalkCounts,
    ) -> Result<Option<Finding>, WorldError> {
        let (hosting, rules) = (self.engine.hosting(), &self.engine.rules);
        let (mut run, mut taken) = (vec![self.initial.clone()], Vec::new());
        for remaining in (0..=BASE_STEPS + STEPS_PER_REQUEST * rules.requests.len()).rev() {
            let state = &run[taken.len()];
            match self.properties.check(self.steps, state) {
                Ok(witnessed) => self.properties.unwitnessed &= !witnessed,
                Err(failure) => {
                    return Ok(Some(Finding::Violation(self.shrink(taken, run, failure)?)));
                }
            }
            let moves = Moves::of(hosting, rules, self.steps, state)?;
            let chosen = chooser.choose(self.steps, &moves).filter(|_| remaining > 0);
            let next = chosen.map(|(step, _)| self.take(&moves, step)).transpose()?.flatten();
            // Anything but a delivery could end an endless exchange before it is noticed.
            let goes_on = next.is_some() && matches!(chosen, Some((_, Class::Delivery)));
            if !goes_on && self.starves_timer(state)? {
                return Ok(Some(Finding::Starvation(self.until_starvation(&run)?)));
            }
            let Some((step, class)) = chosen else { break };
            if let Some(next) = next {
                counts.add(step.0.kind, class);
                taken.push(step);
                run.push(next);
            }
        }
        Ok(None)
    }

    fn starves_timer(&mut self, state: &State) -> Result<bool, WorldError> {
        Ok(self.engine.assumptions().timers_wait()
            && self.engine.starves_timer(self.steps, state.clone())?)
    }

    /// The encoded states of a run, up to the first in which a timer starves.
    fn until_starvation(&mut self, run: &[State]) -> Result<Vec<Vec<u8>>, WorldError> {
        let mut states = Vec::new();
        for state in run {
            states.push(state.encoded());
            if self.starves_timer(state)? {
                break;
            }
        }
        Ok(states)
    }

    /// The state after a step. Returns `None` if the step is not enabled, or if a node's new state
    /// exceeds the bounds that the user has set.
    fn take(
        &mut self,
        moves: &Moves<'_>,
        (label, draw): Step,
    ) -> Result<Option<State>, WorldError> {
        let mut all = moves.states_after(self.steps, label)?;
        let next = (draw as usize).checked_rem(all.len()).map(|it| all.swap_remove(it));
        let is_within = |local: &u32| self.engine.is_within_bounds(self.steps, *local);
        Ok(next.filter(|it| it.locals.iter().all(is_within)))
    }

    /// Deletes single steps, for as long as the same failure remains.
    fn shrink(
        &mut self,
        mut taken: Vec<Step>,
        mut run: Vec<State>,
        failure: Failure,
    ) -> Result<Violation, WorldError> {
        loop {
            let length = taken.len();
            for index in (0..length).rev() {
                if let Some(rest) = taken.get(index + 1..)
                    && let Some(tail) = self.repeat(&run[index], rest, &failure)?
                {
                    taken.splice(index.., tail.iter().map(|it| it.0));
                    run.splice(index + 1.., tail.into_iter().map(|it| it.1));
                }
            }
            if taken.len() == length {
                return Ok(Violation::new(failure, &run));
            }
        }
    }

    /// Replays the `planned` steps from `start`, skipping any that are no longer enabled. If the
    /// same failure recurs, returns the steps taken and the state after each.
    fn repeat(
        &mut self,
        start: &State,
        planned: &[Step],
        failure: &Failure,
    ) -> Result<Option<Vec<(Step, State)>>, WorldError> {
        let mut taken = Vec::<(Step, State)>::new();
        for &step in planned {
            let state = taken.last().map_or(start, |it| &it.1);
            let moves = Moves::of(self.engine.hosting(), &self.engine.rules, self.steps, state)?;
            let Some(next) = self.take(&moves, step)? else { continue };
            let verdict = self.properties.check(self.steps, &next);
            taken.push((step, next));
            if let Err(found) = verdict {
                return Ok((found == *failure).then_some(taken));
            }
        }
        Ok(None)
    }
}

/// Draws the steps of one walk.
struct Chooser<'a> {
    random: &'a mut dyn Randomness,
    rates: HashMap<Class, u32>,
    /// Whether each message is held back.
    slow: HashMap<Flight, bool>,
}

impl Chooser<'_> {
    /// The next step; `None` if the walk ends.
    fn choose(&mut self, steps: &Steps, moves: &Moves<'_>) -> Option<(Step, Class)> {
        let mut labels = moves.labels();
        labels.sort_by(|a, b| by_message(steps, a.kind, b.kind));
        let classes = Vec::from_iter(labels.iter().map(|it| Class::of(*it, moves)));
        let is_at_rest =
            classes.iter().all(|it| matches!(it, Class::Crash | Class::WrongViewChange));
        if labels.is_empty() || is_at_rest && self.random.below(END_ONE_IN) == 0 {
            return None;
        }
        let mut total = 0;
        let ends = Vec::from_iter(labels.iter().zip(&classes).map(|(label, class)| {
            total += self.weight(label.kind, *class);
            total
        }));
        let point = self.random.below(total);
        let index = ends.partition_point(|end| *end <= point);
        Some(((labels[index], self.random.below(u32::MAX)), classes[index]))
    }

    fn weight(&mut self, kind: Kind, class: Class) -> u32 {
        let Self { random, rates, slow } = self;
        let rate = *rates.entry(class).or_insert_with(|| class.lowest_rate() << random.below(4));
        let is_slow = message_of(kind)
            .is_some_and(|it| *slow.entry(it).or_insert_with(|| random.below(SLOW_ONE_IN) == 0));
        if is_slow { rate } else { rate * SLOWDOWN }
    }
}

impl Class {
    fn of(label: Label, moves: &Moves<'_>) -> Self {
        let is_mistake = |(_, change)| moves.environment.is_mistake(change);
        match label.kind {
            Kind::Deliver(_) => Self::Delivery,
            Kind::DeliverCopy(_) => Self::Duplicate,
            Kind::Lose(_) | Kind::CrowdOut(_) => Self::Loss,
            Kind::Request(_) => Self::Request,
            Kind::Timer { .. } => Self::Timer,
            Kind::Crash { .. } => Self::Crash,
            _ if label.view_change.is_some_and(is_mistake) => Self::WrongViewChange,
            _ => Self::Join,
        }
    }

    /// The base weight of this class of event. Each walk multiplies it by 1, 2, 4 or 8. The values
    /// are heuristic, and make most messages arrive before a timer fires.
    fn lowest_rate(self) -> u32 {
        match self {
            Self::Join => 1024,
            Self::Delivery => 256,
            Self::Request => 64,
            Self::Timer | Self::Loss | Self::Duplicate => 16,
            Self::Crash => 8,
            Self::WrongViewChange => 1,
        }
    }
}

impl WalkCounts {
    fn add(&mut self, kind: Kind, class: Class) {
        self.steps += 1;
        match class {
            Class::Loss if matches!(kind, Kind::CrowdOut(_)) => self.dropped += 1,
            Class::Loss => self.losses += 1,
            Class::Duplicate => self.duplicates += 1,
            Class::Crash => self.crashes += 1,
            Class::WrongViewChange => self.wrong_view_changes += 1,
            Class::Delivery | Class::Request | Class::Timer | Class::Join => {}
        }
    }
}

fn message_of(kind: Kind) -> Option<Flight> {
    match kind {
        Kind::Deliver(it) | Kind::DeliverCopy(it) | Kind::Lose(it) | Kind::CrowdOut(it) => {
            Some(it.0)
        }
        _ => None,
    }
}

/// Orders actions by the contents of their messages. Ordering by message id would make a walk
/// depend on earlier walks, because ids are assigned when a message is first seen.
fn by_message(steps: &Steps, one: Kind, other: Kind) -> Ordering {
    match [one, other].map(message_of) {
        [Some(one), Some(other)] => (one.to, one.from)
            .cmp(&(other.to, other.from))
            .then_with(|| steps.machines.compare(one.message, other.message)),
        [one, other] => one.is_some().cmp(&other.is_some()),
    }
}
