//! Admits a request, and passes it to the handler of its route.

use std::pin::pin;
use std::time::Duration;

use hyper::header::{self, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, Request, StatusCode};
use rumormill_tokio::cluster::NotReady;
use tokio::time::timeout;

use super::client::Client;
use super::exchange::{Exchange, Failure, Upload};
use super::guard::{Access, Guard, Refusal};
use super::page::page;
use super::query::{Query, decode};
use super::response::{EVENTS, JSON, Response, content, json, marked, stream, text};
use super::routes::Route;
use super::updates::Updates;
use super::{admission, conditions};
use crate::metrics;
use crate::protocol::request::Edit;
use crate::service::slots::{Kind, Slot};
use crate::service::{Result, Service, count_refused};

/// How long `/ready` waits for the map to synchronize. This is enough for a small map, and is half
/// of Kubernetes' default probe timeout.
const READY_TIMEOUT: Duration = Duration::from_millis(500);

const DESCRIPTION: &str = include_str!("openapi.json");

/// Checks access, and answers the request. The response of an endless stream carries its
/// [`Grant`](super::guard::Grant) as an extension.
pub(super) async fn respond(
    request: Request<Upload>,
    client: &Client,
    slot: &Slot,
    guard: &Guard,
    service: &Service,
) -> Response {
    let (head, body) = request.into_parts();
    let Some((route, name)) = Route::of(head.uri.path()) else {
        return text(StatusCode::NOT_FOUND, &unknown(head.uri.path()));
    };
    let access = route.access(&head.method);
    let allowed = route.methods();
    let grant = match guard.check(&head, access, service.has_key) {
        Ok(grant) => grant,
        Err(refusal) => {
            count_refused();
            return refused(refusal, access);
        }
    };
    if !allowed.split(", ").any(|method| head.method == method) {
        let mut response = text(StatusCode::METHOD_NOT_ALLOWED, &format!("use {allowed}"));
        response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(allowed));
        return response;
    }
    let kind = admission::kind(route, name, &head, body.length());
    let work = pin!(dispatch(route, name, &head, body.under(grant.clone()), client, service));
    let result = slot.run(kind, work).await.unwrap_or_else(|full| {
        count_refused();
        Err(Failure::unavailable(full))
    });
    let mut response = match result {
        Ok(response) if access == Access::Change => response,
        Ok(response) => conditions::apply_to_read(&head.headers, response),
        Err(failure) => failure.into_response(),
    };
    if kind == Kind::Stream && response.status().is_success() {
        response.extensions_mut().insert(grant);
    }
    response
}

/// The error message for a path that matches no route.
fn unknown(path: &str) -> String {
    let usage = match path {
        "/publish" => "POST /publish/TOPIC",
        "/subscribe" => "GET /subscribe/PATTERN",
        "/query" => "POST /query/NAME",
        "/respond" => "GET /respond/NAME",
        "/reply" => "POST /reply/ID",
        "/owners" => "GET /owners/KEY",
        "/stats" => "GET /stats/NAME",
        _ => return "there is no such page; /openapi.json lists the routes".into(),
    };
    format!("the path is incomplete; use {usage}")
}

