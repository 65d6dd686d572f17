//! Limits how much an unencrypted node sends to peers that do not support the handshake. Their
//! addresses cannot be validated, so the limit prevents traffic amplification.
//!
//! Each such address has a *credit*: the number of bytes that may be sent to it. A node's *epoch*
//! identifies its current process.
//!
//! ```text
//! a valid frame arrives from an unvalidated address:
//!     accept the frame
//!     add 3 times its length to the credit, or 64 times if it contains this node's epoch
//! a frame is to be sent to an unvalidated address:
//!     if the credit covers its length: send the frame
//!     else: begin a handshake, and queue the frame until it completes or the credit suffices
//! the handshake times out:
//!     send the oldest queued frames, up to max_datagram bytes
//!     try one more handshake for the remaining frames, and drop what is left after that
//! an unvalidated address replies with Unknown, meaning that it requires the handshake:
//!     cancel its credit
//! ```
//!
//! No frame is sent twice. A peer that requires the handshake discards frames sent without one.
//! Sending frames after a timeout still does no harm, because this node would otherwise drop them
//! itself.

use alloc::collections::BTreeMap;

use bytes::Bytes;

use crate::SocketPeer;
use crate::driver::FrameFilter;
use crate::wire::decode_header;

/// The number of bytes that may be sent per byte received, as in QUIC (RFC 9000, section 8).
const FACTOR: usize = 3;

/// Replaces `FACTOR` for a frame that contains this node's epoch. The epoch shows that the sender
/// knows this process, but does not validate the sender's address. With this factor, a 20-byte
/// request earns enough credit for a reply that fills a datagram.
const ECHO_FACTOR: usize = 64;

/// The maximum credit of an address, in bytes.
const MAX_CREDIT: usize = 256 << 10;

/// The maximum number of addresses with credit. The one with the least is evicted.
const MAX_ADDRESSES: usize = 1024;

#[derive(Debug)]
pub(super) struct Budget {
    gate: FrameFilter,
    credit: BTreeMap<SocketPeer, usize>,
}

impl Budget {
    pub(super) fn new(gate: FrameFilter) -> Self {
        Self { gate, credit: BTreeMap::new() }
    }

    /// The bytes that may be sent without credit when a handshake times out.
    pub(super) fn allowance(&self) -> usize {
        self.gate.max_datagram
    }

    pub(super) fn credit(&self, to: SocketPeer) -> usize {
        self.credit.get(&to).copied().unwrap_or(0)
    }

    pub(super) fn earn(&mut self, from: SocketPeer, frame: &Bytes) {
        let Ok((header, _)) = decode_header(&self.gate.label, frame) else { return };
        if self.credit.len() == MAX_ADDRESSES
            && !self.credit.contains_key(&from)
            && let Some((&least, _)) = self.credit.iter().min_by_key(|(_, credit)| **credit)
        {
            self.credit.remove(&least);
        }
        let factor = if header.to == self.gate.epoch { ECHO_FACTOR } else { FACTOR };
        let credit = self.credit.entry(from).or_default();
        *credit = MAX_CREDIT.min(*credit + factor * frame.len());
    }

    /// Returns false if the credit does not cover the bytes.
    pub(super) fn spend(&mut self, to: SocketPeer, bytes: usize) -> bool {
        let Some(credit) = self.credit.get_mut(&to).filter(|credit| **credit >= bytes) else {
            return false;
        };
        *credit -= bytes;
        true
    }

    /// Cancels the credit of an address. Returns whether it had an entry.
    pub(super) fn revoke(&mut self, peer: SocketPeer) -> bool {
        self.credit.remove(&peer).is_some()
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::Epoch;
    use crate::wire::{Header, Label, encode_header};

    #[test]
    fn a_flood_of_addresses_is_bounded_and_spares_an_active_peer() {
        let (label, epoch) = (Label::default(), Epoch(7));
        let mut budget = Budget::new(FrameFilter { label, epoch, max_datagram: 1200 });
        let mut frame = Vec::new();
        encode_header(&Header { label, from: Epoch(1), to: epoch }, &mut frame);
        let frame = frame.into();
        let peer = |port| SocketPeer::contact(([127, 0, 0, 1], port).into());
        (0..1000).for_each(|_| budget.earn(peer(1), &frame));
        (2..2000).for_each(|port| budget.earn(peer(port), &frame));
        assert_eq!((budget.credit.len(), budget.credit(peer(1))), (MAX_ADDRESSES, MAX_CREDIT));
    }
}
