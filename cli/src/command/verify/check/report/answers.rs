//! Renders the exactly computed probabilities and expectations (the *answers*) for the goals of a
//! model-checking suite. A *goal* is a property that should become true, such as "every node
//! delivers the message".

use maud::{Markup, html};
use rumormill_engine::exact::{Answer, Extremes};
use rumormill_suites::{Goal, Report};

use super::legend::property_kind;
use super::{Answers, MOST_TRANSITIONS, Section, chart};
use crate::command::support::numbers::{count, counted, seconds};
use crate::command::verify::common::figure::figure;

/// How many suites have exact answers, and how many do not, in a line.
pub(super) fn summary(sections: &[Section]) -> String {
    let answers = || sections.iter().filter_map(Section::answers);
    let given = || {
        answers().filter_map(|answers| match answers {
            Answers::Given(report) => Some(report),
            _ => None,
        })
    };
    let goals: usize = given().map(|report| report.goals.len()).sum();
    let large = answers().filter(|answers| matches!(answers, Answers::TooLarge)).count();
    let mut line = format!(
        "exact answers about {} of {}",
        counted(goals, "goal", "goals"),
        counted(given().count(), "suite", "suites"),
    );
    if large > 0 {
        line += &format!(
            "; none about {} with more than {} transitions",
            counted(large, "suite", "suites"),
            count(MOST_TRANSITIONS),
        );
    }
    let without = answers().filter(|answers| matches!(answers, Answers::NoGoal)).count();
    if without > 0 {
        let have = if without == 1 { "has" } else { "have" };
        line += &format!("; {} {have} no goal", counted(without, "suite", "suites"));
    }
    line
}

/// The answers, or why there are none.
pub(super) fn answers(report: &Report, answers: &Answers) -> Markup {
    html! {
        h3 { "Exact answers" }
        @match answers {
            Answers::Given(exact) => @for goal in &exact.goals { (of_goal(goal)) },
            Answers::NoGoal => p.none {
                "This suite has no goal: all its properties are invariants."
            },
            Answers::TooLarge => p.none {
                "Not on this page, because the suite has more than " (count(MOST_TRANSITIONS))
                " transitions. " code { "rumormill exact " (report.suite) } " computes them."
            },
            Answers::Incomplete(why) => p.none { (why) },
        }
    }
}

fn of_goal(goal: &Goal) -> Markup {
    html! {
        div.goal {
            h4 { (goal.claim) }
            ul.verdicts {
                @for verdict in &goal.verdicts {
                    li { (found(verdict.holds)) " " (property_kind(&verdict.notion)) }
                }
            }
            div.figures {
                (table(goal))
                (chart::by_round(goal))
            }
            p.took { "solved in " (seconds(goal.seconds)) }
        }
    }
}

/// A tick or a cross in a neutral style, for a fact that is neither a success nor a failure.
fn found(is_true: bool) -> Markup {
    match is_true {
        true => html! { span.mark.yes role="img" aria-label="true" { "✓" } },
        false => html! { span.mark.no role="img" aria-label="false" { "✗" } },
    }
}

/// Renders a goal's answers as a table. Uses a single column if they do not depend on the
/// scheduler.
fn table(goal: &Goal) -> Markup {
    let is_one = goal.answers().all(|answers| of_all(answers).is_some());
    let columns: &[&str] =
        if is_one { &["every scheduler"] } else { &["least", "uniform", "greatest"] };
    let row = |what: &str, answers: &Extremes| row(what, answers, is_one);
    html! {
        div.scroll {
            table.answers {
                thead {
                    tr {
                        th scope="col" {}
                        @for column in columns { th scope="col" { (column) } }
                    }
                }
                tbody {
                    (row("probability", &goal.probability))
                    @if let Some(rounds) = &goal.rounds { (row("expected rounds", rounds)) }
                    (row("expected messages", &goal.messages))
                    (row("expected steps", &goal.steps))
                }
                @if !goal.by_round.is_empty() {
                    tbody {
                        @for by in &goal.by_round {
                            (row(&format!("by round {}", by.round), &by.probability))
                        }
                    }
                }
            }
        }
    }
}

/// Returns the answer if all schedulers give the same one.
fn of_all(answers: &Extremes) -> Option<&Answer> {
    let Extremes { least, uniform, greatest, .. } = answers;
    (least == uniform && uniform == greatest).then_some(least)
}

fn row(what: &str, answers: &Extremes, is_one: bool) -> Markup {
    let Extremes { least, uniform, greatest, .. } = answers;
    let columns: &[&Answer] = if is_one { &[least] } else { &[least, uniform, greatest] };
    html! {
        tr {
            th scope="row" { (what) }
            @for answer in columns { td { (cell(answer)) } }
        }
    }
}

fn cell(answer: &Answer) -> Markup {
    let figure = figure(answer);
    html! {
        span.exactly title=[figure.whole] {
            (figure.exactly)
            @if figure.exactly.is_empty() { (figure.decimal) }
        }
        @if !figure.exactly.is_empty() && !figure.decimal.is_empty() {
            " " span.decimal { (figure.decimal) }
        }
    }
}
