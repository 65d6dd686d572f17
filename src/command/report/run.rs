//! A counterexample or witness, step by step and as a sequence diagram.

use maud::{Markup, PreEscaped, html};
use rumormill::suites::Evidence;

use crate::command::numbers::counted;

/// A run with a title.
pub(super) fn run(name: &str, evidence: &Evidence, unfolded: bool) -> Markup {
    let (scenes, rest) = scenes(&evidence.story);
    html! {
        details.run open=[unfolded.then_some("")] {
            summary { (name) span.size { (counted(scenes.len(), "step", "steps")) } }
            @if let Some(difference) = &evidence.difference {
                p.fails { "It does not replay: " (difference) }
            }
            div.told {
                figure { (PreEscaped(&evidence.diagram)) }
                div.story {
                    ol { @for scene in scenes { li { (told(scene)) } } }
                    @for line in rest { p { (line.trim()) } }
                }
            }
        }
    }
}

/// The numbered steps of a run, without their numbers, and the lines after them.
fn scenes(story: &[String]) -> (Vec<&str>, &[String]) {
    let unnumbered = |(place, line): (usize, &'_ str)| -> Option<usize> {
        let (number, _) = line.trim_start().split_once(". ")?;
        (number.parse() == Ok(place + 1)).then_some(number.len() + 2)
    };
    let mut scenes = Vec::new();
    for (place, line) in story.iter().enumerate() {
        match unnumbered((place, line)) {
            Some(begin) => scenes.push(&line.trim_start()[begin..]),
            None => return (scenes, &story[place..]),
        }
    }
    (scenes, &[])
}

/// A step: what happened, and in a lighter colour its consequences.
fn told(scene: &str) -> Markup {
    match scene.split_once("; ") {
        Some((what, then)) => html! { (what) span.then { "; " (then) } },
        None => html! { (scene) },
    }
}

/// The legend of a diagram.
pub(super) fn signs() -> Markup {
    html! {
        "In the diagrams, time goes down. A dot is a timer or a request, a ring a notice to the \
         application, and an arrow a message. A dashed arrow is a message that was lost or \
         ignored, a cross a loss or a crash, and a dotted line the beginning of a round."
    }
}
