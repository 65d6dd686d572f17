//! What waits for the topics, queries and statistics of a node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use rumormill_core::SocketPeer;
use rumormill_core::cluster::gauges::{CollectionId, Stats};
use rumormill_core::cluster::queries::{Query, QueryId};
use rumormill_core::cluster::topics::{PublicationId, SubscriptionId};
use rumormill_core::cluster::{Endpoint, Outcome};
use tokio::sync::oneshot;

use super::queries::Handler;

/// The default timeout of a query and of statistics: that of a confirmation.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Services {
    /// The streams that wait.
    pub(super) subscriptions: BTreeMap<SubscriptionId, Waker>,
    pub(super) queries: BTreeMap<QueryId, Waker>,
    /// The calls that wait.
    pub(super) publications: BTreeMap<PublicationId, oneshot::Sender<Outcome<SocketPeer>>>,
    pub(super) collections: BTreeMap<CollectionId, oneshot::Sender<Stats>>,
    pub(super) handlers: BTreeMap<String, Handler>,
}

impl Services {
    /// Wakes the streams that have something to yield.
    pub(super) fn wake(&mut self, endpoint: &mut Endpoint) {
        while let Some(id) = endpoint.poll_readable() {
            self.subscriptions.remove(&id).into_iter().for_each(Waker::wake);
        }
        while let Some(id) = endpoint.poll_replied() {
            self.queries.remove(&id).into_iter().for_each(Waker::wake);
        }
    }

    /// The next query, with its handler. One whose handler has just been removed is answered here.
    pub(super) fn poll_query(
        &self,
        endpoint: &mut Endpoint,
        now: Duration,
    ) -> Option<(Handler, Query)> {
        loop {
            let query = endpoint.poll_query()?;
            match self.handlers.get(query.name.as_str()) {
                Some(handler) => return Some((Arc::clone(handler), query)),
                None => endpoint.answer(now, query.id, Err("the handler was removed".into())),
            }
        }
    }

    /// Ends everything. This drops the handlers, so it must not happen under the node's lock.
    pub(super) fn close(self) {
        self.subscriptions.into_values().chain(self.queries.into_values()).for_each(Waker::wake);
    }
}
