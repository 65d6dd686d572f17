//! Why a node has not started or joined.

use std::net::IpAddr;
use std::{fmt, io};

use rumormill_core::cluster::{NotReady, StartError};

use super::{AddressError, AdvertiseError, AdvertisedNameError, InvalidSeed, SettingsError};
use crate::storage::data_dir::StoreError;
use crate::{KeyFileError, SpawnError};

/// Why a node has not started or joined. Its `Debug` output is its message, so `main` can return it.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    /// A setting is invalid.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The [`Settings`](super::Settings) conflict, or lack a choice that has no safe default.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// The key file cannot be used.
    #[error(transparent)]
    KeyFile(#[from] KeyFileError),
    /// Other hosts can reach this address, and the node has no key, no certificates, and is not
    /// [`insecure`](super::ClusterBuilder::insecure).
    #[error(
        "other hosts can reach {0}, and the node has no key; create one with `rumormill keygen group.key`, and give it \
         to all nodes with `key_file`. To let any host read and change the cluster's data instead, call `insecure`"
    )]
    NoKey(IpAddr),
    /// The data directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A seed is malformed.
    #[error("`{0}` is not a seed: {1}")]
    InvalidSeed(String, InvalidSeed),
    /// The bind address is malformed.
    #[error("`{0}` is not a socket address; give an IP address and a port, such as 192.0.2.7:7101")]
    InvalidAddress(String),
    /// The address to advertise is malformed.
    #[error(
        "cannot advertise `{0}`; give an IP address or a host name with or without a port, an interface or a subnet, \
         such as 192.0.2.7:7101, eth0 or 192.0.2.0/24"
    )]
    InvalidAdvertise(String),
    /// The host has no address to advertise, or several.
    #[error(transparent)]
    Advertise(#[from] AdvertiseError),
    /// The name to advertise is unknown, or has no usable address, or several.
    #[error(transparent)]
    AdvertisedName(#[from] AdvertisedNameError),
    /// The addresses of the host cannot be listed.
    #[error("cannot list the addresses of this host; advertise an IP address")]
    Interfaces(#[source] io::Error),
    /// A seed or the advertised address is unusable with the bind address.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// No seed resolves to a routable address. Contains one of the seeds.
    #[error("cannot look up or reach the seed {0}")]
    Resolve(String, #[source] io::Error),
    /// The socket cannot be bound.
    #[error(transparent)]
    Bind(#[from] SpawnError),
    /// The timeout has passed, or a setting differs from that of the seeds.
    #[error("cannot join through {}: {reason}{}", seeds.join(" or "), parenthesized(connection_error))]
    #[non_exhaustive]
    NotJoined {
        /// The seeds.
        seeds: Vec<String>,
        /// Why the node is not ready.
        reason: NotReady,
        /// Over TCP, why the latest connection has failed. On a supplied socket, the socket's error.
        connection_error: Option<String>,
    },
    /// The [dedicated thread](super::ClusterBuilder::dedicated_thread) or its runtime cannot be created.
    #[error("cannot start the thread of the node; check the limits on threads and open files")]
    Thread(#[source] io::Error),
    /// The node has both a [supplied socket](super::ClusterBuilder::socket), and TCP or TLS.
    #[error(
        "a supplied socket cannot use TCP or TLS; remove one of the two, and encrypt with a shared key"
    )]
    SocketWithTcp,
    /// The address of a [supplied socket](super::ClusterBuilder::socket) has port 0.
    #[error("the `local_address` of the supplied socket has port 0; give each node its own port")]
    SocketWithoutPort,
    /// A node from a clone of the builder runs on the [supplied socket](super::ClusterBuilder::socket).
    #[error("another node is using the supplied socket; stop it, or give each node its own socket")]
    SocketInUse,
}

impl fmt::Debug for JoinError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")?;
        std::error::Error::source(self).map_or(Ok(()), |source| write!(f, ": {source}"))
    }
}

fn parenthesized(text: &Option<String>) -> String {
    text.as_ref().map(|it| format!(" ({it})")).unwrap_or_default()
}
