//! Writes to the map over HTTP.

use hyper::StatusCode;
use hyper::body::Incoming;

use crate::agent::http::exchange::{Exchange, Failure, read};
use crate::agent::http::response::{Response, json};
use crate::agent::protocol::confirmation::Kind;
use crate::agent::protocol::map::import::{self, ImportError};
use crate::agent::protocol::map::{Entry, Written};
use crate::agent::service::map::Unwritten;
use crate::cluster::map::{InvalidEntry, MAX_VALUE, Refusal, WriteError};

/// The maximum size of an import in bytes. Any one line of an export fits.
const LARGEST_IMPORT: usize = 4 << 20;

impl Exchange {
    pub(in crate::agent::http) async fn put(
        mut self,
        key: String,
        body: Incoming,
    ) -> Result<Response, Failure> {
        let value = read(body, MAX_VALUE).await?;
        let is_ephemeral = self.query.flag("ephemeral")?;
        let (entry, wanted) = (Entry::new(key, value)?, self.query.into_requirement()?);
        Ok(outcome(self.service.put(&entry, is_ephemeral, wanted.as_ref()).await?))
    }

    pub(in crate::agent::http) async fn delete(self, key: &str) -> Result<Response, Failure> {
        let wanted = self.query.into_requirement()?;
        Ok(outcome(self.service.delete(key, wanted.as_ref()).await?))
    }

    pub(in crate::agent::http) async fn import(self, body: Incoming) -> Result<Response, Failure> {
        let entries = import::parse(&read(body, LARGEST_IMPORT).await?).map_err(Unwritten::from)?;
        let wanted = self.query.into_requirement()?;
        Ok(outcome(self.service.import(entries, wanted.as_ref()).await?))
    }
}

/// A requirement that is not met is an error status, although the write was made.
fn outcome(written: Written) -> Response {
    let mut response = json(&written);
    if written.proof.is_some_and(|proof| proof.outcome != Kind::Met) {
        *response.status_mut() = StatusCode::GATEWAY_TIMEOUT;
    }
    response
}

impl From<InvalidEntry> for Failure {
    fn from(error: InvalidEntry) -> Self {
        Self(StatusCode::BAD_REQUEST, error.to_string())
    }
}

impl From<Unwritten> for Failure {
    fn from(error: Unwritten) -> Self {
        use Unwritten::{Import, Invalid, Refused};
        let status = match &error {
            Import(ImportError::Full { .. })
            | Refused(WriteError::Refused(Refusal::Full { .. }) | WriteError::Store(_), _) => {
                StatusCode::INSUFFICIENT_STORAGE
            }
            Invalid(_)
            | Import(_)
            | Refused(WriteError::Refused(Refusal::Invalid(_)) | WriteError::Overlay, _) => {
                StatusCode::BAD_REQUEST
            }
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self(status, error.to_string())
    }
}
