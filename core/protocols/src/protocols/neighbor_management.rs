//! Failure detection and repair for a *partial view*: the small set of neighbours that a node
//! knows. This is Algorithm 4, automatic neighbour management, of the paper "The Art of Programming
//! Gossip-based Systems".
//!
//! A neighbour that stops replying is replaced with a peer that a random walk finds; such a walk is
//! called a *search*. Below, `∆` is the period, and `last[n]` is the time of the last ping from
//! neighbour `n`.
//!
//! ```text
//!  1: addTimer(∆, Heartbeat)
//!  3: function HeartBeat()
//!  4:   for all n ∈ GetNeighbors() do
//!  5:     if last[n] + TIMEOUT < Now() then     ▷ Ping not received
//!  6:       Failure(n)                          ▷ Remove neighbor
//!  7:     else
//!  8:       send(PING) to n                     ▷ Send new ping
//! 11:   addTimer(∆, Heartbeat)
//! 13: function PingHandler(n, msg)              ▷ Receive ping from n
//! 14:   if n ∈ GetNeighbors() then
//! 15:     last[n] ← Now()
//! 18: function Failure(n)                       ▷ Did not receive ping from n
//! 19:   removeNeighbor(n)
//! 20:   repeat                                  ▷ Find replacement neighbor
//! 21:     n ← RandomNode()                      ▷ Use random walk
//! 22:   until n ∉ GetNeighbors()
//! 23:   addNeighbor(n)
//! ```
//!
//! Differences from the paper:
//! - A ping gets a pong, and a neighbour is judged by its pongs. Views are not symmetric: a live
//!   neighbour may not have this node in its view, and would never ping it.
//! - Timeouts are counted in periods, from the first ping on.
//! - `RandomNode()` takes time and may fail. So this layer asks for a peer with [`Notice::Wanted`],
//!   and later receives [`Request::Candidate`] or [`Request::NotFound`]. The paper's loop would
//!   block a node that finds no peer; here a failed search is repeated in a later period. Searches
//!   continue until the view has `degree` neighbours.
//! - A leaving node notifies the nodes that ping it, since these have it in their views. The
//!   message names a neighbour as its replacement.
//!
//! **Staying connected.** A node must be able to reconnect to the cluster after a failure or an
//! attack. It uses three kinds of peers for this:
//! - *Seeds* (`contacts`) are configured. A node adds them when its view is empty. If its searches
//!   keep failing, it pings one of them, so that a few nodes that were cut off together find the
//!   others again.
//! - *Failed peers* are remembered by the view ([`Neighborhood`](rumormill_contract::Neighborhood)). One of them
//!   is pinged in each period, which heals partitions. The peer may have restarted, so the ping is
//!   addressed to any *epoch*, that is, to whichever process now has the address.
//! - *Former neighbours* (`acquaintances`) left the view without failing. This happens all the
//!   time, because the peer sampling layer swaps view entries with other nodes (a *shuffle*). One
//!   former neighbour is pinged when the view is empty or searches keep failing. Otherwise an
//!   attacker could isolate a node by replacing all its neighbours with fake ones.
//!
//! Each such peer that replies becomes a neighbour, and replaces another one if the view is full.

use alloc::vec::Vec;

use rumormill_contract::{Change, Context, Peer, Peers, Protocol, Ticks, as_set, wire_by_serde};
use serde::{Deserialize, Serialize};

/// Pings the neighbours of a partial view, and replaces those that fail.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct NeighborManagement<P: Peer> {
    settings: Settings,
    /// The seeds.
    #[serde(rename = "contacts", serialize_with = "as_set")]
    seeds: Vec<P>,
    /// The neighbours, and for how many periods each has not answered.
    #[serde(serialize_with = "as_set")]
    neighbors: Vec<Silence<P>>,
    /// The nodes that ping this one, each with the number of periods since its last ping.
    #[serde(serialize_with = "as_set")]
    watchers: Vec<Silence<P>>,
    /// How many searches are running.
    searches: u8,
    /// For how many periods neighbours have been missing although searches ran.
    in_vain: u8,
    /// The latest former neighbours, oldest first. Each had answered a ping, and left the view
    /// without failing.
    acquaintances: Vec<P>,
    /// The non-neighbours that were pinged in this period: a failed peer, a seed and a former
    /// neighbour.
    #[serde(serialize_with = "as_set")]
    asked: Vec<P>,
}

/// The settings of neighbour management. [`Settings::keeping`] returns the defaults.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The ping interval. It must be longer than a round trip.
    pub period: Ticks,
    /// The number of missed pings after which a neighbour is removed; at least 1. A seed is also
    /// pinged after searches have failed for this many periods.
    pub patience: u8,
    /// The target number of neighbours; at most the capacity of the view.
    pub degree: u32,
    /// The maximum number of concurrent searches for a neighbour.
    pub searches: u8,
    /// The maximum number of pinging nodes that are remembered, to be notified when this node
    /// leaves.
    pub watchers: u16,
    /// The maximum number of former neighbours that are remembered.
    pub acquaintances: u16,
}

