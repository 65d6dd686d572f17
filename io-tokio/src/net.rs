//! Everything that touches the network: UDP, TCP and TLS, the choice of addresses, and the in-memory network for tests.

pub(crate) mod addresses;
pub(crate) mod advertise;
mod batch;
pub(crate) mod bind;
pub(crate) mod custom;
pub(crate) mod found;
pub(crate) mod memory;
pub(crate) mod network;
pub(crate) mod seed;
pub(crate) mod seed_file;
pub(crate) mod srv;
pub(crate) mod tcp;
#[cfg(feature = "tls")]
pub mod tls;
pub(crate) mod udp;
