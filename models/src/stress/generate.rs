//! Generates a random stress scenario from a seed. A *scenario* consists of cluster settings and
//! timed *steps*, each a fault or an application's action on one node. A *burst* is a series of
//! messages from one sender.
//!
//! Each scenario uses only some kinds of steps (swarm testing: Groce et al. 2012), since a run that
//! mixes all kinds rarely exercises any of them deeply.
//!
//! Two submodules derive scenarios from others: [`enumeration`] places faults into fixed scripts,
//! and [`shrink`] simplifies a failing scenario.

mod addresses;
mod churn;
pub(super) mod driver;
pub(super) mod enumeration;
mod fragments;
mod hosted;
mod isolation;
mod lingering;
mod map;
mod mtu;
mod outages;
mod overlay;
mod placement;
mod scheduler;
mod scripts;
mod searches;
mod services;
mod shrink;
mod slow_replicas;
mod starvation;
mod virtual_seed;

use std::ops::RangeInclusive;
use std::time::Duration;

use rumormill_core::cluster::{Config, Limits, Preset};
use rumormill_engine::simulate::{Source, below, seeded};

use super::Scenario;
use super::oracles::membership::LONE_DETECTION;
use super::scenario::{Action, Burst, Confirmation, Fault, Quorum, Step};
use super::sim::cluster::SETTLING;

/// The maximum number of bytes that one burst delivers, summed over all nodes. It keeps runs short.
const BYTES: usize = 12 << 20;
/// The maximum number of messages that one burst delivers, summed over all nodes.
const MESSAGES: usize = 6000;

/// The kinds of activity to choose from. Each adds a few steps at the given time.
const KINDS: &[fn(&mut Generator, Duration)] = &[
    |draw, at| draw.step(at, |it| Action::Send(it.burst())),
    Generator::flood,
    Generator::all_send,
    Generator::client,
    Generator::restart,
    Generator::rolling_restart,
    Generator::late_start,
    Generator::unread,
    Generator::partition,
    |draw, at| draw.step(at, |_| Action::Crash),
    |draw, at| draw.step(at, |it| Action::Pause(it.length())),
    |draw, at| draw.step(at, |it| Action::ReadSlowly(it.time(1..=20))),
    |draw, at| draw.step(at, |_| Action::RotateKey),
    Generator::forget,
    |draw, at| draw.fault(at, |it| Fault::Loss { percent: it.one_of(&[1, 5, 20, 50]) }),
    |draw, at| draw.fault(at, |it| Fault::Duplication { percent: it.one_of(&[5, 50]) }),
    |draw, at| draw.fault(at, |it| Fault::Delay(it.time(1..=3000))),
    |draw, at| draw.fault(at, |it| Fault::Bandwidth { kilobytes: it.one_of(&[10, 100, 1000]) }),
    |draw, at| draw.fault(at, |it| Fault::Block { other: it.node() }),
];

/// A scenario under construction, and the source of its random choices.
struct Generator {
    source: Source,
    scenario: Scenario,
}