impl Settings {
    /// The default settings for a view of `view` neighbours, which are pinged in each `period`. A
    /// period must be several round trips long.
    ///
    /// The paper gives no values for `∆` and `TIMEOUT`, so all of these are our choice:
    ///
    /// | setting | value | reason |
    /// |---|---|---|
    /// | `patience` | 3 | Two lost pings in a row do not remove a live neighbour. |
    /// | `degree` | `view` | The view is kept full. |
    /// | `searches` | `view`, at most 8 | A newcomer does not flood the cluster, and can still fill a view of twenty in three periods. |
    /// | `watchers` | 4 × `view` | About `view` peers ping a node at any moment. Each ping is remembered for three periods, during which shuffles replace some of those peers. |
    /// | `acquaintances` | `view` | A node remembers its former neighbours even if an attacker replaces its whole view. |
    #[must_use]
    pub fn keeping(view: u32, period: Ticks) -> Self {
        let slots = u16::try_from(view).unwrap_or(u16::MAX);
        Self {
            period,
            patience: 3,
            degree: view,
            searches: view.min(8) as u8,
            watchers: slots.saturating_mul(4),
            acquaintances: slots,
        }
    }
}

/// A peer, and for how many periods it has been silent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Silence<P: Peer> {
    peer: P,
    periods: u8,
    /// Whether the peer has ever replied; always false if former neighbours are not remembered.
    has_answered: bool,
}

impl<P: Peer> Silence<P> {
    fn new(peer: P) -> Self {
        Self { peer, periods: 0, has_answered: false }
    }
}

/// The messages between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Asks whether the receiver is running.
    Ping,
    /// The reply to a ping.
    Pong,
    /// The sender is leaving.
    Leave {
        /// A neighbour that can replace it.
        instead: Option<P>,
    },
}

wire_by_serde!(<P> Message<P>);

/// The requests of the application, or of another layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// A search has found this peer.
    Candidate(P),
    /// A search has failed.
    NotFound,
    /// Announces a graceful leave to the nodes that know this one. Stop the node afterwards.
    Leave,
}

/// The notices of this layer, some of which ask for a response.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Requests another neighbour. Answer with [`Request::Candidate`] or [`Request::NotFound`].
    Wanted,
    /// A neighbour has timed out, and was removed.
    Failed(P),
    /// A neighbour has left, and was removed.
    Left(P),
    /// A message was rejected.
    Refused {
        /// The sender.
        from: P,
        /// The reason.
        refusal: Refusal,
    },
}

/// Why a message is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The pong matches no outstanding ping.
    #[error("no ping awaits this answer")]
    Unasked,
    /// The sender is leaving, but is not a neighbour and has not pinged this node.
    #[error("it leaves, but it is no neighbour")]
    NoNeighbor,
    /// More than [`Settings::watchers`] nodes ping this node. The excess nodes get a pong, but will
    /// not be notified when this node leaves.
    #[error("too many processes ping this one")]
    TooManyWatchers,
    /// A later epoch of the sender is known: it has restarted since.
    #[error("a later life of the sender is known")]
    EarlierLife,
    /// The replacement that a leaving node names has no epoch, or an unusable address.
    #[error("the replacement is no process")]
    NamesNobody,
}

/// The heartbeat timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

impl<P: Peer> Protocol<P> for NeighborManagement<P> {
    type Message = Message<P>;
    type Timer = Period;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        let first = context.neighborhood().peers().iter();
        self.neighbors = first.map(|&peer| Silence::new(peer)).collect();
        self.add_seeds(context);
        context.set_timer(self.settings.period, Period);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        context.set_timer(self.settings.period, Period);
        self.asked.clear();
        self.ping_a_failed_peer(context);
        self.ping_an_acquaintance(context);
        self.add_seeds(context);
        self.heartbeat(context);
        self.forget_watchers();
        self.search(context);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let handled = match message {
            Message::Ping => self.on_ping(context, from),
            Message::Pong => self.on_pong(context, from),
            Message::Leave { instead } => self.on_leave(context, from, instead),
        };
        if let Err(refusal) = handled {
            context.notify(Notice::Refused { from, refusal });
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Candidate(peer) => {
                self.searches = self.searches.saturating_sub(1);
                self.add_if_missing(context, peer);
            }
            Request::NotFound => self.searches = self.searches.saturating_sub(1),
            Request::Leave => self.leave(context),
        }
    }

    fn on_neighbor(&mut self, context: &mut Context<'_, P, Self>, change: Change<P>) {
        match change {
            Change::Up(peer) if self.neighbors.iter().any(|known| known.peer == peer) => {}
            Change::Up(peer) => {
                self.acquaintances.retain(|known| !peer.answers_for(known));
                self.neighbors.push(Silence::new(peer));
            }
            Change::Down(gone) => {
                let index = self.neighbors.iter().position(|known| known.peer == gone);
                let known = index.map(|index| self.neighbors.remove(index));
                if known.is_some_and(|known| known.has_answered) {
                    self.remember_acquaintance(context, gone);
                }
            }
        }
    }
}

