//! Gnutella-style search by flooding: Algorithm 7 of the paper "The Art of Programming Gossip-based
//! Systems". A node with matching results is a *server*. It replies with a *hit*, which returns
//! along the reverse path of the query.
//!
//! In the listing, `p` is this node. `Received` holds the id of each known query, with the
//! neighbour `ni` that sent it first.
//!
//! ```text
//!  4: function QueryStart(query)              ▷ Send query through network
//!  5:   msg[ttl] ← 7
//!  6:   msg[origin] ← p
//!  7:   msg[query] ← query
//!  8:   msg[id] ← newGlobalID(p)
//!  9:   send(QUERY, msg) to GetNeighbors(7)
//! 11: function Query(n, msg)                  ▷ Receive query from n
//! 13:   if {id, −} ∉ Received then
//! 14:     Received ← Received ∪ {id, n}
//! 16:     if ttl > 0 then
//! 17:       msg[ttl] ← ttl − 1
//! 18:       send(QUERY, msg) to GetNeighbors(7)
//! 21:     hits ← SELECT query FROM files
//! 22:     if hits ≠ ∅ then
//! 25:       send(QUERY-HIT, msg) to n
//! 29: function QueryDone(n, msg)              ▷ Return query hit
//! 31:   if {id, ni} ∈ Received then
//! 32:     send(QUERY-HIT, msg) to ni
//! 34:   if msg[id] = p then
//! 35:     echo msg[result] @ msg[server]
//! ```
//!
//! Differences from the paper:
//! - A query takes exactly as many hops as its TTL says. In the listing it takes one more, because
//!   it is still sent with a TTL of 0.
//! - A query is not sent back to its sender, and the origin recognises its own query. In the
//!   listing, the origin mistakes a returning query for a new one, and hits for it circulate.
//! - A seed (a configured address for joining) that has never answered may be down. It gets a query
//!   only if there are too few other neighbours.
//! - The application decides what matches. It gets a [`Notice::Asked`], and answers with
//!   [`Request::Matches`] at any time.
//! - A node remembers a limited number of queries, for a limited time. It also limits the rate of
//!   new queries from each neighbour, and the number of results that it forwards per query.
//! - A hit counts its hops, and is dropped if it exceeds the hop limit for queries.
//! - The origin reports each responder (`server`) once, even if messages are duplicated.
//!
//! Extensions:
//! - [`Mode::Rings`] is expanding-ring search: it floods with a small TTL first, and with a larger
//!   one if too little was found. The query keeps its id, so nodes that have answered forward it
//!   without answering again.
//! - [`Mode::Walk`] sends a few copies on random walks and does not flood. If the network
//!   duplicates a message, both copies continue, so walks can multiply. To bound this, a node stops
//!   forwarding a query that has returned to it 255 times.

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::rumor::Id;
use rumormill_contract::{Context, Peer, Peers, Protocol, as_set};
use serde::{Deserialize, Serialize};

pub mod message;
pub mod terms;

pub use crate::protocols::search::message::{MAX_QUERY, MAX_RESULT, MAX_RESULTS, Message, Way};
pub use crate::protocols::search::terms::{Failure, Mode, Notice, Refusal, Request, Settings};

/// The search protocol: runs this node's searches, and forwards the queries of others.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Search<P: Peer> {
    settings: Settings,
    /// How many searches this node has started.
    begun: u64,
    /// The running searches of this node.
    #[serde(serialize_with = "as_set")]
    own: Vec<Own<P>>,
    /// The queries of other nodes, each with its first sender.
    #[serde(serialize_with = "as_set")]
    received: Vec<Received<P>>,
}

/// A search of this node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Own<P: Peer> {
    sequence: u64,
    tag: u8,
    mode: Mode,
    text: Bytes,
    /// The current attempt (*ring*) of an expanding-ring search, from 0. Always 0 in other modes.
    ring: u8,
    /// How many periods ago the latest ring started.
    periods: u8,
    /// The servers that were found.
    #[serde(serialize_with = "as_set")]
    servers: Vec<P>,
}