impl Scenario {
    /// Generates the scenario for this random seed.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        Self::draw_settings_and_steps(seed).with_linger().with_mtus().with_random_driver()
    }

    fn draw_settings_and_steps(seed: u64) -> Self {
        let mut draw = Generator { source: seeded(seed), scenario: Self::idle(seed, 2) };
        // Of every 20 seeds, two get a special scenario: `degrade_one` tests a single degraded
        // member, and `scale` tests joins and departures without crashes.
        //
        // The other 18 seeds get a general scenario. Two of the 18 use overlay mode, in which each
        // node knows only a few neighbours (its partial view). One of the 18 adds shard placement.
        if seed % 20 == 19 {
            draw.degrade_one();
            return draw.scenario;
        }
        if seed % 20 == 15 {
            draw.scale();
            return draw.scenario;
        }
        // One seed in 50 tests short outages instead of a general scenario.
        if seed % 50 == 48 {
            draw.short_outages();
            return draw.scenario;
        }
        // Another seed in 50 tests joins through a load balancer.
        if seed % 50 == 44 {
            draw.virtual_seed();
            return draw.scenario;
        }
        // One seed in 25 tests replicas that a writer leaves behind.
        if seed % 25 == 12 {
            draw.slow_replicas();
            return draw.scenario;
        }
        // Another seed in 25 tests a cluster whose members a scheduler replaces or removes.
        if seed % 25 == 17 {
            draw.churn();
            return draw.scenario;
        }
        // Another seed in 50 tests a cluster that must regain its majority by itself.
        if seed % 50 == 16 {
            draw.scheduler();
            return draw.scenario;
        }
        // Another seed in 50 tests a minority that is paused again and again.
        if seed % 50 == 46 {
            draw.starve_minority();
            return draw.scenario;
        }
        // Another seed in 50 tests a minority that could mistake itself for the cluster.
        if seed % 50 == 26 {
            draw.fragments(seed / 50);
            return draw.scenario;
        }
        draw.scenario.checks_availability = [4, 7].contains(&(seed % 10));
        let is_overlay = seed % 10 == 3;
        let most_nodes = draw.most_nodes(is_overlay);
        draw.settings(most_nodes);
        let kinds: Vec<_> = (0..draw.number(1..=6)).map(|_| draw.one_of(KINDS)).collect();
        let span = draw.one_of(&[5_000, 20_000, 60_000]);
        for _ in 0..draw.number(1..=8) {
            let (kind, at) = (draw.one_of(&kinds), draw.uniform_time(span));
            kind(&mut draw, at);
        }
        // Every general scenario has some confirmed messages, whose senders wait for
        // acknowledgements.
        for _ in 0..draw.number(1..=8) {
            let at = draw.uniform_time(span + 15_000);
            draw.step(at, |it| Action::Send(it.confirmed_message()));
        }
        let uses_map = draw.one_in(2);
        if uses_map {
            draw.use_map(span + 15_000);
        }
        if draw.one_in(2) && !is_overlay {
            draw.use_services(span + 15_000);
        }
        draw.scenario.has_port_mapping = draw.one_in(8);
        if draw.one_in(if is_overlay { 2 } else { 8 }) {
            draw.use_searches(span + 15_000);
        }
        if is_overlay {
            draw.use_overlay(span + 15_000);
        }
        draw.scenario.config.skip_history = draw.one_in(8);
        if !is_overlay && draw.one_in(if draw.scenario.nodes > 8 { 3 } else { 16 }) {
            draw.mass_crash();
        }
        if !is_overlay && draw.one_in(2) {
            draw.scenario.zones = draw.number(1..=4);
            draw.scenario.config.map_fanout = draw.one_of(&[1, 2, 3]);
        }
        if !is_overlay && (3..=8).contains(&draw.scenario.nodes) && draw.one_in(6) {
            draw.permute_addresses();
        }
        if seed % 20 == 5 {
            draw.use_placement();
        }
        draw.scenario.config.skip_lagging = !is_overlay && draw.one_in(4);
        if draw.scenario.lingers() {
            draw.announce(uses_map);
        }
        if uses_map && !draw.scenario.lingers() && draw.one_in(3) {
            draw.short_jobs();
            if draw.scenario.disk.is_none() {
                draw.cut_off_job();
            }
        }
        draw.scenario.steps.sort_by_key(|step| step.at);
        draw.scenario
    }
}

impl Generator {
    fn most_nodes(&mut self, is_overlay: bool) -> usize {
        match self.number(1..=200) {
            // Allow enough nodes that a partial view usually cannot hold all of them.
            _ if is_overlay => 14,
            1 => 100,
            2..=12 => 30,
            _ => 8,
        }
    }

    fn settings(&mut self, most_nodes: usize) {
        let nodes = self.number(2..=most_nodes);
        let mut config = Config::from(self.one_of(&[
            Preset::Local,
            Preset::Local,
            Preset::OneHost,
            Preset::Wide,
        ]));
        config.expected_size = self.one_in(4).then_some(nodes as u32);
        if self.one_in(4) {
            config.max_datagram = self.one_of(&[400, 1400, 9000]);
        }
        if self.one_in(2) {
            config.gossip_interval = Duration::from_millis(self.one_of(&[100, 200]));
            config.stall_timeout = config.gossip_interval * self.one_of(&[5, 10, 10, 10, 127, 255]);
        }
        if self.one_in(2) {
            let segment = config.max_datagram;
            config.limits = Limits {
                message: 4 * segment,
                store: (6 * nodes + self.number(30..=60)) * segment,
                origins: (2 * nodes + self.number(0..=4)) as u16,
                forget_after: self.one_of(&[100, 300]),
                credit: self.one_of(&[2, 8, 64]),
                confirmations: self.one_of(&[2, 16]),
                backlog: self.one_of(&[1, 8]) * segment,
                ..Limits::default()
            };
        }
        self.scenario.config = config;
        self.scenario.nodes = nodes;
        self.scenario.seeds = self.one_of(&[1, 1, 2, 3]).min(nodes);
        self.scenario.is_chained = self.one_in(3);
        self.scenario.is_encrypted = self.one_in(2);
        self.scenario.has_drift = self.one_in(4);
        self.scenario.latency = Duration::from_micros(self.one_of(&[100, 1000, 1000, 20_000]));
    }

