//! Implements `Placement::call`, which sends a request to the member that holds the state of a
//! key's shard.

use std::mem;
use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::CallId;

use super::{Placement, Problem};
use crate::cluster::queries::CallError;
use crate::cluster::shared::{Shared, TIMEOUT};
use crate::cluster::waiters::BoxFuture;

/// A call to a shard; see [`Placement::call`]. Await it for the reply. If the future is dropped,
/// the call may still run.
#[derive(Debug)]
#[must_use = "nothing is sent unless this is awaited"]
pub struct PendingShardCall {
    placement: Placement,
    key: Vec<u8>,
    payload: Bytes,
    timeout: Duration,
}

/// Abandons a call when it is dropped.
struct Abandon<'a>(&'a Shared, CallId);

impl Placement {
    /// Calls the member that holds the state of the key's shard. If the shard moves, the call is
    /// redirected. Key and payload together must be shorter than 1 MiB. The call runs at most once,
    /// and its error says whether it [may have run](CallError::may_have_run).
    ///
    /// A node has at most 32 calls in progress for one shard, and fewer while many shards are slow.
    /// Further calls wait on this node, in order. A call always needs a direct link to the holder.
    ///
    /// A holder refuses calls, as not run, while it lists more than half of the participants as
    /// failed. It always answers if `min_members` is 1, or with `wait_for_failed`.
    pub fn call(&self, key: impl AsRef<[u8]>, payload: impl Into<Bytes>) -> PendingShardCall {
        let placement = self.clone();
        let key = key.as_ref().into();
        let payload = payload.into();
        PendingShardCall { placement, key, payload, timeout: TIMEOUT }
    }

    /// Why calls fail with [`NoHolder`](CallError::NoHolder), if this node can tell.
    ///
    /// Either the node knows no member that takes part in the placement, or a condition such as
    /// `min_members` keeps the node from starting its own shards.
    #[must_use]
    pub fn problem(&self) -> Option<Problem> {
        self.cluster.shared.lock().endpoint.placement_problem(&self.name)
    }
}

impl PendingShardCall {
    /// Sets the total timeout, which includes waiting to join the cluster, waiting for a moving
    /// shard, and running the handler. Default: ten seconds.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }
}

impl IntoFuture for PendingShardCall {
    type Output = Result<Bytes, CallError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let Self { placement: Placement { cluster, name }, key, payload, timeout } = &self;
            let calling = cluster.shared.retry_within(
                None,
                *timeout,
                CallError::is_transient,
                |state, now, left| {
                    let id = state.endpoint.call_shard(now, name, key, payload, left)?;
                    Ok((id, state.waiters.shard_calls.add(id)))
                },
            );
            let (id, reply) = calling.await?;
            let abandon = Abandon(&cluster.shared, id);
            let result = reply.await.unwrap_or(Err(CallError::NoReply));
            mem::forget(abandon);
            result
        })
    }
}

impl Drop for Abandon<'_> {
    fn drop(&mut self) {
        self.0.update(|state, now| {
            state.endpoint.abandon_shard_call(now, self.1);
            state.waiters.shard_calls.complete(self.1, Err(CallError::NoReply));
        });
    }
}
