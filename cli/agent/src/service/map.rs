//! Reads and writes of the replicated map for clients.

mod prefix;

use std::time::Duration;

use rumormill_tokio::cluster::Cluster;
use rumormill_tokio::cluster::map::{Write, WriteError};
use tokio::time::timeout;

use super::Service;
use super::freshness::StaleRead;
use crate::protocol::advice::advise_writer;
use crate::protocol::confirmation::{Confirmation, Proof};
use crate::protocol::map::import::{ImportError, plan};
use crate::protocol::map::{Delete, Entry, Get, Import, Lookup, Put, Written};

/// How long an unconfirmed write may take until it is made. This exceeds the default time for which a
/// stalled member can block a writer, and the time for which a write waits for the node to join.
const WRITE_TIMEOUT: Duration = Duration::from_secs(12);

/// How far a write must have spread before the node answers.
#[derive(Clone, Copy)]
enum Wait<'a> {
    Local,
    /// Another member has it, or this node's disk.
    Secure,
    Confirmed(&'a Confirmation),
}

impl<'a> Wait<'a> {
    fn new(local: bool, wanted: Option<&'a Confirmation>) -> Result<Self, WriteFailure> {
        match wanted {
            None if local => Ok(Self::Local),
            None => Ok(Self::Secure),
            Some(_) if local => {
                Err(WriteFailure::Invalid("give either `local` or a requirement".into()))
            }
            Some(wanted) => {
                wanted.check_for_write().map_err(WriteFailure::Invalid)?;
                Ok(Self::Confirmed(wanted))
            }
        }
    }
}

/// Why a write has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteFailure {
    #[error("{0}")]
    Invalid(String),
    #[error("nothing was imported: {0}")]
    Import(#[from] ImportError),
    #[error("nothing was deleted: {0}")]
    Unlisted(#[from] StaleRead),
    /// The error, and its explanation.
    #[error("{1}")]
    Refused(WriteError, String),
}

impl Service {
    pub(crate) async fn get(&self, request: &Get) -> Result<Lookup, StaleRead> {
        let mark = self.check_map(request.refuse_stale, request.allow_stale).await?;
        Ok(Lookup { item: self.cluster.map().item(&request.key).map(Into::into), mark })
    }

    pub(crate) async fn put(&self, request: Put) -> Result<Written, WriteFailure> {
        let Put { entry, ephemeral, ttl_ms, local, wanted } = request;
        let write = match ttl_ms {
            Some(ttl) => entry.write().ttl(Duration::from_millis(ttl.get())),
            None if ephemeral => entry.write().ephemeral(),
            None => entry.write(),
        };
        self.write([write].into_iter(), Wait::new(local, wanted.as_ref())?).await
    }

    pub(crate) async fn delete(&self, request: Delete) -> Result<Written, WriteFailure> {
        let wait = Wait::new(request.local, request.wanted.as_ref())?;
        self.write([Write::delete(request.key)].into_iter(), wait).await
    }

    /// Writes the entries. Writes nothing if they do not all fit into the map, or if the node
    /// cannot confirm the delivery requirement.
    pub(crate) async fn import(&self, request: Import) -> Result<Written, WriteFailure> {
        let Import { mut entries, local, wanted } = request;
        let wait = Wait::new(local, wanted.as_ref())?;
        let map = self.cluster.map();
        let held = |key: &str| map.item(key).map_or(0, |item| Entry::from(&item).size());
        let status = map.status();
        plan(&mut entries, status.bytes, status.capacity, held)?;
        if let Some(wanted) = wanted.as_ref().filter(|_| entries.len() > 1) {
            wanted
                .check_members(&self.cluster)
                .map_err(|why| refusal(&self.cluster, why, wait, 0))?;
        }
        self.write(entries.iter().map(Entry::write), wait).await
    }

    /// Makes the writes in order, and waits for the last one, whose acknowledgements cover the others.
    /// Without a requirement, it also waits for the first, so that a node that has not joined writes nothing.
    async fn write(
        &self,
        writes: impl ExactSizeIterator<Item = Write>,
        wait: Wait<'_>,
    ) -> Result<Written, WriteFailure> {
        let count = writes.len();
        let mut proof = None;
        for (made, write) in writes.enumerate() {
            let is_awaited = made + 1 == count || made == 0 && matches!(wait, Wait::Secure);
            let result = self.write_one(write, if is_awaited { wait } else { Wait::Local }).await;
            proof = result.map_err(|error| refusal(&self.cluster, error, wait, made))?;
        }
        Ok(Written {
            writes: count,
            neighbors: self.cluster.diagnostics().links().len(),
            mark: None,
            proof,
        })
    }

    async fn write_one(&self, write: Write, wait: Wait<'_>) -> Result<Option<Proof>, WriteError> {
        let pending = match wait {
            Wait::Local => self.cluster.map().write(write).local(),
            Wait::Secure => self.cluster.map().write(write),
            Wait::Confirmed(wanted) => return wanted.write(&self.cluster, write).await.map(Some),
        };
        let made = timeout(WRITE_TIMEOUT, pending.start()).await.or(Err(WriteError::Blocked))??;
        made.await.map(|()| None)
    }
}

/// Converts a write error for the client. `made` is the number of writes of this request that had
/// already succeeded.
fn refusal(cluster: &Cluster, error: WriteError, wait: Wait<'_>, made: usize) -> WriteFailure {
    let text = advise_writer(&error);
    let reason = match (&error, wait) {
        (WriteError::Unconfirmable(why), Wait::Confirmed(wanted)) => {
            wanted.explain_for_write(cluster, *why)
        }
        (WriteError::Stale(_), _) => format!("{text}; try again later, or use --at-least"),
        (WriteError::NotJoined(_), _) => {
            format!("{text}; to write on this node alone, use --local")
        }
        (WriteError::Unacknowledged, _) => format!("{error}; --local accepts this risk"),
        _ => text,
    };
    let earlier = if made > 0 { "; earlier keys were written" } else { "" };
    WriteFailure::Refused(error, reason + earlier)
}
