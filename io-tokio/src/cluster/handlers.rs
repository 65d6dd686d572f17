//! The application callbacks that a node stores: handlers, which answer queries from members, and
//! workers, which serve shards.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::Endpoint;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::placement::Job;
use rumormill_core::cluster::queries::{Query, RequestId};

use super::waiters::BoxFuture;

pub(super) type Callback = dyn Fn(Query) -> BoxFuture<Result<Bytes, String>> + Send + Sync;

pub(super) type Handler = Arc<Callback>;

/// The query handlers, by name. Never drop a handler under the node's lock: it may own handles of
/// the node, which take that lock when they are dropped.
pub(super) type Handlers = BTreeMap<String, Handler>;

/// The results of handlers, each with the query that it answers.
pub(super) type Answers = Vec<(RequestId, Result<Bytes, String>)>;

/// Runs the application's code for the shards of one placement: each job starts, calls, merges or
/// stops a shard. Like a handler, a worker must never be dropped under the node's lock.
pub(super) type Worker = Arc<dyn Fn(Job) -> BoxFuture<Result<Bytes, String>> + Send + Sync>;

/// Returns the next query with its handler. A query whose handler has just been removed is answered
/// with an error here.
pub(super) fn poll_query(
    handlers: &Handlers,
    endpoint: &mut Endpoint,
    now: Duration,
) -> Option<(Handler, Query)> {
    loop {
        let query = endpoint.poll_query()?;
        match handlers.get(query.name.as_str()) {
            Some(handler) => return Some((Arc::clone(handler), query)),
            None => endpoint.answer(now, query.id, Err("the handler was removed".into())),
        }
    }
}
