//! `Endpoint`: its parts, and the methods that an event loop calls. The submodules add the methods
//! of each service.

mod dispatch;
mod hosting;
mod map;
mod members;
mod messages;
mod output;
mod placement;
pub(crate) mod queueing;

use alloc::vec::Vec;
use core::fmt;
use core::net::SocketAddr;
use core::time::Duration;

pub use self::output::Output;
use self::output::RoundRobin;
use super::builder::Predecessor;
use super::event::sink::EventSink;
use super::lifecycle::Lifecycle;
use super::roll_call::{self, RollCall};
use super::services::{Service, Services};
use super::view::NodeView;
use super::{Config, EndpointBuilder, Event, Metrics};
use crate::SocketPeer;
use crate::driver::transmit::Transmits;
use crate::driver::{Dropped, Host, MAX_TIMERS, Recordable, SendFailure, Transmit};
use crate::protocols::key_rotation::Storage;
use crate::protocols::lifecycle;
use crate::stacks::standard::Standard;
use crate::trace::Section;
use crate::transport::Transport;
use crate::transport::path::PathStats;

/// A cluster node without I/O: datagrams, the time and requests go in; datagrams, a deadline and
/// events come out.
///
/// `now` is the time on a monotonic clock, from any origin. After each call that takes `now`, or
/// after a batch of such calls:
///
/// 1. handle the output of [`poll`](Self::poll);
/// 2. send the datagrams of [`poll_transmit`](Self::poll_transmit);
/// 3. wait for a datagram or for [`poll_timeout`](Self::poll_timeout), and call
///    [`handle_datagram`](Self::handle_datagram) or [`handle_timeout`](Self::handle_timeout).
///
/// ```
/// # use rumormill_core as rumormill;
/// use std::time::Duration;
/// use rumormill::cluster::{Endpoint, Event, Output};
/// use rumormill::{Epoch, SocketPeer};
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
///     if let Some(Output::Event(Event::Message { payload, .. })) = node.poll(now) {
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
    view: NodeView,
    /// Runs the protocol stack, whose state is in `view`.
    host: Host<Standard<SocketPeer>>,
    lifecycle: Lifecycle,
    roll_call: RollCall,
    transport: Transport,
    services: Services,
    events: EventSink,
    metrics: Metrics,
    outputs: RoundRobin,
    /// When the periodic housekeeping of `review` is next due.
    next_review: Duration,
}

impl Endpoint {
    /// Begins with the default settings, no seeds and no key.
    pub fn builder() -> EndpointBuilder {
        EndpointBuilder::default()
    }

    pub(super) fn new(
        view: NodeView,
        host: Host<Standard<SocketPeer>>,
        lifecycle: Lifecycle,
        roll_call: RollCall,
        transport: Transport,
        services: Services,
        start: lifecycle::Request<SocketPeer>,
    ) -> Self {
        let now = view.now;
        let events = EventSink::new(view.config.budget());
        let metrics = Metrics::default();
        let mut endpoint = Self {
            view,
            host,
            lifecycle,
            roll_call,
            transport,
            services,
            events,
            metrics,
            outputs: RoundRobin::default(),
            next_review: now,
        };
        if let Some(budget) = endpoint.host.budget() {
            endpoint.recordable().for_each(|(section, machine)| machine.record(section, &budget));
        }
        endpoint.step_machine(crate::Event::Start);
        endpoint.set_key_storage(Storage::Application);
        let (services, cx) = &mut endpoint.parts();
        services.map.start(cx);
        endpoint.request_lifecycle(start);
        // Run the initial housekeeping, except for the map. The map's housekeeping depends on
        // whether the node has seeds, and the caller may still add seeds before the first timeout.
        endpoint.view.review(&mut endpoint.events);
        let (services, cx) = &mut endpoint.parts();
        services.broadcast.review(cx);
        endpoint
    }

    pub(super) fn warn(&mut self, warning: super::Warning) {
        self.events.warn(warning);
    }

