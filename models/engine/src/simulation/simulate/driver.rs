//! Carries out the effects of simulated nodes: sends their messages, schedules their timers, and
//! reports their notices.
//!
//! With unsynchronised clocks, messages and timers go through the event queue. In *lockstep*, they
//! bypass the queue, and all nodes advance together in rounds called *cycles*.

use std::cmp::Ordering;

use rumormill_contract::{Bias, Effect, Effects, Protocol, Ticks};

use super::event_queue::EventQueue;
use super::faults::FaultEvent;
use super::in_flight::InFlight;
use super::link_order::LinkOrder;
use super::lockstep::Pace;
use super::network::Links;
use super::partitions::Partitions;
use super::rng::{Source, below, source};
use super::slab::Slab;
use super::ties::{Lane, Ties, interleave};
use super::timers::{FRACTIONS, Position, Timers};
use super::{Clock, Fate, Fault, Group, Latency, Moment, Network, Observer, PER_TICK, Tally};
use crate::durations::tick_in_round;

/// The environment of the simulated nodes: the time, the network, and the scheduled events.
#[derive(Debug)]
pub(crate) struct Driver<X: Protocol<u32>> {
    clock: Clock,
    pub(crate) now: u64,
    /// The number of the cycle in lockstep; it wraps around.
    pub(crate) cycle: u32,
    pub(crate) pace: Pace<X::Timer>,
    /// Whether the current step is the start of a node.
    pub(crate) starting: bool,
    pub(crate) queue: EventQueue<Due>,
    /// In lockstep, the next *wave*: the messages that will be delivered together as one batch.
    pub(crate) wave: Vec<Flight>,
    pub(crate) in_flight: InFlight<X::Message>,
    /// The timer of each `Due::Timer` entry in the event queue. Disarming or re-arming a timer sets
    /// its slot to `None`, so that the outdated entry is ignored.
    deadlines: Slab<Option<X::Timer>>,
    latency: Latency,
    latencies: Source,
    /// Present if links are ordered, although latencies differ.
    link_order: Option<LinkOrder>,
    links: Links,
    may_lose: bool,
    pub(crate) partitions: Partitions,
    /// The random numbers for the jitter of timers that nodes arm when they start.
    phases: Source,
    /// The random numbers for the order of simultaneous events.
    orders: Source,
    /// The number of events at the head of the queue whose order is drawn already.
    ordered: usize,
    duplicates: Bias,
    /// The random numbers that decide which messages arrive twice.
    duplications: Source,
    pub(crate) tally: Tally,
}

/// An entry of the event queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Due {
    Message { to: u32, key: u32 },
    Timer { node: u32, deadline: u32 },
    FaultEvent(FaultEvent),
}

/// A message in flight in lockstep.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Flight {
    pub(crate) to: u32,
    pub(crate) key: u32,
}

/// Sorts by destination, then by message and sender. The function is not generic, so that it is
/// compiled only once.
fn put_in_order(wave: &mut [Flight], in_flight: &dyn Fn(u32, u32) -> Ordering) {
    wave.sort_unstable_by_key(|flight| flight.to);
    for to_one in wave.chunk_by_mut(|one, next| one.to == next.to) {
        to_one.sort_unstable_by(|one, other| in_flight(one.key, other.key));
    }
}

/// Sorts by destination, and shuffles the messages to each.
fn draw_order(wave: &mut [Flight], lane_of: &dyn Fn(&Flight) -> Option<Lane>, source: &mut Source) {
    wave.sort_by_key(|flight| flight.to);
    for to_one in wave.chunk_by_mut(|one, next| one.to == next.to) {
        interleave(to_one, lane_of, source);
    }
}

impl<X: Protocol<u32>> Driver<X> {
    pub(crate) fn new(
        clock: Clock,
        pace: Pace<X::Timer>,
        network: Network,
        duplicates: Bias,
        seeds: &mut Source,
    ) -> Self {
        let may_overtake = !matches!(network.latency, Latency::Constant(_));
        let link_order = (may_overtake && pace.ties.has_ordered_links()).then(LinkOrder::default);
        Self {
            clock,
            now: 0,
            cycle: 0,
            pace,
            starting: false,
            queue: EventQueue::new(),
            wave: Vec::new(),
            in_flight: InFlight::new(),
            deadlines: Slab::new(),
            latency: network.latency,
            latencies: source(seeds),
            link_order,
            links: Links::new(network.loss, source(seeds)),
            may_lose: network.loss.may_occur(),
            partitions: Partitions::new(source(seeds)),
            phases: source(seeds),
            orders: source(seeds),
            ordered: 0,
            duplicates,
            duplications: source(seeds),
            tally: Tally::default(),
        }
    }

