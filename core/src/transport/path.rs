//! A *path* is a reliable channel to one peer. This module adds timeouts, congestion control and
//! pacing to the [retransmission logic](rumormill_protocols::protocols::path).
//!
//! Broadcast messages and [bulk frames](Bulk) are packed into *chunks*, and each datagram carries
//! one chunk. Small messages share a chunk. If the network drops large datagrams, chunks are split
//! into smaller ones. Loss detection, the congestion window and pacing follow RFC 9002, as RFC 8085
//! recommends for bulk transfers over UDP.
//!
//! On a path with a large [MTU](mtu), one datagram carries a *bundle* of several chunks.
//!
//! If the peer stops answering, the path drops its data. The protocols above recover as they would
//! from ordinary packet loss.

mod congestion;
mod curve;
mod flows;
mod jitter;
mod lanes;
mod lateness;
mod losses;
mod mtu;
mod queue;
mod receiver;
mod reordering;
mod rtt;
mod sender;
mod stats;

use core::time::Duration;

pub(crate) use lanes::Lane;
pub(crate) use receiver::Receiver;
pub(crate) use rtt::Rtt;
pub(crate) use sender::{Scratch, Sender};
pub use stats::PathStats;
pub(crate) use stats::Totals;

use rumormill_contract::SocketPeer;
pub(crate) use rumormill_protocols::protocols::path::{
    Bulk, Class, FRAGMENT, Fragment, Incoming, LARGEST, MtuMessage, Packet,
};
use rumormill_protocols::protocols::streams;

pub(crate) type Message = streams::Message<SocketPeer>;

/// How long the acknowledgement of a single chunk is delayed. The broadcast's own acknowledgement
/// is due slightly earlier, so both can share a packet.
const ACK_DELAY: Duration = Duration::from_millis(12);

/// The resolution of timers that is assumed (RFC 9002, 6.1.2).
const GRANULARITY: Duration = Duration::from_millis(1);

#[cfg(test)]
mod tests;
