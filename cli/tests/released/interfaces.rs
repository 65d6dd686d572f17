//! What scripts and dashboards rely on in 0.1.7: JSON fields, metrics, HTTP routes, and the requests
//! of the control socket.
//!
//! `fields.txt` and `metrics.txt` list what that release printed. A later release may add to them.

mod application;
mod checker;
mod control_socket;
mod lists;
mod map;
mod members;
mod messages;
mod node;
mod pair;
mod services;
