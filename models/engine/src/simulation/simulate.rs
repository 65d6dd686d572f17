//! Deterministic discrete-event simulation of up to millions of nodes. The same seed gives the same
//! bits on every platform.
//!
//! The simulator runs the same [nodes](rumormill_contract::Node) as a real cluster, but identifies
//! peers by small integers.
//!
//! - The [`Clock`] selects the timing. Nodes are either unsynchronised, as in a real cluster, or
//!   run in lockstep rounds, as in theoretical models.
//! - The [network](Network) delays and loses messages, and can [duplicate](Setting::duplicates) them.
//! - [Faults](Faults) crash nodes, start new nodes and partition the network, at fixed or random
//!   times.
//! - [Observers](Observer) see each step.
//!
//! # Streams of random numbers
//!
//! The seed initialises a xoshiro256++ generator (`seed_from_u64`), which in turn seeds eight
//! independent generators (`from_rng`). They are used for:
//!
//! 1. The nodes' own random choices.
//! 2. The victims and times of faults.
//! 3. Latencies.
//! 4. Losses.
//! 5. The sides of partitions.
//! 6. Timer jitter.
//! 7. The order of simultaneous events, which only a `ClusterCheck` draws.
//! 8. Duplicates.
//!
//! So raising the loss rate, for example, does not change the sequence of latencies.
//!
//! An experiment may need random numbers of its own, for example to choose each node's first
//! neighbours. It must use a separate seed for them. [`Seeds`](crate::experiments::Seeds) derives
//! any number of seeds from one master seed.

mod detector;
mod distribution;
mod driver;
mod event_queue;
mod faults;
mod graph;
mod group;
mod in_flight;
mod injection;
mod latency;
mod link_order;
mod lockstep;
mod memories;
mod network;
mod observer;
mod observers;
mod partitions;
mod rng;
mod setting;
mod slab;
mod tally;
mod ties;
mod timers;

use rumormill_contract::{Effects, Event, Neighborhood, Node, Protocol};

use crate::durations::ENDLESS_ROUND;
use crate::watch::{Cause, Memory, Watch};
pub use distribution::Distribution;
pub use faults::{Churn, Crash, Fault, Faults, Partition, Sides, Victims};
pub use graph::{Graph, Paths};
pub use group::Group;
pub use latency::Latency;
pub use network::{Bursts, Loss, Network};
pub use observer::{Fate, Moment, Observer};
pub use observers::{Duplicates, Informed, Load, Overlay, Shape};
pub use setting::{Clock, Newcomer, Refused, Setting};
pub use tally::Tally;

use driver::{Driver, Due};
pub use lockstep::Pace;
use memories::Memories;
pub use rng::{Source, below, part, seeded, some_of, source, unit};
pub use ties::Ties;
pub use {event_queue::EventQueue, slab::Slab};

/// The number of units of simulated time in one *tick*, the unit in which protocols set their
/// timers.
pub const PER_TICK: u64 = 1000;

/// A cluster of nodes in virtual time.
pub struct Simulation<X: Protocol<u32>> {
    clock: Clock,
    period: u64,
    group: Group<X>,
    /// The random source for the nodes' own choices.
    draws: Source,
    effects: Effects<u32, X>,
    driver: Driver<X>,
    faults: Faults,
    newcomer: Option<Newcomer<X>>,
    /// The random numbers for the victims and times of faults, and for the order in which crashes are reported.
    fault_draws: Source,
    /// Whether a timer has fired in lockstep while messages from before its cycle were in flight.
    has_early_timers: bool,
    memories: Option<Memories<X>>,
}

impl<X: Protocol<u32>> Simulation<X> {
    /// Starts the nodes at time 0. Faults at time 0 happen before this returns.
    ///
    /// # Errors
    /// When the setting is invalid.
    pub fn new(
        setting: Setting<X>,
        seed: u64,
        observer: &mut dyn Observer<X>,
    ) -> Result<Self, Refused> {
        let mut simulation = Self::started(setting, seed, observer)?;
        simulation.handle_until(0, observer);
        Ok(simulation)
    }

    /// Starts the nodes, but leaves the events of time 0 in the queue.
    pub(crate) fn started(
        setting: Setting<X>,
        seed: u64,
        observer: &mut dyn Observer<X>,
    ) -> Result<Self, Refused> {
        let pace =
            Pace { round: ENDLESS_ROUND, durations: None, ties: Ties::Kept, timers_wait: false };
        Self::paced(setting, pace, Watch::default(), seed, observer)
    }

