//! Simulates flows that always have data to send, and share a link with a tail-drop queue.

use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::time::Duration;

use bytes::Bytes;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_protocols::protocols::path::MtuDiscovery;

use super::cubic::{Cubic, Fate};
use crate::transport::path::{Bulk, Packet, Receiver, Rtt, Scratch, Sender};

pub(super) const MS: Duration = Duration::from_millis(1);
const STEP: Duration = Duration::from_micros(100);
const DATAGRAM: usize = 1200;
static FRAME: [u8; 20_000] = [0; 20_000];

pub(super) struct Bottleneck {
    pub(super) now: Duration,
    /// The rate, in Mbit/s.
    pub(super) rate: f64,
    pub(super) rtt: Duration,
    /// The longest wait in the queue.
    queue: Duration,
    pub(super) loss: f64,
    /// The probability that a packet of more than 1,500 bytes is lost.
    pub(super) large_loss: f64,
    /// The longest random delay. It does not reorder the packets of a flow.
    pub(super) jitter: Duration,
    /// The longest random delay that does reorder the packets of a path.
    pub(super) scatter: Duration,
    /// The share of a path's packets that later ones overtake, and their extra delay.
    pub(super) late: (f64, Duration),
    pub(super) idle_at: Duration,
    offered: u32,
    dropped: u32,
    random: Xoshiro256PlusPlus,
}

pub(super) trait Flow {
    /// Receives and sends what is due, and returns the number of bytes delivered.
    fn step(&mut self, link: &mut Bottleneck) -> usize;
}

impl Bottleneck {
    pub(super) fn new(rate: f64, rtt: Duration, queue: Duration) -> Self {
        Self {
            now: Duration::ZERO,
            rate,
            rtt,
            queue,
            loss: 0.0,
            large_loss: 0.0,
            jitter: 2 * STEP,
            scatter: Duration::ZERO,
            late: (0.0, Duration::ZERO),
            idle_at: Duration::ZERO,
            offered: 0,
            dropped: 0,
            random: SeedableRng::seed_from_u64(1),
        }
    }

    /// Runs the flows, and returns the share of the link's rate that each has delivered.
    pub(super) fn run(&mut self, seconds: u32, flows: &mut [&mut dyn Flow]) -> Vec<f64> {
        let capacity = self.rate * 1e6 / 8.0 * f64::from(seconds);
        let mut shares = alloc::vec![0.0; flows.len()];
        let end = self.now + 1000 * seconds * MS;
        while self.now < end {
            for (flow, share) in flows.iter_mut().zip(&mut shares) {
                *share += flow.step(self) as f64 / capacity;
            }
            self.now += STEP;
        }
        shares
    }

    /// The share of the packets that found the queue full.
    pub(super) fn drop_rate(&self) -> f64 {
        f64::from(self.dropped) / f64::from(self.offered)
    }

    /// When a packet that is sent now arrives; `None` if it is lost.
    pub(super) fn pass(&mut self, bytes: usize) -> Option<Duration> {
        if bytes > 1500 && self.random.random_bool(self.large_loss) {
            return None;
        }
        self.offered += 1;
        if self.idle_at > self.now + self.queue {
            self.dropped += 1;
            return None;
        }
        let transmission = Duration::from_secs_f64(8e-6 * bytes as f64 / self.rate);
        self.idle_at = self.idle_at.max(self.now) + transmission;
        let delay = self.rtt / 2 + self.jitter.mul_f64(self.random.random());
        (!self.random.random_bool(self.loss)).then_some(self.idle_at + delay)
    }

    /// The extra delay of a packet, during which later packets can overtake it.
    fn detour(&mut self) -> Duration {
        let (share, delay) = self.late;
        if share > 0.0 && self.random.random_bool(share) {
            delay
        } else if self.scatter > Duration::ZERO {
            self.scatter.mul_f64(self.random.random())
        } else {
            Duration::ZERO
        }
    }
}

