//! Applications on a simulated [`Network`], which send, read and measure.
//!
//! The testbed counts deliveries itself, and does not rely on the nodes' metrics.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rumormill_contract::bytes::Bytes;
use rumormill_contract::reach::Outcome;
use rumormill_contract::wire::{Label, decode_frame};
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::gauges::Stats;
use rumormill_core::cluster::map::{Change, WatchId, Write, WriteError};
use rumormill_core::cluster::network::{Bottleneck, Impairment, Network, Traffic};
use rumormill_core::cluster::reachability::Reachability;
use rumormill_core::cluster::{Config, Endpoint, Event, Requirement, Warning, topics};
use rumormill_protocols::stacks::standard;

use crate::cubic::Fate;

/// The topic, the tag, and the prefix of the map's keys that carry [announcements](Testbed::announcement).
pub const ANNOUNCEMENTS: &str = "load";

/// The measurements since the last [`Testbed::reset`].
#[derive(Clone, Debug, Default)]
pub struct Record {
    /// The messages that were delivered, summed over all nodes.
    pub delivered: u64,
    /// The messages that were reported as missed.
    pub missed: u64,
    /// The time from `broadcast` to each delivery.
    pub latencies: Vec<Duration>,
    /// The broadcasts and announcements that have reached the [observed](Testbed::observe) nodes.
    pub deliveries: Vec<Delivery>,
    /// The broadcasts and writes whose confirmation has succeeded.
    pub confirmed: u64,
    /// The number of datagrams that have reached node 0. Datagrams that hold a bare message of the
    /// `Standard` protocol stack, such as a membership probe, are not counted.
    pub received: u64,
    /// The warnings of all nodes.
    pub warnings: Vec<Warning>,
    /// The gauge statistics that the nodes have collected.
    pub stats: Vec<Stats>,
    /// The results of the tests of reachability.
    pub reachability: Vec<Reachability>,
}

impl Record {
    /// The given quantile of the delivery latencies.
    pub fn latency(&mut self, share: f64) -> Duration {
        let rank = ((self.latencies.len() - 1) as f64 * share).ceil() as usize;
        *self.latencies.select_nth_unstable(rank).1
    }
}

/// The arrival of a broadcast or an announcement at one node.
#[derive(Clone, Copy, Debug)]
pub struct Delivery {
    /// The node that has sent it.
    pub origin: usize,
    /// The node that it has reached.
    pub receiver: usize,
    /// When the origin accepted it.
    pub sent_at: Duration,
    /// How long it took.
    pub latency: Duration,
}

/// One input of a node: its time, and the received datagram with its source address. A wake-up by a
/// timer has no datagram.
pub type Input = (Duration, Option<(SocketAddr, Vec<u8>)>);

/// A cluster, and its network.
#[derive(Debug)]
pub struct Testbed {
    /// The network, whose conditions may be changed at any time.
    pub network: Network,
    /// What the applications have seen so far.
    pub record: Record,
    applications: Vec<Application>,
}

#[derive(Debug, Default)]
struct Application {
    /// The messages that the endpoint has not accepted yet.
    outbox: VecDeque<Bytes>,
    /// When the endpoint accepted each message, indexed by sequence number.
    sent: Vec<Duration>,
    /// For each origin: the next expected sequence number, and the number of delivered messages.
    received: Vec<(u32, u32)>,
    /// When the node made each of its announcements.
    announced: Vec<Duration>,
    /// For each origin, the number of announcements that have arrived.
    arrived: BTreeMap<usize, usize>,
    /// The watch of the announcements, if the node is observed.
    watch: Option<WatchId>,
    /// The time that the application takes to process an event.
    reading_time: Duration,
    /// When the application is ready for its next event.
    reads_at: Duration,
    captured: Option<Vec<Input>>,
}

/// The identity of a node. Its epoch is a realistic timestamp.
#[must_use]
pub fn id(node: usize) -> SocketPeer {
    SocketPeer::new(Network::address(node), Epoch(1_700_000_000_000))
}

fn node_at(address: SocketAddr) -> usize {
    let IpAddr::V4(ip) = address.ip() else { unreachable!("all nodes have IPv4") };
    (ip.to_bits() & 0xff_ffff) as usize - 1
}

