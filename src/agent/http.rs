//! The HTTP server of a node: probes, metrics, and a page for operators.

pub(super) mod guard;
mod metrics;
mod routes;
pub(super) mod server;
mod updates;
