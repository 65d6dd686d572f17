//! Finds unknown participants of a *placement*, an assignment of shards to members. Participants
//! announce themselves with a tag, but gossip may not have delivered that tag yet.
//!
//! Nodes that begin to serve a placement at the same time have not seen each other's tags, and
//! would each start all shards. To prevent this, a node first queries every member without the tag
//! to ask whether it serves the placement. Of any two serving nodes, the one that began later thus
//! finds the other.

use alloc::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::subject::Subject;

use super::directory::Participants;
use crate::cluster::context::Cx;
use crate::cluster::queries::{CallError, QueriesService, QueryId};

/// The maximum number of queries in flight.
const WINDOW: usize = 64;
/// The timeout of a query, in probe intervals.
const TIMEOUT: u32 = 10;

#[derive(Default)]
pub(super) struct Survey {
    asking: BTreeMap<QueryId, SocketPeer>,
    /// The members that are not asked again in this probe interval.
    asked: BTreeSet<SocketPeer>,
    /// The members that have answered that they do not serve the placement.
    bystanders: BTreeSet<SocketPeer>,
}

impl Survey {
    /// Sends the queries that are due. Returns a member that may still be an unknown participant,
    /// or `None` if the survey is complete.
    pub(super) fn advance(
        &mut self,
        cx: &mut Cx<'_>,
        queries: &mut QueriesService,
        handler: &Subject,
        participants: &Participants,
    ) -> Option<SocketPeer> {
        let view = cx.view;
        let mut unconfirmed = None;
        for id in view.neighbors().filter(|id| !participants.members.contains_key(id)) {
            if !self.bystanders.contains(&id) && self.asking.len() < WINDOW && self.asked.insert(id)
            {
                let timeout = view.config.probe_interval() * TIMEOUT;
                match queries.call_diverted(cx, id, handler.clone(), Bytes::new(), timeout) {
                    Ok(query) => _ = self.asking.insert(query, id),
                    Err(error) => self.note(id, &Err(error)),
                }
            }
            unconfirmed = unconfirmed.or(Some(id).filter(|id| !self.bystanders.contains(id)));
        }
        unconfirmed
    }

    /// Returns whether the query was one of this survey.
    pub(super) fn on_reply(&mut self, query: QueryId, result: &Result<Bytes, CallError>) -> bool {
        self.asking.remove(&query).inspect(|id| self.note(*id, result)).is_some()
    }

    fn note(&mut self, id: SocketPeer, result: &Result<Bytes, CallError>) {
        if *result == Err(CallError::NoHandler) {
            self.bystanders.insert(id);
        }
    }

    pub(super) fn review(&mut self, cx: &Cx<'_>) {
        self.asked = self.asking.values().copied().collect();
        self.bystanders.retain(|id| cx.view.is_live(*id));
    }
}
