//! Validates the simulated protocols against reference values, published or computed independently.
//!
//! A [`Trial`] is a configuration of an experiment with its reference values, each a [`Row`].
//! Running the trial gives an estimate for each row. A row fails if the p-value of its estimate is
//! below [`IMPLAUSIBLE`]:
//!
//! - A mean may differ from the reference value by four standard errors, plus half a unit of the
//!   reference's last digit.
//! - The frequency of an event is checked with the exact binomial test.
//!
//! A *false alarm* is a row that fails by chance. The probability of any false alarm is at most the
//! sum of the rows' probabilities (Bonferroni).
//!
//! A new table is a file in `validation/` that returns its trials, and an entry in [`table`].

mod broadcast;
mod clocks;
mod cyclon;
mod fractions;
mod membership;
mod mongering;
mod rounds;
mod search;
mod size;

use std::fmt;
use std::num::NonZeroUsize;

use rumormill_engine::exact::{Answer, Estimate, Sampled};
use rumormill_engine::experiments::{
    Kind, Measure, Point, PointResults, Progress, Shard, Summary, Values,
};
use serde::Serialize;

use crate::{Refused, find};

#[doc(hidden)]
pub use fractions::ExactRow as Tiny;
pub use fractions::{ExactRow, Question};

/// The significance level: a row fails if its p-value is below this. It is the probability that a
/// normal variable lies more than four standard deviations from its mean.
///
/// If a row measures how often an event occurs, this is also its maximum chance of a false alarm.
pub const IMPLAUSIBLE: f64 = 6.334_248_366_623_98e-5;

/// An upper bound on the chance of a false alarm, for a row that measures a mean.
///
/// The standard deviation is estimated, so the test statistic follows Student's t-distribution.
/// With at least 200 runs, `|t| > 4` has a probability below this bound. The mean of that many runs
/// is assumed to be normally distributed.
pub const MEAN_FAILS: f64 = 1e-4;

/// An entry of the validation table.
pub enum Entry {
    /// Estimates from random runs.
    Random(Trial),
    /// An exact fraction, which must equal the reference value.
    Exact(ExactRow),
}

/// A configuration of an experiment, with its reference values.
#[derive(Clone, PartialEq, Debug)]
pub struct Trial {
    /// The name of the experiment.
    pub experiment: &'static str,
    /// The parameters of the experiment.
    pub point: Point,
    /// The number of runs in the full table.
    pub runs: u64,
    /// The number of runs in a quick validation. `None` if a quick validation skips this trial.
    pub quick: Option<u64>,
    /// The reference values.
    pub rows: Vec<Row>,
}

/// A reference value for one measure of an experiment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Row {
    /// The row's id in the project's list of reference values, such as `A1`.
    pub id: &'static str,
    /// The name of the measure that the reference value is compared with.
    pub figure: &'static str,
    /// The value, with its precision and source.
    pub target: Target,
    /// Whether the measure may be undefined in some runs. If so, those runs are left out. If not,
    /// such a run fails the row.
    pub is_conditional: bool,
}

/// A reference value as its source prints it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Target {
    /// The decimal number, with all printed digits.
    pub digits: &'static str,
    /// The tolerance. `None` for half a unit of the last digit.
    pub tolerance: Option<&'static str>,
    /// Where the value comes from.
    pub source: Source,
}

/// The origin of a reference value, which decides how it is compared.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Source {
    /// Computed exactly from the definitions, by an independent program.
    Exact,
    /// The mean of this many runs of an independent program. That mean has a sampling error too. To
    /// estimate it, we assume that the program's runs vary as much as ours. If there was only one
    /// run, we also assume that the results of runs are normally distributed.
    Measured(u64),
    /// An approximate law.
    Law,
    /// Published, without the number of runs.
    Published,
    /// From one or a few runs of an independent program, in a cluster so large that runs hardly
    /// differ. Each of our runs must be within the tolerance. There is no p-value.
    Steady,
}

impl Row {
    /// Creates a row for an exactly computed value.
    #[must_use]
    pub const fn exact(id: &'static str, figure: &'static str, digits: &'static str) -> Self {
        Self::new(id, figure, digits, Source::Exact)
    }

    /// Creates a row for the mean of `runs` runs of another program.
    #[must_use]
    pub const fn measured(
        id: &'static str,
        figure: &'static str,
        digits: &'static str,
        runs: u64,
    ) -> Self {
        Self::new(id, figure, digits, Source::Measured(runs))
    }

    /// Creates a row for an approximate law that is right up to `tolerance`.
    #[must_use]
    pub const fn law(
        id: &'static str,
        figure: &'static str,
        digits: &'static str,
        tolerance: &'static str,
    ) -> Self {
        Self::new(id, figure, digits, Source::Law).give_or_take(tolerance)
    }