/// A query of another node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Received<P: Peer> {
    id: Id<P>,
    /// The first sender. Hits are sent back to it.
    from: P,
    /// The highest attempt number (*ring*) with which the query has arrived. For a walk, this
    /// instead counts how often the query has returned to this node.
    ring: u8,
    /// The periods since the query first arrived, or arrived in a wider ring.
    periods: u8,
    /// How many results were sent back.
    results: u16,
}

/// The periodic timer. Armed while a query is remembered.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

/// Picks up to `nb` random neighbours other than `except`. Seeds that have never answered are
/// picked only if there are too few other neighbours.
fn next_hops<P: Peer>(context: &mut Context<'_, P, Search<P>>, nb: u8, except: P) -> Peers<P> {
    let peers = context.neighborhood().peers();
    if !peers.iter().any(P::is_contact) {
        return context.neighbors_except(nb.into(), except);
    }
    let others = peers.iter().copied().filter(|it| *it != except);
    let (seeds, members): (Vec<P>, Vec<P>) = others.partition(P::is_contact);
    let mut chosen = context.choose(&members, nb.into());
    chosen.extend(context.choose(&seeds, usize::from(nb).min(chosen.capacity()) - chosen.len()));
    chosen
}

impl<P: Peer> Protocol<P> for Search<P> {
    type Message = Message<P>;
    type Timer = Period;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        let was_idle = self.is_idle();
        match request {
            Request::Search { tag, text, mode } => {
                if let Err(failure) = self.start(context, tag, text, mode) {
                    context.notify(Notice::Failed { tag, failure });
                }
            }
            Request::Matches { id, results } => self.send_back(context, id, results),
        }
        self.start_period(context, was_idle);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let was_idle = self.is_idle();
        let handled = match message {
            Message::Query { id, left, ring, way, text } => {
                self.on_query(context, from, (id, left, ring), way, text)
            }
            Message::Hit { id, server, hops, results } => {
                self.on_hit(context, id, server, hops, results)
            }
        };
        if let Err(refusal) = handled {
            context.notify(Notice::Refused { from, refusal });
        }
        self.start_period(context, was_idle);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        let lifetime = self.settings.patience;
        self.received.retain(|received| received.periods < lifetime);
        self.received.iter_mut().for_each(|received| received.periods += 1);
        self.continue_searches(context);
        self.start_period(context, true);
    }
}

