//! The heap of an encrypted member with a memory limit, among nine members without one.
//! `--nocapture` shows the peaks.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_contract::bytes::Bytes;
use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::rand::{RngExt, SeedableRng};
use rumormill_contract::trace::{Title, replay};
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::queries::Answer;
use rumormill_core::cluster::topics::Delivery;
use rumormill_core::cluster::{
    Config, Endpoint, Event, MAX_MESSAGE, Output, Recipients, Requirement, Warning,
};
use rumormill_protocols::keys::{Key, KeyRing};
use rumormill_protocols::stacks::standard::Standard;

use super::mail::Mail;
use super::{MS, address};
use crate::counting::HEAP;

const LIMIT: usize = 128_000;
/// The longest broadcast within the memory limit. `FRAME` is the longest message of other services.
const BROADCAST: usize = 4000;
const FRAME: usize = 8000;
/// The index of the member with the memory limit.
const SMALL: usize = 9;

struct Node {
    endpoint: Endpoint,
    /// The bytes that calls to this endpoint have allocated and not freed, and their peak.
    heap: (isize, isize),
    reads: bool,
    seen: Seen,
}

#[derive(Default, Debug)]
struct Seen {
    /// The next expected sequence number of each sender.
    next: [u64; 32],
    messages: u64,
    missed: u64,
    publications: u64,
    gaps: u64,
    notices: u64,
    answers: u64,
    silences: u64,
    /// How many members have confirmed the latest message, write or publication.
    reach: Option<u32>,
    has_refused: bool,
    is_crowded: bool,
}

/// Message number `sequence` of a sender.
fn payload(sequence: u64, length: usize) -> Bytes {
    vec![sequence as u8; length].into()
}

fn index_of(id: SocketPeer) -> usize {
    usize::from(id.address().port()) - 1
}

impl Seen {
    fn note(&mut self, node: &mut Endpoint, now: Duration, output: Output) {
        match output {
            Output::Event(Event::Message { from, sequence, payload: it, .. }) => {
                let next = &mut self.next[index_of(from.id())];
                assert!(sequence == *next && it.last().is_none_or(|it| *it == sequence as u8));
                (*next, self.messages) = (sequence + 1, self.messages + 1);
            }
            Output::Event(Event::Missed { from, first, last, lagged, .. }) => {
                let next = &mut self.next[index_of(from.id())];
                assert!(first == *next && !lagged);
                (*next, self.missed) = (last + 1, self.missed + last + 1 - first);
            }
            Output::Event(
                Event::Outcome { outcome, .. }
                | Event::WriteOutcome { outcome, .. }
                | Event::PublicationOutcome { outcome, .. },
            ) => self.reach = Some(outcome.reach().have),
            Output::Event(Event::Warning(Warning::DoesNotFit(_))) => self.has_refused = true,
            Output::Event(Event::Warning(Warning::TooManyMembers(_))) => self.is_crowded = true,
            Output::Delivery(_, Delivery::Message { .. }) => self.publications += 1,
            Output::Delivery(..) => self.gaps += 1,
            Output::Query(query) => node.answer(now, query.id, Ok(Bytes::new())),
            Output::Reply(_, reply) if reply.answer == Answer::Silent => self.silences += 1,
            Output::Reply(..) => self.answers += 1,
            Output::Notices(_) => {
                while let Some(notice) = node.poll_notice::<Mail>("mail").transpose() {
                    self.notices += u64::from(notice.is_ok());
                }
            }
            _ => {}
        }
    }
}

/// A network on which a datagram takes one round. It charges each allocation to an endpoint, which
/// a `Network` cannot do: its own allocations happen between the calls of the endpoints.
struct Cluster {
    nodes: Vec<Node>,
    now: Duration,
    in_flight: VecDeque<(usize, usize, Vec<u8>)>,
    loss: f64,
    random: Xoshiro256PlusPlus,
}

impl Cluster {
    fn new(limit: Option<usize>) -> Self {
        let (nodes, now, in_flight, loss) = Default::default();
        let mut cluster =
            Self { nodes, now, in_flight, loss, random: SeedableRng::seed_from_u64(1) };
        (0..SMALL).for_each(|_| cluster.add(None));
        cluster.add(limit);
        cluster.wait(20);
        cluster
    }

