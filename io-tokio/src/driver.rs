//! The task of a node: it connects a [`Driver`] to the socket, the clock and the channels of the handle.

use std::sync::Arc;
use std::time::Duration;
use std::{future, io};

use rumormill_core::endpoint::Driver;
use rumormill_core::wire::Wire;
use rumormill_core::{Protocol, SocketPeer};
use tokio::sync::{mpsc, watch};
use tokio::task;
use tokio::time::{Instant, sleep_until};

use crate::handle::Question;
use crate::intake::Intake;
use crate::rotation::Dispatcher;
use crate::sent::Followed;
use crate::udp::Udp;
use crate::{Counters, Finished, warn_of_missing_key};

/// How many datagrams or requests are handled in a row before the other kinds have their turn.
///
/// Our choice: a batch takes some hundred microseconds.
const BATCH: usize = 64;

/// How long a node that shuts down waits for its handshakes.
///
/// Our choice: a distant node answers in this time, also if a datagram is lost.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(400);

pub(crate) struct Task<X: Protocol<SocketPeer>> {
    driver: Driver<X>,
    /// The origin of the driver's time.
    start: Instant,
    udp: Udp,
    ends: Ends<X>,
    keys: Dispatcher,
    /// The next request, while the machine has no capacity for it.
    next_request: Option<X::Request>,
}

/// The task's ends of the channels to the handle.
pub(crate) struct Ends<X: Protocol<SocketPeer>> {
    pub(crate) requests: mpsc::Receiver<X::Request>,
    pub(crate) questions: mpsc::Receiver<Question<X>>,
    pub(crate) notices: Intake<X::Notice>,
    pub(crate) followed: Arc<Followed<X>>,
    pub(crate) counters: watch::Sender<Counters>,
}

impl<X: Protocol<SocketPeer, Message: Wire>> Task<X> {
    /// Takes a driver that was started at the time zero.
    pub(crate) fn new(driver: Driver<X>, udp: Udp, ends: Ends<X>, keys: Dispatcher) -> Self {
        Self { driver, start: Instant::now(), udp, ends, keys, next_request: None }
    }

    /// Runs the machine until the handle is dropped and its last request is done.
    ///
    /// `select!` picks at random among the kinds that are ready, so a flood of one kind cannot delay the others.
    pub(crate) async fn run(mut self) -> Finished<X> {
        tracing::info!(me = %self.driver.node().me(), "started");
        self.udp.warn_of_limits();
        if !self.driver.is_encrypted() {
            warn_of_missing_key(self.udp.address());
        }
        loop {
            self.publish();
            let deadline = self.deadline();
            let mut busy = tokio::select! {
                question = self.ends.questions.recv() => {
                    let Some(question) = question else { break };
                    self.answer(question);
                    false
                }
                Some(request) = self.ends.requests.recv(), if self.next_request.is_none() => {
                    self.next_request = Some(request);
                    false
                }
                () = self.ends.notices.ready(&self.udp) => self.take_datagrams(),
                () = passing(deadline) => self.take_timers(),
            };
            if self.next_request.is_some() {
                busy |= self.take_requests(BATCH);
            }
            if busy {
                // Other tasks on this thread have their turn, too.
                task::yield_now().await;
            }
        }
        self.flush().await;
        self.finish()
    }

    fn now(&self) -> Duration {
        self.start.elapsed()
    }

    fn deadline(&self) -> Option<Instant> {
        self.driver.poll_timeout().map(|deadline| self.start + deadline)
    }

    fn answer(&mut self, question: Question<X>) {
        // The requests that were made before it come first.
        self.take_requests(self.ends.requests.len());
        match question {
            Question::Look(look) => look(self.driver.node()),
            Question::Request(request) => self.serve(request),
            Question::Keys(change) if self.driver.is_encrypted() => {
                self.driver.with_keys(self.now(), |keys| change(Some(keys)));
            }
            Question::Keys(change) => change(None),
            Question::Coordinate(task, members, caller) => {
                let id = self
                    .driver
                    .with_keys(self.now(), |keys| keys.start(task, members, Duration::ZERO));
                self.keys.register(id, caller);
            }
            Question::Stored(stored) => {
                self.driver.with_keys(self.now(), |keys| keys.stored(stored));
            }
        }
    }

    /// Passes requests to the machine while it has capacity. Returns whether more of them may be waiting.
    fn take_requests(&mut self, most: usize) -> bool {
        for _ in 0..most {
            let Some(request) = self.take_request() else { return false };
            if !self.driver.node().has_room(&request) {
                self.next_request = Some(request);
                return false;
            }
            self.serve(request);
        }
        true
    }

    fn take_request(&mut self) -> Option<X::Request> {
        self.next_request.take().or_else(|| self.ends.requests.try_recv().ok())
    }

    fn serve(&mut self, request: X::Request) {
        self.driver.handle_request(self.now(), request);
        self.after_event();
    }

    /// Returns whether more of them may be waiting.
    fn take_datagrams(&mut self) -> bool {
        for _ in 0..BATCH {
            if self.ends.notices.wait_until().is_some() {
                return false;
            }
            match self.udp.try_receive() {
                Ok((source, datagram)) => {
                    let now = self.start.elapsed();
                    self.driver.handle_datagram(now, source, datagram);
                    if let Some(reason) = self.driver.last_dropped() {
                        tracing::debug!(%source, %reason, "datagram dropped");
                    }
                    self.after_event();
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.ends.notices.caught_up();
                    return false;
                }
                Err(error) => {
                    self.driver.receive_failed();
                    tracing::debug!(%error, "receive failed");
                }
            }
        }
        true
    }

    /// Returns whether more of them are due.
    fn take_timers(&mut self) -> bool {
        let now = self.now();
        self.driver.handle_timeout(now);
        self.after_event();
        self.driver.poll_timeout().is_some_and(|deadline| deadline <= now)
    }

    /// Passes on what cannot wait for the end of a batch.
    fn after_event(&mut self) {
        while let Some(notice) = self.driver.poll_notice() {
            if !self.ends.followed.take(&notice) {
                self.ends.notices.push(notice);
            }
        }
        self.keys.dispatch(&mut self.driver);
        if self.driver.should_transmit() {
            self.transmit();
        }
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
            tracing::warn!("{}", mismatch.describe(peer));
        }
        let counters = self.ends.notices.count(self.driver.counters());
        let before = self.ends.counters.send_replace(counters);
        let messages = counters.outgoing.too_long - before.outgoing.too_long;
        if messages > 0 {
            tracing::debug!(messages, "not sent: too long");
        }
    }

    /// Passes the last requests to the machine, and waits for a moment if frames wait for a session.
    async fn flush(&mut self) {
        // Without capacity, the machine refuses them by a notice.
        while let Some(request) = self.take_request() {
            self.serve(request);
        }
        let end = Instant::now() + HANDSHAKE_TIMEOUT;
        while self.driver.is_handshaking() {
            self.publish();
            let deadline = self.deadline();
            tokio::select! {
                () = self.ends.notices.ready(&self.udp) => self.take_datagrams(),
                () = passing(deadline) => self.take_timers(),
                () = sleep_until(end) => return,
            };
        }
    }

    fn finish(mut self) -> Finished<X> {
        self.publish();
        let trace = self.driver.take_trace();
        let (node, counters) = self.driver.finish();
        let counters = self.ends.notices.count(counters);
        self.ends.counters.send_replace(counters);
        tracing::info!(me = %node.me(), "stopped");
        Finished { node, counters, trace }
    }
}

/// Waits until the deadline. Without a deadline it never returns.
async fn passing(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => future::pending().await,
    }
}
