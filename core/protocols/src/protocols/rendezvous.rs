//! Overlay merging: partial-view overlays that share a seed become one.
//!
//! A node knows only a bounded set of neighbours, its *view*, so it cannot tell that its overlay is
//! partitioned. It therefore keeps calling its *seeds*, the configured addresses through which it
//! joins (`contacts`). A seed adds callers from all partitions to its own view. The regular
//! exchange of neighbours then mixes the partitions.
//!
//! Below, `n` is the cluster size, `q` is a caller, and `pause[c]` is the mean number of periods
//! between calls to seed `c`. A node is *isolated* if its view is empty, or holds only configured
//! addresses that have never answered.
//!
//! ```text
//! every period
//!   for all seeds c that are not neighbours do
//!     with probability 1 / pause[c]
//!       send(CALL) to c
//!       pause[c] ← min(2 · pause[c], max(4, n / 8))
//! function Call(q)
//!   if the view is full, and no neighbour was replaced within a period then
//!     removeNeighbor(GetNeighbors(1))
//!   addNeighbor(q); send(ANSWER) to q
//! function Answer(c)
//!   if this node is isolated then addNeighbor(c)
//! ```
//!
//! In a large cluster, each of the `n` nodes calls once in `n / 8` periods. So a seed receives
//! about eight calls per period, whatever the size.
//!
//! Only an isolated caller adds the seed to its view. Otherwise the seed would end up in every
//! node's view.

use alloc::vec::Vec;

use rumormill_contract::{Context, Peer, Protocol, Ticks, as_set, wire_by_serde};
use serde::{Deserialize, Serialize};

/// The maximum backoff in a small cluster, in periods.
const PAUSE: u32 = 4;

/// The number of calls that a seed of a large cluster receives per period.
///
/// This is small compared with a seed's ordinary gossip traffic.
const CALLS: u32 = 8;

/// The number of unanswered calls after which a seed is reported as silent.
const SILENT_AFTER_CALLS: u8 = 3;

/// Merges overlays by calling this node's seeds, and answers the calls of others.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Rendezvous<P: Peer> {
    period: Ticks,
    #[serde(rename = "contacts", serialize_with = "as_set")]
    seeds: Vec<Seed<P>>,
    /// The maximum backoff, in periods.
    longest: u32,
    /// Whether a caller has replaced a neighbour within the last period.
    is_resting: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Seed<P: Peer> {
    peer: P,
    /// The mean number of periods until the next call.
    pause: u32,
    /// The number of unanswered calls to the seed. `None` means that counting has stopped, because
    /// the seed has answered, is a neighbour, or was already reported as silent.
    calls: Option<u8>,
}

/// The messages between nodes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Announces the sender to one of its seeds.
    Call,
    /// Answers a call.
    Answer,
}

wire_by_serde!(Message);

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The next period begins. Armed only if there are seeds.
    Period,
    /// The cooldown has ended: the next caller may replace a neighbour.
    Rested,
}

/// The requests of the application, or of another layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Replaces the seeds, for example after their host names were resolved again.
    Contacts(Vec<P>),
    /// Sets an upper bound on the cluster size.
    Size(u32),
}

/// The notices of this layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// This seed has never replied. The node keeps calling it.
    Silent(P),
    /// Passes [`Request::Size`] on to the next layer that needs it.
    Size(u32),
}

impl<P: Peer> Protocol<P> for Rendezvous<P> {
    type Message = Message;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        self.call(context);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Period => self.call(context),
            Timer::Rested => self.is_resting = false,
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        match message {
            Message::Call => {
                self.admit(context, from);
                context.send(Message::Answer, &[from]);
            }
            Message::Answer => {
                let called = self.seeds.iter_mut().find(|it| from.answers_for(&it.peer));
                let Some(seed) = called else { return };
                seed.calls = None;
                if context.neighborhood().peers().iter().all(P::is_contact) {
                    self.admit(context, from);
                }
            }
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Contacts(peers) => {
                self.seeds = seeds(peers);
                self.call(context);
            }
            Request::Size(size) => {
                self.longest = PAUSE.max(size / CALLS);
                context.notify(Notice::Size(size));
            }
        }
    }
}

impl<P: Peer> Rendezvous<P> {
    /// Creates the protocol with these seeds. `period` must be longer than a round trip.
    #[must_use]
    pub fn new(period: Ticks, peers: impl IntoIterator<Item = P>) -> Self {
        Self { period, seeds: seeds(peers), longest: PAUSE, is_resting: false }
    }

    fn call(&mut self, context: &mut Context<'_, P, Self>) {
        for Seed { peer, pause, calls } in &mut self.seeds {
            let view = context.neighborhood();
            let is_it = |known: &P| !known.is_contact() && known.answers_for(peer);
            if view.is_oneself(peer) || view.peers().iter().any(is_it) {
                *calls = None;
                continue;
            }
            if calls.take_if(|calls| *calls >= SILENT_AFTER_CALLS).is_some() {
                context.notify(Notice::Silent(*peer));
            }
            *pause = self.longest.min(*pause);
            if context.random(*pause) == 0 {
                context.send(Message::Call, &[*peer]);
                *pause = self.longest.min(pause.saturating_mul(2));
                *calls = calls.map(|calls| calls + 1);
            }
        }
        if !self.seeds.is_empty() {
            context.set_timer(self.period, Timer::Period);
        }
    }

    /// Adds `peer` as a neighbour. If the view is full, `peer` replaces a random neighbour. At most
    /// one neighbour is replaced per period.
    fn admit(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        let view = context.neighborhood();
        if view.is_oneself(&peer) || view.knows(&peer) {
            return;
        }
        if view.room() == 0 && !self.is_resting {
            for replaced in context.neighbors(1) {
                context.remove_neighbor(replaced);
            }
            self.is_resting = true;
            context.set_timer(self.period, Timer::Rested);
        }
        let _full = context.add_neighbor(peer);
    }
}

/// The initial state of these seeds, without duplicates.
fn seeds<P: Peer>(peers: impl IntoIterator<Item = P>) -> Vec<Seed<P>> {
    let mut seeds = Vec::new();
    for seed in peers.into_iter().map(|peer| Seed { peer, pause: 1, calls: Some(0) }) {
        if !seeds.contains(&seed) {
            seeds.push(seed);
        }
    }
    seeds
}
