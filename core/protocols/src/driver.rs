//! The low-level, sans-IO driver of a single protocol.
//!
//! Applications use the complete node, `Endpoint`, which can also host
//! protocols. Only a protocol that manages its own view needs a [`Driver`]. Datagrams, requests and
//! the time go in; datagrams, a deadline and notices come out.
//!
//! A *notice* is a protocol's output to the application. A *frame* is an encoded message with its
//! header.

mod config;
mod counters;
mod datagrams;
mod gate;
mod host;
mod mismatch;
mod outbound;
mod recording;
mod rotation;
pub mod session;
mod timers;
pub mod transmit;

use alloc::vec::Vec;
use core::fmt;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::wire::Wire;
use rumormill_contract::{Event, Node, Protocol, SocketPeer};

pub use config::{DriverConfig, DriverError, Loss, MAX_DATAGRAM, MIN_DATAGRAM, Recording};
pub use counters::{Counters, Incoming, Outgoing, Refusals, SendFailures, Work};
pub use datagrams::Datagrams;
pub use datagrams::Dropped;
pub use gate::{FrameFilter, Refused};
pub use host::{Host, MAX_TIMERS, Recordable};
pub use mismatch::Mismatch;
pub use rotation::Keys;
#[cfg(any(fuzzing, test))]
pub use rotation::frame::rewrite_key_frame;
pub use transmit::full_batch;
pub use transmit::{SendFailure, Transmit};

/// Runs any [`Protocol`] without I/O: framing, timers, the handshake, encryption, counters and recording.
///
/// Pass events to the `handle_*` methods. After one or several of them, call [`poll_transmit`](Self::poll_transmit)
/// and [`poll_notice`](Self::poll_notice) until they return `None`, and wait no longer than until
/// [`poll_timeout`](Self::poll_timeout). `now` is the time of a monotonic clock, from any origin.
///
/// A timer that is armed at the start fires after a uniform fraction of its delay, so that nodes do not act in step. A
/// timer that its own handler sets again does not drift; missed periods are skipped and counted. The driver accepts
/// frames only from addresses that have completed the handshake.
///
/// The driver is deterministic: the same settings, secret and calls produce the same datagrams.
pub struct Driver<X: Protocol<SocketPeer>> {
    node: Node<SocketPeer, X>,
    host: Host<X>,
    datagrams: Datagrams,
}

impl<X: Protocol<SocketPeer, Message: Wire>> Driver<X> {
    /// Starts the state machine.
    ///
    /// Take `secret` from a cryptographic random generator, anew for each start: the keys of sessions depend on it.
    /// Erase it afterwards, for forward secrecy.
    ///
    /// # Errors
    /// When a setting or the node's epoch is invalid.
    pub fn new(
        config: &DriverConfig,
        node: Node<SocketPeer, X>,
        secret: &[u8; 32],
        now: Duration,
    ) -> Result<Self, DriverError> {
        const { assert!(!X::IS_DURABLE, "the low-level driver has no storage; host the protocol") };
        let datagrams = Datagrams::new(config, node.me(), secret)?;
        let mut driver = Self { node, host: Host::new(config.tick, config.rng_seed), datagrams };
        driver.host.record(config.recording.as_ref(), &driver.node);
        driver.step(now, Event::Start);
        Ok(driver)
    }

    /// Handles a datagram from `source`. It is decrypted in place.
    pub fn handle_datagram(&mut self, now: Duration, source: SocketAddr, datagram: &mut [u8]) {
        let neighbors = self.node.neighborhood.peers();
        let received = self.datagrams.receive(now, neighbors, source, datagram);
        let Some((from, message)) = received else { return };
        if let Some(setting) = self.node.protocol.exceeded_limit(&message) {
            self.datagrams.mismatches.report(now, from.address(), Mismatch::Limit { setting });
        }
        self.step(now, Event::Message { from, message });
    }

    /// Passes a request to the state machine. Check [`Node::has_room`] first; otherwise the state machine may refuse it
    /// by a notice.
    pub fn handle_request(&mut self, now: Duration, request: X::Request) {
        self.step(now, Event::Request(request));
    }

    /// Fires the timers that are due. An early call does nothing.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.datagrams.handle_timeout(now, self.node.neighborhood.peers());
        for _ in 0..MAX_TIMERS {
            let Some(timer) = self.host.pop_due(now) else { return };
            self.step(now, timer);
        }
    }

    /// When to call [`handle_timeout`](Self::handle_timeout). Every event may change it.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.host.deadline().into_iter().chain(self.datagrams.deadline()).min()
    }

    /// Returns the next datagrams to send, and counts them as sent. Set `max_datagrams` to 1 unless
    /// the socket supports segmentation offload.
    #[must_use]
    pub fn poll_transmit(&mut self, max_datagrams: usize) -> Option<Transmit<'_>> {
        self.datagrams.poll_transmit(max_datagrams)
    }

    /// Whether the transmit queue is above its high-water mark. A caller that batches events should then transmit
    /// before handling the next one.
    #[must_use]
    pub fn should_transmit(&self) -> bool {
        self.datagrams.should_transmit()
    }

    /// Corrects the counters after the last [`Transmit`] has failed. To the state machine, its datagrams are lost.
    pub fn transmit_failed(&mut self, failure: SendFailure) {
        self.datagrams.transmit_failed(failure);
    }

    /// Counts an error of the socket while receiving.
    pub fn receive_failed(&mut self) {
        self.datagrams.receive_failed();
    }

    /// The next notice of the state machine.
    pub fn poll_notice(&mut self) -> Option<X::Notice> {
        self.host.poll_notice()
    }

    /// The next peer whose settings differ. Each kind of mismatch is reported for at most four peers a minute.
    pub fn poll_mismatch(&mut self) -> Option<(SocketAddr, Mismatch)> {
        self.datagrams.mismatches.poll()
    }

    /// Why the latest datagram was dropped, if it was.
    #[must_use]
    pub fn last_dropped(&self) -> Option<Dropped> {
        self.datagrams.dropped
    }

    /// Whether any outgoing frames are waiting for a handshake to complete.
    #[must_use]
    pub fn is_handshaking(&self) -> bool {
        self.datagrams.waiting() > 0
    }

    /// Whether the node has a key.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        self.datagrams.is_encrypted()
    }

    /// The state machine.
    #[must_use]
    pub fn node(&self) -> &Node<SocketPeer, X> {
        &self.node
    }

    /// The counters since the start.
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.datagrams.counters(self.host.work)
    }

    /// Ends the recording and returns its trace, if one was running.
    pub fn take_trace(&mut self) -> Option<Vec<u8>> {
        self.host.take_trace(&self.node)
    }

    /// Returns the state machine and the final counters. Frames that still wait for a session count as unanswered.
    #[must_use]
    pub fn finish(self) -> (Node<SocketPeer, X>, Counters) {
        let mut counters = self.counters();
        counters.outgoing.unanswered += self.datagrams.waiting() as u64;
        (self.node, counters)
    }

    fn step(&mut self, now: Duration, event: Event<SocketPeer, X>) {
        for (to, message) in self.host.step(now, &mut self.node, event) {
            self.datagrams.send(now, &to, &message);
        }
    }
}

impl<X: Protocol<SocketPeer>> fmt::Debug for Driver<X> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Driver").field("me", &self.node.me()).finish_non_exhaustive()
    }
}
