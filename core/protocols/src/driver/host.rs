//! Runs a protocol's state machine and carries out its effects: arms its timers, queues its
//! notices, and returns its messages to the caller. Every state machine of a node runs in a
//! [`Host`].
//!
//! A *step* handles one event, and a *notice* is an output for the local node. The main state
//! machine owns the *view*, the set of neighbours. The other machines run *beside* it, and only
//! read the view. In a recorded trace, each of these other machines has a *section* of its own.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::trace::{Budget, Section, SectionRecorder, StepRecorder};
use rumormill_contract::{
    Effect, Effects, Event, FromRng, Input, Neighborhood, Node, Protocol, SocketPeer,
};

use super::recording::TraceRecorder;
use super::timers::{Step, Timers};
use super::{Recording, Work};

/// The maximum number of timers that fire in one call, so that a timer without a delay cannot starve other events.
pub const MAX_TIMERS: usize = 64;

/// The capacity of the notice queue. It is far more than one step emits.
const MAX_NOTICES: usize = 1 << 20;

/// A message with its destinations.
type Sent<'a, X> = (Cow<'a, [SocketPeer]>, <X as Protocol<SocketPeer>>::Message);

/// What a state machine needs to run: random draws, timers, and a queue for its notices.
///
/// A step returns an iterator over the messages to send. Always consume it: timers and notices take
/// effect only during the iteration.
pub struct Host<X: Protocol<SocketPeer>> {
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<SocketPeer, X>,
    timers: Timers<X::Timer>,
    /// What triggers the next step. This determines how the deadlines of timers armed in that step
    /// are computed.
    cause: Step<X::Timer>,
    notices: VecDeque<X::Notice>,
    recorder: Option<TraceRecorder>,
    /// Records `step_beside`. It is a trait object, so that the recording code is compiled only for
    /// machines that use it.
    section: Option<Box<dyn StepRecorder<X>>>,
    /// The counters of the steps so far.
    pub work: Work,
}

impl<X: Protocol<SocketPeer>> Host<X> {
    /// A host with ticks of this length, whose draws follow from `seed`.
    pub fn new(tick: Duration, seed: u64) -> Self {
        Self {
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(seed)),
            effects: Effects::new(),
            // Use a separate seed for timer jitter, so that the protocol's random draws do not
            // depend on its timers.
            timers: Timers::new(tick, !seed),
            cause: Step::Other,
            notices: VecDeque::new(),
            recorder: None,
            section: None,
            work: Work::default(),
        }
    }

    /// Starts to record the following [steps](Self::step), if `recording` is `Some`.
    pub fn record(&mut self, recording: Option<&Recording>, node: &Node<SocketPeer, X>) {
        self.recorder = recording.map(|recording| TraceRecorder::new(recording, node));
    }

    /// Ends the recording of the whole node, and returns its trace.
    pub fn take_trace(&mut self, node: &Node<SocketPeer, X>) -> Option<Vec<u8>> {
        self.recorder.take().map(|recorder| recorder.finish(node))
    }

    /// The remaining size budget of the recording, if there is one.
    pub fn budget(&self) -> Option<Budget> {
        self.recorder.as_ref().map(|recorder| recorder.budget.clone())
    }

    /// Begins to record the calls of [`step_beside`](Self::step_beside) in `section`, which must be
    /// empty.
    pub fn record_beside(&mut self, section: Section, budget: &Budget, machine: &X) {
        self.section = Some(Box::new(SectionRecorder::new(section, budget, machine)));
    }

    /// Ends the recording of a section, and returns it.
    pub fn take_section(&mut self, machine: &X) -> Option<Section> {
        Some(self.section.take()?.finish(machine))
    }

    /// Passes an event to a machine that owns its view.
    pub fn step<'a>(
        &'a mut self,
        now: Duration,
        node: &mut Node<SocketPeer, X>,
        event: Event<SocketPeer, X>,
    ) -> impl Iterator<Item = Sent<'a, X>> + use<'a, X> {
        self.note(&event);
        let Self { random, effects, work, .. } = self;
        match &mut self.recorder {
            None => node.handle(event, random, effects),
            Some(recorder) => {
                work.unrecorded += u64::from(!recorder.step(node, event, random, effects))
            }
        }
        self.carry_out(now)
    }

    /// Passes an input to a state machine that has read-only access to a view managed elsewhere.
    pub fn step_beside<'a>(
        &'a mut self,
        now: Duration,
        machine: &mut X,
        view: &Neighborhood<SocketPeer>,
        input: Input<X>,
    ) -> impl Iterator<Item = Sent<'a, X>> + use<'a, X> {
        if let Input::Event(event) = &input {
            self.note(event);
        }
        let Self { random, effects, .. } = self;
        match &mut self.section {
            None => input.handle(machine, view, random, effects),
            Some(section) => section.step(machine, view, input, random, effects),
        }
        self.carry_out(now)
    }

    /// The earliest deadline of a timer.
    pub fn deadline(&self) -> Option<Duration> {
        self.timers.next_deadline()
    }

    /// Removes the earliest expired timer, and returns its event. The caller must pass that event
    /// to the next step.
    pub fn pop_due(&mut self, now: Duration) -> Option<Event<SocketPeer, X>> {
        let fired = self.timers.fire(now)?;
        self.cause = Step::Timer(fired);
        Some(Event::Timer(fired.timer))
    }

    /// Call this after `pop_due`. If the next step rearms the timer, its delay then counts from
    /// now. By default it counts from the previous deadline, so that periodic timers do not drift.
    pub fn ignore_lateness(&mut self) {
        self.cause = Step::Other;
    }

    /// Takes the machine's next notice.
    pub fn poll_notice(&mut self) -> Option<X::Notice> {
        self.notices.pop_front()
    }

    fn note(&mut self, event: &Event<SocketPeer, X>) {
        match event {
            Event::Start => self.cause = Step::Start,
            Event::Timer(_) => self.work.timers += 1,
            Event::Request(_) => self.work.requests += 1,
            Event::Message { .. } => {}
        }
    }

    fn carry_out(&mut self, now: Duration) -> impl Iterator<Item = Sent<'_, X>> {
        let Self { effects, timers, cause, notices, work, .. } = self;
        let cause = mem::replace(cause, Step::Other);
        work.overflows += u64::from(effects.overflow());
        work.undone_changes += u64::from(effects.undone_changes());
        effects.drain().filter_map(move |effect| {
            match effect {
                Effect::Send { to, message } => return Some((to, message)),
                Effect::Arm { timer, after } => {
                    work.skipped_periods += timers.arm(timer, after, now, cause)
                }
                Effect::Disarm { timer } => timers.disarm(timer),
                Effect::Notify(notice) => {
                    work.notices += 1;
                    if notices.len() < MAX_NOTICES {
                        notices.push_back(notice);
                    } else {
                        work.missed += 1;
                    }
                }
            }
            None
        })
    }
}

