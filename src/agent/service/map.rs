//! Reads and writes of the replicated map for clients.

mod prefix;

use std::time::Duration;

use tokio::time::timeout;

use super::Service;
use super::freshness::StaleRead;
use crate::agent::protocol::confirmation::{Confirmation, Proof};
use crate::agent::protocol::map::import::{ImportError, plan};
use crate::agent::protocol::map::{Entry, Get, Lookup, Put, Written};
use crate::cluster::Cluster;
use crate::cluster::map::{Write, WriteError};

/// How long an unconfirmed write may be blocked by backpressure. This exceeds the default time for
/// which a stalled member can block a writer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(8);

/// Why a write was not made.
#[derive(Debug, thiserror::Error)]
pub(in crate::agent) enum WriteFailure {
    #[error("{0}")]
    Invalid(String),
    #[error("nothing was imported: {0}")]
    Import(#[from] ImportError),
    /// The error, and its explanation.
    #[error("{1}")]
    Refused(WriteError, String),
}

impl Service {
    pub(in crate::agent) async fn get(&self, request: &Get) -> Result<Lookup, StaleRead> {
        let mark = self.check_map(request.refuse_stale).await?;
        Ok(Lookup { item: self.cluster.map().item(&request.key).map(Into::into), mark })
    }

    pub(in crate::agent) async fn put(&self, request: Put) -> Result<Written, WriteFailure> {
        let Put { entry, ephemeral, ttl_ms, wanted } = request;
        let write = match ttl_ms {
            Some(ttl) => entry.write().ttl(Duration::from_millis(ttl.get())),
            None if ephemeral => entry.write().ephemeral(),
            None => entry.write(),
        };
        self.write([write].into_iter(), wanted.as_ref()).await
    }

    pub(in crate::agent) async fn delete(
        &self,
        key: &str,
        wanted: Option<&Confirmation>,
    ) -> Result<Written, WriteFailure> {
        self.write([Write::delete(key)].into_iter(), wanted).await
    }

    /// Writes the entries. Writes nothing if they do not all fit into the map, or if the node
    /// cannot confirm the delivery requirement `wanted`.
    pub(in crate::agent) async fn import(
        &self,
        mut entries: Vec<Entry>,
        wanted: Option<&Confirmation>,
    ) -> Result<Written, WriteFailure> {
        let map = self.cluster.map();
        let held = |key: &str| map.item(key).map_or(0, |item| Entry::from(&item).size());
        let status = map.status();
        plan(&mut entries, status.bytes, status.capacity, held)?;
        if let Some(wanted) = wanted.filter(|_| entries.len() > 1) {
            wanted
                .check_members(&self.cluster)
                .map_err(|why| refusal(&self.cluster, why, Some(wanted), 0))?;
        }
        self.write(entries.iter().map(Entry::write), wanted).await
    }

    /// Makes the writes in order. Only the last one is confirmed, since its confirmation covers the
    /// others.
    async fn write(
        &self,
        writes: impl ExactSizeIterator<Item = Write>,
        wanted: Option<&Confirmation>,
    ) -> Result<Written, WriteFailure> {
        wanted.map_or(Ok(()), Confirmation::check_for_write).map_err(WriteFailure::Invalid)?;
        let count = writes.len();
        let mut proof = None;
        for (made, write) in writes.enumerate() {
            let result = self.write_one(write, wanted.filter(|_| made + 1 == count)).await;
            proof = result.map_err(|error| refusal(&self.cluster, error, wanted, made))?;
        }
        Ok(Written { writes: count, neighbors: self.cluster.links().len(), mark: None, proof })
    }

    async fn write_one(
        &self,
        write: Write,
        wanted: Option<&Confirmation>,
    ) -> Result<Option<Proof>, WriteError> {
        match wanted {
            Some(wanted) => wanted.write(&self.cluster, write).await.map(Some),
            None => self.write_unconfirmed(write).await.map(|()| None),
        }
    }

    async fn write_unconfirmed(&self, write: Write) -> Result<(), WriteError> {
        timeout(WRITE_TIMEOUT, self.cluster.map().write(write))
            .await
            .or(Err(WriteError::Blocked))?
    }
}

/// Converts a write error for the client. `made` is the number of writes of this request that had
/// already succeeded.
fn refusal(
    cluster: &Cluster,
    error: WriteError,
    wanted: Option<&Confirmation>,
    made: usize,
) -> WriteFailure {
    let reason = match (&error, wanted) {
        (WriteError::Unconfirmable(why), Some(wanted)) => wanted.explain_for_write(cluster, *why),
        (WriteError::Stale(_), _) => format!("{error}; try again later, or use --at-least"),
        _ => error.to_string(),
    };
    let earlier = if made > 0 { "; earlier keys were written" } else { "" };
    WriteFailure::Refused(error, reason + earlier)
}
