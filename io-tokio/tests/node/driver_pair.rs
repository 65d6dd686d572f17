//! Two drivers without sockets, in simulated time.

use std::time::Duration;

use rumormill_contract::{Neighborhood, Node, Peer as _, SocketPeer};
use rumormill_protocols::driver::{Driver, DriverConfig};

use crate::parrot::{Notice, Parrot, Request};
use crate::support::{EPOCH, label};

pub(crate) fn peer(host: usize) -> SocketPeer {
    SocketPeer::new(([127, 0, 0, 1], 7000 + host as u16).into(), EPOCH)
}

pub(crate) fn base_config() -> DriverConfig {
    let mut config = DriverConfig::default();
    config.label = label();
    config
}

/// Host 0 or 1, which knows the other one.
pub(crate) struct Host {
    pub(crate) driver: Driver<Parrot>,
    other: SocketPeer,
    now: Duration,
}

impl Host {
    pub(crate) fn new(host: usize, config: &DriverConfig) -> Self {
        let (other, now) = (peer(1 - host), Duration::ZERO);
        let node = Node::new(Neighborhood::of(peer(host), [other.to_contact()]), Parrot::default());
        Self {
            driver: Driver::new(config, node, &[host as u8; 32], now).expect("valid settings"),
            other,
            now,
        }
    }

    pub(crate) fn say(&mut self, word: &[u8]) {
        self.driver.handle_request(self.now, Request::Say(word.to_vec().into()));
    }

    pub(crate) fn receive(&mut self, datagram: &[u8]) {
        self.driver.handle_datagram(self.now, self.other.address(), &mut datagram.to_vec());
    }

    /// Lets `ticks` intervals of 100 ms pass.
    pub(crate) fn tick(&mut self, ticks: usize) {
        for _ in 0..ticks {
            self.now += Duration::from_millis(100);
            self.driver.handle_timeout(self.now);
        }
    }

    /// Lets minutes pass in which the driver does not run.
    pub(crate) fn pause(&mut self, minutes: u64) {
        self.now += Duration::from_mins(minutes);
    }

    /// Lets minutes pass, and wakes the driver only when it asks for that.
    pub(crate) fn sleep(&mut self, minutes: u64) {
        self.pause(minutes);
        while let Some(due) = self.driver.poll_timeout().filter(|due| *due <= self.now) {
            self.driver.handle_timeout(due);
        }
    }

    pub(crate) fn sent(&mut self) -> Vec<Vec<u8>> {
        std::iter::from_fn(|| Some(self.driver.poll_transmit(1)?.contents.to_vec())).collect()
    }

    pub(crate) fn heard(&mut self) -> Vec<Vec<u8>> {
        let word = |notice| match notice {
            Notice::Heard(_, word) => Some(word.to_vec()),
            _ => None,
        };
        std::iter::from_fn(|| self.driver.poll_notice()).filter_map(word).collect()
    }

    /// Exchanges datagrams until there are no more, and returns their lengths.
    pub(crate) fn settle(&mut self, other: &mut Self) -> Vec<usize> {
        let mut lengths = Vec::new();
        loop {
            let (ours, theirs) = (self.sent(), other.sent());
            if ours.is_empty() && theirs.is_empty() {
                return lengths;
            }
            ours.iter().for_each(|datagram| other.receive(datagram));
            theirs.iter().for_each(|datagram| self.receive(datagram));
            lengths.extend(ours.iter().chain(&theirs).map(Vec::len));
        }
    }
}
