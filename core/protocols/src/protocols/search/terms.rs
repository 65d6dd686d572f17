//! The settings, requests, notices and errors of a search.
//!
//! A query spreads by flooding or by random walks. A node with matching results, called a
//! *responder* or *server*, replies with a *hit*, which returns along the query's path.
//!
//! This module is internal.
#![doc(hidden)]

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::rumor::Id;
use rumormill_contract::{Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::search::message::{MAX_QUERY, MAX_RESULTS, Way};

/// The limits of searches. All nodes of a cluster use the same settings. [`Settings::over`] returns
/// the defaults.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The length of a period.
    pub period: Ticks,
    /// For how many periods a query is remembered, and a search waits for hits; at least 1.
    pub patience: u8,
    /// The maximum fanout of a query.
    pub degree: u8,
    /// The maximum TTL of a flood.
    pub max_ttl: u8,
    /// The maximum length of a walk, in hops.
    pub max_hops: u8,
    /// The maximum number of concurrent searches of this node.
    pub own: u8,
    /// The maximum number of responders that one search reports.
    pub servers: u16,
    /// The maximum number of queries of other nodes that are remembered.
    pub carried: u16,
    /// The rate limit: new queries per neighbour and period.
    pub from_one: u8,
    /// The maximum number of results that are forwarded per query.
    pub results: u16,
}

/// The maximum length of a walk, in hops.
///
/// A walk and its return path then take 64 hops, which is the limit for walks in [the
/// overlay](crate::stacks::overlay::Settings::keeping).
const MAX_WALK_HOPS: u8 = 32;

/// The maximum TTL of a flood.
///
/// The paper "The Art of Programming Gossip-based Systems" uses 7. The higher limit lets a flood
/// with a fanout of only three reach a million nodes, which takes 13 hops.
const MAX_TTL: u8 = 16;

/// The maximum fanout of a query.
///
/// The paper uses 7. A higher fanout makes a search more reliable. A flood with fanout `d` misses a
/// given node with a probability of about e^-d. This assumes a large cluster, uniformly random
/// neighbours, no loss and no TTL.
const MAX_QUERY_FANOUT: u8 = 16;

/// For how many periods a query is remembered.
///
/// This covers the longest walk and its return path, 64 hops, assuming that a message travels eight
/// hops per period.
const QUERY_LIFETIME: u8 = 8;

/// The maximum number of concurrent searches of this node.
///
/// Interactive use rarely needs more than one or two.
const MAX_SEARCHES: u8 = 4;

/// The rate limit: new queries per neighbour and period.
///
/// This lets a neighbour start all of its own searches at once, and forward the same number for
/// other nodes.
const QUERY_RATE_LIMIT: u8 = 2 * MAX_SEARCHES;

/// The maximum number of responders that one search reports.
///
/// This is ample for results that a person reads.
const MAX_RESPONDERS: u16 = 256;

impl Settings {
    /// The default settings for a view of `view` neighbours. `period` must be several round trips
    /// long; the period of the overlay is suitable.
    ///
    /// The limits are large enough for every neighbour to send queries at the full rate limit, and
    /// for all results of a query to pass through this node.
    ///
    /// The paper has no limits, so all of them are our choice. They admit the paper's own search,
    /// [`Mode::GNUTELLA`], as well as floods with a TTL and a fanout of up to 16, and walks of up to
    /// 32 hops. A query is remembered for 8 periods, in which such a walk can end and return its hit.
    #[must_use]
    pub fn over(view: u32, period: Ticks) -> Self {
        let periods = u32::from(QUERY_LIFETIME) + 1;
        let carried = view.saturating_mul(u32::from(QUERY_RATE_LIMIT) * periods);
        Self {
            period,
            patience: QUERY_LIFETIME,
            degree: MAX_QUERY_FANOUT,
            max_ttl: MAX_TTL,
            max_hops: MAX_WALK_HOPS,
            own: MAX_SEARCHES,
            servers: MAX_RESPONDERS,
            carried: u16::try_from(carried).unwrap_or(u16::MAX),
            from_one: QUERY_RATE_LIMIT,
            results: MAX_RESPONDERS * MAX_RESULTS as u16,
        }
    }
}

/// The search strategy.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Mode {
    /// Flooding: asks all nodes within the TTL.
    Flood {
        /// The number of hops.
        ttl: u8,
        /// The fanout.
        degree: u8,
    },
    /// Expanding rings: floods with a small TTL first, and with a larger one if too little was
    /// found.
    Rings {
        /// The TTL of the first ring.
        first: u8,
        /// How many hops each further ring adds.
        step: u8,
        /// The maximum TTL.
        last: u8,
        /// The fanout.
        degree: u8,
        /// How many periods pass between two rings.
        wait: u8,
        /// The number of responders at which the search stops expanding.
        enough: u16,
    },
    /// Sends a few copies of the query on random walks.
    Walk {
        /// The number of copies.
        walkers: u8,
        /// The number of hops of each copy.
        hops: u8,
    },
}