/// Both ends of a path, and the packets between them with their arrival times.
pub(super) struct Path {
    pub(super) sender: Sender,
    receiver: Receiver,
    scratch: Rc<RefCell<Scratch>>,
    /// The time between two runs of the sender's driver.
    pub(super) period: Duration,
    runs_at: Duration,
    pub(super) discovers_mtu: bool,
    /// Whether the application has stopped adding data.
    pub(super) is_idle: bool,
    /// When the latest packet would arrive without a detour.
    arrives_at: Duration,
    outbound: VecDeque<(Duration, Packet)>,
    inbound: VecDeque<(Duration, Packet)>,
}

impl Path {
    pub(super) fn new() -> Self {
        Self {
            sender: Sender::new(0, Rtt::default(), DATAGRAM),
            receiver: Receiver::new(true),
            scratch: Rc::default(),
            period: STEP,
            discovers_mtu: false,
            is_idle: false,
            runs_at: Duration::ZERO,
            arrives_at: Duration::ZERO,
            outbound: VecDeque::new(),
            inbound: VecDeque::new(),
        }
    }

    /// Paths that begin at the same node.
    pub(super) fn of_one_node(count: usize) -> Vec<Self> {
        let scratch = Rc::default();
        (0..count).map(|_| Self { scratch: Rc::clone(&scratch), ..Self::new() }).collect()
    }

    fn send(&mut self, link: &mut Bottleneck) {
        let now = link.now;
        while let Some((_, packet)) = self.inbound.pop_front_if(|it| it.0 <= now) {
            packet.ack.and_then(|ack| self.sender.on_ack(now, &ack));
            packet.mtu.and_then(|answer| self.sender.mtu.discovery.on_message(answer));
        }
        self.sender.handle_timeout(now);
        // A sender that has given up tries again at once.
        self.sender.is_open = true;
        while !self.is_idle && self.sender.bulk.bytes() < 2 << 20 {
            self.sender.bulk.push(Bulk::of(Bytes::from_static(&FRAME), Bytes::new()));
        }
        let scratch = self.scratch.clone();
        while let Some(packet) = self.sender.poll(now, DATAGRAM, &mut scratch.borrow_mut()) {
            let bytes = packet.data.as_ref().map_or(0, |data| data.chunk.size());
            self.transmit(link, packet, bytes);
        }
        if self.discovers_mtu
            && let Some(probe) = self.sender.take_mtu_probe(now, DATAGRAM)
        {
            let packet = Packet { mtu: Some(probe), ..Packet::default() };
            self.transmit(link, packet, probe.padding());
        }
    }

    fn transmit(&mut self, link: &mut Bottleneck, packet: Packet, bytes: usize) {
        let Some(at) = link.pass(bytes) else { return };
        self.arrives_at = self.arrives_at.max(at);
        let at = self.arrives_at + link.detour();
        self.outbound.insert(self.outbound.partition_point(|it| it.0 <= at), (at, packet));
    }

    fn receive(&mut self, link: &Bottleneck) -> usize {
        let now = link.now;
        let mut delivered = 0;
        while let Some((_, packet)) = self.outbound.pop_front_if(|it| it.0 <= now) {
            if let Some(probe) = packet.mtu {
                let mtu = MtuDiscovery::default().on_message(probe);
                self.inbound.push_back((now + link.rtt / 2, Packet { mtu, ..Packet::default() }));
            }
            if let Some(serial) = packet.serial {
                self.receiver.on_packet(now, serial, packet.data, true, |it| delivered += it.len());
            }
        }
        if self.receiver.ack_deadline().is_some_and(|at| at <= now) {
            let ack = self.receiver.take_ack(now);
            self.inbound.push_back((now + link.rtt / 2, Packet { ack, ..Packet::default() }));
        }
        delivered
    }
}

impl Flow for Path {
    fn step(&mut self, link: &mut Bottleneck) -> usize {
        if self.runs_at <= link.now {
            self.runs_at = link.now + self.period;
            self.send(link);
        }
        self.receive(link)
    }
}

impl Flow for Cubic {
    fn step(&mut self, link: &mut Bottleneck) -> usize {
        self.send(link.now, link.rtt, |bytes| {
            let arrival = link.pass(bytes);
            let known_at = arrival.map_or(link.idle_at + link.rtt, |at| at + link.rtt / 2);
            Fate { known_at, is_lost: arrival.is_none() }
        })
    }
}
