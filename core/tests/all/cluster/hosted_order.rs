//! The order of a hosted protocol's messages. It lasts only as long as the receiver keeps its path
//! to the sender, and the receiver discards the path to a failed member after 30 s of silence.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use std::{iter, mem};

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_core::cluster::network::{Datagram, Network};
use rumormill_core::cluster::{Config, Endpoint};
use rumormill_protocols::keys::{Key, KeyRing};

use super::mail::Mail;
use super::{MS, Nodes, joined};

const SENDER: usize = 0;
const RECEIVER: usize = 1;

/// A silence after which the receiver has declared the sender failed, but still has the path.
const SHORT: Duration = Duration::from_secs(25);
/// A silence after which the receiver has discarded the path.
const LONG: Duration = Duration::from_secs(40);

/// Two nodes. One sends messages to the other, and numbers them from 1.
struct Link {
    nodes: Network,
    sent: u32,
}

impl Link {
    fn new(is_encrypted: bool) -> Self {
        let mut builder = Endpoint::builder().protocol("mail", 1, Mail);
        if is_encrypted {
            builder = builder.keys(KeyRing::new(Key::from_bytes([7; 32])));
        }
        let mut nodes = joined(0, &Config::default());
        nodes.add(builder.clone());
        nodes.add(builder);
        nodes.wait(20_000 * MS);
        Self { nodes, sent: 0 }
    }

    /// Sends the next message, unless the sender's queue is congested.
    fn send(&mut self, padding: usize) {
        let mut text = (self.sent + 1).to_le_bytes().to_vec();
        text.extend(iter::repeat_n(0, padding));
        let sender = &mut self.nodes.endpoints[SENDER];
        let result = sender.protocol_request::<Mail>(self.nodes.now, "mail", &text.into());
        self.sent += u32::from(result.is_ok());
    }

    /// Takes the numbers of the messages that the receiver's protocol has handled.
    fn received(&mut self) -> Vec<u32> {
        let receiver = &mut self.nodes.endpoints[RECEIVER];
        iter::from_fn(|| receiver.poll_notice::<Mail>("mail").expect("no notice is dropped"))
            .map(|text| u32::from_le_bytes(*text.first_chunk().expect("a number")))
            .collect()
    }

    fn is_sender_live(&self) -> bool {
        !self.nodes.endpoints[RECEIVER].protocols()[0].neighbors.is_empty()
    }

    fn partition(&mut self, time: Duration) {
        self.nodes.conditions.partition([SENDER]);
        self.nodes.wait(time);
        self.nodes.conditions.heal();
    }
}

/// Loses a tenth of the datagrams, duplicates a fifth, and delays each copy by up to 100 ms. It holds
/// the datagrams itself, so that those in flight outlast a partition.
struct FaultyNetwork {
    random: Xoshiro256PlusPlus,
    /// Each datagram, by its arrival time and its serial number.
    in_flight: BTreeMap<(Duration, u64), Datagram>,
    next_serial: u64,
    /// The serial numbers of the datagrams that have reached the receiver.
    arrivals: Vec<u64>,
}

impl FaultyNetwork {
    fn new() -> Self {
        let random = Xoshiro256PlusPlus::seed_from_u64(1);
        Self { random, in_flight: BTreeMap::new(), next_serial: 0, arrivals: Vec::new() }
    }

    fn run(&mut self, link: &mut Link, time: Duration) {
        let end = link.nodes.now + time;
        while link.nodes.now < end {
            let now = link.nodes.now + 10 * MS;
            link.nodes.step_with(10 * MS, |datagram| {
                self.hold(now, datagram);
                false
            });
            self.deliver_datagrams(link);
        }
    }

    fn hold(&mut self, now: Duration, datagram: &Datagram) {
        let copies = match self.random.random_range(0..10) {
            0 => 0,
            1 | 2 => 2,
            _ => 1,
        };
        for _ in 0..copies {
            let arrival = now + self.random.random_range(0..100) * MS;
            self.in_flight.insert((arrival, self.next_serial), datagram.clone());
        }
        self.next_serial += 1;
    }

    fn deliver_datagrams(&mut self, link: &mut Link) {
        let later = self.in_flight.split_off(&(link.nodes.now, 0));
        for ((_, serial), datagram) in mem::replace(&mut self.in_flight, later) {
            if datagram.receiver == Some(RECEIVER) {
                self.arrivals.push(serial);
            }
            link.nodes.deliver(datagram);
        }
    }
}

#[test]
fn a_faulty_network_and_short_partitions_keep_the_order() {
    for is_encrypted in [false, true] {
        let mut link = Link::new(is_encrypted);
        let mut network = FaultyNetwork::new();
        for _ in 0..5 {
            for padding in [0, 3000, 0, 100].repeat(50) {
                network.run(&mut link, 200 * MS);
                link.send(padding);
            }
            link.partition(15_000 * MS);
            assert!(!link.is_sender_live());
        }
        let received = link.received();
        assert!(received.is_sorted_by(|earlier, later| earlier < later), "{received:?}");
        assert!(received.len() > 500, "{received:?}");
        assert!(received.windows(2).any(|it| it[0] + 1 < it[1]), "no message was lost");

        let distinct = BTreeSet::from_iter(&network.arrivals);
        assert!(distinct.len() < network.arrivals.len(), "no datagram was duplicated");
        assert!(!network.arrivals.is_sorted(), "no datagram was overtaken");
    }
}

/// The network only loses acknowledgements here. It delays and duplicates nothing.
#[test]
fn a_sender_that_resumes_after_a_long_pause_repeats_older_messages() {
    for is_encrypted in [false, true] {
        for (pause, expected) in [(SHORT, &[1, 2, 3][..]), (LONG, &[1, 2, 3, 1, 2, 3])] {
            let mut link = Link::new(is_encrypted);
            link.nodes.conditions.blocked.insert((RECEIVER, SENDER));
            (0..3).for_each(|_| link.send(0));
            link.nodes.step(10 * MS);

            link.nodes.conditions.suspended = [SENDER].into();
            link.nodes.wait(pause);
            assert!(!link.is_sender_live());

            link.nodes.conditions.suspended.clear();
            link.nodes.conditions.blocked.clear();
            link.nodes.wait(10_000 * MS);
            assert_eq!(link.received(), expected, "encrypted: {is_encrypted}");
        }
    }
}

#[test]
fn a_datagram_that_outlasts_a_long_partition_delivers_an_overtaken_message() {
    for is_encrypted in [false, true] {
        for (partition, expected) in [(SHORT, &[2][..]), (LONG, &[2, 1])] {
            let mut link = Link::new(is_encrypted);
            link.send(0);
            let delayed = Vec::from_iter(iter::from_fn(|| link.nodes.intercept(SENDER)));

            // The sender gives up on the first message, and the second one arrives.
            link.partition(10_000 * MS);
            link.nodes.wait(20_000 * MS);
            link.send(0);
            link.nodes.wait(1000 * MS);

            link.partition(partition);
            assert!(!link.is_sender_live());

            delayed.into_iter().for_each(|datagram| link.nodes.deliver(datagram));
            assert_eq!(link.received(), expected, "encrypted: {is_encrypted}");
        }
    }
}
