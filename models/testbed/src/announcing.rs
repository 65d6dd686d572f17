//! Gossip's everyday workload: every member announces a little state at a slow pace.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::cluster::Config;
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::Bottleneck;

use crate::load::{ZONES, zoned};
use crate::testbed::{ANNOUNCEMENTS, Delivery, Testbed};
use crate::workloads::LOCAL;

const SECOND: Duration = Duration::from_secs(1);

/// How long the members announce before the first measurement, for each hundred members. A larger cluster takes
/// longer to settle: 300 members send more bytes between zones during their first 12 s.
const WARM_UP: Duration = Duration::from_secs(6);

/// How long the announcements of a measurement may take to arrive.
const DRAIN: Duration = Duration::from_secs(60);

/// The service that carries the announcements.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Service {
    /// Each member overwrites one key.
    Map,
    /// Each member overwrites one ephemeral entry.
    Ephemeral,
    /// Each member broadcasts.
    Broadcast,
    /// Each member publishes to a topic to which all subscribe.
    Topic,
    /// Each member changes a tag.
    Tag,
}

impl Service {
    /// Sends a node's next announcement, of this length.
    ///
    /// # Panics
    /// If the node refuses it.
    pub fn announce(self, testbed: &mut Testbed, node: usize, length: usize) {
        let text = testbed.announcement(node, length);
        let key = format!("{ANNOUNCEMENTS}/{node}");
        match self {
            Self::Map => testbed.write(node, [Write::put(key, text)]),
            Self::Ephemeral => testbed.write(node, [Write::put(key, text).ephemeral()]),
            Self::Broadcast => testbed.send(node, text.into()),
            Self::Topic => {
                // The first publication waits until the node knows the subscriptions.
                while let Err(error) =
                    testbed.call(node, |it, now| it.publish(now, ANNOUNCEMENTS, text.clone()))
                {
                    assert!(error.is_transient(), "{error}");
                    testbed.run_for(LOCAL);
                }
            }
            Self::Tag => testbed.call(node, |it, now| {
                let tags = BTreeMap::from([(ANNOUNCEMENTS.into(), text)]);
                it.set_metadata(now, String::new(), tags, 0.0).expect("the tag fits");
            }),
        }
    }
}

/// A cluster whose members announce in turn.
#[derive(Debug)]
pub struct Announcers {
    /// The cluster.
    pub testbed: Testbed,
    /// The time between two announcements of a member. It begins at a second.
    pub pace: Duration,
    /// The length of an announcement. It begins at 100 bytes.
    pub length: usize,
    service: Service,
    size: usize,
    turns: usize,
}

/// The costs and the delays of one measurement.
#[derive(Clone, Debug)]
pub struct Figures {
    /// The datagrams for each node and second.
    pub datagrams: f64,
    /// The bytes for each node and second.
    pub bytes: f64,
    /// The bytes between zones, relative to one copy of the payload for each other zone.
    pub crossings: f64,
    /// The arrivals of the announcements.
    pub deliveries: Vec<Delivery>,
}

/// The settings of a node that knows its zone, and lingers.
#[must_use]
pub fn lingering(node: usize, linger: Duration) -> Config {
    let mut config = zoned(node);
    config.linger = linger;
    config
}

impl Announcers {
    /// A cluster on a local network, in three zones, after a warm-up.
    #[must_use]
    pub fn local(service: Service, size: usize, linger: Duration, seed: u64) -> Self {
        Self::new(service, (0..size).map(|node| lingering(node, linger)).collect(), LOCAL, seed)
    }

