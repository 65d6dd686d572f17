//! Sends the messages of the broadcast trees over [paths](crate::transport::path), and measures round trips.
//!
//! Release f6fc386 and the low-level API have no paths. So a peer gets plain messages, paced only by its
//! credit, until it has shown that it has them: by joining, or by its answer to a [`hello`].
//! Probes, confirmations and polls never wait in a path.

mod bulk;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::net::{Ipv4Addr, SocketAddr};
use core::time::Duration;

use bytes::Bytes;
use hashbrown::hash_map::{Entry, HashMap};

use super::frame::Frame;
use super::{Config, Endpoint, MAX_MEMBERS, Message, Warning, predecessor};
use crate::SocketPeer;
use crate::driver::Driver;
use crate::protocols::membership::{self, Kind};
use crate::protocols::streams::{self, ANY};
use crate::stacks::standard::Standard;
use crate::stacks::{delivery, provider};
use crate::transport::path::{
    self, FRAGMENT, Fragment, Incoming, Packet, Receiver, Rtt, Scratch, Sender,
};
use crate::wire::{MAX_LABEL, MAX_OVERHEAD, Reader, Wire};

/// The most paths. Our choice: all members, and clients.
const CAPACITY: usize = 2 * MAX_MEMBERS as usize;

/// The most messages that wait in one path, and in all. Our choices: the credit of 32 streams, and 10 MB.
/// A path with a short queue is not held to the second limit.
const QUEUE: usize = 8192;
const ALL_QUEUES: usize = 65_536;
const SHORT_QUEUE: usize = 16;

/// The most bytes that wait for earlier chunks, in all paths. Our choice: four windows.
const REORDERED: usize = 4 << 20;

const HELLO_INTERVAL: Duration = Duration::from_secs(1);

/// After this idle time, the path to a node that is not a neighbour is dropped.
const IDLE: Duration = Duration::from_secs(30);

pub(super) struct Paths {
    /// Its order has no effect.
    table: HashMap<SocketPeer, Box<Path>>,
    /// The paths that may have something to send.
    ready: Vec<SocketPeer>,
    /// When to look at a path again. This may be earlier than necessary.
    deadlines: BTreeSet<(Duration, SocketPeer)>,
    /// The most bytes of a packet.
    limit: usize,
    max_datagram: usize,
    /// The round trips of all paths, as a guess for a new one.
    typical: Rtt,
    /// No forgotten path has used this number.
    first_number: u64,
    /// The sums of what waits in the senders and in the receivers.
    queued: usize,
    reordered: usize,
    /// The paths on which many bulk frames may wait, and the bytes of incomplete ones.
    backlogged: BTreeSet<SocketPeer>,
    reassembling: usize,
    scratch: Scratch,
    /// The target, the number and the time of the latest ping.
    ping: Option<(SocketPeer, u16, Duration)>,
}

struct Path {
    sender: Sender,
    receiver: Receiver,
    incoming: Incoming,
    /// When the peer may be asked again whether it supports paths.
    next_hello: Duration,
    is_ready: bool,
    deadline: Option<Duration>,
    used_at: Duration,
}

impl Path {
    fn say_hello(
        &mut self,
        now: Duration,
        to: SocketPeer,
        driver: &mut Driver<Standard<SocketPeer>>,
    ) {
        if !self.sender.is_open && self.next_hello <= now {
            self.next_hello = now + HELLO_INTERVAL;
            driver.send(now, &[to], &wrap(hello()));
        }
    }
}

/// Asks whether the receiver supports paths. A node that does not reads it as unsubscribing from an
/// unknown stream.
fn hello() -> path::Message {
    let unspecified = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    streams::Message::Stop { origin: SocketPeer::contact(unspecified) }
}

fn wrap(message: path::Message) -> Message {
    Message::Delivery(delivery::Message::Streams(message))
}

/// Whether the driver leaves this message to [`Endpoint::flush_paths`].
pub(super) fn is_diverted(message: &Message) -> bool {
    match message {
        Message::Delivery(delivery::Message::Streams(message)) => message.is_of_tree(),
        Message::Neighbors(provider::Message::List(it)) => {
            matches!(it.kind, Kind::Ping { prober: None, .. }) || predecessor::may_be_recall(it)
        }
        _ => false,
    }
}

fn probe(message: &Message) -> Option<&Kind<SocketPeer>> {
    match message {
        Message::Neighbors(provider::Message::List(membership::Message { kind, .. })) => Some(kind),
        _ => None,
    }
}

