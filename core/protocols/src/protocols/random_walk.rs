//! Node sampling by random walks of fixed length: Algorithm 6 of the paper "The Art of Programming
//! Gossip-based Systems".
//!
//! A walk starts at its *origin*, `p` below, and hops from each node to a random neighbour. The
//! last node reports to the origin, which thereby learns of a random node. A node's *view* is its
//! set of neighbours, and its *degree* is their number.
//!
//! ```text
//!  3: function WalkStart(distance)            ▷ Start random walk
//!  4:   msg[hops] ← distance
//!  5:   msg[origin] ← p
//!  6:   msg[path] ← []
//!  7:   send(WALK, msg) to GetNeighbors(1)
//!  9: function Walk(n, msg)                   ▷ Receive msg from n
//! 12:   hops ← hops − 1
//! 13:   path ← [path, self()]
//! 16:   if hops = 0 then
//! 17:     send(WALK-DONE, msg) to msg[origin]
//! 18:   else
//! 19:     send(WALK, msg) to GetNeighbors(1)
//! 22: function WalkDone(n, msg)               ▷ Return from random walk
//! ```
//!
//! Differences from the paper:
//! - A distance of 0 would underflow, and an unbounded one would never end. Both are rejected.
//! - The paper's `WalkDone` uses the sampled node directly. Here [`Notice::Ended`] reports that
//!   node to the layer that requested the walk. The sampled node may be the origin itself, or one
//!   of its neighbours.
//! - Each hop is acknowledged, and retransmitted if necessary. The first retransmissions go to the
//!   same neighbour, which detects duplicates. Later ones go to another neighbour. If only the
//!   acknowledgements were lost, both neighbours continue the walk: it *forks*. The origin then
//!   uses the first report. Reports are retransmitted too.
//! - A node without neighbours ends the walk early instead of dropping it.
//! - Recording the *path*, the list of visited nodes, is optional, and its length is bounded. Any
//!   visited node can forge the path.
//! - In [`Mode::Metropolis`] a neighbour of degree `d` accepts the walk with probability
//!   `min(1, degree of the sender / d)`. Otherwise the walk stays where it is, which also counts as
//!   a hop (Metropolis and Hastings).
//!
//! **Uniformity.** Suppose first that links are symmetric. A plain walk then favours nodes with
//! many neighbours, however long it is. A long enough Metropolis-Hastings walk ends at every node
//! with the same probability. Real views are not symmetric, so neither kind of walk is uniform:
//! both favour nodes that appear in many views.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::num::NonZeroU16;

use rumormill_contract::{Bias, Context, Peer, Protocol, Ticks, as_set};
use serde::{Deserialize, Serialize};

pub mod message;

pub use crate::protocols::random_walk::message::{Hop, MAX_PATH, Message, Mode, Walk};

/// Starts random walks, and forwards those of other nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct RandomWalk<P: Peer> {
    settings: Settings,
    /// The sequence number of the next walk that starts here.
    next: u16,
    /// The walks that started here and have not ended.
    #[serde(serialize_with = "as_set")]
    awaited: Vec<Awaited>,
    /// The messages that were sent and are not acknowledged.
    #[serde(serialize_with = "as_set")]
    carried: Vec<Carried<P>>,
    /// The latest hops received, for duplicate detection: the sender, the hop, and whether it was
    /// accepted.
    taken: VecDeque<(P, Hop<P>, bool)>,
}

/// The limits of walks. All nodes of a cluster use the same settings. [`Settings::every`] returns
/// the defaults.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The default number of hops; at least 1.
    pub distance: u8,
    /// The maximum number of hops of a walk. A longer one is rejected.
    pub max_distance: u8,
    /// The length of a period. A message that is not acknowledged within one is retransmitted.
    pub period: Ticks,
    /// The number of retransmissions to the same neighbour before another one is tried. With 0,
    /// hops are not acknowledged, and a lost message ends the walk.
    pub retries: u8,
    /// The number of other neighbours that are tried if one does not reply.
    pub detours: u8,
    /// The origin's timeout for a walk, in periods; at least 1.
    pub patience: u8,
    /// The maximum number of concurrent walks that this node starts.
    pub started: u8,
    /// The maximum number of unacknowledged hops, and of received hops that are remembered for
    /// duplicate detection.
    pub carried: u16,
    /// The maximum length of the recorded path, at most [`MAX_PATH`]. 0 disables recording.
    pub path: u8,
    /// The modulus of an origin's sequence numbers. It must be greater than `started`.
    pub numbers: NonZeroU16,
}