    /// Like `started`, with a choice of how durations and simultaneous events are treated. The `watch` records
    /// each step in the [memory](Self::memory) of its node.
    pub fn paced(
        setting: Setting<X>,
        pace: Pace<X::Timer>,
        watch: Watch<u32, X>,
        seed: u64,
        observer: &mut dyn Observer<X>,
    ) -> Result<Self, Refused> {
        setting.check()?;
        let Setting { nodes, clock, period, network, duplicates, faults, newcomer } = setting;
        let seeds = &mut seeded(seed);
        let draws = source(seeds);
        let fault_draws = source(seeds);
        let mut driver = Driver::new(clock, pace, network, duplicates, seeds);
        for (time, fault_event) in faults.events() {
            driver.queue.enter(time, Due::FaultEvent(fault_event));
        }
        let mut group = Group::new();
        nodes.into_iter().for_each(|node| group.admit(node));
        let effects = Effects::new();
        let mut simulation = Self {
            clock,
            period,
            group,
            draws,
            effects,
            driver,
            faults,
            newcomer,
            fault_draws,
            has_early_timers: false,
            memories: Memories::new(watch),
        };
        for node in 0..simulation.group.born() {
            simulation.start(node, observer);
        }
        Ok(simulation)
    }

    /// The nodes as they are now.
    #[must_use]
    pub fn group(&self) -> &Group<X> {
        &self.group
    }

    /// What the watch remembers of a node's steps; `None` if the watch is empty.
    #[doc(hidden)]
    pub fn memory(&self, node: u32) -> Option<&Memory> {
        self.memories.as_ref()?.of(node)
    }

    /// The current time, in thousandths of a tick.
    #[must_use]
    pub fn now(&self) -> u64 {
        self.driver.now
    }

    /// Counters of all that has happened so far.
    #[must_use]
    pub fn tally(&self) -> &Tally {
        &self.driver.tally
    }

    /// The configured faults that have had no effect so far. For example, a crash may have stopped
    /// no node, or a partition may have dropped no message.
    #[must_use]
    pub fn never_struck(&self) -> Vec<Fault> {
        let loss = self.driver.may_lose().then_some(Fault::Loss);
        let asked = loss.into_iter().chain(self.faults.kinds());
        asked.filter(|&fault| self.driver.tally.struck(fault) == 0).collect()
    }

    /// Sends a request to a node now. Returns `false` if the node is not alive.
    #[must_use = "a node that has stopped handles no request"]
    pub fn request(
        &mut self,
        node: u32,
        request: X::Request,
        observer: &mut dyn Observer<X>,
    ) -> bool {
        let alive = self.group.is_alive(node);
        if alive {
            self.driver.tally.requests += 1;
            observer.on_request(&self.driver.moment(&self.group), node, &request);
            self.step(node, Event::Request(request), observer);
        }
        alive
    }

    /// Starts another node now. Nodes are numbered consecutively, so its peer number must equal
    /// [the number of nodes started so far](Group::born).
    ///
    /// # Panics
    /// When the node has any other peer number.
    pub fn admit(&mut self, node: Node<u32, X>, observer: &mut dyn Observer<X>) {
        let peer = self.group.born();
        assert_eq!(node.me(), peer, "a new node must have the next peer number");
        self.group.admit(node);
        self.driver.partitions.admit();
        observer.on_start(&self.driver.moment(&self.group), peer);
        self.start(peer, observer);
    }

    /// Crashes a node now. Returns `false` if the node was not alive.
    pub fn stop(&mut self, node: u32, observer: &mut dyn Observer<X>) -> bool {
        let Some(member) = self.group.remove(node) else { return false };
        self.driver.forget(&member.timers);
        observer.on_stop(&self.driver.moment(&self.group), node);
        true
    }

    /// Gives a node a new *view*, its list of neighbours. The node is `view.me()`. Does nothing if
    /// that node has stopped.
    pub(crate) fn set_view(&mut self, view: Neighborhood<u32>) {
        if let Some(member) = self.group.member(view.me()) {
            member.node.neighborhood = view;
        }
    }

    /// Runs for some periods. The observer is called at the end of each ([`Observer::on_period`]).
    pub fn run_periods(&mut self, periods: u64, observer: &mut dyn Observer<X>) {
        for _ in 0..periods {
            self.run_until(self.driver.now + self.period, observer);
            observer.on_period(&self.driver.moment(&self.group));
        }
    }

