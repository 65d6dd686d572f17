//! Drivers that exchange datagrams without sockets.

use std::iter;
use std::net::SocketAddr;
use std::time::Duration;

use rumormill_contract::bytes::Bytes;
use rumormill_contract::trace::{Title, replay};
use rumormill_contract::util::seen::Memory;
use rumormill_contract::{Bias, Epoch, Neighborhood, Node, SocketPeer, Ticks};
use rumormill_protocols::driver::{
    Driver, DriverConfig, DriverError, Dropped, Loss, Mismatch, Recording, Refused,
};
use rumormill_protocols::protocols::renyi_erdos::{RenyiErdos, Request, Settings};

use crate::counting::allocations;

type Machine = RenyiErdos<SocketPeer>;

const STEP: Duration = Duration::from_millis(10);
static PAYLOAD: [u8; 9000] = [7; 9000];

fn peer(number: u8) -> SocketPeer {
    SocketPeer::new(([192, 0, 2, 1], 1 + u16::from(number)).into(), Epoch(1))
}

fn driver(config: &DriverConfig, number: u8, size: u8) -> Result<Driver<Machine>, DriverError> {
    let memory = Memory { origins: 8, forget_after: Some(100) };
    let settings = Settings { margin: 64, memory, period: Ticks(50), max_payload: 9000 };
    let node =
        Node::new(Neighborhood::of(peer(number), (0..size).map(peer)), Machine::new(settings));
    Driver::new(config, node, &[number; 32], Duration::ZERO)
}

/// A configuration without a key, and one with a key if this build can encrypt.
fn configs() -> impl Iterator<Item = DriverConfig> {
    let mut keyed = DriverConfig::default();
    keyed.keys = Some("07".repeat(32).parse().expect("a key"));
    iter::once(DriverConfig::default()).chain([keyed])
}

struct Network {
    drivers: Vec<Driver<Machine>>,
    now: Duration,
    buffer: Vec<u8>,
    /// Whether the notices, and so the payloads, stay in the drivers.
    keeps_notices: bool,
}

impl Network {
    fn new(config: &DriverConfig, size: u8) -> Self {
        let drivers = (0..size).map(|number| driver(config, number, size).expect("valid settings"));
        Self {
            drivers: drivers.collect(),
            now: Duration::ZERO,
            buffer: Vec::new(),
            keeps_notices: false,
        }
    }

    /// In each step, the first node broadcasts two messages of this length. `watch` sees all that is sent.
    fn run(&mut self, steps: usize, length: usize, mut watch: impl FnMut(SocketAddr, &[u8])) {
        for _ in 0..steps {
            self.now += STEP;
            for _ in 0..2 {
                let request = Request::Broadcast(Bytes::from_static(&PAYLOAD[..length]));
                self.drivers[0].handle_request(self.now, request);
            }
            for from in 0..self.drivers.len() {
                self.drivers[from].handle_timeout(self.now);
                self.transmit(from, &mut watch);
            }
        }
    }

    fn transmit(&mut self, from: usize, mut watch: impl FnMut(SocketAddr, &[u8])) {
        while let Some(transmit) = self.drivers[from].poll_transmit(64) {
            watch(transmit.destination, transmit.contents);
            transmit.contents.clone_into(&mut self.buffer);
            let (port, size) = (transmit.destination.port(), transmit.segment_size);
            let to = &mut self.drivers[usize::from(port) - 1];
            for datagram in self.buffer.chunks_mut(size.unwrap_or(usize::MAX)) {
                to.handle_datagram(self.now, peer(from as u8).address(), datagram);
                while !self.keeps_notices && to.poll_notice().is_some() {}
            }
        }
    }

    fn accepted(&self) -> usize {
        self.drivers.iter().map(|driver| driver.counters().incoming.accepted as usize).sum()
    }
}

