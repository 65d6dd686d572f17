//! Checks that a node's transport passes on the bytes that were sent.
//!
//! The services repair what the transport loses, so their own oracles can miss a transport that damages
//! data. But the simulated network never damages a datagram, so nothing that arrives may be garbled.

use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::violation::{Verdict, ensure};

pub(crate) fn check(cluster: &Cluster<'_>, pid: Pid) -> Verdict {
    let Process { name, endpoint, .. } = &cluster.processes[pid];
    let garbled = endpoint.metrics().refused.into_keys().find(|reason| reason.contains("garbled"));
    ensure!(garbled.is_none(), Delivery, "{name} reports that {}", garbled.unwrap_or_default());
    Ok(())
}
