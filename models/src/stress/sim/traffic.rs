//! Carries datagrams from the endpoint of one simulated process, through NATs, the load balancer and
//! the faulty network, to the endpoint of another.

use std::net::SocketAddr;

use rumormill_core::cluster::endpoint::adapter::Adapter;

use super::cluster::{Cluster, Due};
use super::process::{Pid, State};
use super::socket::Batch;
use super::{ClusterSim, balancer};
use crate::stress::coverage::Counter;
use crate::stress::scenario::Style;
use crate::stress::violation::Verdict;

/// The tokio adapter fires its timers once it has received this many datagrams in a row.
const DATAGRAMS_PER_TURN: usize = 256;

/// A datagram in flight.
pub(super) struct Datagram {
    from: SocketAddr,
    to: SocketAddr,
    bytes: Vec<u8>,
}

/// A datagram as its sender hands it to the socket.
struct Outgoing {
    to: SocketAddr,
    bytes: Vec<u8>,
    dont_fragment: bool,
    is_data: bool,
}

impl ClusterSim<'_> {
    /// Sends all datagrams that the endpoint of a process has ready.
    pub(super) fn transmit(&mut self, pid: Pid) {
        let mut outgoing = Vec::new();
        self.cluster.driver(pid).transmit(|transmit| {
            outgoing.extend(transmit.datagrams().map(|bytes| Outgoing {
                to: transmit.destination,
                bytes: bytes.to_vec(),
                dont_fragment: transmit.dont_fragment,
                is_data: transmit.is_paced,
            }));
        });
        outgoing.into_iter().for_each(|datagram| self.send(pid, datagram));
    }

    fn send(&mut self, pid: Pid, Outgoing { to, bytes, dont_fragment, is_data }: Outgoing) {
        let Self { cluster, network, oracles, datagrams, addresses, .. } = self;
        cluster.fingerprint.add_datagram(cluster.now, pid, (to, &bytes));
        if let Some(nat) = &mut cluster.processes[pid].nat {
            nat.open.insert(to);
        }
        let from = cluster.processes[pid].public_address();
        let to = if to == balancer::ADDRESS { balancer::pick(cluster, pid) } else { to };
        let Some(&receiver) = addresses.get(&to) else { return };
        let path = (cluster.processes[pid].node, cluster.processes[receiver].node);
        if dont_fragment && !passes_mtu(cluster, path, bytes.len(), is_data) {
            return;
        }
        let mut arrivals =
            network.arrivals(cluster.now, path, bytes.len(), &cluster.coverage).peekable();
        oracles.lag.on_datagram(cluster, (pid, receiver), bytes.len(), arrivals.peek().copied());
        for at in arrivals {
            let number = datagrams.put(Datagram { from, to, bytes: bytes.clone() });
            cluster.schedule(at, Due::Arrival(number));
        }
    }

    /// Delivers a datagram, unless a NAT drops it. If the receiver is paused, delivery is postponed
    /// until the pause ends.
    pub(super) fn arrive(&mut self, number: u32) -> Verdict {
        let Datagram { from, to, mut bytes } =
            self.datagrams.take(number).expect("it is in flight");
        let Some(&pid) = self.addresses.get(&to) else { return Ok(()) };
        self.oracles.topics.check_datagram(&self.cluster, pid, &bytes)?;
        let process = &mut self.cluster.processes[pid];
        match &process.nat {
            Some(nat) if nat.public != to && !process.is_client() => {
                self.cluster.coverage.count(Counter::Mapped)
            }
            Some(nat) if nat.public != to || !nat.open.contains(&from) => {
                self.cluster.last_nat_drop = Some(self.cluster.now);
                return Ok(());
            }
            // The NAT lets the datagram through. This is the usual case, since members send to a
            // client only in reply.
            Some(_) => self.cluster.coverage.count(Counter::Nat),
            None => {}
        }
        if process.paused_until > self.cluster.now {
            let (at, number) =
                (process.paused_until, self.datagrams.put(Datagram { from, to, bytes }));
            self.cluster.schedule(at, Due::Arrival(number));
        } else if process.state != State::Stopped {
            self.oracles.freshness.on_datagram(pid, self.cluster.now);
            if self.cluster.scenario.driver == Style::Adapter {
                // The turn follows all datagrams that arrive at this instant.
                process.socket.push(from, bytes);
                self.cluster.wake(pid, self.cluster.now);
            } else {
                let now = process.clock.read(self.cluster.now);
                process.endpoint.handle_datagram(now, from, &mut bytes);
                self.turn(pid)?;
            }
        }
        Ok(())
    }

    /// Passes the batches that wait in the socket of a process to its endpoint, as the tokio adapter
    /// does. The socket stays empty in the other styles.
    pub(super) fn receive(&mut self, pid: Pid) {
        let mut count = 0;
        while count < DATAGRAMS_PER_TURN
            && let process = &mut self.cluster.processes[pid]
            && let Some(Batch { source, mut datagrams }) = process.socket.pop()
        {
            count += datagrams.len();
            let now = process.clock.read(self.cluster.now);
            let batch = &mut datagrams.iter_mut().map(Vec::as_mut_slice);
            process.endpoint.handle_datagrams(now, source, batch, &mut drop);
            if process.endpoint.should_transmit() {
                self.transmit(pid);
            }
        }
    }
}

/// Whether a datagram fits the MTU of its link. This matters only for large datagrams that must
/// not be fragmented: bundled data (`is_data`), and the probes of path MTU discovery.
fn passes_mtu(cluster: &Cluster<'_>, path: (usize, usize), length: usize, is_data: bool) -> bool {
    let Cluster { scenario, now, coverage, .. } = cluster;
    let fits = length <= scenario.longest_datagram(*now, path);
    match (is_data, fits) {
        (true, true) => coverage.count(Counter::Bundled),
        (true, false) => coverage.count(Counter::BundleTooLong),
        (false, false) => coverage.count(Counter::ProbeTooLong),
        (false, true) => {}
    }
    fits
}