    fn flood(&mut self, at: Duration) {
        self.step(at, |it| {
            let Limits { store, message, .. } = it.scenario.config.limits;
            let bytes = it.one_of(&[1, 100, 1000, message]).min(message);
            Action::Send(
                it.bounded(
                    Burst { count: (3 * store / bytes) as u32, bytes, confirmation: None },
                    1,
                ),
            )
        });
    }

    fn all_send(&mut self, at: Duration) {
        let (burst, nodes) = (self.burst(), self.scenario.nodes);
        let burst = self.bounded(burst, nodes);
        (0..nodes).for_each(|node| self.push(at, node, Action::Send(burst)));
    }

    fn client(&mut self, at: Duration) {
        self.step(at, |it| Action::Client {
            is_behind_nat: it.one_in(2),
            burst: it.confirmed_message(),
        });
    }

    /// Starts a node, and usually schedules a message right afterwards. That is a hard case,
    /// because the member lists are still incomplete.
    fn start(&mut self, at: Duration, node: usize) {
        let moves = self.one_in(3);
        self.push(at, node, Action::Start { moves });
        let (burst, soon) = (self.confirmed_message(), at + self.time(1..=3000));
        match self.number(0..=3) {
            0 => self.push(soon, node, Action::Send(burst)),
            1 => self.push(soon, node, Action::Client { is_behind_nat: false, burst }),
            2 => self.step(at, |_| Action::SendWhenReady { other: node, burst }),
            _ => {}
        }
    }

    fn restart(&mut self, at: Duration) {
        let (node, end) = (self.node(), self.one_of(&[Action::Crash, Action::Leave]));
        self.push(at, node, end);
        let at = at + self.length();
        self.start(at, node);
    }

    fn rolling_restart(&mut self, mut at: Duration) {
        let (pause, end) = (self.time(500..=5000), self.one_of(&[Action::Crash, Action::Leave]));
        for turn in 0..self.number(2..=30) {
            let node = turn % self.scenario.nodes;
            self.push(at, node, Action::Send(Burst { count: 1, bytes: 10, confirmation: None }));
            self.push(at + pause / 4, node, end.clone());
            self.push(at + pause / 2, node, Action::Start { moves: false });
            at += pause;
        }
    }

    /// Crashes at least half of the nodes. This happens after all other steps, when most network
    /// faults have ended. One survivor gets time to detect the crashes, and then sends a message.
    fn mass_crash(&mut self) {
        let (interval, nodes) = (self.scenario.config.probe_interval(), self.scenario.nodes);
        let last = self.scenario.steps.iter().map(|step| step.at).max().unwrap_or_default();
        let (at, first) = (last + interval * SETTLING, self.node());
        for other in self.log_uniform(1..=nodes / 2)..nodes {
            self.push(at, (first + other) % nodes, Action::Crash);
        }
        let confirmed_message = self.confirmed_message();
        self.push(at + interval * LONE_DETECTION, first, Action::Send(confirmed_message));
    }

    fn late_start(&mut self, at: Duration) {
        for _ in 0..self.number(1..=3) {
            let node = self.node();
            if !self.scenario.late.contains(&node) {
                self.scenario.late.push(node);
            }
            self.start(at, node);
        }
    }

    fn unread(&mut self, at: Duration) {
        let length = 3 * self.length();
        for _ in 0..self.number(1..=4) {
            let at = at + self.time(1..=2000);
            self.step(at, |_| Action::StopReading(length));
        }
        // Begin the flood after 200 ms, by when most of these nodes have stopped reading.
        self.flood(at + Duration::from_millis(200));
    }

    /// Crashes a member or cuts it off. An operator then removes it from the member list with
    /// `forget`.
    fn forget(&mut self, at: Duration) {
        let (other, length) = (self.node(), self.time(20_000..=60_000));
        let cut =
            Action::Network(Fault::Partition { others: Vec::new(), is_one_way: false }, length);
        let end = self.one_of(&[Action::Crash, cut]);
        self.push(at, other, end);
        self.step(at + length / 2, |_| Action::Forget { other });
    }

