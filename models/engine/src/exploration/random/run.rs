//! Executes one run of a modelled cluster for `RandomCheck`, and checks its properties.
//!
//! The actions are either random, or follow a *script* of recorded steps. Scripts are used to
//! shrink a failing run.
//!
//! A run has a *fault phase*, and then a fault-free *settling phase* in which the liveness
//! properties must come to hold.

use rumormill_contract::rand::Rng;

use super::step::Step;
use super::swarm::{Swarm, one_of};
use super::{Failure, FaultKind, Size, Target, first};
use crate::exact::seeded;
use crate::property::PropertyKind;
use crate::world::{Action, Source, Walk};

/// A run that is over.
pub(super) struct Finished {
    pub(super) nodes: u8,
    pub(super) seed: u64,
    pub(super) steps: Vec<Step>,
    /// The bit set of the properties whose predicates held in some state.
    pub(super) held: u64,
    pub(super) violation: Option<Violation>,
}

/// A property violation in a run.
#[derive(Clone, Copy)]
pub(super) struct Violation {
    /// The index of the property.
    pub(super) property: usize,
    pub(super) ending: Ending,
    /// The number of steps, from the start of the run, that cause the violation. Any later steps
    /// belong to the settling phase.
    pub(super) cause: usize,
}

/// How a run that fails ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Ending {
    /// An invariant is violated.
    Unsafe,
    /// No action is enabled.
    Stuck,
    /// A liveness property did not hold within this number of settling steps.
    TooLate(u32),
}

impl Finished {
    /// The steps that cause the violation.
    pub(super) fn cause(&self) -> &[Step] {
        &self.steps[..self.violation.map_or(0, |violation| violation.cause)]
    }

    /// The steps that a counterexample shows. Normally these are all steps. A run that did not
    /// settle in time ends with a long series of deliveries and timers, which is left out.
    pub(super) fn shown(&self) -> &[Step] {
        let Some(Violation { ending: Ending::TooLate(_), cause, .. }) = self.violation else {
            return &self.steps;
        };
        let last_input = self.steps.iter().rposition(|step| step.source != Source::Scheduler);
        &self.steps[..last_input.map_or(0, |index| index + 1).max(cause)]
    }

    /// The size of the run, counting only the steps that cause the violation.
    pub(super) fn size(&self) -> Size {
        let faults = self.cause().iter().filter_map(Step::fault).count();
        Size { nodes: self.nodes, faults, steps: self.cause().len() }
    }
}

/// The kinds of action in the settling phase, highest priority first. Late starts and restarts are
/// classed as faults, but are allowed here because they bring nodes up.
const SETTLING: [Source; 4] = [
    Source::Fault(FaultKind::LateStart),
    Source::Fault(FaultKind::Restart),
    Source::Application,
    Source::Scheduler,
];

/// A run in progress. Sets of properties are bit sets.
pub(super) struct Run<'a> {
    target: &'a Target<'a>,
    walk: Walk,
    nodes: u8,
    seed: u64,
    steps: Vec<Step>,
    /// The properties that are checked.
    checked: u64,
    /// The checked properties that are invariants.
    always: u64,
    /// The properties whose predicates hold now.
    holding: u64,
    /// The properties whose predicates have held in some state of the run.
    held: u64,
}

impl<'a> Run<'a> {
    /// Begins a run in a new world. It checks all properties, or only the one with this index.
    pub(super) fn begin(
        target: &'a Target<'a>,
        nodes: u8,
        seed: u64,
        only: Option<usize>,
    ) -> Result<Self, Failure> {
        let walk = target.start(nodes, seed)?;
        let checked = only.map_or(u64::MAX, |property| 1 << property);
        let always = checked & target.properties_where(|notion| notion == PropertyKind::Always);
        let (holding, steps) = (walk.marks(&target.tests), Vec::new());
        Ok(Self { target, walk, nodes, seed, steps, checked, always, holding, held: holding })
    }

