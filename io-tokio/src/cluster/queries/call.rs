//! A call: a query to one member, with one result.

use std::mem;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::endpoint::queueing::submit_call;

use super::{CallError, Callee, QueryId, waiting};
use crate::cluster::Cluster;
use crate::cluster::shared::{Shared, TIMEOUT};
use crate::cluster::waiters::BoxFuture;

/// A call; see [`Cluster::call`]. Await it for the handler's value. If it is dropped meanwhile, the handler may still run.
#[derive(Debug)]
#[must_use = "nothing is sent unless this is awaited"]
pub struct PendingCall {
    cluster: Cluster,
    to: Callee,
    name: String,
    payload: Bytes,
    timeout: Duration,
}

/// A call that waits for its reply. Dropping this closes the call.
struct Unanswered<'a>(&'a Shared, QueryId);

impl Cluster {
    /// Asks one member to run its [handler](Self::respond) of this name on a payload of up to 1 MiB.
    ///
    /// The handler runs at most once. An error says whether it [may have run](CallError::may_have_run).
    ///
    /// After `Unreachable` or `Leaving`, call another member.
    pub fn call(
        &self,
        to: impl Into<Callee>,
        name: impl Into<String>,
        payload: impl Into<Bytes>,
    ) -> PendingCall {
        let to = to.into();
        let name = name.into();
        let payload = payload.into();
        PendingCall { cluster: self.clone(), to, name, payload, timeout: TIMEOUT }
    }
}

impl PendingCall {
    /// Sets the total timeout, which includes waiting to join the cluster, waiting behind earlier
    /// calls, running the handler, and receiving the reply. Default: ten seconds.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }
}

impl IntoFuture for PendingCall {
    type Output = Result<Bytes, CallError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let Self { cluster: Cluster { shared, .. }, to, name, payload, timeout } = &self;
            let sending = waiting::send(
                shared,
                *timeout,
                CallError::is_transient,
                |node, now, left| submit_call(node, now, to, name, payload.clone(), left),
                |state, now, id| (id, state.waiters.add_call(&mut state.endpoint, now, id)),
            );
            let (id, result) = sending.await?;
            let unanswered = Unanswered(shared, id);
            let result = result.await;
            mem::forget(unanswered);
            result.unwrap_or(Err(CallError::NoReply))
        })
    }
}

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        self.0.update(|state, now| {
            state.endpoint.close_query(now, self.1);
            state.waiters.calls.remove(self.1);
        });
    }
}
