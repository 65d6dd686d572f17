//! Clusters of real `Endpoint`s on a simulated network with delay, loss and a bottleneck.
//!
//! Time is simulated, and computation takes no time. The testbed counts deliveries itself, and does
//! not rely on the nodes' metrics.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::bytes::Bytes;
use rumormill_contract::reach::Outcome;
use rumormill_contract::wire::{Label, decode_frame};
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::gauges::Stats;
use rumormill_core::cluster::map::{Change, WatchId, Write, WriteError};
use rumormill_core::cluster::reachability::Reachability;
use rumormill_core::cluster::{Config, Endpoint, Event, Requirement, Warning, topics};
use rumormill_protocols::stacks::standard;

use crate::cubic::Fate;

/// The headers of IPv4 and UDP.
const HEADERS: usize = 28;

/// The topic, the tag, and the prefix of the map's keys that carry [announcements](Testbed::announcement).
pub const ANNOUNCEMENTS: &str = "load";

/// The network between the nodes.
#[derive(Clone, Debug, Default)]
pub struct Network {
    /// The time from any node to any other.
    pub delay: Duration,
    /// A random further delay of up to this time, which reorders datagrams.
    pub jitter: Duration,
    /// The share of the datagrams to node 0 that are late, and by how much.
    pub late: (f64, Duration),
    /// The probability that a datagram is lost.
    pub loss: f64,
    /// A slow link that all datagrams to node 0 must pass.
    pub bottleneck: Option<Bottleneck>,
    /// The limits of each node's own outgoing link.
    pub uplink: Option<Bottleneck>,
    /// The longest packet that reaches node 0.
    pub mtu: Option<usize>,
    /// The pairs of sender and receiver between which no datagram passes.
    pub blocked: BTreeSet<(usize, usize)>,
    /// The pairs between which no packet of over 1,000 bytes passes.
    pub narrow: BTreeSet<(usize, usize)>,
    /// The pairs that have a loss rate of their own.
    pub lossy: BTreeMap<(usize, usize), f64>,
}

/// What is wrong with the network of one node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Impairment {
    /// An extra delay of the datagrams to the node.
    pub delay: Duration,
    /// The probability that a datagram from or to the node is lost.
    pub loss: f64,
    /// The link through which the node receives.
    pub downlink: Option<Bottleneck>,
    /// The link through which the node sends, instead of the network's uplink.
    pub uplink: Option<Bottleneck>,
}

/// A link that drops what does not fit into its queue.
#[derive(Clone, Copy, Debug)]
pub struct Bottleneck {
    /// The link's capacity, in bits per second.
    pub rate: f64,
    /// The longest wait in its queue.
    pub queue: Duration,
}

impl Bottleneck {
    /// Queues a packet, and returns the time at which it leaves the link; `None` if it is dropped.
    /// `idle_at` is the time at which the queue becomes empty.
    fn pass(self, idle_at: &mut Duration, arrives: Duration, size: usize) -> Option<Duration> {
        (*idle_at <= arrives + self.queue).then(|| {
            *idle_at =
                arrives.max(*idle_at) + Duration::from_secs_f64(8.0 * size as f64 / self.rate);
            *idle_at
        })
    }
}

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
    /// The datagrams that were sent.
    pub datagrams: u64,
    /// The datagrams that were lost at random, were blocked, or exceeded the MTU.
    pub lost: u64,
    /// The bytes of the sent datagrams, with the headers of IPv4 and UDP.
    pub bytes: u64,
    /// The bytes sent for each pair of sender and receiver. Recorded only if the network has
    /// uplinks.
    pub links: BTreeMap<(usize, usize), u64>,
    /// The number of datagrams that have reached node 0. Datagrams that hold a bare message of the
    /// `Standard` protocol stack, such as a membership probe, are not counted.
    pub received: u64,
    /// The datagrams that arrived at the bottleneck.
    pub offered: u64,
    /// The datagrams that the bottleneck has dropped.
    pub dropped: u64,
    /// The warnings of all nodes.
    pub warnings: Vec<Warning>,
    /// The gauge statistics that the nodes have collected.
    pub stats: Vec<Stats>,
    /// The results of the tests of reachability.
    pub reachability: Vec<Reachability>,
}

impl Record {
    /// The bytes that a node has offered to its uplink.
    #[must_use]
    pub fn sent_by(&self, node: usize) -> u64 {
        self.links.range((node, 0)..(node + 1, 0)).map(|(_, bytes)| bytes).sum()
    }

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
    /// The network, which may be changed at any time.
    pub network: Network,
    /// The measurements so far.
    pub record: Record,
    now: Duration,
    nodes: Vec<Node>,
    events: BinaryHeap<Reverse<(Duration, u64, usize, Due)>>,
    scheduled: u64,
    link_idle_at: Duration,
    random: Xoshiro256PlusPlus,
}

