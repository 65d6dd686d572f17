//! Submits a query or a call, and waits until the node has sent it. If the node cannot send a query
//! at once, it queues the query, and returns a *ticket* that identifies it in the queue.

use std::mem;
use std::ops::ControlFlow::{Break, Continue};
use std::time::Duration;

use rumormill_core::cluster::endpoint::queueing::{self, Submitted, Ticket};
use rumormill_core::cluster::{Endpoint, ServiceError};
use tokio::time::Instant;

use super::QueryId;
use crate::cluster::advice::Advised;
use crate::cluster::shared::{Shared, State};

/// A query in the node's fair queue. Dropping this withdraws the query, or closes it if it has just
/// been sent.
struct Queued<'a>(&'a Shared, Ticket);

/// Submits a query, and waits for at most `limit` until it is sent. The last argument of `submit`
/// is the time left. An error means that nothing was sent.
///
/// Returns the result of `on_sent`, which runs under the node's lock.
pub(super) async fn send<T, E: Advised + Clone + PartialEq + From<ServiceError>>(
    shared: &Shared,
    limit: Duration,
    is_transient: fn(&E) -> bool,
    mut submit: impl FnMut(&mut Endpoint, Duration, Duration) -> Result<Submitted, E>,
    on_sent: impl Fn(&mut State, Duration, QueryId) -> T,
) -> Result<T, E> {
    let begun = Instant::now();
    let mut left = limit;
    loop {
        let submitting = shared.retry_within(None, left, is_transient, |state, now, left| {
            Ok(match submit(&mut state.endpoint, now, left)? {
                Submitted::Sent(id) => Break(on_sent(state, now, id)),
                Submitted::Queued(ticket) => Continue((ticket, state.waiters.tickets.add(ticket))),
            })
        });
        let (queued, dequeued) = match submitting.await.inspect_err(|error| shared.advise(error))? {
            Break(sent) => return Ok(sent),
            Continue((ticket, dequeued)) => (Queued(shared, ticket), dequeued),
        };
        // Ignore whether the wait times out: the query may be sent just as it does. Redeeming the
        // ticket afterwards tells for certain whether the query was sent.
        _ = shared.runtime.timeout(limit.saturating_sub(begun.elapsed()), dequeued).await;
        let sent = queued.redeem().map(|id| shared.update(|state, now| on_sent(state, now, id)));
        mem::forget(queued);
        left = limit.saturating_sub(begun.elapsed());
        if sent.is_some() || left.is_zero() {
            return sent.ok_or(ServiceError::Blocked.into());
        }
    }
}

impl Queued<'_> {
    fn redeem(&self) -> Option<QueryId> {
        let mut state = self.0.lock();
        state.waiters.tickets.complete(self.1, ());
        queueing::redeem(&mut state.endpoint, self.1)
    }
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        if let Some(id) = self.redeem() {
            self.0.update(|state, now| state.endpoint.close_query(now, id));
        }
    }
}
