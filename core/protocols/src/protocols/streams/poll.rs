//! The wire encoding of [stability](super::stability) messages.
//!
//! A node's broadcasts form a *stream* of numbered *segments*, which that node, the *origin*, keeps
//! until all members have them. The origin sends a *poll* to ask which segments a member has, and
//! the member answers with a *report*.
//!
//! Both are encoded as a [`Message::Want`] with an out-of-range segment number. The wire format and
//! stored traces have them in this form.

use rumormill_contract::Peer;

use crate::protocols::streams::LAST;
use crate::protocols::streams::message::Message;

/// The content of a poll (from the origin to a member) or of a report (from a member to the
/// origin).
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Status<P> {
    pub(super) origin: P,
    /// The sender has the segments before this number.
    pub(super) next: u64,
    /// In a poll: all members have the segments before this number.
    pub(super) stable: u64,
}

impl<P: Peer> Status<P> {
    /// Decodes a poll or a report. Returns `None` for any other message.
    pub(super) fn of(message: &Message<P>) -> Option<Self> {
        let Message::Want { origin, next, credit, lost } = *message else { return None };
        let next = next.checked_sub(LAST).filter(|next| *next < LAST)?;
        let unstable = u64::from(credit) << 16 | u64::from(lost);
        Some(Self { origin, next, stable: next.saturating_sub(unstable) })
    }

    /// Encodes the status as a `Want`. Adding `LAST`, the upper bound on segment numbers, puts
    /// `next` out of range. The fields `credit` and `lost` carry the high and low 16 bits of
    /// `next - stable`.
    pub(super) fn message(self) -> Message<P> {
        let unstable = self.next - self.stable;
        let credit = (unstable >> 16) as u16;
        let lost = unstable as u16;
        Message::Want { origin: self.origin, next: LAST + self.next, credit, lost }
    }
}

impl<P: Peer> Message<P> {
    /// Builds a request for the receiver's digest entry of a stream. The request asks for a segment
    /// number that no stream reaches. In every release, a node that lacks a requested segment
    /// replies with its digest entry.
    pub fn head_request(origin: P) -> Self {
        Self::Want { origin, next: LAST - 1, credit: 0, lost: 0 }
    }

    /// The origin of the stream that a poll or a report is about. `None` for any other message.
    pub fn polled_origin(&self) -> Option<P> {
        Status::of(self).map(|status| status.origin)
    }

    /// Whether the message travels along the stream's distribution tree, between a subscriber and
    /// the node that supplies it. Digests, polls, reports and assignments travel between any two
    /// nodes.
    pub fn is_of_tree(&self) -> bool {
        !matches!(self, Self::Heads { .. })
            && Status::of(self).is_none()
            && self.assigned_parent().is_none()
    }
}