    fn add(&mut self, limit: Option<usize>) {
        HEAP.take();
        let (index, mut config) = (self.nodes.len(), Config::default());
        config.memory_limit = limit;
        let builder =
            Endpoint::builder().config(config).keys(KeyRing::new(Key::from_bytes([7; 32])));
        let builder = builder.seeds((index > 0).then(|| address(0))).protocol("mail", 1, Mail);
        let id = SocketPeer::new(address(index), Epoch(1 + self.now.as_millis() as u64));
        let endpoint = builder.start(id, &[index as u8; 32], self.now).expect("valid");
        self.nodes.push(Node { endpoint, heap: HEAP.get(), reads: true, seen: Seen::default() });
    }

    /// Gives a node an input, and takes its output.
    fn call<T>(&mut self, index: usize, input: impl FnOnce(&mut Endpoint, Duration) -> T) -> T {
        let Node { endpoint, heap, reads, seen } = &mut self.nodes[index];
        HEAP.set(*heap);
        let result = input(endpoint, self.now);
        while *reads && let Some(output) = endpoint.poll(self.now) {
            seen.note(endpoint, self.now, output);
        }
        while let Some(transmit) = endpoint.poll_transmit(1) {
            let (own, to) = (HEAP.get(), usize::from(transmit.destination.port()) - 1);
            self.in_flight.push_back((index, to, transmit.contents.to_vec()));
            HEAP.set(own);
        }
        *heap = HEAP.get();
        result
    }

    fn round(&mut self) {
        let deadlines = Vec::from_iter(self.nodes.iter().map(|it| it.endpoint.poll_timeout()));
        let idle_until = deadlines.iter().flatten().min().filter(|_| self.in_flight.is_empty());
        self.now = (self.now + MS).max(idle_until.copied().unwrap_or_default());
        for (from, to, mut datagram) in std::mem::take(&mut self.in_flight) {
            if !self.random.random_bool(self.loss) {
                self.call(to, |node, now| node.handle_datagram(now, address(from), &mut datagram));
            }
        }
        for (index, deadline) in deadlines.into_iter().enumerate() {
            if deadline.is_some_and(|at| at <= self.now) {
                self.call(index, Endpoint::handle_timeout);
            }
        }
    }

    #[track_caller]
    fn until(&mut self, mut is_done: impl FnMut(&mut Self) -> bool) {
        let deadline = self.now + 120_000 * MS;
        while !is_done(self) {
            assert!(self.now < deadline, "it has not happened: {:?}", self.small());
            self.round();
        }
    }

    fn wait(&mut self, seconds: u64) {
        let end = self.now + Duration::from_secs(seconds);
        self.until(|it| it.now >= end);
    }

    /// Repeats a request until it is accepted. Timeouts are counted in gossip intervals, so they end a little late.
    #[track_caller]
    fn submit<T, E>(
        &mut self,
        index: usize,
        request: impl Fn(&mut Endpoint, Duration) -> Result<T, E>,
    ) {
        let (begun, config) = (self.now, Config::default());
        self.until(|it| it.call(index, |node, now| request(node, now).is_ok()));
        let blocked = self.now - begun;
        assert!(blocked <= config.stall_timeout + 3 * config.gossip_interval, "{blocked:?}");
    }

    /// Returns how many members have confirmed a request.
    #[track_caller]
    fn confirm<T, E>(
        &mut self,
        index: usize,
        request: impl Fn(&mut Endpoint, Duration, &Requirement) -> Result<T, E>,
    ) -> u32 {
        self.submit(index, |node, now| request(node, now, &Requirement::default()));
        self.until(|it| it.nodes[index].seen.reach.is_some());
        self.nodes[index].seen.reach.take().expect("it has ended")
    }

    fn broadcast(&mut self, from: usize, count: u64, length: usize) {
        let first = self.nodes[from].endpoint.metrics().sent;
        for sequence in first..first + count {
            self.submit(from, |node, now| node.broadcast(now, payload(sequence, length)));
        }
    }

    fn put(&mut self, from: usize, key: &str, length: usize) -> u32 {
        self.confirm(from, |node, now, all| {
            // A full replica is never fresh.
            let mut all = all.clone();
            all.trust_member_list = node.map_status().full;
            node.map_write_confirmed(now, &Write::put(key, payload(0, length)), &all)
        })
    }

    fn small(&self) -> &Seen {
        &self.nodes[SMALL].seen
    }

    fn peak(&self, load: &str) -> usize {
        let (held, peak) = self.nodes[SMALL].heap;
        println!("{load}: {peak} bytes at most, {held} after {:?}", self.now);
        peak as usize
    }
}

fn stream_and_put(limit: Option<usize>, messages: u64) -> (Cluster, u32) {
    let mut cluster = Cluster::new(limit);
    cluster.peak("idle");
    cluster.broadcast(0, messages, 1000);
    cluster.until(|it| it.small().messages == messages);
    let reach = cluster.put(0, "large", 1 << 20);
    (cluster, reach)
}

