//! Finds out which broadcasts were sent before this node was ready, so that a new node can skip
//! them. These broadcasts are the *history*.
//!
//! Each node's broadcasts form a *stream* of numbered *segments*, and that node is the stream's
//! *origin*. The *head* of a stream is the number of its next segment. A *digest* lists the heads
//! of several streams.
//!
//! ```text
//! after joining, repeat until all members have replied or the limit of rounds is reached
//!   ask three members for their digests          ▷ Digests also cover origins that have left
//!   ask each member for the head of its stream   ▷ Digests omit long-idle streams
//! on receiving heads during those rounds
//!   for each (origin, head): ends[origin] ← max(ends[origin], head)
//! ```
//!
//! The node becomes ready only after this search. So every segment of the history was sent before
//! the node was ready, and no clocks need to be compared. If a reply is lost, some old segments may
//! count as new, but never the reverse. At the other nodes, the
//! [broadcast](crate::protocols::streams) protocol answers the requests.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use rumormill_contract::{Context, Never, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::members;

/// The number of members asked for a digest in each round. Three allows for one lost reply and one
/// member that has only just joined.
const DIGESTS: usize = 3;

/// The maximum number of head requests per round, so that the replies fit into a socket's receive
/// buffer.
const BURST: usize = 512;

/// The end of the history; see the [module documentation](self).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct History<P: Peer> {
    settings: Settings,
    phase: Phase<P>,
    ends: BTreeMap<P, u64>,
}

/// The settings.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The length of a round.
    pub retry: Ticks,
    /// The maximum number of rounds.
    pub rounds: u8,
    /// The maximum number of streams whose history is tracked.
    pub origins: u16,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
enum Phase<P: Peer> {
    Joining,
    Asking { awaited: BTreeSet<P>, rounds: u8 },
    Known,
}

/// The messages.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Asks for the heads of all active streams.
    DigestRequest,
    /// Asks this member for the head of its own stream.
    HeadRequest(P),
    /// Reports the heads of some streams. A head is the number of the next segment that the
    /// stream's origin will send.
    Heads {
        /// The origins, with the numbers of their next segments.
        heads: Vec<(P, u64)>,
        /// Whether the message answers a [`HeadRequest`](Self::HeadRequest).
        is_reply: bool,
    },
}

/// The requests.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// The node has joined other members, or is a cluster of its own.
    Joined,
}

/// The only timer: the end of a round.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Round;

impl<P: Peer> History<P> {
    /// Creates the state of a node that has not joined. `skips` says whether the node skips
    /// broadcasts from before it was ready. If `skips` is false, the history is empty, and the node
    /// asks no member for it.
    #[must_use]
    pub fn new(settings: Settings, skips: bool) -> Self {
        let phase = if skips { Phase::Joining } else { Phase::Known };
        Self { settings, phase, ends: BTreeMap::new() }
    }

    /// Creates the state for a node that replaces this one. The new node inherits the history found
    /// so far, and searches again only if this node had not finished.
    #[must_use]
    pub fn successor(&self) -> Self {
        Self { ends: self.ends.clone(), ..Self::new(self.settings, !self.is_known()) }
    }

    /// Whether the history no longer grows.
    #[must_use]
    pub fn is_known(&self) -> bool {
        self.phase == Phase::Known
    }

    /// Whether this member has yet to reply.
    #[must_use]
    pub fn awaits(&self, member: &P) -> bool {
        matches!(&self.phase, Phase::Asking { awaited, .. } if awaited.contains(member))
    }

    /// The number of the first segment of `origin` that comes after the history.
    #[must_use]
    pub fn end(&self, origin: &P) -> u64 {
        self.ends.get(origin).copied().unwrap_or(0)
    }

    fn ask(&mut self, context: &mut Context<'_, P, Self>) {
        let Phase::Asking { awaited, rounds } = &mut self.phase else { return };
        if *rounds == self.settings.rounds || awaited.is_empty() {
            self.phase = Phase::Known;
            return;
        }
        *rounds += 1;
        let others = Vec::from_iter(members(context.neighborhood()));
        let sources = context.choose(&others, DIGESTS);
        context.send(Message::DigestRequest, &sources);
        for &member in awaited.iter().take(BURST) {
            context.send(Message::HeadRequest(member), &[member]);
        }
        context.set_timer(self.settings.retry, Round);
    }

    fn extend(&mut self, origin: P, next: u64) {
        let has_slot = self.end(&origin) > 0 || self.ends.len() < self.settings.origins.into();
        if next > self.end(&origin) && has_slot {
            self.ends.insert(origin, next);
        }
    }
}

impl<P: Peer> Protocol<P> for History<P> {
    type Message = Message<P>;
    type Timer = Round;
    type Request = Request;
    type Notice = Never;

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let Message::Heads { heads, is_reply } = message else { return };
        if !self.is_known() {
            heads.into_iter().for_each(|(origin, next)| self.extend(origin, next));
        }
        if let Phase::Asking { awaited, .. } = &mut self.phase
            && is_reply
            && awaited.remove(&from)
            && awaited.is_empty()
        {
            self.phase = Phase::Known;
            context.cancel_timer(Round);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, _: Round) {
        self.ask(context);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, Request::Joined: Request) {
        if self.phase == Phase::Joining {
            let awaited = members(context.neighborhood()).collect();
            self.phase = Phase::Asking { awaited, rounds: 0 };
            self.ask(context);
        }
    }
}