    /// Creates a row for a published, rounded value.
    #[must_use]
    pub const fn published(id: &'static str, figure: &'static str, digits: &'static str) -> Self {
        Self::new(id, figure, digits, Source::Published)
    }

    /// Creates a row for a value that hardly varies between runs, and may be off by `tolerance`.
    #[must_use]
    pub const fn steady(
        id: &'static str,
        figure: &'static str,
        digits: &'static str,
        tolerance: &'static str,
    ) -> Self {
        Self::new(id, figure, digits, Source::Steady).give_or_take(tolerance)
    }

    const fn new(
        id: &'static str,
        figure: &'static str,
        digits: &'static str,
        source: Source,
    ) -> Self {
        let target = Target { digits, tolerance: None, source };
        Self { id, figure, target, is_conditional: false }
    }

    /// Sets the tolerance.
    #[must_use]
    pub const fn give_or_take(self, tolerance: &'static str) -> Self {
        let target = Target { tolerance: Some(tolerance), ..self.target };
        Self { target, ..self }
    }

    /// Leaves out the runs that have no value.
    #[must_use]
    pub const fn conditional(self) -> Self {
        Self { is_conditional: true, ..self }
    }
}

impl Target {
    /// Returns the value and its tolerance.
    #[must_use]
    pub fn value(&self) -> (f64, f64) {
        let number = |digits: &str| digits.parse().unwrap_or(f64::NAN);
        let half = || 0.5 * libm::pow(10.0, -(self.after_the_point() as f64));
        (number(self.digits), self.tolerance.map_or_else(half, number))
    }

    fn after_the_point(&self) -> usize {
        self.digits.split_once('.').map_or(0, |(_, after)| after.len())
    }

    /// The standard error of the reference value, given the standard deviation of a single run.
    fn error(&self, deviation: f64) -> f64 {
        match self.source {
            Source::Exact | Source::Law | Source::Published | Source::Steady => 0.0,
            Source::Measured(runs) => deviation / libm::sqrt(runs as f64),
        }
    }
}

/// The result of a row.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Line {
    /// The row's id in the project's list of reference values.
    pub id: String,
    /// The experiment and its parameters, or the suite.
    pub setting: String,
    /// The name of the measure.
    pub figure: String,
    /// The reference value.
    pub known: String,
    /// The source of the reference value.
    pub source: String,
    /// Our value.
    pub ours: String,
    /// The 99.9 % confidence interval of our value. For `Source::Steady`, the minimum and maximum
    /// of our runs instead. `None` if our value is exact.
    pub interval: Option<(f64, f64)>,
    /// The number of our runs. 0 if our value is exact.
    pub runs: u64,
    /// The probability that chance alone puts our value at least this far from the reference value.
    /// `None` if our value is exact, and for `Source::Steady`.
    pub p_value: Option<f64>,
    /// The greatest probability of a false alarm in this line. 0 if it is not known.
    pub false_alarm: f64,
    /// Whether our value agrees with the reference value.
    pub holds: bool,
}

/// Options of a validation run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Effort {
    /// Whether only the quick trials run, with few runs.
    pub is_quick: bool,
    /// The seed of the runs.
    pub seed: u64,
    /// The number of threads.
    pub threads: NonZeroUsize,
}

/// Returns all entries of the validation table.
#[must_use]
pub fn table() -> Vec<Entry> {
    let random = [
        broadcast::trials(),
        rounds::trials(),
        clocks::trials(),
        mongering::trials(),
        cyclon::trials(),
        search::trials(),
        size::trials(),
        membership::trials(),
    ];
    let random = random.into_iter().flatten().map(Entry::Random);
    random.chain(fractions::rows().into_iter().map(Entry::Exact)).collect()
}

impl Entry {
    /// Whether the entry is in the quick table.
    #[must_use]
    pub fn is_quick(&self) -> bool {
        match self {
            Self::Random(trial) => trial.quick.is_some(),
            Self::Exact(_) => true,
        }
    }

    /// Runs the entry, and returns the result of each of its rows.
    ///
    /// # Errors
    /// When the experiment does not exist, or rejects the parameters.
    pub fn lines(
        &self,
        effort: Effort,
        watch: &mut dyn FnMut(Progress),
    ) -> Result<Vec<Line>, Refused> {
        match self {
            Self::Random(trial) => trial.lines(effort, watch),
            Self::Exact(row) => Ok(vec![row.line()]),
        }
    }
}

