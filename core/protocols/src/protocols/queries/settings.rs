//! The settings, requests and notices of [`queries`](super).
//!
//! An *asker* sends a query to many members, and each *responder* answers by running a named
//! handler. Short answers are sent at once, whereas the asker must *fetch* long ones. The asker
//! periodically *polls* the members that have not answered.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::Ticks;
use rumormill_contract::subject::Subject;
use serde::{Deserialize, Serialize};

/// The longest payload of a query or of a reply, in bytes.
pub const MAX_PAYLOAD: usize = 1 << 20;

/// The longest text of an error, in bytes. A longer one is cut.
pub const MAX_ERROR: usize = 1024;

/// The settings of a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The longest time between two bursts. A query is sent to its members in groups, called bursts.
    pub tick: Ticks,
    /// The time between two polls.
    pub period: Ticks,
    /// The number of members in a burst. Must be above 0.
    pub burst: u32,
    /// A limit that applies separately to:
    /// - the registered handlers,
    /// - the running handlers,
    /// - the queries that a responder remembers per asker,
    /// - the queries of this node that wait for the same member.
    ///
    /// This node can have twice this number of open queries in total. An open query counts once for
    /// each 64 KiB of its payload.
    ///
    /// The limits on running handlers and on open queries can each be exceeded by a quarter of this
    /// number. Only handlers with few queries in progress may use that reserve.
    pub queries: u32,
    /// The longest answer that is sent without being fetched, in bytes.
    pub short: u64,
    /// The byte budget for long answers. Fetching pauses when this many bytes are in transit, or
    /// when a query has this many unread bytes.
    pub budget: u64,
    /// The limit on the bytes of payloads and answers that a responder stores. A further quarter
    /// is reserved for askers and handlers that have few bytes stored.
    pub store: u64,
}

impl Settings {
    /// Returns the default settings for these intervals. A short answer fits into a datagram, and
    /// the answers to one burst fit into a socket's receive buffer.
    #[must_use]
    pub fn every(tick: Ticks, period: Ticks) -> Self {
        let short = MAX_ERROR as u64;
        let budget = 4 << 20;
        let store = 64 << 20;
        Self { tick, period, burst: 128, queries: 1024, short, budget, store }
    }
}

/// Identifies a query among those of its asker.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct QueryId(pub(super) u64);

/// What a query yields for one member.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Answer {
    /// The member's handler returned this value.
    Value(Bytes),
    /// The handler failed, or the member is overloaded. The text comes from the network.
    Error(String),
    /// The member has no handler of that name.
    NoHandler,
    /// No answer has arrived in time, or the member has failed. Its handler may have run.
    Silent,
}

impl Answer {
    pub(super) fn length(&self) -> u64 {
        match self {
            Self::Value(value) => value.len() as u64,
            Self::Error(text) => text.len() as u64,
            Self::NoHandler | Self::Silent => 0,
        }
    }

    pub(super) fn bounded(self) -> Self {
        match self {
            Self::Value(value) if value.len() > MAX_PAYLOAD => Self::Error(format!(
                "the reply has {} bytes; at most {MAX_PAYLOAD} are allowed",
                value.len()
            )),
            Self::Error(text) => Self::Error(text[..text.floor_char_boundary(MAX_ERROR)].into()),
            _ => self,
        }
    }
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The next members are asked.
    Burst,
    /// The silent members are polled.
    Poll,
    /// The queries of other nodes are checked for expiry.
    Age,
}

/// What the application or the driver asks for.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request<P> {
    /// Opens a query. [`Notice::Opened`] follows at once.
    Ask {
        /// The handler.
        name: Subject,
        /// The handler's input.
        payload: Bytes,
        /// The members to ask.
        members: Vec<P>,
        /// Further members, which count as silent without being asked.
        failed: Vec<P>,
        /// How long the members keep the query. This protocol does not time the query itself: the
        /// caller must [expire](Self::Expire) it within this time.
        timeout: Ticks,
    },
    /// Takes the next answer of a query. If there is one, [`Notice::Read`] follows at once.
    Read(QueryId),
    /// Counts the members without an answer as silent.
    Expire(QueryId),
    /// Ends a query, and drops its answers.
    Close(QueryId),
    /// Registers a handler: queries with this name are now reported as [`Notice::Asked`].
    Handle(Subject),
    /// Removes the handler of this name.
    Unhandle(Subject),
    /// A handler has finished.
    Answer {
        /// The asker.
        to: P,
        /// The asker's query.
        id: QueryId,
        /// The result.
        answer: Answer,
    },
    /// Forgets the queries of a former member. If one of them arrives again, its handler runs
    /// again.
    Forget(P),
}

/// What the application learns.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Notice<P> {
    /// The request was rejected for lack of capacity.
    Refused,
    /// A query was opened.
    Opened(QueryId),
    /// This query has an unread answer, and had none before.
    Readable(QueryId),
    /// The next answer of a query. There is one for each of its members.
    Read {
        /// The query.
        id: QueryId,
        /// The member.
        from: P,
        /// The member's answer.
        answer: Answer,
    },
    /// A handler must run, and [answer](Request::Answer).
    Asked {
        /// The asker.
        from: P,
        /// The asker's query.
        id: QueryId,
        /// The handler.
        name: Subject,
        /// The handler's input.
        payload: Bytes,
        /// After this time, the asker no longer waits.
        timeout: Ticks,
    },
}
