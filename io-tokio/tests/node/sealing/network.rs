//! A network in memory, between nodes that encrypt.

use std::collections::VecDeque;
use std::net::SocketAddr;

use rumormill_contract::SocketPeer;
use rumormill_contract::wire::Label;
use rumormill_protocols::driver::session::{OpenError, Opened, Sealed, Sessions};
use rumormill_tokio::KeyRing;

use crate::support::plain_sessions;

/// A ring whose keys consist of one repeated byte each; the first one is active.
pub(crate) fn ring(keys: &[u8]) -> KeyRing {
    let keys: Vec<_> = keys.iter().map(|byte| format!("{byte:02x}").repeat(32)).collect();
    keys.join("\n").parse().expect("a ring")
}

pub(crate) fn label(text: &str) -> Label {
    Label::new(text).expect("it is short")
}

pub(crate) fn address(host: usize) -> SocketAddr {
    let [_, _, high, low] = (host as u32).to_be_bytes();
    ([10, 0, high, low], 7000).into()
}

pub(crate) fn peer(host: usize) -> SocketPeer {
    SocketPeer::contact(address(host))
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Datagram {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) bytes: Vec<u8>,
}

/// Nodes that use their sessions as the driver does.
pub(crate) struct Network {
    pub(crate) nodes: Vec<Sessions>,
    processes: u64,
    pub(crate) in_flight: VecDeque<Datagram>,
    /// All datagrams that were ever sent.
    pub(crate) recorded: Vec<Datagram>,
    /// The frames that arrived, with their sender and their receiver.
    pub(crate) arrived: Vec<(usize, usize, Vec<u8>)>,
    pub(crate) refusals: Vec<OpenError>,
    /// Frames that were dropped before they were sent.
    pub(crate) dropped: usize,
}

impl Network {
    pub(crate) fn new(nodes: usize) -> Self {
        let mut network = Self {
            nodes: Vec::new(),
            processes: 0,
            in_flight: VecDeque::new(),
            recorded: Vec::new(),
            arrived: Vec::new(),
            refusals: Vec::new(),
            dropped: 0,
        };
        network.nodes = (0..nodes).map(|_| network.process(&ring(&[1]), "tests")).collect();
        network
    }

    /// Nodes without a key.
    pub(crate) fn without_key(nodes: usize) -> Self {
        let mut network = Self::new(0);
        network.nodes = (0..nodes).map(|_| plain_sessions(label("tests"))).collect();
        network
    }

    /// The sessions of a new process, with a fresh secret.
    pub(crate) fn process(&mut self, keys: &KeyRing, cluster: &str) -> Sessions {
        self.processes += 1;
        let mut secret = [0; 32];
        secret[..8].copy_from_slice(&self.processes.to_be_bytes());
        Sessions::new(Some(keys), label(cluster), &secret).expect("this build encrypts")
    }

    pub(crate) fn restart(&mut self, node: usize) {
        self.nodes[node] = self.process(&ring(&[1]), "tests");
    }

    pub(crate) fn send(&mut self, from: usize, to: usize, frame: &[u8]) {
        let mut bytes = Vec::new();
        let sealed = self.nodes[from].seal(peer(to), frame, &mut bytes);
        if sealed != Sealed::No {
            self.transmit(from, to, bytes);
        }
        if sealed != Sealed::Yes {
            let hello = self.nodes[from].connect(peer(to));
            hello.into_iter().for_each(|hello| self.transmit(from, to, hello.to_vec()));
        }
        if sealed == Sealed::No && !self.nodes[from].wait(peer(to), frame) {
            self.dropped += 1;
        }
    }

    fn transmit(&mut self, from: usize, to: usize, bytes: Vec<u8>) {
        let datagram = Datagram { from, to, bytes };
        self.recorded.push(datagram.clone());
        self.in_flight.push_back(datagram);
    }

    /// Intercepts the next datagram in flight.
    pub(crate) fn take(&mut self) -> Datagram {
        self.in_flight.pop_front().expect("it was sent")
    }

    /// Delivers one datagram.
    pub(crate) fn deliver(&mut self, Datagram { from, to, mut bytes }: Datagram) {
        let reply = match self.nodes[to].open(&mut bytes, address(from)) {
            Ok(Opened::Frame(place)) => {
                self.arrived.push((from, to, bytes[place].to_vec()));
                None
            }
            Ok(Opened::Handshake { reply }) => reply,
            Err(reason) => {
                self.refusals.push(reason);
                Sessions::error_reply(&bytes, reason)
            }
        };
        reply.into_iter().for_each(|reply| self.transmit(to, from, reply.to_vec()));
        for frame in self.nodes[to].take_waiting(peer(from)) {
            self.send(to, from, &frame);
        }
    }

    /// Delivers all datagrams, and those that they cause.
    pub(crate) fn settle(&mut self) {
        while let Some(datagram) = self.in_flight.pop_front() {
            self.deliver(datagram);
        }
    }

    /// 100 ms pass.
    pub(crate) fn tick(&mut self) {
        for from in 0..self.nodes.len() {
            let mut due = Vec::new();
            self.dropped += self.nodes[from].tick(|to, datagram| due.push((to, datagram)));
            for (to, datagram) in due {
                let to = (0..self.nodes.len()).find(|&host| peer(host) == to);
                self.transmit(from, to.expect("a node"), datagram.to_vec());
            }
        }
    }

    /// The frames that arrived since the last call.
    pub(crate) fn take_arrived(&mut self) -> Vec<(usize, usize, Vec<u8>)> {
        std::mem::take(&mut self.arrived)
    }
}