#[derive(Debug)]
struct Node {
    endpoint: Endpoint,
    is_running: bool,
    wakes_at: Duration,
    uplink_idle_at: Duration,
    downlink_idle_at: Duration,
    impairment: Impairment,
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

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Due {
    Wake,
    Datagram(SocketAddr, Vec<u8>),
}

/// The identity of a node. Its epoch is a realistic timestamp.
#[must_use]
pub fn id(node: usize) -> SocketPeer {
    let [_, a, b, c] = (node as u32 + 1).to_be_bytes();
    SocketPeer::new(([10, a, b, c], 7000).into(), Epoch(1_700_000_000_000))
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
        let mut testbed = Self {
            network: Network { delay, ..Network::default() },
            record: Record::default(),
            now: Duration::ZERO,
            nodes: Vec::new(),
            events: BinaryHeap::new(),
            scheduled: 0,
            link_idle_at: Duration::ZERO,
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
        };
        for config in configs {
            testbed.start(&config);
            testbed.run_for(Duration::from_millis(2));
        }
        let is_ready = |node: &Node| node.endpoint.readiness().is_ok();
        let has_joined =
            testbed.run_until(Duration::from_secs(120), |it| it.nodes.iter().all(is_ready));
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
        let (node, entropy) = (self.nodes.len(), self.random.random());
        let builder = Endpoint::builder().config(config.clone()).seeds([id(0).address()]);
        self.add(builder.start(id(node), &entropy, self.now).expect("the settings are valid"));
    }

    /// Adds a node that the caller has started. It must have the [`id`] of the next node.
    pub fn add(&mut self, endpoint: Endpoint) {
        self.nodes.push(Node {
            endpoint,
            is_running: true,
            wakes_at: Duration::MAX,
            uplink_idle_at: Duration::ZERO,
            downlink_idle_at: Duration::ZERO,
            impairment: Impairment::default(),
            outbox: VecDeque::new(),
            sent: Vec::new(),
            received: Vec::new(),
            announced: Vec::new(),
            arrived: BTreeMap::new(),
            watch: None,
            reading_time: Duration::ZERO,
            reads_at: Duration::ZERO,
            captured: None,
        });
        self.turn(self.nodes.len() - 1);
    }

    /// Begins a new [`Record`].
    pub fn reset(&mut self) {
        self.record = Record::default();
    }

