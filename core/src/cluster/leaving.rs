//! Graceful departure.
//!
//! ```text
//! accept no further messages of the application
//! finish joining, if the node has sent messages or writes before it had joined
//! wait until delayed acknowledgements have left, and all confirmations have an outcome
//! ask the live members until each has all messages, writes and publications of this node; or until the timeout
//! wait while another node is copying the map from this one; or until the timeout
//! announce the departure
//! wait for the handshakes that the announcement needs
//! ```
//!
//! A copy at one member is not enough: that member may leave, too, before the others have read it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use super::config::BATCHING_DELAY;
use super::{Endpoint, Member, Request, reach_message};
use crate::driver::SendFailure;
use crate::protocols::reach;
use crate::protocols::streams::Stream;
use crate::transport::frame::Frame;
use crate::{Protocol, SocketPeer};

/// How long the announcement waits for handshakes. Our choice: a distant node answers in this time,
/// even if a datagram is lost.
const LINGER: Duration = Duration::from_millis(400);

/// The time between two acknowledgement requests. Our choice: a short flush has many attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Messages of this node that a live member has not acknowledged, or that no other node has.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub struct Unconfirmed {
    /// The sequence number of the first.
    pub first: u64,
    /// The sequence number of the last.
    pub last: u64,
    /// The live members that may lack some of them.
    pub silent: Vec<Member>,
}

#[derive(Default)]
pub(super) struct Departure {
    phase: Phase,
    /// The members that have joined since the latest message. A flush does not wait for them.
    pub(super) newcomers: BTreeSet<SocketPeer>,
    /// The members for which the flush waits, each with the first message that it may lack.
    lagging: BTreeMap<SocketPeer, u64>,
}

#[derive(Clone, Copy, PartialEq, Default)]
enum Phase {
    #[default]
    Running,
    Flushing {
        retry: Duration,
        earliest: Duration,
        latest: Duration,
    },
    Announcing {
        latest: Duration,
    },
    Closed,
}

impl Departure {
    /// The members for which the flush has waited longer than a round trip should take.
    pub(super) fn lagging(&self) -> impl Iterator<Item = (SocketPeer, u64)> {
        let is_late = matches!(self.phase, Phase::Flushing { retry, earliest, .. } if retry > earliest + LINGER);
        self.lagging.iter().filter(move |_| is_late).map(|(member, next)| (*member, *next))
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        match self.phase {
            Phase::Flushing { retry, latest, .. } => Some(retry.min(latest)),
            Phase::Announcing { latest } => Some(latest),
            Phase::Running | Phase::Closed => None,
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
        if self.is_leaving() {
            return;
        }
        let (earliest, latest) = (now + 2 * BATCHING_DELAY, now.saturating_add(timeout));
        self.departure.phase = Phase::Flushing { retry: earliest, earliest, latest };
        self.await_members();
    }

    /// Makes the flush wait for the members that are on the list now.
    pub(super) fn await_members(&mut self) {
        if let Phase::Flushing { latest, .. } = self.departure.phase {
            self.flush_writes(latest.saturating_sub(self.now));
            self.flush_publications();
        }
        let is_offered = self.own_stream().is_told(&self.config.streams())
            || self.first_uncopied() < self.metrics.sent;
        if is_offered && self.config.overlay.is_none() {
            let Departure { newcomers, lagging, .. } = &mut self.departure;
            let members = self.node.neighborhood.peers().iter();
            lagging.extend(members.filter(|id| !newcomers.contains(id)).map(|id| (*id, 0)));
        }
    }

    /// Stops the node at once, as a crash would. Its state can still be read.
    pub fn abort(&mut self) {
        self.departure.phase = Phase::Closed;
        self.end_pending_writes();
        self.end_services();
        while self.transport.datagrams.poll_transmit(1).is_some() {
            self.transport.datagrams.transmit_failed(SendFailure::OTHER);
        }
    }

    /// After [`leave`](Self::leave): whether every live member has received the messages of this
    /// node, or has reported them as missed. Members that joined after the last one do not count.
    /// In an overlay, only the node's children in its broadcast tree count.
    ///
    /// # Errors
    /// The messages for which that is not known, or which no other node has. All messages, if the
    /// node never joined: the nodes that it has found may not be its cluster.
    pub fn flushed(&self) -> Result<(), Unconfirmed> {
        if self.has_sent_unjoined() {
            return Err(Unconfirmed { first: 0, last: self.metrics.sent - 1, silent: Vec::new() });
        }
        let (own, view) = (self.own_stream(), &self.node().neighborhood);
        let children = own.subscribers.iter().filter(|child| view.contains(&child.peer));
        let children = children.map(|it| (it.peer, complete_before(own, it.acknowledged)));
        let mut lagging = self.departure.lagging.clone();
        lagging.extend(children);
        lagging.retain(|id, next| *next < self.metrics.sent && view.contains(id));
        let first = lagging.values().copied().fold(self.first_uncopied(), u64::min);
        if first == self.metrics.sent {
            return Ok(());
        }
        let silent = lagging.into_keys().map(|id| self.describe(id)).collect();
        Err(Unconfirmed { first, last: self.metrics.sent - 1, silent })
    }

    /// The first message of this node that no other node is known to have.
    pub(super) fn first_uncopied(&self) -> u64 {
        complete_before(self.own_stream(), self.own_stream().copied)
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.departure.phase != Phase::Running
    }

    /// A node that leaves stops joining, unless its messages or writes have to reach the cluster.
    pub(super) fn has_stopped_joining(&self) -> bool {
        match self.departure.phase {
            Phase::Running => false,
            Phase::Flushing { .. } => self.metrics.sent == 0 && !self.has_written(),
            Phase::Announcing { .. } | Phase::Closed => true,
        }
    }

    fn has_sent_unjoined(&self) -> bool {
        self.metrics.sent > 0 && self.is_unjoined()
    }

    pub(super) fn is_unjoined(&self) -> bool {
        !self.joining.is_done() && !self.has_joined()
    }

    /// Whether the node has [left](Self::leave) or was [aborted](Self::abort).
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.departure.phase == Phase::Closed
    }

