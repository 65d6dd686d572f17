//! The HTTP routes.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Channel, Either, Full, Limited};
use hyper::body::Incoming;
use hyper::header::{self, HeaderValue};
use hyper::{Method, Request, Response, StatusCode};
use rand::TryRng;
use rand::rngs::SysRng;
use serde::Serialize;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::guard::{Access, Guard, Refusal};
use super::{metrics, updates};
use crate::agent::protocol::status::now;
use crate::agent::service::{Result, Service, count_refused};
use crate::cluster::{MAX_MESSAGE, SendError};

/// How long a message waits for capacity: less than the server's idle timeout, and more than the default stall timeout.
const SEND_TIMEOUT: Duration = Duration::from_secs(8);

const PAGE: &str = include_str!("page.html");

/// A complete body, or a stream of server-sent events.
type Body = Either<Full<Bytes>, Channel<Bytes>>;

pub(super) async fn respond(
    request: Request<Incoming>,
    guard: &Guard,
    service: &Service,
    progress: &Arc<Notify>,
) -> Response<Body> {
    let (head, body) = request.into_parts();
    let path = head.uri.path();
    let (access, method) = match path {
        "/live" | "/ready" => (Access::Probe, Method::GET),
        "/" => (Access::Page, Method::GET),
        "/metrics" | "/status" | "/updates" => (Access::Read, Method::GET),
        "/messages" => (Access::Change, Method::POST),
        _ => return text(StatusCode::NOT_FOUND, "there is no such page"),
    };
    if let Err(refusal) = guard.check(&head, access) {
        count_refused();
        return refused(refusal, access);
    }
    if head.method != method && !(head.method == Method::HEAD && method == Method::GET) {
        let mut response = text(StatusCode::METHOD_NOT_ALLOWED, &format!("use {method}"));
        let allowed = if method == Method::GET { "GET, HEAD" } else { "POST" };
        response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(allowed));
        return response;
    }
    let response = match path {
        "/live" => Ok(live(service)),
        "/ready" => Ok(ready(service)),
        "/" => page(),
        "/metrics" => Ok(metrics(service)),
        "/status" => json(&service.status()),
        "/updates" => Ok(updates(service, progress)),
        _ => send(body, service, progress).await,
    };
    response.unwrap_or_else(|error| text(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()))
}

/// This takes the lock of the node, so the probe of a stuck node times out.
fn live(service: &Service) -> Response<Body> {
    let _any = service.cluster.readiness();
    text(StatusCode::OK, "live")
}

fn ready(service: &Service) -> Response<Body> {
    match service.cluster.readiness() {
        Ok(()) => text(StatusCode::OK, "ready"),
        // A probe needs no token, so it does not get the details.
        Err(_) => text(StatusCode::SERVICE_UNAVAILABLE, "no other node of the cluster answers"),
    }
}

/// The status page. Its content security policy allows only the script and the style with this response's nonce.
fn page() -> Result<Response<Body>> {
    let mut key = [0; 16];
    SysRng.try_fill_bytes(&mut key)?;
    let key = BASE64_STANDARD.encode(key);
    let policy = format!(
        "default-src 'none'; script-src 'nonce-{key}'; style-src 'nonce-{key}'; connect-src 'self'; img-src data:; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    );
    let page = PAGE.replace("{{key}}", &key).replace("{{now}}", &now().to_string());
    let mut response = content("text/html; charset=utf-8", page);
    response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy.try_into()?);
    Ok(response)
}

fn metrics(service: &Service) -> Response<Body> {
    content("text/plain; version=0.0.4; charset=utf-8", metrics::of(&service.status()))
}

fn json(document: &impl Serialize) -> Result<Response<Body>> {
    Ok(content("application/json", serde_json::to_string(document)? + "\n"))
}

fn updates(service: &Service, progress: &Arc<Notify>) -> Response<Body> {
    let (sender, body) = Channel::new(1);
    tokio::spawn(updates::send(sender, service.clone(), Arc::clone(progress)));
    with_headers("text/event-stream", Either::Right(body))
}

/// Broadcasts the body of the request as a message.
async fn send(body: Incoming, service: &Service, progress: &Notify) -> Result<Response<Body>> {
    let Ok(message) = Limited::new(body, MAX_MESSAGE).collect().await else {
        let reason = format!("the message is truncated, or longer than {MAX_MESSAGE} bytes");
        return Ok(text(StatusCode::PAYLOAD_TOO_LARGE, &reason));
    };
    let message = message.to_bytes();
    if message.is_empty() {
        return Ok(text(StatusCode::BAD_REQUEST, "the message is empty; nothing was sent"));
    }
    progress.notify_one();
    json(&timeout(SEND_TIMEOUT, service.broadcast(message)).await.or(Err(SendError::Blocked))??)
}

fn refused(refusal: Refusal, access: Access) -> Response<Body> {
    let mut response = text(refusal.status(), &refusal.to_string());
    if refusal.status() == StatusCode::UNAUTHORIZED {
        let ask = HeaderValue::from_static(access.challenge());
        response.headers_mut().insert(header::WWW_AUTHENTICATE, ask);
    }
    response
}

fn text(status: StatusCode, text: &str) -> Response<Body> {
    let mut response = content("text/plain; charset=utf-8", format!("{text}\n"));
    *response.status_mut() = status;
    response
}

fn content(kind: &'static str, content: String) -> Response<Body> {
    with_headers(kind, Either::Left(Full::new(content.into())))
}

fn with_headers(kind: &'static str, body: Body) -> Response<Body> {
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
