//! Writes to the map over HTTP.

use hyper::header::CONTENT_TYPE;
use hyper::{HeaderMap, StatusCode};
use rumormill_tokio::cluster::map::{InvalidEntry, MAX_VALUE, Refusal, WriteError};
use serde::Serialize;

use crate::http::exchange::{Exchange, Failure, Upload, read};
use crate::http::response::{Response, confirmed};
use crate::protocol::map::import::{self, ImportError};
use crate::protocol::map::{Delete, DeletePrefix, Entry, Import, Put, Written};
use crate::service::map::WriteFailure;

/// The maximum size of an import in bytes. Any one line of an export fits.
const LARGEST_IMPORT: usize = 4 << 20;

const NO_CSV: &str = "nothing was imported: the body must be JSON lines or lines of key=value; \
    for CSV, use `rumormill kv import --format csv`";

/// The response to a write.
#[derive(Serialize)]
struct Document {
    #[serde(flatten)]
    written: Written,
    /// Warnings about lines that an import may have misread.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl Exchange {
    pub(in crate::http) async fn put(
        mut self,
        key: String,
        body: Upload,
    ) -> Result<Response, Failure> {
        let ephemeral = self.query.flag("ephemeral")?;
        let ttl_ms = self.query.take("ttl_ms")?;
        let local = self.query.flag("local")?;
        let wanted = self.query.into_requirement()?;
        let entry = Entry::new(key, read(body, MAX_VALUE).await?)?;
        let request = Put { entry, ephemeral, ttl_ms, local, wanted };
        Ok(outcome(self.service.put(request).await?, Vec::new()))
    }

    pub(in crate::http) async fn delete(mut self, key: &str) -> Result<Response, Failure> {
        let local = self.query.flag("local")?;
        let request = Delete { key: key.into(), local, wanted: self.query.into_requirement()? };
        Ok(outcome(self.service.delete(request).await?, Vec::new()))
    }

    pub(in crate::http) async fn delete_prefix(self) -> Result<Response, Failure> {
        let Self { mut query, service } = self;
        let prefix = query.prefix()?;
        let everything = query.flag("everything")?;
        let allow_stale = query.allow_stale()?;
        let local = query.flag("local")?;
        let request = DeletePrefix {
            prefix,
            everything,
            allow_stale,
            local,
            wanted: query.into_requirement()?,
        };
        Ok(outcome(service.delete_prefix(&request).await?, Vec::new()))
    }

    pub(in crate::http) async fn import(
        mut self,
        headers: &HeaderMap,
        body: Upload,
    ) -> Result<Response, Failure> {
        let local = self.query.flag("local")?;
        let wanted = self.query.into_requirement()?;
        if is_csv(headers) {
            return Err(Failure::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, NO_CSV.into()));
        }
        let file = read(body, LARGEST_IMPORT).await?;
        let (entries, warnings) = import::parse(&file).map_err(WriteFailure::from)?;
        Ok(outcome(self.service.import(Import { entries, local, wanted }).await?, warnings))
    }
}

fn is_csv(headers: &HeaderMap) -> bool {
    let value = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let media_type = value.and_then(|value| value.split(';').next());
    media_type.is_some_and(|it| it.trim().eq_ignore_ascii_case("text/csv"))
}

fn outcome(written: Written, warnings: Vec<String>) -> Response {
    let document = Document { written, warnings };
    confirmed(&document, document.written.proof.as_ref())
}

impl From<InvalidEntry> for Failure {
    fn from(error: InvalidEntry) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error.to_string())
    }
}

impl From<WriteFailure> for Failure {
    fn from(error: WriteFailure) -> Self {
        use WriteFailure::{Import, Invalid, Refused};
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
            Refused(error, _) if error.may_have_been_made() => StatusCode::GATEWAY_TIMEOUT,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, error.to_string())
    }
}
