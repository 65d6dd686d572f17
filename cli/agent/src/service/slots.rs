//! Admission control for the HTTP server and the control socket: limits their concurrent
//! connections and requests.
//!
//! Each connection holds a slot from one of several pools. A new connection starts in the small
//! pool of *arrivals*. A request that can take long moves its connection to another pool:
//! *operations* for finite requests, or *streams* for requests that last until the client
//! disconnects. Streams therefore cannot starve operations, and neither can starve a health probe.
//!
//! A stream is refused if its pool is full. An operation needs two permits. The first permit is for
//! its connection, and is granted or refused at once. The second permit lets the operation run, and
//! comes from the pool of its [`Class`]. The operation queues for that permit for a bounded time.
//!
//! A keep-alive connection also holds a slot in the `kept` pool. Between requests, it holds only
//! that slot.

pub(crate) mod descriptors;
mod operation;
mod pool;

use std::future::pending;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, sleep_until, timeout};

use super::lock;
use descriptors::{STREAMS, needed_descriptors, operation_limit, server_descriptors, stream_limit};
use operation::Lane;
pub(crate) use operation::{Class, Operation};
use pool::{Held, Pool, acquire};

/// The number of slots for new connections, per server. Further connections wait in the listen
/// backlog.
const ARRIVALS: usize = 64;

/// The number of slots for new HTTP connections, if file descriptors are plentiful. An HTTP client
/// may open its whole pool of connections before it sends a request on any of them.
const HTTP_ARRIVALS: usize = 256;

/// How long an operation may queue for a slot. This is less than the five seconds after which many
/// clients give up, so that they learn the reason.
pub(crate) const QUEUE_TIMEOUT: Duration = Duration::from_secs(4);

/// How long an *eager* operation may go on after it was denied a slot.
///
/// An eager operation is a short request that starts without waiting for a slot, since it usually
/// completes at once. This grace period lets it complete even if its body arrives a little later
/// than its head.
const EAGER_TIMEOUT: Duration = Duration::from_millis(100);

/// The number of slots, per server, for connections that have sent their last response and wait for
/// the client to close.
const CLOSING: usize = 64;

/// The number of slots for keep-alive connections, per server. No file descriptors are reserved for
/// them. A connection is kept alive only while streams leave some of their descriptors unused.
const KEPT: usize = 128;

/// How long the clients of a stopped node have to read their last events.
const LINGER: Duration = Duration::from_secs(1);

static OPEN_STREAMS: AtomicU64 = AtomicU64::new(0);

/// How long a request can take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// A request that the node answers from its own state.
    Immediate,
    /// A finite request, which may wait for other members or for the client.
    Operation(Operation),
    /// A request that lasts until the client disconnects.
    Stream,
}

/// The limit that a request would exceed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Full {
    #[error(
        "the limit of {} {} in progress is reached, so nothing was done; try again later",
        .0.common_slots(),
        .0.plural()
    )]
    Operations(Class),
    #[error(
        "too many requests are waiting, so nothing was done; try again later, with fewer at once"
    )]
    Queue,
    #[error("the limit of {STREAMS} streams is reached; close some, or use another node")]
    Streams,
    #[error(
        "the limit of {0} streams is reached; close some, or raise the node's limit of open files (ulimit -n) to {needed}",
        needed = needed_descriptors()
    )]
    Descriptors(u64),
}

/// The slots of one server.
#[derive(Clone, Debug)]
pub(crate) struct Slots {
    pools: Arc<Pools>,
    /// Whether a new client is waiting for a slot. Each `Slot` holds a receiver of this channel.
    /// The channel therefore closes when the last client is gone, which is what `drain` waits for.
    has_waiter: watch::Sender<bool>,
    grace: Duration,
}

#[derive(Debug)]
struct Pools {
    arrivals: Arc<Semaphore>,
    arrival_limit: usize,
    /// The connections of all operations, whether these run or queue.
    connections: Pool,
    /// The running operations of each class.
    running: [Pool; Class::ALL.len()],
    closing: Arc<Semaphore>,
    kept: Arc<Semaphore>,
}

/// The slot of one connection.
pub(crate) struct Slot {
    permit: Mutex<Permit>,
    kept: Mutex<Option<OwnedSemaphorePermit>>,
    pools: Arc<Pools>,
    has_waiter: watch::Receiver<bool>,
    end_of_grace: Instant,
}

enum Permit {
    Arrival { _held: OwnedSemaphorePermit },
    Operation { _connection: Held, running: Option<(Class, Held)> },
    Stream { _held: StreamPermit },
    Closing { _held: OwnedSemaphorePermit },
    Kept,
}

struct StreamPermit;

impl Slots {
    /// Creates the pools. A new client is not [evicted](Slot::evicted) within `grace`.
    #[cfg(any(unix, test))]
    pub(crate) fn new(grace: Duration) -> Self {
        Self::with_limits(grace, ARRIVALS, operation_limit(server_descriptors()))
    }

