//! Probabilistic model checking: the exact probability of reaching a goal, and its expected cost.
//!
//! The state graph is a Markov decision process. The scheduler and adversarial faults are
//! nondeterministic, while the nodes' random draws and random faults are probabilistic. So each
//! query has a minimum and a maximum over all schedulers and adversaries. A third result assumes a
//! scheduler that chooses uniformly at random. That result can be checked by simulation.
//!
//! Plain value iteration stops when values seem stable, which can give wrong results on slowly
//! converging chains. This module computes proven results instead:
//!
//! 1. Graph analysis finds the states where the goal has probability 0 or 1. It also finds the *end
//!    components*: sets of states in which a scheduler can stay forever. Each is merged into one
//!    state, so that the remaining equations have a unique solution.
//! 2. Small systems are solved in rationals, by policy iteration. The iteration ends when no state
//!    has a better choice, which proves the result optimal.
//! 3. Large systems are solved in intervals that provably contain the value. The lower bounds are
//!    iterated from zero, rounding down. The upper bounds are guessed, and then proven by
//!    induction. This works for both probabilities and expected values.
//!
//! The minimum, uniform and maximum results are computed in parallel, so three systems of equations
//! are in memory.

mod estimate;
pub mod export;
mod interval;
mod number;
mod problem;
mod rational;
mod sampling;
mod system;

use std::panic::resume_unwind;
use std::{fmt, thread};

use num_rational::BigRational;
use num_traits::ToPrimitive;

use serde::{Serialize, Serializer};

use crate::Weight;
use crate::graph::Graph;
use crate::world::{Cost, RunCost};
use number::{Interval, Number};
use problem::Problem;

pub use estimate::{Estimate, Sampled};
pub use sampling::{MAX_ACTIONS, Sample, SampleError, sample, sample_space, seeded};

/// Whether to minimise or to maximise.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Optimum {
    Min,
    Max,
}

/// How nondeterministic choices are resolved.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Strategy {
    /// Each choice minimises the value.
    Min,
    /// Each choice is drawn uniformly.
    Uniform,
    /// Each choice maximises the value.
    Max,
}

/// A cost that is added up until the goal is reached.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Reward {
    /// [`Cost::rounds`].
    Rounds,
    /// [`Cost::messages`].
    Messages,
    /// [`Cost::steps`].
    Steps,
}

impl Reward {
    /// All rewards.
    pub const ALL: [Self; 3] = [Self::Rounds, Self::Messages, Self::Steps];

    /// This component of an action's cost.
    #[must_use]
    pub fn of(self, cost: &Cost) -> Weight {
        match self {
            Self::Rounds => cost.rounds,
            Self::Messages => cost.messages,
            Self::Steps => cost.steps,
        }
    }

    /// This component of a run's cost.
    #[must_use]
    pub fn in_all(self, cost: &RunCost) -> u64 {
        match self {
            Self::Rounds => cost.rounds,
            Self::Messages => cost.messages,
            Self::Steps => cost.steps,
        }
    }
}

impl fmt::Display for Reward {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Rounds => "rounds",
            Self::Messages => "messages",
            Self::Steps => "steps",
        })
    }
}

/// A probability or an expected value. Both `{}` and `{:?}` print it as `6218/3675`,
/// `0.25 to 0.26`, `infinite` or `unknown`.
#[derive(Clone, PartialEq)]
pub enum Answer {
    /// Exactly this fraction.
    Exact(BigRational),
    /// An interval that provably contains the value.
    Between(f64, f64),
    /// Infinite: the goal is missed with a positive probability.
    Infinite,
    /// Not found within the allowed effort.
    Unknown,
}

/// The minimum and the maximum of a value over all schedulers, and its value for the uniform one.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Extremes {
    /// The minimum over all schedulers and adversaries. The *scheduler* orders the events, and the
    /// *adversary* injects the faults.
    #[serde(rename = "min")]
    pub least: Answer,
    /// The value if the scheduler and the adversary choose uniformly at random.
    pub uniform: Answer,
    /// The Monte Carlo estimate of `uniform`, if there were random runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sampled: Option<Sampled>,
    /// The maximum over all schedulers and adversaries.
    #[serde(rename = "max")]
    pub greatest: Answer,
}

