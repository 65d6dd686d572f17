//! Exact probabilities and expectations of a suite, as `rumormill exact` prints them.
//!
//! The suite's model is analysed as a Markov decision process. In each state, a *scheduler* makes a
//! *choice*, such as which message to deliver. The choice then has random outcomes. A *goal* is a
//! set of states to reach. A result depends on the scheduler's choices, so it is given as
//! `Extremes`, with its minimum and maximum.

use std::io;
use std::time::Instant;

use rumormill_engine::exact::export::{Size, write_dot, write_drn};
use rumormill_engine::exact::{
    Effort, Exact, Extremes, Reward, Sample, Sampled, sample_space, seeded,
};
use rumormill_engine::explore::{Exploration, PropertyKind};
use rumormill_engine::space::{PropertyInfo, Space};
use rumormill_engine::world::{Scheduler, Successors, WorldError};
use serde::Serialize;

use super::report::SuiteError;

/// Options of an exact analysis: what to compute about a model.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Questions {
    /// The limits on computing exact fractions.
    pub effort: Effort,
    /// Compute the probability of reaching each goal by round 1, 2, … up to this one.
    pub rounds: usize,
    /// Cross-checks the exact results with random runs. In these runs, the scheduler makes each
    /// choice uniformly at random. `None` skips the cross-check.
    pub sampling: Option<Sampling>,
}

/// Options of the Monte Carlo cross-check. The same seed gives the same runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Sampling {
    /// The number of runs for each goal.
    pub runs: u32,
    /// The random seed.
    pub seed: u64,
}

/// The format of an exported model.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// The explicit format of the probabilistic model checker Storm, with exact fractions.
    Drn,
    /// Graphviz.
    Dot,
}

/// The result of an exact analysis of a suite.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct ExactReport {
    /// The name of the suite.
    pub suite: String,
    /// The description of the suite.
    pub about: String,
    /// The [assumptions](crate::Suite::assumptions) on which the results rest.
    pub assumptions: Vec<String>,
    /// The number of nodes.
    pub nodes: u8,
    /// The number of reachable states.
    pub states: usize,
    /// The number of nondeterministic choices, summed over all states.
    pub choices: usize,
    /// The number of distinct outcomes of a choice, summed over all choices.
    pub transitions: usize,
    /// The memory of the graph, in bytes.
    pub graph_bytes: usize,
    /// Seconds that the exploration took.
    pub seconds: f64,
    /// Converts the model's round counter to a round number: `counter + offset` rounds have begun.
    ///
    /// - `Some(1)` with `Scheduler::Rounds`, whose counter advances only when a round ends.
    /// - `Some(0)` in lockstep and timed models.
    /// - `None` if the model has no rounds.
    pub rounds_offset: Option<usize>,
    /// The reachability goals: all properties of the suite that are not invariants.
    pub goals: Vec<Goal>,
    /// The size of the model in Storm's format.
    pub written: Size,
}

/// The exact results for one reachability goal.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Goal {
    /// The name of the property that defines the goal, which is its claim.
    pub goal: &'static str,
    /// The one-line description of the property.
    pub claim: &'static str,
    /// The goal's label in an exported model.
    pub label: String,
    /// Whether the goal is reached, in each sense of liveness, such as "surely" or "almost surely".
    pub verdicts: Vec<NotionVerdict>,
    /// The probability that the goal is reached.
    pub probability: Extremes,
    /// The expected number of rounds until the goal is reached. `None` in models without rounds.
    pub rounds: Option<Extremes>,
    /// The expected number of messages until the goal is reached.
    pub messages: Extremes,
    /// The expected number of steps until the goal is reached.
    pub steps: Extremes,
    /// The probability that the goal is reached by the end of each round.
    pub by_round: Vec<ByRound>,
    /// Seconds that the computation took.
    pub seconds: f64,
}

/// The verdict of a goal under one kind of property, such as "almost surely".
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct NotionVerdict {
    /// The kind of property, as printed.
    pub notion: String,
    /// Whether the goal is reached in this sense.
    pub holds: bool,
}

/// The probability that a goal is reached by the end of a round.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct ByRound {
    /// The round, from 1.
    pub round: usize,
    /// The probability.
    #[serde(flatten)]
    pub probability: Extremes,
}

/// The significance level of the cross-check. A deviation whose p-value is below this counts as an
/// error.
pub const IMPLAUSIBLE: f64 = 1e-6;

