//! Moves a node to the parent that the origin of a stream has assigned to it.
//!
//! The first tree of a stream is the result of a flood, and ignores load and zones. The origin of a
//! busy stream therefore plans a better tree, and sends each member an `ASSIGN` with its new parent.
//! The complete node makes that plan, in `cluster/services/broadcast/tree.rs`.
//!
//! ```text
//! function Assign(origin, p)
//!   if p is a member, and this node is not searching for an evicted segment then
//!     send(STOP) to parent; parent ← p; send(WANT, next, credit, lost) to p
//! function Heads(parent, digest)
//!   if parent is behind this node then repeat the WANT at the next tick
//! ```
//!
//! A child asks its new parent for the segment that it needs next, and the origin keeps that segment
//! for as long as it waits for the child. The new parent may be behind the child. It then rejects the
//! `WANT` with a digest, until it has caught up.
//!
//! An assignment binds a node only until that parent fails it. If some assignments are lost, old and new parents
//! can form a cycle. The stream then stalls in that cycle, and its nodes [catch up](super::catching_up)
//! elsewhere, as they do after any failure of a parent.

use rumormill_contract::{Context, Peer};

use crate::protocols::streams::message::Message;
use crate::protocols::streams::stream::Stream;
use crate::protocols::streams::{LAST, OWN, Streams};

/// The segment number that marks a `WANT` as an `ASSIGN`. It is above the numbers of
/// [polls](super::poll). [`Message`] is public, and cannot gain a variant.
const ASSIGN: u64 = 2 * LAST;

impl<P: Peer> Message<P> {
    /// Asks the receiver to take the sender's own stream from `parent`. For the suites; not part of
    /// the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn assignment(parent: P) -> Self {
        Self::Want { origin: parent, next: ASSIGN, credit: 0, lost: 0 }
    }

    /// The parent that an assignment names. `None` for any other message.
    pub(super) fn assigned_parent(&self) -> Option<P> {
        if let Self::Want { origin: parent, next: ASSIGN, .. } = *self {
            Some(parent)
        } else {
            None
        }
    }
}

impl<P: Peer> Streams<P> {
    pub(super) fn on_assignment(
        &mut self,
        context: &mut Context<'_, P, Self>,
        origin: P,
        parent: P,
    ) {
        if origin == context.me() || !context.neighborhood().contains(&parent) {
            return;
        }
        // The assignment can overtake the stream's first segment.
        let Some(slot) = self.slot_of(context, origin, 0, Some(0)) else { return };
        let Stream { quiet, supply, .. } = &mut self.streams[slot];
        if supply.source != Some(parent) && supply.failures == 0 {
            // The stream may have been idle until now, which must not count against the new parent.
            *quiet = 0;
            self.move_to(context, slot, parent);
        }
    }

    /// Handles a member that has the segments before `reached`. If it is the parent and is behind,
    /// it has rejected the latest `WANT`. The node then repeats that `WANT`, up to the stall timeout.
    pub(super) fn await_parent(
        &mut self,
        context: &mut Context<'_, P, Self>,
        slot: usize,
        member: P,
        reached: u64,
    ) {
        let Stream { next, quiet, supply, .. } = &mut self.streams[slot];
        let is_rejected = supply.source == Some(member) && reached < *next;
        if is_rejected && self.steadiness.is_some() && *quiet < self.settings.patience {
            // A tick sends a `WANT` if a segment is unacknowledged.
            supply.acknowledged = supply.acknowledged.min(*next - 1);
            self.tick_later(context);
        }
    }

    /// Records that another node has this node's own segments before `next`. Normally a child
    /// acknowledges them. But all children may have moved away with segments in flight, and the origin
    /// would then keep these segments for ever.
    pub(super) fn note_copy(&mut self, next: u64) {
        let Some(own) = self.streams.first().filter(|_| self.steadiness.is_some()) else { return };
        if own.subscribers.is_empty() && own.copied < next && next <= own.next {
            self.streams[OWN].copied = next;
        }
    }
}
