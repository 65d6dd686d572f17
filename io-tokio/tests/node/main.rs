//! The low-level driver on loopback sockets, its encryption, the file catalogue, and `Cluster` under
//! floods and churn.
//!
//! These tests install a global logger and a counting allocator, so they have an executable of their own.

mod abuse;
mod amplification;
mod capacity;
mod catalogue;
mod churn;
mod consumers;
mod datagrams;
mod delivery;
mod driver_pair;
mod erasure;
mod faults;
mod flood;
mod group;
mod handshake;
mod keys;
mod logs;
mod measured;
mod mutations;
mod noise;
mod pace;
mod parrot;
mod restart;
mod sealing;
mod shutdown;
mod slow;
mod start;
mod support;
mod traces;
