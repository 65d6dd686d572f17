//! Finds the steps of an invariant's counterexample that an assumption would rule out: a timer that fires early,
//! and a message that overtakes another.
//!
//! If the network may lose messages, each message that the run never delivers counts as lost at once. So such a
//! message makes no timer early, and no other message overtakes it.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use super::Hosting;
use crate::ModelPeer;
use crate::world::transitions::assumptions::Delays;
use crate::world::{Cause, RenderedEffect, RenderedStep};

/// A sender and a receiver.
type Link = (ModelPeer, ModelPeer);

/// What matters of a step. A step can have several of these events.
#[derive(Clone, Copy)]
enum Event<'a> {
    Start(ModelPeer),
    Crash(ModelPeer),
    Send(Link, &'a str),
    Arrive { link: Link, message: &'a str, leaves_copy: bool },
    Lose(Link, &'a str),
    Set { node: ModelPeer, timer: &'a str, waits: bool },
    Fire { node: ModelPeer, timer: &'a str },
}

/// The events of a run, each with the index of its step.
struct Timeline<'a> {
    events: Vec<(usize, Event<'a>)>,
    may_lose: bool,
}

impl Hosting {
    /// A line for each assumption that would rule out a step of this counterexample.
    pub(crate) fn races(&self, steps: &[RenderedStep]) -> Vec<String> {
        let numbered = steps.iter().enumerate();
        let events =
            numbered.flat_map(|(at, step)| events(step).into_iter().map(move |it| (at, it)));
        let timeline = Timeline { events: events.collect(), may_lose: self.loss };

        let mut lines = Vec::new();
        if self.assumptions.delays != Delays::Short {
            lines.extend(timeline.advise_on_timers());
        }
        if !self.assumptions.ordered_links {
            lines.extend(timeline.advise_on_links());
        }
        lines
    }
}

fn events(step: &RenderedStep) -> Vec<Event<'_>> {
    let acted = match step {
        RenderedStep::Acted(acted) => acted,
        RenderedStep::Crashed { node } => return vec![Event::Crash(*node)],
        RenderedStep::Lost(lost) | RenderedStep::CrowdedOut(lost) => {
            return Vec::from_iter(
                lost.from.map(|from| Event::Lose((from, lost.to), &lost.message)),
            );
        }
        _ => return Vec::new(),
    };
    let node = acted.node;
    let handled = &acted.steps[0];
    let mut events = match (&handled.cause, acted.from) {
        (Cause::Start, _) => vec![Event::Start(node)],
        (Cause::Timer(timer), _) => vec![Event::Fire { node, timer }],
        (Cause::Message(message), Some(from)) => {
            vec![Event::Arrive { link: (from, node), message, leaves_copy: acted.copied }]
        }
        _ => Vec::new(),
    };
    for effect in &handled.effects {
        match effect {
            RenderedEffect::Send { to, message } => {
                events.extend(to.iter().map(|to| Event::Send((node, *to), message)));
            }
            RenderedEffect::Arm { timer, after } => {
                let waits = !matches!(handled.cause, Cause::Start) && after.0 > 0;
                events.push(Event::Set { node, timer, waits });
            }
            RenderedEffect::Disarm(_) | RenderedEffect::Notify(_) => {}
        }
    }
    events
}

impl Timeline<'_> {
    fn advise_on_timers(&self) -> Option<String> {
        Some(format!(
            "  note: in step {}, a timer fires before the messages in flight have arrived; \
             `delays(Delays::Short)` rules out this run, but no real network does",
            self.first_early_timer()? + 1
        ))
    }

    fn advise_on_links(&self) -> Option<String> {
        Some(format!(
            "  note: in step {}, a message arrives out of order; `ordered_links(true)` rules out this run",
            self.first_out_of_order()? + 1
        ))
    }

    /// The first step in which a timer fires, although the network has not been empty since the timer was set.
    fn first_early_timer(&self) -> Option<usize> {
        let flights = self.flights();
        let is_busy_after = |at: usize| flights.iter().any(|flight| flight.contains(&at));
        let mut waiting_since = BTreeMap::new();
        for &(at, event) in &self.events {
            match event {
                Event::Set { node, timer, waits } => {
                    waiting_since.insert((node, timer), waits.then_some(at));
                }
                Event::Fire { node, timer } => {
                    let since = waiting_since.remove(&(node, timer)).flatten();
                    if since.is_some_and(|since| (since..at).all(is_busy_after)) {
                        return Some(at);
                    }
                }
                _ => {}
            }
        }
        None
    }

    /// For each message that keeps the network busy, the steps after which it does so.
    fn flights(&self) -> Vec<Range<usize>> {
        let mut sent = BTreeMap::<(Link, &str), Vec<usize>>::new();
        let mut lives = BTreeMap::new();
        let mut flights = Vec::new();
        for &(at, event) in &self.events {
            match event {
                Event::Start(node) => _ = lives.insert(node, at..usize::MAX),
                Event::Crash(node) => _ = lives.entry(node).and_modify(|life| life.end = at),
                Event::Send(link, message) => sent.entry((link, message)).or_default().push(at),
                Event::Lose(link, message) => _ = sent.entry((link, message)).or_default().pop(),
                Event::Arrive { link: link @ (_, to), message, leaves_copy } => {
                    let copies = sent.entry((link, message)).or_default();
                    flights.extend(copies.pop().map(|since| (to, since..at)));
                    copies.extend(leaves_copy.then_some(at));
                }
                Event::Set { .. } | Event::Fire { .. } => {}
            }
        }
        if !self.may_lose {
            for (((_, to), _), copies) in sent {
                flights.extend(copies.into_iter().map(|since| (to, since..usize::MAX)));
            }
        }
        let while_running = |(to, flight): (ModelPeer, Range<usize>)| {
            let life = lives.get(&to)?;
            Some(flight.start.max(life.start)..flight.end.min(life.end))
        };
        flights.into_iter().filter_map(while_running).collect()
    }

    /// The first step in which a message arrives that an ordered link could not deliver then.
    fn first_out_of_order(&self) -> Option<usize> {
        let mut queues = BTreeMap::<Link, VecDeque<&str>>::new();
        for &(at, event) in &self.events {
            match event {
                Event::Send(link, message) => queues.entry(link).or_default().push_back(message),
                Event::Lose(link, message) if !self.may_lose => {
                    let queue = queues.entry(link).or_default();
                    let index = queue.iter().position(|queued| *queued == message);
                    index.and_then(|index| queue.remove(index));
                }
                Event::Arrive { link, message, leaves_copy } => {
                    let queue = queues.entry(link).or_default();
                    let ahead = queue.iter().position(|queued| *queued == message);
                    let Some(ahead) = ahead.filter(|ahead| *ahead == 0 || self.may_lose) else {
                        return Some(at);
                    };
                    queue.drain(..ahead + usize::from(!leaves_copy));
                }
                _ => {}
            }
        }
        None
    }
}
