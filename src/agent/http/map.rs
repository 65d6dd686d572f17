//! The HTTP routes of the replicated map.

mod reading;
mod writing;

use std::sync::Arc;

use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use tokio::sync::Notify;

use super::query::{BadUrl, Query, decode};
use super::response::{Response, text};
use crate::agent::service::Service;

/// The path of a key begins with this.
pub(super) const KEY: &str = "/kv/";

/// A request that has passed the guard.
struct Exchange {
    query: Query,
    service: Service,
    /// Keeps the connection from being closed as idle.
    progress: Arc<Notify>,
}

/// An error response.
struct Failure(StatusCode, String);

impl From<BadUrl> for Failure {
    fn from(error: BadUrl) -> Self {
        Self(StatusCode::BAD_REQUEST, error.to_string())
    }
}

/// The path and the method are those of a route of the map.
pub(super) async fn respond(
    head: &Parts,
    body: Incoming,
    service: &Service,
    progress: &Arc<Notify>,
) -> Response {
    let response = async {
        let query = Query::parse(head.uri.query().unwrap_or_default())?;
        let exchange = Exchange { query, service: service.clone(), progress: Arc::clone(progress) };
        let path = head.uri.path();
        let key = decode(path.strip_prefix(KEY).unwrap_or_default())?;
        match (path, &head.method) {
            ("/kv", _) => exchange.list().await,
            ("/watch", _) => exchange.watch().await,
            ("/export", _) => exchange.export().await,
            ("/import", _) => exchange.import(body).await,
            (_, &Method::PUT) => exchange.put(key, body).await,
            (_, &Method::DELETE) => exchange.delete(&key).await,
            _ => exchange.get(&key).await,
        }
    };
    response.await.unwrap_or_else(|Failure(status, reason)| text(status, &reason))
}
