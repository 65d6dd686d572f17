//! A simulated load balancer, which serves as a virtual seed.
//!
//! The balancer picks a receiver for each datagram. It misleads a new process for half of the startup
//! period: it picks only processes that have not joined either, including the sender. After that it
//! picks an established member, so a process that waits and retries finds the running cluster.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use rumormill_engine::simulate::below;

use super::cluster::Cluster;
use super::process::Pid;
use crate::stress::coverage::Counter;

pub(super) const ADDRESS: SocketAddr =
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 3, 0, 1)), 7101);

/// The number of probe intervals for which a new process is misled.
const MISLEADING_INTERVALS: u32 = 3;

/// The address to which the balancer forwards a datagram of `sender`.
pub(super) fn pick(cluster: &mut Cluster<'_>, sender: Pid) -> SocketAddr {
    let candidates = candidates(cluster, sender);
    let receiver = candidates[below(&mut cluster.source, candidates.len() as u64) as usize];
    let has_cluster = cluster.members().any(|it| cluster.audiences.is_established(it));
    if receiver == sender {
        cluster.coverage.count(Counter::BalancedToSender);
    } else if has_cluster && !cluster.processes[receiver].was_ready {
        cluster.coverage.count(Counter::BalancedPastCluster);
    }
    cluster.processes[receiver].id().address()
}

fn candidates(cluster: &Cluster<'_>, sender: Pid) -> Vec<Pid> {
    let process = &cluster.processes[sender];
    let misled_until =
        process.clock.started + cluster.scenario.config.probe_interval() * MISLEADING_INTERVALS;
    let preferred =
        Vec::from_iter(cluster.members().filter(|it| match cluster.now < misled_until {
            true => !cluster.processes[*it].was_ready,
            false => cluster.audiences.is_established(*it),
        }));
    if process.was_ready || preferred.is_empty() {
        return cluster.members().filter(|it| *it != sender).chain([sender]).collect();
    }
    preferred
}