impl<P: Peer> NeighborManagement<P> {
    /// Creates the protocol with seeds, which are added whenever the view is empty.
    #[must_use]
    pub fn new(settings: Settings, seeds: Vec<P>) -> Self {
        Self {
            settings,
            seeds,
            neighbors: Vec::new(),
            watchers: Vec::new(),
            searches: 0,
            in_vain: 0,
            acquaintances: Vec::new(),
            asked: Vec::new(),
        }
    }

    /// The neighbours: all peers of the view.
    pub fn neighbors(&self) -> impl Iterator<Item = P> + '_ {
        self.neighbors.iter().map(|known| known.peer)
    }

    /// How many searches are running.
    #[must_use]
    pub fn searches(&self) -> u8 {
        self.searches
    }

    /// How many pinging nodes are remembered.
    #[must_use]
    pub fn watchers(&self) -> usize {
        self.watchers.len()
    }

    /// The latest former neighbours, oldest first. Each had answered a ping, and left the view
    /// without failing.
    #[must_use]
    pub fn acquaintances(&self) -> &[P] {
        &self.acquaintances
    }

    /// Pings the neighbours, and removes those that have been silent for too long. The number of
    /// view changes per event is limited, so some removals may have to wait for the next period.
    fn heartbeat(&mut self, context: &mut Context<'_, P, Self>) {
        for known in &mut self.neighbors {
            if known.periods < self.settings.patience {
                known.periods += 1;
                context.send(Message::Ping, &[known.peer]);
            } else if context.remove_failed(known.peer) {
                context.notify(Notice::Failed(known.peer));
            }
        }
    }

    fn on_ping(&mut self, context: &mut Context<'_, P, Self>, from: P) -> Result<(), Refusal> {
        context.send(Message::Pong, &[from]);
        if context.neighborhood().knows_later(&from)
            || self.watchers.iter().any(|known| known.peer.supersedes(&from))
        {
            return Err(Refusal::EarlierLife);
        }
        self.watchers.retain(|known| !from.answers_for(&known.peer));
        if self.watchers.len() < usize::from(self.settings.watchers) {
            self.watchers.push(Silence::new(from));
        } else if self.settings.watchers > 0 {
            return Err(Refusal::TooManyWatchers);
        }
        Ok(())
    }

    fn on_pong(&mut self, context: &mut Context<'_, P, Self>, from: P) -> Result<(), Refusal> {
        if let Some(index) = self.asked.iter().position(|asked| from.answers_for(asked)) {
            self.asked.remove(index);
            self.add_answering(context, from);
            return Ok(());
        }
        let mut pinged = self.neighbors.iter_mut().filter(|known| known.periods > 0);
        let known = pinged.find(|known| from.answers_for(&known.peer)).ok_or(Refusal::Unasked)?;
        known.periods = 0;
        known.has_answered = self.settings.acquaintances > 0;
        Ok(())
    }

    fn on_leave(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        instead: Option<P>,
    ) -> Result<(), Refusal> {
        let watcher = self.watchers.iter().position(|known| known.peer == from);
        watcher.map(|index| self.watchers.remove(index));
        if context.remove_failed(from) {
            context.notify(Notice::Left(from));
            match instead {
                Some(peer) if peer.names_no_process() => return Err(Refusal::NamesNobody),
                Some(peer) => self.add_if_missing(context, peer),
                None => {}
            }
        } else if watcher.is_none() {
            return Err(Refusal::NoNeighbor);
        }
        Ok(())
    }

    /// Adds `peer` to the view if the view has fewer than `degree` neighbours (line 23).
    fn add_if_missing(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        if self.missing(context) > 0 && context.add_neighbor(peer).is_ok() {
            self.in_vain = 0;
        }
    }

    /// Starts searches until there is one per missing neighbour, up to the configured limit. If
    /// searches keep failing, runs only one at a time, and also pings a seed.
    fn search(&mut self, context: &mut Context<'_, P, Self>) {
        let missing = self.missing(context);
        let searches_fail = self.searches_fail();
        let longer = self.in_vain.saturating_add(1).min(self.settings.patience);
        self.in_vain = if missing == 0 { 0 } else { longer };
        if missing == 0 || context.neighborhood().peers().is_empty() {
            return;
        }
        let most =
            if searches_fail { self.settings.searches.min(1) } else { self.settings.searches };
        for _ in self.searches..most.min(u8::try_from(missing).unwrap_or(u8::MAX)) {
            self.searches += 1;
            context.notify(Notice::Wanted);
        }
        if searches_fail {
            self.ping_a_seed(context);
        }
    }

    fn searches_fail(&self) -> bool {
        self.in_vain >= self.settings.patience
    }

    fn missing(&self, context: &Context<'_, P, Self>) -> u32 {
        let view = context.neighborhood();
        let degree = self.settings.degree.min(view.capacity());
        degree.saturating_sub(view.peers().len() as u32)
    }

    /// Adds seeds if the view is empty.
    fn add_seeds(&mut self, context: &mut Context<'_, P, Self>) {
        if context.neighborhood().peers().is_empty() {
            let chosen: Peers<P> = context.choose(&self.seeds, self.settings.degree as usize);
            for seed in chosen {
                let _oneself_or_twice = context.add_neighbor(seed);
            }
        }
    }

    /// Pings a seed: it may know the rest of the cluster if searches find no peer.
    fn ping_a_seed(&mut self, context: &mut Context<'_, P, Self>) {
        let view = context.neighborhood();
        let may_help = |seed: &P| !view.knows(seed) && !view.is_oneself(seed);
        let others: Vec<P> = self.seeds.iter().copied().filter(may_help).collect();
        self.ping_one_of(context, &others);
    }

    /// Pings a failed peer, in any epoch. After a partition the peers on the other side are still
    /// running. One reply is enough: shuffles then merge the two overlays.
    fn ping_a_failed_peer(&mut self, context: &mut Context<'_, P, Self>) {
        let failed: Vec<P> = context.neighborhood().failed().iter().map(P::to_contact).collect();
        self.ping_one_of(context, &failed);
    }

    /// Pings a former neighbour if the view is empty or searches keep failing. This is a way back
    /// to the cluster if an attacker has filled the view with fake peers.
    fn ping_an_acquaintance(&mut self, context: &mut Context<'_, P, Self>) {
        if self.searches_fail() || context.neighborhood().peers().is_empty() {
            let acquaintances = core::mem::take(&mut self.acquaintances);
            self.ping_one_of(context, &acquaintances);
            self.acquaintances = acquaintances;
        }
    }

    /// Remembers a peer that was removed from the view, unless the peer has failed, left or
    /// restarted.
    fn remember_acquaintance(&mut self, context: &Context<'_, P, Self>, gone: P) {
        let view = context.neighborhood();
        if view.has_failed(&gone) || view.knows(&gone) || self.acquaintances.contains(&gone) {
            return;
        }
        if self.acquaintances.len() >= usize::from(self.settings.acquaintances) {
            self.acquaintances.remove(0);
        }
        self.acquaintances.push(gone);
    }

    /// Pings one of these peers, which are not neighbours.
    fn ping_one_of(&mut self, context: &mut Context<'_, P, Self>, peers: &[P]) {
        let chosen = context.choose(peers, 1);
        self.asked.extend(&chosen);
        context.send(Message::Ping, &chosen);
    }

    /// Adds a peer that has answered. It replaces a neighbour if the view is full.
    fn add_answering(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        if context.neighborhood().knows(&peer) {
            return;
        }
        if self.missing(context) == 0 {
            for gone in context.neighbors(1) {
                context.remove_neighbor(gone);
            }
        }
        self.add_if_missing(context, peer);
    }

    fn forget_watchers(&mut self) {
        self.watchers.retain(|known| known.periods < self.settings.patience);
        self.watchers.iter_mut().for_each(|known| known.periods += 1);
    }

    /// Notifies the nodes that have this one in their views, and names a replacement to each. Then
    /// notifies the remaining neighbours.
    fn leave(&mut self, context: &mut Context<'_, P, Self>) {
        let neighbors = context.neighborhood().peers().to_vec();
        for &Silence { peer: watcher, .. } in &self.watchers {
            let may_follow = |peer: &P| *peer != watcher && !peer.is_contact();
            let others: Vec<P> = neighbors.iter().copied().filter(may_follow).collect();
            let instead = context.choose(&others, 1).first().copied();
            context.send(Message::Leave { instead }, &[watcher]);
        }
        let is_informed = |peer: &P| self.watchers.iter().any(|watcher| watcher.peer == *peer);
        let rest: Vec<P> = neighbors.into_iter().filter(|peer| !is_informed(peer)).collect();
        context.send(Message::Leave { instead: None }, &rest);
    }
}
