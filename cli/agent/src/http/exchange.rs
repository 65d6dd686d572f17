//! The types that all HTTP route handlers share: the request's parameters, its body, and errors.

use std::fmt::Display;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper::body::{Body, Incoming};
use rumormill_tokio::cluster::{SendError, ServiceError};
use tokio::sync::watch;
use tokio::time::timeout;

use super::guard::Grant;
use super::query::{BadUrl, Query};
use super::response::{Response, marked, text};
use crate::protocol::advice::advise_caller;
use crate::protocol::freshness::Staleness;
use crate::service::freshness::StaleRead;
use crate::service::{IDLE_TIMEOUT, Service, count_slow};

/// The flags that the agent's advice can name, each with its URL parameter.
const PARAMETERS: [(&str, &str); 5] = [
    ("--allow-stale", "allow_stale"),
    ("--at-least", "at_least"),
    ("--local", "local"),
    ("--trust-list", "trust_list"),
    ("--within", "within_ms"),
];

/// A request that has passed access control.
pub(super) struct Exchange {
    pub(super) query: Query,
    pub(super) service: Service,
}

/// The body of a request.
pub(super) struct Upload {
    body: Incoming,
    input_ended: watch::Receiver<bool>,
    grant: Grant,
}

/// An error response.
pub(super) struct Failure {
    pub(super) status: StatusCode,
    reason: String,
    /// Present if the request was refused because its answer may be stale.
    stale: Option<Staleness>,
}

impl Failure {
    pub(super) fn new(status: StatusCode, reason: String) -> Self {
        Self { status, reason, stale: None }
    }

    /// The request cannot succeed on this node.
    pub(super) fn invalid(reason: impl Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, reason.to_string())
    }

    /// The request may succeed later.
    pub(super) fn unavailable(reason: impl Display) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, reason.to_string())
    }

    /// The request is refused because its answer may be stale.
    pub(super) fn stale(reason: String, stale: Option<Staleness>) -> Self {
        Self { stale, ..Self::unavailable(reason) }
    }

    pub(super) fn into_response(self) -> Response {
        marked(text(self.status, &with_parameters(self.reason)), self.stale.as_ref())
    }
}

/// Rewords the agent's advice for an HTTP client. The advice names the flags of the command.
fn with_parameters(mut reason: String) -> String {
    for (flag, parameter) in PARAMETERS {
        reason = reason.replace(&format!(" {flag}"), &format!(" the parameter {parameter}"));
    }
    reason
}

impl From<BadUrl> for Failure {
    fn from(error: BadUrl) -> Self {
        Self::invalid(error)
    }
}

impl From<StaleRead> for Failure {
    fn from(error: StaleRead) -> Self {
        let reason = error.to_string();
        let (StaleRead::Refused(stale) | StaleRead::NoCopy(stale)) = error;
        Self::stale(reason, Some(stale))
    }
}

impl From<ServiceError> for Failure {
    fn from(error: ServiceError) -> Self {
        use ServiceError::{Client, InvalidName, Members, Overlay};
        let reason = advise_caller(error);
        match error {
            InvalidName(_) | Overlay | Client | Members(SendError::Requirement(_)) => {
                Self::invalid(reason)
            }
            Members(SendError::NoRecipients) => Self::new(StatusCode::NOT_FOUND, reason),
            _ => Self::unavailable(reason),
        }
    }
}

impl Upload {
    pub(super) fn new(body: Incoming, input_ended: watch::Receiver<bool>) -> Self {
        Self { body, input_ended, grant: Grant::default() }
    }

    /// The length of the body, unless the body is chunked.
    pub(super) fn length(&self) -> Option<u64> {
        self.body.size_hint().exact()
    }

    /// Ties the upload to an access permission, so that it fails if the token is replaced before
    /// the body is complete.
    pub(super) fn under(self, grant: Grant) -> Self {
        Self { grant, ..self }
    }

    /// Returns the next chunk of the body, or `None` after the last. Fails if the client closes its
    /// side before the body is complete: hyper has delivered all received data by then, so the body
    /// must be truncated.
    async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        let broken = || Failure::invalid("the body is truncated or malformed");
        tokio::select! {
            biased;
            () = self.grant.revoked() => {
                let reason = "nothing was changed: the token was replaced during the upload; use the new one";
                Err(Failure::new(StatusCode::FORBIDDEN, reason.into()))
            }
            frame = self.body.frame() => {
                let frame = frame.transpose().map_err(|_| broken())?;
                Ok(frame.map(|frame| frame.into_data().unwrap_or_default()))
            }
            _ = self.input_ended.wait_for(|&ended| ended) => Err(broken()),
        }
    }
}

/// Reads a body of at most `limit` bytes. It may take any time, as long as it keeps arriving.
pub(super) async fn read(mut upload: Upload, limit: usize) -> Result<Bytes, Failure> {
    let mut bytes = Vec::new();
    while upload.body.size_hint().lower().saturating_add(bytes.len() as u64) <= limit as u64 {
        match timeout(IDLE_TIMEOUT, upload.next()).await {
            Ok(Ok(Some(part))) => bytes.extend_from_slice(&part),
            Ok(Ok(None)) => return Ok(bytes.into_boxed_slice().into()),
            Ok(Err(broken)) => return Err(broken),
            Err(_idle) => {
                count_slow();
                let reason = format!("no part of the body has arrived for {IDLE_TIMEOUT:?}");
                return Err(Failure::new(StatusCode::REQUEST_TIMEOUT, reason));
            }
        }
    }
    Err(Failure::new(
        StatusCode::PAYLOAD_TOO_LARGE,
        format!("the body is longer than {limit} bytes"),
    ))
}
