//! The state machines that rumormill's suites check, and their mathematics.
//!
//! This crate holds the [`protocols`], the [`stacks`] that compose them, their [`analysis`], and the [`driver`] that
//! interprets a machine's effects and encrypts its datagrams with [`keys`]. It depends only on `rumormill-contract`,
//! so no machine can know of the node that runs it. Programs use it through the crate `rumormill`.
#![no_std]
#![cfg_attr(docsrs, feature(doc_cfg))]
#![forbid(unsafe_code)]

extern crate alloc;

pub mod analysis;
pub mod driver;
pub mod keys;
pub mod protocols;
pub mod stacks;