    /// Creates the pools of an HTTP server, which admits more new connections.
    pub(crate) fn for_http(grace: Duration) -> Self {
        let operations = operation_limit(server_descriptors());
        Self::with_limits(grace, (operations / 4).clamp(ARRIVALS, HTTP_ARRIVALS), operations)
    }

    /// Creates pools that do not depend on the limit of open files.
    #[cfg(test)]
    pub(crate) fn with_connections(grace: Duration, operations: usize) -> Self {
        Self::with_limits(grace, ARRIVALS, operations)
    }

    fn with_limits(grace: Duration, arrival_limit: usize, operations: usize) -> Self {
        let [arrivals, closing, kept] =
            [arrival_limit, CLOSING, KEPT].map(Semaphore::new).map(Arc::new);
        let connections = Pool::new(operations - operations / 4, operations / 4);
        let running = Class::ALL.map(|it| Pool::new(it.common_slots(), it.reserved_slots()));
        let pools =
            Arc::new(Pools { arrivals, arrival_limit, connections, running, closing, kept });
        Self { pools, has_waiter: watch::Sender::new(false), grace }
    }

    /// Waits for a slot for a new client.
    pub(crate) async fn acquire(&self) -> Slot {
        self.has_waiter.send_replace(self.pools.arrivals.available_permits() == 0);
        let held = acquire(&self.pools.arrivals).await;
        self.has_waiter.send_replace(false);
        Slot {
            permit: Mutex::new(Permit::Arrival { _held: held }),
            kept: Mutex::default(),
            pools: Arc::clone(&self.pools),
            has_waiter: self.has_waiter.subscribe(),
            end_of_grace: Instant::now() + self.grace,
        }
    }

    /// Waits briefly for the remaining clients.
    pub(crate) async fn drain(&self) {
        let _too_slow = timeout(LINGER, self.has_waiter.closed()).await;
    }
}

