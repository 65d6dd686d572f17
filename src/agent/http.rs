//! The HTTP server of a node: health probes, metrics, a status page and the map.

pub(super) mod guard;
mod map;
mod metrics;
mod query;
mod response;
mod routes;
pub(super) mod server;
mod updates;
