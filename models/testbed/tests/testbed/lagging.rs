//! A bad subscriber does not hold up the healthy ones. All times are simulated, and `--nocapture` prints the figures.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::network::{Bottleneck, Impairment};
use rumormill_core::cluster::topics::{Delivery, Overflow, SubscriptionId};
use rumormill_core::cluster::{Config, Endpoint};
use rumormill_testbed::Testbed;
use rumormill_testbed::load::zoned;
use rumormill_testbed::workloads::LOCAL;

const STEP: Duration = millis(10);

/// Among twelve nodes in three zones, this node forwards to the rest of its zone.
const RELAY: usize = 1;
/// Among twelve nodes in three zones, this node forwards to no other.
const LEAF: usize = 11;

const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

fn link(rate: f64) -> Bottleneck {
    Bottleneck::new(rate, millis(50))
}

fn slow(rate: f64) -> Impairment {
    Impairment::default().downlink(link(rate))
}

fn lossy(loss: f64) -> Impairment {
    Impairment::default().loss(loss)
}

fn announced(_: usize) -> Config {
    Config::default()
}

/// The name leaves no space for the release tag.
fn unannounced(node: usize) -> Config {
    let mut config = Config::default();
    config.name = node.to_string().repeat(170);
    config
}

/// Node 0 publishes numbered messages, and all others read them.
struct Feed {
    testbed: Testbed,
    length: usize,
    overflow: Overflow,
    /// When each message was due.
    due: Vec<Duration>,
    /// The numbers of the due messages that the publisher has not accepted yet.
    waiting: VecDeque<usize>,
    readers: Vec<Reader>,
}

struct Reader {
    node: usize,
    id: SubscriptionId,
    /// The maximum number of deliveries that the reader takes in a step.
    pace: usize,
    next: usize,
    missed: usize,
    delay: Duration,
}

impl Reader {
    fn read(&mut self, node: &mut Endpoint, now: Duration, due: &[Duration]) {
        for delivery in (0..self.pace).map_while(|_| node.poll_subscription(now, self.id)) {
            if let Delivery::Missed { count, .. } = delivery {
                self.next += count as usize;
                self.missed += count as usize;
            } else if let Delivery::Message { payload, .. } = delivery {
                assert!(payload.starts_with(&self.next.to_le_bytes()), "it is out of order");
                (self.delay, self.next) = (self.delay.max(now - due[self.next]), self.next + 1);
            }
        }
    }
}

impl Feed {
    fn new(size: usize, config: impl Fn(usize) -> Config) -> Self {
        let mut testbed = Testbed::of((0..size).map(config), LOCAL, 1);
        let readers = Vec::from_iter((1..size).map(|node| {
            let id = testbed.call(node, |it, now| it.subscribe(now, "a")).expect("it is valid");
            Reader { node, id, pace: usize::MAX, next: 0, missed: 0, delay: Duration::ZERO }
        }));
        testbed.run_for(millis(1000));
        testbed.network.conditions.uplink = Some(link(100e6));
        let (overflow, due, waiting) = Default::default();
        Self { testbed, length: 1000, overflow, due, waiting, readers }
    }

    fn with_allowance(size: usize, bytes: u64) -> Self {
        let mut config = Config::default();
        config.lag_allowance = bytes;
        Self::new(size, |_| config.clone())
    }

    /// The only subscriber sends 500 kB to the publisher at 256 kbit/s, in messages of `length`.
    fn with_upload(length: usize, config: fn(usize) -> Config) -> Self {
        let mut feed = Self::new(2, config);
        let upload = |testbed: &mut Testbed, length| {
            testbed.call(1, |node, now| node.publish(now, "upload", vec![0; length])).is_ok()
        };
        feed.testbed.call(0, |node, now| node.subscribe(now, "upload")).expect("it is valid");
        // A node's first publication waits for the members' subscriptions.
        upload(&mut feed.testbed, 1);
        feed.stream(10, 1000);
        feed.testbed.impair(0, slow(256e3));
        assert!((0..500_000 / length).all(|_| upload(&mut feed.testbed, length)));
        feed
    }

    fn step(&mut self, messages: usize) {
        self.waiting.extend(self.due.len()..self.due.len() + messages);
        self.due.extend(vec![self.testbed.now(); messages]);
        self.testbed.call(0, |node, now| {
            let mut publish = |number: &mut usize| {
                let payload = number.to_le_bytes().repeat(self.length / size_of::<usize>());
                node.publish_with(now, "a", payload, self.overflow).is_ok()
            };
            while self.waiting.pop_front_if(&mut publish).is_some() {}
        });
        self.testbed.run_for(STEP);
        for reader in &mut self.readers {
            self.testbed.call(reader.node, |node, now| reader.read(node, now, &self.due));
        }
    }

