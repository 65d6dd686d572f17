//! Lets a client act as a query handler. The client receives queries on a stream, and sends each
//! reply in a separate request.
//!
//! Each query name has one handler, but a new client can take the name over from another client.
//! New queries then go to the new client. The former client's stream ends once its open queries are
//! answered or have timed out.

use std::collections::BTreeMap;
use std::ops::Not;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use rumormill_tokio::cluster::ServiceError;
use rumormill_tokio::cluster::queries::{Query, Responding};
use serde::Serialize;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::presence::Presence;
use super::stream::{Framing, Source};
use super::{Result, Service, lock};
use crate::protocol::data::Data;
use crate::protocol::line;
use crate::protocol::selection::Named;

const GONE: &str = "the client that handles the query has disconnected";
const UNREACHABLE: &str = "the host of the client that handles the query is unreachable";

/// The clients that currently get the queries, by the query's name.
#[derive(Default)]
pub(super) struct Responders {
    current: BTreeMap<String, Responder>,
    /// The number of the newest stream.
    streams: u64,
}

struct Responder {
    handler: Responding,
    stream: u64,
    presence: Presence,
}

/// Why a client cannot handle the queries of a name.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RespondError {
    #[error(
        "the query `{0}` has a handler on this node: another client; add the parameter take_over to \
         replace that client, or choose another name"
    )]
    OtherClient(String),
    #[error(
        "the query `{0}` has a handler on this node, which a client cannot take over; remove that \
         handler from the node's configuration or application, or choose another name"
    )]
    OwnHandler(String),
    #[error(transparent)]
    Refused(#[from] ServiceError),
}

/// The stream of queries with one name. Dropping it removes the handler, and fails the open
/// queries.
pub(crate) struct Queries {
    responders: Arc<Mutex<Responders>>,
    name: String,
    stream: u64,
    /// The lines to send to the client. The registered handler and each unanswered query hold a
    /// sender. The channel therefore closes only once the handler is gone and all of its queries
    /// have ended.
    queue: mpsc::Receiver<Line>,
    next: Option<Line>,
    has_ended: bool,
}

#[derive(Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
enum Line {
    /// The first line: the client is the handler.
    Responding,
    Query {
        id: String,
        #[serde(flatten)]
        from: Named,
        #[serde(flatten)]
        payload: Data,
        within_ms: u64,
    },
    /// The last line: the node has shut down, or the name has another handler.
    End {
        /// Whether another client has taken the name over.
        #[serde(skip_serializing_if = "Not::not")]
        replaced: bool,
    },
}

impl Service {
    /// Registers a client as the handler of a query. The client replaces another client if
    /// `takes_over` is set, or if the other client is unreachable.
    pub(crate) fn respond(
        &self,
        name: String,
        takes_over: bool,
        presence: Presence,
    ) -> Result<Queries, RespondError> {
        let (client, queue) = mpsc::channel(1);
        let service = self.clone();
        let host = presence.clone();
        let handle = move |query| {
            unless_lost(host.clone(), service.clone().hand_over(query, client.clone()))
        };
        let mut responders = lock(&self.responders);
        responders.streams += 1;
        let stream = responders.streams;
        if let Some(handler) = self.cluster.try_respond(&name, handle.clone())? {
            responders.current.insert(name.clone(), Responder { handler, stream, presence });
        } else {
            let Some(current) = responders.current.get_mut(&name) else {
                return Err(RespondError::OwnHandler(name));
            };
            if !takes_over && current.presence.is_reachable() {
                return Err(RespondError::OtherClient(name));
            }
            if !current.handler.replace(handle) {
                return Err(RespondError::OwnHandler(name));
            }
            current.stream = stream;
            current.presence = presence;
            tracing::info!("a new HTTP client has taken over the query `{name}`");
        }
        let responders = Arc::clone(&self.responders);
        let next = Some(Line::Responding);
        Ok(Queries { responders, name, stream, queue, next, has_ended: false })
    }

    /// Sends a query to the client, and waits for its reply. The node cancels this future at the
    /// asker's timeout.
    async fn hand_over(self, query: Query, client: mpsc::Sender<Line>) -> Result<Bytes> {
        let begun = Instant::now();
        let (asker, reply) = oneshot::channel();
        let slot = client.reserve().await.or(Err(GONE))?;
        let open = self.open_query(asker);
        slot.send(Line::Query {
            id: open.id.clone(),
            from: (&query.from).into(),
            payload: Data(query.payload),
            within_ms: query.timeout.saturating_sub(begun.elapsed()).as_millis() as u64,
        });
        tokio::select! {
            biased;
            reply = reply => reply?,
            () = client.closed() => Err(GONE.into()),
        }
    }
}

/// Waits for a client's reply, but fails as soon as the client's host is unreachable.
async fn unless_lost(host: Presence, reply: impl Future<Output = Result<Bytes>>) -> Result<Bytes> {
    tokio::select! {
        biased;
        () = host.lost() => Err(UNREACHABLE.into()),
        reply = reply => reply,
    }
}

impl Responders {
    fn is_current(&self, queries: &Queries) -> bool {
        self.current.get(&queries.name).is_some_and(|it| it.stream == queries.stream)
    }
}

impl Drop for Queries {
    fn drop(&mut self) {
        let mut responders = lock(&self.responders);
        if responders.is_current(self) {
            responders.current.remove(&self.name);
        }
    }
}

impl Source for Queries {
    async fn ready(&mut self) {
        if self.next.is_none() && !self.has_ended {
            let query = self.queue.recv().await;
            self.has_ended = query.is_none();
            let end = || Line::End { replaced: !lock(&self.responders).is_current(self) };
            self.next = Some(query.unwrap_or_else(end));
        }
    }

    fn batch(&mut self) -> Option<String> {
        self.next.take().map(|next| Framing::EVENTS.frame(&line(&next)))
    }
}
