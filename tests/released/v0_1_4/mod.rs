//! What release 0.1.4 (commit c13cbd75) added. The application in `v0_1_3` checks `metrics.txt`.

mod agent;
mod application;
mod shapes;
mod stored;

type Result<T = (), E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/v0_1_4/data");
