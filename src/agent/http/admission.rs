//! Classifies HTTP requests for admission control, before their bodies are read.
//!
//! The server limits concurrent requests with several pools of *slots*, so that slow requests of
//! one kind cannot starve other kinds. The `Kind` of a request selects its pool; see
//! `service/slots.rs`.

use hyper::Method;
use hyper::http::request::Parts;

use super::guard::Access;
use super::routes::Route;
use crate::agent::service::slots::{Class, Kind, Operation};

/// The URL parameters that select the members whose answers a request waits for.
const RECIPIENTS: [&str; 7] = ["all", "at_least", "member", "processed", "share", "stored", "tag"];

/// The URL parameters that do not make a request wait for confirmation by other members.
const UNCONFIRMED: [&str; 4] = ["ephemeral", "error", "skip_lagging", "ttl_ms"];

/// Classifies a request. `name` is the rest of the path after the route. `length` is the body's
/// length, if it is known.
pub(super) fn kind(route: Route, name: &str, head: &Parts, length: Option<u64>) -> Kind {
    use Route::*;
    let (class, name) = match route {
        Live | Ready | Page | Metrics | Status | Members | Member | Owners => {
            return Kind::Immediate;
        }
        Updates | Events | Watch | Subscribe | Respond => return Kind::Stream,
        Messages => (Class::Broadcast, ""),
        Publish => (Class::Publication, name),
        Reachability if head.method != Method::POST => return Kind::Immediate,
        Query | Stats | Reachability => (Class::Query, name),
        Reply => (Class::Reply, ""),
        _ if route.access(&head.method) == Access::Change => (Class::Write, ""),
        _ => (Class::Read, ""),
    };
    let parameters = || head.uri.query().unwrap_or_default().split_terminator('&');
    let recipients = Vec::from_iter(parameters().filter(|it| is_among(it, &RECIPIENTS)));
    let is_atomic = class != Class::Read
        && matches!(route, Key | Messages | Publish | Reply | Tag | Gauge)
        && parameters().all(|it| is_among(it, &UNCONFIRMED));
    let bytes = length.unwrap_or(u64::MAX);
    Kind::Operation(Operation::new(class, (route, name, recipients), bytes, is_atomic))
}

fn is_among(parameter: &str, names: &[&str]) -> bool {
    names.contains(&parameter.split_once('=').map_or(parameter, |(name, _)| name))
}
