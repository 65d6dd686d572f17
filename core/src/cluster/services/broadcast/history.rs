//! [Skips](crate::cluster::Config::skip_history) the messages that were sent before this node had joined.
//!
//! ```text
//! after joining, and again while a member has not replied, at most ten times
//!   send an empty digest to three members        ▷ Their replies name the origins that are gone, too
//!   ask each member for the head of its stream   ▷ No digest names a stream that has long been idle
//! function Heads(digest), until then
//!   history[origin] ← next, for each stream that this node has not received beyond its history
//! ```
//!
//! The node is not ready until then. So a skipped segment existed before it was ready, whatever the
//! clocks say, and a lost reply can only make it skip less.
//!
//! The machine fetches, stores and forwards the history as on any node. Only the application does not
//! get it, and acknowledgements begin after it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use crate::SocketPeer;
use crate::cluster::Message;
use crate::cluster::context::Cx;
use crate::cluster::view::View;
use crate::protocols::reach;
use crate::protocols::streams::{self, Content, Head, Part};
use crate::rumor::Id;
use crate::stacks::delivery;
use crate::transport::frame::Frame;

/// The rounds of requests, which take one probe interval together.
const ROUNDS: u32 = 10;

/// The digests that a round asks for. Our choice: one may be lost, and one member may be new itself.
const DIGESTS: usize = 3;

/// The most heads that a round asks for. Our choice: the replies fit into a socket's buffer.
const BURST: usize = 512;

#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    phase: Phase,
    origins: BTreeMap<SocketPeer, End>,
}

#[derive(Clone, Debug, Default)]
enum Phase {
    Joining,
    Asking {
        awaited: BTreeSet<SocketPeer>,
        rounds: u32,
        next_round: Duration,
    },
    #[default]
    Known,
}

/// Where the history of an origin ends.
#[derive(Clone, Copy, Debug, Default)]
struct End {
    segment: u64,
    /// The messages below this number are known to be complete before that segment.
    message: u64,
}

impl History {
    pub(super) fn new(view: &View) -> Self {
        let skips = view.config.skip_history && !view.config.client;
        Self { phase: if skips { Phase::Joining } else { Phase::Known }, ..Self::default() }
    }

    /// A node that takes the place of this one skips no more than this one would.
    pub(crate) fn handover(&self) -> Self {
        let phase = if self.is_known() { Phase::Known } else { Phase::Joining };
        Self { phase, origins: self.origins.clone() }
    }

    /// Whether no message that is sent from now on will be skipped.
    pub(crate) fn is_known(&self) -> bool {
        matches!(self.phase, Phase::Known)
    }

    /// Learns from a message for the machine. Returns whether the machine should get it: the heads of
    /// all members would fill its table with idle streams.
    pub(crate) fn observe(&mut self, view: &View, from: SocketPeer, message: &Message) -> bool {
        let Message::Delivery(delivery::Message::Streams(streams::Message::Heads {
            heads,
            answer,
        })) = message
        else {
            return true;
        };
        if !self.is_known() {
            heads.iter().for_each(|head| self.extend(view, head));
        }
        let Phase::Asking { awaited, .. } = &mut self.phase else { return true };
        let is_reply = *answer && matches!(heads[..], [head] if head.origin == from);
        let was_awaited = is_reply && awaited.remove(&from);
        if awaited.is_empty() {
            self.phase = Phase::Known;
        }
        !was_awaited
    }

    /// The messages of an origin below this number are skipped. It grows while the history arrives.
    pub(crate) fn end(&mut self, view: &View, origin: SocketPeer) -> u64 {
        let Some(end) = self.origins.get_mut(&origin) else { return 0 };
        if let Some(stream) = view.streams().stream(origin) {
            let last = || stream.part(stream.next.min(end.segment).checked_sub(1)?);
            let known = stream.part(end.segment).map(|it| it.sequence);
            end.message = end.message.max(known.or_else(|| last().map(following)).unwrap_or(0));
        }
        end.message
    }

    /// Whether a message is skipped.
    pub(super) fn contains(
        &mut self,
        view: &View,
        Id { origin, sequence }: Id<SocketPeer>,
    ) -> bool {
        // The end is looked up only once for the messages of a segment.
        let Some(known) = self.origins.get(&origin).map(|end| end.message) else { return false };
        sequence < known || sequence < self.end(view, origin)
    }

    /// Removes the skipped messages from an acknowledgement that the machine sends.
    pub(crate) fn restrict(&mut self, view: &View, to: &[SocketPeer], message: &mut Message) {
        if let Message::Delivery(delivery::Message::Reach(message)) = message
            && let (reach::Message::Have { first, .. }, &[origin]) = (message, to)
        {
            *first = self.end(view, origin).max(*first);
        }
    }

    pub(super) fn review(&mut self, cx: &mut Cx<'_>) {
        let has_joined = cx.standing.machine.joining.is_done() && !cx.view.is_alone();
        if has_joined && matches!(self.phase, Phase::Joining) {
            let awaited = cx.view.neighbors().collect();
            self.phase = Phase::Asking { awaited, rounds: 0, next_round: cx.now };
            self.on_timeout(cx);
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        if let Phase::Asking { next_round, .. } = self.phase { Some(next_round) } else { None }
    }

    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        let Phase::Asking { awaited, rounds, next_round } = &mut self.phase else { return };
        if cx.now < *next_round {
            return;
        } else if *rounds == ROUNDS {
            self.phase = Phase::Known;
            return;
        }
        let sources = Vec::from_iter(cx.view.neighbors());
        for source in sources.iter().cycle().skip(*rounds as usize * DIGESTS).take(DIGESTS) {
            send(cx, *source, streams::Message::Heads { heads: Vec::new(), answer: false });
        }
        for member in awaited.iter().take(BURST) {
            send(cx, *member, streams::Message::head_request(*member));
        }
        (*rounds, *next_round) = (*rounds + 1, cx.now + cx.view.config.probe_interval() / ROUNDS);
    }

    /// An origin that has started after this node has no history.
    fn extend(&mut self, view: &View, &Head { origin, next, .. }: &Head<SocketPeer>) {
        let known = self.origins.get(&origin).map_or(0, |end| end.segment);
        let is_beyond = view.streams().stream(origin).is_some_and(|stream| stream.next > known);
        let is_earlier = origin != view.id() && origin.epoch() <= view.id().epoch();
        let has_slot = known > 0 || self.origins.len() < view.config.limits.origins.into();
        if next > known && is_earlier && has_slot && !is_beyond {
            self.origins.entry(origin).or_default().segment = next;
        }
    }
}

/// The first message that is not complete with this segment.
fn following(segment: &Part) -> u64 {
    let complete = match &segment.content {
        Content::Messages(block) => streams::messages(block).count() as u64,
        Content::Piece { index, count, .. } => (index.saturating_add(1) == *count).into(),
    };
    segment.sequence + complete
}

fn send(cx: &mut Cx<'_>, to: SocketPeer, message: streams::Message<SocketPeer>) {
    cx.send(&[to], Frame::Machine(Message::Delivery(delivery::Message::Streams(message))));
}
