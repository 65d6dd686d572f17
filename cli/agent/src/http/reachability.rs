//! The test of reachability over HTTP.

use hyper::StatusCode;

use super::exchange::{Exchange, Failure};
use super::response::{Response, json};
use crate::protocol::reachability::Reachability;

impl Exchange {
    pub(super) async fn test_reachability(self) -> Result<Response, Failure> {
        Ok(json(&self.service.reachability().await?))
    }

    pub(super) fn latest_reachability(self) -> Result<Response, Failure> {
        let untested = || {
            Failure::new(
                StatusCode::NOT_FOUND,
                "this node has run no test yet; use POST /reachability".into(),
            )
        };
        let latest = self.service.cluster.latest_reachability().ok_or_else(untested)?;
        Ok(json(&Reachability::new(&latest, self.service.cluster.connections())))
    }
}
