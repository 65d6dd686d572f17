//! The event loop behind a low-level `Handle`. It connects the sans-IO [`Driver`] to the socket, the clock and
//! the channels of the handle.
//!
//! The application sends *requests* to the protocol's state machine, and receives *notices* from it.

use std::sync::Arc;
use std::time::Duration;
use std::{future, io, mem};

use rumormill_core::driver::{Counters, Driver};
use rumormill_core::wire::Wire;
use rumormill_core::{Node, Protocol, SocketPeer, Ticks};
use tokio::sync::{mpsc, watch};
use tokio::task;
use tokio::time::{Instant, sleep_until};

use super::notice_queue::NoticeQueue;
use super::rotation::Dispatcher;
use super::sending::{Confirmations, ViewStatus};
use super::{Aborted, Cause, Command, FLUSH_TIMEOUT, Finished};
use crate::log::{TARGET, warn_of_missing_key};
use crate::net::udp::Udp;

/// The maximum number of datagrams or requests handled in a row before other events get their turn.
/// A full batch takes a few hundred microseconds.
const BATCH: usize = 64;

/// How long a node that shuts down waits for its handshakes.
///
/// This is enough for a distant node to answer, even if one datagram is lost.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(400);

pub(super) struct Task<X: Protocol<SocketPeer>> {
    driver: Driver<X>,
    /// The origin of the driver's time.
    start: Instant,
    udp: Udp,
    channels: Channels<X>,
    keys: Dispatcher,
    /// The next request, while the state machine has no capacity for it.
    next_request: Option<X::Request>,
    /// The requests that this task has sent to the state machine to turn backpressure on. The task
    /// undoes them once the application has caught up with its notices.
    backpressure: Vec<X::Request>,
    /// How many requests this task has made itself.
    own_requests: u64,
    /// When the wait for acknowledgements ends, if it has begun.
    flush_deadline: Option<Instant>,
    /// Whether the node left the cluster because the flush timed out.
    left_unflushed: bool,
}

/// The task's side of the channels to the handle.
pub(super) struct Channels<X: Protocol<SocketPeer>> {
    pub(super) requests: mpsc::Receiver<X::Request>,
    pub(super) commands: mpsc::Receiver<Command<X>>,
    pub(super) notices: NoticeQueue<X::Notice>,
    pub(super) confirmations: Arc<Confirmations<X>>,
    pub(super) counters: watch::Sender<Counters>,
    /// The length of a tick.
    pub(super) tick: Duration,
    pub(super) view: watch::Sender<ViewStatus>,
}

impl<X: Protocol<SocketPeer, Message: Wire>> Task<X> {
    /// Takes a driver that was started at the time zero.
    pub(super) fn new(
        driver: Driver<X>,
        udp: Udp,
        channels: Channels<X>,
        keys: Dispatcher,
    ) -> Self {
        Self {
            driver,
            start: Instant::now(),
            udp,
            channels,
            keys,
            next_request: None,
            backpressure: Vec::new(),
            own_requests: 0,
            flush_deadline: None,
            left_unflushed: false,
        }
    }

    /// Runs the state machine until the handle is dropped and its last request is done.
    ///
    /// `select!` picks a ready branch at random, so a flood of commands, requests or datagrams
    /// cannot starve the other branches.
    pub(super) async fn run(mut self) -> Result<Finished<X>, Aborted> {
        tracing::info!(target: TARGET, me = %self.driver.node().me(), "started");
        self.udp.warn_of_limits();
        if !self.driver.is_encrypted() {
            warn_of_missing_key(self.udp.address());
        }
        loop {
            self.publish();
            let deadline = self.deadline();
            let mut busy = tokio::select! {
                command = self.channels.commands.recv() => {
                    let Some(command) = command else { break };
                    self.execute(command);
                    false
                }
                Some(request) = self.channels.requests.recv(), if self.next_request.is_none() => {
                    self.next_request = Some(request);
                    false
                }
                () = self.channels.notices.ready(&self.udp) => self.take_datagrams(),
                () = sleep_until_some(deadline) => self.take_timers(),
            };
            if self.next_request.is_some() {
                busy |= self.take_requests(BATCH);
            }
            if busy {
                // Other tasks on this thread have their turn, too.
                task::yield_now().await;
            }
        }
        self.drain().await;
        self.finish()
    }

    fn now(&self) -> Duration {
        self.start.elapsed()
    }

