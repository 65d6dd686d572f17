//! The choice between UDP and TCP.

use rumormill_contract::wire::DEFAULT_MAX_DATAGRAM;
use serde::{Deserialize, Serialize};

use super::Cluster;
use crate::net::tcp::{self, Connections};

/// What carries the datagrams of a node. All members and clients of a cluster need the same
/// transport.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Transport {
    /// One UDP socket.
    #[default]
    Udp,
    /// Two TCP connections with each member, also through a proxy. It suits up to 500 members.
    Tcp,
}

impl Transport {
    /// The default for [`max_datagram`](super::ClusterBuilder::max_datagram). For UDP it is 1,200
    /// bytes, which fits any IPv6 path. For TCP it is 16,000 bytes, which fits into one TLS record.
    #[must_use]
    pub fn default_max_datagram(self) -> usize {
        match self {
            Self::Udp => DEFAULT_MAX_DATAGRAM,
            Self::Tcp => 16_000,
        }
    }

    /// The maximum number of connections of a node. Each takes a file descriptor.
    #[must_use]
    pub fn max_connections(self) -> usize {
        match self {
            Self::Udp => 0,
            Self::Tcp => tcp::DESCRIPTORS,
        }
    }
}

impl Cluster {
    /// The certificates of the node, if it uses mutual TLS.
    #[cfg(feature = "tls")]
    #[must_use]
    pub fn tls(&self) -> Option<&super::tls::Tls> {
        match &self.shared.security {
            tcp::Security::Tls(tls) => Some(tls),
            tcp::Security::Plain => None,
        }
    }

    /// The numbers of connections, if the node runs over [TCP](Transport::Tcp).
    #[must_use]
    pub fn connections(&self) -> Option<Connections> {
        self.shared.monitor.as_ref().map(|it| it.connections())
    }
}