    /// Whether the network loses messages.
    pub(crate) fn may_lose(&self) -> bool {
        self.may_lose
    }

    pub(crate) fn moment<'a>(&self, group: &'a Group<X>) -> Moment<'a, X> {
        Moment { time: self.now, group }
    }

    /// Begins another cycle. Timers that are armed from now on do not fire before the next cycle.
    pub(crate) fn begin_cycle(&mut self) {
        self.cycle = self.cycle.wrapping_add(1);
    }

    /// Removes the next event from the queue, unless its time is after `end`.
    #[inline]
    pub(crate) fn next(&mut self, end: u64) -> Option<(u64, Due)> {
        if self.pace.ties != Ties::Kept {
            if self.ordered == 0 {
                self.ordered = self.draw_order_of_ties(end);
            }
            self.ordered = self.ordered.saturating_sub(1);
        }
        self.queue.next(end)
    }

    /// Draws the order of the earliest events in the queue, and returns their number.
    fn draw_order_of_ties(&mut self, end: u64) -> usize {
        let Self { queue, orders, in_flight, pace, .. } = self;
        let lane_of = |(_, due): &(u64, Due)| match *due {
            Due::Timer { node, .. } => Some(Lane::Timers { node }),
            Due::Message { to, key } => pace.ties.lane_of_message(in_flight.read(key).1, to),
            Due::FaultEvent(_) => None,
        };
        queue.reorder_next(end, |ties| interleave(ties, &lane_of, orders))
    }

    /// Removes and returns the messages of the next wave with their senders, sorted by destination.
    /// Messages that are sent from now on belong to the wave after it.
    pub(crate) fn next_wave(&mut self) -> Vec<(u32, (X::Message, u32))> {
        let Self { wave, in_flight, orders, pace, .. } = self;
        let lane_of = |it: &Flight| pace.ties.lane_of_message(in_flight.read(it.key).1, it.to);
        let compare = |one, other| in_flight.read(one).cmp(&in_flight.read(other));
        match pace.ties {
            Ties::Kept => put_in_order(wave, &compare),
            Ties::Drawn { .. } => draw_order(wave, &lane_of, orders),
        }
        wave.drain(..).map(|flight| (flight.to, in_flight.arrive(flight.key))).collect()
    }

    /// Removes a deadline that is due. Returns its timer, or `None` if the deadline was cancelled.
    pub(crate) fn expire(&mut self, deadline: u32) -> Option<X::Timer> {
        self.deadlines.take(deadline).flatten()
    }

    /// Disarms the timers of a node that has stopped.
    pub(crate) fn forget(&mut self, timers: &Timers<X::Timer>) {
        if self.clock == Clock::Unsynchronised {
            timers.marks().for_each(|deadline| self.cancel(deadline));
        }
    }

    /// Handles the effects of a step of `node` in their order. The protocol `Y` is `X`, or a wrapper of `X`.
    pub(crate) fn handle<
        Y: Protocol<u32, Message = X::Message, Timer = X::Timer, Notice = X::Notice>,
    >(
        &mut self,
        effects: &mut Effects<u32, Y>,
        group: &mut Group<X>,
        node: u32,
        observer: &mut dyn Observer<X>,
    ) {
        self.tally.overflow += u64::from(effects.overflow());
        self.tally.undone_changes += u64::from(effects.undone_changes());
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => self.send(group, node, &to, message, observer),
                Effect::Arm { timer, after } => {
                    let (mark, position) = match self.clock {
                        Clock::Lockstep => self.round_and_position(timer, after),
                        Clock::Unsynchronised => {
                            (self.deadline(node, timer, after), Position::ByKey)
                        }
                    };
                    let timers = group.member(node).map(|it| &mut it.timers);
                    let earlier = timers.and_then(|it| it.arm(timer, mark, position));
                    self.replaced(earlier);
                }
                Effect::Disarm { timer } => {
                    let earlier = group.member(node).and_then(|it| it.timers.disarm(timer));
                    self.replaced(earlier);
                }
                Effect::Notify(notice) => observer.on_notice(&self.moment(group), node, &notice),
            }
        }
    }

    fn send(
        &mut self,
        group: &Group<X>,
        from: u32,
        to: &[u32],
        message: X::Message,
        observer: &mut dyn Observer<X>,
    ) {
        let key = self.in_flight.next();
        let mut copies = 0;
        self.tally.sent += to.len() as u64;
        observer.on_multicast(&self.moment(group), from, to, &message);
        for &peer in to {
            let fate = self.fate(from, peer);
            observer.on_send(&self.moment(group), from, peer, &message, fate);
            if fate != Fate::UnderWay {
                continue;
            }
            let flight = Flight { to: peer, key };
            copies += 1;
            self.schedule(from, flight);
            if self.duplicates.happens(&mut self.duplications) {
                self.tally.duplicated += 1;
                copies += 1;
                self.schedule(from, flight);
            }
        }
        if copies > 0 {
            self.in_flight.post(from, message, copies);
        }
    }

    #[inline]
    fn fate(&mut self, from: u32, to: u32) -> Fate {
        if let Some(partition) = self.partitions.between(from, to) {
            self.tally.count(Fault::Partition(partition));
            Fate::Cut
        } else if self.links.lose(from) {
            self.tally.lost += 1;
            Fate::Lost
        } else {
            Fate::UnderWay
        }
    }

    #[inline]
    fn schedule(&mut self, from: u32, flight: Flight) {
        match self.clock {
            Clock::Unsynchronised => {
                let Flight { to, key } = flight;
                let mut arrival = self.now.saturating_add(self.latency.draw(&mut self.latencies));
                if let Some(order) = &mut self.link_order {
                    arrival = order.enqueue((from, to), arrival, self.now);
                }
                self.queue.enter(arrival, Due::Message { to, key });
            }
            Clock::Lockstep => self.wave.push(flight),
        }
    }

    /// Schedules a timer with unsynchronised clocks, and returns its key in `deadlines`.
    fn deadline(&mut self, node: u32, timer: X::Timer, after: Ticks) -> u32 {
        let after = u64::from(after.0) * PER_TICK;
        let after = if self.starting { self.phase(after) } else { after };
        let deadline = self.deadlines.put(Some(timer));
        self.queue.enter(self.now + after, Due::Timer { node, deadline });
        deadline
    }

    /// The cycle of lockstep in which a new timer is due, and when it fires within that cycle.
    fn round_and_position(&mut self, timer: X::Timer, after: Ticks) -> (u32, Position) {
        let last = self.pace.on_set(timer, after);
        let (cycles, position) = if self.pace.ties == Ties::Kept {
            (last, Position::ByKey)
        } else if self.starting && after.0 > 0 {
            let time = below(&mut self.phases, u64::from(after.0) * FRACTIONS);
            let round = u64::from(self.pace.round.0) * FRACTIONS;
            (last.min((time / round) as u32 + 1), Position::Jittered(time % round))
        } else {
            (last, Position::AtTick(tick_in_round(after, self.pace.round)))
        };
        (self.cycle.wrapping_add(cycles), position)
    }

    /// Cancels the deadline that a timer had before.
    fn replaced(&mut self, mark: Option<u32>) {
        if self.clock == Clock::Unsynchronised
            && let Some(deadline) = mark
        {
            self.cancel(deadline);
        }
    }

    /// Cancels a deadline. Its entry stays in the event queue, and is ignored when it is due.
    fn cancel(&mut self, deadline: u32) {
        if let Some(timer) = self.deadlines.get_mut(deadline) {
            *timer = None;
        }
    }

    /// Draws a timer's jittered delay, uniformly from `1..=after`. A delay of 0 stays 0.
    fn phase(&mut self, after: u64) -> u64 {
        if after == 0 { 0 } else { 1 + below(&mut self.phases, after) }
    }
}
