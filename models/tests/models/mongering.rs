//! Rumor mongering among a thousand machines against the tables of Demers et al. 1987: all nodes act
//! at once, as the tables suppose.
//!
//! Values are compared to all their published digits. The mean delays of tables 1 and 2 are left
//! out, since no reading of the paper reproduces them. This test has its own simulation loop, and
//! so cross-checks the simulator, whose validation covers all rows.

use std::num::NonZeroU16;

use rumormill_contract::rand::SeedableRng;
use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::rumor::Notice;
use rumormill_contract::util::seen::Memory;
use rumormill_contract::{Effect, Effects, Event, FromRng, Neighborhood, Node, Ticks};
use rumormill_protocols::protocols::periodic_gossip::{
    Interest, Message, Mode, Mongering, Period, PeriodicGossip, Removal, Request, Response,
    Settings,
};

const SIZE: u32 = 1000;

type Gossip = PeriodicGossip<u32>;

/// A variant and what was published of it: the residue, the traffic and the delay of the last, each
/// with half a unit of the last digit that is printed.
struct Row {
    mode: Mode,
    response: Response,
    removal: Removal,
    k: u16,
    residue: (f64, f64),
    traffic: (f64, f64),
    last: (f64, f64),
}

/// What became of one rumor.
struct Spread {
    /// The share of the nodes that never learned.
    residue: f64,
    /// How often the rumor was sent, per node.
    traffic: f64,
    /// The last cycle in which a node learned the rumor.
    last: f64,
}

/// A group in which one rumor after the other is spread.
struct Lockstep {
    nodes: Vec<Node<u32, Gossip>>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<u32, Gossip>,
    /// The receiver, the message, the sender.
    wave: Vec<(u32, Message<u32>, u32)>,
    delivered: u32,
    sent: usize,
}

impl Lockstep {
    fn new(mode: Mode, mongering: Mongering, seed: u64) -> Self {
        let settings = Settings {
            mode,
            fanout: 1,
            period: Ticks(1),
            hot: Interest::Mongering(mongering),
            buffer: 1,
            max_message: 1000,
            memory: Memory { origins: 1, forget_after: None },
        };
        let node = |me| Node::new(Neighborhood::of(me, 0..SIZE), Gossip::new(settings.clone()));
        Self {
            nodes: (0..SIZE).map(node).collect(),
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(seed)),
            effects: Effects::new(),
            wave: Vec::new(),
            delivered: 0,
            sent: 0,
        }
    }

    fn spread(&mut self) -> Spread {
        (self.delivered, self.sent) = (0, 0);
        self.handle(0, Event::Request(Request::Publish("a".into())));
        let (mut cycle, mut last) = (0, 0);
        while self.nodes.iter().any(|node| node.protocol.hot().next().is_some()) {
            cycle += 1;
            let before = self.delivered;
            self.cycle();
            if self.delivered > before {
                last = cycle;
            }
        }
        let size = f64::from(SIZE);
        Spread {
            residue: 1.0 - f64::from(self.delivered) / size,
            traffic: self.sent as f64 / size,
            last: f64::from(last),
        }
    }

    /// All timers, then wave after wave of messages, each in ascending order.
    fn cycle(&mut self) {
        for node in 0..SIZE {
            self.handle(node, Event::Timer(Period));
        }
        while !self.wave.is_empty() {
            let mut wave = std::mem::take(&mut self.wave);
            wave.sort();
            for (to, message, from) in wave {
                self.handle(to, Event::Message { from, message });
            }
        }
    }

    fn handle(&mut self, node: u32, event: Event<u32, Gossip>) {
        self.nodes[node as usize].handle(event, &mut self.random, &mut self.effects);
        for effect in self.effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    if let Message::Push { rumors } = &message {
                        self.sent += to.len() * rumors.len();
                    }
                    self.wave.extend(to.iter().map(|&peer| (peer, message.clone(), node)));
                }
                Effect::Notify(Notice::Delivered(_)) => self.delivered += 1,
                Effect::Notify(notice) => panic!("nothing else happens: {notice:?}"),
                Effect::Arm { .. } | Effect::Disarm { .. } => {}
            }
        }
    }
}

/// The mean and its standard error.
fn mean(values: impl Iterator<Item = f64> + Clone) -> (f64, f64) {
    let count = values.clone().count() as f64;
    let mean = values.clone().sum::<f64>() / count;
    let squares = values.map(|value| (value - mean) * (value - mean)).sum::<f64>();
    (mean, (squares / (count - 1.0) / count).sqrt())
}

/// Spreads `runs` rumors. Returns the figures that differ from the published ones by more than
/// their rounding plus 4.5 standard errors.
fn deviations(row: &Row, runs: usize, seed: u64) -> Vec<&'static str> {
    let &Row { mode, response, removal, k, .. } = row;
    let k = NonZeroU16::new(k).expect("at least 1");
    let mut group = Lockstep::new(mode, Mongering { k, response, removal }, seed);
    let spreads: Vec<_> = (0..runs).map(|_| group.spread()).collect();
    println!("{mode:?}, {response:?}, {removal:?}, k = {k}, {runs} runs:");
    let figures = [
        ("residue", mean(spreads.iter().map(|spread| spread.residue)), row.residue),
        ("traffic", mean(spreads.iter().map(|spread| spread.traffic)), row.traffic),
        ("last", mean(spreads.iter().map(|spread| spread.last)), row.last),
    ];
    let deviates = |(what, (mean, error), (published, rounding)): (_, (f64, f64), (f64, f64))| {
        println!("  {what}: {mean:.6} ± {error:.6}, published {published} ± {rounding}");
        ((mean - published).abs() > 4.5 * error + rounding).then_some(what)
    };
    figures.into_iter().filter_map(deviates).collect()
}

const fn row(
    (mode, response, removal): (Mode, Response, Removal),
    k: u16,
    residue: (f64, f64),
    traffic: (f64, f64),
    last: (f64, f64),
) -> Row {
    Row { mode, response, removal, k, residue, traffic, last }
}

const TABLE_1: (Mode, Response, Removal) = (Mode::Push, Response::Feedback, Removal::Counter);
const TABLE_2: (Mode, Response, Removal) = (Mode::Push, Response::Blind, Removal::Coin);
const TABLE_3: (Mode, Response, Removal) = (Mode::Pull, Response::Feedback, Removal::Counter);

/// One row of each table. `rumormill simulate --validate` checks all rows.
const PUBLISHED: [Row; 3] = [
    row(TABLE_1, 2, (0.037, 0.0005), (3.3, 0.05), (16.9, 0.05)),
    row(TABLE_2, 2, (0.20, 0.005), (1.6, 0.05), (33.0, 0.5)),
    row(TABLE_3, 1, (3.1e-2, 0.05e-2), (2.7, 0.05), (17.6, 0.05)),
];

/// A false alarm has probability below 2e-4, and the seed is fixed.
#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn a_row_of_each_table_comes_out_as_published() {
    for row in &PUBLISHED {
        assert_eq!(deviations(row, 100, 1), [""; 0]);
    }
}

/// The paper's text stops a push after k useless contacts in total, which does not reproduce its
/// Table 1.
#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn a_counter_that_is_never_reset_is_not_that_of_the_first_table() {
    let row = Row { removal: Removal::CounterWithoutReset, ..PUBLISHED[0] };
    assert_eq!(deviations(&row, 100, 1), ["residue", "traffic"]);
}
