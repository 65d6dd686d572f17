//! The state that a node's handles, such as `Cluster`, share with the task that runs its event loop. The main part
//! is the `Endpoint`, the node's sans-IO state machine.
//!
//! As in quinn, a handle calls the endpoint directly under a lock instead of using a channel. Reads
//! therefore need no `await`, and dropping a future never leaves a request queued.
//!
//! A *turn* of the task is one iteration of its event loop. The field `turn` is unrelated: it is a
//! lock at which senders queue.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use std::{mem, ptr};

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::hosting::ProtocolCommit;
use rumormill_core::cluster::{Endpoint, Event, Requirement};
use rumormill_protocols::protocols::key_rotation::OperationId;
use tokio::sync::{self, Notify};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::advice::{Advised, RecentAdvice};
use super::cork::Cork;
use super::handlers::{Answers, Handlers, Worker};
use super::lines::Line;
use super::subscribers::Subscribers;
use super::waiters::Waiters;
use crate::catalogue::QueryCounters;
use crate::latch::Latch;
use crate::net::advertise::Advertise;
use crate::net::memory::Process;
use crate::net::network::{Network, Socket};
use crate::net::tcp::{Monitor, Security};
use crate::runtime::Runtime;
use crate::system::{lock, lock_with_backoff};

/// The default timeout of queries, calls and statistics. Confirmations have the same default.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

thread_local! {
    /// While `Shared::lend` runs application code on this thread, this points to the locked node.
    /// Otherwise it is null.
    static LENT: Cell<*const Shared> = const { Cell::new(ptr::null()) };
}

pub(crate) struct Shared {
    pub(super) id: SocketPeer,
    pub(super) local_address: SocketAddr,
    /// The connection counters, if the node runs over TCP.
    pub(super) monitor: Option<Arc<Monitor>>,
    pub(super) security: Security,
    /// The `advertise` setting and the bind address, kept to choose a new advertised address if the host loses the
    /// current one. `None` if the advertised address is fixed.
    pub(super) choice: Option<(Advertise, SocketAddr)>,
    pub(crate) network: Network,
    /// The simulated process, if the node runs on an in-memory network.
    pub(crate) process: Option<Process>,
    pub(super) runtime: Runtime,
    /// The origin of the endpoint's time.
    pub(super) start: Instant,
    /// The time of the task's latest turn, in milliseconds since `start`. It is cheaper to read
    /// than the clock.
    pub(super) latest_turn: AtomicU64,
    state: Mutex<State>,
    /// The event queues have their own lock, so that a consumer does not wait for the node's task.
    /// Lock `state` first.
    pub(super) subscribers: Mutex<Subscribers>,
    /// The answers that the task has yet to pass to the endpoint. They have their own lock, so that
    /// a handler does not wait for the node's task.
    pub(super) answers: Mutex<Answers>,
    pub(super) cork: Cork,
    /// Senders wait for capacity in FIFO order, so that short messages do not starve a long one.
    pub(super) turn: sync::Mutex<()>,
    /// Wakes the task.
    pub(super) work: Notify,
    /// Wakes the handles after each turn of the task.
    pub(super) progress: Notify,
    closed: Latch,
}

pub(crate) struct State {
    pub(crate) endpoint: Endpoint,
    pub(super) waiters: Waiters,
    pub(super) handlers: Handlers,
    pub(super) workers: BTreeMap<String, Worker>,
    /// The key operations that a caller waits for, each with its final event once there is one.
    pub(super) key_operations: BTreeMap<OperationId, Option<Event>>,
    pub(super) catalogue_metrics: QueryCounters,
    /// The confirmed calls that have ended with an error.
    pub(super) refused_confirmations: u64,
    pub(super) advice: RecentAdvice,
    pub(super) seeds: Seeds,
    /// A commit of durable protocol state that is waiting to be written to disk.
    pub(crate) protocol_commit: Option<ProtocolCommit>,
}

#[derive(Default)]
pub(super) struct Seeds {
    pub(super) addresses: Vec<SocketAddr>,
    /// The addresses of each host name.
    pub(super) resolved: BTreeMap<String, Vec<SocketAddr>>,
    pub(super) problems: Vec<super::SeedProblem>,
    /// The port of the seeds in a file that have none. `None` unless the node's own port is fixed.
    pub(super) default_port: Option<u16>,
    /// The task that resolves the host names, if there are any. It ends when this is dropped.
    pub(super) resolver: JoinSet<()>,
    /// Makes that task look the seeds up at once.
    pub(super) wanted: Arc<Notify>,
}

