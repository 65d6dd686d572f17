//! Sends queries to the members, and collects the statistics of gauges, for clients of the control
//! socket and of HTTP.

use rumormill_tokio::cluster::queries::Replies;
use rumormill_tokio::cluster::{SendError, ServiceError};

use super::Service;
use super::freshness::{StaleRead, admit};
use crate::protocol::freshness::Staleness;
use crate::protocol::gauges::{Collect, Stats};
use crate::protocol::queries::Query;
use crate::protocol::selection::Selection;

/// A query that has been sent.
pub(crate) struct RunningQuery {
    pub(crate) replies: Replies,
    /// The number of members that were left out, because they have failed.
    pub(crate) failed: u32,
}

/// Why no member was asked.
#[derive(Debug, thiserror::Error)]
pub(crate) enum QueryError {
    /// The node's error, and its explanation.
    #[error("{1}")]
    Refused(ServiceError, String),
    #[error(transparent)]
    Stale(#[from] StaleRead),
}

impl Service {
    pub(crate) async fn query(&self, query: Query) -> Result<RunningQuery, QueryError> {
        let Query { name, payload, to } = query;
        self.check_members(to.refuse_stale)?;
        let request = self.cluster.query(name, payload.0).to(to.recipients()).timeout(to.within());
        let replies = request.await;
        let replies = replies.map_err(|error| self.explain(&to, error))?;
        Ok(RunningQuery { replies, failed: to.recipients().excluded(&self.cluster.members()) })
    }

    pub(crate) async fn stats(&self, request: Collect) -> Result<Stats, QueryError> {
        let Collect { name, by, of } = request;
        self.check_members(of.refuse_stale)?;
        let request = self.cluster.stats(name).of(of.recipients()).timeout(of.within());
        let request = by.into_iter().fold(request, |request, key| request.by(key));
        let collecting = request.start().await.map_err(|error| self.explain(&of, error))?;
        let failed = of.recipients().excluded(&self.cluster.members());
        let stats = collecting.await.map_err(|error| self.explain(&of, error))?;
        admit(stats.stale.map(Into::into), of.refuse_stale)?;
        Ok(Stats::new(stats, failed))
    }

    fn explain(&self, selection: &Selection, error: ServiceError) -> QueryError {
        let stale =
            self.staleness().filter(|_| error == ServiceError::Members(SendError::NoRecipients));
        QueryError::Refused(error, selection.explain(error) + &Staleness::caveat(stale.as_ref()))
    }
}