impl Trial {
    /// Runs the experiment, and returns the result of each row.
    ///
    /// # Errors
    /// When the experiment does not exist, or rejects the parameters.
    pub fn lines(
        &self,
        effort: Effort,
        watch: &mut dyn FnMut(Progress),
    ) -> Result<Vec<Line>, Refused> {
        let quick = self.quick.filter(|_| effort.is_quick);
        let values = self.point.iter().map(|(name, value)| (name.into(), Values::from(value)));
        let sweep = find(self.experiment)?.sweep(
            &values.collect(),
            quick.unwrap_or(self.runs),
            effort.seed,
        )?;
        let results = sweep.run(Shard::WHOLE, effort.threads, watch);
        let setting = format!("{}: {}", self.experiment, self.point);
        let measure = |row: &Row| results.figures().find(|measure| measure.name == row.figure);
        let line = |at: &PointResults, row: &Row| row.compare(&setting, at, measure(row));
        Ok(results.points.iter().flat_map(|at| self.rows.iter().map(|row| line(at, row))).collect())
    }
}

impl Row {
    fn compare(&self, setting: &str, at: &PointResults, measure: Option<&Measure>) -> Line {
        let values = at.record.values(self.figure);
        let is_complete = self.is_conditional || values.total() == at.record.runs().len() as u64;
        let kind = measure.map_or(&Kind::Figure, |measure| &measure.kind);
        let summary = Summary::of(&values, kind).filter(|_| is_complete);
        if self.target.source == Source::Steady {
            return self.judge_each(setting, summary);
        }
        let sampled = summary.and_then(|summary| self.against(&summary, kind));
        Line {
            interval: sampled.map(|sampled| (sampled.low, sampled.high)),
            runs: values.total(),
            p_value: sampled.map(|sampled| sampled.p_value),
            false_alarm: if *kind == Kind::Event { IMPLAUSIBLE } else { MEAN_FAILS },
            holds: sampled.is_some_and(|sampled| sampled.p_value >= IMPLAUSIBLE),
            ..self.line(setting, sampled.map(|sampled| sampled.mean))
        }
    }

    /// Compares each run with the reference value separately. The interval is the range of our
    /// runs.
    #[must_use]
    pub fn judge_each(&self, setting: &str, summary: Option<Summary>) -> Line {
        let (value, tolerance) = self.target.value();
        let is_near = |ours: f64| (ours - value).abs() <= tolerance;
        Line {
            interval: summary.map(|summary| (summary.least, summary.greatest)),
            runs: summary.map_or(0, |summary| summary.count),
            holds: summary.is_some_and(|all| is_near(all.least) && is_near(all.greatest)),
            ..self.line(setting, summary.map(|summary| summary.mean))
        }
    }

    /// A line with the reference value and our mean, before the comparison.
    fn line(&self, setting: &str, mean: Option<f64>) -> Line {
        Line {
            id: self.id.into(),
            setting: setting.into(),
            figure: self.figure.into(),
            known: self.target.to_string(),
            source: self.target.source.to_string(),
            ours: mean.map_or("not in all runs".into(), |mean| self.rounded(mean)),
            interval: None,
            runs: 0,
            p_value: None,
            false_alarm: 0.0,
            holds: false,
        }
    }

    /// Tests our estimate against the reference value.
    #[must_use]
    pub fn against(&self, summary: &Summary, kind: &Kind) -> Option<Sampled> {
        let &Summary { count, mean, deviation, .. } = summary;
        let error = deviation / libm::sqrt(count as f64);
        let (estimate, with_theirs) = match (kind, self.target.source) {
            (Kind::Event, Source::Exact | Source::Law | Source::Published) => {
                let share = Estimate::share((mean * count as f64).round() as usize, count as usize);
                (share, share)
            }
            _ => {
                let both = libm::hypot(error, self.target.error(deviation));
                (Estimate::Mean { mean, error }, Estimate::Mean { mean, error: both })
            }
        };
        let (value, tolerance) = self.target.value();
        let known = Answer::Between(value - tolerance, value + tolerance);
        let (low, high) = estimate.interval();
        with_theirs.against(&known).map(|sampled| Sampled { low, high, ..sampled })
    }

    /// Our value, with one digit more than the reference value.
    fn rounded(&self, value: f64) -> String {
        format!("{value:.*}", self.target.after_the_point() + 1)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.digits)?;
        self.tolerance.map_or(Ok(()), |tolerance| write!(f, " ± {tolerance}"))
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exact => write!(f, "exact"),
            Self::Law => write!(f, "law"),
            Self::Published => write!(f, "published"),
            Self::Steady => write!(f, "few runs"),
            Self::Measured(1) => write!(f, "a run"),
            Self::Measured(runs) => write!(f, "{runs} runs"),
        }
    }
}
