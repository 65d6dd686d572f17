//! A minimal driver without tokio: a thread, a UDP socket and a map of timers for each of three
//! nodes. Node 0 publishes a message, and each node delivers it.
//!
//! Run it with `cargo run --example embed`.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::io::ErrorKind::{ConnectionReset, Interrupted, TimedOut, WouldBlock};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::num::NonZeroU16;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use rumormill::bytes::Bytes;
use rumormill::protocols::periodic_gossip::{Mode, PeriodicGossip, Request, Settings};
use rumormill::rand::{SeedableRng, rngs::Xoshiro256PlusPlus};
use rumormill::rumor::Notice;
use rumormill::seen::Memory;
use rumormill::wire::{DEFAULT_MAX_DATAGRAM, Header, Label, Wire, decode_frame, encode_frame};
use rumormill::{
    Effect, Effects, Epoch, Event, FromRng, Neighborhood, Node, Protocol, SocketPeer, Ticks,
};

/// How long a tick lasts. Protocols count time in ticks.
const TICK: Duration = Duration::from_millis(1);

const MESSAGE: &str = "It runs without tokio.";

/// A protocol with its I/O: a socket, timers and a random generator.
struct Driver<X: Protocol<SocketPeer>> {
    node: Node<SocketPeer, X>,
    socket: UdpSocket,
    /// A timer has one deadline. Setting it again replaces the deadline.
    timers: BTreeMap<X::Timer, Instant>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<SocketPeer, X>,
    notices: Sender<X::Notice>,
}

impl<X: Protocol<SocketPeer>> Driver<X>
where
    X::Message: Wire,
{
    /// One step: an event goes in, and all effects are carried out in their order.
    fn step(&mut self, event: Event<SocketPeer, X>) -> io::Result<()> {
        self.node.handle(event, &mut self.random, &mut self.effects);
        let from = self.node.me().epoch();
        for effect in self.effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    for peer in to.iter() {
                        let header = Header { label: Label::default(), from, to: peer.epoch() };
                        let mut frame = Vec::new();
                        encode_frame(&header, &message, &mut frame);
                        self.socket.send_to(&frame, peer.address())?;
                    }
                }
                Effect::Arm { timer, after } => {
                    self.timers.insert(timer, Instant::now() + TICK * after.0);
                }
                Effect::Disarm { timer } => {
                    self.timers.remove(&timer);
                }
                // The receiver is gone when the program ends.
                Effect::Notify(notice) => drop(self.notices.send(notice)),
            }
        }
        Ok(())
    }

    /// Starts the node, then handles timers and messages until `stop` is set.
    fn run(&mut self, request: Option<X::Request>, stop: &AtomicBool) -> io::Result<()> {
        self.step(Event::Start)?;
        if let Some(request) = request {
            self.step(Event::Request(request))?;
        }
        let mut buffer = [0; DEFAULT_MAX_DATAGRAM];
        while !stop.load(Ordering::Relaxed) {
            let now = Instant::now();
            let next = self.timers.iter().min_by_key(|(_, deadline)| **deadline);
            let next = next.map(|(&timer, &deadline)| (timer, deadline));
            if let Some((timer, _)) = next.filter(|(_, deadline)| *deadline <= now) {
                self.timers.remove(&timer);
                self.step(Event::Timer(timer))?;
                continue;
            }
            // A timeout of zero would be an error.
            let wait = next.map_or(TICK, |(_, deadline)| deadline - now).max(TICK);
            self.socket.set_read_timeout(Some(wait))?;
            match self.socket.recv_from(&mut buffer) {
                Ok((length, source)) => self.receive(&buffer[..length], source)?,
                Err(error) if matches!(error.kind(), WouldBlock | TimedOut | Interrupted) => {}
                // Windows reports here that an earlier datagram went to a closed port.
                Err(error) if error.kind() == ConnectionReset => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Ignores datagrams that are not frames, or are addressed to another epoch of this node.
    fn receive(&mut self, datagram: &[u8], source: SocketAddr) -> io::Result<()> {
        let datagram = Bytes::copy_from_slice(datagram);
        let Ok((header, message)) = decode_frame(&Label::default(), &datagram) else {
            return Ok(());
        };
        let is_for_me = [Epoch::UNKNOWN, self.node.me().epoch()].contains(&header.to);
        if header.from == Epoch::UNKNOWN || !is_for_me {
            return Ok(());
        }
        let from = SocketPeer::new(source, header.from);
        self.step(Event::Message { from, message })
    }
}

fn settings() -> Settings {
    Settings {
        mode: Mode::PushPull,
        fanout: 1,
        period: Ticks(50),
        hot: NonZeroU16::new(50).into(),
        buffer: 16,
        max_message: 1000,
        memory: Memory { origins: 100, forget_after: None },
    }
}

/// Runs three nodes until each has delivered the message; returns what they delivered.
fn run() -> Result<Vec<Bytes>, Box<dyn Error>> {
    // A restarted process is a new peer: its epoch is greater than the one before.
    let epoch = Epoch(SystemTime::UNIX_EPOCH.elapsed()?.as_millis().try_into()?);
    let sockets = (0..3).map(|_| UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)));
    let sockets = sockets.collect::<io::Result<Vec<_>>>()?;
    let address = |socket: &UdpSocket| Ok(SocketPeer::new(socket.local_addr()?, epoch));
    let peers = sockets.iter().map(address).collect::<io::Result<Vec<_>>>()?;

    let (notices, received) = channel();
    let stop = &AtomicBool::new(false);
    thread::scope(|threads| {
        let mut running = Vec::new();
        for (number, socket) in (0..).zip(sockets) {
            let view = Neighborhood::of(peers[number], peers.iter().copied());
            let mut driver = Driver {
                node: Node::new(view, PeriodicGossip::new(settings())),
                socket,
                timers: BTreeMap::new(),
                // With the same seed, all nodes would draw the same numbers.
                random: FromRng(Xoshiro256PlusPlus::seed_from_u64(epoch.0 + number as u64)),
                effects: Effects::new(),
                notices: notices.clone(),
            };
            let request = (number == 0).then(|| Request::Publish(MESSAGE.into()));
            running.push(threads.spawn(move || {
                let ended = driver.run(request, stop);
                // A node that fails stops the others.
                stop.store(true, Ordering::Relaxed);
                ended
            }));
        }
        drop(notices);
        let payload = |notice| match notice {
            Notice::Delivered(rumor) => Some(rumor.payload),
            _ => None,
        };
        let delivered = received.iter().filter_map(payload).take(running.len()).collect();
        stop.store(true, Ordering::Relaxed);
        for node in running {
            node.join().map_err(|_| "a node panicked")??;
        }
        Ok(delivered)
    })
}

fn main() -> Result<(), Box<dyn Error>> {
    for payload in run()? {
        println!("delivered: {payload:?}");
    }
    Ok(())
}

#[test]
fn each_node_delivers_the_message() -> Result<(), Box<dyn Error>> {
    assert_eq!(run()?, [MESSAGE; 3]);
    Ok(())
}
