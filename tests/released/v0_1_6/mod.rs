//! What release 0.1.6 (commit a8e53bac) added.

mod agent;
mod application;
mod checking;
mod shapes;
mod stored;

type Result<T = (), E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/v0_1_6/data");
