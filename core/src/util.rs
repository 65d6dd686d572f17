//! Small data structures and helpers that several layers share.

pub(crate) mod budget;
pub(crate) mod buffer;
pub(crate) mod histogram;
pub(crate) mod id;
pub(crate) mod index;
pub mod peer_index;
pub mod seen;
pub(crate) mod set;
pub(crate) mod text;