    /// Runs up to and including the time `end`, in thousandths of a tick. In lockstep, runs all
    /// rounds (*cycles*) that end by then.
    pub fn run_until(&mut self, end: u64, observer: &mut dyn Observer<X>) {
        match self.clock {
            Clock::Unsynchronised => {
                self.handle_until(end, observer);
                self.driver.now = self.driver.now.max(end);
            }
            Clock::Lockstep => {
                while self.driver.now + self.period <= end {
                    self.cycle(&mut || false, observer);
                }
            }
        }
    }

    /// Runs until no message is in flight, no timer is armed and no fault is pending. Returns
    /// `false` if this state is not reached by the time `limit`, in thousandths of a tick.
    pub fn run_to_rest(&mut self, limit: u64, observer: &mut dyn Observer<X>) -> bool {
        match self.clock {
            Clock::Unsynchronised => self.handle_until(limit, observer),
            Clock::Lockstep => {
                while !self.is_at_rest() && self.driver.now + self.period <= limit {
                    self.cycle(&mut || false, observer);
                }
            }
        }
        self.is_at_rest()
    }

    /// Whether no event is left.
    pub fn is_at_rest(&self) -> bool {
        let rests_in_lockstep = || self.is_quiet() && !self.group.has_armed_timers();
        self.driver.queue.is_empty() && (self.clock == Clock::Unsynchronised || rests_in_lockstep())
    }

    /// Handles the queued events up to the time `end`.
    fn handle_until(&mut self, end: u64, observer: &mut dyn Observer<X>) {
        self.handle_while(end, observer, |_| true);
    }

    /// Handles the queued events up to the time `end`, and asks `may_continue` after each of them.
    /// Returns `false` as soon as `may_continue` does.
    pub fn handle_while(
        &mut self,
        end: u64,
        observer: &mut dyn Observer<X>,
        mut may_continue: impl FnMut(&Self) -> bool,
    ) -> bool {
        while let Some((time, due)) = self.driver.next(end) {
            // In lockstep, an event that falls within a cycle is handled at the end of the cycle.
            self.driver.now = self.driver.now.max(time);
            match due {
                Due::Message { to, key } => {
                    let (message, from) = self.driver.in_flight.arrive(key);
                    self.deliver(to, from, message, observer);
                }
                Due::Timer { node, deadline } => {
                    // `expire` returns `None` if the timer was re-armed or disarmed after this
                    // entry was queued.
                    if let Some(timer) = self.driver.expire(deadline) {
                        if let Some(member) = self.group.member(node) {
                            member.timers.disarm(timer);
                        }
                        self.fire(node, timer, observer);
                    }
                }
                Due::FaultEvent(fault_event) => self.inject(time, fault_event, observer),
            }
            if !may_continue(self) {
                return false;
            }
        }
        true
    }

    fn deliver(&mut self, to: u32, from: u32, message: X::Message, observer: &mut dyn Observer<X>) {
        if self.group.is_alive(to) {
            self.driver.tally.messages += 1;
            observer.on_message(&self.driver.moment(&self.group), from, to, &message);
            self.step(to, Event::Message { from, message }, observer);
        } else {
            self.driver.tally.fell_flat += 1;
        }
    }

    fn fire(&mut self, node: u32, timer: X::Timer, observer: &mut dyn Observer<X>) {
        self.driver.tally.timers += 1;
        observer.on_timer(&self.driver.moment(&self.group), node, timer);
        self.step(node, Event::Timer(timer), observer);
    }

    fn step(&mut self, node: u32, event: Event<u32, X>, observer: &mut dyn Observer<X>) {
        let Some(member) = self.group.member(node) else { return };
        if let Some(memories) = &mut self.memories {
            let before = member.node.protocol.clone();
            member.node.handle(event.clone(), &mut self.draws, &mut self.effects);
            memories.record(Cause::Event(&event), &before, &member.node, &self.effects);
        } else {
            member.node.handle(event, &mut self.draws, &mut self.effects);
        }
        self.driver.handle(&mut self.effects, &mut self.group, node, observer);
    }

    /// The first step of a node.
    fn start(&mut self, node: u32, observer: &mut dyn Observer<X>) {
        self.driver.starting = true;
        self.step(node, Event::Start, observer);
        self.driver.starting = false;
    }
}