#[test]
fn a_stream_arrives_whole_and_a_large_value_is_refused() {
    let (mut cluster, reach) = stream_and_put(Some(LIMIT), 500);
    assert!(reach == 9 && cluster.small().has_refused);
    assert!(cluster.nodes[SMALL].endpoint.map_status().full);
    assert_eq!((cluster.put(1, "short", 10), cluster.put(SMALL, "own", 10)), (10, 10));
    cluster.submit(0, |node, now| node.map_write(now, &Write::delete("large")));
    cluster.until(|it| !it.nodes[SMALL].endpoint.map_status().full);
    assert!(cluster.peak("a stream and a put") <= LIMIT);
}

#[test]
fn a_map_that_does_not_fit_is_fetched_ever_more_rarely() {
    let mut cluster = Cluster::new(Some(LIMIT));
    cluster.put(0, "large", 20_000);
    (0..3).for_each(|_| cluster.wait(100));
    assert_eq!(cluster.nodes[SMALL].endpoint.map_status().incomplete_repairs, 3);
}

#[test]
#[ignore = "it takes long"]
fn twenty_thousand_messages_stay_within_the_limit() {
    assert!(stream_and_put(Some(LIMIT), 20_000).0.peak("20,000 messages and a put") <= LIMIT);
}

/// The control for the tests with a limit: their load would exceed it. If an optimisation makes this
/// test fail, lower `LIMIT` or raise their load.
#[test]
fn without_a_limit_a_short_stream_takes_more() {
    let mut cluster = Cluster::new(None);
    cluster.broadcast(0, 200, 1000);
    cluster.wait(2);
    assert!(cluster.peak("no limit") > 2 * LIMIT);
}

#[test]
fn a_broadcast_is_received_up_to_its_limit_and_missed_beyond() {
    let mut cluster = Cluster::new(Some(LIMIT));
    for (sequence, length, reach) in [(0, BROADCAST, 10), (1, 2 * LIMIT, 9), (2, 10, 10)] {
        assert_eq!(
            cluster.confirm(0, |it, now, all| it.send(now, payload(sequence, length), all)),
            reach
        );
    }
    assert!(cluster.small().missed == 1 && cluster.small().has_refused);
    assert_eq!(cluster.confirm(SMALL, |it, now, all| it.send(now, payload(0, BROADCAST), all)), 10);
    let refused = cluster.call(SMALL, |it, now| it.broadcast(now, payload(1, BROADCAST + 1)));
    assert!(refused.is_err_and(|error| !error.is_transient()));
    assert!(cluster.peak("long broadcasts") <= LIMIT);
}

#[test]
fn the_shortest_messages_wait_for_a_reader_and_none_is_lost() {
    let mut cluster = Cluster::new(Some(LIMIT));
    cluster.nodes[SMALL].reads = false;
    (0..2).for_each(|from| cluster.broadcast(from, 3000, from));
    cluster.wait(2);
    cluster.nodes[SMALL].reads = true;
    cluster.until(|it| it.small().messages == 6000);
    assert!(cluster.peak("short messages") <= LIMIT);
}

/// The publisher's own report of the gap would not fit either.
#[test]
fn a_long_publication_is_missed_and_holds_up_no_later_one() {
    let mut cluster = Cluster::new(Some(LIMIT));
    cluster.submit(SMALL, |node, now| node.subscribe(now, "news"));
    cluster.wait(1);
    for round in 1..=2 {
        cluster.submit(0, |node, now| node.publish(now, "news", payload(0, LIMIT)));
        (0..1000)
            .for_each(|_| cluster.submit(0, |node, now| node.publish(now, "news", "0123456789")));
        cluster.until(|it| it.small().publications == round * 1000);
        assert_eq!(cluster.small().gaps, round);
    }
    for (length, reach) in [(MAX_MESSAGE, 0), (FRAME, 1)] {
        assert_eq!(
            cluster.confirm(0, |it, now, all| it.publish_confirmed(
                now,
                "news",
                payload(0, length),
                all
            )),
            reach
        );
    }
    assert!(cluster.peak("publications") <= LIMIT && cluster.small().gaps == 3);
}

