//! Converts the steps of a model-checked run to text. The result does not depend on the protocol's
//! types, so the code that prints and draws it is compiled only once.

use std::fmt::{Debug, Write as _};

use rumormill_contract::{Change, Draw, Effect, Event, Protocol, Ticks};

use super::explain::InternedStep;
use crate::ModelPeer;
use crate::durations::Span;
use crate::lists::mapped;
use crate::world::hosted::PeerList;
use crate::world::nodes::ranges::Ranges;
use crate::world::{Envelope, ExecutionStep, Handled, NodeInput, Partition};

/// An [`ExecutionStep`] with its values rendered as text.
pub enum RenderedStep {
    Acted(Acted),
    Left(Envelope<String>),
    NeverLeft(Envelope<String>),
    Lost(Envelope<String>),
    CutOff(Envelope<String>, Partition),
    CrowdedOut(Envelope<String>),
    InVain(Envelope<String>),
    Crashed { node: ModelPeer },
    NextRound,
    Tick,
}

/// A rendered `ExecutionStep::Acted`.
pub struct Acted {
    pub(crate) node: ModelPeer,
    pub(crate) from: Option<ModelPeer>,
    pub(crate) steps: Vec<Step>,
    pub(crate) copied: bool,
    pub(crate) torn: bool,
    pub(crate) forged: bool,
}

/// One event that a node handled, with the handler's draws and effects.
pub(crate) struct Step {
    pub(crate) cause: Cause,
    /// The peers that the node believed to be running during this event. Only the models of
    /// `ClusterCheck` set this.
    view: Option<PeerList>,
    draws: Vec<Draw>,
    pub(crate) effects: Vec<RenderedEffect>,
    ranges: Ranges,
}

/// The event that a handler was called with.
pub(crate) enum Cause {
    Start,
    Message(String),
    Timer(String),
    Request(String),
    Change(Change<ModelPeer>),
}

pub(crate) enum RenderedEffect {
    Send { to: Vec<ModelPeer>, message: String },
    Arm { timer: String, after: Ticks },
    Disarm(String),
    Notify(String),
}

impl RenderedStep {
    pub(crate) fn of<X: Protocol<ModelPeer>>(step: &ExecutionStep<X>) -> Self {
        match step {
            ExecutionStep::Acted { node, from, handled, copied, torn, forged } => {
                let (node, from, steps) = (*node, *from, mapped(handled, render_event));
                let (copied, torn, forged) = (*copied, *torn, *forged);
                Self::Acted(Acted { node, from, steps, copied, torn, forged })
            }
            ExecutionStep::Left(envelope) => Self::Left(envelope.rendered()),
            ExecutionStep::NeverLeft(envelope) => Self::NeverLeft(envelope.rendered()),
            ExecutionStep::Lost(envelope) => Self::Lost(envelope.rendered()),
            ExecutionStep::CrowdedOut(envelope) => Self::CrowdedOut(envelope.rendered()),
            ExecutionStep::InVain(envelope) => Self::InVain(envelope.rendered()),
            ExecutionStep::Crashed { node } => Self::Crashed { node: *node },
            ExecutionStep::NextRound => Self::NextRound,
            ExecutionStep::Tick => Self::Tick,
        }
    }

    /// Adds details that an [`ExecutionStep`] does not record, such as the partition that caused a
    /// loss.
    ///
    /// The models of `ClusterCheck` pass the failure detector's reports to a node as internal
    /// requests. This function replaces each such request by the peer list or the change that it
    /// carries.
    pub(crate) fn with_details(self, happened: &InternedStep) -> Self {
        match (self, happened) {
            (Self::Lost(envelope), &InternedStep::CutOff(_, partition)) => {
                Self::CutOff(envelope, partition)
            }
            (Self::Acted(mut acted), InternedStep::Acted(known)) => {
                if known.view.is_some() {
                    acted.steps.remove(0);
                    acted.steps[0].view = known.view;
                }
                if let NodeInput::Change(change) = known.input {
                    acted.steps[0].cause = Cause::Change(change);
                }
                Self::Acted(acted)
            }
            (plain, _) => plain,
        }
    }

    /// Describes the step in one line.
    pub(crate) fn describe(&self) -> String {
        match self {
            Self::NextRound => "the next round begins".into(),
            Self::Tick => "a tick passes".into(),
            Self::Crashed { node } => format!("{node} crashes"),
            Self::Lost(envelope) => describe_message(envelope, "is lost"),
            Self::CutOff(envelope, partition) => {
                describe_message(envelope, &format!("is lost in {partition}"))
            }
            Self::CrowdedOut(envelope) => {
                describe_message(envelope, "is dropped by the full network")
            }
            Self::Left(envelope) => describe_message(envelope, "is still sent"),
            Self::NeverLeft(envelope) => describe_message(envelope, "is never sent"),
            Self::InVain(envelope) => {
                describe_message(envelope, &format!("arrives, but {} is not running", envelope.to))
            }
            Self::Acted(acted) => acted.describe(),
        }
    }
}

impl<M: Debug> Envelope<M> {
    fn rendered(&self) -> Envelope<String> {
        Envelope { from: self.from, to: self.to, message: debug_text(&self.message) }
    }
}