fn is_stack_message(receiver: &Endpoint, datagram: &[u8]) -> bool {
    let label = Label::new(&receiver.config().label).expect("the settings are valid");
    decode_frame::<standard::Message<SocketPeer>>(&label, &Bytes::copy_from_slice(datagram)).is_ok()
}

impl Testbed {
    /// A cluster whose members have all joined, with this delay and no other fault.
    ///
    /// # Panics
    /// If the members do not join within two minutes.
    #[must_use]
    pub fn new(size: usize, config: &Config, delay: Duration, seed: u64) -> Self {
        Self::of((0..size).map(|_| config.clone()), delay, seed)
    }

    /// As [`new`](Self::new), with separate settings for each node.
    ///
    /// # Panics
    /// If the members do not join within two minutes.
    #[must_use]
    pub fn of(configs: impl IntoIterator<Item = Config>, delay: Duration, seed: u64) -> Self {
        let mut network = Network::new(seed);
        network.conditions.delay = delay;
        let mut testbed = Self { network, record: Record::default(), applications: Vec::new() };
        for config in configs {
            testbed.start(&config);
            testbed.run_for(Duration::from_millis(2));
        }
        let is_ready = |node: &Endpoint| node.readiness().is_ok();
        let has_joined = testbed
            .run_until(Duration::from_secs(120), |it| it.network.endpoints.iter().all(is_ready));
        assert!(has_joined, "the cluster has not formed");
        testbed.run_for(Duration::from_secs(2));
        testbed.reset();
        testbed
    }

    /// Starts another node, which joins through the first.
    ///
    /// # Panics
    /// If the settings are invalid.
    pub fn start(&mut self, config: &Config) {
        let (node, entropy) = (self.applications.len(), self.network.entropy());
        let builder = Endpoint::builder().config(config.clone()).seeds([id(0).address()]);
        self.add(
            builder.start(id(node), &entropy, self.network.now).expect("the settings are valid"),
        );
    }

    /// Adds a node that the caller has started. It must have the [`id`] of the next node.
    pub fn add(&mut self, endpoint: Endpoint) {
        self.network.endpoints.push(endpoint);
        self.applications.push(Application::default());
        self.turn(self.applications.len() - 1);
    }

    /// Begins a new [`Record`], and counts the network's [`Traffic`] anew.
    pub fn reset(&mut self) {
        self.record = Record::default();
        self.network.traffic = Traffic::default();
    }

