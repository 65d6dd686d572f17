//! Draws a run of the model checker, such as a counterexample, as a sequence diagram in SVG.

mod flights;
mod label;

use std::fmt::Write as _;

use rumormill_contract::Protocol;

use self::flights::{Fate, Flight, Flights};
use self::label::Label;
use crate::ModelPeer;
use crate::markup::escape;
use crate::world::{Acted, Cause, ExecutionStep, RenderedEffect, RenderedStep};

// Lengths are in pixels.
const COLUMN: usize = 150;
/// The height of a row whose labels need no more than one line.
const ROW: usize = 30;
const LEFT: usize = 60;
const TOP: usize = 50;
/// The gap between the last lifeline and the row numbers.
const ASIDE: usize = 35;
const NUMBER_WIDTH: usize = 24;
/// The number of characters after which a caption is cut off.
const CAPTION: usize = 110;
const CAPTION_WIDTH: usize = 760;
/// The gaps between the end of an arrow and its label.
const BESIDE_HEAD: usize = 8;
const BELOW_HEAD: usize = 3;
/// How far the letters of a label may reach below its last baseline.
const DESCENT: usize = 4;
/// The arrow of a message in flight ends this far before the receiver's lifeline.
const SHORTFALL: usize = 24;

/// Draws an execution in SVG, with a lifeline for each of `nodes` nodes and a row for each step.
///
/// - Blue dot: a timer, a request or a start. Red dot: a forged message.
/// - Green ring: the node notified its application.
/// - Arrow: a message, from the row in which it was sent to the row in which it arrived; dashed if it
///   was lost or its receiver was not running. Its label is below its head.
/// - Arrow with a hollow head: a message that has not arrived when the execution ends.
/// - Small dot: the node crashed in the middle of a step, but this message got out.
///
/// Each row shows its whole text as a tooltip. Messages with the same [`Debug`](std::fmt::Debug) text
/// count as equal.
///
/// The captions lie to the right of the SVG's view box. A web page can hide them by setting the
/// picture's width to `var(--drawing)`.
#[must_use]
pub fn sequence_diagram<X: Protocol<ModelPeer>>(
    nodes: usize,
    steps: &[ExecutionStep<X>],
) -> String {
    draw_svg(nodes, &steps.iter().map(RenderedStep::of).collect::<Vec<_>>(), None)
}

/// Singles out the steps from an index to the end of the run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Highlight {
    /// These steps repeat for ever.
    Cycle(usize),
    /// These steps form the transition that violates an invariant.
    Violation(usize),
}

/// Draws the steps of a run as a sequence diagram.
pub fn draw_svg(nodes: usize, steps: &[RenderedStep], highlight: Option<Highlight>) -> String {
    let mut flights = Flights::default();
    let follow = |(index, step)| flights.follow(index, step);
    let crashing_senders = Vec::from_iter(steps.iter().enumerate().map(follow));
    let flights = flights.finish();

    let mut diagram = Diagram::new(lifelines(nodes, steps, &flights));
    for (index, (step, sender)) in steps.iter().zip(crashing_senders).enumerate() {
        diagram.row(step, sender, flights.iter().filter(|flight| flight.row() == index));
    }
    diagram.finish(highlight)
}

