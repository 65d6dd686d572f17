//! The event loop of a node: it moves datagrams and events between the endpoint and the outside.
//! One iteration of the loop is called a *turn*.

use std::io::ErrorKind;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;
use std::{iter, mem};

use rumormill_core::cluster::Event;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_protocols::driver::transmit::Transmits;
use tokio::task::{coop, yield_now};
use tokio::time::sleep_until;

use super::gathering::Gathering;
use super::handlers::{Answers, Handler, Worker, poll_query};
use super::keys::KeyStore;
use super::placement::{Job, serving};
use super::queries::{self, Query};
use super::shared::{Shared, State};
use super::waiters::Returns;
use crate::catalogue::{Catalogue, QueryResponder};
use crate::log::{self, TARGET, WARNINGS};
use crate::net::network::Socket;
use crate::storage::data_dir::Store;
use crate::system::lock;

/// The maximum number of datagrams received in one turn; they are acknowledged together. A full
/// batch takes about four system calls with receive offload, and a few hundred microseconds to
/// process.
const BATCH: usize = 256;

type Guard<'a> = MutexGuard<'a, State>;

pub(super) struct Task {
    /// Declared before `closer`, so that the address is free when the handles learn that the node
    /// has stopped.
    socket: Socket,
    transmits: Transmits,
    responder: QueryResponder<Arc<dyn Catalogue>>,
    key_store: KeyStore,
    /// Events that are handled once the lock is released. Handling them calls application code: the
    /// catalogue or the logger.
    deferred: Vec<Event>,
    /// Queries whose handlers are spawned once the lock is released.
    queries: Vec<(Handler, Query)>,
    /// Shard jobs that are spawned once the lock is released.
    jobs: Vec<(Worker, Job)>,
    /// The results that callers get once the lock is released. A caller that woke earlier would
    /// block on the lock with its next call.
    returns: Returns,
    /// An empty buffer, which is swapped with [`Shared::answers`].
    answers: Answers,
    gathering: Gathering,
    closer: Closer,
}

/// Closes the node however the task ends.
struct Closer(Arc<Shared>);

impl Task {
    pub(super) fn new(
        shared: Arc<Shared>,
        socket: Socket,
        catalogue: Arc<dyn Catalogue>,
        key_store: KeyStore,
    ) -> Self {
        let responder = QueryResponder::of(catalogue);
        Self {
            socket,
            transmits: Transmits::default(),
            responder,
            key_store,
            deferred: Vec::new(),
            queries: Vec::new(),
            jobs: Vec::new(),
            returns: Vec::new(),
            answers: Vec::new(),
            gathering: Gathering::default(),
            closer: Closer(shared),
        }
    }

    pub(super) async fn run(mut self, store: Option<Store>) {
        let shared = Arc::clone(&self.closer.0);
        match store {
            Some(store) => _ = tokio::join!(self.drive(&shared), store.run(&shared)),
            None => self.drive(&shared).await,
        }
    }

    async fn drive(&mut self, shared: &Shared) {
        let mut timer = pin!(sleep_until(shared.start));
        tracing::info!(target: TARGET, me = %shared.id, "started");
        loop {
            // The in-memory network has no system calls to save.
            if shared.process.is_none() {
                shared.cork.wait().await;
            }
            let (deadline, is_busy) = self.turn(shared);
            self.handle_deferred(shared);
            shared.progress.notify_waiters();
            let Some(deadline) = deadline else { break };
            if is_busy {
                yield_now().await;
                continue;
            }
            if timer.deadline() != shared.start + deadline {
                timer.as_mut().reset(shared.start + deadline);
            }
            // `biased` keeps runs reproducible. It cannot starve a branch, since every turn handles
            // requests, datagrams and timers.
            tokio::select! {
                biased;
                () = shared.work.notified() => self.gathering.wait().await,
                () = self.socket.readable() => {}
                () = &mut timer => {}
            }
            coop::consume_budget().await;
        }
        self.socket.close().await;
        tracing::info!(target: TARGET, me = %shared.id, "stopped");
    }

    /// Receives datagrams, fires timers, transmits, and dispatches events. The lock is released
    /// around the socket's system calls.
    ///
    /// Returns the next deadline (`None` once the endpoint is closed), and whether there is more to
    /// do at once.
    fn turn(&mut self, shared: &Shared) -> (Option<Duration>, bool) {
        let mut state = shared.lock();
        let now = shared.start.elapsed();
        shared.read_clock(&mut state, now);
        mem::swap(&mut self.answers, &mut lock(&shared.answers));
        self.answers.drain(..).for_each(|(id, result)| state.endpoint.answer(now, id, result));
        let (mut state, has_more) = self.receive(shared, state, now);
        shared.latest_turn.store(now.as_millis() as u64, Relaxed);
        state.endpoint.handle_timeout(now);
        if let Some(commit) = state.endpoint.poll_protocol_commit() {
            state.protocol_commit = Some(commit);
        }
        let State { endpoint, handlers, workers, .. } = &mut *state;
        self.queries.extend(iter::from_fn(|| poll_query(handlers, endpoint, now)));
        let jobs = iter::from_fn(|| endpoint.poll_job());
        self.jobs.extend(jobs.map(|job| (Arc::clone(&workers[job.placement.as_str()]), job)));
        let mut state = self.transmit(shared, state);
        let asking = state.waiters.queries.len() + state.waiters.calls.len();
        self.gathering.on_turn(self.queries.len() + asking);
        self.dispatch(&mut state, shared, now);
        let deadline = state.endpoint.poll_timeout();
        // A completed call frees a slot, so a queued call may be due. Its deadline is the latest time
        // that any thread has passed to the endpoint, which can be later than `now`.
        let now = if self.returns.is_empty() { now } else { shared.start.elapsed() };
        (deadline, has_more || deadline <= Some(now))
    }

