//! Draws a run of the model checker, such as a counterexample, as a sequence diagram in SVG.

use std::fmt::Write as _;

use rumormill_core::Protocol;

use crate::ModelPeer;
use crate::markup::escape;
use crate::world::{Acted, Cause, Envelope, ExecutionStep, RenderedEffect, RenderedStep};

// Lengths are in pixels.
const COLUMN: usize = 150;
const ROW: usize = 30;
const LEFT: usize = 60;
const TOP: usize = 50;
/// The gap between the last lifeline and the row numbers.
const ASIDE: usize = 35;
const NUMBER_WIDTH: usize = 24;
/// The number of characters after which a caption is cut off.
const CAPTION: usize = 110;
/// The number of characters after which the label of an arrow is cut off. It then fits between two lifelines.
const LABEL: usize = 19;
const CAPTION_WIDTH: usize = 760;

/// Draws an execution in SVG, with a lifeline for each of `nodes` nodes and a row for each step.
///
/// - Blue dot: a timer, a request or a start. Red dot: a forged message.
/// - Green ring: the node notified its application.
/// - Arrow: a message, from the row in which it was sent to the row in which it arrived; dashed if it
///   was lost or its receiver was not running. Its label is below its head.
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

/// If the run ends in a cycle, `back_to` is the index of the cycle's first step.
pub(crate) fn draw_svg(nodes: usize, steps: &[RenderedStep], back_to: Option<usize>) -> String {
    // A node that restarts at a new address gets a lifeline of its own.
    let addresses = steps.iter().filter_map(|step| match step {
        RenderedStep::Acted(acted) => Some(acted.node.index() + 1),
        RenderedStep::Lost(it) | RenderedStep::CrowdedOut(it) => Some(it.to.index() + 1),
        _ => None,
    });
    let nodes = addresses.fold(nodes, usize::max);
    let numbers = column(nodes.saturating_sub(1)) + ASIDE;
    let mut diagram = Diagram { svg: String::new(), numbers, sent: vec![] };
    let bottom = TOP + (steps.len() + 1) * ROW;
    diagram.open(bottom);
    (0..nodes).for_each(|node| diagram.life_line(node, bottom));
    for (index, step) in steps.iter().enumerate() {
        diagram.row(index, step);
    }
    if let Some(first) = back_to.filter(|it| *it < steps.len()) {
        diagram.mark_cycle(row(first), row(steps.len() - 1));
    }
    diagram.svg.push_str("</svg>\n");
    diagram.svg
}

/// A diagram in progress.
struct Diagram {
    svg: String,
    /// The x coordinate of the row numbers. The captions follow them.
    numbers: usize,
    /// The messages in flight, in the order in which they were sent.
    sent: Vec<Sent>,
}

/// A message whose arrow is not drawn yet, because it has neither arrived nor been lost.
struct Sent {
    from: ModelPeer,
    to: ModelPeer,
    message: String,
    /// The y coordinate of the row in which the message was sent.
    y: usize,
}

impl Sent {
    fn is(&self, from: Option<ModelPeer>, to: ModelPeer, message: &str) -> bool {
        self.to == to && self.message == message && from.is_none_or(|from| from == self.from)
    }
}

impl Diagram {
    fn open(&mut self, bottom: usize) {
        let (drawing, height) = (self.numbers + NUMBER_WIDTH, bottom + 20);
        let width = drawing + CAPTION_WIDTH;
        let _ = write!(
            self.svg,
            "<svg xmlns='http://www.w3.org/2000/svg' class='sequence' \
             viewBox='0 0 {drawing} {height}' preserveAspectRatio='xMinYMin' width='{width}' \
             height='{height}' style='--drawing:{drawing}px' font-family='sans-serif' \
             font-size='12'><rect width='{width}' height='{height}' fill='white'/>"
        );
    }

    fn life_line(&mut self, node: usize, bottom: usize) {
        let (x, head, top) = (column(node), TOP - 20, TOP - 10);
        let _ = write!(
            self.svg,
            "<text x='{x}' y='{head}' text-anchor='middle' font-weight='bold'>node {node}</text>\
             <line x1='{x}' y1='{top}' x2='{x}' y2='{bottom}' stroke='#bbb'/>"
        );
    }

    fn row(&mut self, index: usize, step: &RenderedStep) {
        let (whole, number, y) = (step.describe(), index + 1, row(index));
        let _ = write!(self.svg, "<g><title>{number}. {}</title>", escape(&whole));
        self.draw(step, y);
        let (x, base, caption) = (self.numbers, y + 4, escape(&shorten(&whole, CAPTION)));
        let _ = write!(
            self.svg,
            "<text class='number' x='{x}' y='{base}' fill='#444'>{number}</text>\
             <text class='caption' x='{}' y='{base}' fill='#444'>{caption}</text></g>",
            x + NUMBER_WIDTH,
        );
    }

