//! The messages of [stability](super::stability), as values of [`Message::Want`] that no subscriber sends.
//!
//! [`Message`] is released, and cannot gain variants. To release f6fc386 a poll is a request for parts
//! that it does not have. It answers with its head, which tells the origin what it needs to know.

use crate::Peer;
use crate::protocols::streams::LAST;
use crate::protocols::streams::message::Message;

/// From the origin it is a poll, and to the origin it is a report.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Status<P> {
    pub(super) origin: P,
    /// The sender has the parts before this number.
    pub(super) next: u64,
    /// In a poll: all members have the parts before this number.
    pub(super) stable: u64,
}

impl<P: Peer> Status<P> {
    pub(super) fn of(message: &Message<P>) -> Option<Self> {
        let Message::Want { origin, next, credit, lost } = *message else { return None };
        let next = next.checked_sub(LAST).filter(|next| *next < LAST)?;
        let unstable = u64::from(credit) << 16 | u64::from(lost);
        Some(Self { origin, next, stable: next.saturating_sub(unstable) })
    }

    pub(super) fn message(self) -> Message<P> {
        let unstable = self.next - self.stable;
        let (credit, lost) = ((unstable >> 16) as u16, unstable as u16);
        Message::Want { origin: self.origin, next: LAST + self.next, credit, lost }
    }
}

impl<P: Peer> Message<P> {
    /// Whether it passes between a process and its subscriber, rather than between any two.
    pub(crate) fn is_of_tree(&self) -> bool {
        !matches!(self, Self::Heads { .. }) && Status::of(self).is_none()
    }
}
