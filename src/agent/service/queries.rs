//! Sends queries to the members, and collects the statistics of gauges, for clients of the control
//! socket and of HTTP.

use super::Service;
use super::freshness::{StaleRead, admit};
use crate::agent::protocol::freshness::Staleness;
use crate::agent::protocol::gauges::{Collect, Stats};
use crate::agent::protocol::queries::Query;
use crate::agent::protocol::selection::Selection;
use crate::cluster::queries::Replies;
use crate::cluster::{SendError, ServiceError};

/// A query that has been sent.
pub(in crate::agent) struct RunningQuery {
    pub(in crate::agent) replies: Replies,
    /// The number of members that were left out, because they have failed.
    pub(in crate::agent) failed: u32,
}

/// Why no member was asked.
#[derive(Debug, thiserror::Error)]
pub(in crate::agent) enum QueryError {
    /// The node's error, and its explanation.
    #[error("{1}")]
    Refused(ServiceError, String),
    #[error(transparent)]
    Stale(#[from] StaleRead),
}

impl Service {
    pub(in crate::agent) async fn query(&self, query: Query) -> Result<RunningQuery, QueryError> {
        let Query { name, payload, to } = query;
        self.check_members(to.refuse_stale)?;
        let request = self.cluster.query(name, payload.0).to(to.recipients()).timeout(to.within());
        let replies = request.await;
        let replies = replies.map_err(|error| self.explain(&to, error))?;
        Ok(RunningQuery { replies, failed: to.recipients().excluded(&self.cluster.members()) })
    }

    pub(in crate::agent) async fn stats(&self, request: Collect) -> Result<Stats, QueryError> {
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
