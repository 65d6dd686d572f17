//! The low-level driver, which runs any [`Protocol`] on a socket. This file is the application's side of it.

mod config;
mod notice_queue;
pub mod rotation;
pub mod sealing;
mod sending;
mod spawn;
mod task;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use rumormill_core::driver::session::KeyState;
use rumormill_core::driver::{Counters, Keys};
use rumormill_core::keys::KeyRefused;
use rumormill_core::protocols::key_rotation::{Survey, Task};
use rumormill_core::{Node, Protocol, SocketPeer};
use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot, watch};
use tokio::task::{JoinError, JoinHandle};

pub use self::config::Config;
pub use self::sending::{ConfirmDelivery, SendError};
use self::sending::{Confirmations, ViewStatus};
pub use self::spawn::{Bound, spawn};
use crate::storage::keys::{Key, KeyId, KeyRing};

/// How long a node that leaves or shuts down waits for the acknowledgements of its messages.
///
/// With a probe interval of one second, this is enough to join and to repair a lost message. It is
/// also below the usual stop timeout of service managers.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

/// A handle to a node that was started with the low-level [`spawn`](fn@spawn). To run a member of a
/// cluster, use [`Cluster`](crate::Cluster) instead.
///
/// The node stops when its handle is dropped.
#[derive(Debug)]
pub struct Handle<X: Protocol<SocketPeer>> {
    peer: SocketPeer,
    local_address: SocketAddr,
    requests: mpsc::Sender<X::Request>,
    commands: mpsc::Sender<Command<X>>,
    notices: Option<Notices<X>>,
    counters: watch::Receiver<Counters>,
    /// Whether the application has taken `notices`.
    subscribed: Arc<AtomicBool>,
    view: watch::Receiver<ViewStatus>,
    confirmations: Weak<Confirmations<X>>,
    /// Limits how many key operations the node coordinates at once. Further callers wait for a
    /// permit.
    key_operations: Arc<Semaphore>,
    /// The length of a tick.
    tick: Duration,
    task: JoinHandle<Result<Finished<X>, Aborted>>,
}

/// A command from a handle, which the task executes between two events.
enum Command<X: Protocol<SocketPeer>> {
    Inspect(Inspect<X>),
    /// Passes a request to the state machine, ahead of any requests that wait for capacity.
    Request(X::Request),
    /// Lets the node wait for acknowledgements before it stops.
    Flush,
    Keys(ChangeKeys),
    /// Starts an operation of key rotation with these members.
    Coordinate(Task, Vec<SocketPeer>, Caller),
    /// The key file holds these keys.
    Stored(Vec<KeyId>),
}

/// Reads the state machine.
type Inspect<X> = Box<dyn FnOnce(&Node<SocketPeer, X>) + Send>;

/// Reads or changes the keys.
type ChangeKeys = Box<dyn FnOnce(Option<&mut Keys<'_>>) + Send>;

/// Waits for the result of an operation of key rotation.
struct Caller {
    result: oneshot::Sender<Result<Survey, KeysError>>,
    _slot: OwnedSemaphorePermit,
}

/// The notices of the state machine to the application, in order. [`Config::notices`] says what
/// happens when the application is slow.
#[derive(Debug)]
pub struct Notices<X: Protocol<SocketPeer>> {
    notices: mpsc::Receiver<X::Notice>,
    counters: watch::Receiver<Counters>,
}

/// The final state of a node that has stopped.
#[derive(Clone, Debug)]
pub struct Finished<X: Protocol<SocketPeer>> {
    /// The state machine in its last state.
    pub node: Node<SocketPeer, X>,
    /// The final counters.
    pub counters: Counters,
    /// The trace, if one was recorded.
    pub trace: Option<Vec<u8>>,
}

/// The node has stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the node has stopped; `Handle::shutdown` returns the cause")]
pub struct Stopped;

/// Why a request was not accepted at once.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RequestError {
    /// The queue of requests is full.
    #[error("the queue of requests is full; wait, or send fewer requests")]
    Busy,
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// Why the keys of a node were not read or changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum KeysError {
    /// The node was started without a key.
    #[error("the node was started without a key; restart it with one")]
    None,
    /// The change is not possible.
    #[error(transparent)]
    Refused(#[from] KeyRefused),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// The node did not shut down properly: its state machine panicked, the runtime shut down first, or it left its cluster
/// with messages that were not acknowledged.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct Aborted(Cause);

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(
        "the node did not shut down properly: its machine panicked, or the runtime has stopped"
    )]
    Task(#[source] JoinError),
    #[error(
        "the node has left, but its last messages were not acknowledged within {FLUSH_TIMEOUT:?} and may be lost; \
         check that it reaches its cluster"
    )]
    Unflushed,
}