impl State {
    pub(crate) fn is_closed(&self) -> bool {
        self.endpoint.is_closed()
    }
}

impl Shared {
    /// Wraps an endpoint that has just been started at time zero.
    pub(super) fn new(
        endpoint: Endpoint,
        socket: &Socket,
        choice: Option<(Advertise, SocketAddr)>,
        network: Network,
        runtime: Runtime,
    ) -> Arc<Self> {
        Arc::new(Self {
            id: endpoint.id(),
            local_address: socket.address(),
            monitor: socket.monitor(),
            security: socket.security(),
            choice,
            network,
            process: socket.process(),
            runtime,
            start: Instant::now(),
            latest_turn: AtomicU64::new(0),
            state: Mutex::new(State {
                endpoint,
                waiters: Waiters::default(),
                handlers: Handlers::new(),
                workers: BTreeMap::new(),
                key_operations: BTreeMap::new(),
                catalogue_metrics: QueryCounters::default(),
                refused_confirmations: 0,
                advice: RecentAdvice::default(),
                seeds: Seeds::default(),
                protocol_commit: None,
            }),
            subscribers: Mutex::default(),
            answers: Mutex::default(),
            cork: Cork::default(),
            turn: sync::Mutex::default(),
            work: Notify::new(),
            progress: Notify::new(),
            closed: Latch::default(),
        })
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        assert!(
            !ptr::eq(LENT.get(), self),
            "the closure of `read` cannot call its node; do that before or after it"
        );
        lock_with_backoff(&self.state)
    }

    /// Runs the application's closure `read` under the node's lock. If `read` calls back into the node, that call
    /// panics instead of deadlocking.
    pub(super) fn lend<T>(&self, read: impl FnOnce(&Endpoint) -> T) -> T {
        struct Restore(*const Shared);

        impl Drop for Restore {
            fn drop(&mut self) {
                LENT.set(self.0);
            }
        }

        let state = self.lock();
        let _restore = Restore(LENT.replace(self));
        read(&state.endpoint)
    }

    /// Passes the system time to the endpoint. A jump in that time tells the endpoint that its host
    /// was suspended, even before the task's next turn.
    pub(super) fn read_clock(&self, state: &mut State, now: Duration) {
        state.endpoint.set_system_time(now, self.network.system_time(self.local_address));
    }

    /// Lets the endpoint notice that the process has just resumed. The application may run before
    /// the node's task does.
    pub(super) fn detect_pause(&self, state: &mut State) {
        let system_time = self.network.system_time(self.local_address);
        state.endpoint.detect_pause(self.start.elapsed(), system_time);
    }

