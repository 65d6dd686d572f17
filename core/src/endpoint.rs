//! A node without I/O.

pub mod session;