impl From<JoinError> for Aborted {
    fn from(error: JoinError) -> Self {
        Self(Cause::Task(error))
    }
}

impl<X: Protocol<SocketPeer>> Handle<X> {
    /// The node's own identity.
    #[must_use]
    pub fn peer(&self) -> SocketPeer {
        self.peer
    }

    /// The address on which the node listens. It differs from that of [`peer`](Self::peer) if another one is
    /// [advertised](crate::Config::advertise).
    #[must_use]
    pub fn local_address(&self) -> SocketAddr {
        self.local_address
    }

    /// Sends a request to the state machine. Waits while the queue of requests is full. The state machine gets them in
    /// order, each when it has capacity for it ([`Protocol::has_room`]).
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn request(&self, request: X::Request) -> Result<(), Stopped> {
        self.requests.send(request).await.map_err(|_| Stopped)
    }

    /// Sends a request to the state machine without waiting.
    ///
    /// # Errors
    /// When the queue of requests is full, or the node has stopped.
    pub fn try_request(&self, request: X::Request) -> Result<(), RequestError> {
        self.requests.try_send(request).map_err(|error| match error {
            TrySendError::Full(_) => RequestError::Busy,
            TrySendError::Closed(_) => RequestError::Stopped(Stopped),
        })
    }

    /// Sends a request even if the state machine has no capacity. The request overtakes any that
    /// are waiting for capacity. Use this for requests that may free capacity, such as new seeds.
    ///
    /// The request travels through a separate queue, so a later [`request`](Self::request) may be
    /// handled first.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn request_now(&self, request: X::Request) -> Result<(), Stopped> {
        self.commands.send(Command::Request(request)).await.map_err(|_| Stopped)
    }

    /// The number of requests in the queue. One more may wait for capacity in the state machine.
    #[must_use]
    pub fn queued_requests(&self) -> usize {
        self.requests.max_capacity() - self.requests.capacity()
    }

    /// Calls `look` with the state machine. Earlier requests are handled first, unless they have to
    /// wait for capacity. The node does nothing else during the call, so `look` should be quick.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn look<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Node<SocketPeer, X>) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        let (answer, answered) = oneshot::channel();
        // The caller may have stopped waiting.
        let inspect: Inspect<X> = Box::new(move |node| drop(answer.send(look(node))));
        self.commands.send(Command::Inspect(inspect)).await.map_err(|_| Stopped)?;
        answered.await.map_err(|_| Stopped)
    }

    /// The keys of the node, the active one first. [`KeyState::sessions`] shows which of them are still in use.
    ///
    /// # Errors
    /// When the node has no keys, or has stopped.
    pub async fn keys(&self) -> Result<Vec<KeyState>, KeysError> {
        Command::keys(&self.commands, |keys| Ok(keys.states())).await
    }

    /// Adds a key that the node accepts. [`coordinator`](Self::coordinator) replaces the key of a whole cluster.
    /// Without it, to replace the key without losses:
    ///
    /// 1. install the next key on all nodes;
    /// 2. activate it on all nodes, and wait until no session has the previous key ([`KeyState::sessions`]);
    /// 3. retire the previous key on all nodes.
    ///
    /// # Errors
    /// When the node has no keys or too many, or has stopped.
    pub async fn install_key(&self, key: Key) -> Result<(), KeysError> {
        Command::keys(&self.commands, move |keys| keys.install(&key)).await
    }

    /// Makes an installed key the one with which the node encrypts.
    ///
    /// # Errors
    /// When the node does not have this key, or has stopped.
    pub async fn activate_key(&self, id: KeyId) -> Result<(), KeysError> {
        Command::keys(&self.commands, move |keys| keys.activate(id)).await
    }

    /// Removes a key that is not active.
    ///
    /// # Errors
    /// When the node does not have this key, or encrypts with it, or has stopped.
    pub async fn retire_key(&self, id: KeyId) -> Result<(), KeysError> {
        Command::keys(&self.commands, move |keys| keys.retire(id)).await
    }

    /// The key ring, for an application that does not store its keys in a
    /// [file](crate::Bound::with_key_file).
    ///
    /// # Errors
    /// When the node has no keys, or has stopped.
    pub async fn key_ring(&self) -> Result<KeyRing, KeysError> {
        Command::keys(&self.commands, |keys| Ok(keys.ring().clone().into())).await
    }

    /// Replaces the keys of the node, as a restart would. The node assumes that the application has
    /// stored these keys. This matters in a rotation: the [`coordinator`](Self::coordinator)
    /// retires the old key only after all members have stored the new one.
    ///
    /// # Errors
    /// When the node has no keys, or has stopped.
    pub async fn replace_keys(&self, keys: KeyRing) -> Result<(), KeysError> {
        let replace = move |own: &mut Keys<'_>| {
            own.replace(&keys.into());
            Ok(())
        };
        Command::keys(&self.commands, replace).await
    }

    /// Takes the receiver of all notices since the node started. Later calls return `None`.
    ///
    /// A slow reader applies backpressure to other nodes only while it holds the receiver. Once the
    /// receiver is dropped, notices are discarded without being counted as missed.
    pub fn notices(&mut self) -> Option<Notices<X>> {
        self.subscribed.store(true, Ordering::Relaxed);
        self.notices.take()
    }

    /// The current counters.
    #[must_use]
    pub fn counters(&self) -> Counters {
        *self.counters.borrow()
    }

    /// Waits until the counters satisfy the condition or the node has stopped, and returns the counters of
    /// that moment.
    pub async fn counters_once(&self, condition: impl FnMut(&Counters) -> bool) -> Counters {
        let mut counters = self.counters.clone();
        let satisfied = counters.wait_for(condition).await.map(|counters| *counters);
        satisfied.unwrap_or_else(|_stopped| self.counters())
    }

    /// Stops the node in two steps:
    ///
    /// 1. It waits up to 5 s for other nodes to acknowledge its messages
    ///    ([`Protocol::is_flushed`]). On a timeout, it logs a warning.
    /// 2. It passes the remaining requests to the state machine, whether or not that has capacity.
    ///
    /// Dropping the handle stops the node without the wait.
    ///
    /// # Errors
    /// If the state machine panicked, the runtime stopped the task, or a leave
    /// [`request`](Self::request) timed out waiting for acknowledgements. A leave request made with
    /// [`request_now`](Self::request_now) does not wait, and so cannot time out.
    pub async fn shutdown(self) -> Result<Finished<X>, Aborted> {
        // If the node has already stopped, awaiting its task below reports why.
        let _stopped = self.commands.send(Command::Flush).await;
        drop((self.requests, self.commands));
        self.task.await?
    }
}