impl Paths {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            table: HashMap::new(),
            ready: Vec::new(),
            deadlines: BTreeSet::new(),
            limit: config.max_datagram - (MAX_OVERHEAD - MAX_LABEL + config.label.len()),
            max_datagram: config.max_datagram,
            typical: Rtt::default(),
            first_number: 0,
            queued: 0,
            reordered: 0,
            backlogged: BTreeSet::new(),
            reassembling: 0,
            scratch: Scratch::default(),
            ping: None,
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// Acts on the path to a peer, which is created if there is capacity. The next flush visits it.
    fn with<T>(
        &mut self,
        now: Duration,
        peer: SocketPeer,
        act: impl FnOnce(&mut Path) -> T,
    ) -> Option<T> {
        let is_full = self.table.len() >= CAPACITY;
        let path = match self.table.entry(peer) {
            Entry::Vacant(_) if is_full => return None,
            entry => entry.or_insert_with(|| {
                Box::new(Path {
                    sender: Sender::new(
                        self.first_number,
                        self.typical.as_guess(),
                        self.max_datagram,
                    ),
                    receiver: Receiver::default(),
                    incoming: Incoming::default(),
                    next_hello: now,
                    is_ready: false,
                    deadline: None,
                    used_at: now,
                })
            }),
        };
        if path.sender.rtt.measured().is_none() {
            path.sender.rtt = self.typical.as_guess();
        }
        if !core::mem::replace(&mut path.is_ready, true) {
            self.ready.push(peer);
        }
        path.used_at = now;
        let (queued, reordered) = (path.sender.queued(), path.receiver.buffered());
        let result = act(path);
        self.queued = self.queued + path.sender.queued() - queued;
        self.reordered = self.reordered + path.receiver.buffered() - reordered;
        Some(result)
    }

    /// Records that the peer supports paths.
    pub(super) fn open(&mut self, now: Duration, peer: SocketPeer) {
        self.with(now, peer, |path| path.sender.is_open = true);
    }

    /// Frees the memory of idle paths, and forgets those to former neighbours.
    pub(super) fn review(&mut self, now: Duration, is_neighbor: impl Fn(&SocketPeer) -> bool) {
        self.table.retain(|peer, path| {
            let is_idle = !path.is_ready && path.deadline.is_none();
            // Bulk frames wait for the answer to one hello.
            if is_idle && (path.sender.is_open || path.next_hello <= now) {
                path.sender.clear();
                self.backlogged.remove(peer);
            }
            if now >= path.used_at + IDLE {
                self.reassembling -= core::mem::take(&mut path.incoming).buffered();
            }
            let is_kept = !is_idle || now < path.used_at + IDLE || is_neighbor(peer);
            if !is_kept {
                self.first_number = self.first_number.max(path.sender.next_number());
                self.reordered -= path.receiver.buffered();
            }
            is_kept
        });
    }
}

impl Endpoint {
    /// The smoothed round-trip time to a peer, from acknowledgements and probes. `None` before the first.
    #[must_use]
    pub fn rtt(&self, id: SocketPeer) -> Option<Duration> {
        self.paths.table.get(&id)?.sender.rtt.measured()
    }

    /// Learns from a message for the machine. Returns whether the machine gets it.
    pub(super) fn observe(&mut self, from: SocketPeer, message: &Message) -> bool {
        let (paths, now) = (&mut self.paths, self.now);
        let (origin, next) = match message {
            Message::Delivery(delivery::Message::Streams(message)) => match *message {
                streams::Message::Stop { .. } if *message == hello() => {
                    paths.open(now, from);
                    self.driver.send(now, &[from], &Frame::Path(Packet::default()));
                    return false;
                }
                streams::Message::Stop { origin } => (origin, ANY),
                streams::Message::Want { origin, next, .. }
                    if next != ANY && message.is_of_tree() =>
                {
                    (origin, next)
                }
                _ => return true,
            },
            _ => {
                if let Some(&Kind::Ack { number, prober: None }) = probe(message)
                    && let Some((.., sent)) =
                        paths.ping.take_if(|it| (it.0, it.1) == (from, number))
                {
                    paths.typical.update(now - sent);
                    paths.with(now, from, |path| path.sender.rtt.update(now - sent));
                }
                return true;
            }
        };
        if paths.queued > 0 && paths.table.contains_key(&from) {
            paths.with(now, from, |path| path.sender.cancel(origin, next));
        }
        true
    }