/// Returns a numbered line for each step. If the run ends in a cycle, a final line says that it
/// repeats from step `back_to`.
pub(crate) fn lines(steps: &[RenderedStep], back_to: Option<usize>) -> Vec<String> {
    let numbered = steps.iter().enumerate();
    let mut lines: Vec<_> =
        numbered.map(|(index, step)| format!("{:>3}. {}", index + 1, step.describe())).collect();
    match back_to {
        Some(index) if index >= steps.len() => lines.push("  … and so on for ever".into()),
        Some(index) => lines.push(format!("  … and again from {} on, for ever", index + 1)),
        None => {}
    }
    lines
}

fn debug_text(value: &dyn Debug) -> String {
    format!("{value:?}")
}

impl Cause {
    pub(crate) fn of<X: Protocol<ModelPeer>>(event: &Event<ModelPeer, X>) -> Self {
        match event {
            Event::Start => Self::Start,
            Event::Message { message, .. } => Self::Message(debug_text(message)),
            Event::Timer(timer) => Self::Timer(debug_text(timer)),
            Event::Request(request) => Self::Request(debug_text(request)),
        }
    }

    /// Describes the event; `from` is the sender of a message, if it is known.
    pub(crate) fn describe(&self, node: ModelPeer, from: Option<ModelPeer>) -> String {
        match self {
            Self::Start => format!("{node} starts"),
            Self::Message(message) => format!("{node} receives{} {message}", sender(from)),
            Self::Timer(timer) => format!("{node}'s timer {timer} fires"),
            Self::Request(request) => format!("{node} gets request {request}"),
            Self::Change(change) => format!("{node} sees {change:?}"),
        }
    }
}

fn render_event<X: Protocol<ModelPeer>>(handled: &Handled<X>) -> Step {
    let effect = |effect: &Effect<'_, ModelPeer, X>| match effect {
        Effect::Send { to, message } => {
            RenderedEffect::Send { to: to.to_vec(), message: debug_text(message) }
        }
        Effect::Arm { timer, after } => {
            RenderedEffect::Arm { timer: debug_text(timer), after: *after }
        }
        Effect::Disarm { timer } => RenderedEffect::Disarm(debug_text(timer)),
        Effect::Notify(notice) => RenderedEffect::Notify(debug_text(notice)),
    };
    let effects = mapped(&handled.effects, effect);
    let ranges = handled.ranges.clone();
    let draws = ranges.without_durations(&handled.draws);
    Step { cause: Cause::of(&handled.event), view: None, draws, effects, ranges }
}

fn describe_message(envelope: &Envelope<String>, fate: &str) -> String {
    let Envelope { from, to, message } = envelope;
    format!("a message{} to {to} {fate}: {message}", sender(*from))
}

fn sender(from: Option<ModelPeer>) -> String {
    from.map(|from| format!(" from {from}")).unwrap_or_default()
}

impl Acted {
    fn describe(&self) -> String {
        let steps: Vec<_> = self.steps.iter().map(|step| self.describe_event(step)).collect();
        let mut line = steps.join("; then ");
        if self.forged {
            line.push_str("; the message is forged");
        }
        if self.copied {
            line.push_str("; a copy of the message stays in flight");
        }
        if self.torn {
            let _ = write!(line, "; but {} crashes within the step", self.node);
        }
        line
    }

    fn describe_event(&self, Step { cause, view, draws, effects, ranges }: &Step) -> String {
        let mut line = cause.describe(self.node, self.from);
        if let Some(view) = view {
            let _ = write!(line, ", with the view {:?}", &view[..]);
        }
        if !draws.is_empty() {
            let draws: Vec<_> = draws.iter().map(describe_draw).collect();
            let _ = write!(line, "; it draws {}", draws.join(", then "));
        }
        for (position, effect) in effects.iter().enumerate() {
            let _ = write!(line, "; {}", describe_effect(effect, position, ranges));
        }
        line
    }
}

fn describe_draw(draw: &Draw) -> String {
    match draw {
        Draw::Below { outcomes, got } => format!("{got} below {outcomes}"),
        Draw::Subset { of, got } => format!("positions {got:?} of {of}"),
        Draw::Coin { bias, got } => {
            format!("a coin of {bias:?}: {}", if *got { "heads" } else { "tails" })
        }
    }
}

fn describe_effect(effect: &RenderedEffect, position: usize, ranges: &Ranges) -> String {
    match effect {
        RenderedEffect::Send { to, message } => format!("sends {message} to {to:?}"),
        RenderedEffect::Arm { timer, after } => {
            let Span { shortest: Ticks(shortest), longest: Ticks(longest) } =
                ranges.span(position, *after);
            match longest {
                _ if shortest < longest => format!("sets {timer} in {shortest} to {longest} ticks"),
                1 => format!("sets {timer} in 1 tick"),
                _ => format!("sets {timer} in {longest} ticks"),
            }
        }
        RenderedEffect::Disarm(timer) => format!("cancels {timer}"),
        RenderedEffect::Notify(notice) => format!("notifies {notice}"),
    }
}
