//! The control socket and the HTTP server of a node, behind the feature `agent`.
//!
//! The control socket lets commands such as `rumormill status` talk to a node that is embedded in
//! your application. The HTTP server offers health probes, Prometheus metrics and a status page,
//! and gives access to the map, topics, queries and statistics.
//!
//! ```no_run
//! use rumormill::{Cluster, agent};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let cluster = Cluster::builder().key_file("group.key").seed("seed.example:7101").join().await?;
//! # #[cfg(unix)]
//! agent::serve_control_socket(&cluster)?;
//! agent::serve_http(&cluster, "127.0.0.1:8080").await?;
//! # Ok(())
//! # }
//! ```
//!
//! Both run as tasks of the current runtime until the node stops, even if their handles are dropped. They do not keep
//! the node running, and take no events away from the application.
//!
//! An application with an HTTP server of its own can serve the text of [`render_metrics`] instead, which needs only the
//! feature `metrics`.

#[cfg(all(unix, feature = "agent", feature = "tls"))]
pub use rumormill_agent::serve_control_socket_with_https;
#[cfg(all(unix, feature = "agent"))]
pub use rumormill_agent::{
    ControlSocket, SocketError, serve_control_socket, serve_control_socket_in,
};
#[cfg(feature = "agent")]
pub use rumormill_agent::{
    HttpError, HttpListener, HttpOptions, HttpServer, InvalidToken, Token, Tokens, serve_http,
};
pub use rumormill_agent::{METRICS_CONTENT_TYPE, render_metrics};
