//! The flush of the broadcast.

use alloc::vec::Vec;
use core::fmt;

use super::{Endpoint, Member};
use crate::protocols::streams::Stream;
use crate::{Protocol, SocketPeer};

/// Messages of this node that a live member has not acknowledged, or that no other node has.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub struct Unconfirmed {
    /// The sequence number of the first.
    pub first: u64,
    /// The sequence number of the last.
    pub last: u64,
    /// The live members that may lack some of them.
    pub silent: Vec<Member>,
}

impl Endpoint {
    /// After [`leave`](Self::leave): whether every live member has received the messages of this
    /// node, or has reported them as missed. Members that joined after the last one do not count.
    /// In an overlay, only the node's children in its broadcast tree count.
    ///
    /// # Errors
    /// The messages for which that is not known, or which no other node has. All messages, if the
    /// node never joined: the nodes that it has found may not be its cluster.
    pub fn flushed(&self) -> Result<(), Unconfirmed> {
        if self.has_sent_unjoined() {
            return Err(Unconfirmed { first: 0, last: self.metrics.sent - 1, silent: Vec::new() });
        }
        let (own, view) = (self.own_stream(), &self.view.node.neighborhood);
        let children = own.subscribers.iter().filter(|child| view.contains(&child.peer));
        let children = children.map(|it| (it.peer, complete_before(own, it.acknowledged)));
        let mut lagging = self.standing().machine.leaving.lagging.clone();
        lagging.extend(children);
        lagging.retain(|id, next| *next < self.metrics.sent && view.contains(id));
        let first = lagging.values().copied().fold(self.first_uncopied(), u64::min);
        if first == self.metrics.sent {
            return Ok(());
        }
        let silent = lagging.into_keys().map(|id| self.view.describe(id)).collect();
        Err(Unconfirmed { first, last: self.metrics.sent - 1, silent })
    }

    /// The first message of this node that no other node is known to have.
    pub(super) fn first_uncopied(&self) -> u64 {
        complete_before(self.own_stream(), self.own_stream().copied)
    }

    fn has_sent_unjoined(&self) -> bool {
        self.metrics.sent > 0 && self.standing().is_unjoined()
    }

    pub(super) fn own_stream(&self) -> &Stream<SocketPeer> {
        &self.view.node.protocol.delivery.streams.streams()[0]
    }

    pub(super) fn is_flushed(&self) -> bool {
        self.confirming.is_empty()
            && !self.is_needed_for_map()
            && !self.has_pending_publications()
            && self.view.node.protocol.is_flushed(&self.view.node.neighborhood)
    }
}

impl fmt::Display for Unconfirmed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.silent[..] {
            [] => write!(f, "no other member has confirmed")?,
            [member] => write!(f, "{member} has not confirmed")?,
            [member, ..] => {
                write!(f, "{} members, such as {member}, have not confirmed", self.silent.len())?
            }
        }
        write!(f, " messages {} to {}; they may be lost", self.first, self.last)
    }
}

/// The messages below this number are complete in the segments before `segment`.
pub(super) fn complete_before(stream: &Stream<SocketPeer>, segment: u64) -> u64 {
    match stream.part(segment) {
        Some(segment) => segment.sequence,
        None if segment >= stream.next => stream.sequence.unwrap_or_default(),
        // It is no longer stored.
        None => 0,
    }
}