impl<X: Protocol<SocketPeer>> Command<X> {
    /// Reads or changes the keys.
    async fn keys<T: Send + 'static>(
        commands: &mpsc::Sender<Self>,
        change: impl FnOnce(&mut Keys<'_>) -> Result<T, KeyRefused> + Send + 'static,
    ) -> Result<T, KeysError> {
        let (answer, answered) = oneshot::channel();
        let change = move |keys: Option<&mut Keys<'_>>| {
            let changed = keys.ok_or(KeysError::None).and_then(|keys| Ok(change(keys)?));
            // The caller may have stopped waiting.
            let _closed = answer.send(changed);
        };
        commands.send(Self::Keys(Box::new(change))).await.map_err(|_| Stopped)?;
        answered.await.map_err(|_| Stopped)?
    }
}

impl<X: Protocol<SocketPeer>> Notices<X> {
    /// Waits for the next notice. Returns `None` when the node has stopped and no notice is left.
    pub async fn next(&mut self) -> Option<X::Notice> {
        self.notices.recv().await
    }

    /// Returns the next notice if one is waiting.
    pub fn try_next(&mut self) -> Option<X::Notice> {
        self.notices.try_recv().ok()
    }

    /// The number of unread notices. An application can use this to notice that it is falling
    /// behind, and then request backpressure.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.notices.len()
    }

    /// How many notices were dropped so far because the queue was full.
    #[must_use]
    pub fn missed(&self) -> u64 {
        self.counters.borrow().work.missed
    }
}
