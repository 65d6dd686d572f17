//! Builds HTTP responses, and adds the common headers.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{Either, Full};
use hyper::StatusCode;
use hyper::body::Frame;
use hyper::header::{self, HeaderValue};
use serde::Serialize;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::protocol::confirmation::{Kind, Proof};
use crate::protocol::freshness::Staleness;
use crate::protocol::line;
use crate::service::Service;
use crate::service::stream::Source;

pub(super) const JSON: &str = "application/json";
pub(super) const EVENTS: &str = "text/event-stream; charset=utf-8";

/// An idle stream sends a keep-alive after this long. The write fails if the client has
/// disconnected.
const QUIET: Duration = Duration::from_secs(4);

/// A complete body, or a stream.
type Body = Either<Full<Bytes>, Batches>;

/// The body of a stream.
pub(super) struct Batches(mpsc::Receiver<String>);

pub(super) type Response = hyper::Response<Body>;

/// A response extension that holds the error message.
#[derive(Clone)]
pub(super) struct Detail(pub(super) String);

pub(super) fn json(document: &impl Serialize) -> Response {
    content(JSON, line(document))
}

/// A JSON response, whose status is 504 if the delivery requirement was not met.
pub(super) fn confirmed(document: &impl Serialize, proof: Option<&Proof>) -> Response {
    let mut response = json(document);
    if proof.is_some_and(|proof| proof.outcome != Kind::Met) {
        *response.status_mut() = StatusCode::GATEWAY_TIMEOUT;
    }
    response
}

/// If the answer may be stale, adds a header with the cause.
pub(super) fn marked(mut response: Response, stale: Option<&Staleness>) -> Response {
    if let Some(stale) = stale {
        let cause = HeaderValue::from_str(&stale.cause).expect("a cause is a plain word");
        response.headers_mut().insert("rumormill-stale", cause);
    }
    response
}

pub(super) fn text(status: StatusCode, text: &str) -> Response {
    let mut response = content("text/plain; charset=utf-8", format!("{text}\n"));
    *response.status_mut() = status;
    if !status.is_success() {
        response.extensions_mut().insert(Detail(text.into()));
    }
    response
}

pub(super) fn content(kind: &'static str, content: impl Into<Bytes>) -> Response {
    with_headers(kind, Either::Left(Full::new(content.into())))
}

/// A streaming response. A spawned task feeds the body from `source`, and stops when the connection
/// closes.
pub(super) fn stream(kind: &'static str, source: impl Source, service: Service) -> Response {
    let (client, batches) = mpsc::channel(1);
    let keep_alive = match kind {
        EVENTS => ":\n\n",
        JSON => "\n",
        _ => "",
    };
    tokio::spawn(async move {
        tokio::select! {
            () = client.closed() => {}
            () = pass_on(source, &client, keep_alive, &service) => {}
        }
    });
    let mut response = with_headers(kind, Either::Right(Batches(batches)));
    // Disable buffering in nginx, which would otherwise delay events until its buffer is full.
    response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}

async fn pass_on(
    mut source: impl Source,
    client: &mpsc::Sender<String>,
    keep_alive: &str,
    service: &Service,
) {
    while let Ok(slot) = client.reserve().await {
        if timeout(QUIET, source.ready()).await.is_err() {
            slot.send(keep_alive.into());
            continue;
        }
        service.turn().await;
        let Some(batch) = source.batch() else { return };
        slot.send(batch);
    }
}

impl hyper::body::Body for Batches {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        self.0.poll_recv(context).map(|batch| Some(Ok(Frame::data(batch?.into()))))
    }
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