#[test]
fn the_same_seed_gives_the_same_bytes() {
    for mut config in configs() {
        config.loss = Loss { probability: Bias::new(1, 5).expect("a probability"), seed: 3 };
        let mut sent = |seed| {
            config.rng_seed = seed;
            let (mut network, mut sent) = (Network::new(&config, 8), Vec::new());
            // The first handshakes are lost, and retransmitted.
            network.drivers[0].handle_request(Duration::ZERO, Request::Broadcast("first".into()));
            while network.drivers[0].poll_transmit(1).is_some() {}
            network.run(30, 20, |to, bytes| sent.push((to, bytes.to_vec())));
            assert!(network.accepted() > 0 && network.drivers[0].counters().outgoing.lost > 0);
            sent
        };
        let first = sent(1);
        assert!((0..5).all(|_| sent(1) == first));
        assert!(sent(2) != first);
    }
}

#[test]
fn nothing_is_allocated_in_the_steady_state() {
    for config in configs() {
        let mut network = Network::new(&config, 3);
        network.run(300, 500, |_, _| {});
        let before = network.accepted();
        let (calls, ..) = allocations(|| network.run(300, 500, |_, _| {}));
        assert!(network.accepted() - before >= 1200);
        assert_eq!(calls, 0);
    }
}

#[test]
fn a_payload_that_is_kept_holds_little_more_than_its_datagram() {
    let mut config = DriverConfig::default();
    config.max_datagram = 10_000;
    for length in [100, 1150, 9000] {
        let mut network = Network::new(&config, 2);
        network.keeps_notices = true;
        network.run(300, length, |_, _| {});
        network.drivers.iter_mut().for_each(|driver| while driver.poll_notice().is_some() {});
        let before = network.accepted();
        let (_, bytes, ()) = allocations(|| network.run(100, length, |_, _| {}));
        let most = (network.accepted() - before) * (length + 100);
        assert!((200 * length..=most).contains(&bytes), "{length}: {bytes} of {most}");
    }
}

#[test]
fn frames_for_a_silent_peer_expire_and_are_counted() {
    let mut driver = driver(&DriverConfig::default(), 0, 2).expect("valid settings");
    driver.handle_request(Duration::ZERO, Request::Broadcast("hello".into()));
    while driver.is_handshaking() {
        let deadline = driver.poll_timeout().expect("a handshake has a deadline");
        assert!(deadline < Duration::from_secs(60));
        driver.handle_timeout(deadline);
        while driver.poll_transmit(1).is_some() {}
    }
    let outgoing = driver.counters().outgoing;
    assert_eq!((outgoing.sent, outgoing.unanswered), (0, 1));
    assert!(outgoing.greetings > 1);
}

#[test]
fn a_mismatch_is_reported_once_a_minute() {
    let mut config = DriverConfig::default();
    let mut network = Network::new(&config, 2);
    config.max_datagram = 500;
    network.drivers[1] = driver(&config, 1, 2).expect("valid settings");
    let expected = (peer(0).address(), Mismatch::MaxDatagram { ours: 500, theirs: None });
    for reports in [1, 0, 1] {
        network.run(5, 1000, |_, _| {});
        let receiver = &mut network.drivers[1];
        assert_eq!(
            receiver.last_dropped(),
            Some(Dropped::Frame(Refused::Oversized { limit: 500 }))
        );
        assert!(iter::from_fn(|| receiver.poll_mismatch()).eq(iter::repeat_n(expected, reports)));
        network.now += Duration::from_secs(40);
    }
}

#[test]
fn a_trace_replays_and_is_taken_once() {
    let mut config = DriverConfig::default();
    config.recording = Some(Recording::new(Title { machine: "flood".into(), about: "".into() }));
    let mut network = Network::new(&config, 2);
    network.run(10, 20, |_, _| {});
    let trace = network.drivers[1].take_trace().expect("it records");
    let (_, entries) = Title::read(&trace).expect("a trace");
    assert!(replay::<SocketPeer, Machine>(entries).expect("it replays").steps > 20);
    assert_eq!(network.drivers[1].take_trace(), None);
}

#[test]
fn invalid_settings_are_refused() {
    let mut config = DriverConfig::default();
    assert_eq!(config.validate(Epoch::UNKNOWN), Err(DriverError::Epoch));
    config.tick = Duration::ZERO;
    assert_eq!(driver(&config, 0, 1).err(), Some(DriverError::Tick));
    config.max_datagram = 1;
    assert_eq!(driver(&config, 0, 1).err(), Some(DriverError::MaxDatagram { given: 1 }));
}