impl<P: Peer> Search<P> {
    /// Creates the protocol with no searches or queries.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, begun: 0, own: Vec::new(), received: Vec::new() }
    }

    /// How many searches of this node are running.
    #[must_use]
    pub fn own(&self) -> usize {
        self.own.len()
    }

    /// How many queries of other nodes are remembered.
    #[must_use]
    pub fn received(&self) -> usize {
        self.received.len()
    }

    /// Starts a search: the paper's `QueryStart(query)`.
    fn start(
        &mut self,
        context: &mut Context<'_, P, Self>,
        tag: u8,
        text: Bytes,
        mode: Mode,
    ) -> Result<(), Failure> {
        if text.len() > MAX_QUERY {
            return Err(Failure::TooLong);
        }
        if !self.is_allowed(mode) {
            return Err(Failure::Reach);
        }
        if context.neighborhood().peers().is_empty() {
            return Err(Failure::NoNeighbor);
        }
        let is_taken = self.own.iter().any(|own| own.tag == tag);
        if is_taken || self.own.len() >= usize::from(self.settings.own) {
            return Err(Failure::TooMany);
        }
        let sequence = self.begun;
        let servers = Vec::new();
        self.begun += 1;
        let own = Own { sequence, tag, mode, text, ring: 0, periods: 0, servers };
        self.ask(context, &own);
        self.own.push(own);
        Ok(())
    }

    fn is_allowed(&self, mode: Mode) -> bool {
        let hops = match mode {
            Mode::Flood { ttl: hops, .. } | Mode::Walk { hops, .. } => hops,
            Mode::Rings { first: 0, .. } => 0,
            Mode::Rings { last, .. } => last,
        };
        let is_within = |value, most| (1..=most).contains(&value);
        is_within(hops, self.most_hops(mode.way()))
            && is_within(mode.copies(), self.settings.degree)
    }

    /// Sends the query for the current ring.
    fn ask(&self, context: &mut Context<'_, P, Self>, own: &Own<P>) {
        let Some(left) = own.mode.hops(own.ring) else { return };
        let id = Id { origin: context.me(), sequence: own.sequence };
        let ring = own.ring;
        let way = own.mode.way();
        let text = own.text.clone();
        let query = Message::Query { id, left, ring, way, text };
        let chosen = next_hops(context, own.mode.copies(), id.origin);
        context.send(query, &chosen);
    }

    /// At the end of a period, widens searches or ends them.
    fn continue_searches(&mut self, context: &mut Context<'_, P, Self>) {
        let mut own = core::mem::take(&mut self.own);
        own.retain_mut(|own| {
            own.periods = own.periods.saturating_add(1);
            if own.is_next_ring_due() {
                own.ring += 1;
                own.periods = 0;
                self.ask(context, own);
            }
            let goes_on = own.periods < self.settings.patience && !own.has_enough();
            if !goes_on {
                let tag = own.tag;
                let servers = own.servers.len() as u16;
                context.notify(Notice::Ended { tag, servers });
            }
            goes_on
        });
        self.own = own;
    }

    /// Reports a hit for a search of this node.
    fn on_own_hit(
        &mut self,
        context: &mut Context<'_, P, Self>,
        sequence: u64,
        server: P,
        hops: u8,
        results: Vec<Bytes>,
    ) -> Result<(), Refusal> {
        let own = self.own.iter_mut().find(|own| own.sequence == sequence);
        let own = own.ok_or(Refusal::Unasked)?;
        if results.is_empty() {
            return Err(Refusal::Results);
        }
        if own.servers.contains(&server) {
            return Err(Refusal::Repeated);
        }
        if own.servers.len() >= usize::from(self.settings.servers) {
            return Err(Refusal::Results);
        }
        own.servers.push(server);
        context.notify(Notice::Hit { tag: own.tag, server, hops, results });
        Ok(())
    }

    fn on_query(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        (id, left, ring): (Id<P>, u8, u8),
        way: Way,
        text: Bytes,
    ) -> Result<(), Refusal> {
        if left == 0 || left > self.most_hops(way) {
            return Err(Refusal::Hops);
        }
        if id.origin.names_no_process() {
            return Err(Refusal::NamesNobody);
        }
        let is_own = context.neighborhood().is_oneself(&id.origin);
        let known = self.received.iter_mut().find(|received| received.id == id);
        let goes_on = match known {
            Some(received) if ring > received.ring => {
                received.ring = ring;
                received.periods = 0;
                true
            }
            Some(received) => way == Way::Walk && received.count_return(),
            None if is_own => way == Way::Walk,
            None => {
                self.remember(id, from, ring)?;
                context.notify(Notice::Asked { id, text: text.clone() });
                true
            }
        };
        if goes_on && left > 1 {
            let query = Message::Query { id, left: left - 1, ring, way, text };
            self.pass_on(context, query, from, way);
        }
        Ok(())
    }

    fn remember(&mut self, id: Id<P>, from: P, ring: u8) -> Result<(), Refusal> {
        let is_new_from_one =
            |received: &&Received<P>| received.from == from && received.periods == 0;
        let of_one = self.received.iter().filter(is_new_from_one).count();
        if of_one >= usize::from(self.settings.from_one) {
            return Err(Refusal::Flooding);
        }
        if self.received.len() >= usize::from(self.settings.carried) {
            return Err(Refusal::NoRoom);
        }
        self.received.push(Received { id, from, ring, periods: 0, results: 0 });
        Ok(())
    }

    /// Forwards a query to random neighbours other than its sender (line 18).
    fn pass_on(&self, context: &mut Context<'_, P, Self>, query: Message<P>, from: P, way: Way) {
        let degree = match way {
            Way::Flood { degree } => degree.min(self.settings.degree),
            Way::Walk => 1,
        };
        let chosen = next_hops(context, degree, from);
        context.send(query, &chosen);
    }

    /// Sends this node's results back along the query's path: `send(QUERY-HIT, msg) to n`.
    fn send_back(
        &mut self,
        context: &mut Context<'_, P, Self>,
        id: Id<P>,
        mut results: Vec<Bytes>,
    ) {
        let asked = results.len();
        results.retain(|result| result.len() <= MAX_RESULT);
        results.truncate(MAX_RESULTS);
        let mut sent = 0;
        if let Ok(back) = self.reverse_hop(id, &results) {
            sent = results.len();
            context.send(Message::Hit { id, server: context.me(), hops: 1, results }, &[back]);
        }
        if sent < asked {
            context.notify(Notice::LeftOut { id, results: (asked - sent) as u32 });
        }
    }

    fn on_hit(
        &mut self,
        context: &mut Context<'_, P, Self>,
        id: Id<P>,
        server: P,
        hops: u8,
        results: Vec<Bytes>,
    ) -> Result<(), Refusal> {
        let most_hops = self.settings.max_ttl.max(self.settings.max_hops);
        if hops == 0 || hops > most_hops {
            return Err(Refusal::Hops);
        }
        if server.names_no_process() {
            return Err(Refusal::NamesNobody);
        }
        if id.origin == context.me() {
            return self.on_own_hit(context, id.sequence, server, hops, results);
        }
        if hops == most_hops {
            return Err(Refusal::Hops);
        }
        let back = self.reverse_hop(id, &results)?;
        context.send(Message::Hit { id, server, hops: hops + 1, results }, &[back]);
        Ok(())
    }

    /// The next hop on the reverse path. Counts the results against the query's limit.
    fn reverse_hop(&mut self, id: Id<P>, results: &[Bytes]) -> Result<P, Refusal> {
        let received = self.received.iter_mut().find(|received| received.id == id);
        let received = received.ok_or(Refusal::Unasked)?;
        let sum = received.results.saturating_add(results.len() as u16);
        if results.is_empty() || sum > self.settings.results {
            return Err(Refusal::Results);
        }
        received.results = sum;
        Ok(received.from)
    }

    /// The maximum number of hops of a query.
    fn most_hops(&self, way: Way) -> u8 {
        match way {
            Way::Flood { .. } => self.settings.max_ttl,
            Way::Walk => self.settings.max_hops,
        }
    }

    fn is_idle(&self) -> bool {
        self.own.is_empty() && self.received.is_empty()
    }

    /// Arms the periodic timer if the node `was_idle`, and now has a search or a remembered query.
    fn start_period(&self, context: &mut Context<'_, P, Self>, was_idle: bool) {
        if was_idle && !self.is_idle() {
            context.set_timer(self.settings.period, Period);
        }
    }
}

impl<P: Peer> Received<P> {
    /// Counts another visit of a walk to this node, and returns whether the walk may continue.
    ///
    /// The limit is 255 visits. With the default settings, a query reaches it only if the network
    /// duplicates messages. A walk needs at least three hops to return, so a walk of 32 hops visits
    /// a node at most 11 times. The 16 walks of one query thus make at most 176 visits.
    fn count_return(&mut self) -> bool {
        self.ring = self.ring.saturating_add(1);
        self.ring < u8::MAX
    }
}

impl<P: Peer> Own<P> {
    fn is_next_ring_due(&self) -> bool {
        let Mode::Rings { wait, .. } = self.mode else { return false };
        let is_next = self.ring.checked_add(1).is_some_and(|ring| self.mode.hops(ring).is_some());
        !self.has_enough() && is_next && self.periods >= wait.max(1)
    }

    /// Whether the search has found enough servers.
    fn has_enough(&self) -> bool {
        let Mode::Rings { enough, .. } = self.mode else { return false };
        self.servers.len() >= usize::from(enough)
    }
}