async fn dispatch(
    route: Route,
    name: &str,
    head: &Parts,
    body: Upload,
    client: &Client,
    service: &Service,
) -> Result<Response, Failure> {
    let name = decode(name)?;
    let known = route.parameters(&head.method);
    let query = Query::parse(head.uri.query().unwrap_or_default(), &known)?;
    if route.access(&head.method) == Access::Change {
        let exists = || route == Route::Key && service.cluster.map().item(&name).is_some();
        conditions::check_change(&head.headers, exists)?;
        // These routes usually have no body, and a proxy then omits `Content-Length`.
        let needs_body = !matches!(route, Route::Query | Route::Reachability);
        if needs_body && matches!(head.method, Method::POST | Method::PUT) {
            conditions::check_length(head)?;
        }
    }
    let exchange = Exchange { query, service: service.clone() };
    match route {
        Route::Live => Ok(live(service)),
        Route::Ready => Ok(ready(service).await),
        Route::Page => page().map_err(Failure::unavailable),
        Route::Description => Ok(description()),
        Route::Metrics => Ok(metrics(service)),
        Route::Status => {
            let status = service.status();
            Ok(marked(json(&status), status.stale.as_ref()))
        }
        Route::Updates => Ok(stream(EVENTS, Updates::new(service.clone()), service.clone())),
        Route::Members if head.method == Method::DELETE => exchange.forget_failed(),
        Route::Members => exchange.members(),
        Route::Member => exchange.forget(&name),
        Route::Owners => exchange.owners(name),
        Route::Messages => exchange.broadcast(body).await,
        Route::Events => Ok(exchange.events()),
        Route::Key if head.method == Method::PUT => exchange.put(name, body).await,
        Route::Key if head.method == Method::DELETE => exchange.delete(&name).await,
        Route::Key => exchange.get(&name).await,
        Route::List if head.method == Method::DELETE => exchange.delete_prefix().await,
        Route::List => exchange.list().await,
        Route::Watch => exchange.watch().await,
        Route::Export => exchange.export().await,
        Route::Import => exchange.import(&head.headers, body).await,
        Route::Publish => exchange.publish(name, body).await,
        Route::Subscribe => exchange.subscribe(&name, client.presence()).await,
        Route::Query => exchange.ask(name, body).await,
        Route::Respond => exchange.respond(name, client.presence()),
        Route::Reply => exchange.reply(&name, body).await,
        Route::Stats => exchange.stats(name).await,
        Route::Reachability if head.method == Method::POST => exchange.test_reachability().await,
        Route::Reachability => exchange.latest_reachability(),
        Route::Tags => exchange.tags(Edit::default()),
        Route::Tag => exchange.tag(name, (head.method == Method::PUT).then_some(body)).await,
        Route::Gauges => exchange.gauges(Edit::default()),
        Route::Gauge => exchange.gauge(name, (head.method == Method::PUT).then_some(body)).await,
    }
}

/// The liveness probe. It takes the node's lock, so the probe of a stuck node times out.
fn live(service: &Service) -> Response {
    match service.cluster.readiness() {
        Err(NotReady::AddressLost(_)) => {
            text(StatusCode::SERVICE_UNAVAILABLE, "the host has lost the node's address")
        }
        _ => text(StatusCode::OK, "live"),
    }
}

async fn ready(service: &Service) -> Response {
    const MAY_BE_FOUND: &str = "members of an earlier run may still find the node";
    const COPYING: &str = "the node is copying the map";
    let map = service.cluster.map();
    if map.status().catching_up {
        let _may_take_longer = timeout(READY_TIMEOUT, map.synchronized()).await;
    }
    let obstacle = match (service.cluster.readiness(), map.status()) {
        // The reasons are kept generic, because health probes are not authenticated.
        (Err(NotReady::Unlisted), _) => "the other nodes do not reach the advertised address",
        (Err(NotReady::Founding), _) => MAY_BE_FOUND,
        (Err(NotReady::CopyingMap), _) => COPYING,
        (Err(NotReady::NoSeedAddress), _) => "no seed has an address",
        (Err(NotReady::Paused), _) => "the node was paused",
        (Err(NotReady::StoreFailed), _) => "the state of the protocols cannot be stored",
        (Err(NotReady::ProtocolStopped), _) => "a required protocol has stopped",
        (Err(NotReady::InvalidCertificate), _) => {
            "the node's certificate is revoked or has expired; install a new one"
        }
        (Err(_), _) => "no other node of the cluster answers",
        (Ok(()), map) if map.full && (map.catching_up || !map.has_copy) => {
            "the map does not fit into the node"
        }
        (Ok(()), map) if !map.catching_up => return text(StatusCode::OK, "ready"),
        (Ok(()), _) if service.cluster.diagnostics().links().is_empty() => MAY_BE_FOUND,
        (Ok(()), _) => COPYING,
    };
    text(StatusCode::SERVICE_UNAVAILABLE, obstacle)
}

fn description() -> Response {
    content(JSON, DESCRIPTION.replace("{{version}}", env!("CARGO_PKG_VERSION")))
}

fn metrics(service: &Service) -> Response {
    content(metrics::METRICS_CONTENT_TYPE, metrics::of(service))
}

fn refused(refusal: Refusal, access: Access) -> Response {
    let mut response = text(refusal.status(), &refusal.to_string());
    if refusal.status() == StatusCode::UNAUTHORIZED {
        let ask = HeaderValue::from_static(access.challenge());
        response.headers_mut().insert(header::WWW_AUTHENTICATE, ask);
    }
    response
}
