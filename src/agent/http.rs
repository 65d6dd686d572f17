//! The HTTP server of a node: health probes, metrics and a status page.

pub(super) mod guard;
mod metrics;
mod routes;
pub(super) mod server;
mod updates;
