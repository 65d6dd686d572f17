//! Measures the network traffic while one node sends messages to all others. The simulated cluster
//! has three zones, and each node has an uplink of 100 Mbit/s.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use rumormill_core::cluster::Config;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::Bottleneck;
use rumormill_core::cluster::topics::{Delivery, SubscriptionId};

use crate::testbed::Testbed;
use crate::workloads::{LOCAL, message};

/// The length of a message.
pub const LENGTH: usize = 1000;

pub(crate) const ZONES: usize = 3;
const TOPIC: &str = "load";
pub(crate) const UPLINK: Bottleneck = Bottleneck::new(100e6, Duration::from_millis(50));

/// What carries the messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "they are the services of a node")]
pub enum Service {
    Broadcast,
    Map,
    Topic,
}

/// The cost of a transfer. Traffic is measured in copies: one copy is the total size of the
/// payloads. All datagrams count, with their headers, until half a second after the last delivery.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// The time until all running nodes have all messages.
    pub time: Duration,
    /// The copies that the busiest node has sent.
    pub busiest: f64,
    /// The copies that have crossed between zones.
    pub crossing: f64,
    /// The copies that the map's anti-entropy has sent, on all nodes together.
    pub repair: f64,
}

impl Load {
    /// Measures a transfer of `bytes` payload bytes that has just ended.
    pub(crate) fn measure(testbed: &mut Testbed, start: Duration, bytes: usize) -> Self {
        let time = testbed.now() - start;
        testbed.run_for(Duration::from_millis(500));
        let (traffic, copies) = (&testbed.network.traffic, |sent| sent as f64 / bytes as f64);
        let senders = BTreeSet::from_iter(traffic.links.keys().map(|(from, _)| *from));
        let crossing = traffic.links.iter().filter(|((from, to), _)| from % ZONES != to % ZONES);
        Self {
            time,
            busiest: copies(
                senders.into_iter().map(|node| traffic.sent_by(node)).max().unwrap_or(0),
            ),
            crossing: copies(crossing.map(|(_, bytes)| bytes).sum()),
            repair: 0.0,
        }
    }
}

/// A cluster in which node 0 sends messages to all other nodes.
#[derive(Debug)]
pub struct Transfer {
    /// The cluster. Faults may be added at any time.
    pub testbed: Testbed,
    service: Service,
    size: usize,
    /// For each node except node 0: its subscription, and how many messages it has read.
    readers: Vec<(SubscriptionId, usize)>,
    sent: usize,
}

/// The settings of a node that knows its zone.
#[must_use]
pub fn zoned(node: usize) -> Config {
    let mut config = Config::default();
    config.zone = format!("zone-{}", node % ZONES);
    config
}

impl Transfer {
    /// Creates a cluster, and sends one warm-up message. That message makes the nodes build their
    /// broadcast trees or fetch the subscriptions, so that this work is not measured later.
    ///
    /// # Panics
    /// If that message does not arrive.
    #[must_use]
    pub fn new(service: Service, size: usize, config: impl Fn(usize) -> Config, seed: u64) -> Self {
        let mut testbed = Testbed::of((0..size).map(config), LOCAL, seed);
        let subscribe = |node| {
            (testbed.call(node, |it, now| it.subscribe(now, TOPIC)).expect("it is valid"), 0)
        };
        let readers = (1..size).filter(|_| service == Service::Topic).map(subscribe).collect();
        testbed.network.conditions.uplink = Some(UPLINK);
        let mut transfer = Self { testbed, service, size, readers, sent: 0 };
        transfer.run(1);
        transfer.testbed.run_for(Duration::from_secs(2));
        transfer
    }

    /// Sends messages as fast as the node accepts them.
    ///
    /// # Panics
    /// If a running node misses one, or does not have all after ten minutes.
    pub fn run(&mut self, count: usize) -> Load {
        self.testbed.reset();
        let (start, repaired, total) = (self.testbed.now(), self.repair_bytes(), self.sent + count);
        loop {
            self.sent += self.send(self.sent..total);
            self.testbed.run_for(LOCAL);
            if (1..self.size).filter_map(|node| self.received(node)).min() == Some(total) {
                break;
            }
            assert!(self.testbed.now() < start + Duration::from_secs(600), "messages are stuck");
        }
        let load = Load::measure(&mut self.testbed, start, count * LENGTH);
        Load { repair: (self.repair_bytes() - repaired) as f64 / (count * LENGTH) as f64, ..load }
    }

    /// Offers the messages with these numbers to node 0, and returns how many it has accepted.
    /// Topic messages are published back to back, so that the node can batch them as it does in
    /// real use.
    fn send(&mut self, numbers: Range<usize>) -> usize {
        match self.service {
            Service::Broadcast => {
                numbers.clone().for_each(|_| self.testbed.send(0, message(LENGTH)));
                numbers.len()
            }
            Service::Map => numbers
                .map(|number| Write::put(number.to_string(), message(LENGTH)))
                .take_while(|write| {
                    self.testbed.call(0, |it, now| it.map_write(now, write).is_ok())
                })
                .count(),
            Service::Topic => self.testbed.call(0, |it, now| {
                numbers.take_while(|_| it.publish(now, TOPIC, message(LENGTH)).is_ok()).count()
            }),
        }
    }

    /// How many messages a node has received; `None` if the node has stopped.
    fn received(&mut self, node: usize) -> Option<usize> {
        self.testbed.is_running(node).then(|| match self.service {
            Service::Broadcast => self.testbed.received(node, 0).0,
            Service::Map => self.testbed.endpoint(node).map_machine().replica().values(),
            Service::Topic => self.testbed.call(node, |endpoint, now| {
                let (subscription, read) = &mut self.readers[node - 1];
                while let Some(delivery) = endpoint.poll_subscription(now, *subscription) {
                    assert!(matches!(delivery, Delivery::Message { .. }), "{node}: {delivery:?}");
                    *read += 1;
                }
                *read
            }),
        })
    }

    fn repair_bytes(&self) -> u64 {
        (0..self.size).map(|node| self.testbed.endpoint(node).map_status().repair_bytes).sum()
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { time, busiest, crossing, repair } = self;
        write!(
            f,
            "{time:.2?}; copies: {busiest:.1} from the busiest node, {crossing:.1} between zones"
        )?;
        if *repair > 0.0 { write!(f, ", {repair:.1} by anti-entropy") } else { Ok(()) }
    }
}