/// The size limit for solving in rationals instead of intervals.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Effort {
    /// The largest number of transitions for which answers are computed as fractions. Only
    /// transitions that a run can take before it reaches the goal are counted.
    pub exact_transitions: usize,
}

impl Default for Effort {
    /// Uses fractions for systems that are solved within seconds.
    fn default() -> Self {
        Self { exact_transitions: 100_000 }
    }
}

/// Probability and expected-cost queries about one goal: the states in which a property holds.
pub struct Exact<'a> {
    problem: Problem<'a>,
    /// Whether the problem is small enough to try the rational solver first.
    in_fractions: bool,
}

impl<'a> Exact<'a> {
    /// Prepares queries whose goal is the property with this index.
    #[must_use]
    pub fn new(graph: &'a Graph, property: usize, effort: Effort) -> Self {
        let problem = Problem::new(graph, graph.where_holds(property));
        let in_fractions = problem.transitions() <= effort.exact_transitions;
        Self { problem, in_fractions }
    }

    /// The probability that the goal is reached.
    #[must_use]
    pub fn probability(&self) -> Extremes {
        Extremes::of(|strategy| {
            self.answer(
                || self.problem.probability::<BigRational>(strategy),
                || self.problem.probability::<Interval>(strategy),
            )
        })
    }

    /// The expected cost until the goal is reached; infinite if it is missed with a positive
    /// probability.
    #[must_use]
    pub fn expected(&self, reward: Reward) -> Extremes {
        Extremes::of(|strategy| {
            if !self.problem.is_certain(strategy) {
                return Answer::Infinite;
            }
            self.answer(
                || self.problem.expected::<BigRational>(strategy, reward),
                || self.problem.expected::<Interval>(strategy, reward),
            )
        })
    }

    /// The expected number of messages until the goal under the uniform scheduler, plus the `earlier` ones that
    /// led to the initial states. A run that misses the goal counts with all its messages. So the answer is
    /// infinite only if such a run can send for ever.
    #[doc(hidden)]
    #[must_use]
    pub fn expected_messages(&self, earlier: &BigRational) -> Answer {
        fn total<V: Number>(problem: &Problem<'_>, earlier: &V) -> Option<V> {
            let mut total = problem.expected::<V>(Strategy::Uniform, Reward::Messages)?;
            total.add_product(&V::of(&Weight::ONE), earlier);
            Some(total)
        }
        let problem = self.problem.ending_when_free(Reward::Messages);
        if !problem.is_certain(Strategy::Uniform) {
            return Answer::Infinite;
        }
        self.answer(|| total(&problem, earlier), || total(&problem, &Interval::around(earlier)))
    }

    /// The probability that the goal is reached within 0, 1, … `most` rounds.
    #[must_use]
    pub fn within_rounds(&self, most: usize) -> Vec<Extremes> {
        let [least, uniform, greatest] = for_each_strategy(|by| self.each_round(by, most));
        let all = least.into_iter().zip(uniform).zip(greatest);
        let extremes =
            |((least, uniform), greatest)| Extremes { least, uniform, sampled: None, greatest };
        all.map(extremes).collect()
    }

    fn each_round(&self, strategy: Strategy, most: usize) -> Vec<Answer> {
        let fractions = || self.problem.within_rounds::<BigRational>(strategy, most).map(answers);
        let intervals = || self.problem.within_rounds::<Interval>(strategy, most).map(answers);
        let in_fractions = self.in_fractions.then(fractions).flatten();
        in_fractions.or_else(intervals).unwrap_or_else(|| vec![Answer::Unknown; most + 1])
    }

    /// The answer in fractions where the effort allows it, else in intervals.
    fn answer(
        &self,
        fraction: impl Fn() -> Option<BigRational>,
        interval: impl Fn() -> Option<Interval>,
    ) -> Answer {
        let exact = self.in_fractions.then(fraction).flatten().map(Answer::from);
        exact.or_else(|| interval().map(Answer::from)).unwrap_or(Answer::Unknown)
    }
}

/// Computes the minimum, uniform and maximum results in parallel.
fn for_each_strategy<T: Send>(ask: impl Fn(Strategy) -> T + Sync) -> [T; 3] {
    let ask = &ask;
    thread::scope(|scope| {
        let others = [Strategy::Min, Strategy::Max].map(|by| scope.spawn(move || ask(by)));
        let uniform = ask(Strategy::Uniform);
        let [least, greatest] = others.map(|other| match other.join() {
            Ok(answer) => answer,
            Err(panic) => resume_unwind(panic),
        });
        [least, uniform, greatest]
    })
}

