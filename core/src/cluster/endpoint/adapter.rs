//! What the tokio adapter and the stress test need of an endpoint, beyond its public methods.

use core::net::{IpAddr, SocketAddr};
use core::time::Duration;

use rumormill_contract::{CallId, Protocol, SocketPeer};
use rumormill_protocols::driver::Dropped;
use rumormill_protocols::driver::transmit::Transmits;
use rumormill_protocols::protocols::map::Map;

use super::Endpoint;
use crate::cluster::NotReady;
use crate::cluster::hosting::{ProtocolCommit, ProtocolError};
use crate::cluster::map::Commit;
use crate::cluster::topics::Overflow;

/// Batched I/O, fast paths, and the state on which an async call waits. The facade does not export this trait.
pub trait Adapter {
    /// Refills `transmits` with the next datagrams, and returns whether there are any. The caller must have sent the
    /// previous contents of `transmits`. Unlike `poll_transmit`, this does not close open batches of publications.
    fn take_transmits(&mut self, transmits: &mut Transmits) -> bool;

    /// Processes the datagrams that the socket has received together, and calls `on_dropped` for each invalid one.
    /// [`handle_datagram`](Endpoint::handle_datagram) passes a batch of one.
    fn handle_datagrams(
        &mut self,
        now: Duration,
        source: SocketAddr,
        datagrams: &mut dyn ExactSizeIterator<Item = &mut [u8]>,
        on_dropped: &mut dyn FnMut(Dropped),
    );

    /// Sets the clocks only if they reveal a pause. Frequent calls of `set_system_time` would divide a pause of the
    /// event loop into steps too short to notice.
    fn detect_pause(&mut self, now: Duration, since_1970: Duration);

    /// Reports that the host has lost an IP address that the node needs. Pass `None` when the
    /// address is back. The node keeps running, but is not [ready](Endpoint::readiness) meanwhile.
    fn set_lost_address(&mut self, address: Option<IpAddr>);

    /// Reports whether the node's own certificate is valid, if the driver uses TLS. With a revoked
    /// or expired certificate, the node keeps running, but is not [ready](Endpoint::readiness).
    fn set_certificate_valid(&mut self, is_valid: bool);

    /// As [`readiness`](Endpoint::readiness), for callers that do not use the map.
    fn readiness_without_map(&self) -> Result<(), NotReady>;

    /// Whether another confirmed send can begin, whatever its requirement.
    ///
    /// If too many confirmations are in progress, [`send`](Endpoint::send) is blocked, but
    /// [`broadcast`](Endpoint::broadcast) still works. Even then, `send` may accept a message if few of
    /// those confirmations have the same requirement, because some capacity is held in reserve.
    fn has_confirmation_slot(&self) -> bool;

    /// The fast path of `publish_with`: appends to an open batch, which needs neither the time nor a new timeout.
    /// `None` if no batch accepts the message.
    fn append_to_batch(&mut self, topic: &str, payload: &[u8], overflow: Overflow) -> Option<u32>;

    /// Whether a publisher still has to wait for a subscriber of this topic.
    fn is_blocked(&mut self, topic: &str) -> bool;

    /// The state machine of the map's protocol.
    fn map_machine(&self) -> &Map<SocketPeer>;

    /// Returns all records of the map, so that the caller can rewrite a lost storage file.
    fn map_image(&self) -> Option<Commit>;

    /// Like `protocol_call`, but takes functions in place of the `Callable` trait.
    fn protocol_call_with<X: Protocol<SocketPeer>>(
        &mut self,
        now: Duration,
        name: &str,
        request: &dyn Fn(CallId) -> X::Request,
        call_of: fn(&X::Notice) -> Option<CallId>,
        timeout: Duration,
    ) -> Result<CallId, ProtocolError>;

    /// Returns the records of all durable protocols, so that the caller can rewrite a lost storage file.
    fn protocol_image(&self) -> ProtocolCommit;

    /// The number of steps that a durable protocol has taken.
    fn durable_steps(&self, name: &str) -> Result<u64, ProtocolError>;

    /// Whether the protocol's first `steps` steps are stored.
    fn has_stored_steps(&self, name: &str, steps: u64) -> Result<bool, ProtocolError>;

    /// Whether the hosted protocols are still waiting to start.
    fn are_protocols_starting(&self) -> bool;

    /// Whether the hosted protocols have started, and none waits for its first commit.
    fn are_protocols_established(&self) -> bool;

    /// A counter that grows whenever the owners in any placement may have changed.
    fn placement_revision(&self) -> u64;

    /// A counter that grows when a member is added or removed, or changes its state, name or tags.
    fn member_revision(&self) -> u64;
}

