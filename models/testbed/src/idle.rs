//! Measures an idle member of a cluster in isolation.
//!
//! The member's input is recorded in a [`Testbed`], and replayed to a fresh copy of the member. So
//! the other members neither count towards its memory, nor evict it from the processor's caches.

use std::hint::black_box;
use std::time::Duration;

use rumormill_core::cluster::map::{Snapshot, Write};
use rumormill_core::cluster::{Config, Endpoint, Output};

use crate::testbed::{Input, Testbed, id};

/// The time for a node to join, and for the transport paths used in joining to become idle.
const SETTLING: Duration = Duration::from_secs(40);

/// How long the member is idle in a [`Recording`].
pub const IDLE: Duration = Duration::from_secs(30);

/// Which services the applications have used before the cluster became idle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Usage {
    /// The applications have used no service.
    Membership,
    /// Each other member has written an ephemeral entry to the replicated map. The measured node
    /// stores the map, and subscribes to a topic.
    Services,
}

/// The recorded datagrams and wake-ups of the measured node, which is the last to join its cluster.
#[derive(Debug)]
pub struct Recording {
    size: usize,
    usage: Usage,
    started: Duration,
    settling: Vec<Input>,
    idle: Vec<Input>,
    /// How many datagrams the node sent during the recording. A replay must send the same number.
    sent: u64,
}

impl Recording {
    /// Simulates a cluster of this size.
    ///
    /// # Panics
    /// If the cluster does not converge.
    #[must_use]
    pub fn new(size: usize, usage: Usage) -> Self {
        let last = size - 1;
        let mut testbed = Testbed::new(last, &Config::default(), Duration::from_millis(1), 1);
        for node in (0..last).filter(|_| usage == Usage::Services) {
            testbed.write(node, [Write::put(format!("nodes/{node}"), "up").ephemeral()]);
            testbed.run_for(Duration::from_millis(2));
        }
        let started = testbed.now();
        testbed.add(start(last, usage, started));
        let [settling, idle] = [SETTLING, IDLE].map(|time| testbed.capture(last, time));
        let node = testbed.endpoint(last);
        assert!(node.members().len() == size && testbed.has_converged());
        Self { size, usage, started, settling, idle, sent: node.metrics().counters.outgoing.sent }
    }

    /// Creates a copy of the measured node, and replays its input up to the start of the idle time.
    #[must_use]
    pub fn settled(&self) -> Endpoint {
        let mut node = start(self.size - 1, self.usage, self.started);
        replay(&mut node, &[(self.started, None)]);
        replay(&mut node, &self.settling);
        node
    }

    /// Takes a [settled](Self::settled) node through its idle time.
    ///
    /// # Panics
    /// If the replay diverges from the recording.
    pub fn idle(&self, node: &mut Endpoint) {
        replay(node, &self.idle);
        assert_eq!(node.metrics().counters.outgoing.sent, self.sent, "the replay has diverged");
    }
}

fn start(node: usize, usage: Usage, now: Duration) -> Endpoint {
    let mut builder = Endpoint::builder().seeds([id(0).address()]);
    if usage == Usage::Services {
        builder = builder.storage(Snapshot::default());
    }
    let mut endpoint = builder.start(id(node), &[7; 32], now).expect("the defaults are valid");
    if usage == Usage::Services {
        endpoint.subscribe(now, "orders.*").expect("the pattern is valid");
    }
    endpoint
}

fn replay(node: &mut Endpoint, inputs: &[Input]) {
    for (now, datagram) in inputs.iter().cloned() {
        if let Some((from, mut bytes)) = datagram {
            node.handle_datagram(now, from, &mut bytes);
        }
        node.handle_timeout(now);
        while let Some(output) = node.poll(now) {
            if let Output::Commit(_) = output {
                node.commit_finished(now, Ok(()));
            }
        }
        while black_box(node.poll_transmit(1)).is_some() {}
        black_box(node.poll_timeout());
    }
}
