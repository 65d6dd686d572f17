//! A complete cluster node without I/O.
//!
//! This crate holds [`Endpoint`](cluster::Endpoint), which connects the checked machines to each other and to the
//! transport, and a simulated [network](cluster::network) for tests. It depends on `rumormill-contract` and
//! `rumormill-protocols`, and its caller provides the socket, the clock and the entropy. Programs use it through the
//! crate `rumormill`.
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

pub mod cluster;
mod transport;