#[test]
fn long_queries_and_long_messages_of_a_hosted_protocol_are_refused() {
    let mut cluster = Cluster::new(Some(LIMIT));
    for length in [LIMIT, FRAME] {
        cluster.submit(0, |it, now| {
            it.query(now, "q", payload(0, length), &Recipients::all(), 1000 * MS)
        });
        cluster.wait(2);
        cluster.submit(0, |it, now| it.protocol_request::<Mail>(now, "mail", &payload(0, length)));
        cluster.wait(1);
    }
    let asker = &cluster.nodes[0].seen;
    assert_eq!((asker.answers, asker.silences, cluster.small().notices), (19, 1, 1));

    cluster.nodes[SMALL].reads = false;
    for from in [0, SMALL].repeat(150) {
        cluster.submit(from, |it, now| it.protocol_request::<Mail>(now, "mail", &payload(0, 1000)));
    }
    cluster.wait(1);
    assert!(cluster.nodes[SMALL].endpoint.protocols()[0].traffic.dropped_notices > 0);
    assert!(cluster.peak("queries and a hosted protocol") <= LIMIT);
}

#[test]
fn a_late_member_copies_a_map_that_fits_and_warns_of_a_cluster_that_does_not() {
    let mut cluster = Cluster::new(Some(LIMIT));
    assert_eq!(cluster.put(0, "key", FRAME - 200), 10);
    assert!(!cluster.small().is_crowded);
    cluster.add(Some(LIMIT));
    cluster.until(|it| it.nodes[10].endpoint.map_get("key").is_some() && it.small().is_crowded);
}

#[test]
fn all_members_broadcast_under_loss() {
    let limit = 160_000;
    let mut cluster = Cluster::new(Some(limit));
    cluster.loss = 0.05;
    (0..=SMALL).for_each(|from| cluster.broadcast(from, 40, 1000));
    cluster.until(|it| it.nodes.iter().all(|node| node.seen.messages == 9 * 40));
    assert!(cluster.peak("ten senders") <= limit);
}

fn use_all_services(limit: usize, rounds: usize) {
    let mut cluster = Cluster::new(Some(limit));
    cluster.submit(SMALL, |node, now| node.subscribe(now, "news"));
    cluster.submit(SMALL, |node, _| node.add_handler("q"));
    cluster.loss = 0.05;
    for (number, from) in (0..=SMALL).cycle().take(10 * rounds).enumerate() {
        let data = || payload(0, 500);
        cluster.broadcast(from, 1, 1000);
        cluster.submit(from, |it, now| it.publish(now, "news", data()));
        cluster.submit(from, |it, now| {
            it.map_write(now, &Write::put((number % (limit / 21_000)).to_string(), data()))
        });
        cluster.submit(from, |it, now| it.query(now, "q", data(), &Recipients::all(), 1000 * MS));
        cluster.submit(from, |it, now| it.protocol_request::<Mail>(now, "mail", &data()));
    }
    cluster.until(|it| it.nodes.iter().all(|node| node.seen.messages == 9 * rounds as u64));
    assert!(cluster.peak(&format!("all services within {limit}")) <= limit);
}

#[test]
fn twice_the_smallest_limit_holds_all_services_under_loss() {
    use_all_services(2 * LIMIT, 10);
}

#[test]
#[ignore = "it takes long"]
fn larger_limits_hold_all_services_for_long() {
    [2, 8].into_iter().for_each(|factor| use_all_services(factor * LIMIT, 100));
}

#[test]
fn a_sender_without_a_slot_is_reported_and_waits_only_for_the_stall_timeout() {
    let mut cluster = Cluster::new(Some(LIMIT));
    (0..9).for_each(|_| cluster.add(None));
    cluster.wait(3);
    (1..19).for_each(|from| cluster.broadcast(from, 1, 1000));
    cluster.wait(2);
    (1..19)
        .filter(|it| *it != SMALL)
        .for_each(|it| cluster.call(it, |node, now| node.leave_within(now, 1000 * MS)));
    cluster.add(None);
    cluster.wait(3);
    cluster.broadcast(0, 5, MAX_MESSAGE);
    assert_eq!(cluster.confirm(0, |it, now, all| it.send(now, payload(5, 1), all)), 2);
    assert!(cluster.nodes[SMALL].endpoint.metrics().rejected_segments > 0);
}

#[test]
fn the_delivery_of_batches_survives_in_a_trace() {
    let mut config = Config::default();
    config.memory_limit = Some(LIMIT);
    let (id, builder) = (SocketPeer::new(address(0), Epoch(1)), Endpoint::builder().config(config));
    let mut node = builder.record("small").start(id, &[0; 32], MS).expect("valid");
    node.broadcast(MS, "hello").expect("the store is empty");
    let trace = node.take_trace().expect("it has recorded");
    let (_, entries) = Title::read(&trace).expect("it has a title");
    replay::<SocketPeer, Standard<SocketPeer>>(entries).expect("it replays");
}
