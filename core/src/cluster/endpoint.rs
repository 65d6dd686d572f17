//! The state of a node, and the calls that drive it.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::net::SocketAddr;
use core::time::Duration;

use super::backpressure::Backpressure;
use super::config::millionths;
use super::duplicates::Duplicates;
use super::inbound::Inbound;
use super::joining::Joining;
use super::keys::KeyJobs;
use super::leaving::Departure;
use super::map::Replication;
use super::processing::Processing;
use super::readiness::Connectivity;
use super::recent::Recent;
use super::remembered::Remembered;
use super::roster::{self, Roster};
use super::sending::Confirming;
use super::separations::Separations;
use super::services::Services;
use super::{
    Aggregate, Config, ConfigError, Encryption, EndpointBuilder, Event, EventQueue, Links, Machine,
    Member, Metrics, Notice, Request, Size, Warning,
};
use crate::Protocol;
use crate::SocketPeer;
use crate::driver::Mismatch;
use crate::driver::{Dropped, Host, MAX_TIMERS, SendFailure, Transmit};
use crate::protocols::key_rotation::Storage;
use crate::stacks::provider::Message::List;
use crate::stacks::standard::{Message, Standard};
use crate::transport::Transport;
use crate::transport::frame::{Extension, Frame};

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
    pub(super) config: Config,
    pub(super) node: Machine,
    pub(super) host: Host<Standard<SocketPeer>>,
    pub(super) transport: Transport,
    pub(super) departure: Departure,
    /// The latest time that the caller has passed.
    pub(super) now: Duration,
    /// The same moment as the time since 1970.
    pub(super) system_time: Duration,
    next_review: Duration,

    pub(super) inbound: Inbound,
    pub(super) events: EventQueue,
    pub(super) backpressure: Backpressure,
    pub(super) duplicates: Duplicates,

    pub(super) roster: Roster,
    pub(super) connectivity: Connectivity,
    pub(super) joining: Joining,
    pub(super) remembered: Remembered,
    /// The node whose [place](super::succession) this one has taken.
    pub(super) forerunner: Option<SocketPeer>,
    pub(super) separations: Separations,
    /// The latest result of an overlay's estimator.
    pub(super) estimate: Option<(Size, Aggregate)>,

    /// The confirmed messages without an outcome.
    pub(super) confirming: BTreeMap<u64, Confirming>,
    pub(super) processing: Processing,
    /// When silent members are queried through others.
    next_query: Duration,
    pub(super) recent: Recent,
    pub(super) key_jobs: KeyJobs,
    pub(super) map: Replication,
    pub(super) services: Services,
    pub(super) metrics: Metrics,
}

impl Endpoint {
    /// Begins with the default settings, no seeds and no key.
    pub fn builder() -> EndpointBuilder {
        EndpointBuilder::default()
    }

    pub(super) fn new(
        config: Config,
        (node, host, transport): (Machine, Host<Standard<SocketPeer>>, Transport),
        seeds: &[SocketAddr],
        (map, remembered): (Replication, Remembered),
        rng_seed: u64,
        now: Duration,
    ) -> Self {
        let id = node.me();
        let mut endpoint = Self {
            node,
            host,
            transport,
            departure: Departure::default(),
            now,
            system_time: Duration::from_millis(id.epoch().0),
            next_review: now,
            inbound: Inbound::default(),
            events: EventQueue::default(),
            backpressure: Backpressure::default(),
            duplicates: Duplicates::default(),
            roster: Roster::new(config.membership().longest_profile()),
            connectivity: Connectivity::new(id, seeds, now),
            joining: Joining::default(),
            remembered,
            forerunner: None,
            separations: Separations::new(id, config.retention()),
            estimate: None,
            confirming: BTreeMap::new(),
            processing: Processing::new(id, config.reach(), rng_seed),
            next_query: now,
            recent: Recent::default(),
            key_jobs: KeyJobs::default(),
            map,
            services: Services::new(&config),
            metrics: Metrics::default(),
            config,
        };
        endpoint.step_machine(crate::Event::Start);
        endpoint.set_key_storage(Storage::Application);
        endpoint.start_map();
        if !endpoint.remembered.is_empty() {
            endpoint.update_contacts();
        }
        endpoint.handle_timeout(now);
        endpoint
    }

    /// Processes a datagram, which is decrypted in place. An invalid one is counted and dropped.
    pub fn handle_datagram(&mut self, now: Duration, source: SocketAddr, datagram: &mut [u8]) {
        if self.is_closed() {
            return;
        }
        self.advance(now);
        self.adjust_flow();
        let (neighbors, accepts_chunks) = (self.node.neighborhood.peers(), !self.inbound.is_full());
        if let Some(from) =
            self.transport.receive(self.now, neighbors, (source, datagram), accepts_chunks)
        {
            (self.connectivity.heard, self.connectivity.is_unreachable) = (self.now, false);
            while let Some(frame) = self.transport.poll_frame() {
                self.adjust_flow();
                self.receive(from, frame);
                self.drain();
            }
        } else if let Some(reason) = self.last_dropped() {
            self.on_dropped(reason);
        }
        self.drain();
        self.continue_joining();
        self.continue_leaving();
    }

