//! One node publishes as fast as it may over an untidy link, which it may share with a TCP flow.

use std::fmt;
use std::iter;
use std::time::Duration;

use rumormill_core::cluster::Config;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::network::{Bottleneck, Impairment};
use rumormill_core::cluster::topics::{Delivery, SubscriptionId};

use crate::cubic::Cubic;
use crate::testbed::Testbed;
use crate::workloads::message;

const MS: Duration = Duration::from_millis(1);
const TOPIC: &str = "shape";
const LENGTH: usize = 10_000;

/// What is untidy about a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shape {
    /// Each packet, in both directions, has a random delay of up to 20 ms.
    Scattered,
    /// 5 % of the packets are 15 ms late.
    SomeLate,
    /// The link had a twentieth of its rate for 5 s, and has then been idle for two minutes.
    OnceCongested,
    /// The round trip has grown from 20 to 300 ms, ten seconds ago.
    LongerRoute,
    /// A TCP flow has been filling a queue of 500 ms for 25 s.
    ForeignQueue,
    /// A TCP flow shares a queue of 3 ms, and 1 % of the node's packets are 10 ms late.
    SharedAndLate,
}

/// The rates of payload over 20 s, in Mbit/s.
#[derive(Clone, Copy, Debug)]
pub struct Rates {
    /// The rate of the topic.
    pub node: f64,
    /// The rate of the TCP flow, or 0 without one.
    pub tcp: f64,
    /// Whether a member was suspected.
    pub has_suspected: bool,
}

impl Shape {
    /// All shapes.
    pub const ALL: [Self; 6] = [
        Self::Scattered,
        Self::SomeLate,
        Self::OnceCongested,
        Self::LongerRoute,
        Self::ForeignQueue,
        Self::SharedAndLate,
    ];

    /// The link's rate in Mbit/s, its first round trip, and its queue.
    fn link(self) -> (f64, Duration, Duration) {
        match self {
            Self::Scattered | Self::SomeLate => (20.0, 40 * MS, 50 * MS),
            Self::OnceCongested => (100.0, 80 * MS, 50 * MS),
            Self::LongerRoute => (30.0, 20 * MS, 50 * MS),
            Self::ForeignQueue => (20.0, 80 * MS, 500 * MS),
            Self::SharedAndLate => (20.0, 40 * MS, 3 * MS),
        }
    }

    /// Simulates the link.
    #[must_use]
    pub fn measure(self, seed: u64) -> Rates {
        let (mbit, rtt, queue) = self.link();
        let link = Bottleneck::new(mbit * 1e6, queue);
        let behind_link = Impairment::default().downlink(link);
        let mut pair = Pair::new(link, rtt, seed);
        match self {
            Self::Scattered => pair.testbed.network.conditions.jitter = 20 * MS,
            Self::SomeLate => pair.testbed.impair(0, behind_link.late(0.05, 15 * MS)),
            Self::OnceCongested => {
                pair.testbed.set_bottleneck(Bottleneck::new(link.rate / 20.0, queue));
                pair.saturate(5);
                pair.testbed.set_bottleneck(link);
                pair.testbed.run_for(120_000 * MS);
            }
            Self::LongerRoute => {
                pair.saturate(5);
                pair.testbed.network.conditions.delay = 150 * MS;
                pair.saturate(10);
            }
            Self::ForeignQueue => {
                pair.tcp = Some(Cubic::new());
                pair.saturate(25);
            }
            Self::SharedAndLate => {
                pair.tcp = Some(Cubic::new());
                pair.testbed.impair(0, behind_link.late(0.01, 10 * MS));
            }
        }
        pair.saturate(20)
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mbit, rtt, queue) = self.link();
        write!(f, "{self:?}, {mbit} Mbit/s, round trip of {rtt:?}, queue of {queue:?}")
    }
}

/// Node 1 publishes to node 0.
struct Pair {
    testbed: Testbed,
    subscription: SubscriptionId,
    tcp: Option<Cubic>,
}

impl Pair {
    fn new(link: Bottleneck, rtt: Duration, seed: u64) -> Self {
        let mut testbed = Testbed::new(2, &Config::default(), rtt / 2, seed);
        let subscription =
            testbed.call(0, |it, now| it.subscribe(now, TOPIC)).expect("it is valid");
        testbed.run_for(1000 * MS);
        testbed.set_bottleneck(link);
        Self { testbed, subscription, tcp: None }
    }

    fn saturate(&mut self, seconds: u32) -> Rates {
        let step = MS / 4;
        let payload = message(LENGTH);
        let before = self.incarnations();
        let mut by_tcp = 0;
        let mut by_node = 0;
        self.read();
        for _ in 0..4000 * seconds {
            self.testbed
                .call(1, |it, now| while it.publish(now, TOPIC, payload.clone()).is_ok() {});
            if let Some(tcp) = &mut self.tcp {
                let rtt = 2 * self.testbed.network.conditions.delay;
                by_tcp += tcp.send(self.testbed.now(), rtt, |bytes| self.testbed.cross(bytes));
            }
            self.testbed.run_for(step);
            by_node += self.read();
        }
        let rate = |bytes| 8e-6 * bytes as f64 / f64::from(seconds);
        Rates {
            node: rate(by_node),
            tcp: rate(by_tcp),
            has_suspected: self.incarnations() != before,
        }
    }

    /// Returns the bytes that have arrived since the last call.
    fn read(&mut self) -> usize {
        self.testbed.call(0, |node, now| {
            let deliveries = iter::from_fn(|| node.poll_subscription(now, self.subscription));
            LENGTH * deliveries.filter(|it| matches!(it, Delivery::Message { .. })).count()
        })
    }

    /// A member's incarnation grows when it refutes a suspicion.
    fn incarnations(&self) -> Vec<Option<u64>> {
        self.testbed
            .endpoint(0)
            .members()
            .iter()
            .map(|it| it.incarnation().map(u64::from))
            .collect()
    }
}
