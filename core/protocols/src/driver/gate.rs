//! The filter between the network and the state machine: it turns a datagram into a message or a reason to drop it.

use core::net::SocketAddr;

use bytes::Bytes;
use rumormill_contract::wire::{Label, Malformed, Wire, decode_frame};
use rumormill_contract::{Epoch, SocketPeer};

/// Validates and decodes incoming frames.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FrameFilter {
    /// The name of the node's cluster.
    pub label: Label,
    /// The node's epoch, which distinguishes this process from earlier and later processes at the
    /// same address.
    pub epoch: Epoch,
    /// The largest datagram that is accepted, in bytes.
    pub max_datagram: usize,
}

/// Why a datagram is not passed on to the state machine.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// The datagram is larger than [`FrameFilter::max_datagram`].
    #[error("it is larger than {limit} bytes")]
    Oversized {
        /// The limit in bytes.
        limit: usize,
    },
    /// The datagram is not a valid frame of this cluster.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// The frame lacks its sender's epoch, so the sender cannot be identified.
    #[error("it lacks the epoch of its sender")]
    NoSender,
    /// The frame is addressed to an earlier (or later) process at this address.
    #[error("it is addressed to the epoch {} of this address", meant.0)]
    AnotherEpoch {
        /// The epoch to which it is addressed.
        meant: Epoch,
    },
}

impl FrameFilter {
    /// Decodes a datagram that came from `source` into its sender and its message. Payloads of the message
    /// share the datagram's buffer.
    ///
    /// # Errors
    /// When the datagram is not a valid frame for this process.
    pub fn admit<M: Wire>(
        &self,
        datagram: &Bytes,
        source: SocketAddr,
    ) -> Result<(SocketPeer, M), Refused> {
        if datagram.len() > self.max_datagram {
            return Err(Refused::Oversized { limit: self.max_datagram });
        }
        let (header, message) = decode_frame(&self.label, datagram)?;
        if header.from == Epoch::UNKNOWN {
            return Err(Refused::NoSender);
        }
        if header.to != Epoch::UNKNOWN && header.to != self.epoch {
            return Err(Refused::AnotherEpoch { meant: header.to });
        }
        Ok((SocketPeer::new(source, header.from), message))
    }
}
