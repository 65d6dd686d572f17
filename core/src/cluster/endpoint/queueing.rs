//! Lets callers wait for capacity. Shared with the tokio adapter; not part of the public API.
//!
//! [`Endpoint::query`] and [`Endpoint::call`] fail if the node has no capacity. The functions here
//! queue the query or call instead, and return a *ticket*. When [`poll_dequeued`] yields that
//! ticket, the caller passes it to [`redeem`] to learn whether the query was sent.

use core::time::Duration;

use bytes::Bytes;

use super::Endpoint;
pub use crate::cluster::queries::fair_queue::Ticket;
pub use crate::cluster::queries::waiting::Submitted;
use crate::cluster::queries::{Ask, CallError, Callee, QueryId};
use crate::cluster::{Recipients, Requirement, ServiceError};

/// Sends or queues a query. If the query is queued, the caller must [`redeem`] its ticket, at the
/// latest after the timeout.
pub fn submit_query(
    node: &mut Endpoint,
    now: Duration,
    name: &str,
    payload: Bytes,
    to: &Recipients,
    timeout: Duration,
) -> Result<Submitted, ServiceError> {
    let (services, cx) = &mut node.at(now);
    let ask = Ask::query(cx, name, payload, to, timeout)?;
    services.queries.submit(cx, ask)
}

/// Sends or queues a call. If the call is queued, the caller must [`redeem`] its ticket, at the
/// latest after the timeout.
pub fn submit_call(
    node: &mut Endpoint,
    now: Duration,
    to: &Callee,
    name: &str,
    payload: Bytes,
    timeout: Duration,
) -> Result<Submitted, CallError> {
    let (services, cx) = &mut node.at(now);
    let to = services.queries.resolve(cx.lifecycle, to)?;
    let ask = Ask::call(cx, to, name, payload, timeout)?;
    Ok(services.queries.submit(cx, ask)?)
}

/// The ticket of a query that has left the queue.
pub fn poll_dequeued(node: &mut Endpoint) -> Option<Ticket> {
    node.services.queries.poll_dequeued()
}

/// Ends the wait of a query. Returns its id if it was sent. Otherwise the query will never be sent,
/// and the caller may submit it again.
pub fn redeem(node: &mut Endpoint, ticket: Ticket) -> Option<QueryId> {
    node.services.queries.redeem(ticket)
}

/// Whether a confirmed send with this requirement can begin. Unlike
/// `has_confirmation_slot`, this includes the capacity that is reserved for
/// requirements with few confirmations in progress.
pub fn has_confirmation_slot(node: &Endpoint, requirement: &Requirement) -> bool {
    node.lifecycle_view().is_leaving()
        || node.services.broadcast.has_slot(&node.view, Some(requirement))
}