    fn stream(&mut self, per_second: usize, milliseconds: usize) {
        let until = |step| step * per_second / 100;
        (0..milliseconds / 10).for_each(|step| self.step(until(step + 1) - until(step)));
    }

    /// Offers the messages at once, and waits until the publisher has accepted them all.
    fn burst(&mut self, messages: usize) -> Duration {
        self.step(messages);
        self.until(|it| it.waiting.is_empty())
    }

    fn until(&mut self, condition: impl Fn(&Self) -> bool) -> Duration {
        let begun = self.testbed.now();
        while !condition(self) {
            assert!(self.testbed.now() < begun + millis(200_000), "it is stuck");
            self.step(0);
        }
        self.testbed.now() - begun
    }

    /// The longest delay at these nodes, once they have all messages.
    fn delay(&mut self, at: impl Fn(usize) -> bool) -> Duration {
        self.until(|feed| feed.readers.iter().all(|it| !at(it.node) || it.next == feed.due.len()));
        let readers = || self.readers.iter().filter(|it| at(it.node));
        assert!(readers().all(|it| it.missed == 0));
        let delay = readers().map(|it| it.delay).max().expect("there is such a node");
        println!("{}: {delay:?}", std::thread::current().name().unwrap_or_default());
        delay
    }

    fn copies(&self) -> f64 {
        self.testbed.network.traffic.sent_by(0) as f64 / (self.due.len() * self.length) as f64
    }

    /// The numbers of subscribers that the publisher names as lagging, and as skipped.
    fn named(&self) -> (usize, usize) {
        let metrics = self.testbed.endpoint(0).metrics();
        (metrics.lagging_subscribers.len(), metrics.skipped_subscribers.len())
    }

    fn cut_off(&mut self, node: usize, per_second: usize, milliseconds: usize) {
        self.testbed.impair(node, lossy(1.0));
        self.stream(per_second, milliseconds);
        self.testbed.impair(node, Impairment::default());
    }
}

#[test]
fn a_crash_delays_only_those_below_a_relay() {
    for crashed in [LEAF, RELAY] {
        let mut feed = Feed::new(12, zoned);
        feed.stream(500, 1000);
        feed.testbed.crash(crashed);
        feed.stream(500, 7000);
        let is_below = |node| crashed == RELAY && node % 3 == RELAY;
        assert!(feed.delay(|it| it != crashed && !is_below(it)) <= millis(100));
        assert!(feed.delay(|it| it != crashed) <= millis(2500));
    }
}

#[test]
fn a_slow_subscriber_delays_no_other_and_misses_nothing() {
    for impairment in [Impairment::default().delay(millis(1500)), slow(128e3)] {
        let mut feed = Feed::new(12, zoned);
        feed.stream(100, 1000);
        feed.testbed.impair(LEAF, impairment);
        feed.stream(100, 15_000);
        assert_eq!(feed.named(), (1, 0));
        assert!(feed.delay(|it| it != LEAF) <= millis(100));
        feed.testbed.impair(LEAF, Impairment::default());
        assert!(feed.delay(|it| it == LEAF) > millis(5000));
    }
}

/// The subscriber's upload takes 16 s, which is three times the stall timeout.
#[test]
fn a_subscriber_that_fills_its_uplink_misses_nothing() {
    let feeds = |length| [announced, unannounced].map(|it| Feed::with_upload(length, it));
    for mut feed in [10_000, 500_000].into_iter().flat_map(feeds) {
        feed.stream(10, 12_000);
        assert_eq!(feed.named().1, 0);
        feed.stream(10, 8000);
        assert!(feed.delay(|_| true) <= millis(500));
    }
}

#[test]
fn a_lossy_zone_delays_no_other() {
    let mut feed = Feed::new(12, zoned);
    feed.testbed.network.conditions.delay = millis(2);
    (2..12).step_by(3).for_each(|node| feed.testbed.impair(node, lossy(0.3)));
    feed.stream(100, 20_000);
    assert!(feed.delay(|it| it % 3 != 2) <= millis(100));
    assert!(feed.readers[1].delay > millis(1000));
}

#[test]
fn a_slow_relay_is_bypassed() {
    let mut feed = Feed::new(12, zoned);
    feed.testbed.impair(RELAY, slow(256e3));
    feed.burst(400);
    assert!(feed.delay(|it| it != RELAY) <= millis(2500));
    feed.stream(100, 10_000);
    assert!(feed.delay(|it| it != RELAY) <= millis(2500));
}

