//! The HTTP routes.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::header::{self, HeaderValue};
use hyper::{Method, Request, StatusCode};
use rand::TryRng;
use rand::rngs::SysRng;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::guard::{Access, Guard, Refusal};
use super::response::{EVENTS, Response, content, json, stream, text};
use super::{map, metrics, updates};
use crate::agent::protocol::status::now;
use crate::agent::service::{Result, Service, count_refused};
use crate::cluster::{MAX_MESSAGE, NotReady, SendError};

/// How long a message waits for capacity: less than the server's idle timeout, and more than the default stall timeout.
const SEND_TIMEOUT: Duration = Duration::from_secs(8);

/// How long a probe waits for the map: enough for a small one, and half of the default timeout of Kubernetes.
const READY_TIMEOUT: Duration = Duration::from_millis(500);

const PAGE: &str = include_str!("page.html");

/// The methods of a path that only reads.
const READ: &str = "GET, HEAD";

pub(super) async fn respond(
    request: Request<Incoming>,
    guard: &Guard,
    service: &Service,
    progress: &Arc<Notify>,
) -> Response {
    let (head, body) = request.into_parts();
    let path = head.uri.path();
    let is_read = matches!(head.method, Method::GET | Method::HEAD);
    let (access, allowed) = match path {
        "/live" | "/ready" => (Access::Probe, READ),
        "/" => (Access::Page, READ),
        "/metrics" | "/status" | "/updates" | "/kv" | "/watch" | "/export" => (Access::Read, READ),
        "/messages" | "/import" => (Access::Change, "POST"),
        _ if path.starts_with(map::KEY) => {
            (if is_read { Access::Read } else { Access::Change }, "GET, HEAD, PUT, DELETE")
        }
        _ => return text(StatusCode::NOT_FOUND, "there is no such page"),
    };
    if let Err(refusal) = guard.check(&head, access) {
        count_refused();
        return refused(refusal, access);
    }
    if !allowed.split(", ").any(|method| head.method == method) {
        let mut response = text(StatusCode::METHOD_NOT_ALLOWED, &format!("use {allowed}"));
        response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(allowed));
        return response;
    }
    let response = match path {
        "/live" => Ok(live(service)),
        "/ready" => Ok(ready(service).await),
        "/" => page(),
        "/metrics" => Ok(metrics(service)),
        "/status" => Ok(json(&service.status())),
        "/updates" => Ok(updates(service, progress)),
        "/messages" => send(body, service, progress).await,
        _ => Ok(map::respond(&head, body, service, progress).await),
    };
    response.unwrap_or_else(|error| text(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()))
}

/// This takes the lock of the node, so the probe of a stuck node times out.
fn live(service: &Service) -> Response {
    match service.cluster.readiness() {
        Err(NotReady::AddressLost(_)) => {
            text(StatusCode::SERVICE_UNAVAILABLE, "the host has lost the node's address")
        }
        _ => text(StatusCode::OK, "live"),
    }
}

async fn ready(service: &Service) -> Response {
    let map = service.cluster.map();
    if map.status().catching_up {
        let _may_take_longer = timeout(READY_TIMEOUT, map.synchronized()).await;
    }
    let obstacle = match (service.cluster.readiness(), map.status()) {
        // A probe needs no token, so it does not get the details.
        (Err(NotReady::Unlisted), _) => "the other nodes do not reach the advertised address",
        (Err(_), _) => "no other node of the cluster answers",
        (Ok(()), map) if !map.catching_up => return text(StatusCode::OK, "ready"),
        (Ok(()), map) if map.full => "the map does not fit into the node",
        (Ok(()), _) if service.cluster.links().is_empty() => {
            "members of an earlier run may still find the node"
        }
        (Ok(()), _) => "the node is copying the map",
    };
    text(StatusCode::SERVICE_UNAVAILABLE, obstacle)
}

/// The status page. Its content security policy allows only the script and the style with this response's nonce.
fn page() -> Result<Response> {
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

fn metrics(service: &Service) -> Response {
    content("text/plain; version=0.0.4; charset=utf-8", metrics::of(&service.status()))
}

fn updates(service: &Service, progress: &Arc<Notify>) -> Response {
    stream(EVENTS, |client| updates::send(client, service.clone(), Arc::clone(progress)))
}

/// Broadcasts the body of the request as a message.
async fn send(body: Incoming, service: &Service, progress: &Notify) -> Result<Response> {
    let Ok(message) = Limited::new(body, MAX_MESSAGE).collect().await else {
        let reason = format!("the message is truncated, or longer than {MAX_MESSAGE} bytes");
        return Ok(text(StatusCode::PAYLOAD_TOO_LARGE, &reason));
    };
    let message = message.to_bytes();
    if message.is_empty() {
        return Ok(text(StatusCode::BAD_REQUEST, "the message is empty; nothing was sent"));
    }
    progress.notify_one();
    let sent = timeout(SEND_TIMEOUT, service.broadcast(message)).await;
    Ok(json(&sent.or(Err(SendError::Blocked))??))
}

fn refused(refusal: Refusal, access: Access) -> Response {
    let mut response = text(refusal.status(), &refusal.to_string());
    if refusal.status() == StatusCode::UNAUTHORIZED {
        let ask = HeaderValue::from_static(access.challenge());
        response.headers_mut().insert(header::WWW_AUTHENTICATE, ask);
    }
    response
}
