//! The event loop behind a low-level `Handle`. It connects the sans-IO [`Driver`] to the socket, the clock and
//! the channels of the handle.
//!
//! The application sends *requests* to the protocol's state machine, and receives *notices* from it.

use std::time::Duration;
use std::{future, io};

use rumormill_contract::wire::Wire;
use rumormill_contract::{Node, Protocol, SocketPeer};
use rumormill_protocols::driver::{Counters, Driver};
use tokio::sync::{mpsc, watch};
use tokio::task;
use tokio::time::{Instant, sleep_until};

use super::handle::{Command, Finished};
use super::notice_queue::NoticeQueue;
use crate::log::{TARGET, WARNINGS, warn_of_missing_key};
use crate::net::udp::Udp;

/// The maximum number of datagrams or requests handled in a row before other events get their turn.
/// A full batch takes a few hundred microseconds.
const BATCH: usize = 64;

/// How long a node that shuts down waits until its state machine is flushed.
///
/// With a period of one second, this is enough to repair a lost message. It is also below the usual
/// stop timeout of service managers.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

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
    /// The next request, while the state machine has no capacity for it.
    next_request: Option<X::Request>,
    /// When the wait for the flush ends, if the application has asked for it.
    flush_deadline: Option<Instant>,
}

/// The task's side of the channels to the handle.
pub(super) struct Channels<X: Protocol<SocketPeer>> {
    pub(super) requests: mpsc::Receiver<X::Request>,
    pub(super) commands: mpsc::Receiver<Command<X>>,
    pub(super) notices: NoticeQueue<X::Notice>,
    pub(super) counters: watch::Sender<Counters>,
}

impl<X: Protocol<SocketPeer, Message: Wire>> Task<X> {
    /// Takes a driver that was started at the time zero.
    pub(super) fn new(driver: Driver<X>, udp: Udp, channels: Channels<X>) -> Self {
        let start = Instant::now();
        Self { driver, start, udp, channels, next_request: None, flush_deadline: None }
    }

    /// Runs the state machine until the handle is dropped and its last request is done.
    ///
    /// `select!` picks a ready branch at random, so a flood of commands, requests or datagrams
    /// cannot starve the other branches.
    pub(super) async fn run(mut self) -> Finished<X> {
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
        self.driver.poll_timeout().map(|deadline| self.start + deadline)
    }

    fn execute(&mut self, command: Command<X>) {
        // Requests that were made before the command are handled first.
        self.take_requests(self.channels.requests.len());
        match command {
            Command::Inspect(inspect) => inspect(self.driver.node()),
            Command::Request(request) => self.serve(request),
            Command::Flush => self.flush_deadline = Some(Instant::now() + FLUSH_TIMEOUT),
        }
    }

    /// Passes requests to the state machine while it has capacity. Returns whether more of them may be waiting.
    fn take_requests(&mut self, limit: usize) -> bool {
        for _ in 0..limit {
            let Some(request) = self.take_request() else { return false };
            if !self.driver.node().has_room(&request) {
                self.next_request = Some(request);
                return false;
            }
            self.serve(request);
        }
        true
    }

    fn is_flushed(&self) -> bool {
        let Node { protocol, neighborhood } = self.driver.node();
        protocol.is_flushed(neighborhood)
    }

    fn take_request(&mut self) -> Option<X::Request> {
        self.next_request.take().or_else(|| self.channels.requests.try_recv().ok())
    }

    fn serve(&mut self, request: X::Request) {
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
                    self.driver.handle_datagram(now, source, datagram);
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

    /// Fires the due timers. Returns whether more are due.
    fn take_timers(&mut self) -> bool {
        let now = self.now();
        self.driver.handle_timeout(now);
        self.after_event();
        self.driver.poll_timeout().is_some_and(|deadline| deadline <= now)
    }

    /// Does the work that is needed after every event, even in the middle of a batch.
    fn after_event(&mut self) {
        while let Some(notice) = self.driver.poll_notice() {
            self.channels.notices.push(notice);
        }
        if self.driver.should_transmit() {
            self.transmit();
        }
    }

    /// The counters as the application sees them.
    fn counters(&self) -> Counters {
        self.channels.notices.count(self.driver.counters())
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
            tracing::warn!(target: WARNINGS, "{}", mismatch.describe(peer));
        }
        let counters = self.counters();
        let before = self.channels.counters.send_replace(counters);
        let messages = counters.outgoing.too_long - before.outgoing.too_long;
        if messages > 0 {
            tracing::debug!(target: TARGET, messages, "not sent: too long");
        }
    }

    /// Completes the pending work after the handle is gone: requests, the flush and
    /// handshakes. Each wait has a timeout.
    async fn drain(&mut self) {
        self.take_requests(usize::MAX);
        if let Some(end) = self.flush_deadline {
            self.run_while(end, |task| !task.is_flushed()).await;
        }
        // Pass on the remaining requests. If the state machine has no capacity, it refuses them by
        // a notice.
        while let Some(request) = self.take_request() {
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

    fn finish(mut self) -> Finished<X> {
        self.publish();
        if !self.is_flushed() {
            tracing::warn!(target: WARNINGS, "stopped before its last messages were acknowledged; they may be lost");
        }
        let trace = self.driver.take_trace();
        let work = self.counters().work;
        let (node, counters) = self.driver.finish();
        let counters = Counters { work, ..counters };
        self.channels.counters.send_replace(counters);
        tracing::info!(target: TARGET, me = %node.me(), "stopped");
        Finished { node, counters, trace }
    }
}

/// Waits until the deadline. Without a deadline it never returns.
async fn sleep_until_some(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => future::pending().await,
    }
}