impl Mode {
    /// The search of Algorithm 7 in the paper: a flood with "a degree and a diameter of 7".
    pub const GNUTELLA: Self = Self::Flood { ttl: 7, degree: 7 };

    /// The TTL for attempt number `ring`, counted from 0, or `None` if there is no such attempt.
    /// Only an expanding-ring search makes more than one attempt.
    #[must_use]
    pub fn hops(self, ring: u8) -> Option<u8> {
        match self {
            Self::Flood { ttl: hops, .. } | Self::Walk { hops, .. } => (ring == 0).then_some(hops),
            Self::Rings { first, step, last, .. } => {
                let hops = |ring: u8| u16::from(first) + u16::from(step) * u16::from(ring);
                let before = ring.checked_sub(1).map(hops);
                let is_over = before.is_some_and(|before| before >= last.into());
                (!is_over && (ring == 0 || step > 0)).then(|| hops(ring).min(last.into()) as u8)
            }
        }
    }

    /// The number of neighbours to which the origin sends the query.
    #[must_use]
    pub fn copies(self) -> u8 {
        match self {
            Self::Flood { degree: copies, .. }
            | Self::Rings { degree: copies, .. }
            | Self::Walk { walkers: copies, .. } => copies,
        }
    }

    /// How its queries are forwarded.
    #[must_use]
    pub fn way(self) -> Way {
        match self {
            Self::Flood { degree, .. } | Self::Rings { degree, .. } => Way::Flood { degree },
            Self::Walk { .. } => Way::Walk,
        }
    }
}

/// The requests of the application.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Starts a search.
    Search {
        /// An identifier of the caller's choice. Every notice about this search repeats it.
        tag: u8,
        /// The search text, of at most [`MAX_QUERY`] bytes.
        text: Bytes,
        /// How the search spreads.
        mode: Mode,
    },
    /// Answers a [`Notice::Asked`]: this node has matches.
    Matches {
        /// The id of the query.
        id: Id<P>,
        /// The matches: at most [`MAX_RESULTS`], of at most [`MAX_RESULT`](super::MAX_RESULT) bytes
        /// each.
        results: Vec<Bytes>,
    },
}

/// The notices of this layer, some of which ask for a response.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Another node searches for this text. The application answers with [`Request::Matches`] if it
    /// has matches. Each query is reported once.
    Asked {
        /// The id of the query.
        id: Id<P>,
        /// The search text.
        text: Bytes,
    },
    /// A search of this node has found results.
    Hit {
        /// The tag of its request.
        tag: u8,
        /// The node that has the results.
        server: P,
        /// How many hops the hit took: the length of the query's path.
        hops: u8,
        /// The results.
        results: Vec<Bytes>,
    },
    /// A search of this node has ended.
    Ended {
        /// The tag of its request.
        tag: u8,
        /// How many servers were found.
        servers: u16,
    },
    /// A search was not started.
    Failed {
        /// The tag of its request.
        tag: u8,
        /// The reason.
        failure: Failure,
    },
    /// Results were not sent: there are too many, they are too long, or the query is no longer
    /// remembered.
    LeftOut {
        /// The id of the query.
        id: Id<P>,
        /// How many results.
        results: u32,
    },
    /// A message was rejected.
    Refused {
        /// The sender.
        from: P,
        /// The reason.
        refusal: Refusal,
    },
}

/// Why a search was not started.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// The TTL or the fanout is 0, or exceeds its limit.
    #[error("the TTL or the fanout is out of range; use values from 1 to the configured limits")]
    Reach,
    /// The query is too long.
    #[error("the query is too long; the limit is {MAX_QUERY} bytes")]
    TooLong,
    /// The view is empty.
    #[error("this node has no neighbours; wait until it has joined a cluster")]
    NoNeighbor,
    /// The limit on concurrent searches is reached, or a search with the same tag is running.
    #[error("too many searches are in progress, or this tag is in use; wait for one to end")]
    TooMany,
}

/// Why a message is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The hop count is 0, or exceeds its limit.
    #[error("a query or a hit takes from 1 to as many hops as are allowed")]
    Hops,
    /// The neighbour has sent too many new queries in this period.
    #[error("too many queries of one neighbour in a period")]
    Flooding,
    /// The table of queries is full ([`Settings::carried`]).
    #[error("there is no room for another query")]
    NoRoom,
    /// The hit matches no remembered query.
    #[error("no query awaits this hit")]
    Unasked,
    /// This server was already reported.
    #[error("this server was heard of")]
    Repeated,
    /// The hit has no results, or exceeds the number of results or servers.
    #[error("too many results, or none")]
    Results,
    /// The query's origin or the responder does not identify a process: it is a bare address, or
    /// its address is unusable.
    #[error("the origin or the server is no process")]
    NamesNobody,
}
