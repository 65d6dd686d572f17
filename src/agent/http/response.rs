//! HTTP responses, with the headers that all of them have.

use bytes::Bytes;
use http_body_util::channel::Sender;
use http_body_util::{Channel, Either, Full};
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use serde::Serialize;

use crate::agent::protocol::line;

pub(super) const JSON: &str = "application/json";
pub(super) const EVENTS: &str = "text/event-stream";

/// A complete body, or a stream.
type Body = Either<Full<Bytes>, Channel<Bytes>>;

pub(super) type Response = hyper::Response<Body>;

pub(super) fn json(document: &impl Serialize) -> Response {
    content(JSON, line(document))
}

pub(super) fn text(status: StatusCode, text: &str) -> Response {
    let mut response = content("text/plain; charset=utf-8", format!("{text}\n"));
    *response.status_mut() = status;
    response
}

pub(super) fn content(kind: &'static str, content: impl Into<Bytes>) -> Response {
    with_headers(kind, Either::Left(Full::new(content.into())))
}

/// A response whose body is sent by a task.
pub(super) fn stream<F>(kind: &'static str, send: impl FnOnce(Sender<Bytes>) -> F) -> Response
where
    F: Future<Output: Send> + Send + 'static,
{
    let (sender, body) = Channel::new(1);
    tokio::spawn(send(sender));
    with_headers(kind, Either::Right(body))
}

fn with_headers(kind: &'static str, body: Body) -> Response {
    let mut response = Response::new(body);
    for (name, value) in [
        (header::CONTENT_TYPE, kind),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