    /// A member has the messages of this node before `next`, or will never have them.
    pub(super) fn on_flush_progress(&mut self, member: SocketPeer, next: u64) {
        if next >= self.metrics.sent {
            self.departure.lagging.remove(&member);
        } else {
            self.departure.lagging.entry(member).and_modify(|known| *known = next.max(*known));
        }
    }

    pub(super) fn continue_leaving(&mut self) {
        if let Phase::Flushing { retry, earliest, latest } = self.departure.phase {
            if retry <= self.now {
                let retry = self.now + RETRY_INTERVAL;
                self.departure.phase = Phase::Flushing { retry, earliest, latest };
                self.ask_lagging();
            }
            if latest <= self.now || earliest <= self.now && (self.is_idle() || self.is_alone()) {
                self.end_flush_of_writes();
                self.end_flush_of_publications();
                self.end_services();
                self.flush_paths();
                self.request(Request::leave());
                self.departure.phase = Phase::Announcing { latest: self.now + LINGER };
            }
        }
        if let Phase::Announcing { latest } = self.departure.phase
            && (latest <= self.now || self.transport.datagrams.waiting() == 0)
        {
            self.departure.phase = Phase::Closed;
        }
    }

    /// A member remembers one acknowledgement request per node, so those of confirmations come
    /// first.
    fn ask_lagging(&mut self) {
        let view = &self.node.neighborhood;
        self.departure.lagging.retain(|id, _| view.contains(id));
        if self.confirming.is_empty() {
            let key = self.prover(false).key();
            for (&member, &number) in &self.departure.lagging {
                let request = reach_message(reach::Message::Ask { key, number });
                self.transport.send(self.now, &[member], Frame::Machine(request));
            }
        }
    }

    fn is_idle(&self) -> bool {
        self.confirming.is_empty()
            && !self.is_needed_for_map()
            && !self.has_pending_publications()
            && !self.has_sent_unjoined()
            && self.departure.lagging.is_empty()
            && self.node().protocol.is_flushed(&self.node().neighborhood)
    }

    fn own_stream(&self) -> &Stream<SocketPeer> {
        &self.node().protocol.delivery.streams.streams()[0]
    }
}

impl fmt::Display for Unconfirmed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.silent[..] {
            [] => write!(f, "no other member has confirmed")?,
            [member] => write!(f, "{member} has not confirmed")?,
            [member, ..] => {
                write!(f, "{} members, such as {member}, have not confirmed", self.silent.len())?
            }
        }
        write!(f, " messages {} to {}; they may be lost", self.first, self.last)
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