impl Settings {
    /// The default settings, with `period` between two retransmissions of a hop. A period must be
    /// longer than a round trip.
    ///
    /// The paper records the path, leaves the distance to the caller, and has no limits. So all of
    /// these values are our choice:
    ///
    /// | setting | value | reason |
    /// |---|---|---|
    /// | `distance` | 8 | Among a million nodes with twenty random neighbours each, the typical distance is only ln 10⁶ / ln 20 = 4.6 hops. |
    /// | `max_distance` | 64 | A caller can ask for longer walks, but a forged walk causes little work. |
    /// | `retries` | 1 | A single lost message does not change the walk's course. |
    /// | `detours` | 2 | A hop survives two failed neighbours. |
    /// | `patience` | 32 | Each of the 8 hops has time for a retransmission and a detour. |
    /// | `started` | 16 | By default, neighbour management needs up to 8 walks. As many remain for other callers. |
    /// | `carried` | 64 | A node can carry its own walks, and three times as many of other nodes. |
    /// | `path` | [`MAX_PATH`] | As much of the path is recorded as fits into a datagram. |
    /// | `numbers` | 65,535 | A late report is unlikely to match a newer walk. |
    #[must_use]
    pub fn every(period: Ticks) -> Self {
        Self {
            distance: 8,
            max_distance: 64,
            period,
            retries: 1,
            detours: 2,
            patience: 32,
            started: 16,
            carried: 64,
            path: MAX_PATH as u8,
            numbers: NonZeroU16::MAX,
        }
    }
}

/// Starts a walk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request {
    /// An identifier of the caller's choice. The notice about the walk's end or failure repeats it.
    pub tag: u8,
    /// The number of hops.
    pub distance: Distance,
    /// How each hop is chosen.
    pub mode: Mode,
}

/// The number of hops of a walk.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Distance {
    /// [`Settings::distance`].
    Usual,
    /// Exactly this many hops.
    Exactly(u8),
    /// Alternates between the default distance and one hop more, up to [`Settings::max_distance`].
    /// Walks of a fixed length cannot reach every node of a bipartite graph. In a cluster of two,
    /// for example, every walk of even length ends at its origin.
    InTurns,
}

/// The notices of this layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// A walk of this node has ended.
    Ended {
        /// The tag of its request.
        tag: u8,
        /// The node at which it ended. This may be a neighbour, or this node itself.
        at: P,
        /// How many hops were left. It is not 0 if the walk came to a node without neighbours.
        left: u8,
        /// The nodes that it visited, up to [`Settings::path`].
        path: Vec<P>,
    },
    /// A walk of this node has failed.
    Failed {
        /// The tag of its request.
        tag: u8,
        /// The reason.
        failure: Failure,
    },
    /// A message was rejected.
    Refused {
        /// The sender.
        from: P,
        /// The reason.
        refusal: Refusal,
    },
}

/// Why a walk has failed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// The number of hops is 0 or exceeds [`Settings::max_distance`].
    #[error("invalid walk length; use 1 to `max_distance` hops")]
    Distance,
    /// The view is empty.
    #[error("this node has no neighbours; wait until it has joined a cluster")]
    NoNeighbor,
    /// The limit on concurrent walks is reached.
    #[error("too many walks are in progress; wait for one to end")]
    TooMany,
    /// No report arrived in time.
    #[error("the walk timed out")]
    Lost,
}

/// Why a message is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The walk has no hop left, or more than allowed.
    #[error("a walk has from 1 to `max_distance` hops left")]
    Distance,
    /// The path is too long.
    #[error("the path is longer than is allowed")]
    Path,
    /// Too many hops wait for an acknowledgement.
    #[error("there is no room for another walk")]
    NoRoom,
    /// The reply matches no outstanding message.
    #[error("no message awaits this answer")]
    Unasked,
    /// The origin, or a node on the path, does not identify a process: it is a bare address, or its
    /// address is unusable.
    #[error("the origin or the path names no process")]
    NamesNobody,
}

