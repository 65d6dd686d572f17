//! What users of earlier releases rely on: their stored data, and the JSON and metrics of 0.1.7.
//!
//! `tools/released/manuals.py` checks their Rust programs, and `cli/tests/command/mixed.rs` their nodes.
#![cfg(unix)]

mod interfaces;
#[path = "../command/operation/tls/pki.rs"]
#[expect(dead_code, reason = "the tests of the command need more of it")]
mod pki;
#[path = "../command/process.rs"]
#[expect(dead_code, reason = "the tests of the command need more of it")]
mod process;
mod protocols;
mod stored;
mod support;
