//! `Endpoint`: its parts, and its counters. The submodules add the methods of the event loop and
//! of each service. Rustdoc lists them in the order of the modules, so `event_loop` must stay the
//! first module with public methods.

pub mod adapter;
mod collecting;
mod dispatch;
mod event_loop;
mod hosting;
pub mod incompleteness;
mod map;
pub mod mechanisms;
mod members;
mod messages;
mod misuse;
mod output;
mod placement;
pub mod queueing;
pub mod queues;
pub mod securing;
mod segments;
mod turnover;
mod unanswered;

// Rustdoc lists its section last.
mod diagnostics;

use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

pub use self::diagnostics::EndpointDiagnostics;
use self::misuse::{EpochCheck, TimeCheck};
pub use self::output::Output;
use rumormill_contract::SocketPeer;
use rumormill_contract::trace::Section;
use rumormill_protocols::driver::{Host, Recordable};
use rumormill_protocols::protocols::key_rotation::Storage;
use rumormill_protocols::protocols::lifecycle;
use rumormill_protocols::stacks::standard::Standard;

use self::output::RoundRobin;
use self::unanswered::Unanswered;
use super::builder::Predecessor;
use super::event::sink::EventSink;
use super::lifecycle::Lifecycle;
use super::services::{Service, Services};
use super::view::NodeView;
use super::{Config, Metrics};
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
/// These three `poll` methods are all that an event loop needs. Some [outputs](Output) demand an
/// answer. Begin with [`builder`](Self::builder), and end with
/// [`leave`](Self::leave). The page `docs/embed/endpoint.md` of the manual is the guide.
///
/// The other methods are grouped by service. A hosted protocol's notices have the application's types, so
/// [`poll_notice`](Self::poll_notice) fetches them once `poll` has announced them.
///
/// | service | begin with |
/// |---|---|
/// | [hosted protocols](#hosted-protocols) | [`protocol_request`](Self::protocol_request) |
/// | [the replicated map](#the-replicated-map) | [`map_write`](Self::map_write), [`map_get`](Self::map_get) |
/// | [membership](#membership) | [`members`](Self::members), [`readiness`](Self::readiness) |
/// | [leaving](#leaving) | [`leave`](Self::leave) |
/// | [encryption](#encryption) | [`rotate_key`](Self::rotate_key) |
/// | [broadcast](#broadcast) | [`broadcast`](Self::broadcast), [`send`](Self::send) |
/// | [searching](#searching) | [`search`](Self::search) |
/// | [topics](#topics) | [`subscribe`](Self::subscribe), [`publish`](Self::publish) |
/// | [queries](#queries) | [`add_handler`](Self::add_handler), [`query`](Self::query) |
/// | [gauges](#gauges) | [`set_gauge`](Self::set_gauge), [`collect_stats`](Self::collect_stats) |
/// | [placement](#placement) | [`serve_shards`](Self::serve_shards), [`call_shard`](Self::call_shard) |
///
/// # Time
///
/// If `now` goes back, the node's timers stand still until `now` has caught up. Meanwhile the node
/// detects no failures, and its timeouts do not expire. While `now` is over a second behind, the
/// node warns, and [`freshness`](Self::freshness) fails. One call with a time far in the future has
/// the same effect. Even `leave` then misses its deadline, so [`abort`](Self::abort) the node, and
/// start a new one.
///
/// The node cannot detect a clock that merely stops or runs slowly; see
/// [`set_system_time`](Self::set_system_time). It also does not warn if you never call
/// `handle_timeout`. With fewer than 20 iterations of the loop in a second, its throughput falls.
///
/// # Example
///
/// ```
/// # mod rumormill { pub use {rumormill_contract::*, rumormill_core::cluster}; }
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
    transport: Transport,
    services: Services,
    events: EventSink,
    metrics: Metrics,
    outputs: RoundRobin,
    unanswered: Unanswered,
    time_check: TimeCheck,
    epoch_check: EpochCheck,
    /// When the periodic housekeeping of `review` is next due.
    next_review: Duration,
    /// Whether a member has changed since the last review.
    has_member_changed: bool,
    /// Grows with each change of a member.
    member_revision: u64,
}

/// # Identity and diagnostics
impl Endpoint {
    pub(super) fn new(
        view: NodeView,
        host: Host<Standard<SocketPeer>>,
        lifecycle: Lifecycle,
        transport: Transport,
        services: Services,
    ) -> Self {
        let now = view.now;
        let events = EventSink::new(view.config.budget());
        Self {
            view,
            host,
            lifecycle,
            transport,
            services,
            events,
            metrics: Metrics::default(),
            outputs: RoundRobin::default(),
            unanswered: Unanswered::default(),
            time_check: TimeCheck::new(now),
            epoch_check: EpochCheck::default(),
            next_review: now,
            has_member_changed: true,
            member_revision: 0,
        }
    }

    /// Takes the first steps of a new node, and reports the builder's `warnings`.
    pub(super) fn start(
        &mut self,
        request: lifecycle::Request<SocketPeer>,
        warnings: impl Iterator<Item = super::Warning>,
    ) {
        if let Some(budget) = self.host.budget() {
            self.recordable().for_each(|(section, machine)| machine.record(section, &budget));
        }
        self.step_machine(rumormill_contract::Event::Start);
        self.set_key_storage(Storage::Application);
        let (services, cx) = &mut self.parts();
        services.map.start(cx);
        services.turnover.start(cx);
        self.request_lifecycle(request);
        // Run the initial housekeeping, except for the map. The map's housekeeping depends on
        // whether the node has seeds, and the caller may still add seeds before the first timeout.
        self.view.review(&mut self.events);
        let (services, cx) = &mut self.parts();
        services.broadcast.review(cx);
        warnings.for_each(|warning| self.events.warn(warning));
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
        metrics.add_probes(&self.view, &self.transport);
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

    /// Ends the [recording](super::EndpointBuilder::record), and returns a trace for `rumormill replay`
    /// and [`replay_protocol`](rumormill_contract::trace::replay_protocol). The trace contains messages and the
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
