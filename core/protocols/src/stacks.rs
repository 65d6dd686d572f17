//! Protocols composed of several layers with [`stack!`](rumormill_contract::stack!).
//!
//! - [`standard`] is the stack that `Endpoint`, `Cluster` and the agent
//!   (`rumormill run`) use. It consists of search, [`delivery`] (reliable broadcast and
//!   confirmation) and a membership [`provider`].
//! - [`partial_view`] provides membership for very large clusters, in which each node knows only a
//!   random sample of the nodes. It is built from [`overlay`] (CYCLON) and [`size_estimator`].
//! - [`neighbors`] replaces failed neighbours with peers that random walks find (Algorithms 4 and 6
//!   of Eugster et al., 2007).

pub mod delivery;
pub mod former;
pub mod neighbors;
pub mod overlay;
pub mod partial_view;
pub mod provider;
pub mod size_estimator;
pub mod standard;