impl ExactReport {
    /// Returns whether every result is known, exactly or within a narrow interval.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.answers().all(Extremes::is_certain)
    }

    /// Returns the Monte Carlo estimates of all results that were cross-checked.
    pub fn sampled(&self) -> impl Iterator<Item = &Sampled> {
        self.answers().filter_map(|answer| answer.sampled.as_ref())
    }

    /// Whether the random runs are compatible with the exact answers.
    ///
    /// With many estimates, some p-value may be small by chance. Each p-value is therefore
    /// multiplied by the number of estimates (the Bonferroni correction), and must then be at least
    /// [`IMPLAUSIBLE`]. The correction does not need independent estimates, so they may share their
    /// runs.
    #[must_use]
    pub fn is_plausible(&self) -> bool {
        let estimates = self.sampled().count() as f64;
        self.sampled().all(|sampled| sampled.p_value * estimates >= IMPLAUSIBLE)
    }

    fn answers(&self) -> impl Iterator<Item = &Extremes> {
        self.goals.iter().flat_map(Goal::answers)
    }
}

impl Goal {
    /// Returns all results for this goal.
    pub fn answers(&self) -> impl Iterator<Item = &Extremes> {
        let Self { probability, rounds, messages, steps, by_round, .. } = self;
        let fixed = [probability, messages, steps].into_iter().chain(rounds);
        fixed.chain(by_round.iter().map(|row| &row.probability))
    }
}

/// The indices of the properties that are reachability goals.
pub(crate) fn goals(claims: &[PropertyInfo]) -> Vec<usize> {
    let mut goals: Vec<usize> = Vec::new();
    for (index, claim) in claims.iter().enumerate() {
        let is_new = goals.iter().all(|&goal| claims[goal].name != claim.name);
        if claim.notion != PropertyKind::Always && is_new {
            goals.push(index);
        }
    }
    goals
}

/// Computes all results for a goal.
pub(crate) fn ask(
    space: &dyn Space,
    claims: &[PropertyInfo],
    exploration: &Exploration,
    (number, property): (usize, usize),
    questions: Questions,
) -> Result<Goal, SuiteError> {
    let start = Instant::now();
    let judge = |notion: PropertyKind| exploration.judge(property, notion);
    let verdicts = PropertyKind::OF_WHAT_IS_TO_COME.into_iter().filter_map(judge);
    let verdicts = verdicts
        .map(|verdict| NotionVerdict { notion: verdict.notion.to_string(), holds: verdict.holds });
    let sample = questions.sampling.map(|Sampling { runs, seed }| {
        sample_space(space, &exploration.graph, property, runs, &mut seeded(seed))
    });
    let sample = sample.transpose()?;
    let exact = Exact::new(&exploration.graph, property, questions.effort);
    let expected = |reward| {
        let estimate = sample.as_ref().and_then(|sample| sample.expected(reward));
        exact.expected(reward).beside(estimate)
    };
    let offset = rounds_offset(space.scheduler());
    let most = offset.and_then(|offset| questions.rounds.checked_sub(offset));
    let by_round = most.map_or_else(Vec::new, |most| exact.within_rounds(most));
    let by_round = by_round.into_iter().enumerate().map(|(paid, probability)| {
        let estimate = sample.as_ref().map(|sample| sample.within_rounds(paid as u64));
        let probability = probability.beside(estimate);
        ByRound { round: paid + offset.unwrap_or(0), probability }
    });
    Ok(Goal {
        goal: claims[property].name,
        claim: claims[property].name,
        label: format!("goal_{number}"),
        verdicts: verdicts.collect(),
        probability: exact.probability().beside(sample.as_ref().map(Sample::probability)),
        rounds: offset.map(|_| expected(Reward::Rounds)),
        messages: expected(Reward::Messages),
        steps: expected(Reward::Steps),
        by_round: by_round.filter(|row| row.round > 0).collect(),
        seconds: start.elapsed().as_secs_f64(),
    })
}

/// See [`ExactReport::rounds_offset`].
pub(crate) fn rounds_offset(scheduler: Scheduler) -> Option<usize> {
    match scheduler {
        Scheduler::Rounds => Some(1),
        Scheduler::Lockstep | Scheduler::Timed { .. } => Some(0),
        Scheduler::Asynchronous { .. } | Scheduler::Prompt { .. } => None,
    }
}

/// Writes the explored state graph in `format`.
pub(crate) fn export(
    space: &dyn Space,
    claims: &[PropertyInfo],
    exploration: &Exploration,
    format: Format,
    mut out: &mut dyn io::Write,
) -> Result<(), SuiteError> {
    let (graph, goals) = (&exploration.graph, goals(claims));
    match format {
        Format::Drn => write_drn(graph, &goals, &mut out)?,
        Format::Dot => {
            let names = |state| names(space, graph.state(state)).unwrap_or_default();
            write_dot(graph, &goals, names, &mut out)?;
        }
    }
    Ok(())
}

/// The names of the choices in an encoded state.
fn names(space: &dyn Space, state: &[u8]) -> Result<Vec<String>, WorldError> {
    let mut successors = Successors::default();
    space.expand(state, &mut successors)?;
    Ok(successors.choices().map(|choice| choice.action.kind.to_string()).collect())
}