/// The number of lifelines. A node that restarts at a new address gets a lifeline of its own.
fn lifelines(nodes: usize, steps: &[RenderedStep], flights: &[Flight<'_>]) -> usize {
    let actors = steps.iter().filter_map(|step| match step {
        RenderedStep::Acted(acted) => Some(acted.node),
        _ => None,
    });
    let receivers = flights.iter().map(|flight| flight.to);
    actors.chain(receivers).map(|node| node.index() + 1).fold(nodes, usize::max)
}

/// A diagram in progress.
struct Diagram {
    nodes: usize,
    /// The symbols and arrows of the rows.
    drawing: String,
    /// The labels are painted last, so that no arrow covers them.
    labels: String,
    /// The y coordinate of each row so far.
    rows: Vec<usize>,
    /// For each gap between two lifelines, the y coordinate at which its labels end.
    filled: Vec<usize>,
}

impl Diagram {
    fn new(nodes: usize) -> Self {
        // A lone node needs a gap, too, for the labels of the messages to itself.
        let gaps = nodes.max(2) - 1;
        Self {
            nodes,
            drawing: String::new(),
            labels: String::new(),
            rows: Vec::new(),
            filled: vec![TOP; gaps],
        }
    }

    /// The x coordinate of the row numbers. The captions follow them.
    fn numbers(&self) -> usize {
        column(self.filled.len()) + ASIDE
    }

    /// The y coordinate of the next row.
    fn next_row(&self) -> usize {
        let below_labels = self.filled.iter().map(|end| end + ROW / 2);
        below_labels.fold(self.rows.last().unwrap_or(&TOP) + ROW, usize::max)
    }

    /// Draws a step, and the arrows whose heads lie in its row.
    fn row<'a>(
        &mut self,
        step: &RenderedStep,
        crashing_sender: Option<ModelPeer>,
        flights: impl Iterator<Item = &'a Flight<'a>>,
    ) {
        let y = self.next_row();
        self.rows.push(y);
        let number = self.rows.len();
        let whole = step.describe();
        let _ = write!(self.drawing, "<g><title>{number}. {}</title>", escape(&whole));
        flights.for_each(|flight| self.arrow(flight, y));
        self.symbols(step, crashing_sender, y);
        let x = self.numbers();
        let base = y + 4;
        let _ = write!(
            self.drawing,
            "<text class='number' x='{x}' y='{base}' fill='#444'>{number}</text>\
             <text class='caption' x='{}' y='{base}' fill='#444'>{}</text></g>",
            x + NUMBER_WIDTH,
            escape(&shorten(&whole, CAPTION)),
        );
    }

    fn symbols(&mut self, step: &RenderedStep, crashing_sender: Option<ModelPeer>, y: usize) {
        match (step, crashing_sender) {
            (RenderedStep::NextRound | RenderedStep::Tick, _) => {
                let end = self.numbers() - 10;
                let _ = write!(
                    self.drawing,
                    "<line x1='0' y1='{y}' x2='{end}' y2='{y}' stroke='#36c' stroke-dasharray='2 4'/>",
                );
            }
            (RenderedStep::Crashed { node }, _) => self.cross(at(*node), y),
            (
                RenderedStep::Lost(it) | RenderedStep::CutOff(it, _) | RenderedStep::CrowdedOut(it),
                _,
            ) => self.cross(at(it.to), y),
            (RenderedStep::Left(_), Some(sender)) => {
                self.circle(at(sender), y, "r='3' fill='#222'");
            }
            (RenderedStep::NeverLeft(_), Some(sender)) => self.cross(at(sender), y),
            (RenderedStep::Acted(acted), _) => self.act(acted, y),
            (RenderedStep::InVain(_) | RenderedStep::Left(_) | RenderedStep::NeverLeft(_), _) => {}
        }
    }

    fn act(&mut self, Acted { node, steps, torn, forged, .. }: &Acted, y: usize) {
        match steps.first().map(|first| &first.cause) {
            _ if *forged => self.circle(at(*node), y, "r='5' fill='#c33'"),
            Some(Cause::Message(_)) => {}
            _ => self.circle(at(*node), y, "r='5' fill='#36c'"),
        }
        let mut effects = steps.iter().flat_map(|step| &step.effects);
        if effects.any(|effect| matches!(effect, RenderedEffect::Notify(_))) {
            self.circle(at(*node), y, "r='8' fill='none' stroke='#293' stroke-width='2'");
        }
        if *torn {
            self.cross(at(*node), y);
        }
    }

    /// Draws the arrow of a message and its label, in the row at `row`.
    fn arrow(&mut self, flight: &Flight<'_>, row: usize) {
        let receiver = flight.to.index();
        // The label lies on the sender's side of the receiver. The last lifeline has no gap on its right.
        let is_left = flight.from.index() < receiver || receiver == self.filled.len();
        let gap = receiver - usize::from(is_left);
        let before = |distance| {
            if is_left { column(receiver) - distance } else { column(receiver) + distance }
        };
        let (x, y) = match flight.fate {
            Fate::InFlight => (before(SHORTFALL), self.filled[gap].max(row) + ROW / 2),
            Fate::Received(_) | Fate::Lost(_) => (column(receiver), row),
        };
        self.drawing += &arrow_svg((at(flight.from), self.rows[flight.sent]), (x, y), flight.fate);

        let label = Label::new(flight.message);
        let left = before(BESIDE_HEAD) - if is_left { label.width() } else { 0 };
        self.labels += &label.svg(left, y + BELOW_HEAD);
        self.filled[gap] = y + BELOW_HEAD + label.height();
    }

    fn circle(&mut self, x: usize, y: usize, style: &str) {
        let _ = write!(self.drawing, "<circle cx='{x}' cy='{y}' {style}/>");
    }

    fn cross(&mut self, x: usize, y: usize) {
        let (left, top) = (x - 6, y - 6);
        let _ = write!(
            self.drawing,
            "<path d='M{left} {top}l12 12m0 -12l-12 12' stroke='#c33' stroke-width='3'/>"
        );
    }

    fn finish(self, highlight: Option<Highlight>) -> String {
        let bottom = self.next_row();
        let height = bottom + 20;
        let visible = self.numbers() + NUMBER_WIDTH;
        let width = visible + CAPTION_WIDTH;
        let highlight = highlight.and_then(|it| self.highlight(it)).unwrap_or_default();
        let lifelines = String::from_iter((0..self.nodes).map(|node| lifeline_svg(node, bottom)));
        let Self { drawing, labels, .. } = self;
        format!(
            "<svg xmlns='http://www.w3.org/2000/svg' class='sequence' \
             viewBox='0 0 {visible} {height}' preserveAspectRatio='xMinYMin' width='{width}' \
             height='{height}' style='--drawing:{visible}px' font-family='sans-serif' \
             font-size='12'><rect width='{width}' height='{height}' fill='white'/>\
             {highlight}{lifelines}{drawing}{labels}</svg>\n"
        )
    }

    /// A bracket beside a cycle, or a red band behind a violation. `None` if it would have no row.
    fn highlight(&self, highlight: Highlight) -> Option<String> {
        let (Highlight::Cycle(first) | Highlight::Violation(first)) = highlight;
        let y = *self.rows.get(first)?;
        let top = y - ROW / 2 + DESCENT;
        let bottom = self.next_row() - ROW / 2 + DESCENT;
        Some(match highlight {
            Highlight::Cycle(_) => format!(
                "<path class='cycle' d='M36 {top}H24V{bottom}H36' fill='none' stroke='#36c' stroke-width='2'/>\
                 <text class='cycle' transform='translate(18 {})rotate(-90)' text-anchor='middle' \
                 fill='#36c'>for ever</text>",
                top.midpoint(bottom),
            ),
            Highlight::Violation(_) => format!(
                "<rect class='violation' y='{top}' width='{}' height='{}' rx='4' fill='#fbeae7'/>\
                 <text class='violation' x='4' y='{}' font-weight='bold' fill='#c33'>✗ fails</text>",
                self.numbers() + NUMBER_WIDTH,
                bottom - top,
                y + 4,
            ),
        })
    }
}