    fn deadline(&self) -> Option<Instant> {
        let timer = self.driver.poll_timeout().map(|deadline| self.start + deadline);
        let is_leaving = self
            .next_request
            .as_ref()
            .is_some_and(|it| X::is_leave(it) && self.driver.node().has_room(it));
        timer.into_iter().chain(self.flush_deadline.filter(|_| is_leaving)).min()
    }

    fn execute(&mut self, command: Command<X>) {
        // Requests that were made before the command are handled first.
        self.take_requests(self.channels.requests.len());
        match command {
            Command::Inspect(inspect) => inspect(self.driver.node()),
            Command::Request(request) => self.serve(request),
            Command::Flush => _ = self.begin_flush(),
            Command::Keys(change) if self.driver.is_encrypted() => {
                self.driver.with_keys(self.now(), |keys| change(Some(keys)));
            }
            Command::Keys(change) => change(None),
            Command::Coordinate(task, members, caller) => {
                let id = self
                    .driver
                    .with_keys(self.now(), |keys| keys.start(task, members, Duration::ZERO));
                self.keys.register(id, caller);
            }
            Command::Stored(stored) => {
                self.driver.with_keys(self.now(), |keys| keys.stored(stored));
            }
        }
    }

    /// Passes requests to the state machine while it has capacity. Returns whether more of them may be waiting.
    fn take_requests(&mut self, limit: usize) -> bool {
        for _ in 0..limit {
            let Some(request) = self.take_request() else { return false };
            if !self.driver.node().has_room(&request) || self.waits_for_flush(&request) {
                self.next_request = Some(request);
                return false;
            }
            self.serve(request);
        }
        true
    }

    /// Whether `request` must be held back. A request to leave is held until all earlier messages are
    /// acknowledged, or `FLUSH_TIMEOUT` has passed.
    fn waits_for_flush(&mut self, request: &X::Request) -> bool {
        if !X::is_leave(request) || self.is_flushed() {
            return false;
        }
        self.left_unflushed = self.begin_flush() <= Instant::now();
        !self.left_unflushed
    }

    fn begin_flush(&mut self) -> Instant {
        *self.flush_deadline.get_or_insert_with(|| Instant::now() + FLUSH_TIMEOUT)
    }

    /// Whether all sent messages are acknowledged. Also true for a cluster of one, which has no
    /// peer to wait for.
    fn is_flushed(&self) -> bool {
        let Node { protocol, neighborhood: view } = self.driver.node();
        protocol.is_flushed(view) || view.peers().is_empty() && !protocol.is_joining(view)
    }

    fn take_request(&mut self) -> Option<X::Request> {
        self.next_request.take().or_else(|| self.channels.requests.try_recv().ok())
    }

    fn serve(&mut self, request: X::Request) {
        // The application may request backpressure that this task has already turned on. It is then
        // the application's job to turn it off, so the task forgets its own request.
        self.backpressure.retain(|own| *own != request);
        self.driver.handle_request(self.now(), request);
        self.after_event();
    }

    /// Handles a batch of datagrams. Returns whether more may be waiting.
    fn take_datagrams(&mut self) -> bool {
        let now = self.now();
        for _ in 0..BATCH {
            if self.channels.notices.wait_until().is_some() {
                return false;
            }
            match self.udp.try_receive() {
                Ok((source, datagram)) => {
                    let bytes = datagram.len();
                    if let Some((from, message)) = self.driver.receive(now, source, datagram) {
                        self.take_message(now, from, message, bytes);
                    }
                    if let Some(reason) = self.driver.last_dropped() {
                        tracing::debug!(target: TARGET, %source, %reason, "datagram dropped");
                    }
                    self.after_event();
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.channels.notices.caught_up();
                    return false;
                }
                Err(error) => {
                    self.driver.receive_failed();
                    tracing::debug!(target: TARGET, %error, "receive failed");
                }
            }
        }
        true
    }

    fn take_message(&mut self, now: Duration, from: SocketPeer, message: X::Message, bytes: usize) {
        let is_reliable = X::is_reliable(&message);
        if is_reliable && !self.channels.notices.admit(bytes) {
            return tracing::debug!(target: TARGET, %from, "message left to retransmission: the application is behind");
        }
        self.driver.handle_message(now, from, message);
        self.queue_notices(is_reliable);
    }

