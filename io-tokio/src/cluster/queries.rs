//! Queries: a request to all members, to those with a tag or to one, and a reply from each.
//!
//! Lost datagrams are repaired, and a handler runs at most once for each query.
//!
//! ```
//! # use rumormill_tokio as rumormill;
//! use rumormill::cluster::queries::Answer;
//! use rumormill::cluster::{Cluster, MemoryNetwork, tag};
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let network = MemoryNetwork::new(7);
//! # let cluster = Cluster::builder().network(&network).join().await?;
//! # let web = Cluster::builder().network(&network).tag("role", "web").seed(cluster.address()).join().await?;
//! web.respond("version", |_| async { Ok("1.4.2") })?;
//!
//! let mut replies = cluster.query("version", "").to(tag("role", "web")).await?;
//! let reply = replies.next().await.expect("one for each member");
//! assert_eq!((reply.from.id(), reply.answer), (web.id(), Answer::Value("1.4.2".into())));
//! assert_eq!(replies.next().await, None);
//!
//! assert_eq!(cluster.call(web.id(), "version", "").await?, "1.4.2");
//! # Ok(())
//! # }
//! ```
//!
//! # Many calls at once
//!
//! A query or call that cannot be sent yet waits on the calling node, and the wait counts towards
//! its timeout. A call that times out there fails with `Blocked`, and has not run. Each handler of
//! each member has its own queue, and the queues take turns, so a slow handler does not block the
//! member's other handlers.
//!
//! The calling node knows neither the length of the replies nor the load from other callers. So
//! limit the number of concurrent calls yourself if their replies from one member can exceed
//! 64 MiB, or if several nodes together have over 1,024 calls open to one member.
//!
//! # Limits
//!
//! An open query takes one *slot* for each 64 KiB of its payload, and at least one. It keeps its
//! slots until its replies are read or dropped. An application that keeps many `Replies` unread
//! therefore makes all further queries of its node wait.
//!
//! | what | limit |
//! |---|---|
//! | a handler's name | the same rules as for a [topic's name](super::topics) |
//! | a payload, or a reply | 1 MiB; 1 KiB for the text of an error |
//! | sending rate of one query | 128 members in each round trip, and at least every 10 ms |
//! | registered handlers | 1,024 on a node |
//! | running handlers | 1,024 on a node, and a reserve of 256 for handlers with few queries in progress. Beyond that, a call fails with `Busy`. |
//! | slots for the queries that a node has sent | 2,048, and a reserve of 256 for handlers with few open queries |
//! | slots for the queries to one member | half of the slots that other queries leave free: 1,024 for the first stalled member, and 512 for a second. A query to several members waits if one of them has no slot left. |
//! | long replies that are in transit or unread | about 4 MiB. A reply of over 1 KiB stays on the answering member until the caller fetches it. |
//! | memory for incoming queries and their replies | 64 MiB, and a reserve of 16 MiB for other callers and handlers. Beyond that, the member answers with an error. |

mod call;
mod waiting;