    /// Locks the state for a read whose result a pause would change.
    pub(super) fn lock_current(&self) -> MutexGuard<'_, State> {
        let mut state = self.lock();
        self.detect_pause(&mut state);
        state
    }

    /// Spawns a task of the node. On an in-memory network, the task pauses and crashes with the node.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        match self.process.clone() {
            Some(process) => tokio::spawn(process.run(Box::pin(task))),
            None => tokio::spawn(task),
        };
    }

    /// Changes the state, and lets the task carry out the effects.
    pub(crate) fn update<T>(&self, change: impl FnOnce(&mut State, Duration) -> T) -> T {
        let result = change(&mut self.lock(), self.start.elapsed());
        self.work.notify_one();
        result
    }

    /// Repeats `attempt` after each turn of the task until it returns a result. `attempt` must return a result if
    /// the endpoint is closed, since no further turn follows.
    pub(crate) async fn wait<T>(
        &self,
        mut attempt: impl FnMut(&mut State, Duration) -> Option<T>,
    ) -> T {
        loop {
            let progress = self.progress.notified();
            let result = attempt(&mut self.lock(), self.start.elapsed());
            if let Some(result) = result {
                return result;
            }
            progress.await;
        }
    }

    /// As [`wait`](Self::wait), but repeats `attempt` only at the front of the line, if there is one.
    async fn wait_in<T>(
        &self,
        line: Option<Line>,
        mut attempt: impl FnMut(&mut State, Duration) -> Option<T>,
    ) -> T {
        let Some(line) = line else { return self.wait(attempt).await };
        if let Some(result) = attempt(&mut self.lock(), self.start.elapsed()) {
            return result;
        }
        let entering = self.lock().waiters.lines.enter(line);
        let _place = entering.await;
        self.wait(attempt).await
    }

    /// Runs `attempt`, and repeats it after each turn of the task as long as it fails with a
    /// transient error. Also wakes the task, which sends whatever the attempt has queued.
    pub(super) async fn retry<T, E: Clone + PartialEq>(
        &self,
        line: Option<Line>,
        is_transient: fn(&E) -> bool,
        mut attempt: impl FnMut(&mut State, Duration) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut last_error = None;
        let retrying = self.wait_in(line, |state, now| {
            let result = attempt(state, now);
            let error = result.as_ref().err().filter(|error| is_transient(error));
            // Even a failed attempt can give the task work, such as a request to send. But do not
            // wake the task for a repeated error, or the task and this loop would wake each other
            // forever.
            if error.is_none() || error != last_error.as_ref() {
                self.work.notify_one();
            }
            last_error = error.cloned();
            last_error.is_none().then_some(result)
        });
        retrying.await
    }

    /// [Retries](Self::retry) for at most `limit`, and then returns the latest error. The last
    /// argument of `attempt` is the time left.
    pub(super) async fn retry_within<T, E: Clone + PartialEq>(
        &self,
        line: Option<Line>,
        limit: Duration,
        is_transient: fn(&E) -> bool,
        mut attempt: impl FnMut(&mut State, Duration, Duration) -> Result<T, E>,
    ) -> Result<T, E> {
        let time_left = countdown(limit);
        let mut last_error = None;
        let retrying = self.retry(line, is_transient, |state, now| {
            attempt(state, now, time_left()).inspect_err(|error| last_error = Some(error.clone()))
        });
        let result = self.runtime.timeout(limit, retrying).await;
        result.unwrap_or_else(|_| {
            Err(last_error.expect("the first attempt comes before the timeout"))
        })
    }

    /// Retries until a confirmation has begun. The wait counts towards the timeout of the requirement.
    pub(super) async fn confirm<T, E: Advised + Clone + PartialEq>(
        &self,
        line: Option<Line>,
        mut requirement: Requirement,
        is_transient: fn(&E) -> bool,
        mut attempt: impl FnMut(&mut State, Duration, &Requirement) -> Result<T, E>,
    ) -> Result<T, E> {
        let limit = requirement.timeout;
        let retrying = self.retry_within(line, limit, is_transient, |state, now, left| {
            requirement.timeout = left;
            self.read_clock(state, now);
            attempt(state, now, &requirement)
        });
        retrying.await.inspect_err(|error| self.report_refusal(error))
    }

    /// Counts a confirmed call that has ended with an error, and logs the advice.
    pub(super) fn report_refusal(&self, error: &impl Advised) {
        self.count_refusal();
        self.advise(error);
    }

    pub(super) fn count_refusal(&self) {
        self.lock().refused_confirmations += 1;
    }

    pub(super) fn closed(&self) -> impl Future<Output = ()> + Send + use<> {
        self.closed.opened()
    }

    /// Ends everything that waits for the node.
    pub(super) fn close(&self) {
        let mut state = self.lock();
        state.endpoint.abort();
        state.seeds.resolver.abort_all();
        let ended = (
            mem::take(&mut state.waiters),
            mem::take(&mut state.handlers),
            mem::take(&mut state.workers),
        );
        // Handlers may own handles of the node, so they are dropped outside the lock.
        drop(state);
        drop(ended);
        lock(&self.subscribers).close();
        self.closed.open();
        self.progress.notify_waiters();
    }
}

/// Returns a function that reports how much of `limit` is left. The result never drops below a
/// millisecond (or `limit`, if shorter), so that a last attempt has a usable timeout.
pub(super) fn countdown(limit: Duration) -> impl Fn() -> Duration {
    let begun = Instant::now();
    let shortest = limit.min(Duration::from_millis(1));
    move || limit.saturating_sub(begun.elapsed()).max(shortest)
}
