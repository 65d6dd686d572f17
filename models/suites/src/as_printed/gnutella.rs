//! Algorithm 7 (Gnutella search) of "The Art of Programming Gossip-based Systems", transcribed with
//! its errors.
//!
//! A query is flooded, and each hit returns along the query's path. In the listing, `p` is the
//! local process, and `GetNeighbors(7)` returns up to 7 random neighbours. `Received` pairs the id
//! of each query with the neighbour that sent it.
//!
//! ```text
//!  1: addMsgHandler(QUERY, Query)
//!  2: addMsgHandler(QUERY-DONE, QueryDone)
//!  3: Received ← ∅
//!
//!  4: function QueryStart(query)                ▷ Send query through network
//!  5:   msg[ttl] ← 7
//!  6:   msg[origin] ← p
//!  7:   msg[query] ← query
//!  8:   msg[id] ← newGlobalID(p)
//!  9:   send(QUERY, msg) to GetNeighbors(7)
//! 10: end function
//!
//! 11: function Query(n, msg)                    ▷ Receive query from n
//! 12:   id ← msg[id]
//! 13:   if {id,−} ∉ Received then
//! 14:     Received ← Received ∪ {id, n}
//! 15:     ttl ← msg[ttl]
//! 16:     if ttl > 0 then
//! 17:       msg[ttl] ← ttl − 1
//! 18:       send(QUERY, msg) to GetNeighbors(7)
//! 19:     end if
//! 20:     query ← msg[query]
//! 21:     hits ← SELECT query FROM files
//! 22:     if hits ≠ ∅ then
//! 23:       msg[result] ← hits
//! 24:       msg[server] ← p
//! 25:       send(QUERY-HIT, msg) to n
//! 26:     end if
//! 27:   end if
//! 28: end function
//!
//! 29: function QueryDone(n, msg)                ▷ Return query hit
//! 30:   id ← msg[id]
//! 31:   if {id, ni} ∈ Received then
//! 32:     send(QUERY-HIT, msg) to ni
//! 33:   end if
//! 34:   if msg[id] = p then
//! 35:     echo msg[result] @ msg[server]
//! 36:   end if
//! 37: end function
//! ```
//!
//! The listing is ambiguous in places. A *charitable* reading is what the authors probably meant:
//! - Line 2 registers `QueryDone` for `QUERY-DONE`, but hits are sent as `QUERY-HIT`. All hits are
//!   therefore dropped. [`Settings::hits_are_handled`] selects the charitable reading, in which
//!   `QueryDone` handles them.
//! - Line 34 compares a query's id with a process, so its condition is never true.
//!   [`Settings::origin_is_compared`] selects the charitable reading, `msg[origin] = p`.
//! - The TTL in line 5 is a setting, so that models can be smaller. The fanout of 7 in lines 9 and
//!   18 is fixed.
//! - The text of a query is not modelled. A setting says whether a process has a matching file.
//! - `echo` notifies the application with an [`Echo`].

use rumormill_contract::rumor::Id;
use rumormill_contract::{Context, Never, Peer, Protocol, as_set};
use serde::{Deserialize, Serialize};

/// The number of neighbours that receive a query.
const DEGREE: usize = 7;

/// A search as in Gnutella, as printed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Gnutella<P: Peer> {
    settings: Settings,
    /// The number of searches that this process has started. It makes their ids unique
    /// (`newGlobalID` in line 8).
    begun: u64,
    #[serde(serialize_with = "as_set")]
    received: Vec<(Id<P>, P)>,
}

/// The parameters that the paper leaves open, and the corrections of its errors.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The initial TTL of a query, which is 7 in line 5.
    pub ttl: u8,
    /// Whether `QueryDone` is called for `QUERY-HIT`.
    pub hits_are_handled: bool,
    /// Whether line 34 tests `msg[origin] = p` instead of `msg[id] = p`.
    pub origin_is_compared: bool,
    /// Whether the process has a file that matches.
    pub has_file: bool,
}

/// The messages of a search.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// `QUERY`.
    Query {
        /// `msg[id]`.
        id: Id<P>,
        /// `msg[ttl]`.
        ttl: u8,
        /// `msg[origin]`.
        origin: P,
    },
    /// `QUERY-HIT`, without `msg[ttl]`, which is not read.
    QueryHit {
        /// `msg[id]`.
        id: Id<P>,
        /// `msg[origin]`.
        origin: P,
        /// `msg[server]`.
        server: P,
    },
}

/// Start a search.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct QueryStart;

/// Reports a hit, with the process that has the match.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Echo<P>(pub P);

impl<P: Peer> Protocol<P> for Gnutella<P> {
    type Message = Message<P>;
    type Timer = Never;
    type Request = QueryStart;
    type Notice = Echo<P>;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, QueryStart: QueryStart) {
        let origin = context.me();
        let id = Id { origin, sequence: self.begun };
        self.begun += 1;
        context.send_to_neighbors(Message::Query { id, ttl: self.settings.ttl, origin }, DEGREE);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        match message {
            Message::Query { id, ttl, origin } => self.query(context, from, id, ttl, origin),
            Message::QueryHit { id, origin, server } if self.settings.hits_are_handled => {
                self.query_done(context, id, origin, server);
            }
            Message::QueryHit { .. } => {}
        }
    }
}

impl<P: Peer> Gnutella<P> {
    /// A process that has received nothing.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, begun: 0, received: Vec::new() }
    }

    /// The number of distinct queries that this process has received.
    #[must_use]
    pub fn received(&self) -> usize {
        self.received.len()
    }

    fn query(&mut self, context: &mut Context<'_, P, Self>, n: P, id: Id<P>, ttl: u8, origin: P) {
        if self.way_back(id).is_none() {
            self.received.push((id, n));
            if ttl > 0 {
                context.send_to_neighbors(Message::Query { id, ttl: ttl - 1, origin }, DEGREE);
            }
            if self.settings.has_file {
                let server = context.me();
                context.send(Message::QueryHit { id, origin, server }, &[n]);
            }
        }
    }

    fn query_done(&self, context: &mut Context<'_, P, Self>, id: Id<P>, origin: P, server: P) {
        if let Some(ni) = self.way_back(id) {
            context.send(Message::QueryHit { id, origin, server }, &[ni]);
        }
        if self.settings.origin_is_compared && origin == context.me() {
            context.notify(Echo(server));
        }
    }

    /// The neighbour from which query `id` first arrived (`ni` in line 31); `None` if the query is
    /// unknown.
    fn way_back(&self, id: Id<P>) -> Option<P> {
        let received = self.received.iter().find(|(known, _)| *known == id);
        received.map(|&(_, n)| n)
    }
}
