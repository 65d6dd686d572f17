//! Graceful departure.
//!
//! ```text
//! accept no further messages of the application
//! wait until delayed acknowledgements have left, the children in this node's broadcast tree have
//!     all its messages, and all confirmations have an outcome; or until the timeout
//! announce the departure
//! wait for the handshakes that the announcement needs
//! ```

use core::time::Duration;

use super::config::BATCHING_DELAY;
use super::{Endpoint, Request};
use crate::endpoint::SendFailure;
use crate::protocols::streams::Stream;
use crate::{Protocol, SocketPeer};

/// How long the announcement waits for handshakes. Our choice: a distant node answers in this time,
/// even if a datagram is lost.
const LINGER: Duration = Duration::from_millis(400);

/// Messages of this node that no other member has acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("no other member has confirmed messages {first} to {last}; they may be lost")]
#[non_exhaustive]
pub struct Unconfirmed {
    /// The sequence number of the first.
    pub first: u64,
    /// The sequence number of the last.
    pub last: u64,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Phase {
    Running,
    Flushing { earliest: Duration, latest: Duration },
    Announcing { latest: Duration },
    Closed,
}

impl Phase {
    pub(super) fn deadline(self, now: Duration) -> Option<Duration> {
        match self {
            Self::Flushing { earliest, latest } if now < earliest => Some(earliest.min(latest)),
            Self::Flushing { latest, .. } | Self::Announcing { latest } => Some(latest),
            Self::Running | Self::Closed => None,
        }
    }
}

impl Endpoint {
    /// Flushes the messages of this node for at most `timeout`, and then leaves the cluster.
    ///
    /// Keep driving the node until [`poll_timeout`](Self::poll_timeout) returns `None` and all
    /// datagrams are sent. Then check [`flushed`](Self::flushed).
    pub fn leave(&mut self, now: Duration, timeout: Duration) {
        self.advance(now);
        if !self.is_leaving() {
            let (earliest, latest) = (now + 2 * BATCHING_DELAY, now.saturating_add(timeout));
            self.phase = Phase::Flushing { earliest, latest };
        }
    }

    /// Stops the node at once, as a crash would. Its state can still be read.
    pub fn abort(&mut self) {
        self.phase = Phase::Closed;
        while self.driver.poll_transmit(1).is_some() {
            self.driver.transmit_failed(SendFailure::OTHER);
        }
    }

    /// Whether another member has every message of this node, so that they spread without it.
    ///
    /// # Errors
    /// The messages for which that is not known.
    pub fn flushed(&self) -> Result<(), Unconfirmed> {
        let own = &self.node().protocol.delivery.streams.streams()[0];
        let (first, sent) = (complete_before(own, own.copied), self.metrics.sent);
        if first < sent { Err(Unconfirmed { first, last: sent - 1 }) } else { Ok(()) }
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.phase != Phase::Running
    }

    pub(super) fn is_closed(&self) -> bool {
        self.phase == Phase::Closed
    }

    pub(super) fn continue_leaving(&mut self) {
        if let Phase::Flushing { earliest, latest } = self.phase
            && (latest <= self.now || earliest <= self.now && (self.is_idle() || self.is_alone()))
        {
            self.request(Request::leave());
            self.phase = Phase::Announcing { latest: self.now + LINGER };
        }
        if let Phase::Announcing { latest } = self.phase
            && (latest <= self.now || !self.driver.is_handshaking())
        {
            self.phase = Phase::Closed;
        }
    }

    fn is_idle(&self) -> bool {
        self.confirming.is_empty() && self.node().protocol.is_flushed(&self.node().neighborhood)
    }
}

/// The messages below this number are complete in the segments before `segment`.
pub(super) fn complete_before(stream: &Stream<SocketPeer>, segment: u64) -> u64 {
    match stream.part(segment) {
        Some(segment) => segment.sequence,
        None if segment >= stream.next => stream.sequence.unwrap_or_default(),
        // It is no longer stored.
        None => 0,
    }
}
