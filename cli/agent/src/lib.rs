//! What serves a running node to other programs.
//!
//! This crate holds the control socket and its [`protocol`], the HTTP server with the status page, the metrics for
//! Prometheus, and the handlers that run commands. It depends on `rumormill-tokio` and the crates below it, and
//! uses only what a `Cluster` offers. Programs use it as `rumormill::agent`.
#![cfg_attr(docsrs, feature(doc_cfg))]
#![cfg_attr(
    not(all(feature = "control", feature = "http")),
    allow(dead_code, reason = "shared modules also serve the parts that are left out")
)]
#![forbid(unsafe_code)]

#[cfg(all(unix, feature = "control"))]
mod control;
#[cfg(feature = "control")]
pub mod handlers;
#[cfg(feature = "http")]
mod http;
mod metrics;
mod prediction;
#[expect(missing_docs, reason = "`http/openapi.json` and the manual describe these forms of JSON")]
pub mod protocol;
mod service;

#[cfg(all(unix, feature = "control", feature = "tls"))]
pub use control::serve_control_socket_with_https;
#[cfg(all(unix, feature = "control"))]
pub use control::socket::{connect_control_socket, local_nodes};
#[cfg(all(unix, feature = "control"))]
pub use control::{
    ControlSocket, serve_control_socket, serve_control_socket_in, socket::SocketError,
};
#[cfg(feature = "http")]
pub use http::server::{HttpError, HttpListener, HttpOptions, HttpServer, serve_http};
#[cfg(feature = "http")]
pub use http::tokens::{InvalidToken, Token, Tokens};
pub use metrics::{METRICS_CONTENT_TYPE, render_metrics};
pub use service::DROPPED_LOG_LINES;
#[cfg(unix)]
pub use service::slots::descriptors::{raise_descriptor_limit, reserve_descriptors};
