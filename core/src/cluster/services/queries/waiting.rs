//! Lets queries and calls wait until they can be sent.
//!
//! Each open query takes some of the node's limited *slots*. A *path* is the reliable connection to
//! a peer. A *flow* holds the waiting queries with the same handler and recipients. A query is
//! *obsolete* if it has timed out, if a recipient is no longer live, or if the node may no longer
//! send queries. The caller of a waiting query holds a *ticket* for it.
//!
//! ```text
//! a query can be sent if it gets slots, and, for a long payload, if its path has no backlog
//! on submit: send the query if it can be sent and its flow is empty, and otherwise queue it
//! whenever the first query of a flow can be sent or is obsolete:
//!     take it from the queue, send it unless it is obsolete, and wake its caller
//! ```
//!
//! The queue needs no limit and no timer. Each entry belongs to a waiting caller, which withdraws
//! the entry at its own timeout.

use alloc::collections::{BTreeMap, VecDeque};

use super::fair_queue::{FairQueue, Ticket};
use super::{Ask, QueriesService, QueryId};
use crate::cluster::context::Cx;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::services::error::{ServiceError, check_askable};
use crate::cluster::view::NodeView;
use crate::transport::Transport;

/// The result of submitting a query: it was either sent or queued.
#[derive(Clone, Copy, Debug)]
pub enum Submitted {
    /// The query was sent at once.
    Sent(QueryId),
    /// The query waits in the queue.
    Queued(Ticket),
}

#[derive(Default)]
pub(super) struct Waiting {
    queue: FairQueue,
    /// The application's queries that have left the queue, and whose callers are yet to be woken.
    dequeued: VecDeque<Ticket>,
    /// The id of each query that was sent from the queue, kept until its caller collects it with
    /// `redeem`.
    sent: BTreeMap<Ticket, QueryId>,
}

impl QueriesService {
    pub(crate) fn submit(&mut self, cx: &mut Cx<'_>, ask: Ask) -> Result<Submitted, ServiceError> {
        if !self.waiting.queue.has_flow_of(&ask) && self.can_send(cx.view, cx.transport, &ask) {
            return self.open(cx, ask).map(Submitted::Sent);
        }
        Ok(Submitted::Queued(self.waiting.queue.push(ask)))
    }

    pub(crate) fn poll_dequeued(&mut self) -> Option<Ticket> {
        self.waiting.dequeued.pop_front()
    }

    /// Ends the wait of a query. Returns its id if it was sent. Otherwise it will never be sent.
    pub(crate) fn redeem(&mut self, ticket: Ticket) -> Option<QueryId> {
        let sent = self.waiting.sent.remove(&ticket);
        if sent.is_none() {
            self.waiting.queue.remove(ticket);
        }
        sent
    }

    /// Whether [`dequeue`](Self::dequeue) has something to do.
    pub(crate) fn can_dequeue(&self, lifecycle: LifecycleView<'_>, transport: &Transport) -> bool {
        self.next_flow(lifecycle, transport).is_some()
    }

    pub(crate) fn dequeue(&mut self, cx: &mut Cx<'_>) {
        while let Some(position) = self.next_flow(cx.lifecycle, cx.transport)
            && let Some((ticket, ask)) = self.waiting.queue.pop(position)
        {
            self.wake(ticket, &ask);
            if !is_obsolete(cx.lifecycle, &ask)
                && let Ok(id) = self.open(cx, ask)
            {
                self.waiting.sent.insert(ticket, id);
            }
        }
    }

    /// Empties the queue without sending anything.
    pub(super) fn reject_waiting(&mut self) {
        while let Some((ticket, ask)) = self.waiting.queue.pop(0) {
            self.wake(ticket, &ask);
        }
    }

    fn next_flow(&self, lifecycle: LifecycleView<'_>, transport: &Transport) -> Option<usize> {
        let mut heads = self.waiting.queue.heads();
        heads.position(|it| {
            self.can_send(lifecycle.view, transport, it) || is_obsolete(lifecycle, it)
        })
    }

    fn can_send(&self, view: &NodeView, transport: &Transport, ask: &Ask) -> bool {
        self.protocol.machine.has_slot(&ask.name, &ask.members)
            && !ask.needs_path(view, |id| transport.paths.has_request_backlog(id))
    }

    fn wake(&mut self, ticket: Ticket, ask: &Ask) {
        match ask.is_diverted {
            true => self.diverted.dequeued.push_back(ticket),
            false => self.waiting.dequeued.push_back(ticket),
        }
    }
}

/// Whether a query must no longer be sent as it is. Its caller then starts over, and gets either
/// new recipients or an error that names the cause.
fn is_obsolete(lifecycle: LifecycleView<'_>, ask: &Ask) -> bool {
    ask.deadline <= lifecycle.view.now
        || ask.members.iter().any(|id| !lifecycle.view.is_live(*id))
        || !ask.is_diverted && check_askable(lifecycle).is_err()
}
