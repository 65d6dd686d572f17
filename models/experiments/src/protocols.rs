//! The experiments on the built-in protocols.

pub(super) mod averaging;
pub(super) mod broadcast;
pub(super) mod calibration;
pub(super) mod cluster;
pub(super) mod counting;
pub(super) mod cyclon;
pub(super) mod delivery;
pub(super) mod gossip;
pub(super) mod membership;
pub(super) mod mongering;
pub(super) mod overlay;
pub(super) mod sampling;
pub(super) mod search;
pub(super) mod streams;
pub(super) mod tours;
pub(super) mod walks;