    /// The simulated time.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.network.now
    }

    /// The endpoint of a node.
    #[must_use]
    pub fn endpoint(&self, node: usize) -> &Endpoint {
        &self.network.endpoints[node]
    }

    /// Runs `call` on a node with the simulated time, and then processes the node's output.
    pub fn call<T>(&mut self, node: usize, call: impl FnOnce(&mut Endpoint, Duration) -> T) -> T {
        let result = call(&mut self.network.endpoints[node], self.network.now);
        self.turn(node);
        result
    }

    /// Broadcasts a message as soon as the node accepts it. A stopped node accepts none.
    pub fn send(&mut self, node: usize, payload: Bytes) {
        self.applications[node].outbox.push_back(payload);
        self.turn(node);
    }

    /// Broadcasts a message that all members should confirm.
    ///
    /// # Panics
    /// If the node refuses the message.
    pub fn send_confirmed(&mut self, node: usize, payload: Bytes) {
        let endpoint = &mut self.network.endpoints[node];
        endpoint
            .send(self.network.now, payload, &Requirement::default())
            .expect("the node has capacity");
        self.applications[node].sent.push(self.network.now);
        self.turn(node);
    }

    /// Writes to the map of a node. Time passes while the node applies backpressure.
    ///
    /// # Panics
    /// If the node refuses a write.
    pub fn write(&mut self, node: usize, writes: impl IntoIterator<Item = Write>) {
        for write in writes {
            while let Err(error) = self.network.endpoints[node].map_write(self.network.now, &write)
            {
                assert_eq!(error, WriteError::Blocked);
                self.turn(node);
                self.run_for(Duration::from_millis(1));
            }
        }
        self.turn(node);
    }

    /// Returns the text of a node's next announcement, which the caller must send at once. The text has this
    /// length, which must be at least 16 bytes.
    pub fn announcement(&mut self, node: usize, length: usize) -> String {
        let number = self.applications[node].announced.len();
        self.applications[node].announced.push(self.network.now);
        format!("{node:08}{number:08}{}", "x".repeat(length - 16))
    }

    /// From now on, records the [deliveries](Record::deliveries) at this node.
    pub fn observe(&mut self, node: usize) {
        self.applications[node].watch = Some(self.network.endpoints[node].map_watch(ANNOUNCEMENTS));
    }

    /// Whether the replicas of the running nodes are equal.
    #[must_use]
    pub fn has_converged(&self) -> bool {
        let mut fingerprints =
            self.running().map(|node| self.endpoint(node).map_machine().replica().fingerprint());
        fingerprints.next().is_none_or(|first| fingerprints.all(|other| other == first))
    }

    /// Whether a node has neither crashed nor left.
    #[must_use]
    pub fn is_running(&self, node: usize) -> bool {
        !self.network.conditions.suspended.contains(&node)
    }

    /// Stops a node without announcing it.
    pub fn crash(&mut self, node: usize) {
        self.network.conditions.suspended.insert(node);
    }

    /// Replaces the impairment of a node.
    pub fn impair(&mut self, node: usize, impairment: Impairment) {
        self.network.conditions.impair(node, impairment);
    }

    /// Makes all datagrams to node 0 pass this link. It replaces any other impairment of that node.
    pub fn set_bottleneck(&mut self, link: Bottleneck) {
        self.impair(0, Impairment::default().downlink(link));
    }

    /// Lets a node flush its messages and leave.
    pub fn leave(&mut self, node: usize) {
        self.network.endpoints[node].leave_within(self.network.now, Duration::from_secs(5));
        self.turn(node);
    }

    /// From now on, the application of a node takes this time for each event.
    pub fn read_slowly(&mut self, node: usize, time: Duration) {
        self.applications[node].reading_time = time;
        self.applications[node].reads_at = self.network.now + time;
        self.turn(node);
    }

    /// How many messages a node has accepted from its application.
    #[must_use]
    pub fn sent(&self, node: usize) -> usize {
        self.applications[node].sent.len()
    }

    /// How many messages of `origin` a node has delivered, and how many it has reported as missed.
    #[must_use]
    pub fn received(&self, node: usize, origin: usize) -> (usize, usize) {
        let (next, delivered) =
            self.applications[node].received.get(origin).copied().unwrap_or_default();
        (delivered as usize, (next - delivered) as usize)
    }

    /// Whether all broadcasts between the running nodes are finished. Each message must have been
    /// sent, and each receiver must have delivered it or reported it as missed.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.running().all(|origin| {
            let has_all = |node| {
                let (delivered, missed) = self.received(node, origin);
                node == origin || delivered + missed == self.sent(origin)
            };
            self.applications[origin].outbox.is_empty() && self.running().all(has_all)
        })
    }

    /// Runs until the condition holds, which is checked every 50 ms. Returns false after the timeout.
    pub fn run_until(&mut self, timeout: Duration, condition: impl Fn(&Self) -> bool) -> bool {
        let end = self.network.now + timeout;
        while !condition(self) && self.network.now < end {
            self.run_for(Duration::from_millis(50));
        }
        condition(self)
    }

    /// Advances the simulation by this time.
    pub fn run_for(&mut self, time: Duration) {
        let end = self.network.now + time;
        while let Some((node, datagram)) = self.network.next_input(end) {
            if let Some(captured) = &mut self.applications[node].captured {
                let received = datagram.as_ref().map(|it| (it.source, it.contents.clone()));
                captured.push((self.network.now, received));
            }
            if let Some(datagram) = datagram {
                let counts = node == 0 && !is_stack_message(self.endpoint(0), &datagram.contents);
                self.record.received += u64::from(counts);
                self.network.deliver(datagram);
            }
            self.turn(node);
        }
    }

    /// Advances the simulation by this time, and returns the input of a node.
    pub fn capture(&mut self, node: usize, time: Duration) -> Vec<Input> {
        self.applications[node].captured = Some(Vec::new());
        self.run_for(time);
        self.applications[node].captured.take().unwrap_or_default()
    }

    /// Sends a packet of another flow through the bottleneck.
    pub(crate) fn cross(&mut self, size: usize) -> Fate {
        let (fits, idle_at) = self.network.send_cross_traffic(0, size);
        Fate { known_at: idle_at + 2 * self.network.conditions.delay, is_lost: !fits }
    }

    fn running(&self) -> impl Iterator<Item = usize> {
        (0..self.applications.len()).filter(|node| self.is_running(*node))
    }

    /// Lets a node fire its timers, broadcast, read events and transmit, and schedules its next
    /// wake-up.
    fn turn(&mut self, node: usize) {
        if !self.is_running(node) {
            return;
        }
        let now = self.network.now;
        let endpoint = &mut self.network.endpoints[node];
        let Application { outbox, sent, .. } = &mut self.applications[node];
        endpoint.handle_timeout(now);
        while outbox.pop_front_if(|next| endpoint.broadcast(now, next.clone()).is_ok()).is_some() {
            sent.push(now);
        }
        self.read(node);
        self.read_announcements(node);
        let reads_at = self.applications[node].reads_at;
        self.network.end_turn(node, (reads_at > now).then_some(reads_at));
        if self.endpoint(node).is_closed() {
            self.crash(node);
        }
    }

    fn read(&mut self, node: usize) {
        while self.applications[node].reads_at <= self.network.now
            && let Some(event) = self.network.endpoints[node].poll_event()
        {
            self.applications[node].reads_at =
                self.network.now + self.applications[node].reading_time;
            match event {
                Event::Message { from, sequence, .. } => {
                    let origin = node_at(from.address());
                    self.advance(node, origin, sequence, sequence).1 += 1;
                    self.record.delivered += 1;
                    let sent_at = self.applications[origin].sent[sequence as usize];
                    self.record.latencies.push(self.network.now - sent_at);
                    self.record_delivery(origin, node, sent_at);
                }
                Event::Missed { from, first, last, .. } => {
                    self.advance(node, node_at(from.address()), first, last);
                    self.record.missed += last - first + 1;
                }
                Event::Outcome { outcome: Outcome::Met(_), .. }
                | Event::WriteOutcome { outcome: Outcome::Met(_), .. } => {
                    self.record.confirmed += 1
                }
                Event::Updated(member) => {
                    if let Some(text) = member.tag(ANNOUNCEMENTS) {
                        self.on_announcement(node, text.as_bytes());
                    }
                }
                Event::Warning(warning) => self.record.warnings.push(warning),
                Event::Stats { stats, .. } => self.record.stats.push(*stats),
                Event::Reachability(result) => self.record.reachability.push(*result),
                _ => {}
            }
        }
    }

    fn read_announcements(&mut self, node: usize) {
        let Some(watch) = self.applications[node].watch else { return };
        while let Some(change) = self.network.endpoints[node].poll_watch(watch) {
            if let Change::Put(item) = change {
                self.on_announcement(node, &item.value());
            }
        }
        while let Some(id) = self.network.endpoints[node].poll_readable() {
            while let Some(delivery) =
                self.network.endpoints[node].poll_subscription(self.network.now, id)
            {
                if let topics::Delivery::Message { payload, .. } = delivery {
                    self.on_announcement(node, &payload);
                }
            }
        }
    }

    /// An announcement also delivers the earlier ones that it replaces.
    fn on_announcement(&mut self, node: usize, text: &[u8]) {
        let decimal = |digits| String::from_utf8_lossy(digits).parse().expect("a number");
        let [origin, latest]: [usize; 2] = [&text[..8], &text[8..16]].map(decimal);
        let first = self.applications[node].arrived.insert(origin, latest + 1).unwrap_or(0);
        for number in first..=latest {
            self.record_delivery(origin, node, self.applications[origin].announced[number]);
        }
    }

    fn record_delivery(&mut self, origin: usize, receiver: usize, sent_at: Duration) {
        if origin != receiver && self.applications[receiver].watch.is_some() {
            let latency = self.network.now - sent_at;
            self.record.deliveries.push(Delivery { origin, receiver, sent_at, latency });
        }
    }

    fn advance(&mut self, node: usize, origin: usize, first: u64, last: u64) -> &mut (u32, u32) {
        let received = &mut self.applications[node].received;
        received.resize(received.len().max(origin + 1), (0, 0));
        assert_eq!(u64::from(received[origin].0), first, "node {node} is out of order");
        received[origin].0 = last as u32 + 1;
        &mut received[origin]
    }
}
