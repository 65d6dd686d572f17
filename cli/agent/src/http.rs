//! The HTTP server of a node: health probes, metrics, a status page, and the services of the cluster.

mod admission;
mod client;
mod conditions;
mod connection;
mod dispatch;
mod exchange;
mod guard;
#[cfg(feature = "tls")]
mod https;
mod map;
mod members;
mod messages;
mod monitoring;
mod page;
mod problem;
mod queries;
mod query;
mod reachability;
mod response;
mod routes;
pub(super) mod server;
pub(super) mod tokens;
mod updates;