    /// Fires the timers that have expired. An early call is harmless.
    pub fn handle_timeout(&mut self, now: Duration) {
        if self.is_closed() {
            return;
        }
        self.advance(now);
        self.adjust_flow();
        self.begin_turn();
        self.transport.datagrams.handle_timeout(self.now, self.node.neighborhood.peers());
        for _ in 0..MAX_TIMERS {
            let Some(timer) = self.host.pop_due(self.now) else { break };
            self.step_machine(timer);
        }
        self.transport
            .datagrams
            .poll_unreachable()
            .into_iter()
            .for_each(|source| self.on_unreachable(source));
        self.drain();
        self.handle_processing_timeout();
        self.handle_map_timeout();
        self.handle_service_timeouts();
        self.transport.paths.handle_timeout(self.now);
        // Timers of the machine wake the node at least this often.
        if self.next_query <= self.now {
            self.next_query = self.now + self.config.gossip_interval * 3 / 4;
            self.query_indirectly();
        }
        if self.next_review <= self.now {
            self.review();
        }
        self.continue_joining();
        self.continue_leaving();
    }

    /// When to call [`handle_timeout`](Self::handle_timeout); possibly at once. `None` once the node
    /// has [left](Self::leave).
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let deadlines = [
            (self.must_adjust_flow() || !self.inbound.is_empty()).then_some(self.now),
            self.host.deadline(),
            self.departure.deadline(),
            self.joining.deadline().filter(|_| !self.has_stopped_joining()),
            self.processing.host.deadline(),
            self.map.deadline(self.now),
            self.services.deadline(),
            self.transport.deadline(),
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
        self.events.pop().inspect(|_| self.on_event_read())
    }

    /// Sets the time since 1970 at the moment `now`. Optional: the node otherwise counts on from
    /// its epoch, and does not notice a [separation](Warning::Separation) while its host is
    /// suspended.
    pub fn set_system_time(&mut self, now: Duration, since_1970: Duration) {
        self.advance(now);
        self.system_time = since_1970;
    }

    /// The identity of this node.
    #[must_use]
    pub fn id(&self) -> SocketPeer {
        self.node().me()
    }

