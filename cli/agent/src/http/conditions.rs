//! Conditional requests (RFC 9110, 13), and other headers that change the meaning of a request.
//!
//! Resources have no entity tags or modification dates, so only `*` can match. Conditional writes
//! are not supported, because the local replica may be stale and another node may write
//! concurrently.

use hyper::header::{
    CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE,
    TRANSFER_ENCODING,
};
use hyper::http::request::Parts;
use hyper::{HeaderMap, StatusCode, Version};

use super::exchange::Failure;
use super::response::{Response, text};

/// Refuses a write with a header that the server cannot honour. `exists` says whether the target of
/// the write has a value.
pub(super) fn check_change(headers: &HeaderMap, exists: impl Fn() -> bool) -> Result<(), Failure> {
    if headers.contains_key(CONTENT_RANGE) {
        return refuse(StatusCode::BAD_REQUEST, "send the whole body, without Content-Range");
    }
    let mut codings = headers.get_all(CONTENT_ENCODING).iter();
    if codings.any(|coding| !coding.as_bytes().eq_ignore_ascii_case(b"identity")) {
        let why = "the node does not decode a body; send it without Content-Encoding";
        return refuse(StatusCode::UNSUPPORTED_MEDIA_TYPE, why);
    }
    let mut codings = headers.get_all(TRANSFER_ENCODING).iter();
    let is_chunked = codings.next().map(|it| it.as_bytes().eq_ignore_ascii_case(b"chunked"));
    if is_chunked == Some(false) || codings.next().is_some() {
        let why = "the node does not decode a body; use no Transfer-Encoding but chunked";
        return refuse(StatusCode::NOT_IMPLEMENTED, why);
    }
    let conditions = [IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE];
    let Some(condition) = conditions.iter().find(|name| headers.contains_key(*name)) else {
        return Ok(());
    };
    let exists = exists();
    let status = match fails_match(headers, exists) || fails_none_match(headers, exists) {
        true => StatusCode::PRECONDITION_FAILED,
        false => StatusCode::NOT_IMPLEMENTED,
    };
    refuse(status, &format!("there is no compare-and-set; send the request without {condition}"))
}

/// Refuses an HTTP/1.0 upload without `Content-Length`, whose body hyper would treat as empty.
pub(super) fn check_length(head: &Parts) -> Result<(), Failure> {
    if head.version == Version::HTTP_10 && !head.headers.contains_key(CONTENT_LENGTH) {
        return refuse(StatusCode::LENGTH_REQUIRED, "send Content-Length, also for an empty body");
    }
    Ok(())
}

fn refuse(status: StatusCode, why: &str) -> Result<(), Failure> {
    Err(Failure::new(status, format!("nothing was changed: {why}")))
}

/// Applies the request's preconditions to the unconditional `response` of a read.
pub(super) fn apply_to_read(headers: &HeaderMap, mut response: Response) -> Response {
    if !response.status().is_success() {
        return response;
    }
    if fails_match(headers, true) {
        return text(StatusCode::PRECONDITION_FAILED, "there are no entity tags to match");
    }
    if fails_none_match(headers, true) {
        // The server sends no body with this status.
        *response.status_mut() = StatusCode::NOT_MODIFIED;
    }
    response
}

fn fails_match(headers: &HeaderMap, exists: bool) -> bool {
    headers.get(IF_MATCH).is_some_and(|tags| tags != "*" || !exists)
}

fn fails_none_match(headers: &HeaderMap, exists: bool) -> bool {
    headers.get(IF_NONE_MATCH).is_some_and(|tags| tags == "*" && exists)
}