#[test]
fn a_publisher_that_was_cut_off_keeps_its_tree() {
    let mut feed = Feed::new(18, zoned);
    feed.testbed.network.conditions.uplink = Some(link(10e6));
    feed.stream(250, 2000);
    feed.cut_off(0, 250, 1000);
    feed.stream(250, 8000);
    assert!(feed.delay(|_| true) <= millis(5000) && feed.copies() < 4.5, "{}", feed.copies());
}

#[test]
fn a_flood_keeps_its_tree() {
    for (length, overflow) in
        [(1000, Overflow::Wait), (1000, Overflow::Drop), (1_000_000, Overflow::Wait)]
    {
        let mut feed = Feed { length, overflow, ..Feed::new(18, zoned) };
        feed.burst(4_000_000 / length);
        feed.delay(|_| true);
        // Without backpressure, the fastest subscribers leave the others behind. Direct copies would be 17.
        let most = if overflow == Overflow::Wait { 4.5 } else { 8.5 };
        assert!(feed.copies() < most, "{length}, {overflow:?}: {}", feed.copies());
    }
}

#[test]
fn a_short_outage_costs_no_message() {
    for (node, phase) in [0, 3].into_iter().flat_map(|it| (0..10).map(move |phase| (it, phase))) {
        let mut feed = Feed::new(4, |_| Config::default());
        feed.stream(20, 1000 + 100 * phase);
        feed.cut_off(node, 20, 3500);
        feed.stream(20, 2000);
        feed.delay(|_| true);
    }
}

#[test]
fn a_publisher_that_leaves_serves_those_below_a_bad_relay() {
    for (impairment, length, count) in
        [(lossy(1.0), 20_000, 1), (lossy(1.0), 600_000, 1), (slow(256e3), 1000, 400)]
    {
        let mut feed = Feed { length, ..Feed::new(12, zoned) };
        feed.testbed.impair(RELAY, impairment);
        feed.burst(count);
        feed.testbed.call(0, |it, now| it.leave_within(now, millis(1000)));
        assert!(feed.until(|it| !it.testbed.is_running(0)) <= millis(1100));
        feed.delay(|it| it != RELAY);
        assert!(feed.testbed.endpoint(0).unflushed().is_some());
    }
}

#[test]
fn a_publisher_that_leaves_waits_while_a_subscriber_catches_up() {
    let leaving = || {
        let mut feed = Feed::new(3, |_| Config::default());
        feed.testbed.impair(2, slow(1e6));
        assert!(feed.burst(6000) < millis(2000));
        feed.testbed.call(0, |it, now| it.leave(now, millis(2000)));
        feed.stream(0, 5000);
        feed
    };
    let has_left = |it: &Feed| !it.testbed.is_running(0);
    let mut feed = leaving();
    feed.until(has_left);
    assert!(
        feed.delay(|_| true) > millis(48_000) && feed.testbed.endpoint(0).unflushed().is_none()
    );

    let mut feed = leaving();
    feed.testbed.call(0, |it, now| it.leave_within(now, millis(1000)));
    assert!(feed.until(has_left) < millis(1500) && feed.testbed.endpoint(0).unflushed().is_some());

    let mut feed = leaving();
    feed.testbed.crash(2);
    assert!(feed.until(has_left) < millis(8000));
}

#[test]
fn beyond_the_allowance_a_publisher_waits_or_drops() {
    for overflow in [Overflow::Wait, Overflow::Drop] {
        let mut feed = Feed { overflow, ..Feed::with_allowance(3, 500_000) };
        feed.testbed.impair(2, slow(1e6));
        feed.stream(500, 8000);
        let (waits, delay) = (overflow == Overflow::Wait, feed.delay(|it| it == 1));
        feed.until(|it| it.readers[1].next == 4000);
        assert_eq!((delay > millis(100), feed.readers[1].missed == 0), (waits, waits));
    }
}

/// The subscriber's queue holds 31 kB, so it would miss messages if a window or a backlog overran
/// it.
#[test]
fn a_subscriber_with_a_memory_limit_misses_nothing_of_a_burst() {
    for (size, pace) in [(2, usize::MAX), (3, usize::MAX), (3, 5)] {
        let mut feed = Feed::new(size, |node| {
            let mut config = Config::default();
            config.memory_limit = (node == 1).then_some(1_000_000);
            config
        });
        (feed.length, feed.readers[0].pace) = (100, pace);
        feed.burst(5000);
        feed.testbed.call(0, |it, now| it.leave(now, millis(1000)));
        feed.delay(|_| true);
    }
}