    fn draw(&mut self, step: &RenderedStep, y: usize) {
        match step {
            RenderedStep::NextRound | RenderedStep::Tick => {
                let _ = write!(
                    self.svg,
                    "<line x1='0' y1='{y}' x2='{}' y2='{y}' stroke='#36c' stroke-dasharray='2 4'/>",
                    self.numbers - 10,
                );
            }
            RenderedStep::Crashed { node } => self.cross(at(*node), y),
            RenderedStep::InVain(Envelope { from, to, message }) => {
                self.arrow(*from, *to, message, y, true, false);
            }
            RenderedStep::Lost(envelope)
            | RenderedStep::CutOff(envelope, _)
            | RenderedStep::CrowdedOut(envelope) => {
                let Envelope { from, to, message } = envelope;
                self.arrow(*from, *to, message, y, true, false);
                self.cross(at(*to), y);
            }
            RenderedStep::Left(envelope) => {
                if let Some(sent) = self.latest(envelope) {
                    self.sent[sent].y = y;
                    self.circle(at(self.sent[sent].from), y, "r='3' fill='#222'");
                }
            }
            RenderedStep::NeverLeft(envelope) => {
                if let Some(sent) = self.latest(envelope) {
                    let Sent { from, .. } = self.sent.remove(sent);
                    self.cross(at(from), y);
                }
            }
            RenderedStep::Acted(acted) => self.act(acted, y),
        }
    }

    fn act(&mut self, Acted { node, from, steps, copied, torn, forged }: &Acted, y: usize) {
        match steps.first().map(|first| &first.cause) {
            _ if *forged => self.circle(at(*node), y, "r='5' fill='#c33'"),
            Some(Cause::Message(message)) => {
                self.arrow(*from, *node, message, y, false, *copied);
            }
            _ => self.circle(at(*node), y, "r='5' fill='#36c'"),
        }
        let effects = || steps.iter().flat_map(|step| &step.effects);
        if effects().any(|effect| matches!(effect, RenderedEffect::Notify(_))) {
            self.circle(at(*node), y, "r='8' fill='none' stroke='#293' stroke-width='2'");
        }
        effects().for_each(|effect| self.send(*node, effect, y));
        if *torn {
            self.cross(at(*node), y);
        }
    }

    fn send(&mut self, from: ModelPeer, effect: &RenderedEffect, y: usize) {
        if let RenderedEffect::Send { to, message } = effect {
            for &to in to {
                self.sent.push(Sent { from, to, message: message.clone(), y });
            }
        }
    }

    /// The index in `sent` of the most recently sent message that matches the envelope.
    fn latest(&self, envelope: &Envelope<String>) -> Option<usize> {
        self.sent.iter().rposition(|sent| sent.is(envelope.from, envelope.to, &envelope.message))
    }

    /// Draws the arrow of a message, from the row in which it was sent to the row at `y`.
    ///
    /// If the sender is unknown, `from` is `None`. The arrow then starts at the oldest message in
    /// flight with this text and receiver. `stays` means that the network duplicated the message,
    /// so a copy remains in flight.
    fn arrow(
        &mut self,
        from: Option<ModelPeer>,
        to: ModelPeer,
        message: &str,
        y: usize,
        lost: bool,
        stays: bool,
    ) {
        let is_it = |sent: &Sent| sent.is(from, to, message);
        let Some(index) = self.sent.iter().position(is_it) else { return };
        let (start_x, start_y) = (at(self.sent[index].from), self.sent[index].y);
        if !stays {
            self.sent.remove(index);
        }
        let style = if lost { "stroke='#c33' stroke-dasharray='5 4'" } else { "stroke='#222'" };
        let x = at(to);
        let (across, down) = (x as f64 - start_x as f64, y as f64 - start_y as f64);
        let degrees = libm::atan2(down, across).to_degrees().round();
        let _ = write!(
            self.svg,
            "<line x1='{start_x}' y1='{start_y}' x2='{x}' y2='{y}' {style}/>\
             <path d='M0 0-8-4-8 4z' transform='translate({x} {y})rotate({degrees})' fill='#222'/>",
        );
        let (anchor, beside) = if start_x < x { ("end", x - 8) } else { ("start", x + 8) };
        let _ = write!(
            self.svg,
            "<text class='message' x='{beside}' y='{}' text-anchor='{anchor}' font-size='11' fill='#444'>{}</text>",
            y + 15,
            escape(&shorten(message, LABEL)),
        );
    }

    /// Draws a bracket beside the rows that repeat for ever.
    fn mark_cycle(&mut self, first: usize, last: usize) {
        let (top, bottom) = (first - ROW / 2, last + ROW / 2);
        let _ = write!(
            self.svg,
            "<path class='cycle' d='M36 {top}H24V{bottom}H36' fill='none' stroke='#36c' stroke-width='2'/>\
             <text class='cycle' transform='translate(18 {})rotate(-90)' text-anchor='middle' \
             fill='#36c'>for ever</text>",
            top.midpoint(bottom),
        );
    }

    fn circle(&mut self, x: usize, y: usize, style: &str) {
        let _ = write!(self.svg, "<circle cx='{x}' cy='{y}' {style}/>");
    }

    fn cross(&mut self, x: usize, y: usize) {
        let (left, top) = (x - 6, y - 6);
        let _ = write!(
            self.svg,
            "<path d='M{left} {top}l12 12m0 -12l-12 12' stroke='#c33' stroke-width='3'/>"
        );
    }
}

/// The x coordinate of a node's lifeline.
fn at(node: ModelPeer) -> usize {
    column(node.index())
}

fn column(node: usize) -> usize {
    LEFT + node * COLUMN
}

/// The y coordinate of the step with this index.
fn row(index: usize) -> usize {
    TOP + (index + 1) * ROW
}

fn shorten(text: &str, most: usize) -> String {
    if text.chars().count() <= most {
        return text.into();
    }
    text.chars().take(most).chain(['…']).collect()
}