    fn partition(&mut self, at: Duration) {
        self.fault(at, |it| {
            let others = (0..it.scenario.nodes).filter(|_| it.one_in(3)).collect();
            Fault::Partition { others, is_one_way: it.one_in(4) }
        });
    }

    fn fault(&mut self, at: Duration, fault: fn(&mut Self) -> Fault) {
        self.step(at, |it| Action::Network(fault(it), it.length()));
    }

    fn step(&mut self, at: Duration, action: impl FnOnce(&mut Self) -> Action) {
        let (node, action) = (self.node(), action(self));
        self.push(at, node, action);
    }

    fn push(&mut self, at: Duration, node: usize, action: Action) {
        self.scenario.steps.push(Step { at, node, action });
    }

    fn burst(&mut self) -> Burst {
        let confirmation = self.confirmed_message().confirmation.filter(|_| self.one_in(2));
        let bytes = self.log_uniform(1..=self.scenario.config.limits.message);
        let count = self.log_uniform(1..=200) as u32;
        self.bounded(Burst { count, bytes, confirmation }, 1)
    }

    /// One short message, whose sender waits for acknowledgements from a randomly chosen quorum.
    fn confirmed_message(&mut self) -> Burst {
        let percent = self.one_of(&[100, 100, 100, 51]);
        let number = Quorum::AtLeast(self.number(1..=self.scenario.nodes) as u32);
        let (all, live) = (Quorum::All { percent }, Quorum::Live { percent });
        let by = self.one_of(&[all, all, live, live, number]);
        let confirmation = Some(Confirmation { by, processed: self.one_in(4) });
        Burst { count: 1, bytes: self.log_uniform(1..=1000), confirmation }
    }

    fn bounded(&self, burst: Burst, senders: usize) -> Burst {
        let copies = senders * self.scenario.nodes;
        let bytes = burst.bytes.min(BYTES / copies);
        let most = (BYTES / copies / bytes).min(MESSAGES / copies).max(1);
        Burst { count: burst.count.min(most as u32), bytes, ..burst }
    }

    /// The duration of a fault: from less than a round trip to more than failure detection needs.
    fn length(&mut self) -> Duration {
        if self.one_in(2) { self.time(10..=10_000) } else { self.time(10_000..=40_000) }
    }

    fn time(&mut self, milliseconds: RangeInclusive<usize>) -> Duration {
        Duration::from_millis(self.log_uniform(milliseconds) as u64)
    }

    /// Picks up to four kinds of activity from `all`, and adds their steps at random times within
    /// the first `span` milliseconds.
    fn add_some_of(&mut self, all: &[fn(&mut Self, Duration)], span: usize) {
        let kinds: Vec<_> = (0..self.number(1..=4)).map(|_| self.one_of(all)).collect();
        for _ in 0..self.number(1..=6) {
            let (kind, at) = (self.one_of(&kinds), self.uniform_time(span));
            kind(self, at);
        }
    }

    fn time_near_a_step(&mut self) -> Duration {
        let step = self.number(0..=self.scenario.steps.len() - 1);
        let near = self.scenario.steps[step].at + self.time(1..=10_000);
        near.saturating_sub(self.time(1..=10_000))
    }

    fn uniform_time(&mut self, milliseconds: usize) -> Duration {
        Duration::from_millis(self.number(0..=milliseconds) as u64)
    }

    /// Returns a random number in the range, with each order of magnitude about equally likely.
    fn log_uniform(&mut self, range: RangeInclusive<usize>) -> usize {
        let (least, most) = range.into_inner();
        let bits = self.number(least.ilog2() as usize..=most.ilog2() as usize);
        self.number(least.max(1 << bits)..=most.min((2 << bits) - 1))
    }

    fn node(&mut self) -> usize {
        self.number(0..=self.scenario.nodes - 1)
    }

    fn one_of<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.number(0..=choices.len() - 1)].clone()
    }

    /// True with probability 1 / `times`.
    fn one_in(&mut self, times: usize) -> bool {
        self.number(1..=times) == 1
    }

    fn number(&mut self, range: RangeInclusive<usize>) -> usize {
        range.start() + below(&mut self.source, (range.end() - range.start() + 1) as u64) as usize
    }
}
