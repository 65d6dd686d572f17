//! Lets callers wait for capacity. Shared with the tokio adapter; not part of the public API.
//!
//! A submitted query or call waits in the node's fair queue, where [`Endpoint::query`] and
//! [`Endpoint::call`] would refuse it.

use core::time::Duration;

use bytes::Bytes;

use super::Endpoint;
pub use crate::cluster::queries::fair_queue::Ticket;
pub use crate::cluster::queries::waiting::Submitted;
use crate::cluster::queries::{Ask, CallError, Callee, QueryId};
use crate::cluster::{Recipients, Requirement, ServiceError};

/// Sends or queues a query. The caller must [`redeem`] a ticket, at the latest after the timeout.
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

/// Sends or queues a call. The caller must [`redeem`] a ticket, at the latest after the timeout.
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

/// As [`Endpoint::has_confirmation_slot`], but also counts the reserve that this requirement may use.
pub fn has_confirmation_slot(node: &Endpoint, requirement: &Requirement) -> bool {
    node.lifecycle_view().is_leaving()
        || node.services.broadcast.has_slot(&node.view, Some(requirement))
}
