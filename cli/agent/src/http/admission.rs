//! Classifies HTTP requests for admission control, before their bodies are read.
//!
//! The server limits concurrent requests with several pools of *slots*, so that slow requests of
//! one kind cannot starve other kinds. The `Kind` of a request selects its pool; see
//! `service/slots.rs`.

use hyper::Method;
use hyper::http::request::Parts;

use super::guard::Access;
use super::routes::Route;
use crate::service::slots::{Class, Kind, Operation};

/// The URL parameters that select the members whose answers a request waits for.
const RECIPIENTS: [&str; 7] = ["all", "at_least", "member", "processed", "share", "stored", "tag"];

/// The URL parameters that do not make a request wait for confirmation by other members.
const UNCONFIRMED: [&str; 5] = ["ephemeral", "error", "local", "skip_lagging", "ttl_ms"];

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
    let is_local_write = route == Key && parameters().any(makes_local);
    let is_atomic = class != Class::Read
        && (is_local_write || matches!(route, Messages | Publish | Reply | Tag | Gauge))
        && parameters().all(|it| is_among(it, &UNCONFIRMED));
    let bytes = length.unwrap_or(u64::MAX);
    Kind::Operation(Operation::new(class, (route, name, recipients), bytes, is_atomic))
}

/// Whether a parameter keeps a write from waiting for another member.
fn makes_local(parameter: &str) -> bool {
    let is_false = parameter.to_ascii_lowercase().ends_with("=false");
    is_among(parameter, &["ephemeral", "local", "ttl_ms"]) && !is_false
}

fn is_among(parameter: &str, names: &[&str]) -> bool {
    names.contains(&parameter.split_once('=').map_or(parameter, |(name, _)| name))
}