impl Adapter for Endpoint {
    fn take_transmits(&mut self, transmits: &mut Transmits) -> bool {
        if !self.is_closed() {
            self.flush_paths(true);
        }
        let has_any = self.transport.datagrams.take_transmits(transmits);
        let crossing = transmits.lengths().filter(|(to, _)| self.view.is_in_another_zone(*to));
        self.metrics.cross_zone_bytes += crossing.map(|(_, length)| length as u64).sum::<u64>();
        has_any
    }

    fn handle_datagrams(
        &mut self,
        now: Duration,
        source: SocketAddr,
        datagrams: &mut dyn ExactSizeIterator<Item = &mut [u8]>,
        on_dropped: &mut dyn FnMut(Dropped),
    ) {
        if self.is_closed() {
            return;
        }
        self.check_time(now);
        self.advance(now);
        while let Some(datagram) = datagrams.next().filter(|_| !self.is_closed()) {
            let frame = self.open_datagram(source, datagram);
            if frame.is_some_and(|(source, frame)| self.transport.extend_run(source, frame)) {
                continue;
            }
            self.receive_run();
            self.receive_datagram(source, frame);
            self.last_dropped().into_iter().for_each(&mut *on_dropped);
            if frame.is_some() && datagrams.len() > 0 {
                self.transport.begin_run();
            }
        }
        self.receive_run();
    }

    fn detect_pause(&mut self, now: Duration, since_1970: Duration) {
        if !self.is_closed() && self.view.reveals_pause(now, since_1970) {
            self.set_system_time(now, since_1970);
            let freshness = self.map_freshness();
            self.services.map.watches.set_freshness(freshness);
        }
    }

    fn set_lost_address(&mut self, address: Option<IpAddr>) {
        self.lifecycle.connectivity.set_lost_address(&mut self.events, address);
    }

    fn set_certificate_valid(&mut self, is_valid: bool) {
        self.lifecycle.connectivity.has_invalid_certificate = !is_valid;
    }

    fn readiness_without_map(&self) -> Result<(), NotReady> {
        self.lifecycle_view().reported_readiness()?;
        match self.services.broadcast.history.is_known() {
            true if self.services.hosting.storage.error().is_some() => Err(NotReady::StoreFailed),
            true if self.services.hosting.lacks_required(&self.view) => {
                Err(NotReady::ProtocolStopped)
            }
            true => Ok(()),
            false if self.lifecycle_view().machine.seeds.is_founder() => Err(NotReady::Founding),
            false => Err(NotReady::Joining),
        }
    }

    fn has_confirmation_slot(&self) -> bool {
        self.lifecycle_view().is_leaving() || self.services.broadcast.has_slot(&self.view, None)
    }

    fn append_to_batch(&mut self, topic: &str, payload: &[u8], overflow: Overflow) -> Option<u32> {
        let (services, cx) = &mut self.parts();
        services.topics.append(cx, topic, payload, overflow)
    }

    fn is_blocked(&mut self, topic: &str) -> bool {
        let (services, cx) = &mut self.parts();
        services.topics.is_blocked(cx, topic)
    }

    fn map_machine(&self) -> &Map<SocketPeer> {
        self.services.map.machine()
    }

    fn map_image(&self) -> Option<Commit> {
        self.services.map.image(&self.view)
    }

    fn protocol_call_with<X: Protocol<SocketPeer>>(
        &mut self,
        now: Duration,
        name: &str,
        request: &dyn Fn(CallId) -> X::Request,
        call_of: fn(&X::Notice) -> Option<CallId>,
        timeout: Duration,
    ) -> Result<CallId, ProtocolError> {
        let (services, cx) = &mut self.at(now);
        services
            .hosting
            .enter(cx, name, |runner, cx| runner.call::<X>(cx, request, call_of, timeout))
    }

    fn protocol_image(&self) -> ProtocolCommit {
        self.services.hosting.storage.image()
    }

    fn durable_steps(&self, name: &str) -> Result<u64, ProtocolError> {
        Ok(self.services.hosting.runner(name)?.steps())
    }

    fn has_stored_steps(&self, name: &str, steps: u64) -> Result<bool, ProtocolError> {
        self.services.hosting.runner(name)?.has_stored(steps)
    }

    fn are_protocols_starting(&self) -> bool {
        self.services.hosting.is_starting()
    }

    fn are_protocols_established(&self) -> bool {
        !self.are_protocols_starting() && !self.services.hosting.awaits_first_commit()
    }

    fn member_revision(&self) -> u64 {
        self.member_revision
    }

    fn placement_revision(&self) -> u64 {
        self.services.placements.revision
    }
}
