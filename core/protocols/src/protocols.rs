//! The built-in protocols, one module for each algorithm.
//!
//! | purpose | modules |
//! |---|---|
//! | member list (SWIM with Lifeguard) | [`membership`] |
//! | reliable broadcast | [`streams`] |
//! | delivery confirmation | [`reach`] |
//! | replicated map | [`map`] |
//! | publish/subscribe, queries and monitoring | [`topics`], [`queries`], [`gauges`] |
//! | search | [`search`] |
//! | partial view | [`cyclon`], [`neighbor_management`], [`random_walk`], [`adoption`], [`rendezvous`] |
//! | size estimation | [`averaging`], [`system_size`], [`sample_and_collide`], [`fixed_size`] |
//! | key rotation | [`key_rotation`] |
//! | classic gossip, which the node does not run | [`renyi_erdos`], [`periodic_gossip`] |
//!
//! The node also runs these protocols.
//!
//! | purpose | modules |
//! |---|---|
//! | joining and leaving | `lifecycle`, `departure` |
//! | detecting many failures at once | `roll_call` |
//! | expiry and replacement of failed members | `ages`, `replacement`, `pruning` |
//! | whether a replica of the map is current | `currency` |
//! | relay trees, and batches of many senders' updates | `fanout`, `collecting` |
//! | moving shards | `handover` |
//! | which members host which protocols | `negotiation` |
//! | reliable delivery to one peer | `path` |
//!
//! Each module begins with its pseudo-code, and says where it departs from its source. Numbered
//! algorithms are those of *the paper*: "The Art of Programming Gossip-based Systems" (Eugster,
//! Felber and Le Fessant, 2007).

pub mod adoption;
pub mod ages;
pub mod averaging;
pub mod collecting;
pub mod currency;
pub mod cyclon;
pub mod departure;
pub mod fanout;
pub mod fixed_size;
pub mod gauges;
pub mod handover;
pub mod key_rotation;
pub mod lifecycle;
pub mod map;
pub mod membership;
pub mod negotiation;
pub mod neighbor_management;
pub mod path;
pub mod periodic_gossip;
pub mod pruning;
pub mod queries;
pub mod random_walk;
pub mod reach;
pub mod rendezvous;
pub mod renyi_erdos;
pub mod replacement;
pub mod roll_call;
pub mod sample_and_collide;
pub mod search;
pub mod streams;
pub mod system_size;
pub mod topics;
