//! What the routes have in common: parameters, bodies and errors.

use std::fmt::Display;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper::body::{Body, Incoming};
use tokio::time::timeout;

use super::query::{BadUrl, Query};
use crate::agent::service::{IDLE_TIMEOUT, Service, count_slow};
use crate::cluster::{SendError, ServiceError};

/// A request that has passed the guard.
pub(super) struct Exchange {
    pub(super) query: Query,
    pub(super) service: Service,
}

/// An error response.
pub(super) struct Failure(pub(super) StatusCode, pub(super) String);

impl Failure {
    /// The request cannot succeed on this node.
    pub(super) fn invalid(reason: impl Display) -> Self {
        Self(StatusCode::BAD_REQUEST, reason.to_string())
    }

    /// The request may succeed later.
    pub(super) fn unavailable(reason: impl Display) -> Self {
        Self(StatusCode::SERVICE_UNAVAILABLE, reason.to_string())
    }
}

impl From<BadUrl> for Failure {
    fn from(error: BadUrl) -> Self {
        Self::invalid(error)
    }
}

impl From<ServiceError> for Failure {
    fn from(error: ServiceError) -> Self {
        use ServiceError::{Client, InvalidName, Members, Overlay};
        match error {
            InvalidName(_) | Overlay | Client | Members(SendError::Requirement(_)) => {
                Self::invalid(error)
            }
            Members(SendError::NoRecipients) => Self(StatusCode::NOT_FOUND, error.to_string()),
            _ => Self::unavailable(error),
        }
    }
}

/// Reads a body of at most `limit` bytes. It may take any time, as long as it keeps arriving.
pub(super) async fn read(mut body: Incoming, limit: usize) -> Result<Bytes, Failure> {
    let mut bytes = Vec::new();
    while body.size_hint().lower().saturating_add(bytes.len() as u64) <= limit as u64 {
        match timeout(IDLE_TIMEOUT, body.frame()).await {
            Ok(Some(Ok(frame))) => bytes.extend_from_slice(&frame.into_data().unwrap_or_default()),
            Ok(None) => return Ok(bytes.into_boxed_slice().into()),
            Ok(Some(Err(_))) => return Err(Failure::invalid("the body is truncated or malformed")),
            Err(_idle) => {
                count_slow();
                let reason = format!("no part of the body has arrived for {IDLE_TIMEOUT:?}");
                return Err(Failure(StatusCode::REQUEST_TIMEOUT, reason));
            }
        }
    }
    Err(Failure(StatusCode::PAYLOAD_TOO_LARGE, format!("the body is longer than {limit} bytes")))
}