/// The retransmission timer. Armed while a reply is outstanding.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

/// A walk of this node that has not ended.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Awaited {
    number: u16,
    tag: u8,
    /// How many periods ago it started.
    periods: u8,
}

/// A message that is not acknowledged yet: a walk, or the report of its end.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Carried<P: Peer> {
    #[serde(rename = "letter")]
    message: Message<P>,
    to: P,
    /// The number of retransmissions to the same neighbour.
    retried: u8,
    /// How many neighbours did not answer.
    detours: u8,
    /// Whether the timer has fired since the message was first sent. Retransmission starts at the
    /// second firing, so that at least one whole period has passed.
    overdue: bool,
}

impl<P: Peer> Protocol<P> for RandomWalk<P> {
    type Message = Message<P>;
    type Timer = Period;
    type Request = Request;
    type Notice = Notice<P>;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request) {
        let tag = request.tag;
        if let Err(failure) = self.start(context, request) {
            context.notify(Notice::Failed { tag, failure });
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let was_idle = self.is_idle();
        let handled = match message {
            Message::Walk(walk) => self.on_walk(context, from, walk),
            Message::Taken(hop) => self.acknowledged(from, hop).map(|_| ()),
            Message::Stays(hop) => self.on_stay(context, from, hop),
            Message::End { number, left, path } => self.on_end(context, from, number, left, path),
            Message::Heard { number } => self.on_heard(from, number),
        };
        if let Err(refusal) = handled {
            context.notify(Notice::Refused { from, refusal });
        }
        self.start_period(context, was_idle);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        let mut carried = core::mem::take(&mut self.carried);
        carried.retain_mut(|carried| self.try_again(context, carried));
        self.carried = carried;
        self.drop_overdue_walks(context);
        self.start_period(context, true);
    }
}

