//! The protocols: one file for each algorithm. Each begins with its pseudo-code. Messages and
//! settings are in a folder of the same name where they are long.

pub mod adoption;
pub mod averaging;
pub mod cyclon;
pub mod fixed_size;
pub mod key_rotation;
pub mod membership;
pub mod neighbor_management;
pub mod periodic_gossip;
pub mod random_walk;
pub mod reach;
pub mod rendezvous;
pub mod renyi_erdos;
pub mod sample_and_collide;
pub mod search;
pub mod streams;
pub mod system_size;