/// A machine whose steps can be recorded in a section of a trace.
pub trait Recordable {
    /// Begins to record into this section.
    fn record(&mut self, section: Section, budget: &Budget);
    /// Ends the recording, and returns its section.
    fn take_section(&mut self) -> Option<Section>;
}

#[cfg(test)]
mod tests {
    use rumormill_contract::{Context, Never, Ticks};
    use serde::{Deserialize, Serialize};

    use super::*;

    fn peer(port: u16) -> SocketPeer {
        SocketPeer::new(([192, 0, 2, 1], port).into(), rumormill_contract::Epoch(1))
    }

    /// A test protocol that tries to add a neighbour in each period, and reports whether it
    /// succeeded.
    #[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
    struct Adder;

    impl Protocol<SocketPeer> for Adder {
        type Message = Never;
        type Timer = ();
        type Request = ();
        type Notice = bool;

        fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, _: Never) {}

        fn on_request(&mut self, context: &mut Context<'_, SocketPeer, Self>, (): ()) {
            context.set_timer(Ticks(10), ());
        }

        fn on_timer(&mut self, context: &mut Context<'_, SocketPeer, Self>, (): ()) {
            context.set_timer(Ticks(10), ());
            let is_added = context.add_neighbor(peer(2)).is_ok();
            context.notify(is_added);
        }
    }

    #[test]
    fn a_machine_beside_another_keeps_its_period_and_cannot_change_the_view() {
        let (tick, view) = (Duration::from_millis(1), Neighborhood::new(peer(1), 5));
        let mut host = Host::new(tick, 0);
        host.step_beside(Duration::ZERO, &mut Adder, &view, Input::Event(Event::Request(())))
            .for_each(drop);
        assert_eq!(host.pop_due(9 * tick), None);
        let timer = host.pop_due(13 * tick).expect("it is due");
        host.step_beside(13 * tick, &mut Adder, &view, Input::Event(timer)).for_each(drop);
        assert_eq!(
            (host.deadline(), host.poll_notice(), host.work.overflows),
            (Some(20 * tick), Some(false), 1)
        );
        let timer = host.pop_due(29 * tick).expect("it is due");
        host.ignore_lateness();
        host.step_beside(29 * tick, &mut Adder, &view, Input::Event(timer)).for_each(drop);
        assert_eq!(host.deadline(), Some(39 * tick));
    }
}
