//! The parts of a node, and the calls that drive it.

mod dispatch;
mod members;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;
use core::net::SocketAddr;
use core::time::Duration;

use super::backpressure::Backpressure;
use super::duplicates::Duplicates;
use super::events::Events;
use super::inbound::Inbound;
use super::keys::KeyJobs;
use super::lifecycle::Lifecycle;
use super::map::Replication;
use super::processing::Processing;
use super::recent::Recent;
use super::sending::Confirming;
use super::services::Services;
use super::view::View;
use super::{Aggregate, Config, EndpointBuilder, Event, Metrics, Size};
use crate::SocketPeer;
use crate::driver::{Dropped, Host, MAX_TIMERS, SendFailure, Transmit};
use crate::protocols::key_rotation::Storage;
use crate::protocols::lifecycle;
use crate::stacks::standard::Standard;
use crate::transport::Transport;

/// A cluster node without I/O: datagrams, the time and requests go in; datagrams, a deadline and
/// events come out.
///
/// `now` is the time on a monotonic clock, from any origin. After each call that takes it, or after
/// a batch of them:
///
/// 1. handle the events of [`poll_event`](Self::poll_event);
/// 2. send the datagrams of [`poll_transmit`](Self::poll_transmit);
/// 3. wait for a datagram or for [`poll_timeout`](Self::poll_timeout), and call
///    [`handle_datagram`](Self::handle_datagram) or [`handle_timeout`](Self::handle_timeout).
///
/// ```
/// use std::time::Duration;
/// use rumormill_core::cluster::{Endpoint, Event};
/// use rumormill_core::{Epoch, SocketPeer};
///
/// let (a, b) = ("192.0.2.1:7101".parse()?, "192.0.2.2:7101".parse()?);
/// let mut now = Duration::ZERO;
/// // Fixed entropy suits only a simulation such as this one.
/// let mut nodes = [
///     Endpoint::builder().start(SocketPeer::new(a, Epoch(1)), &[1; 32], now)?,
///     Endpoint::builder().seeds([a]).start(SocketPeer::new(b, Epoch(1)), &[2; 32], now)?,
/// ];
/// nodes[1].broadcast(now, "hello")?;
/// let payload = loop {
///     let [node, other] = &mut nodes;
///     node.handle_timeout(now);
///     if let Some(Event::Message { payload, .. }) = node.poll_event() {
///         break payload;
///     }
///     let source = node.id().address();
///     while let Some(transmit) = node.poll_transmit(1) {
///         other.handle_datagram(now, source, &mut transmit.contents.to_vec());
///     }
///     nodes.reverse();
///     now += Duration::from_millis(1);
/// };
/// assert_eq!(payload, "hello");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct Endpoint {
    pub(super) view: View,
    /// Runs the machine in the view.
    pub(super) host: Host<Standard<SocketPeer>>,
    pub(super) lifecycle: Lifecycle,
    pub(super) transport: Transport,
    pub(super) inbound: Inbound,
    pub(super) services: Services,
    pub(super) events: Events,
    pub(super) metrics: Metrics,
    next_review: Duration,

    pub(super) backpressure: Backpressure,
    pub(super) duplicates: Duplicates,
    pub(super) estimate: Option<(Size, Aggregate)>,
    pub(super) confirming: BTreeMap<u64, Confirming>,
    pub(super) processing: Processing,
    next_query: Duration,
    pub(super) recent: Recent,
    pub(super) key_jobs: KeyJobs,
    pub(super) map: Replication,
}

impl Endpoint {
    /// Begins with the default settings, no seeds and no key.
    pub fn builder() -> EndpointBuilder {
        EndpointBuilder::default()
    }

    pub(super) fn new(
        view: View,
        host: Host<Standard<SocketPeer>>,
        lifecycle: Lifecycle,
        transport: Transport,
        (map, rng_seed, duplicates): (Replication, u64, Duplicates),
        start: lifecycle::Request<SocketPeer>,
    ) -> Self {
        let now = view.now;
        let mut endpoint = Self {
            services: Services::new(&view.config),
            processing: Processing::new(view.id(), view.config.reach(), rng_seed),
            view,
            host,
            lifecycle,
            transport,
            map,
            duplicates,
            next_review: now,
            inbound: Inbound::default(),
            events: Events::default(),
            backpressure: Backpressure::default(),
            estimate: None,
            confirming: BTreeMap::new(),
            next_query: now,
            recent: Recent::default(),
            key_jobs: KeyJobs::default(),
            metrics: Metrics::default(),
        };
        endpoint.step_machine(crate::Event::Start);
        endpoint.set_key_storage(Storage::Application);
        endpoint.start_map();
        endpoint.request_lifecycle(start);
        endpoint.handle_timeout(now);
        endpoint
    }

