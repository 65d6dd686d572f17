//! Small data structures and helpers that several layers share.

pub mod budget;
pub mod buffer;
pub mod histogram;
pub(crate) mod id;
pub mod index;
pub mod peer_index;
pub mod seen;
pub(crate) mod set;
pub mod text;