use std::error::Error;
use std::sync::{Arc, Weak};
use std::task::{Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::endpoint::queueing::submit_query;
use rumormill_core::cluster::endpoint::queues::Queues;
pub use rumormill_core::cluster::queries::*;
use tokio::task::coop;
use tokio::time::timeout;

pub use self::call::PendingCall;
use super::handlers::{Callback, Handler};
use super::shared::{Shared, TIMEOUT};
use super::stream::impl_stream;
use super::waiters::BoxFuture;
use super::{Cluster, Recipients, ServiceError};
use crate::system::lock;
use rumormill_core::cluster::Stale;

/// The error of a handler. The asker gets its text.
pub type HandlerError = Box<dyn Error + Send + Sync>;

/// A query; see [`Cluster::query`]. Await it for the stream of replies. An error means that no member was asked.
#[derive(Debug)]
#[must_use = "nothing is asked unless this is awaited"]
pub struct PendingQuery {
    cluster: Cluster,
    name: String,
    payload: Bytes,
    to: Recipients,
    timeout: Duration,
}

/// A [`Stream`](futures_core::Stream) with one reply per queried member, in order of arrival. At
/// the timeout, the remaining members are reported as [silent](Answer::Silent). The stream does not
/// keep the node running.
///
/// Long replies are fetched only as fast as the stream is read, so slow reading counts against the
/// timeout.
#[must_use = "a query that is dropped discards its replies"]
pub struct Replies {
    shared: Arc<Shared>,
    id: QueryId,
    freshness: Result<(), Stale>,
}

/// A guard for a registered handler. Dropping the guard removes the handler. If the handler has
/// been replaced in the meantime, the replacement stays.
#[doc(hidden)]
pub struct Responding {
    shared: Arc<Shared>,
    name: String,
    handler: Weak<Callback>,
}

impl Cluster {
    /// Asks members to run their handler of this name on a payload of up to 1 MiB. By default it asks
    /// [all](Recipients::all), including this node, and waits for ten seconds.
    pub fn query(&self, name: impl Into<String>, payload: impl Into<Bytes>) -> PendingQuery {
        let cluster = self.clone();
        let name = name.into();
        let payload = payload.into();
        PendingQuery { cluster, name, payload, to: Recipients::all(), timeout: TIMEOUT }
    }

    /// Answers the queries of this name, in place of an earlier handler. A reply has at most 1 MiB.
    ///
    /// Each query runs in a task of its own, which is cancelled at the asker's timeout, or when the node stops. If it
    /// panics, the asker gets an error. A handler that needs the node should hold a [`weak_clone`](Self::weak_clone).
    /// It may block only if the node has a [dedicated thread](super::ClusterBuilder::dedicated_thread).
    ///
    /// # Errors
    /// If the name is invalid, or the node has too many handlers, has no member list or has left.
    pub fn respond<F, T>(
        &self,
        name: &str,
        handler: impl Fn(Query) -> F + Send + Sync + 'static,
    ) -> Result<(), ServiceError>
    where
        F: Future<Output = Result<T, HandlerError>> + Send + 'static,
        T: Into<Bytes>,
    {
        let handler = boxed(handler);
        let mut state = self.shared.lock();
        let added = state.endpoint.add_handler(name);
        let _former = added.map(|()| state.handlers.insert(name.into(), Arc::clone(&handler)));
        // Release the lock first: dropping a handler may drop a handle of the node, which takes the
        // lock.
        drop(state);
        added
    }

    /// Registers a [handler](Self::respond) until the returned guard is dropped. Returns `None` if
    /// the name has a handler already. For the agent; not part of the public API.
    #[doc(hidden)]
    pub fn try_respond<F>(
        &self,
        name: &str,
        handler: impl Fn(Query) -> F + Send + Sync + 'static,
    ) -> Result<Option<Responding>, ServiceError>
    where
        F: Future<Output = Result<Bytes, HandlerError>> + Send + 'static,
    {
        let handler = boxed(handler);
        let mut state = self.shared.lock();
        if state.handlers.contains_key(name) {
            return Ok(None);
        }
        state.endpoint.add_handler(name)?;
        state.handlers.insert(name.into(), Arc::clone(&handler));
        let shared = Arc::clone(&self.shared);
        let handler = Arc::downgrade(&handler);
        Ok(Some(Responding { shared, name: name.into(), handler }))
    }

    /// Removes the handler of this name. Later queries get [`Answer::NoHandler`].
    pub fn stop_responding(&self, name: &str) {
        let _former = self.shared.update(|state, _| {
            state.endpoint.remove_handler(name);
            state.handlers.remove(name)
        });
    }
}

impl Responding {
    /// Replaces the guarded handler, whose running queries go on. Returns `false`, and changes
    /// nothing, if the application has replaced or removed that handler.
    pub fn replace<F>(&mut self, handler: impl Fn(Query) -> F + Send + Sync + 'static) -> bool
    where
        F: Future<Output = Result<Bytes, HandlerError>> + Send + 'static,
    {
        // The swap below leaves the former handler in this variable. It is declared before `state`, so it is dropped
        // after the lock is released. Dropping a handler under the lock could deadlock.
        let mut handler = boxed(handler);
        let mut state = self.shared.lock();
        match state.handlers.get_mut(&self.name) {
            Some(current) if Arc::downgrade(current).ptr_eq(&self.handler) => {
                self.handler = Arc::downgrade(&handler);
                std::mem::swap(current, &mut handler);
                true
            }
            _ => false,
        }
    }
}

impl Drop for Responding {
    fn drop(&mut self) {
        let _former = self.shared.update(|state, _| {
            state.handlers.get(&self.name).filter(|it| Arc::downgrade(it).ptr_eq(&self.handler))?;
            state.endpoint.remove_handler(&self.name);
            state.handlers.remove(&self.name)
        });
    }
}

fn boxed<F, T>(handler: impl Fn(Query) -> F + Send + Sync + 'static) -> Handler
where
    F: Future<Output = Result<T, HandlerError>> + Send + 'static,
    T: Into<Bytes>,
{
    Arc::new(move |query| {
        let handling = handler(query);
        Box::pin(async { handling.await.map(T::into).map_err(|error| error.to_string()) })
    })
}

/// Runs a handler, and answers with its result. The box keeps the task small, since each nested
/// future would have space for its own copy of the query.
pub(super) async fn handle(shared: Arc<Shared>, handler: Handler, query: Box<Query>) {
    let id = query.id;
    let limit = query.timeout;
    let handling = shared.runtime.run_callback(async move { handler(*query).await });
    // The block creates its timer only if the handler has to wait. The timer must fire even if the
    // handler uses up the task's whole budget in each poll.
    let cancelled = coop::unconstrained(async { timeout(limit, shared.closed()).await });
    tokio::select! {
        biased;
        result = handling => {
            let result = result.unwrap_or_else(|| Err("the handler has panicked".into()));
            lock(&shared.answers).push((id, result));
            shared.work.notify_one();
        }
        _ = cancelled => {}
    }
}

impl PendingQuery {
    /// Asks only these members.
    pub fn to(self, recipients: impl Into<Recipients>) -> Self {
        Self { to: recipients.into(), ..self }
    }

    /// Sets the total timeout, which includes waiting to join the cluster, waiting behind earlier
    /// queries, running the handlers, and receiving the replies. Default: ten seconds.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }
}

impl IntoFuture for PendingQuery {
    type Output = Result<Replies, ServiceError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let Self { cluster: Cluster { shared, .. }, name, payload, to, timeout } = &self;
            let sending = waiting::send(
                shared,
                *timeout,
                ServiceError::is_transient,
                |node, now, left| submit_query(node, now, name, payload.clone(), to, left),
                |state, _, id| (id, state.endpoint.freshness()),
            );
            let (id, freshness) = sending.await?;
            Ok(Replies { shared: Arc::clone(shared), id, freshness })
        })
    }
}

impl Replies {
    /// Whether the node's member list was [fresh](Cluster::freshness) when it chose the recipients.
    ///
    /// # Errors
    /// The reason why members may have been left out.
    pub fn freshness(&self) -> Result<(), Stale> {
        self.freshness
    }

    /// Waits for all replies.
    pub async fn all(mut self) -> Vec<Reply> {
        let mut replies = Vec::new();
        while let Some(reply) = self.next().await {
            replies.push(reply);
        }
        replies
    }

    fn pop(&self, waker: &Waker) -> Poll<Option<Reply>> {
        let mut state = self.shared.lock();
        let reply = state.endpoint.poll_reply(self.shared.start.elapsed(), self.id);
        if reply.is_none() && state.endpoint.is_query_open(self.id) {
            return state.waiters.queries.wait(self.id, waker);
        }
        self.shared.work.notify_one();
        Poll::Ready(reply)
    }
}

impl_stream!(Replies, Reply, "reply");

impl Drop for Replies {
    fn drop(&mut self) {
        self.shared.update(|state, now| {
            state.endpoint.close_query(now, self.id);
            state.waiters.queries.remove(self.id);
        });
    }
}
