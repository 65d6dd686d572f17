//! Routes the replies of HTTP clients that act as query handlers.
//!
//! Such a client receives each query with an id, and quotes that id in the request that carries its
//! reply. The query is *open* while it awaits that reply.
//!
//! A query's id has the form `ISSUER-NUMBER`. `ISSUER` is a hash of the node's address and its
//! epoch, which changes with each restart. A reply that reaches another node, or a restarted node,
//! thus cannot answer the wrong query.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use tokio::sync::oneshot;

use super::{Result, Service, lock};

const ADVICE: &str = "send each reply to the node that serves the stream of /respond; behind a \
                      load balancer, turn on session affinity";

/// The queries that await a client's reply, by id. The node limits how many can be open.
#[derive(Default)]
pub(super) struct OpenQueries {
    replies: BTreeMap<String, oneshot::Sender<Result<Bytes>>>,
    issued: u64,
}

/// A guard that removes its query from `OpenQueries` on drop.
pub(super) struct Open {
    all: Arc<Mutex<OpenQueries>>,
    pub(super) id: String,
}

/// Why a reply answers no query.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotOpen {
    #[error("no such query is open: it is answered, has timed out, or its stream has ended")]
    Closed,
    #[error("the query belongs to another node, {0}; {ADVICE}")]
    OtherMember(String),
    #[error("the query belongs to another node, or to this node before its restart; {ADVICE}")]
    UnknownIssuer,
}

impl Service {
    /// Assigns an id to a query, whose reply goes to `asker`.
    pub(super) fn open_query(&self, asker: oneshot::Sender<Result<Bytes>>) -> Open {
        let mut open = lock(&self.open_queries);
        open.issued += 1;
        let id = format!("{}-{}", issuer(self.cluster.id()), open.issued);
        open.replies.insert(id.clone(), asker);
        Open { all: Arc::clone(&self.open_queries), id }
    }

    /// Passes a client's reply to the asker.
    pub(crate) fn reply(&self, id: &str, reply: Result<Bytes>) -> Result<(), NotOpen> {
        let asker = lock(&self.open_queries).replies.remove(id);
        asker.ok_or_else(|| self.why_not_open(id))?.send(reply).or(Err(NotOpen::Closed))
    }

    fn why_not_open(&self, id: &str) -> NotOpen {
        let named = id.split_once('-').and_then(|(issuer, _)| issuer.parse::<u64>().ok());
        let Some(named) = named.filter(|it| *it != issuer(self.cluster.id())) else {
            return NotOpen::Closed;
        };
        match self.cluster.members().iter().find(|member| issuer(member.id()) == named) {
            Some(member) => NotOpen::OtherMember(member.to_string()),
            None => NotOpen::UnknownIssuer,
        }
    }
}

/// Hashes a node's identity into the first part of its query ids.
///
/// The hash need not be stable across builds. A node hashes other members only to name the right
/// member in the error for a misdirected reply.
fn issuer(node: SocketPeer) -> u64 {
    let mut hasher = DefaultHasher::new();
    node.hash(&mut hasher);
    hasher.finish()
}

impl Drop for Open {
    fn drop(&mut self) {
        lock(&self.all).replies.remove(&self.id);
    }
}
