//! Decides when this node answers the anti-entropy queries of other replicas.
//!
//! A replica at the end of a long link keeps several queries in flight. Answering them all at once
//! would fill the path's queue, and delay the other services. So a query waits here until the earlier
//! answers have almost been sent.

use alloc::collections::{BTreeMap, VecDeque};
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::util::budget;
use rumormill_protocols::protocols::map::Query;

use crate::cluster::context::Cx;

/// The number of queries that a replica keeps in flight on a long link. The answers to half of them
/// fill the send window of a path.
pub(crate) const WINDOW: u8 = 16;

/// The limit on the size of all waiting queries, in bytes.
const CAPACITY: usize = 8 << 20;

/// How often waiting queries are reconsidered. A path's backlog lasts this long at 500 Mbit/s.
const RETRY: Duration = Duration::from_millis(2);

#[derive(Default)]
pub(crate) struct Serving {
    waiting: BTreeMap<SocketPeer, VecDeque<Query>>,
    retry_at: Duration,
    /// The time until which a peer's next query may arrive. A leaving node stays until then.
    until: Duration,
}

impl Serving {
    pub(crate) fn deadline(&self) -> Option<Duration> {
        (!self.waiting.is_empty()).then_some(self.retry_at)
    }

    pub(crate) fn is_idle(&self, now: Duration) -> bool {
        self.waiting.is_empty() && self.until <= now
    }

    /// Returns the query if it is to be answered now.
    pub(crate) fn admit(&mut self, cx: &Cx<'_>, from: SocketPeer, query: Query) -> Option<Query> {
        self.until = cx.now + cx.view.config.gossip_interval;
        if query.begins_pass() {
            self.waiting.remove(&from);
            return Some(query);
        }
        let ahead = self.waiting.get(&from).map_or(0, VecDeque::len);
        let is_next = ahead == 0 && !cx.transport.paths.has_repair_backlog(from);
        if is_next || ahead >= WINDOW.into() || !self.has_capacity(cx, &query) {
            return Some(query);
        }
        self.waiting.entry(from).or_default().push_back(query);
        self.retry_at = self.retry_at.max(cx.now);
        None
    }

    /// Takes a waiting query whose path has room for the answer.
    pub(crate) fn pop_due(&mut self, cx: &Cx<'_>) -> Option<(SocketPeer, Query)> {
        self.deadline().filter(|at| *at <= cx.now)?;
        let paths = &cx.transport.paths;
        let due = self.waiting.iter_mut().find(|(peer, _)| !paths.has_repair_backlog(**peer));
        let Some((&peer, queries)) = due else {
            self.retry_at = cx.now + RETRY;
            return None;
        };
        let query = queries.pop_front()?;
        if queries.is_empty() {
            self.waiting.remove(&peer);
        }
        self.until = cx.now + cx.view.config.gossip_interval;
        Some((peer, query))
    }

    fn has_capacity(&self, cx: &Cx<'_>, new: &Query) -> bool {
        let size: usize = self.waiting.values().flatten().chain([new]).map(Query::size).sum();
        size <= cx.view.config.budget().cap(budget::BACKLOG, CAPACITY)
    }
}
