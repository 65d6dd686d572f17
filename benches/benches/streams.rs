//! What streams cost in a new node, and in one that remembers a thousand origins. The store
//! is full in both.

use criterion::{BenchmarkId, Criterion, criterion_group, criterion_main};
use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_benches::{Identity, ORIGINS};
use rumormill_core::bytes::Bytes;
use rumormill_core::cluster::Config;
use rumormill_core::protocols::streams::{Content, Message, Part, Settings, Streams, Timer};
use rumormill_core::{Effects, Event, FromRng, Neighborhood, Node, SocketPeer};

type Machine = Streams<SocketPeer>;

fn settings() -> Settings {
    Config::default().streams()
}

struct Receiver {
    node: Node<SocketPeer, Machine>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<SocketPeer, Machine>,
}

impl Receiver {
    /// A node that has a part of each origin, and a store full of those of the last one.
    fn new(origins: u32) -> Self {
        // The last origin is a neighbour, for which slots are reserved.
        let neighborhood =
            Neighborhood::of(SocketPeer::numbered(0), [SocketPeer::numbered(origins)]);
        let mut receiver = Self {
            node: Node::new(neighborhood, Streams::new(settings())),
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(1)),
            effects: Effects::new(),
        };
        receiver.handle(Event::Start);
        let first = (1..origins).map(|origin| part(origin, 0));
        for event in first.chain((0..settings().store).map(|number| part(origins, number.into()))) {
            receiver.handle(event);
        }
        receiver
    }

    /// Returns the number of effects.
    fn handle(&mut self, event: Event<SocketPeer, Machine>) -> usize {
        self.node.handle(event, &mut self.random, &mut self.effects);
        self.effects.drain().count()
    }
}

fn part(origin: u32, number: u64) -> Event<SocketPeer, Machine> {
    let origin = SocketPeer::numbered(origin);
    let content = Content::Messages(Bytes::from_static(b"\x01\0x"));
    let part = Part { sequence: number, key: None, content };
    Event::Message { from: origin, message: Message::Part { origin, number, silence: 0, part } }
}

fn streams(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("streams");
    for origins in [1, ORIGINS] {
        let mut receiver = Receiver::new(origins);
        let mut next = u64::from(settings().store);
        group.bench_function(BenchmarkId::new("part", origins), |bencher| {
            bencher.iter(|| {
                next += 1;
                receiver.handle(part(origins, next - 1))
            });
        });
        assert_eq!(receiver.node.protocol.streams()[origins as usize].next, next);
        group.bench_function(BenchmarkId::new("period", origins), |bencher| {
            bencher.iter(|| receiver.handle(Event::Timer(Timer::Period)));
        });
    }
}

criterion_group!(benches, streams);
criterion_main!(benches);