    /// Fires the due timers. Returns whether more are due.
    fn take_timers(&mut self) -> bool {
        let now = self.now();
        self.driver.handle_timeout(now);
        self.after_event();
        self.driver.poll_timeout().is_some_and(|deadline| deadline <= now)
    }

    /// Does the work that is needed after every event, even in the middle of a batch.
    fn after_event(&mut self) {
        self.update_backpressure();
        self.queue_notices(false);
        self.keys.dispatch(&mut self.driver);
        if self.driver.should_transmit() {
            self.transmit();
        }
    }

    fn queue_notices(&mut self, are_reliable: bool) {
        while let Some(notice) = self.driver.poll_notice() {
            if !self.channels.confirmations.take(&notice) {
                self.channels.notices.push(notice, are_reliable);
            }
        }
    }

    fn update_backpressure(&mut self) {
        let on = self.channels.notices.needs_backpressure();
        if !on && self.backpressure.pop().is_none() {
            return;
        }
        let Some(request) = self.driver.node().protocol.backpressure(on) else { return };
        if on && !self.backpressure.contains(&request) {
            self.backpressure.push(request.clone());
        }
        self.own_requests += 1;
        self.driver.handle_request(self.now(), request);
    }

    /// The counters as the application sees them.
    fn counters(&self) -> Counters {
        let mut counters = self.channels.notices.count(self.driver.counters());
        counters.work.requests -= self.own_requests;
        counters
    }

    fn transmit(&mut self) {
        while let Some(transmit) = self.driver.poll_transmit(self.udp.max_datagrams()) {
            if let Err(failure) = self.udp.try_send(&transmit) {
                self.driver.transmit_failed(failure);
            }
        }
    }

    /// Passes on all output of the driver, and updates the counters that the application sees.
    fn publish(&mut self) {
        self.after_event();
        self.transmit();
        while let Some((peer, mismatch)) = self.driver.poll_mismatch() {
            tracing::warn!(target: TARGET, "{}", mismatch.describe(peer));
        }
        let uptime = self.start.elapsed().div_duration_f64(self.channels.tick) as u32;
        let view = ViewStatus::of(self.driver.node(), Ticks(uptime));
        self.channels.view.send_if_modified(|was| mem::replace(was, view) != view);
        let counters = self.counters();
        let before = self.channels.counters.send_replace(counters);
        let messages = counters.outgoing.too_long - before.outgoing.too_long;
        if messages > 0 {
            tracing::debug!(target: TARGET, messages, "not sent: too long");
        }
    }

    /// Completes the pending work after the handle is gone: requests, acknowledgements and
    /// handshakes. Each wait has a timeout.
    async fn drain(&mut self) {
        self.take_requests(usize::MAX);
        if let Some(end) = self.flush_deadline {
            self.run_while(end, |task| !task.is_flushed()).await;
        }
        // Pass on the remaining requests. If the state machine has no capacity, it refuses them by
        // a notice.
        while let Some(request) = self.take_request() {
            self.left_unflushed |= X::is_leave(&request) && !self.is_flushed();
            self.serve(request);
        }
        self.run_while(Instant::now() + HANDSHAKE_TIMEOUT, |task| task.driver.is_handshaking())
            .await;
    }

    async fn run_while(&mut self, end: Instant, condition: fn(&Self) -> bool) {
        while condition(self) && Instant::now() < end {
            self.publish();
            let deadline = self.deadline().map_or(end, |deadline| deadline.min(end));
            tokio::select! {
                () = self.channels.notices.ready(&self.udp) => self.take_datagrams(),
                () = sleep_until(deadline) => self.take_timers(),
            };
            self.take_requests(usize::MAX);
            task::yield_now().await;
        }
    }

    fn finish(mut self) -> Result<Finished<X>, Aborted> {
        self.publish();
        if !self.is_flushed() {
            tracing::warn!(target: TARGET, "stopped before its last messages were acknowledged; they may be lost");
        }
        let trace = self.driver.take_trace();
        let work = self.counters().work;
        let (node, counters) = self.driver.finish();
        let counters = Counters { work, ..counters };
        self.channels.counters.send_replace(counters);
        tracing::info!(target: TARGET, me = %node.me(), "stopped");
        if self.left_unflushed && !node.protocol.is_flushed(&node.neighborhood) {
            return Err(Aborted(Cause::Unflushed));
        }
        Ok(Finished { node, counters, trace })
    }
}

/// Waits until the deadline. Without a deadline it never returns.
async fn sleep_until_some(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => future::pending().await,
    }
}
