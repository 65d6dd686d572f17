//! Resolves a host name that a node shall advertise. That happens once, since the address is part of the node's
//! identity.

use std::io;
use std::net::{IpAddr, SocketAddr};

use rumormill_contract::util::text::printable;

use super::{Advertise, list, prefer};
use crate::net::addresses::check_advertised_ip;
use crate::net::network::{Interface, Network};

/// Why a name yields no address to advertise.
#[derive(Debug, thiserror::Error)]
#[error("cannot advertise {}: {cause}", printable(name))]
pub struct AdvertisedNameError {
    name: String,
    cause: Cause,
}

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(
        "it is neither an interface with an address, nor a host name that resolves ({error}); the host has {}",
        list(host)
    )]
    Unknown { error: io::Error, host: Vec<Interface> },
    #[error(
        "the host name resolves to {}, at which other nodes cannot reach this node's socket; give an IP address",
        join(.0)
    )]
    Unusable(Vec<IpAddr>),
    #[error("the host name has several addresses: {}; give one of them", join(.0))]
    Ambiguous(Vec<IpAddr>),
}

impl Advertise {
    /// Replaces a host name by its address. `bind` is `None` if the node has yet to choose it.
    pub(crate) async fn resolve(
        self,
        network: &Network,
        bind: Option<SocketAddr>,
    ) -> Result<Self, AdvertisedNameError> {
        let is_interface = |name| match network.interfaces() {
            Ok(host) => host.iter().any(|it| it.name == name),
            // The choice of the address reports this error.
            Err(_) => true,
        };
        match &self {
            Self::Interface(name) if !is_interface(name.as_str()) => {
                let port = bind.map_or(0, |it| it.port());
                Ok(Self::Ip(look_up(network, name, port, bind).await?))
            }
            Self::Name(name, port) => {
                Ok(Self::Address((look_up(network, name, *port, bind).await?, *port).into()))
            }
            _ => Ok(self),
        }
    }
}

async fn look_up(
    network: &Network,
    name: &str,
    port: u16,
    bind: Option<SocketAddr>,
) -> Result<IpAddr, AdvertisedNameError> {
    let chosen = match network.resolve(format!("{name}:{port}")).await {
        Ok(found) => choose(found.iter().map(SocketAddr::ip).collect(), bind),
        Err(error) => Err(Cause::Unknown { error, host: network.interfaces().unwrap_or_default() }),
    };
    chosen.map_err(|cause| AdvertisedNameError { name: name.into(), cause })
}

/// Prefers IPv4, as the choice among the host's addresses does.
fn choose(mut found: Vec<IpAddr>, bind: Option<SocketAddr>) -> Result<IpAddr, Cause> {
    found.sort_unstable();
    found.dedup();
    // Many hosts resolve their own name to a loopback address, which only a node on the loopback may advertise.
    let is_usable = |ip: &IpAddr| {
        bind.is_none_or(|bind| {
            check_advertised_ip(*ip, bind).is_ok() && (bind.ip().is_loopback() || !ip.is_loopback())
        })
    };
    let mut candidates = Vec::from_iter(found.iter().copied().filter(is_usable));
    prefer(&mut candidates, |ip| !ip.is_loopback());
    prefer(&mut candidates, IpAddr::is_ipv4);
    match candidates[..] {
        [only] => Ok(only),
        [] => Err(Cause::Unusable(found)),
        _ => Err(Cause::Ambiguous(candidates)),
    }
}

fn join(ips: &[IpAddr]) -> String {
    Vec::from_iter(ips.iter().map(IpAddr::to_string)).join(", ")
}
