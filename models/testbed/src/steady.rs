//! Throughput stability, as Bimodal Multicast defines it (Birman and others, 1999): node 0 sends at
//! a steady rate while some members are degraded, and the healthy members should not notice.

use std::fmt;
use std::time::Duration;

use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::{Bottleneck, Impairment};
use rumormill_core::cluster::topics::{Delivery, Overflow, SubscriptionId};
use rumormill_core::cluster::{Config, Endpoint};

use crate::load::Service;
use crate::testbed::Testbed;
use crate::workloads::{LOCAL, message};

/// The time between two turns of the applications.
const STEP: Duration = Duration::from_millis(20);

/// The time in which the cluster may adapt to the faults. Earlier messages may be late.
const SETTLING: Duration = Duration::from_secs(15);

/// The writer overwrites its keys in turn, so that a replica takes about this many bytes.
const MAP_SIZE: usize = 8 << 20;

/// What is wrong with a degraded member.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// The member has 256 kbit/s in each direction.
    Slow,
    /// The member receives at full speed, but sends at 256 kbit/s.
    Uplink,
    /// The member has a round trip of 200 ms, and loses 1 % of its datagrams.
    Far,
    /// The member has a round trip of 40 ms, and loses 20 % of its datagrams.
    Lossy,
    /// The member's application reads at a quarter of the rate. The map has no such reader.
    Reader,
}

impl Fault {
    /// All faults.
    pub const ALL: [Self; 5] = [Self::Slow, Self::Uplink, Self::Far, Self::Lossy, Self::Reader];

    /// The member's network.
    pub fn impairment(self) -> Impairment {
        let link = Bottleneck::new(256e3, Duration::from_millis(200));
        let healthy = Impairment::default();
        match self {
            Self::Slow => healthy.downlink(link).uplink(link),
            Self::Uplink => healthy.uplink(link),
            Self::Far => healthy.delay(Duration::from_millis(200)).loss(0.01),
            Self::Lossy => healthy.delay(Duration::from_millis(40)).loss(0.2),
            Self::Reader => healthy,
        }
    }
}

/// The parameters of one run.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    /// The service through which node 0 sends.
    pub service: Service,
    /// Whether broadcasts and publications skip lagging members.
    pub skips: bool,
    /// The size of the cluster.
    pub nodes: usize,
    /// The number of degraded members, starting at node 1.
    pub degraded: usize,
    /// What is wrong with the degraded members.
    pub fault: Fault,
    /// Messages per second.
    pub rate: u32,
    /// The length of a message; at least 8.
    pub length: usize,
    /// How long node 0 sends.
    pub seconds: u32,
    /// The random seed.
    pub seed: u64,
}

/// What the members have experienced.
#[derive(Clone, Copy, Debug, Default)]
pub struct Figures {
    /// The share of the offered messages that the healthy members had a second after the last one.
    pub share: f64,
    /// The longest delay at a healthy member, of the messages that were due after the first 15 s.
    pub delay: Duration,
    /// The most messages by which a degraded member was behind.
    pub lag: usize,
    /// The messages that degraded members have reported as missed.
    pub missed: usize,
    /// The most broadcast segments that the sender has stored at once.
    pub stored: u64,
    /// The time from healing until each member had received or reported every message.
    pub recovery: Duration,
}

impl Case {
    /// A stream of 210 kB/s beside a quarter of degraded members. It lasts until it has filled the
    /// buffers on its way twice. These hold 24 MiB for a broadcast, and at most 12 MiB otherwise.
    #[must_use]
    pub fn new(service: Service, nodes: usize, fault: Fault) -> Self {
        Self {
            service,
            skips: true,
            nodes,
            degraded: nodes / 4,
            fault,
            rate: 30,
            length: 7000,
            seconds: if service == Service::Broadcast { 240 } else { 120 },
            seed: 1,
        }
    }

    /// Runs the case on a new cluster, and then heals the degraded members.
    ///
    /// # Panics
    /// If a healthy member misses a message, or a member has not caught up two minutes after healing.
    #[must_use]
    pub fn run(self, mut config: Config) -> Figures {
        config.skip_lagging = self.skips;
        let mut run = Run::new(self, &config);
        let mut figures = Figures::default();
        run.set_fault(Some(self.fault));
        while run.elapsed() < Duration::from_secs(u64::from(self.seconds) + 1) {
            run.send();
            run.advance();
            run.measure(&mut figures);
        }
        let healed = run.elapsed();
        run.set_fault(None);
        while run.readers.iter().any(|it| it.next < run.sent) {
            run.advance();
            figures.recovery = run.elapsed() - healed;
            assert!(figures.recovery < Duration::from_secs(120), "{self}: a member is stuck");
        }
        let (degraded, healthy) = run.readers.split_at(self.degraded);
        assert!(healthy.iter().all(|it| it.missed == 0), "{self}: a healthy member has a gap");
        Figures { missed: degraded.iter().map(|it| it.missed).sum(), ..figures }
    }

    fn count(self) -> usize {
        (self.rate * self.seconds) as usize
    }

    /// When a message is due, counted from the start of the stream.
    fn due(self, number: usize) -> Duration {
        Duration::from_secs(number as u64) / self.rate
    }

    fn key(self, number: usize) -> String {
        (number % (MAP_SIZE / self.length)).to_string()
    }