impl Slot {
    /// Moves the connection to the pool for this kind of request, and does the request's work. If
    /// the request is refused, the work has had no effect.
    pub(crate) async fn run<T>(
        &self,
        kind: Kind,
        mut work: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, Full> {
        if !matches!(kind, Kind::Operation(Operation { is_eager: true, .. })) {
            self.admit(kind).await?;
            return Ok(work.await);
        }
        tokio::select! {
            biased;
            result = &mut work => Ok(result),
            Err(full) = self.admit(kind) => timeout(EAGER_TIMEOUT, work).await.or(Err(full)),
        }
    }

    async fn admit(&self, kind: Kind) -> Result<(), Full> {
        match kind {
            Kind::Immediate => {}
            Kind::Operation(operation) => self.queue(operation).await?,
            Kind::Stream => {
                *lock(&self.permit) = Permit::Stream { _held: StreamPermit::acquire()? };
                *lock(&self.kept) = None;
            }
        }
        Ok(())
    }

    /// Waits until an operation may run.
    async fn queue(&self, Operation { class, lane, may_queue, .. }: Operation) -> Result<(), Full> {
        self.take_connection(lane)?;
        let pool = &self.pools.running[class as usize];
        let held = match pool.try_acquire(lane) {
            None if may_queue => timeout(QUEUE_TIMEOUT, pool.acquire(lane)).await.ok(),
            held => held,
        };
        let held = held.ok_or(Full::Operations(class))?;
        if let Permit::Operation { running, .. } = &mut *lock(&self.permit) {
            *running = Some((class, held));
        }
        Ok(())
    }

    fn take_connection(&self, lane: Lane) -> Result<(), Full> {
        let held = self.pools.connections.try_acquire(lane).ok_or(Full::Queue)?;
        *lock(&self.permit) = Permit::Operation { _connection: held, running: None };
        Ok(())
    }

    /// Ends an operation on a connection that stays open for further requests, and frees its permit
    /// to run.
    ///
    /// The connection does not return to the pool of arrivals, where a new client could evict it.
    #[cfg(unix)]
    pub(crate) fn end_operation(&self) {
        if let Permit::Operation { running, .. } = &mut *lock(&self.permit) {
            *running = None;
        }
        let _stays_in_its_pool = self.take_connection(Lane::of("idle"));
    }

    /// Tries to reserve a slot in the `kept` pool. Returns whether the connection may stay open
    /// after this request.
    pub(crate) fn keep_alive(&self) -> bool {
        let borrowed = (KEPT - self.pools.kept.available_permits()) as u64;
        if OPEN_STREAMS.load(Relaxed) + borrowed >= stream_limit(server_descriptors()) {
            return false;
        }
        let mut kept = lock(&self.kept);
        *kept = kept.take().or_else(|| Arc::clone(&self.pools.kept).try_acquire_owned().ok());
        kept.is_some()
    }

    /// Frees the slot of an answered request whose connection is [kept alive](Self::keep_alive).
    pub(crate) fn release(&self) {
        *lock(&self.permit) = Permit::Kept;
    }

    /// Moves a connection to the pool of closing connections after its last response. Returns
    /// `false` if that pool is full, in which case the connection must close at once.
    pub(crate) fn linger(&self) -> bool {
        *lock(&self.kept) = None;
        let held = Arc::clone(&self.pools.closing).try_acquire_owned();
        held.map(|held| *lock(&self.permit) = Permit::Closing { _held: held }).is_ok()
    }

    /// Whether the pool that this connection is in is more than three quarters full.
    pub(crate) fn is_scarce(&self) -> bool {
        match *lock(&self.permit) {
            Permit::Arrival { .. } => {
                self.pools.arrivals.available_permits() < self.pools.arrival_limit / 4
            }
            Permit::Operation { ref running, .. } => {
                let pool = running.as_ref().map(|(class, _)| &self.pools.running[*class as usize]);
                pool.is_some_and(Pool::is_scarce) || self.pools.connections.is_scarce()
            }
            Permit::Closing { .. } => self.pools.closing.available_permits() < CLOSING / 4,
            Permit::Kept => self.pools.kept.available_permits() < KEPT / 4,
            Permit::Stream { .. } => {
                OPEN_STREAMS.load(Relaxed) > stream_limit(server_descriptors()) * 3 / 4
            }
        }
    }

    /// Returns when a new client needs this slot. An idle connection then has to close.
    pub(crate) async fn evicted(&self) {
        sleep_until(self.end_of_grace).await;
        let is_needed = self.has_waiter.clone().wait_for(|&has_waiter| has_waiter).await.is_ok();
        if !is_needed || !matches!(*lock(&self.permit), Permit::Arrival { .. }) {
            pending().await
        }
    }
}

impl StreamPermit {
    fn acquire() -> Result<Self, Full> {
        // Create the permit before the check, so that dropping it undoes the increment on failure.
        let limit = stream_limit(server_descriptors());
        let permit = Self;
        match OPEN_STREAMS.fetch_add(1, Relaxed) {
            open if open < limit => Ok(permit),
            _ if limit == STREAMS => Err(Full::Streams),
            _ => Err(Full::Descriptors(limit)),
        }
    }
}

impl Drop for StreamPermit {
    fn drop(&mut self) {
        OPEN_STREAMS.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    const GRACE: Duration = Duration::from_secs(1);

    fn query() -> Kind {
        Kind::Operation(Operation::new(Class::Query, "a", 0, false))
    }

    #[tokio::test(start_paused = true)]
    async fn an_operation_queues_until_a_slot_is_free() -> Result<(), Full> {
        let (slots, mut held) = (Slots::with_connections(GRACE, 1000), Vec::new());
        let further = loop {
            let slot = slots.acquire().await;
            match slot.admit(query()).await {
                Ok(()) => held.push(slot),
                Err(_) => break slot,
            }
        };
        assert_eq!(held.len(), Class::Query.common_slots() + 4);
        further.admit(Kind::Immediate).await?;
        let mut queued = pin!(further.admit(query()));
        assert!(timeout(QUEUE_TIMEOUT / 2, &mut queued).await.is_err());
        held[0].admit(Kind::Stream).await?;
        queued.await
    }

    #[tokio::test(start_paused = true)]
    async fn long_requests_have_few_slots() {
        let (slots, mut held) = (Slots::with_connections(GRACE, 1000), Vec::new());
        let refusal = loop {
            let slot = slots.acquire().await;
            let in_new_lane = Operation::new(Class::Publication, held.len(), 1 << 20, false);
            match slot.admit(Kind::Operation(in_new_lane)).await {
                Ok(()) => held.push(slot),
                Err(full) => break full.to_string(),
            }
        };
        assert_eq!(held.len(), 56);
        assert!(refusal.contains("48 long requests"), "{refusal}");
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_new_client_evicts_and_only_another_new_one() -> Result<(), Full> {
        let (slots, mut idle) = (Slots::new(GRACE), Vec::new());
        let busy = slots.acquire().await;
        busy.admit(query()).await?;
        for _ in 0..ARRIVALS {
            idle.push(slots.acquire().await);
        }
        let is_evicted = async |slot: &Slot, time| timeout(time, slot.evicted()).await.is_ok();
        assert!(!is_evicted(&idle[0], GRACE * 9).await);
        idle.pop();
        let young = slots.acquire().await;
        let waiting = tokio::spawn(async move { slots.acquire().await });
        assert!(!is_evicted(&young, GRACE / 2).await);
        assert!(is_evicted(&idle[0], GRACE).await && !is_evicted(&busy, GRACE).await);
        idle.clear();
        assert!(waiting.await.is_ok());
        Ok(())
    }
}
