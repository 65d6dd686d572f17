//! The path to one peer: ordered delivery with retransmission, congestion control and pacing.
//!
//! The messages of the broadcast trees and [frames of any length](bulk) travel in numbered chunks,
//! each in one datagram. Loss detection, the window and pacing follow RFC 9002, as RFC 8085 asks of
//! bulk transfers over UDP. Small messages share a chunk, and a path that drops large datagrams gets
//! them in fragments.
//!
//! A path has no handshake, and may give up. Each chunk carries the lowest number that its sender
//! will still retransmit, and the receiver skips to that. The machine sees this as a loss, which it
//! repairs as on any network. So either end can drop a path at any time.

mod bulk;
mod congestion;
mod packet;
mod queue;
mod receiver;
mod rtt;
mod sender;

use core::time::Duration;

pub(crate) use bulk::{Bulk, FRAGMENT, Fragment, Incoming};
use packet::Chunk;
pub(crate) use packet::Packet;
pub(crate) use receiver::Receiver;
pub(crate) use rtt::Rtt;
pub(crate) use sender::{Scratch, Sender};

use crate::SocketPeer;
use crate::protocols::streams;

pub(crate) type Message = streams::Message<SocketPeer>;

/// The most chunks from the first unacknowledged one on. Our choice: the credit of four streams.
const WINDOW: u64 = 1024;

/// How long a single chunk waits for its acknowledgement. The machine's own acknowledgement is due a
/// little earlier, and then carries it.
const ACK_DELAY: Duration = Duration::from_millis(12);

/// The resolution of timers that is assumed (RFC 9002, 6.1.2).
const GRANULARITY: Duration = Duration::from_millis(1);

#[cfg(test)]
mod tests;