    /// Whether a replica has the write with this number, or a later write of the same key.
    fn has_write(self, node: &Endpoint, number: usize) -> bool {
        node.map_get(&self.key(number)).is_some_and(|it| it.value()[..] >= number.to_be_bytes()[..])
    }
}

struct Run {
    case: Case,
    testbed: Testbed,
    start: Duration,
    /// The number of messages that node 0 has accepted or queued.
    sent: usize,
    /// The applications of the nodes from 1 on.
    readers: Vec<Reader>,
}

#[derive(Default)]
struct Reader {
    subscription: Option<SubscriptionId>,
    /// The messages before this number were received, or reported as missed.
    next: usize,
    missed: usize,
    time_per_message: Duration,
    busy_until: Duration,
}

impl Reader {
    fn read_topic(&mut self, node: &mut Endpoint, now: Duration) {
        self.busy_until = self.busy_until.max(now - STEP);
        while self.busy_until <= now
            && let Some(delivery) = self.subscription.and_then(|id| node.poll_subscription(now, id))
        {
            self.busy_until += self.time_per_message;
            if let Delivery::Missed { count, .. } = delivery {
                self.missed += count as usize;
                self.next += count as usize;
            } else {
                self.next += 1;
            }
        }
    }
}

impl Run {
    fn new(case: Case, config: &Config) -> Self {
        let mut testbed = Testbed::new(case.nodes, config, LOCAL, case.seed);
        let readers = Vec::from_iter((1..case.nodes).map(|node| {
            let subscription = testbed.call(node, |it, now| it.subscribe(now, "steady").ok());
            Reader { subscription, ..Reader::default() }
        }));
        let _learns = testbed.call(0, |it, now| it.publish(now, "other", ""));
        // The broadcast's tree forms before the fault, so that it includes degraded relays.
        testbed.send(0, message(1));
        testbed.run_for(Duration::from_secs(3));
        Self { case, start: testbed.now(), testbed, sent: 0, readers }
    }

    fn elapsed(&self) -> Duration {
        self.testbed.now() - self.start
    }

    fn set_fault(&mut self, fault: Option<Fault>) {
        let time = self.case.due(if fault == Some(Fault::Reader) { 4 } else { 0 });
        for node in 1..=self.case.degraded {
            self.testbed.impair(node, fault.map(Fault::impairment).unwrap_or_default());
            self.testbed.read_slowly(node, time);
            self.readers[node - 1].time_per_message = time;
        }
    }

    fn send(&mut self) {
        while self.sent < self.case.count()
            && self.case.due(self.sent) <= self.elapsed()
            && self.offer()
        {
            self.sent += 1;
        }
    }

    /// Offers the next message to node 0, and returns whether the node took it.
    fn offer(&mut self) -> bool {
        let mut payload = self.sent.to_be_bytes().to_vec();
        payload.resize(self.case.length, 0);
        match self.case.service {
            Service::Broadcast => {
                let has_taken_all = self.testbed.sent(0) > self.sent;
                has_taken_all.then(|| self.testbed.send(0, payload.into())).is_some()
            }
            Service::Map => {
                let write = Write::put(self.case.key(self.sent), payload);
                self.testbed.call(0, |it, now| it.map_write(now, &write).is_ok())
            }
            Service::Topic => {
                let overflow = if self.case.skips { Overflow::Drop } else { Overflow::Wait };
                self.testbed
                    .call(0, |it, now| it.publish_with(now, "steady", payload, overflow).is_ok())
            }
        }
    }

    fn advance(&mut self) {
        self.testbed.run_for(STEP);
        for (node, reader) in (1..).zip(&mut self.readers) {
            match self.case.service {
                Service::Broadcast => {
                    let (delivered, missed) = self.testbed.received(node, 0);
                    reader.next = delivered + missed - 1;
                    reader.missed = missed;
                }
                Service::Map => {
                    while self.case.has_write(self.testbed.endpoint(node), reader.next) {
                        reader.next += 1;
                    }
                }
                Service::Topic => self.testbed.call(node, |it, now| reader.read_topic(it, now)),
            }
        }
    }

    fn measure(&self, figures: &mut Figures) {
        let (degraded, healthy) = self.readers.split_at(self.case.degraded);
        let received: usize = healthy.iter().map(|it| it.next).sum();
        figures.share = received as f64 / (healthy.len() * self.case.count()) as f64;
        for reader in healthy.iter().filter(|it| it.next < self.case.count()) {
            let due = self.case.due(reader.next).max(SETTLING);
            figures.delay = figures.delay.max(self.elapsed().saturating_sub(due));
        }
        figures.lag = degraded.iter().map(|it| self.sent - it.next).fold(figures.lag, usize::max);
        figures.stored = figures.stored.max(self.testbed.endpoint(0).metrics().stored_segments);
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { service, nodes, degraded, fault, rate, length, .. } = self;
        write!(f, "{service:?}, {degraded} of {nodes} {fault:?}, {rate} × {length} B a second")
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { share, delay, lag, missed, recovery, .. } = self;
        write!(f, "healthy: {:.1} %, delay {:.2} s; ", 100.0 * share, delay.as_secs_f64())?;
        write!(f, "degraded: lag {lag}, missed {missed}, recovery {:.1} s", recovery.as_secs_f64())
    }
}