fn lifeline_svg(node: usize, bottom: usize) -> String {
    let x = column(node);
    format!(
        "<text x='{x}' y='{}' text-anchor='middle' font-weight='bold'>node {node}</text>\
         <line x1='{x}' y1='{}' x2='{x}' y2='{bottom}' stroke='#bbb'/>",
        TOP - 20,
        TOP - 10,
    )
}

fn arrow_svg((start_x, start_y): (usize, usize), (x, y): (usize, usize), fate: Fate) -> String {
    let (line, head) = match fate {
        Fate::Received(_) => ("stroke='#222'", "fill='#222'"),
        Fate::Lost(_) => ("stroke='#c33' stroke-dasharray='5 4'", "fill='#222'"),
        Fate::InFlight => ("stroke='#222'", "class='in-flight' fill='white' stroke='#222'"),
    };
    let across = x as f64 - start_x as f64;
    let down = y as f64 - start_y as f64;
    let degrees = libm::atan2(down, across).to_degrees().round();
    format!(
        "<line x1='{start_x}' y1='{start_y}' x2='{x}' y2='{y}' {line}/>\
         <path d='M0 0-8-4-8 4z' transform='translate({x} {y})rotate({degrees})' {head}/>",
    )
}

/// The x coordinate of a node's lifeline.
fn at(node: ModelPeer) -> usize {
    column(node.index())
}

fn column(node: usize) -> usize {
    LEFT + node * COLUMN
}

fn shorten(text: &str, most: usize) -> String {
    if text.chars().count() <= most {
        return text.into();
    }
    text.chars().take(most).chain(['…']).collect()
}