    /// Processes a datagram, which is decrypted in place. An invalid one is counted and dropped.
    pub fn handle_datagram(&mut self, now: Duration, source: SocketAddr, datagram: &mut [u8]) {
        if self.is_closed() {
            return;
        }
        self.advance(now);
        self.adjust_flow();
        let accepts_chunks = !self.services.broadcast.inbound.is_full();
        let now = self.view.now;
        let neighbors = self.view.neighborhood().peers();
        if let Some(from) =
            self.transport.receive(now, neighbors, (source, datagram), accepts_chunks)
        {
            self.lifecycle.connectivity.on_heard(&self.view);
            while let Some(frame) = self.transport.poll_frame(now, from) {
                self.receive(from, frame);
            }
        } else if let Some(reason) = self.last_dropped() {
            self.lifecycle.on_dropped(&self.view, &mut self.transport, reason);
        }
        self.drain_transport();
        self.continue_placements();
        self.continue_lifecycle();
    }

    /// Fires the timers that have expired. An early call is harmless.
    pub fn handle_timeout(&mut self, now: Duration) {
        if self.is_closed() {
            return;
        }
        self.advance(now);
        let now = self.view.now;
        self.lifecycle.on_timeout(&self.view, &mut self.transport);
        self.follow_lifecycle();
        self.adjust_flow();
        self.begin_turn();
        self.transport.datagrams.handle_timeout(now, self.view.neighborhood().peers());
        for _ in 0..MAX_TIMERS {
            let Some(timer) = self.host.pop_due(now) else { break };
            let begins_period = timer == crate::Event::Timer(roll_call::PERIOD);
            self.step_machine(timer);
            if begins_period {
                roll_call::send_last_calls(&self.view, &mut self.transport);
            }
        }
        self.continue_roll_call();
        if let Some(source) = self.transport.datagrams.poll_unreachable() {
            self.lifecycle.connectivity.on_unreachable(now, &mut self.events, source);
        }
        self.drain();
        self.drain_transport();
        self.each_service(|service, cx| service.on_timeout(cx));
        self.transport.paths.handle_timeout(now);
        if self.next_review <= now {
            self.review();
        }
        let (services, cx) = &mut self.parts();
        services.queries.dequeue(cx);
        self.continue_placements();
        self.continue_lifecycle();
    }

