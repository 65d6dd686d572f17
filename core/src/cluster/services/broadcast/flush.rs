//! Determines which messages of a leaving node are unacknowledged, and so may be lost.
//!
//! A node's messages form a *stream* of numbered *segments*. A segment holds several short
//! messages, or a piece of a long one.

use alloc::vec::Vec;
use core::fmt;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::streams::Stream;

use crate::cluster::Member;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::NodeView;

/// The messages that a leaving node could not confirm: either some live member has not acknowledged
/// them, or no other node is known to have a copy.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub struct Unconfirmed {
    /// The sequence number of the first unconfirmed message.
    pub first: u64,
    /// The sequence number of the last unconfirmed message.
    pub last: u64,
    /// The live members that may lack some of these messages.
    pub silent: Vec<Member>,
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

/// Counts the messages whose confirmation has succeeded although no other node is known to have them,
/// as in a cluster of one.
#[derive(Default)]
pub(super) struct ConfirmedAlone {
    count: u64,
    /// The sequence number after the latest of these messages.
    end: u64,
}

impl ConfirmedAlone {
    pub(super) fn on_met(&mut self, view: &NodeView, sequence: u64) {
        if sequence >= first_uncopied(view) {
            self.count = self.count(view) + 1;
            self.end = self.end.max(sequence + 1);
        }
    }

    /// An upper bound while another node is copying these messages, and exact otherwise.
    pub(super) fn count(&self, view: &NodeView) -> u64 {
        self.count.min(self.end.saturating_sub(first_uncopied(view)))
    }
}

/// Checks that all messages of this node are acknowledged. `sent` is the number of messages that it
/// has sent.
pub(super) fn check(lifecycle: LifecycleView<'_>, sent: u64) -> Result<(), Unconfirmed> {
    if sent > 0 && (lifecycle.is_unjoined() || lifecycle.view.is_epoch_reused) {
        return Err(Unconfirmed { first: 0, last: sent - 1, silent: Vec::new() });
    }
    let view = lifecycle.view;
    let own = own_stream(lifecycle.view);
    let mut lagging = lifecycle.machine.leaving.lagging.clone();
    lagging
        .extend(own.subscribers.iter().map(|it| (it.peer, complete_before(own, it.acknowledged))));
    lagging.retain(|id, next| *next < sent && view.neighborhood().contains(id));
    let first = lagging.values().copied().fold(first_uncopied(view), u64::min);
    if first == sent {
        return Ok(());
    }
    Err(Unconfirmed {
        first,
        last: sent - 1,
        silent: lagging.into_keys().map(|id| view.describe(id)).collect(),
    })
}

/// Whether a leaving node can ask the members to acknowledge its messages. A node in an overlay has
/// no member list, so it waits only for its children in the broadcast tree.
pub(super) fn is_offered(view: &NodeView, sent: u64) -> bool {
    !view.is_overlay()
        && (own_stream(view).is_told(&view.config.streams()) || first_uncopied(view) < sent)
}

/// The first message of this node that no other node is known to have.
pub(super) fn first_uncopied(view: &NodeView) -> u64 {
    complete_before(own_stream(view), own_stream(view).copied)
}

fn own_stream(view: &NodeView) -> &Stream<SocketPeer> {
    &view.streams().streams()[0]
}

/// The number of messages that are complete in the segments before `segment`.
pub(super) fn complete_before(stream: &Stream<SocketPeer>, segment: u64) -> u64 {
    match stream.part(segment) {
        Some(segment) => segment.sequence,
        None if segment >= stream.next => stream.sequence.unwrap_or_default(),
        // The segment is no longer stored, so nothing is known.
        None => 0,
    }
}
