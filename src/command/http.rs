//! The HTTP server of a node: probes, metrics, and a page for operators.

pub(super) mod guard;
mod metrics;
mod updates;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Channel, Either, Full, Limited};
use hyper::body::Incoming;
use hyper::header::{self, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use rand::TryRng;
use rand::rngs::SysRng;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, Semaphore};
use tokio::time::{sleep, timeout};

use super::member::MAX_PAYLOAD;
use super::monitor::{Monitor, now};
use guard::{Access, Guard, Refusal};

/// The most connections at the same time. Browsers need one for each open page.
const CONNECTIONS: usize = 64;

/// The most bytes in the head of a request, and the most headers.
const LONGEST_HEAD: usize = 16 << 10;
const MOST_HEADERS: usize = 64;

/// How long the server waits for a client that neither writes nor reads.
const PATIENCE: Duration = Duration::from_secs(10);

/// How long a message waits for room: less than [`PATIENCE`], and longer than a group waits for a failed node by default.
const ROOM_WITHIN: Duration = Duration::from_secs(8);

/// A node that does not answer for so long is not live.
///
/// Our choice: it answers within a millisecond, and probes wait for a second or more.
const LIVE_WITHIN: Duration = Duration::from_secs(5);

/// How long to wait after an error, such as too many open files, before the next connection is accepted.
const PAUSE: Duration = Duration::from_millis(100);

const PAGE: &str = include_str!("http/page.html");

/// A text, or a stream of events.
type Body = Either<Full<Bytes>, Channel<Bytes>>;

/// A server that is bound to its address.
pub(super) struct Http {
    listener: TcpListener,
    address: SocketAddr,
    pub(super) guard: Arc<Guard>,
}

impl Http {
    pub(super) async fn bind(address: SocketAddr, guard: Guard) -> Result<Self> {
        let bound = async {
            let listener = TcpListener::bind(address).await?;
            let address = listener.local_addr()?;
            std::io::Result::Ok(Self { listener, address, guard: Arc::new(guard) })
        };
        bound
            .await
            .with_context(|| format!("cannot serve HTTP at {address}; choose another --http"))
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves requests until it is cancelled.
    pub(super) async fn serve(self, monitor: Monitor) {
        let places = Arc::new(Semaphore::new(CONNECTIONS));
        loop {
            match self.listener.accept().await {
                Ok((client, _)) => match Arc::clone(&places).try_acquire_owned() {
                    Ok(place) => {
                        let attended = attend(client, Arc::clone(&self.guard), monitor.clone());
                        tokio::spawn(async move {
                            attended.await;
                            drop(place);
                        });
                    }
                    Err(_full) => monitor.unserved.count_refused(),
                },
                Err(error) => {
                    tracing::debug!(%error, "cannot accept a connection");
                    sleep(PAUSE).await;
                }
            }
        }
    }
}

/// Serves the request of a connection. Ends it if the client makes no progress.
async fn attend(client: TcpStream, guard: Arc<Guard>, monitor: Monitor) {
    let progress = Arc::new(Notify::new());
    let service = service_fn(|request| async {
        Ok::<_, Infallible>(respond(request, &guard, &monitor, &progress).await)
    });
    let mut server = http1::Builder::new();
    server.keep_alive(false).max_buf_size(LONGEST_HEAD).max_headers(MOST_HEADERS);
    let mut connection = pin!(server.serve_connection(TokioIo::new(client), service));
    loop {
        tokio::select! {
            ended = &mut connection => {
                if ended.is_err_and(|error| error.is_parse()) {
                    monitor.unserved.count_refused();
                }
                return;
            }
            () = progress.notified() => {}
            () = sleep(PATIENCE) => return monitor.unserved.count_slow(),
        }
    }
}

async fn respond(
    request: Request<Incoming>,
    guard: &Guard,
    monitor: &Monitor,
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
        monitor.unserved.count_refused();
        return refused(refusal, access);
    }
    if head.method != method && !(head.method == Method::HEAD && method == Method::GET) {
        let mut response = text(StatusCode::METHOD_NOT_ALLOWED, &format!("use {method}"));
        let allowed = if method == Method::GET { "GET, HEAD" } else { "POST" };
        response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(allowed));
        return response;
    }
    let response = match path {
        "/live" => live(monitor).await,
        "/ready" => ready(monitor).await,
        "/" => page(),
        "/metrics" => metrics(monitor).await,
        "/status" => status(monitor).await,
        "/updates" => Ok(updates(monitor, progress)),
        _ => send(body, monitor, progress).await,
    };
    response.unwrap_or_else(|error| text(StatusCode::SERVICE_UNAVAILABLE, &format!("{error:#}")))
}

async fn live(monitor: &Monitor) -> Result<Response<Body>> {
    timeout(LIVE_WITHIN, monitor.status()).await.context("the node does not answer")??;
    Ok(text(StatusCode::OK, "live"))
}

async fn ready(monitor: &Monitor) -> Result<Response<Body>> {
    Ok(match monitor.status().await?.ready {
        true => text(StatusCode::OK, "ready"),
        false => text(StatusCode::SERVICE_UNAVAILABLE, "no other node of the cluster answers"),
    })
}

/// The page. Its script and its style run only with the random key of this response.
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

async fn metrics(monitor: &Monitor) -> Result<Response<Body>> {
    let text = metrics::of(&monitor.status().await?);
    Ok(content("text/plain; version=0.0.4; charset=utf-8", text))
}

async fn status(monitor: &Monitor) -> Result<Response<Body>> {
    Ok(content("application/json", serde_json::to_string(&monitor.status().await?)? + "\n"))
}

fn updates(monitor: &Monitor, progress: &Arc<Notify>) -> Response<Body> {
    let (sender, body) = Channel::new(1);
    tokio::spawn(updates::send(sender, monitor.clone(), Arc::clone(progress)));
    with_headers("text/event-stream", Either::Right(body))
}

/// Broadcasts the body of the request as a message.
async fn send(body: Incoming, monitor: &Monitor, progress: &Notify) -> Result<Response<Body>> {
    let Ok(message) = Limited::new(body, MAX_PAYLOAD as usize).collect().await else {
        let reason = format!("the message is cut off, or longer than {MAX_PAYLOAD} bytes");
        return Ok(text(StatusCode::PAYLOAD_TOO_LARGE, &reason));
    };
    let message = message.to_bytes();
    if message.is_empty() {
        return Ok(text(StatusCode::BAD_REQUEST, "the message is empty; nothing was sent"));
    }
    progress.notify_one();
    let sent = monitor.send(message, ROOM_WITHIN).await?;
    Ok(content("application/json", serde_json::to_string(&sent)? + "\n"))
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

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;
    use crate::command::run::Operation;

    /// The clock jumps while nothing else happens.
    #[tokio::test(start_paused = true)]
    async fn a_client_that_pauses_within_a_request_is_cut_off() -> Result<()> {
        let (monitor, _duties) = Monitor::new();
        let http =
            Http::bind(([127, 0, 0, 1], 0).into(), Guard::of(&Operation::default())?).await?;
        let mut slow = TcpStream::connect(http.address()).await?;
        slow.write_all(b"GET /live HTTP/1.1\r\n").await?;
        let (client, _) = http.listener.accept().await?;
        attend(client, http.guard, monitor.clone()).await;
        assert_eq!(monitor.unserved.counts(), (1, 0));
        Ok(())
    }
}
