//! Validates clusters that are small enough to explore exhaustively instead of simulating them. The
//! result is an exact fraction, which must equal the reference value.

use rumormill_engine::exact::{Answer, Effort};
use rumormill_engine::explore::Limits;
use rumormill_suites::{ExactReport, Questions, catalogue};

use super::Line;

/// An exact reference value for a model that is small enough to explore.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ExactRow {
    /// The row's id in the project's list of reference values.
    pub id: &'static str,
    /// The name of the suite.
    pub suite: &'static str,
    /// The quantity to compute.
    pub question: Question,
    /// The expected fraction, such as `2/9`.
    pub known: &'static str,
}

/// What to compute about a suite's *goal*, the first of its properties that describes states to
/// reach. The scheduler is assumed to choose uniformly at random among the possible steps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Question {
    /// The probability that the goal is reached at all.
    Probability,
    /// The expected number of rounds.
    Rounds,
    /// The probability that the goal is reached by the end of this round.
    ByRound(usize),
}

pub(super) fn rows() -> Vec<ExactRow> {
    rounds().into_iter().chain([false_alarm()]).collect()
}

/// The probability that a probe wrongly suspects one of three members, if each message is lost with
/// probability 1/10.
fn false_alarm() -> ExactRow {
    let (suite, known) = ("membership-alarm-3", "65341/1000000");
    ExactRow { id: "A22", suite, question: Question::Probability, known }
}

/// The number of rounds that gossip needs to inform four nodes in lockstep, with fanout 1. Each
/// entry below gives a suite, its expected number of rounds, and its probabilities of finishing by
/// rounds 1 to 4.
fn rounds() -> Vec<ExactRow> {
    let known = [
        ("lockstep-push-4", "485/152", ["0", "2/9", "58/81", "1990/2187"]),
        ("lockstep-pull-4", "105/38", ["1/27", "341/729", "16039/19683", "500669/531441"]),
        ("lockstep-push-pull-4", "121/60", ["1/9", "637/729", "58957/59049", ""]),
    ];
    let rows = known.into_iter().flat_map(|(suite, rounds, by_round)| {
        let row = |question, known| ExactRow { id: "A12", suite, question, known };
        let by_round = (1..).zip(by_round).filter(|(_, known)| !known.is_empty());
        let by_round = by_round.map(move |(round, known)| row(Question::ByRound(round), known));
        [row(Question::Rounds, rounds)].into_iter().chain(by_round).collect::<Vec<_>>()
    });
    rows.collect()
}

impl ExactRow {
    /// Explores the model, and compares the result with the reference value.
    #[must_use]
    pub fn line(&self) -> Line {
        let ours = self.answer().unwrap_or_else(|| "not known".into());
        Line {
            id: self.id.into(),
            setting: self.suite.into(),
            figure: match self.question {
                Question::Probability => "probability".into(),
                Question::Rounds => "expected rounds".into(),
                Question::ByRound(round) => format!("all by round {round}"),
            },
            known: self.known.into(),
            source: "exact".into(),
            holds: ours == self.known,
            ours,
            interval: None,
            runs: 0,
            p_value: None,
            false_alarm: 0.0,
        }
    }

    fn answer(&self) -> Option<String> {
        let suite = catalogue().into_iter().find(|suite| suite.name == self.suite)?;
        let rounds = match self.question {
            Question::Probability | Question::Rounds => 0,
            Question::ByRound(round) => round,
        };
        let questions = Questions { effort: Effort::default(), rounds, sampling: None };
        let report = suite.ask(questions, Limits::default(), &mut |_| (), None).ok()?;
        match self.of(&report)? {
            Answer::Exact(fraction) => Some(fraction.to_string()),
            Answer::Between(..) | Answer::Infinite | Answer::Unknown => None,
        }
    }

    fn of<'a>(&self, report: &'a ExactReport) -> Option<&'a Answer> {
        let goal = report.goals.first()?;
        let extremes = match self.question {
            Question::Probability => Some(&goal.probability),
            Question::Rounds => goal.rounds.as_ref(),
            Question::ByRound(round) => {
                goal.by_round.iter().find(|row| row.round == round).map(|row| &row.probability)
            }
        };
        extremes.map(|extremes| &extremes.uniform)
    }
}
