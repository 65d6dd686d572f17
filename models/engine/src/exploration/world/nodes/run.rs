//! Executes one step of a node in the model checker.
//!
//! A step begins with one event, such as a message. The modelled application may respond to the
//! node's output with requests, which the node handles within the same step.

use rumormill_contract::{Draw, Effect, Effects, Event, Protocol, Randomness, Recorder, Ticks};

use super::application::Application;
use super::local::{Armed, Deadline, Local};
use crate::ModelPeer;
use crate::durations::{draw_round, rounds_of, tick_in_round};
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
    /// The effects of the handler.
    pub effects: Vec<Effect<'static, ModelPeer, X>>,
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
    /// response.
    pub(crate) fn of<A: Application<X, State = S>>(
        application: &A,
        clock: Clock,
        local: Local<X, S>,
        event: Event<ModelPeer, X>,
        random: &mut dyn Randomness,
    ) -> Self {
        let (sends, handled) = (Vec::new(), Vec::new());
        let mut run = Self { local, sends, handled, overflow: 0, undone_changes: 0 };
        let mut events = vec![event];
        let mut effects = Effects::new();
        while let Some(event) = (!events.is_empty()).then(|| events.remove(0)) {
            let mut draws = Vec::new();
            let mut recorder = Recorder::new(random, &mut draws);
            run.local.node.handle(event.clone(), &mut recorder, &mut effects);
            run.overflow += effects.overflow();
            run.undone_changes += effects.undone_changes();
            let effects = mapped(effects.iter(), owned);
            for effect in &effects {
                run.carry_out(effect, clock, matches!(event, Event::Start), random);
                let Local { node, application: remembered, .. } = &mut run.local;
                let requests = application.on_effect(node.me(), remembered, effect);
                events.append(&mut mapped(requests, Event::Request));
            }
            run.handled.push(Handled { event, draws, effects });
            if run.handled.len() == MAX_REQUESTS {
                run.overflow += events.len() as u32;
                break;
            }
        }
        run
    }

    fn carry_out(
        &mut self,
        effect: &Effect<'_, ModelPeer, X>,
        clock: Clock,
        is_start: bool,
        random: &mut dyn Randomness,
    ) {
        match effect {
            Effect::Send { to, message } => {
                for &peer in to.iter() {
                    self.sends.push((peer, message.clone()));
                }
            }
            Effect::Arm { timer, after } => {
                let round = clock.round.filter(|_| is_start && clock.draws_first_rounds);
                let after = round.map_or(*after, |round| draw_round(*after, round, random));
                self.local.arm(armed(clock, is_start, *timer, after));
            }
            Effect::Disarm { timer } => self.local.disarm(*timer),
            Effect::Notify(_) => {}
        }
    }
}

/// Computes the earliest and the latest time at which a new timer can fire, in rounds or ticks from
/// now.
fn armed<T>(clock: Clock, is_start: bool, timer: T, Ticks(after): Ticks) -> Armed<T> {
    // A real timer can fire at once if it has jitter or no duration, however short the delays are.
    let waits_for_messages = clock.assumptions.timers_wait() && !is_start && after > 0;
    let (earliest, latest) = match clock.scheduler {
        Scheduler::Asynchronous { .. } if waits_for_messages => (1, 1),
        Scheduler::Asynchronous { .. } | Scheduler::Prompt { .. } => (0, 0),
        Scheduler::Rounds | Scheduler::Lockstep => {
            let rounds = clock.round.map_or(1, |length| rounds_of(Ticks(after), length));
            (rounds, rounds)
        }
        // A real driver adds jitter to the timers that a node sets while it starts.
        Scheduler::Timed { .. } if is_start => (after.min(1), after),
        Scheduler::Timed { .. } => (after, after),
    };
    let deadline = clock.round.filter(|_| clock.has_deadlines).map(|length| {
        let has_jitter = is_start && after > 0;
        Deadline { tick: tick_in_round(Ticks(after), length), rank: (!has_jitter).then_some(0) }
    });
    Armed { timer, earliest, latest, deadline }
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
