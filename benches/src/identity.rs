//! Numbered peers, so that a benchmark can run with integers or with socket addresses.

use rumormill_contract::{Epoch, Peer, SocketPeer};

/// A peer type that can be constructed from a number.
pub trait Identity: Peer {
    /// Returns the peer with this number. Different numbers give different peers.
    fn numbered(number: u32) -> Self;
}

impl Identity for u32 {
    fn numbered(number: u32) -> Self {
        number
    }
}

impl Identity for SocketPeer {
    /// An IPv4 address, with a realistic timestamp as its epoch.
    fn numbered(number: u32) -> Self {
        let [_, a, b, c] = number.to_be_bytes();
        Self::new(([10, a, b, c], 7000).into(), Epoch(1_700_000_000_000))
    }
}
