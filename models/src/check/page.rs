//! Renders a failed check as a self-contained HTML page, in the style of the report on the built-in
//! suites. Names, messages and states come from the user, so all text is escaped.

mod overlay;

use rumormill_engine::markup::escape;
use rumormill_engine::world::{Listing, Views};

use super::{CheckError, Counterexample};

/// The style sheet of this page, and of the report on the built-in suites.
pub const STYLE: &str = include_str!("page.css");

/// Explains the symbols of a sequence diagram.
pub const DIAGRAM_LEGEND: &str = "In the diagrams, time goes down. A dot is a timer or a request, a \
    ring a notice to the application, and an arrow a message. A dashed arrow is a message that was \
    lost or ignored, a cross a loss or a crash, and a dotted line the beginning of a round. An arrow \
    with a hollow head is a message that has not arrived by the last step. A red band marks the step \
    that violates an invariant, and a bracket the steps that repeat for ever.";

const OVERLAY_LEGEND: &str = "An arrow leads from a node to a neighbour in its view. The step has added the \
    bold arrows, and removed the dashed ones. A dashed node is not running. Messages in flight are not shown.";

impl CheckError {
    /// This error as an HTML page that needs no other files.
    ///
    /// For a [counterexample](Self::Violated), the page has a sequence diagram, the steps, and what
    /// each step changed in its node. For a liveness property, it also has the stuck state, and the assumption
    /// under which the property passes. If the check has a topology, the page also draws the views after
    /// each step. For any other error, the page has the error's text.
    #[must_use]
    pub fn html(&self) -> String {
        match self {
            Self::Violated(run) | Self::Unsettled(run) => {
                page(&run.report.title, &counterexample(run))
            }
            other => page("The check has failed", &section("Error", &[format!("{other:#}")])),
        }
    }
}

fn page(title: &str, body: &str) -> String {
    let title = escape(title);
    format!(
        "<!DOCTYPE html>\n<html lang='en'><head><meta charset='utf-8'/>\
         <meta name='viewport' content='width=device-width, initial-scale=1'/>\
         <title>{title}</title><style>{STYLE}</style></head><body class='counterexample'>\
         <h1><span class='mark fails'>✗</span> {title}</h1>{body}</body></html>\n"
    )
}

fn counterexample(run: &Counterexample) -> String {
    let Listing { lines, changes, views, stuck, states, notes, races } = &run.report.listing;
    let steps: String =
        lines.iter().zip(changes).map(|(line, changes)| step(line, changes)).collect();
    let ending = elements("p", &lines[changes.len()..]);
    let diagram = &run.diagram;
    let views = overlays(views);
    let states = section(stuck.unwrap_or("Final states"), states);
    let notes =
        section("Notes", &Vec::from_iter(notes.iter().chain(races).cloned().chain(run.notes())));
    format!(
        "<h3>Counterexample</h3><div class='told'><figure>{diagram}</figure>\
         <div class='story'><ol>{steps}</ol>{ending}</div></div>\
         <p class='provenance'>{DIAGRAM_LEGEND}</p>{views}{states}{notes}"
    )
}

fn overlays(steps: &[Views]) -> String {
    if steps.is_empty() {
        return String::new();
    }
    let figures = overlay::figures(steps);
    format!(
        "<h3>The views after each step</h3><div class='overlays'>{figures}</div>\
         <p class='provenance'>{OVERLAY_LEGEND}</p>"
    )
}

/// A numbered line as a list item: the event, its effects in a lighter colour, and its changes.
fn step(line: &str, changes: &[String]) -> String {
    let text = line.split_once(". ").map_or(line, |(_number, text)| text);
    let (event, effects) = text.split_at(text.find("; ").unwrap_or(text.len()));
    let changes = elements("code", changes);
    format!("<li>{}<span class='then'>{}</span>{changes}</li>", escape(event), escape(effects))
}

fn section(heading: &str, lines: &[String]) -> String {
    if lines.is_empty() {
        String::new()
    } else {
        format!("<h3>{heading}</h3>{}", elements("pre", lines))
    }
}

fn elements(tag: &str, texts: &[String]) -> String {
    texts.iter().map(|it| format!("<{tag}>{}</{tag}>", escape(it.trim()))).collect()
}