    /// Returns whether more datagrams may be waiting.
    fn receive<'a>(
        &mut self,
        shared: &'a Shared,
        mut state: Guard<'a>,
        now: Duration,
    ) -> (Guard<'a>, bool) {
        let mut count = 0;
        while count < BATCH {
            // Keep the lock only if the next datagram needs no system call.
            let kept = self.socket.has_buffered().then_some(state);
            let received = self.socket.try_receive();
            state = kept.unwrap_or_else(|| shared.lock());
            match received {
                Ok(mut batch) => {
                    count += batch.len();
                    let source = batch.source;
                    state.endpoint.handle_datagrams(now, source, &mut batch, &mut |reason| {
                        tracing::debug!(target: TARGET, %source, %reason, "datagram dropped");
                    });
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => return (state, false),
                Err(error) => {
                    count += 1;
                    state.endpoint.receive_failed();
                    tracing::debug!(target: TARGET, %error, "receive failed");
                }
            }
            if state.endpoint.should_transmit() {
                state = self.transmit(shared, state);
            }
        }
        (state, true)
    }

    fn transmit<'a>(&mut self, shared: &'a Shared, mut state: Guard<'a>) -> Guard<'a> {
        while state.endpoint.take_transmits(&mut self.transmits) {
            drop(state);
            while let Some(transmit) = self.transmits.pop(self.socket.max_datagrams()) {
                if let Err(failure) = self.socket.try_send(&transmit) {
                    self.transmits.fail(failure);
                }
            }
            state = shared.lock();
        }
        state
    }

    /// Passes each event to the call that waits for it, or to the subscribers.
    fn dispatch(&mut self, state: &mut State, shared: &Shared, now: Duration) {
        let State { endpoint, waiters, key_operations, seeds, .. } = state;
        let mut subscribers = lock(&shared.subscribers);
        loop {
            while let Some(messages) = endpoint.poll_messages() {
                subscribers.publish_messages(messages);
            }
            let warning = || self.socket.poll_warning().map(Event::Warning);
            let Some(event) = endpoint.poll_event().or_else(warning) else { break };
            let Some(event) = waiters.dispatch(event) else { continue };
            match event {
                Event::SearchRequest { .. } => self.deferred.push(event),
                Event::StoreKeys { change, .. } => self.key_store.update(endpoint, change),
                Event::SeedsWanted => seeds.wanted.notify_one(),
                Event::KeysListed(id, _) | Event::RotationEnded(id, _) => {
                    key_operations.entry(id).and_modify(|result| *result = Some(event));
                }
                Event::Warning(_) | Event::KeysChanged { .. } => {
                    self.deferred.push(event.clone());
                    subscribers.publish(event);
                }
                _ => subscribers.publish(event),
            }
        }
        endpoint.set_backlog(subscribers.wake());
        waiters.wake(endpoint, now, &mut self.returns);
    }

    fn handle_deferred(&mut self, shared: &Shared) {
        for (caller, result) in self.returns.drain(..) {
            let _the_caller_may_be_gone = caller.send(result);
        }
        for (handler, query) in self.queries.drain(..) {
            shared.spawn(queries::handle(Arc::clone(&self.closer.0), handler, query.into()));
        }
        for (worker, job) in self.jobs.drain(..) {
            shared.spawn(serving::run(Arc::clone(&self.closer.0), worker, job));
        }
        for event in self.deferred.drain(..) {
            if let Event::Warning(warning) = event {
                // The command mutes these lines by their name, since it prints the events itself.
                tracing::warn!(name: "Event::Warning", target: WARNINGS, "{warning}");
            } else if let Event::KeysChanged { by, .. } = event {
                let ring = shared.lock().endpoint.key_ring().cloned();
                ring.inspect(|ring| log::keys_changed(by, ring));
            } else if let Event::SearchRequest { id, query, .. } = event {
                let results = self.responder.look_up(&query).unwrap_or_default().results;
                shared.update(|state, now| {
                    if !results.is_empty() {
                        self.responder.leave_out(state.endpoint.answer_search(now, id, results));
                    }
                    state.catalogue_metrics = self.responder.asked();
                });
            }
        }
    }
}

impl Drop for Closer {
    fn drop(&mut self) {
        self.0.close();
    }
}