fn answers<V>(values: Vec<V>) -> Vec<Answer>
where
    Answer: From<V>,
{
    values.into_iter().map(Answer::from).collect()
}

impl Extremes {
    /// Whether all three answers are [precise](Answer::is_certain).
    #[must_use]
    pub fn is_certain(&self) -> bool {
        [&self.least, &self.uniform, &self.greatest].into_iter().all(Answer::is_certain)
    }

    /// Adds a Monte Carlo estimate of the uniform answer.
    #[must_use]
    pub fn beside(mut self, estimate: Option<Estimate>) -> Self {
        self.sampled = estimate.and_then(|estimate| estimate.against(&self.uniform));
        self
    }

    fn of(answer: impl Fn(Strategy) -> Answer + Sync) -> Self {
        let [least, uniform, greatest] = for_each_strategy(answer);
        Self { least, uniform, sampled: None, greatest }
    }
}

/// The maximum width of an interval that counts as precise. For values above 1, the width is taken
/// relative to the value.
pub const NARROW: f64 = 1e-9;

impl Answer {
    /// Whether the answer is precise: exact, infinite, or an interval no wider than [`NARROW`].
    #[must_use]
    pub fn is_certain(&self) -> bool {
        match self {
            Self::Exact(_) | Self::Infinite => true,
            Self::Between(low, high) => high - low <= NARROW * low.max(1.0),
            Self::Unknown => false,
        }
    }

    /// Whether the answer is at least `fraction`; `None` if it is unknown, or its interval
    /// straddles the fraction.
    #[must_use]
    pub fn is_at_least(&self, fraction: &Weight) -> Option<bool> {
        let fraction = BigRational::of(fraction);
        let around = Interval::around(&fraction);
        match self {
            Self::Exact(answer) => Some(*answer >= fraction),
            Self::Between(low, _) if *low >= around.high => Some(true),
            Self::Between(_, high) if *high < around.low => Some(false),
            Self::Infinite => Some(true),
            Self::Between(..) | Self::Unknown => None,
        }
    }

    /// The nearest floating-point number, if the answer is known.
    #[must_use]
    pub fn approximately(&self) -> Option<f64> {
        match self {
            Self::Exact(fraction) => fraction.to_f64(),
            Self::Between(low, high) => Some(f64::midpoint(*low, *high)),
            Self::Infinite => Some(f64::INFINITY),
            Self::Unknown => None,
        }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exact(fraction) => f.pad(&fraction.to_string()),
            Self::Between(low, high) => f.pad(&format!("{low} to {high}")),
            Self::Infinite => f.pad("infinite"),
            Self::Unknown => f.pad("unknown"),
        }
    }
}

impl fmt::Debug for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Printed as `least 2/3, uniform 7/6, greatest 4/3`.
impl fmt::Display for Extremes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { least, uniform, greatest, .. } = self;
        write!(f, "least {least}, uniform {uniform}, greatest {greatest}")
    }
}

/// Written as `{"exact": "2/3"}`, `{"low": 0.5, "high": 0.6}`, `{"infinite": true}` or
/// `{"unknown": true}`.
impl Serialize for Answer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        #[serde(untagged)]
        enum Shape {
            Exact { exact: String },
            Between { low: f64, high: f64 },
            Infinite { infinite: bool },
            Unknown { unknown: bool },
        }
        let shape = match self {
            Self::Exact(fraction) => Shape::Exact { exact: fraction.to_string() },
            &Self::Between(low, high) => Shape::Between { low, high },
            Self::Infinite => Shape::Infinite { infinite: true },
            Self::Unknown => Shape::Unknown { unknown: true },
        };
        shape.serialize(serializer)
    }
}

impl From<BigRational> for Answer {
    fn from(fraction: BigRational) -> Self {
        Self::Exact(fraction)
    }
}

impl From<Interval> for Answer {
    fn from(Interval { low, high }: Interval) -> Self {
        if low == high {
            return BigRational::from_float(low).map_or(Self::Unknown, Self::Exact);
        }
        Self::Between(low, high)
    }
}
