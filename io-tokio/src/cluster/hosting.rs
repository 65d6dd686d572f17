//! Protocols of the application, hosted in a [`Cluster`].
//!
//! The [core's module](rumormill_core::cluster::hosting) describes their neighbours, their start and their quota.
//! If a handler panics, the node stops that protocol alone, and [warns](super::Warning::Protocol).
//!
//! ```
//! # mod rumormill { pub use {rumormill_contract::{*, util::seen}, rumormill_protocols::protocols, rumormill_tokio::cluster}; }
//! use rumormill::cluster::{Cluster, MemoryNetwork};
//! use rumormill::protocols::renyi_erdos::{RenyiErdos, Request, Settings};
//! use rumormill::{SocketPeer, Ticks, rumor, seen};
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let network = MemoryNetwork::new(7);
//! # let memory = seen::Memory { origins: 100, forget_after: None };
//! # let settings = Settings { margin: 128, memory, period: Ticks(1000), max_payload: 1000 };
//! type Rumors = RenyiErdos<SocketPeer>;
//! let node = Cluster::builder().network(&network).protocol("rumors", 1, Rumors::new(settings));
//! let first = node.clone().join().await?;
//! let second = node.seed(first.address()).join().await?;
//!
//! let mut notices = first.protocol::<Rumors>("rumors")?.notices();
//! second.protocol::<Rumors>("rumors")?.request(Request::Broadcast("hello".into())).await?;
//! assert!(matches!(notices.next().await, Some(Ok(rumor::Notice::Delivered(_)))));
//! # Ok(())
//! # }
//! ```

mod call;

use std::fmt;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::task::{Poll, Waker};

use rumormill_contract::{Protocol, SocketPeer};
use rumormill_core::cluster::endpoint::adapter::Adapter;
pub use rumormill_core::cluster::hosting::*;
use tokio::sync::Mutex;

pub use self::call::ProtocolCall;
use super::shared::Shared;
use super::stream::impl_stream;
use super::{Cluster, Endpoint};
use crate::runtime::panic_message;

const CHECKED: &str = "the name and the type were checked, and do not change";

/// A hosted protocol; see [`Cluster::protocol`]. Like a clone of its `Cluster`, it keeps the node running.
#[derive(Clone)]
pub struct ProtocolHandle<X> {
    cluster: Cluster,
    name: Arc<str>,
    /// Makes calls wait for capacity in FIFO order, so that one busy caller cannot starve the
    /// others.
    turn: Arc<Mutex<()>>,
    protocol: PhantomData<fn() -> X>,
}

/// The notices of a hosted protocol, as a [`Stream`](futures_core::Stream); see [`ProtocolHandle::notices`].
///
/// The stream ends when the protocol or the node has stopped, and all notices are read. It does not
/// keep the node running.
#[must_use = "a stream does nothing unless it is read"]
pub struct Notices<T> {
    shared: Arc<Shared>,
    /// Identifies this stream among the node's waiting streams: the protocol's name, and a unique number.
    key: (Arc<str>, u64),
    poll: fn(&mut Endpoint, &str) -> Result<Option<T>, ProtocolError>,
}

impl Cluster {
    /// The protocol that the node [hosts](super::ClusterBuilder::protocol) under this name.
    ///
    /// # Errors
    /// If the node hosts no protocol of this name and type.
    pub fn protocol<X: Protocol<SocketPeer>>(
        &self,
        name: &str,
    ) -> Result<ProtocolHandle<X>, ProtocolError> {
        self.shared.lock().endpoint.protocol::<X>(name)?;
        let turn = Arc::clone(self.shared.lock().waiters.turns.entry(name.into()).or_default());
        Ok(ProtocolHandle { cluster: self.clone(), name: name.into(), turn, protocol: PhantomData })
    }

    /// The members and the traffic of each hosted protocol.
    #[must_use]
    pub fn protocols(&self) -> Vec<ProtocolStatus> {
        self.shared.lock().endpoint.protocols()
    }

    pub(super) async fn protocols_started(&self) {
        let has_started = |node: &Endpoint| node.is_closed() || node.are_protocols_established();
        self.shared.wait(|state, _| has_started(&state.endpoint).then_some(())).await;
    }
}

impl<X: Protocol<SocketPeer>> ProtocolHandle<X> {
    /// Waits until the protocol has started and has capacity, and then passes it the request. If
    /// the future is dropped during that wait, the request is not made. For a
    /// [durable](rumormill_contract::Durable) protocol, the call then waits until the resulting state
    /// is stored.
    ///
    /// # Errors
    /// If the node has left, or the protocol has stopped. The protocol may have stopped while
    /// handling this request.
    pub async fn request(&self, request: X::Request) -> Result<(), ProtocolError> {
        let shared = &self.cluster.shared;
        let name = &self.name;
        let retrying = shared.retry(None, ProtocolError::is_transient, |state, now| {
            state.endpoint.protocol_request::<X>(now, name, &request)?;
            if X::IS_DURABLE { state.endpoint.durable_steps(name).map(Some) } else { Ok(None) }
        });
        let Some(steps) = retrying.await? else { return Ok(()) };
        let storing = shared.wait(|state, _| {
            state.endpoint.has_stored_steps(name, steps).map(|it| it.then_some(())).transpose()
        });
        storing.await
    }

    /// Reads the protocol's current state. If the protocol has panicked, this is the state at the
    /// time of the panic. A durable protocol may not have stored the state yet.
    ///
    /// The node is locked meanwhile, so `read` should be brief.
    ///
    /// # Panics
    /// If `read` calls the node.
    pub fn read<T>(&self, read: impl FnOnce(&X) -> T) -> T {
        self.cluster.shared.lend(|node| read(node.protocol(&self.name).expect(CHECKED)))
    }

    /// The unread notices since the protocol's start. If there are several streams, each notice
    /// goes to only one of them.
    ///
    /// The protocol never waits for a reader. Beyond 16 MiB, [`ProtocolError::Lagged`] replaces the oldest notices.
    pub fn notices(&self) -> Notices<X::Notice> {
        let shared = Arc::clone(&self.cluster.shared);
        let key = (Arc::clone(&self.name), shared.lock().waiters.number_stream());
        Notices { shared, key, poll: Endpoint::poll_notice::<X> }
    }

    /// The protocol's members and traffic.
    #[must_use]
    pub fn status(&self) -> ProtocolStatus {
        self.cluster.protocols().into_iter().find(|it| it.name == *self.name).expect(CHECKED)
    }
}

impl<X> fmt::Debug for ProtocolHandle<X> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProtocolHandle").field("name", &self.name).finish_non_exhaustive()
    }
}

impl<T> Notices<T> {
    fn pop(&self, waker: &Waker) -> Poll<Option<Result<T, ProtocolError>>> {
        let mut state = self.shared.lock();
        match (self.poll)(&mut state.endpoint, &self.key.0) {
            Ok(None) if !state.is_closed() => state.waiters.notices.wait(self.key.clone(), waker),
            Err(ProtocolError::Panicked(_) | ProtocolError::Unstorable(_)) => Poll::Ready(None),
            result => Poll::Ready(result.transpose()),
        }
    }
}

impl_stream!(Notices<T>, Result<T, ProtocolError>, "notice or gap", try_next);

impl<T> Drop for Notices<T> {
    fn drop(&mut self) {
        self.shared.lock().waiters.notices.remove(self.key.clone());
    }
}

/// Runs code of a protocol, and returns the message of its panic.
pub(super) fn catch_panic(code: &mut dyn FnMut()) -> Result<(), String> {
    catch_unwind(AssertUnwindSafe(code)).map_err(panic_message)
}
