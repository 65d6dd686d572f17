//! Carries the frames of a node to its peers.

pub(crate) mod path;
