//! Executes one step of a node in the model checker.
//!
//! A step begins with one event, such as a message. The modelled application may respond to the
//! node's output with requests, which the node handles within the same step.

use std::borrow::Cow;

use rumormill_contract::{
    Draw, Effect, Effects, Event, Node, Protocol, Randomness, Recorder, Ticks,
};

use super::application::Application;
use super::local::{Armed, Deadline, Local};
use super::ranges::{Ranges, Shortest};
use crate::ModelPeer;
use crate::durations::{Span, draw_jitter, rounds_of};
use crate::lists::mapped;
use crate::world::Scheduler;
use crate::world::transitions::assumptions::Assumptions;

/// One event that a node handled within a step of the world.
#[derive(Clone, Debug)]
pub struct Handled<X: Protocol<ModelPeer>> {
    /// The event.
    pub event: Event<ModelPeer, X>,
    /// The random choices that the handler made.
    pub draws: Vec<Draw>,
    /// The effects of the handler. A timer with a random duration has its shortest one here.
    pub effects: Vec<Effect<'static, ModelPeer, X>>,
    pub(crate) ranges: Ranges,
}

/// The maximum number of events in one step. An application that answers each notice with a request
/// would otherwise never stop.
const MAX_REQUESTS: usize = 16;

/// How the duration of a timer counts, and what is assumed about messages.
#[derive(Clone, Copy)]
pub(crate) struct Clock {
    pub(crate) scheduler: Scheduler,
    /// The length of a round, if it has one.
    pub(crate) round: Option<Ticks>,
    /// Whether a timer keeps its deadline within its round.
    pub(crate) has_deadlines: bool,
    /// Whether a timer from the start fires in a random round of its duration, instead of in the last.
    pub(crate) draws_first_rounds: bool,
    pub(crate) assumptions: Assumptions,
}

/// One execution of a step: the results of an event and of the requests that followed it.
pub(crate) struct Run<X: Protocol<ModelPeer>, S> {
    pub(crate) local: Local<X, S>,
    pub(crate) sends: Vec<(ModelPeer, X::Message)>,
    pub(crate) handled: Vec<Handled<X>>,
    /// How often the step exceeded a limit: `Effects::overflow`, plus the requests beyond
    /// `MAX_REQUESTS`.
    pub(crate) overflow: u32,
    /// How many changes to the node's view were made by one protocol layer and undone by another.
    pub(crate) undone_changes: u32,
}

impl<X: Protocol<ModelPeer>, S> Run<X, S> {
    /// Lets the node handle the event, and then the requests that its application makes in
    /// response. `before` is a copy of the node in `local`.
    pub(crate) fn of<A: Application<X, State = S>>(
        application: &A,
        clock: Clock,
        before: &Node<ModelPeer, X>,
        local: Local<X, S>,
        event: Event<ModelPeer, X>,
        random: &mut dyn Randomness,
    ) -> Self {
        let (sends, handled) = (Vec::new(), Vec::new());
        let mut run = Self { local, sends, handled, overflow: 0, undone_changes: 0 };
        let mut events = vec![event];
        while let Some(event) = (!events.is_empty()).then(|| events.remove(0)) {
            let before = match run.handled.is_empty() {
                true => Cow::Borrowed(before),
                false => Cow::Owned(run.local.node.clone()),
            };
            let handled = run.handle(&before, event, random);
            run.carry_out(&handled, clock, random);
            let Local { node, application: remembered, .. } = &mut run.local;
            application.on_step(remembered, [&before, node], &handled.event, &handled.effects);
            for effect in &handled.effects {
                let requests = application.on_effect(node.me(), remembered, effect);
                events.append(&mut mapped(requests, Event::Request));
            }
            run.handled.push(handled);
            if run.handled.len() == MAX_REQUESTS {
                run.overflow += events.len() as u32;
                break;
            }
        }
        run
    }

    fn handle(
        &mut self,
        before: &Node<ModelPeer, X>,
        event: Event<ModelPeer, X>,
        random: &mut dyn Randomness,
    ) -> Handled<X> {
        let mut draws = Vec::new();
        let mut effects = Effects::new();
        let mut shortest = Shortest::new(random);
        let mut recorder = Recorder::new(&mut shortest, &mut draws);
        self.local.node.handle(event.clone(), &mut recorder, &mut effects);
        self.overflow += effects.overflow();
        self.undone_changes += effects.undone_changes();
        let ranges = Ranges::of(before, &event, &draws, shortest);
        Handled { event, draws, effects: mapped(effects.drain(), owned), ranges }
    }

    fn carry_out(&mut self, handled: &Handled<X>, clock: Clock, random: &mut dyn Randomness) {
        let is_start = matches!(handled.event, Event::Start);
        for (position, effect) in handled.effects.iter().enumerate() {
            match effect {
                Effect::Send { to, message } => {
                    for &peer in to.iter() {
                        self.sends.push((peer, message.clone()));
                    }
                }
                Effect::Arm { timer, after } => {
                    let span =
                        clock.narrow(handled.ranges.span(position, *after), is_start, random);
                    self.local.arm(clock.armed(span, is_start).with(*timer));
                }
                Effect::Disarm { timer } => self.local.disarm(*timer),
                Effect::Notify(_) => {}
            }
        }
    }
}

impl Clock {
    /// If rounds have a length, draws the round of a new timer. Returns the durations that end in that round.
    fn narrow(self, span: Span, is_start: bool, random: &mut dyn Randomness) -> Span {
        let Some(round) = self.round else { return span };
        if is_start && self.draws_first_rounds && span.longest > round {
            return Span::exactly(draw_jitter(span.draw(random), round, random));
        }
        let span = span.draw_round(round, random);
        // A timer from the start has jitter, unless its duration is zero.
        if is_start && self.has_deadlines { span.draw_zero(random) } else { span }
    }

    /// Computes the earliest and the latest time at which a new timer can fire, in rounds or ticks from
    /// now.
    fn armed(self, span: Span, is_start: bool) -> Armed<()> {
        let Span { shortest: Ticks(shortest), longest: Ticks(longest) } = span;
        // A real timer can fire at once if it has jitter or no duration, however short the delays are.
        let waits_for_messages = self.assumptions.timers_wait() && !is_start && shortest > 0;
        let (earliest, latest) = match self.scheduler {
            Scheduler::Asynchronous { .. } if waits_for_messages => (1, 1),
            Scheduler::Asynchronous { .. } | Scheduler::Prompt { .. } => (0, 0),
            Scheduler::Rounds | Scheduler::Lockstep => {
                let rounds = self.round.map_or(1, |length| rounds_of(span.longest, length));
                (rounds, rounds)
            }
            // A real driver adds jitter to the timers that a node sets while it starts.
            Scheduler::Timed { .. } if is_start => (shortest.min(1), longest),
            Scheduler::Timed { .. } => (shortest, longest),
        };
        let deadline = self.round.filter(|_| self.has_deadlines).map(|length| {
            let has_jitter = is_start && shortest > 0;
            Deadline { ticks: span.in_round(length), rank: (!has_jitter).then_some(0) }
        });
        Armed { timer: (), earliest, latest, deadline }
    }
}

fn owned<X: Protocol<ModelPeer>>(
    effect: Effect<'_, ModelPeer, X>,
) -> Effect<'static, ModelPeer, X> {
    match effect {
        Effect::Send { to, message } => Effect::Send { to: to.into_owned().into(), message },
        Effect::Arm { timer, after } => Effect::Arm { timer, after },
        Effect::Disarm { timer } => Effect::Disarm { timer },
        Effect::Notify(notice) => Effect::Notify(notice),
    }
}
