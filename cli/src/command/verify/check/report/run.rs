//! Renders one run of a model for the HTML report, step by step and as a sequence diagram.
//!
//! The run is either a counterexample to a property, or a *witness*, which shows that something can
//! happen.

use maud::{Markup, PreEscaped, html};
use rumormill_models::check::DIAGRAM_LEGEND;
use rumormill_suites::Evidence;

use crate::command::support::numbers::counted;

/// Renders a run as a collapsible block with the title `name`. The block starts expanded if
/// `unfolded` is set.
pub(super) fn run(name: &str, evidence: &Evidence, unfolded: bool) -> Markup {
    let (steps, rest) = steps(&evidence.story);
    html! {
        details.run open=[unfolded.then_some("")] {
            summary { (name) span.size { (counted(steps.len(), "step", "steps")) } }
            @if let Some(difference) = &evidence.difference {
                p.fails { "It does not replay: " (difference) }
            }
            div.told {
                figure { (PreEscaped(&evidence.diagram)) }
                div.story {
                    ol { @for step in steps { li { (format_step(step)) } } }
                    @for line in rest { p { (line.trim()) } }
                }
            }
        }
    }
}

/// Splits the text of a run into its steps, with their numbers removed, and the lines that follow
/// the last step.
fn steps(story: &[String]) -> (Vec<&str>, &[String]) {
    let unnumbered = |(index, line): (usize, &'_ str)| -> Option<usize> {
        let (number, _) = line.trim_start().split_once(". ")?;
        (number.parse() == Ok(index + 1)).then_some(number.len() + 2)
    };
    let mut steps = Vec::new();
    for (index, line) in story.iter().enumerate() {
        match unnumbered((index, line)) {
            Some(begin) => steps.push(&line.trim_start()[begin..]),
            None => return (steps, &story[index..]),
        }
    }
    (steps, &[])
}

/// A step: what happened, and in a lighter colour its consequences.
fn format_step(step: &str) -> Markup {
    match step.split_once("; ") {
        Some((what, then)) => html! { (what) span.then { "; " (then) } },
        None => html! { (step) },
    }
}

/// The legend of a diagram.
pub(super) fn diagram_legend() -> Markup {
    html! { (DIAGRAM_LEGEND) }
}