    /// A cluster with these settings and this one-way delay, after a warm-up.
    ///
    /// # Panics
    /// If the cluster does not form.
    #[must_use]
    pub fn new(service: Service, configs: Vec<Config>, delay: Duration, seed: u64) -> Self {
        let size = configs.len();
        let mut testbed = Testbed::of(configs, delay, seed);
        testbed.network.conditions.uplink = Some(Bottleneck::new(1e9, SECOND));
        for node in 0..size {
            testbed.observe(node);
            if service == Service::Topic {
                testbed
                    .call(node, |it, now| it.subscribe(now, ANNOUNCEMENTS))
                    .expect("it is valid");
            }
        }
        let mut announcers = Self { testbed, pace: SECOND, length: 100, service, size, turns: 0 };
        announcers.run_for(WARM_UP * size.div_ceil(100) as u32);
        announcers
    }

    /// Lets the members announce for this time. Returns the origins of the announcements.
    pub fn run_for(&mut self, time: Duration) -> Vec<usize> {
        let end = self.testbed.now() + time;
        let mut origins = Vec::new();
        while self.testbed.now() < end {
            origins.extend(self.take_turn());
        }
        origins
    }

    /// Measures the announcements of this time. The members go on announcing until these have arrived.
    ///
    /// # Panics
    /// If a running member does not get an announcement of another.
    pub fn measure(&mut self, time: Duration) -> Figures {
        self.testbed.reset();
        let start = self.testbed.now();
        let origins = self.run_for(time);
        let window = start..self.testbed.now();
        let traffic = &self.testbed.network.traffic;
        let node_seconds = self.size as f64 * time.as_secs_f64();
        let datagrams = traffic.datagrams as f64 / node_seconds;
        let bytes = traffic.bytes as f64 / node_seconds;
        let crossing = traffic.links.iter().filter(|((from, to), _)| from % ZONES != to % ZONES);
        let crossing: u64 = crossing.map(|(_, bytes)| bytes).sum();
        let crossings = crossing as f64 / (origins.len() * self.length * (ZONES - 1)) as f64;
        loop {
            let is_running = |node: &usize| self.testbed.is_running(*node);
            let receivers = (0..self.size).filter(is_running).count() - 1;
            let expected = origins.iter().copied().filter(is_running).count() * receivers;
            let counts = |it: &&Delivery| {
                window.contains(&it.sent_at) && is_running(&it.origin) && is_running(&it.receiver)
            };
            let deliveries =
                Vec::from_iter(self.testbed.record.deliveries.iter().filter(counts).copied());
            if deliveries.len() == expected {
                return Figures { datagrams, bytes, crossings, deliveries };
            }
            assert!(self.testbed.now() < window.end + DRAIN, "{} of {expected}", deliveries.len());
            self.run_for(SECOND);
        }
    }

    /// Lets the next member announce, and returns that member if it runs.
    fn take_turn(&mut self) -> Option<usize> {
        let node = self.turns % self.size;
        self.turns += 1;
        let is_running = self.testbed.is_running(node);
        if is_running {
            self.service.announce(&mut self.testbed, node, self.length);
        }
        self.testbed.run_for(self.pace / self.size as u32);
        is_running.then_some(node)
    }
}

impl Figures {
    /// Leaves out the deliveries from and to this node.
    #[must_use]
    pub fn without(mut self, node: usize) -> Self {
        self.deliveries.retain(|it| it.origin != node && it.receiver != node);
        self
    }

    /// This quantile of the delays of single deliveries.
    #[must_use]
    pub fn delay(&self, share: f64) -> Duration {
        quantile(self.deliveries.iter().map(|it| it.latency).collect(), share)
    }

    /// This quantile of the times until all members have an announcement.
    #[must_use]
    pub fn spread(&self, share: f64) -> Duration {
        let mut times = BTreeMap::new();
        for Delivery { origin, sent_at, latency, .. } in &self.deliveries {
            let longest = times.entry((origin, sent_at)).or_insert(*latency);
            *longest = *latency.max(longest);
        }
        quantile(times.into_values().collect(), share)
    }
}

fn quantile(mut times: Vec<Duration>, share: f64) -> Duration {
    let rank = ((times.len() - 1) as f64 * share).ceil() as usize;
    *times.select_nth_unstable(rank).1
}
