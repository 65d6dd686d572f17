//! Algorithm 8 (CYCLON) of "The Art of Programming Gossip-based Systems", transcribed with its
//! errors.
//!
//! In a *shuffle*, two processes exchange some entries of their *views* (neighbour lists). In the
//! listing, `p` is the local process, `q` is its partner, and `GetNeighbors(ℓ)` returns up to `ℓ`
//! random neighbours.
//!
//! ```text
//!  1: addTimer(ShuffleStart(), 60s)
//!  2: addMsgHandler(SHUFFLE, Shuffle)
//!  3: ℓ ← shuffle length
//!
//!  4: function ShuffleStart(query)              ▷ Start shuffling neighbors
//!  5:   peers ← GetNeighbors(ℓ)
//!  6:   q ← Random(peers)
//!  7:   peers ← peers \ {q} ∪ {p}
//!  8:   msg[newpeers] ← peers
//!  9:   msg[origin] ← p
//! 10:   send(SHUFFLE, msg) to q
//! 11: end function
//!
//! 12: function Shuffle(n, msg)                  ▷ Receive shuffling request from n
//! 13:   new ← msg[newpeers]
//! 14:   origin ← msg[origin]
//! 15:   if origin = p then                      ▷ This is the reply
//! 16:     old ← msg[oldpeers]
//! 17:   else                                    ▷ This is the request
//! 18:     old ← GetNeighbors(ℓ)
//! 19:     msg[newpeers] ← new
//! 20:     msg[oldpeers] ← old
//! 21:     send(SHUFFLE, msg) to n
//! 22:   end if
//! 23:   new ← new \ {p}
//! 24:   for all ni ∈ new do
//! 25:     addNeighbor(ni)
//! 26:   end for
//! 27:   for all ni ∈ old do
//! 28:     if |GetNeighbors()| > MAX-DEGREE then
//! 29:       removeNeighbor(ni)
//! 30:     end if
//! 31:   end for
//! 32: end function
//! ```
//!
//! The listing is ambiguous in places. A *charitable* reading is what the authors probably meant:
//! - As printed, line 1 calls `ShuffleStart` at once, instead of passing it to `addTimer`
//!   ([`Starts::Called`]). There are two charitable readings. The timer fires once, after 60 s
//!   ([`Starts::Once`]), or it fires every 60 s ([`Starts::Periodic`]).
//! - Line 19 copies the request's `newpeers` into the reply. The process that began the shuffle
//!   (its *origin*) thus gets its own entries back ([`Reply::AsPrinted`]). In the charitable
//!   reading, `new` and `old` are swapped in lines 19 and 20. The origin then gets its partner's
//!   entries, and may remove its own ([`Reply::Exchanged`]).
//! - A process without neighbours has no `q`, and sends nothing.
//! - A view contains no peer twice. It can grow beyond MAX-DEGREE peers, since only line 28
//!   enforces that limit.

use rumormill_contract::{Context, Never, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

/// The shuffle period. One tick stands for the listing's 60 s.
const PERIOD: Ticks = Ticks(1);

/// CYCLON, as printed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Cyclon {
    settings: Settings,
}

/// The parameters that the paper leaves open, and the corrections of its errors.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The shuffle length, ℓ in the listing.
    pub length: u8,
    /// The intended maximum size of a view, MAX-DEGREE in the listing.
    pub max_degree: u8,
    /// When shuffles start: the reading of line 1.
    pub starts: Starts,
    /// The content of the reply: the reading of line 19.
    pub reply: Reply,
}

/// The reading of line 1.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Starts {
    /// One shuffle, when the process starts.
    Called,
    /// One shuffle, after 60 s.
    Once,
    /// A shuffle every 60 s.
    Periodic,
}

/// The reading of line 19.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The origin receives the entries that it has sent.
    AsPrinted,
    /// The origin receives random entries from its partner's view. They may replace the entries
    /// that the origin has sent.
    Exchanged,
}

/// `SHUFFLE`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Shuffle<P: Peer> {
    /// `msg[newpeers]`.
    pub new_peers: Vec<P>,
    /// `msg[oldpeers]`, empty in a request.
    pub old_peers: Vec<P>,
    /// `msg[origin]`.
    pub origin: P,
}

/// The 60 s timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct ShuffleStart;

impl<P: Peer> Protocol<P> for Cyclon {
    type Message = Shuffle<P>;
    type Timer = ShuffleStart;
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        match self.settings.starts {
            Starts::Called => self.shuffle_start(context),
            Starts::Once | Starts::Periodic => context.set_timer(PERIOD, ShuffleStart),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, ShuffleStart: ShuffleStart) {
        if self.settings.starts == Starts::Periodic {
            context.set_timer(PERIOD, ShuffleStart);
        }
        self.shuffle_start(context);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Shuffle<P>) {
        self.shuffle(context, from, message);
    }
}

impl Cyclon {
    /// A process that has not shuffled yet.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings }
    }

    fn shuffle_start<P: Peer>(&self, context: &mut Context<'_, P, Self>) {
        let mut peers = context.neighbors(self.settings.length.into()).to_vec();
        let Some(&q) = context.choose(&peers, 1).first() else { return };
        peers.retain(|&peer| peer != q);
        peers.push(context.me());
        let msg = Shuffle { new_peers: peers, old_peers: Vec::new(), origin: context.me() };
        context.send(msg, &[q]);
    }

    fn shuffle<P: Peer>(&self, context: &mut Context<'_, P, Self>, n: P, msg: Shuffle<P>) {
        let (p, origin) = (context.me(), msg.origin);
        let (mut new, old) = if origin == p {
            (msg.new_peers, msg.old_peers)
        } else {
            let (new, old) = (msg.new_peers, context.neighbors(self.settings.length.into()));
            let (new_peers, old_peers) = match self.settings.reply {
                Reply::AsPrinted => (new.clone(), old.to_vec()),
                Reply::Exchanged => (old.to_vec(), new.clone()),
            };
            context.send(Shuffle { new_peers, old_peers, origin }, &[n]);
            (new, old.to_vec())
        };
        new.retain(|&peer| peer != p);
        for ni in new {
            let _a_present_peer_is_not_added_again = context.add_neighbor(ni);
        }
        for ni in old {
            if context.neighborhood().peers().len() > self.settings.max_degree.into() {
                context.remove_neighbor(ni);
            }
        }
    }
}