    /// Runs the fault phase with random choices from the run's seed, and then the settling phase.
    pub(super) fn at_random(mut self) -> Result<Finished, Failure> {
        let mut random = seeded(Phase::Faults.seed(self.seed));
        let swarm = Swarm::draw(self.target.check.steps, &mut random);
        while self.is_safe()
            && self.steps.len() < swarm.steps as usize
            && let Some((source, action)) = swarm.choose(&self.walk, &mut random)
        {
            self.take(source, action, random.0.next_u64())?;
        }
        self.settle()
    }

    /// Replays a script as the fault phase, skipping steps that cannot be enabled. Then runs the
    /// settling phase.
    pub(super) fn following(mut self, script: &[Step]) -> Result<Finished, Failure> {
        let check = self.target.check;
        let most = check.steps as usize + check.settle_within as usize;
        let mut script = script.iter().peekable();
        while self.is_safe()
            && self.steps.len() < most
            && let Some(&step) = script.peek()
        {
            if let Some(action) = step.counterpart(&self.walk) {
                self.take(step.source, action, step.seed)?;
            } else if step.must_wait(&self.walk)
                && let Some(&action) = self.walk.possible(Source::Scheduler).last()
            {
                self.take(Source::Scheduler, action, step.seed)?;
                continue;
            }
            script.next();
        }
        self.settle()
    }

    /// The settling phase: continues without faults until each liveness property has held.
    fn settle(mut self) -> Result<Finished, Failure> {
        let (target, faults_end) = (self.target, self.steps.len());
        let live = self.checked & target.properties_where(|notion| !notion.is_safety());
        let again = live
            & target.properties_where(|it| {
                it.is_recurring() || it == PropertyKind::PossibleFromEverywhere
            });
        // Wait for the liveness properties that have never held. A recurring property (`again`)
        // must hold after the faults. So wait for it too, unless it holds right now.
        let mut awaited = live & !self.held | again & !self.holding;
        let mut random = seeded(Phase::Settling.seed(self.seed));
        let ending = loop {
            if !self.is_safe() {
                let (properties, cause) = (self.always & !self.holding, self.steps.len());
                return Ok(self.finish(properties, Ending::Unsafe, cause));
            }
            let choose = |source| Some((source, one_of(&self.walk.possible(source), &mut random)?));
            let Some((source, action)) = SETTLING.into_iter().find_map(choose) else {
                break Ending::Stuck;
            };
            let limit = target.check.settle_within;
            if source != Source::Scheduler {
                // A start or a request disturbs the cluster, so recurring properties must hold
                // again afterwards.
                awaited |= again;
            } else if awaited == 0 || self.steps.len() - faults_end >= limit as usize {
                // If nothing is awaited, `finish` records no violation and ignores the ending.
                break Ending::TooLate(limit);
            }
            self.take(source, action, random.0.next_u64())?;
            awaited &= !self.holding;
        };
        Ok(self.finish(awaited, ending, faults_end))
    }

    /// Ends the run. The first of the `failed` properties, if any, is its violation.
    fn finish(self, failed: u64, ending: Ending, cause: usize) -> Finished {
        let Self { nodes, seed, steps, held, .. } = self;
        let violation = first(failed).map(|property| Violation { property, ending, cause });
        Finished { nodes, seed, steps, held, violation }
    }

    fn is_safe(&self) -> bool {
        self.always & !self.holding == 0
    }

    fn take(&mut self, source: Source, action: Action, seed: u64) -> Result<(), Failure> {
        self.steps.push(Step::new(&self.walk, source, action, seed));
        self.walk.take(action, seed)?;
        self.holding = self.walk.marks(&self.target.tests);
        self.held |= self.holding;
        Ok(())
    }
}

/// A phase of a run. Each phase has its own random stream, so shrinking one phase does not change
/// the random numbers of the others.
#[derive(Clone, Copy)]
enum Phase {
    Start,
    Faults,
    Settling,
}

impl Phase {
    fn seed(self, of_run: u64) -> u64 {
        seeded(of_run).0.next_u64().wrapping_add((self as u64) << 32)
    }
}

impl Target<'_> {
    /// The initial state of the run with this seed, in a new world.
    pub(super) fn start(&self, nodes: u8, seed: u64) -> Result<Walk, Failure> {
        Ok(Walk::begin(self.world(nodes)?, Phase::Start.seed(seed))?)
    }
}
