//! The cost of a received message in an `Endpoint`, plain and encrypted, and in its bare protocol
//! stack.
//!
//! Two nodes have the default `Config`. One broadcasts messages that each take a datagram. Only the
//! other one is timed: datagrams and timeouts in, events and acknowledgements out.

use std::hint::black_box;
use std::iter::from_fn;
use std::time::{Duration, Instant};

use criterion::{Bencher, Criterion, Throughput, criterion_group, criterion_main};
use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_benches::Identity;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::{Effect, Effects, Event, FromRng, Node, Protocol, SocketPeer};
use rumormill_core::cluster::config::layers::standard_stack;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::{self, Config, Endpoint};
use rumormill_protocols::keys::{Key, KeyRing};
use rumormill_protocols::protocols::streams::Notice::Delivered;
use rumormill_protocols::stacks::delivery::Notice::Broadcast;
use rumormill_protocols::stacks::standard::{Message, Notice, Request, Standard};

type Machine = Standard<SocketPeer>;

/// The messages in a round.
const MESSAGES: usize = 32;
static PAYLOAD: Bytes = Bytes::from_static(&[7; 1000]);

/// The simulated time of a round.
const ROUND: Duration = Duration::from_millis(10);

/// The exchanges of datagrams in a round. An `Endpoint` paces its datagrams, so one is too few.
const TURNS: u32 = 10;

/// The rounds of each phase before the measurement: the nodes join, form a tree, and fill their stores.
const WARM_UP: usize = 300;

trait Measured {
    type Packet;

    fn publish(&mut self, now: Duration);

    /// Handles the packets and the timeouts. Returns the number of delivered messages.
    fn turn(
        &mut self,
        now: Duration,
        from: SocketPeer,
        input: &mut [Self::Packet],
        output: &mut Vec<Self::Packet>,
    ) -> usize;
}

fn endpoint(number: u8, keys: Option<KeyRing>) -> Endpoint {
    let mut builder = Endpoint::builder().seeds([SocketPeer::numbered(1).address()]);
    if let Some(keys) = keys {
        builder = builder.keys(keys);
    }
    let id = SocketPeer::numbered(number.into());
    builder.start(id, &[number; 32], Duration::ZERO).expect("the defaults are valid")
}

impl Measured for Endpoint {
    type Packet = Vec<u8>;

    fn publish(&mut self, now: Duration) {
        self.broadcast(now, PAYLOAD.clone()).expect("the receiver keeps up");
    }

    fn turn(
        &mut self,
        now: Duration,
        from: SocketPeer,
        input: &mut [Vec<u8>],
        output: &mut Vec<Vec<u8>>,
    ) -> usize {
        for datagram in input {
            self.handle_datagram(now, from.address(), datagram);
        }
        self.handle_timeout(now);
        output.extend(from_fn(|| Some(self.poll_transmit(1)?.contents.to_vec())));
        let events = from_fn(|| black_box(self.poll_event()));
        events.filter(|event| matches!(event, cluster::Event::Message { .. })).count()
    }
}

/// The protocol stack without framing, sessions and events.
struct Bare {
    node: Node<SocketPeer, Machine>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<SocketPeer, Machine>,
    timers: Vec<(Duration, <Machine as Protocol<SocketPeer>>::Timer)>,
    sent: Vec<Message<SocketPeer>>,
    delivered: usize,
}

impl Bare {
    fn new(number: u32) -> Self {
        let seed = SocketPeer::contact(SocketPeer::numbered(1).address());
        let node = standard_stack(
            &Config::default(),
            SocketPeer::numbered(number),
            (number > 1).then_some(seed),
        );
        let mut bare = Self {
            node: node.expect("the defaults are valid"),
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(number.into())),
            effects: Effects::new(),
            timers: Vec::new(),
            sent: Vec::new(),
            delivered: 0,
        };
        bare.handle(Duration::ZERO, Event::Start);
        bare
    }

    fn handle(&mut self, now: Duration, event: Event<SocketPeer, Machine>) {
        self.node.handle(event, &mut self.random, &mut self.effects);
        for effect in self.effects.drain() {
            match effect {
                Effect::Send { message, .. } => self.sent.push(message),
                Effect::Arm { timer, after } => {
                    self.timers.retain(|(_, other)| *other != timer);
                    self.timers.push((now + Duration::from_millis(after.0.into()), timer));
                }
                Effect::Disarm { timer } => self.timers.retain(|(_, other)| *other != timer),
                Effect::Notify(Notice::Delivery(Broadcast(Delivered(_)))) => self.delivered += 1,
                Effect::Notify(_) => {}
            }
        }
    }
}

impl Measured for Bare {
    type Packet = Message<SocketPeer>;

    fn publish(&mut self, now: Duration) {
        self.handle(now, Event::Request(Request::broadcast(PAYLOAD.clone())));
    }

    fn turn(
        &mut self,
        now: Duration,
        from: SocketPeer,
        input: &mut [Self::Packet],
        output: &mut Vec<Self::Packet>,
    ) -> usize {
        for message in input {
            self.handle(now, Event::Message { from, message: message.clone() });
        }
        while let Some(due) = self.timers.iter().position(|(deadline, _)| *deadline <= now) {
            let (_, timer) = self.timers.swap_remove(due);
            self.handle(now, Event::Timer(timer));
        }
        output.append(&mut self.sent);
        std::mem::take(&mut self.delivered)
    }
}

/// Warms the nodes up, and returns the measurement.
fn measure<H: Measured>([mut sender, mut receiver]: [H; 2]) -> impl FnMut(&mut Bencher<'_>) {
    let (mut now, mut forth, mut back, mut in_flight) = (Duration::ZERO, Vec::new(), Vec::new(), 0);
    let mut round = move |messages| {
        (0..messages).for_each(|_| sender.publish(now));
        in_flight += messages;
        let mut time = Duration::ZERO;
        for _ in 0..TURNS {
            now += ROUND / TURNS;
            forth.clear();
            sender.turn(now, SocketPeer::numbered(2), &mut back, &mut forth);
            back.clear();
            let start = Instant::now();
            in_flight -= receiver.turn(now, SocketPeer::numbered(1), &mut forth, &mut back);
            time += start.elapsed();
        }
        assert!(in_flight <= 4 * MESSAGES, "the messages do not arrive");
        time
    };
    for messages in [[0; WARM_UP], [1; WARM_UP], [MESSAGES; WARM_UP]].concat() {
        round(messages);
    }
    move |bencher| bencher.iter_custom(|rounds| (0..rounds).map(|_| round(MESSAGES)).sum())
}

fn receive(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("endpoint");
    group.throughput(Throughput::Elements(MESSAGES as u64));
    group.bench_function("bare machine", measure([1, 2].map(Bare::new)));
    let keys = KeyRing::new(Key::from_bytes([3; 32]));
    for (name, keys) in [("plain", None), ("encrypted", Some(keys))] {
        group.bench_function(name, measure([1, 2].map(|number| endpoint(number, keys.clone()))));
    }
}

criterion_group!(benches, receive);
criterion_main!(benches);
