//! The application's side of the low-level driver.

use std::net::SocketAddr;

use rumormill_contract::{Node, Protocol, SocketPeer};
use rumormill_protocols::driver::Counters;
use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::sync::{oneshot, watch};
use tokio::task::{JoinError, JoinHandle};

/// A handle to a node that was started with the low-level [`spawn`](fn@super::spawn). To run a member of a
/// cluster, use [`Cluster`](crate::Cluster) instead.
///
/// The node stops when its handle is dropped.
#[derive(Debug)]
pub struct Handle<X: Protocol<SocketPeer>> {
    pub(super) peer: SocketPeer,
    pub(super) local_address: SocketAddr,
    pub(super) requests: mpsc::Sender<X::Request>,
    pub(super) commands: mpsc::Sender<Command<X>>,
    pub(super) notices: Option<Notices<X>>,
    pub(super) counters: watch::Receiver<Counters>,
    pub(super) task: JoinHandle<Finished<X>>,
}

/// A command from a handle, which the task executes between two events.
pub(super) enum Command<X: Protocol<SocketPeer>> {
    Inspect(Inspect<X>),
    /// Passes a request to the state machine, ahead of any requests that wait for capacity.
    Request(X::Request),
    /// Lets the node wait until the state machine is flushed, before it stops.
    Flush,
}

/// Reads the state machine.
type Inspect<X> = Box<dyn FnOnce(&Node<SocketPeer, X>) + Send>;

/// The notices of the state machine to the application, in order. [`Config::notices`](super::Config::notices) says what
/// happens when the application is slow.
#[derive(Debug)]
pub struct Notices<X: Protocol<SocketPeer>> {
    pub(super) notices: mpsc::Receiver<X::Notice>,
    pub(super) counters: watch::Receiver<Counters>,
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
#[non_exhaustive]
pub enum RequestError {
    /// The queue of requests is full.
    #[error("the queue of requests is full; wait, or send fewer requests")]
    Busy,
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// The node did not shut down properly: its state machine panicked, or the runtime shut down first.
#[derive(Debug, thiserror::Error)]
#[error("the node did not shut down properly: its machine panicked, or the runtime has stopped")]
pub struct Aborted(#[source] JoinError);

impl<X: Protocol<SocketPeer>> Handle<X> {
    /// The node's own identity.
    #[must_use]
    pub fn peer(&self) -> SocketPeer {
        self.peer
    }

    /// The address on which the node listens. It differs from that of [`peer`](Self::peer) if another one is
    /// [advertised](super::Config::advertise).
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

    /// Takes the receiver of all notices since the node started. Later calls return `None`.
    ///
    /// Once the receiver is dropped, notices are discarded without being counted as missed.
    pub fn notices(&mut self) -> Option<Notices<X>> {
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
    /// 1. It waits up to 5 s until the state machine [is flushed](Protocol::is_flushed). On a
    ///    timeout, it logs a warning.
    /// 2. It passes the remaining requests to the state machine, whether or not that has capacity.
    ///
    /// Dropping the handle stops the node without the wait.
    ///
    /// # Errors
    /// If the state machine panicked, or the runtime stopped the task.
    pub async fn shutdown(self) -> Result<Finished<X>, Aborted> {
        // If the node has already stopped, awaiting its task below reports why.
        let _stopped = self.commands.send(Command::Flush).await;
        drop((self.requests, self.commands));
        self.task.await.map_err(Aborted)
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

    /// The number of unread notices.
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