    /// While earlier segments wait for their turn, the chunk is ignored. That slows its sender.
    pub(super) fn on_packet(&mut self, from: SocketPeer, Packet { ack, serial, data }: Packet) {
        let (now, may_wait) = (self.now, self.paths.reordered < REORDERED);
        let serial = serial.filter(|_| !self.inbound.is_full());
        let received = self.paths.with(now, from, |Path { sender, receiver, .. }| {
            sender.is_open = true;
            let sample = ack.and_then(|ack| sender.on_ack(now, &ack));
            (sample, serial.map(|serial| receiver.on_packet(now, serial, data, may_wait)))
        });
        let Some((sample, chunks)) = received else { return };
        sample.inspect(|sample| self.paths.typical.update(*sample));
        chunks.into_iter().flatten().for_each(|messages| self.receive_encoded(from, &messages));
    }

    fn receive_encoded(&mut self, from: SocketPeer, messages: &Bytes) {
        let mut reader = Reader::new(messages);
        while reader.remaining() > 0 {
            if reader.take_if(FRAGMENT) {
                let Ok(fragment) = Fragment::decode(&mut reader) else {
                    return self.refuse_garbled();
                };
                self.receive_fragment(from, fragment);
                continue;
            }
            let Ok(message) = path::Message::decode(&mut reader) else {
                return self.refuse_garbled();
            };
            self.adjust_flow();
            self.receive_message(from, wrap(message));
            self.drain();
        }
    }

    fn refuse_garbled(&mut self) {
        self.metrics.refuse("a path has carried a garbled message");
    }

    pub(super) fn handle_path_timeouts(&mut self) {
        while let Some(&(at, peer)) = self.paths.deadlines.first().filter(|it| it.0 <= self.now) {
            self.paths.deadlines.remove(&(at, peer));
            self.paths.with(self.now, peer, |path| {
                path.deadline = None;
                path.sender.handle_timeout(self.now);
            });
        }
    }

    /// Queues what the machine has sent, and transmits what the paths allow.
    pub(super) fn flush_paths(&mut self) {
        while let Some((to, mut message)) = self.driver.poll_diverted() {
            if let Message::Delivery(delivery::Message::Streams(message)) = message {
                self.enqueue(to, message);
                continue;
            } else if let Some(&Kind::Ping { number, .. }) = probe(&message) {
                self.paths.ping = Some((to, number, self.now));
            } else if let Message::Neighbors(provider::Message::List(recall)) = &mut message {
                self.name_sought(to, recall);
            }
            self.driver.send(self.now, &[to], &message);
        }
        for index in 0..self.paths.ready.len() {
            self.flush_path(self.paths.ready[index]);
        }
        self.paths.ready.clear();
    }

    fn enqueue(&mut self, to: SocketPeer, message: path::Message) {
        let (now, mut message) = (self.now, Some(message));
        let most = if self.paths.queued < ALL_QUEUES { QUEUE } else { SHORT_QUEUE };
        self.paths.with(now, to, |path| match message.take_if(|_| path.sender.is_open) {
            Some(message) if path.sender.queued() < most => path.sender.push(message),
            Some(_) => self.metrics.discarded_segments += 1,
            None => path.say_hello(now, to, &mut self.driver),
        });
        message.into_iter().for_each(|plain| self.driver.send(now, &[to], &wrap(plain)));
    }

    fn flush_path(&mut self, peer: SocketPeer) {
        let Paths { table, deadlines, scratch, queued, limit, .. } = &mut self.paths;
        let (Some(path), now) = (table.get_mut(&peer), self.now) else { return };
        let Path { sender, receiver, is_ready, deadline, .. } = &mut **path;
        let mut send = |packet| self.driver.send(now, &[peer], &Frame::Path(packet));
        let (dropped, before) = (sender.reduce(now), sender.queued());
        while let Some(mut packet) = sender.poll(now, *limit, scratch) {
            match receiver.take_ack(now) {
                Some(ack) if sender.fits(now, *limit, &packet, &ack) => packet.ack = Some(ack),
                Some(ack) => send(Packet { ack: Some(ack), ..Packet::default() }),
                None => {}
            }
            send(packet);
        }
        if receiver.ack_deadline().is_some_and(|at| at <= now) {
            send(Packet { ack: receiver.take_ack(now), ..Packet::default() });
        }
        (*is_ready, *queued) = (false, *queued + sender.queued() - before);

        let next = sender.deadline().into_iter().chain(receiver.ack_deadline()).min();
        if let Some(next) = next.filter(|next| deadline.is_none_or(|at| *next < at)) {
            deadline.replace(next).inspect(|at| _ = deadlines.remove(&(*at, peer)));
            deadlines.insert((next, peer));
        }
        let backlog = sender.bulk.bytes();
        self.paths.note_backlog(peer, backlog);
        if let Some(bytes) = dropped {
            self.warn(Warning::LargeDatagramsLost { to: self.describe(peer), bytes });
        }
    }
}
