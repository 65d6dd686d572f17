//! A publish/subscribe benchmark that measures the traffic and the latency of a stream of messages.
//!
//! The stream's rate, message length and topics are parameters. The simulated cluster has three
//! zones, and each node has an uplink of 100 Mbit/s.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::topics::{Delivery, SubscriptionId};
use rumormill_core::cluster::{Config, Endpoint};

use crate::load::{Load, UPLINK};
use crate::testbed::Testbed;
use crate::workloads::LOCAL;

/// How many times per millisecond each publisher may publish. Subscribers read once a millisecond.
const STEPS: u32 = 5;

/// What the nodes subscribe to.
///
/// Message number `n` has the topic `orders.G.T`. The topic number `T` is `n % Stream::topics`. The
/// group `G` is 0 for even topic numbers, and 1 for odd ones.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Patterns {
    /// One wildcard for all topics.
    Same,
    /// One subscription for each topic, without wildcards.
    Names,
    /// Even nodes subscribe to the even topics, and odd nodes to the odd topics.
    Halves,
    /// As `Halves`, but node 1 subscribes to all topics.
    Overlapping,
    /// All nodes subscribe to the even topics. Each odd topic has one subscriber, which uses a
    /// separate subscription.
    Direct,
    /// As `Direct`, but node 1 has a single subscription to all topics.
    Monitored,
}

/// The parameters of one measured stream: a cell of the benchmark's grid.
#[derive(Clone, Copy, Debug)]
pub struct Stream {
    /// The size of the cluster.
    pub nodes: usize,
    /// The number of publishers, starting at node 0. All nodes but node 0 subscribe.
    pub publishers: usize,
    /// The number of messages of each publisher.
    pub count: usize,
    /// Messages per second of each publisher; `None` for full speed.
    pub rate: Option<u32>,
    /// The length of a message; at least 8.
    pub length: usize,
    /// The number of topics that the messages cycle through; `None` for a new topic each time.
    pub topics: Option<usize>,
    /// The subscriptions.
    pub patterns: Patterns,
}

/// What a stream has cost.
#[derive(Clone, Copy, Debug)]
pub struct Figures {
    /// The traffic, as a multiple of the total payload size. Topic names count as overhead.
    pub load: Load,
    /// The 99th percentile of the latency, from when a message is due until it is read. At full
    /// speed, a message is due when its node accepts it.
    pub p99: Duration,
}

impl Stream {
    /// One publisher sends a message of 100 bytes every millisecond, for two seconds.
    pub const STEADY: Self = Self {
        nodes: 60,
        publishers: 1,
        count: 2000,
        rate: Some(1000),
        length: 100,
        topics: Some(1),
        patterns: Patterns::Same,
    };

    /// Runs the stream on a new cluster.
    ///
    /// # Panics
    /// If a subscriber misses a message, gets one on the wrong topic or out of order, or does not have all after ten minutes.
    pub fn run(&self, config: impl Fn(usize) -> Config) -> Figures {
        let mut testbed = self.cluster(config);
        let (start, mut due) = (testbed.now(), vec![Vec::new(); self.publishers]);
        let (mut owed, mut delays, mut latest) = (0, Vec::new(), BTreeMap::new());
        while due.iter().any(|it| it.len() < self.count) || delays.len() < owed {
            assert!(testbed.now() < start + Duration::from_secs(600), "messages are stuck");
            for _ in 0..STEPS {
                for (node, due) in due.iter_mut().enumerate() {
                    owed += testbed.call(node, |it, now| self.publish(it, node, (start, now), due));
                }
                testbed.run_for(LOCAL / STEPS);
            }
            for node in 1..self.nodes {
                testbed.call(node, |it, now| {
                    while let Some(id) = it.poll_readable() {
                        while let Some((publisher, number)) = self.read(it, now, id) {
                            let previous = latest.insert((node, id, publisher), number);
                            assert!(previous < Some(number), "{number} follows {previous:?}");
                            delays.push(now - due[publisher][number]);
                        }
                    }
                });
            }
        }
        delays.sort_unstable();
        let load = Load::measure(&mut testbed, start, self.publishers * self.count * self.length);
        Figures { load, p99: delays[delays.len() * 99 / 100] }
    }

    fn cluster(&self, config: impl Fn(usize) -> Config) -> Testbed {
        let mut testbed = Testbed::of((0..self.nodes).map(config), LOCAL, 1);
        for node in 1..self.nodes {
            testbed.call(node, |it, now| {
                for pattern in self.patterns_of(node) {
                    it.subscribe(now, &pattern).expect("it is valid");
                }
            });
        }
        for node in 0..self.publishers {
            let _learns = testbed.call(node, |it, now| it.publish(now, "other", ""));
        }
        testbed.run_for(Duration::from_secs(2));
        testbed.network.conditions.uplink = Some(UPLINK);
        testbed.reset();
        testbed
    }

    fn patterns_of(&self, node: usize) -> Vec<String> {
        match (self.patterns, node) {
            (Patterns::Same, _) | (Patterns::Overlapping | Patterns::Monitored, 1) => {
                vec!["orders.>".into()]
            }
            (Patterns::Names, _) => {
                (0..self.topics.unwrap_or(self.count)).map(|it| self.topic(it)).collect()
            }
            (Patterns::Direct | Patterns::Monitored, _) => {
                let own =
                    (2 * node - 1..self.topics.unwrap_or(self.count)).step_by(2 * (self.nodes - 1));
                own.map(|it| self.topic(it)).chain(["orders.0.*".into()]).collect()
            }
            _ => vec![format!("orders.{}.*", node % 2)],
        }
    }

    fn topic(&self, number: usize) -> String {
        let topic = self.topics.map_or(number, |topics| number % topics);
        format!("orders.{}.{topic}", topic % 2)
    }

    /// Publishes the due messages until the node refuses one. Returns how many deliveries to
    /// expect.
    fn publish(
        &self,
        endpoint: &mut Endpoint,
        node: usize,
        (start, now): (Duration, Duration),
        due: &mut Vec<Duration>,
    ) -> usize {
        let accepted = (due.len()..self.count).map_while(|number| {
            let at =
                self.rate.map_or(now, |rate| start + Duration::from_secs(number as u64) / rate);
            let mut payload = (at <= now).then(|| vec![0; self.length])?;
            payload[..size_of::<usize>()]
                .copy_from_slice(&(node * self.count + number).to_le_bytes());
            let members = endpoint.publish(now, &self.topic(number), payload).ok()?;
            due.push(at);
            Some(members as usize)
        });
        accepted.sum()
    }

    /// Reads the next message of a subscription. Returns its publisher and its sequence number.
    fn read(
        &self,
        node: &mut Endpoint,
        now: Duration,
        id: SubscriptionId,
    ) -> Option<(usize, usize)> {
        let Delivery::Message { topic, payload, .. } = node.poll_subscription(now, id)? else {
            panic!("a message was missed")
        };
        let index = usize::from_le_bytes(*payload.first_chunk().expect("it has a number"));
        assert_eq!(topic.as_str(), self.topic(index % self.count));
        Some((index / self.count, index % self.count))
    }
}

impl fmt::Display for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { nodes, publishers, length, patterns, .. } = self;
        let rate = self.rate.map_or("full speed".into(), |it| format!("{it} a second"));
        let topics = self.topics.map_or("new".into(), |it| it.to_string());
        write!(
            f,
            "{publishers} of {nodes} nodes, {length} B, {rate}, topics: {topics}, {patterns:?}"
        )
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; p99 {:.0?}", self.load, self.p99)
    }
}
