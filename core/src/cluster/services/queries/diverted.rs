//! Diverts the internal queries and replies of [placement](crate::cluster::placement) into separate
//! queues, which the application does not see. Unlike other queries, they are still handled while
//! the node is leaving.

use alloc::collections::{BTreeSet, VecDeque};
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::subject::Subject;

use super::fair_queue::Ticket;
use super::{Ask, CallError, QueriesService, Query, QueryId};
use crate::cluster::context::Cx;

#[derive(Default)]
pub(super) struct Diverted {
    pub(super) handlers: BTreeSet<Subject>,
    pub(super) received: VecDeque<Query>,
    /// The tickets of internal calls that were waiting for capacity, and have now left the queue of
    /// unsent queries.
    pub(super) dequeued: VecDeque<Ticket>,
    pub(super) open: BTreeSet<QueryId>,
    pub(super) readable: BTreeSet<QueryId>,
}

impl QueriesService {
    pub(crate) fn divert(&mut self, handler: &Subject, is_diverted: bool) {
        match is_diverted {
            true => self.diverted.handlers.insert(handler.clone()),
            false => self.diverted.handlers.remove(handler),
        };
    }

    pub(crate) fn call_diverted(
        &mut self,
        cx: &mut Cx<'_>,
        to: SocketPeer,
        name: Subject,
        payload: Bytes,
        timeout: Duration,
    ) -> Result<QueryId, CallError> {
        let ask = Ask::diverted(cx, to, name, payload, timeout)?;
        Ok(self.open(cx, ask)?)
    }

    pub(crate) fn poll_diverted_ticket(&mut self) -> Option<Ticket> {
        self.diverted.dequeued.pop_front()
    }

    pub(crate) fn poll_diverted_query(&mut self) -> Option<Query> {
        self.diverted.received.pop_front()
    }

    pub(crate) fn poll_diverted_reply(
        &mut self,
        cx: &mut Cx<'_>,
    ) -> Option<(QueryId, Result<Bytes, CallError>)> {
        let id = self.diverted.readable.pop_first()?;
        Some((id, self.poll_reply(cx, id)?.into_result()))
    }
}