impl<P: Peer> RandomWalk<P> {
    /// Creates the protocol with no walks.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let awaited = Vec::new();
        let carried = Vec::new();
        let taken = VecDeque::new();
        Self { settings, next: 0, awaited, carried, taken }
    }

    /// How many walks of this node are running.
    #[must_use]
    pub fn awaited(&self) -> usize {
        self.awaited.len()
    }

    /// The number of unacknowledged hops, and of received hops that are remembered.
    #[must_use]
    pub fn carried(&self) -> (usize, usize) {
        (self.carried.len(), self.taken.len())
    }

    fn start(
        &mut self,
        context: &mut Context<'_, P, Self>,
        Request { tag, distance, mode }: Request,
    ) -> Result<(), Failure> {
        let was_idle = self.is_idle();
        let distance = self.hops(distance);
        if distance == 0 || distance > self.settings.max_distance {
            return Err(Failure::Distance);
        }
        if context.neighborhood().peers().is_empty() {
            return Err(Failure::NoNeighbor);
        }
        let number = self.next;
        let is_in_use = self.awaited.iter().any(|awaited| awaited.number == number);
        let is_full = self.acknowledges(mode) && self.is_full();
        if is_in_use || is_full || self.awaited.len() >= usize::from(self.settings.started) {
            return Err(Failure::TooMany);
        }
        self.next = number.wrapping_add(1) % self.settings.numbers;
        self.awaited.push(Awaited { number, tag, periods: 0 });
        let hop = Hop { origin: context.me(), number, left: distance };
        let walk = Walk { hop, mode, degree: 0, path: Vec::new() };
        let _there_is_a_neighbour = self.pass_on(context, walk);
        self.start_period(context, was_idle);
        Ok(())
    }

    fn hops(&self, distance: Distance) -> u8 {
        let Settings { distance: usual, max_distance, .. } = self.settings;
        match distance {
            Distance::Usual => usual,
            Distance::Exactly(hops) => hops,
            Distance::InTurns if self.next % 2 == 1 => usual.saturating_add(1).min(max_distance),
            Distance::InTurns => usual,
        }
    }

    /// Forwards the walk to a random neighbour (lines 7 and 19). Without a neighbour, the walk ends
    /// here.
    fn pass_on(
        &mut self,
        context: &mut Context<'_, P, Self>,
        mut walk: Walk<P>,
    ) -> Result<(), Refusal> {
        walk.degree = context.neighborhood().peers().len() as u32;
        match context.neighbors(1).first() {
            Some(&next) => self.carry(context, Message::Walk(walk), next),
            None => return self.end(context, walk),
        }
        Ok(())
    }

    fn on_walk(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        walk: Walk<P>,
    ) -> Result<(), Refusal> {
        if walk.hop.left == 0 || walk.hop.left > self.settings.max_distance {
            return Err(Refusal::Distance);
        }
        if walk.path.len() > self.longest_path() {
            return Err(Refusal::Path);
        }
        if walk.hop.origin.names_no_process() || walk.path.iter().any(P::names_no_process) {
            return Err(Refusal::NamesNobody);
        }
        if !self.acknowledges(walk.mode) {
            return self.arrive(context, walk);
        }
        let known = self.taken.iter().find(|(sender, hop, _)| *sender == from && *hop == walk.hop);
        let (is_new, accepted) = match known {
            Some(&(_, _, accepted)) => (false, accepted),
            None if self.is_full() => return Err(Refusal::NoRoom),
            None => (true, accepts(context, &walk)),
        };
        let answer = if accepted { Message::Taken(walk.hop) } else { Message::Stays(walk.hop) };
        context.send(answer, &[from]);
        if is_new {
            self.remember_hop(from, walk.hop, accepted);
        }
        if is_new && accepted { self.arrive(context, walk) } else { Ok(()) }
    }

    /// The walk has taken a hop, and is now at this node.
    fn arrive(
        &mut self,
        context: &mut Context<'_, P, Self>,
        mut walk: Walk<P>,
    ) -> Result<(), Refusal> {
        walk.hop.left -= 1;
        if walk.path.len() < self.longest_path() {
            walk.path.push(context.me());
        }
        if walk.hop.left == 0 { self.end(context, walk) } else { self.pass_on(context, walk) }
    }

    /// Ends the walk at this node, and reports that to the origin (line 17).
    fn end(&mut self, context: &mut Context<'_, P, Self>, walk: Walk<P>) -> Result<(), Refusal> {
        let Walk { hop: Hop { origin, number, left }, path, .. } = walk;
        if origin == context.me() {
            return self.ended(context, origin, number, left, path);
        }
        self.carry(context, Message::End { number, left, path }, origin);
        Ok(())
    }

    /// Handles a neighbour's rejection of a Metropolis walk. The walk stays at this node, which
    /// counts as a hop.
    fn on_stay(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        hop: Hop<P>,
    ) -> Result<(), Refusal> {
        match self.acknowledged(from, hop)? {
            Message::Walk(walk) if walk.mode == Mode::Metropolis => self.arrive(context, walk),
            _ => Err(Refusal::Unasked),
        }
    }

    fn on_end(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        number: u16,
        left: u8,
        path: Vec<P>,
    ) -> Result<(), Refusal> {
        if self.settings.retries > 0 {
            context.send(Message::Heard { number }, &[from]);
        }
        if path.len() > self.longest_path() {
            return Err(Refusal::Path);
        }
        if path.iter().any(P::names_no_process) {
            return Err(Refusal::NamesNobody);
        }
        self.ended(context, from, number, left, path)
    }

    fn ended(
        &mut self,
        context: &mut Context<'_, P, Self>,
        at: P,
        number: u16,
        left: u8,
        path: Vec<P>,
    ) -> Result<(), Refusal> {
        let index = self.awaited.iter().position(|awaited| awaited.number == number);
        let tag = self.awaited.remove(index.ok_or(Refusal::Unasked)?).tag;
        context.notify(Notice::Ended { tag, at, left, path });
        Ok(())
    }

    fn on_heard(&mut self, from: P, heard: u16) -> Result<(), Refusal> {
        self.take_sent(
            from,
            |message| matches!(message, Message::End { number, .. } if *number == heard),
        )
        .map(|_| ())
    }

    /// A hop was answered. Returns the message that was sent.
    fn acknowledged(&mut self, from: P, hop: Hop<P>) -> Result<Message<P>, Refusal> {
        self.take_sent(from, |message| matches!(message, Message::Walk(walk) if walk.hop == hop))
    }

    /// Removes and returns the message that `from` has acknowledged. If a walk has forked, two
    /// copies that differ only in their paths may match. Both are then removed.
    fn take_sent(
        &mut self,
        from: P,
        is_it: impl Fn(&Message<P>) -> bool,
    ) -> Result<Message<P>, Refusal> {
        let is_answered =
            |carried: &mut Carried<P>| from.answers_for(&carried.to) && is_it(&carried.message);
        let closed = self.carried.extract_if(.., is_answered).last();
        Ok(closed.ok_or(Refusal::Unasked)?.message)
    }

    fn carry(&mut self, context: &mut Context<'_, P, Self>, message: Message<P>, to: P) {
        let waits = match &message {
            Message::Walk(walk) => self.acknowledges(walk.mode),
            _ => self.settings.retries > 0,
        };
        context.send(message.clone(), &[to]);
        if waits {
            let retried = 0;
            let detours = 0;
            let overdue = false;
            self.carried.push(Carried { message, to, retried, detours, overdue });
        }
    }

    /// Retransmits a message that was not acknowledged within a period. Returns false if it is
    /// abandoned.
    fn try_again(&self, context: &mut Context<'_, P, Self>, carried: &mut Carried<P>) -> bool {
        if !core::mem::replace(&mut carried.overdue, true) {
            return true;
        }
        if carried.retried < self.settings.retries {
            carried.retried += 1;
        } else if !self.choose_detour(context, carried) {
            return false;
        }
        context.send(carried.message.clone(), &[carried.to]);
        true
    }

    /// Chooses another neighbour for the message, if there is one. A report can only go to the
    /// origin.
    fn choose_detour(&self, context: &mut Context<'_, P, Self>, carried: &mut Carried<P>) -> bool {
        let is_a_walk = matches!(carried.message, Message::Walk(_));
        if !is_a_walk || carried.detours >= self.settings.detours {
            return false;
        }
        let Some(&other) = context.neighbors_except(1, carried.to).first() else { return false };
        carried.to = other;
        carried.retried = 0;
        carried.detours += 1;
        true
    }

    /// Reports the walks that have timed out as lost.
    fn drop_overdue_walks(&mut self, context: &mut Context<'_, P, Self>) {
        self.awaited.retain_mut(|awaited| {
            let end_may_come = awaited.periods < self.settings.patience;
            if end_may_come {
                awaited.periods += 1;
            } else {
                let tag = awaited.tag;
                let failure = Failure::Lost;
                context.notify(Notice::Failed { tag, failure });
            }
            end_may_come
        });
    }

    fn remember_hop(&mut self, from: P, hop: Hop<P>, accepted: bool) {
        while self.taken.len() >= usize::from(self.settings.carried.max(1)) {
            self.taken.pop_front();
        }
        self.taken.push_back((from, hop, accepted));
    }

    /// Whether the hops of such walks are acknowledged. In [`Mode::Metropolis`] they always are,
    /// because the sender must learn whether the neighbour has accepted the walk.
    fn acknowledges(&self, mode: Mode) -> bool {
        self.settings.retries > 0 || mode == Mode::Metropolis
    }

    fn is_full(&self) -> bool {
        self.carried.len() >= usize::from(self.settings.carried)
    }

    fn longest_path(&self) -> usize {
        usize::from(self.settings.path).min(MAX_PATH)
    }

    fn is_idle(&self) -> bool {
        self.awaited.is_empty() && self.carried.is_empty()
    }

    /// Arms the timer if it is not running and a walk or an acknowledgement is outstanding.
    fn start_period(&self, context: &mut Context<'_, P, Self>, no_period_is_running: bool) {
        if no_period_is_running && !self.is_idle() {
            context.set_timer(self.settings.period, Period);
        }
    }
}

/// Whether this node accepts the walk: always, or by the rule of Metropolis and Hastings.
fn accepts<P: Peer>(context: &mut Context<'_, P, RandomWalk<P>>, walk: &Walk<P>) -> bool {
    let degree = context.neighborhood().peers().len() as u32;
    match walk.mode {
        Mode::Plain => true,
        Mode::Metropolis if walk.degree >= degree => true,
        Mode::Metropolis => Bias::new(walk.degree, degree).is_ok_and(|bias| context.flip(bias)),
    }
}
