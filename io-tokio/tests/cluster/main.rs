//! `Cluster` on the in-memory network, in paused time.

mod absent;
mod cloning;
mod confirmations;
mod consumers;
mod durable;
mod encryption;
mod executors;
mod founding;
mod freshness;
mod hosting;
mod isolation;
mod joining;
mod keys;
mod leaving;
mod map;
mod members;
mod names;
mod network;
mod overtaking;
mod placement;
mod pools;
mod predecessors;
mod queries;
#[cfg(unix)]
mod recovery;
mod retention;
mod sending;
mod services;
mod storage;
mod support;
mod tcp;
mod topics;
mod translation;
mod turnover;
mod virtual_seeds;
mod zones;
