//! Detects that the node's IP address is lost or does not lead to the seeds, and finds the
//! address to move to.

use std::future::pending;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::cluster::endpoint::adapter::Adapter;
use tokio::time::sleep;

use super::shared::Shared;
use super::{Cluster, Member, NotReady};
use crate::net::advertise::{Advertise, routes};

/// How often the address is checked. The interval is short enough to notice a lost address before
/// other members declare the node failed.
const INTERVAL: Duration = Duration::from_secs(1);

/// Spawns a task that reports to the endpoint whether the host still has the node's IP address. An
/// address that the host does not have at the start, as behind NAT, is not watched.
pub(super) fn watch(shared: &Arc<Shared>) {
    let bound = shared.local_address;
    let advertised = shared.id.address();
    let needed = if bound.ip().is_unspecified() { advertised } else { bound };
    if needed.ip().is_loopback() || !shared.network.has_address(needed) {
        return;
    }
    let node = Arc::clone(shared);
    tokio::spawn(async move {
        while !node.lock().is_closed() {
            let lost = (!node.network.has_address(needed)).then_some(needed.ip());
            node.update(|state, _| state.endpoint.set_lost_address(lost));
            sleep(INTERVAL).await;
        }
    });
}

impl Cluster {
    /// Waits until the host has [lost](NotReady::AddressLost) this node's address and the settings
    /// select a new one, and returns the new address. If the address is fixed, this never returns.
    ///
    /// A node that has met no other member also moves if only another address has a route to its
    /// seeds. That happens if it started before DHCP, when only a container bridge had an address.
    ///
    /// The address is part of a node's identity. So to move, [leave](Self::leave), and start a node with the same
    /// settings that [succeeds](super::ClusterBuilder::successor_of) this one.
    pub async fn moved(&self) -> IpAddr {
        let Some((advertise, bind)) = &self.shared.choice else { return pending().await };
        let mut has_met_member = false;
        loop {
            has_met_member = has_met_member || self.members().iter().any(|it| it.id() != self.id());
            let target = match self.readiness() {
                Err(NotReady::AddressLost(_)) => self.successor(advertise, *bind),
                _ if has_met_member => None,
                _ => self.address_towards_seeds(advertise, *bind),
            };
            if let Some(ip) = target {
                return ip;
            }
            self.shared.runtime.sleep(INTERVAL).await;
        }
    }

    /// The address that leads to the seeds, if the node's own address leads to none of them.
    ///
    /// The restarted node must choose this same address, or it would move for ever. So only the
    /// seeds count here, and a loopback address never does: a host with one other address chooses
    /// that address without resolving its seeds.
    fn address_towards_seeds(&self, advertise: &Advertise, bind: SocketAddr) -> Option<IpAddr> {
        let network = &self.shared.network;
        let seeds = self.shared.lock().seeds.addresses.clone();
        let routes = routes(network, bind, &seeds);
        if routes.is_empty() || routes.contains(&self.address().ip()) {
            return None;
        }
        let ip = advertise.choose(bind, &network.interfaces().ok()?, &routes).ok()?;
        (routes.contains(&ip) && !ip.is_loopback()).then_some(ip)
    }

    /// The replacement for a lost address, or `None` if there is none yet.
    ///
    /// Unless the user named an interface or a subnet, the address must have a route to a peer.
    /// This avoids picking an unrelated address, such as that of a container bridge.
    fn successor(&self, advertise: &Advertise, bind: SocketAddr) -> Option<IpAddr> {
        let network = &self.shared.network;
        let mut peers = self.shared.lock().seeds.addresses.clone();
        peers.extend(self.members().iter().map(Member::address));
        let routes = routes(network, bind, &peers);
        let ip = advertise.choose(bind, &network.interfaces().ok()?, &routes).ok()?;
        (ip != self.address().ip() && (routes.contains(&ip) || *advertise != Advertise::Any))
            .then_some(ip)
    }
}
