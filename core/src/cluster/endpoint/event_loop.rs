//! The methods of `Endpoint` that an event loop calls.

use core::iter;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_protocols::driver::{Dropped, MAX_TIMERS, SendFailure, Transmit};

use super::adapter::Adapter;
use super::{Endpoint, Output};
use crate::cluster::{EndpointBuilder, roll_call};

/// # The event loop
impl Endpoint {
    /// Returns the next output of any service. Services are polled round-robin, so a busy service
    /// cannot starve the others. After each input, call this until it returns `None`, and then call
    /// [`poll_transmit`](Self::poll_transmit).
    pub fn poll(&mut self, now: Duration) -> Option<Output> {
        self.check_time(now);
        let output = self.next_output(now)?;
        self.unanswered.on_output(&self.view, &output);
        Some(output)
    }

    /// The next datagram to send. Set `max_datagrams` to 1, unless the socket has segmentation
    /// offload. With a greater number, the contents can be several datagrams.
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
            self.transport.deadline(),
        ];
        let services = self.services.all().map(|service| service.deadline(&self.view));
        let earliest =
            deadlines.into_iter().chain(services).flatten().fold(self.next_review, Duration::min);
        (!self.is_closed()).then_some(earliest)
    }

    /// Processes a datagram, which is decrypted in place. An invalid one is counted and dropped.
    ///
    /// Receive into a buffer of 64 KiB. With [MTU discovery](crate::cluster::Config::mtu_discovery),
    /// datagrams can be longer than `max_datagram`. A shorter buffer truncates them, and the nodes
    /// then warn of failed authentication or of lost large datagrams.
    pub fn handle_datagram(&mut self, now: Duration, source: SocketAddr, datagram: &mut [u8]) {
        self.handle_datagrams(now, source, &mut iter::once(datagram), &mut drop);
    }

    /// Fires the timers that have expired. An early call is harmless.
    pub fn handle_timeout(&mut self, now: Duration) {
        if self.is_closed() {
            return;
        }
        self.check_time(now);
        self.advance(now);
        let now = self.view.now;
        self.lifecycle.on_timeout(&self.view, &mut self.transport);
        self.follow_lifecycle();
        self.adjust_flow();
        self.begin_turn();
        self.transport.datagrams.handle_timeout(now, self.view.neighborhood().peers());
        for _ in 0..MAX_TIMERS {
            let Some(timer) = self.host.pop_due(now) else { break };
            let begins_period = timer == rumormill_contract::Event::Timer(roll_call::PERIOD);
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
        self.continue_pruning();
        self.continue_collecting();
        self.transport.paths.handle_timeout(now);
        if self.next_review <= now {
            self.review();
        }
        let (services, cx) = &mut self.parts();
        services.queries.dequeue(cx);
        self.continue_placements();
        self.continue_lifecycle();
    }

    /// Begins with the default settings, no seeds and no key.
    pub fn builder() -> EndpointBuilder {
        EndpointBuilder::default()
    }
}

/// # Optional calls of an event loop
impl Endpoint {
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

    /// Sets the wall-clock time that corresponds to `now`. That time may go back.
    ///
    /// This call is optional. Without it, the node estimates the wall-clock time as its epoch (its
    /// start time) plus the elapsed monotonic time. The monotonic clock may stop while the host is
    /// suspended. The node would then not notice the suspension, and would report no
    /// [pause](crate::cluster::Uncertainty::Resumed) or [separation](crate::cluster::Warning::Separation).
    ///
    /// After a pause, [`freshness`](Self::freshness) and [`readiness`](Self::readiness) are right
    /// only once the node has been given the time, by this call or any other.
    pub fn set_system_time(&mut self, now: Duration, since_1970: Duration) {
        self.view.advance(now);
        self.view.set_system_time(since_1970);
    }
}