    /// Processes a datagram, which is decrypted in place. An invalid one is counted and dropped.
    pub fn handle_datagram(&mut self, now: Duration, source: SocketAddr, datagram: &mut [u8]) {
        if self.is_closed() {
            return;
        }
        self.view.advance(now);
        self.adjust_flow();
        let (now, neighbors) = (self.view.now, self.view.neighborhood().peers());
        if let Some(from) =
            self.transport.receive(now, neighbors, (source, datagram), !self.inbound.is_full())
        {
            self.lifecycle.connectivity.on_heard(now);
            while let Some(frame) = self.transport.poll_frame() {
                self.adjust_flow();
                self.receive(from, frame);
                self.drain();
            }
        } else if let Some(reason) = self.last_dropped() {
            self.lifecycle.on_dropped(&self.view, &mut self.transport, reason);
        }
        self.drain_transport();
        self.continue_lifecycle();
    }

    /// Fires the timers that have expired. An early call is harmless.
    pub fn handle_timeout(&mut self, now: Duration) {
        if self.is_closed() {
            return;
        }
        self.view.advance(now);
        let now = self.view.now;
        self.lifecycle.on_timeout(&self.view, &mut self.transport);
        self.follow_lifecycle();
        self.adjust_flow();
        self.begin_turn();
        self.transport.datagrams.handle_timeout(now, self.view.neighborhood().peers());
        for _ in 0..MAX_TIMERS {
            let Some(timer) = self.host.pop_due(now) else { break };
            self.step_machine(timer);
        }
        if let Some(source) = self.transport.datagrams.poll_unreachable() {
            self.lifecycle.connectivity.on_unreachable(now, &mut self.events, source);
        }
        self.drain();
        self.drain_transport();
        self.handle_processing_timeout();
        // Timers of the machine wake the node at least this often.
        if self.next_query <= now {
            self.next_query = now + self.view.config.gossip_interval * 3 / 4;
            self.query_indirectly();
        }
        self.handle_map_timeout();
        self.handle_service_timeouts();
        self.transport.paths.handle_timeout(now);
        if self.next_review <= now {
            self.review();
        }
        self.continue_lifecycle();
    }

    /// When to call [`handle_timeout`](Self::handle_timeout); possibly at once. `None` once the node
    /// has [left](Self::leave).
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let deadlines = [
            (self.must_adjust_flow() || !self.inbound.is_empty()).then_some(self.view.now),
            self.host.deadline(),
            self.lifecycle.deadline(),
            self.transport.deadline(),
            self.processing.host.deadline(),
            self.map.deadline(self.view.now),
            self.services.deadline(),
            Some(self.next_review),
        ];
        deadlines.into_iter().flatten().min().filter(|_| !self.is_closed())
    }

    /// The next datagram to send. Pass 1, unless the socket has segmentation offload.
    pub fn poll_transmit(&mut self, max_datagrams: usize) -> Option<Transmit<'_>> {
        if !self.is_closed() {
            self.flush_paths();
        }
        self.transport.datagrams.poll_transmit(max_datagrams)
    }

    /// Whether enough output is queued that a batch of input should be interrupted.
    #[must_use]
    pub fn should_transmit(&self) -> bool {
        self.transport.should_transmit()
    }

    /// Why the last datagram was dropped, for a debug log.
    #[must_use]
    pub fn last_dropped(&self) -> Option<Dropped> {
        self.transport.datagrams.dropped
    }

    /// Counts the last [`Transmit`] as failed. To the protocols it is a lost datagram.
    pub fn transmit_failed(&mut self, failure: SendFailure) {
        self.transport.datagrams.transmit_failed(failure);
    }

    /// Counts an error of the socket while receiving.
    pub fn receive_failed(&mut self) {
        self.transport.datagrams.receive_failed();
    }

    /// The next event. A backlog of 1 MiB slows the senders.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.events.queue.pop().inspect(|_| self.on_event_read())
    }

    /// Sets the time since 1970 at the moment `now`. Optional: the node otherwise counts on from
    /// its epoch, and does not notice a [separation](super::Warning::Separation) while its host is
    /// suspended.
    pub fn set_system_time(&mut self, now: Duration, since_1970: Duration) {
        self.view.advance(now);
        self.view.system_time = since_1970;
    }

    /// The identity of this node.
    #[must_use]
    pub fn id(&self) -> SocketPeer {
        self.view.id()
    }

    /// The settings in effect.
    #[must_use]
    pub fn config(&self) -> &Config {
        &self.view.config
    }

    /// The smoothed round-trip time to a peer, from acknowledgements and probes. `None` before the first.
    #[must_use]
    pub fn rtt(&self, id: SocketPeer) -> Option<Duration> {
        self.transport.paths.rtt(id)
    }

    /// Ends the [recording](EndpointBuilder::record), and returns a trace for `rumormill replay`. It
    /// contains the messages in plain text.
    pub fn take_trace(&mut self) -> Option<Vec<u8>> {
        self.host.take_trace(&self.view.node)
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").field("id", &self.id()).finish_non_exhaustive()
    }
}