    /// The settings in effect.
    #[must_use]
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Whether the node encrypts the sessions that it begins. At the stage [`Prefer`](Encryption::Prefer), it
    /// still answers a peer without a key in plaintext.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        self.transport.datagrams.is_encrypted()
    }

    /// Moves on to another stage of [encryption](Config::encryption).
    pub fn set_encryption(&mut self, now: Duration, stage: Encryption) {
        self.advance(now);
        self.config.encryption = stage;
        self.transport.datagrams.set_encryption(self.now, stage);
    }

    /// The member list, with this node and with those that have recently failed or left; see
    /// [`Member::is_live`]. In an overlay, it is the partial view.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        self.roster.snapshot(self.node(), self.system_time)
    }

    /// The member with this identity.
    #[must_use]
    pub fn member(&self, id: SocketPeer) -> Option<Member> {
        self.roster.get(id).map(|_| self.describe(id))
    }

    /// The neighbours, and their roles in the broadcast trees.
    #[must_use]
    pub fn links(&self) -> BTreeMap<SocketPeer, Links> {
        roster::links(self.node())
    }

    /// Replaces the name, the tags and the value of this node, and announces them.
    ///
    /// # Errors
    /// If they are invalid. Nothing changes then.
    pub fn set_metadata(
        &mut self,
        now: Duration,
        name: String,
        tags: BTreeMap<String, String>,
        value: f64,
    ) -> Result<(), ConfigError> {
        let config = Config { name, tags, value, ..self.config.clone() };
        config.validate()?;
        self.advance(now);
        self.request(match config.overlay {
            Some(_) => Request::supply(millionths(value)),
            None => Request::describe(config.announced_profile()?),
        });
        self.config = config;
        Ok(())
    }

    /// Ends the [recording](EndpointBuilder::record), and returns a trace for `rumormill replay`. It
    /// contains the messages in plain text.
    pub fn take_trace(&mut self) -> Option<Vec<u8>> {
        self.host.take_trace(&self.node)
    }

    pub(super) fn node(&self) -> &Machine {
        &self.node
    }

    pub(super) fn describe(&self, id: SocketPeer) -> Member {
        self.roster.describe(self.node(), id, self.system_time)
    }

    /// Time never runs backwards.
    pub(super) fn advance(&mut self, now: Duration) {
        self.system_time += now.saturating_sub(self.now);
        self.now = self.now.max(now);
    }

    pub(super) fn emit(&mut self, event: Event) {
        self.events.push(event, EventQueue::LIMIT);
    }

    pub(super) fn warn(&mut self, warning: Warning) {
        self.emit(Event::Warning(warning));
    }

    pub(super) fn send_extension(&mut self, to: &[SocketPeer], extension: Extension) {
        self.transport.send(self.now, to, Frame::Extension(extension));
    }

    /// The smoothed round-trip time to a peer, from acknowledgements and probes. `None` before the first.
    #[must_use]
    pub fn rtt(&self, id: SocketPeer) -> Option<Duration> {
        self.transport.paths.rtt(id)
    }

    pub(super) fn flush_paths(&mut self) {
        self.transport.flush(self.now, |peer, bytes| {
            let to = self.roster.describe(&self.node, peer, self.system_time);
            self.events
                .push(Event::Warning(Warning::LargeDatagramsLost { to, bytes }), EventQueue::LIMIT);
        });
    }

    pub(super) fn pass_message(&mut self, from: SocketPeer, message: Message<SocketPeer>) {
        if let Some(setting) = self.node.protocol.exceeded_limit(&message) {
            self.transport.datagrams.mismatches.report(
                self.now,
                from.address(),
                Mismatch::Limit { setting },
            );
        }
        self.step_machine(crate::Event::Message { from, message });
    }

    fn step_machine(&mut self, event: crate::Event<SocketPeer, Standard<SocketPeer>>) {
        let mut recalls = Vec::new();
        for (to, message) in self.host.step(self.now, &mut self.node, event) {
            match message {
                Message::Neighbors(List(it)) if super::predecessor::may_be_recall(&it) => {
                    recalls.extend(to.iter().map(|to| (*to, it.clone())))
                }
                _ => _ = self.transport.send(self.now, &to, Frame::Machine(message)),
            }
        }
        for (to, mut recall) in recalls {
            self.name_sought(to, &mut recall);
            self.transport.send(self.now, &[to], Frame::Machine(Message::Neighbors(List(recall))));
        }
    }

    pub(super) fn request(&mut self, request: Request) {
        self.call(request, |_| None::<()>);
    }

    /// Passes a request to the machine. Returns the reply that `pick` finds among its notices.
    pub(super) fn call<T>(
        &mut self,
        request: Request,
        pick: impl Fn(&Notice) -> Option<T>,
    ) -> Option<T> {
        self.step_machine(crate::Event::Request(request));
        let mut reply = None;
        while let Some(notice) = self.host.poll_notice() {
            reply = reply.or_else(|| pick(&notice));
            self.on_notice(notice);
        }
        reply
    }

    /// Turns what the driver reports into events.
    pub(super) fn drain(&mut self) {
        while let Some(notice) = self.host.poll_notice() {
            self.on_notice(notice);
        }
        while let Some(notice) = self.transport.datagrams.poll_key_notice() {
            self.on_key_notice(notice);
        }
        while let Some((peer, mismatch)) = self.transport.datagrams.mismatches.poll() {
            self.on_mismatch(peer, mismatch);
        }
    }

    /// Catches up with the changes that the machine does not announce, once in a probe interval.
    pub(super) fn review(&mut self) {
        self.next_review = self.now + self.config.probe_interval();
        let (members, me) = (self.members(), self.id());
        let live = members.iter().filter(|member| member.is_live());
        if self.config.overlay.is_some() {
            for member in self.roster.displaced(&members) {
                self.emit(Event::Removed(member));
            }
            for member in live.filter(|member| member.id != me) {
                if !self.roster.is_live(member.id) {
                    self.emit(Event::Joined(member.clone()));
                }
            }
        } else {
            for member in self.roster.forgotten(&members) {
                self.emit(Event::Left(member));
            }
            let time = self.system_time.as_millis() as u64;
            for id in self.separations.see(live.map(Member::id), time) {
                self.warn(Warning::Separation(self.describe(id)));
            }
        }
        self.connectivity.is_isolated = self.is_isolated(&members);
        self.review_recent(&members);
        self.roster.replace(members);
        self.retry_seeds();
        self.review_remembered();
        self.review_owners();
        self.review_services();
        self.note_member_change();
        self.transport.review(self.now, |id| self.node.neighborhood.contains(id));
        self.departure.newcomers.retain(|id| self.roster.get(*id).is_some());
        let streams = &self.node.protocol.delivery.streams;
        self.duplicates.forget(|id| self.roster.get(id).is_some() || streams.stream(id).is_some());
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").field("id", &self.id()).finish_non_exhaustive()
    }
}