    /// The simulated time.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.now
    }

    /// The endpoint of a node.
    #[must_use]
    pub fn endpoint(&self, node: usize) -> &Endpoint {
        &self.nodes[node].endpoint
    }

    /// Runs `call` on a node with the simulated time, and then processes the node's output.
    pub fn call<T>(&mut self, node: usize, call: impl FnOnce(&mut Endpoint, Duration) -> T) -> T {
        let result = call(&mut self.nodes[node].endpoint, self.now);
        self.turn(node);
        result
    }

    /// Broadcasts a message as soon as the node accepts it. A stopped node accepts none.
    pub fn send(&mut self, node: usize, payload: Bytes) {
        self.nodes[node].outbox.push_back(payload);
        self.turn(node);
    }

    /// Broadcasts a message that all members should confirm.
    ///
    /// # Panics
    /// If the node refuses the message.
    pub fn send_confirmed(&mut self, node: usize, payload: Bytes) {
        let Node { endpoint, sent, .. } = &mut self.nodes[node];
        endpoint.send(self.now, payload, &Requirement::default()).expect("the node has capacity");
        sent.push(self.now);
        self.turn(node);
    }

    /// Writes to the map of a node. Time passes while the node applies backpressure.
    ///
    /// # Panics
    /// If the node refuses a write.
    pub fn write(&mut self, node: usize, writes: impl IntoIterator<Item = Write>) {
        for write in writes {
            while let Err(error) = self.nodes[node].endpoint.map_write(self.now, &write) {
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
        let number = self.nodes[node].announced.len();
        self.nodes[node].announced.push(self.now);
        format!("{node:08}{number:08}{}", "x".repeat(length - 16))
    }

    /// From now on, records the [deliveries](Record::deliveries) at this node.
    pub fn observe(&mut self, node: usize) {
        self.nodes[node].watch = Some(self.nodes[node].endpoint.map_watch(ANNOUNCEMENTS));
    }

    /// Whether the replicas of the running nodes are equal.
    #[must_use]
    pub fn has_converged(&self) -> bool {
        let running = self.nodes.iter().filter(|node| node.is_running);
        let mut fingerprints = running.map(|it| it.endpoint.map_machine().replica().fingerprint());
        fingerprints.next().is_none_or(|first| fingerprints.all(|other| other == first))
    }

    /// Whether a node has neither crashed nor left.
    #[must_use]
    pub fn is_running(&self, node: usize) -> bool {
        self.nodes[node].is_running
    }

    /// Stops a node without announcing it.
    pub fn crash(&mut self, node: usize) {
        self.nodes[node].is_running = false;
    }

    /// Replaces the impairment of a node.
    pub fn impair(&mut self, node: usize, impairment: Impairment) {
        self.nodes[node].impairment = impairment;
    }

    /// Lets a node flush its messages and leave.
    pub fn leave(&mut self, node: usize) {
        self.nodes[node].endpoint.leave_within(self.now, Duration::from_secs(5));
        self.turn(node);
    }

    /// From now on, the application of a node takes this time for each event.
    pub fn read_slowly(&mut self, node: usize, time: Duration) {
        self.nodes[node].reading_time = time;
        self.nodes[node].reads_at = self.now + time;
        self.turn(node);
    }

    /// How many messages a node has accepted from its application.
    #[must_use]
    pub fn sent(&self, node: usize) -> usize {
        self.nodes[node].sent.len()
    }

    /// How many messages of `origin` a node has delivered, and how many it has reported as missed.
    #[must_use]
    pub fn received(&self, node: usize, origin: usize) -> (usize, usize) {
        let (next, delivered) = self.nodes[node].received.get(origin).copied().unwrap_or_default();
        (delivered as usize, (next - delivered) as usize)
    }

    /// Whether all broadcasts between the running nodes are finished. Each message must have been
    /// sent, and each receiver must have delivered it or reported it as missed.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let running = || (0..self.nodes.len()).filter(|node| self.nodes[*node].is_running);
        running().all(|origin| {
            let has_all = |node| {
                let (delivered, missed) = self.received(node, origin);
                node == origin || delivered + missed == self.sent(origin)
            };
            self.nodes[origin].outbox.is_empty() && running().all(has_all)
        })
    }

    /// Runs until the condition holds, which is checked every 50 ms. Returns false after the timeout.
    pub fn run_until(&mut self, timeout: Duration, condition: impl Fn(&Self) -> bool) -> bool {
        let end = self.now + timeout;
        while !condition(self) && self.now < end {
            self.run_for(Duration::from_millis(50));
        }
        condition(self)
    }

    /// Advances the simulation by this time.
    pub fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        while self.events.peek().is_some_and(|Reverse((at, ..))| *at <= end)
            && let Some(Reverse((at, _, node, due))) = self.events.pop()
        {
            self.now = at;
            let Node { endpoint, is_running, wakes_at, captured, .. } = &mut self.nodes[node];
            match due {
                Due::Wake if *wakes_at == at => {
                    captured.iter_mut().for_each(|it| it.push((at, None)));
                    *wakes_at = Duration::MAX;
                }
                Due::Datagram(from, mut bytes) if *is_running => {
                    captured.iter_mut().for_each(|it| it.push((at, Some((from, bytes.clone())))));
                    self.record.received +=
                        u64::from(node == 0 && !is_stack_message(endpoint, &bytes));
                    endpoint.handle_datagram(at, from, &mut bytes)
                }
                _ => continue,
            }
            self.turn(node);
        }
        self.now = end;
    }

    /// Advances the simulation by this time, and returns the input of a node.
    pub fn capture(&mut self, node: usize, time: Duration) -> Vec<Input> {
        self.nodes[node].captured = Some(Vec::new());
        self.run_for(time);
        self.nodes[node].captured.take().unwrap_or_default()
    }

    /// Sends a packet of another flow through the bottleneck.
    pub(crate) fn cross(&mut self, size: usize) -> Fate {
        let link = self.network.bottleneck.expect("the network has a bottleneck");
        let is_lost = link.pass(&mut self.link_idle_at, self.now, size).is_none();
        Fate { known_at: self.link_idle_at + 2 * self.network.delay, is_lost }
    }

    fn schedule(&mut self, at: Duration, node: usize, due: Due) {
        self.scheduled += 1;
        self.events.push(Reverse((at, self.scheduled, node, due)));
    }

    /// Lets a node fire its timers, broadcast, read events and transmit, and schedules its next
    /// wake-up.
    fn turn(&mut self, node: usize) {
        let (now, it) = (self.now, &mut self.nodes[node]);
        if !it.is_running {
            return;
        }
        it.endpoint.handle_timeout(now);
        while it
            .outbox
            .pop_front_if(|next| it.endpoint.broadcast(now, next.clone()).is_ok())
            .is_some()
        {
            it.sent.push(now);
        }
        self.read(node);
        self.read_announcements(node);
        while let Some(transmit) = self.nodes[node].endpoint.poll_transmit(1) {
            let (to, bytes) = (node_at(transmit.destination), transmit.contents.to_vec());
            if let Some(at) = self.arrival(node, to, bytes.len() + HEADERS) {
                self.schedule(at, to, Due::Datagram(id(node).address(), bytes));
            }
        }
        let it = &mut self.nodes[node];
        let Some(deadline) = it.endpoint.poll_timeout() else { return self.crash(node) };
        let at = deadline.min(if it.reads_at > now { it.reads_at } else { Duration::MAX }).max(now);
        if at < it.wakes_at {
            it.wakes_at = at;
            self.schedule(at, node, Due::Wake);
        }
    }

    fn read(&mut self, node: usize) {
        while self.nodes[node].reads_at <= self.now
            && let Some(event) = self.nodes[node].endpoint.poll_event()
        {
            self.nodes[node].reads_at = self.now + self.nodes[node].reading_time;
            match event {
                Event::Message { from, sequence, .. } => {
                    let origin = node_at(from.address());
                    self.advance(node, origin, sequence, sequence).1 += 1;
                    self.record.delivered += 1;
                    let sent_at = self.nodes[origin].sent[sequence as usize];
                    self.record.latencies.push(self.now - sent_at);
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
        let Some(watch) = self.nodes[node].watch else { return };
        while let Some(change) = self.nodes[node].endpoint.poll_watch(watch) {
            if let Change::Put(item) = change {
                self.on_announcement(node, &item.value());
            }
        }
        while let Some(id) = self.nodes[node].endpoint.poll_readable() {
            while let Some(delivery) = self.nodes[node].endpoint.poll_subscription(self.now, id) {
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
        let first = self.nodes[node].arrived.insert(origin, latest + 1).unwrap_or(0);
        for number in first..=latest {
            self.record_delivery(origin, node, self.nodes[origin].announced[number]);
        }
    }

    fn record_delivery(&mut self, origin: usize, receiver: usize, sent_at: Duration) {
        if origin != receiver && self.nodes[receiver].watch.is_some() {
            let latency = self.now - sent_at;
            self.record.deliveries.push(Delivery { origin, receiver, sent_at, latency });
        }
    }

    fn advance(&mut self, node: usize, origin: usize, first: u64, last: u64) -> &mut (u32, u32) {
        let received = &mut self.nodes[node].received;
        received.resize(received.len().max(origin + 1), (0, 0));
        assert_eq!(u64::from(received[origin].0), first, "node {node} is out of order");
        received[origin].0 = last as u32 + 1;
        &mut received[origin]
    }

    /// When a packet that is sent now arrives; `None` if the network drops it.
    fn arrival(&mut self, from: usize, to: usize, size: usize) -> Option<Duration> {
        let Network { delay, jitter, loss, bottleneck, uplink, mtu, .. } = self.network;
        let impairment = self.nodes[to].impairment;
        let loss = self.network.lossy.get(&(from, to)).copied().unwrap_or(loss);
        let loss = loss.max(impairment.loss).max(self.nodes[from].impairment.loss);
        self.record.datagrams += 1;
        self.record.bytes += size as u64;
        let mut leaves = self.now;
        if let Some(link) = self.nodes[from].impairment.uplink.or(uplink) {
            *self.record.links.entry((from, to)).or_default() += size as u64;
            leaves = link.pass(&mut self.nodes[from].uplink_idle_at, leaves, size)?;
        }
        let is_too_long = to == 0 && mtu.is_some_and(|mtu| size > mtu)
            || size > 1000 && self.network.narrow.contains(&(from, to));
        if self.random.random_bool(loss)
            || is_too_long
            || self.network.blocked.contains(&(from, to))
        {
            self.record.lost += 1;
            return None;
        }
        if let Some(link) = bottleneck.filter(|_| to == 0) {
            let passed = link.pass(&mut self.link_idle_at, leaves, size);
            self.record.offered += 1;
            self.record.dropped += u64::from(passed.is_none());
            leaves = passed?;
        }
        if let Some(link) = impairment.downlink {
            leaves = link.pass(&mut self.nodes[to].downlink_idle_at, leaves, size)?;
        }
        let (share, lateness) = self.network.late;
        if to == 0 && share > 0.0 && self.random.random_bool(share) {
            leaves += lateness;
        }
        Some(leaves + delay + impairment.delay + jitter.mul_f64(self.random.random()))
    }
}