    /// When to call [`handle_timeout`](Self::handle_timeout); possibly at once. `None` once the node
    /// has [left](Self::leave).
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let must_adjust =
            self.services.broadcast.backpressure.must_adjust(&self.view, &self.events);
        let can_dequeue = self.services.queries.can_dequeue(self.lifecycle_view(), &self.transport);
        let deadlines = [
            (must_adjust || can_dequeue).then_some(self.view.now),
            self.host.deadline(),
            self.lifecycle.deadline(),
            self.roll_call.deadline(),
            self.transport.deadline(),
        ];
        let services = self.services.all().map(|service| service.deadline(&self.view));
        let earliest =
            deadlines.into_iter().chain(services).flatten().fold(self.next_review, Duration::min);
        (!self.is_closed()).then_some(earliest)
    }

    /// The next datagram to send. Set `max_datagrams` to 1, unless the socket has segmentation
    /// offload.
    pub fn poll_transmit(&mut self, max_datagrams: usize) -> Option<Transmit<'_>> {
        if !self.is_closed() {
            let (services, cx) = &mut self.parts();
            services.topics.end_due_batches(cx);
            self.flush_paths(true);
        }
        let transmit = self.transport.datagrams.poll_transmit(max_datagrams)?;
        if self.view.is_in_another_zone(transmit.destination) {
            self.metrics.cross_zone_bytes += transmit.contents.len() as u64;
        }
        Some(transmit)
    }

    /// Refills `transmits` with the next datagrams, and returns whether there are any. The caller
    /// must have sent the previous contents of `transmits`. Unlike `poll_transmit`, this does not
    /// close open batches of publications. Shared with the tokio adapter; not part of the public
    /// API.
    #[doc(hidden)]
    pub fn take_transmits(&mut self, transmits: &mut Transmits) -> bool {
        if !self.is_closed() {
            self.flush_paths(true);
        }
        let has_any = self.transport.datagrams.take_transmits(transmits);
        let crossing = transmits.lengths().filter(|(to, _)| self.view.is_in_another_zone(*to));
        self.metrics.cross_zone_bytes += crossing.map(|(_, length)| length as u64).sum::<u64>();
        has_any
    }

    /// Whether so much output is queued that the caller should transmit before it passes more
    /// input.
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

    /// The next event. Once 1 MiB of events is unread, the node applies backpressure to the
    /// senders.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.events
            .queue
            .pop()
            .inspect(|_| self.services.broadcast.backpressure.on_event_read(self.view.now))
    }

    /// Sets the wall-clock time that corresponds to `now`.
    ///
    /// This call is optional. Without it, the node estimates the wall-clock time as its epoch (its
    /// start time) plus the elapsed monotonic time. The monotonic clock may stop while the host is
    /// suspended. The node would then not notice the suspension, and would report no
    /// [pause](super::Uncertainty::Resumed) or [separation](super::Warning::Separation).
    ///
    /// After a pause, [`freshness`](Self::freshness) and [`readiness`](Self::readiness) are right
    /// only once the node has been given the time, by this call or any other.
    pub fn set_system_time(&mut self, now: Duration, since_1970: Duration) {
        self.view.advance(now);
        self.view.set_system_time(since_1970);
    }

    /// Sets the clocks only if they reveal a pause. Frequent calls of `set_system_time` would divide
    /// a pause of the event loop into steps too short to notice. Shared with the tokio adapter; not
    /// part of the public API.
    #[doc(hidden)]
    pub fn detect_pause(&mut self, now: Duration, since_1970: Duration) {
        if !self.is_closed() && self.view.reveals_pause(now, since_1970) {
            self.set_system_time(now, since_1970);
            let freshness = self.map_freshness();
            self.services.map.watches.set_freshness(freshness);
        }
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

    /// The current counters.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        let mut metrics = self.metrics.clone();
        self.services.broadcast.report(&self.view, &mut metrics);
        metrics.separations = self.view.separations.count;
        self.services.topics.report(&mut metrics);
        self.services.map.report(&mut metrics);
        metrics.add_transport(&self.transport, self.host.work);
        metrics
    }

    /// The smoothed round-trip time to a peer, from acknowledgements and probes. `None` before the
    /// first measurement.
    #[must_use]
    pub fn rtt(&self, id: SocketPeer) -> Option<Duration> {
        self.transport.paths.rtt(id)
    }

    /// The round trip, congestion window and counters of the path to a peer. `None` if the node has
    /// no path to that peer.
    #[must_use]
    pub fn path_stats(&self, id: SocketPeer) -> Option<PathStats> {
        self.transport.paths.stats(id)
    }

    /// Ends the [recording](EndpointBuilder::record), and returns a trace for `rumormill replay`
    /// and [`replay_protocol`](crate::trace::replay_protocol). The trace contains messages and the
    /// map in plain text, but no encryption key. `None` if the node is not recording.
    pub fn take_trace(&mut self) -> Option<Vec<u8>> {
        let mut trace = self.host.take_trace(&self.view.node)?;
        let sections = self.recordable().filter_map(|(_, machine)| machine.take_section());
        Section::write_all(&Vec::from_iter(sections), &mut trace);
        Some(trace)
    }

    fn recordable(&mut self) -> impl Iterator<Item = (Section, &mut dyn Recordable)> {
        let lifecycle: &mut dyn Recordable = &mut self.lifecycle;
        self.services.recordable().chain([(Section::built_in("life cycle"), lifecycle)])
    }

    pub(super) fn to_predecessor(&self) -> Predecessor {
        let members = self.lifecycle_view().members_to_remember();
        let broadcast = &self.services.broadcast;
        let duplicates = broadcast.seen(&self.view);
        let skipped = broadcast.history.handover();
        Predecessor { id: self.id(), members, duplicates, skipped }
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").field("id", &self.id()).finish_non_exhaustive()
    }
}
