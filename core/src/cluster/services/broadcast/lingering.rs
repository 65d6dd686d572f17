//! Hands this node's broadcasts to the [collector](crate::cluster::services::collecting).
//!
//! The broadcast protocol numbers and stores each *segment* as usual. This module sends a copy through the
//! collector. Members that receive such copies leave the stream's tree, so the stream becomes *collected*.
//!
//! ```text
//! for the new segments of this node
//!   if they exceed the quota, or the node cannot linger then restore the tree
//!   else if they need no confirmation then hand them over
//!   else if the stream is collected then release them
//! for a poll of most members, while the stream is collected
//!   hand it over, and send no poll to the participants for a gossip interval
//! ```
//!
//! A direct poll would overtake the segments that it asks about, and would be repeated until they arrive. To
//! the broadcast protocol, a poll that is held back is merely lost.

use alloc::vec::Vec;
use core::mem;
use core::ops::Range;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::streams::{self, BURST, Stream};
use rumormill_protocols::stacks::delivery;

use super::tree::Tree;
use crate::cluster::Message;
use crate::cluster::context::Cx;
use crate::cluster::services::collecting::{CollectingService, Quota, Update};
use crate::cluster::view::NodeView;

/// Polls are held back only if the stall timeout has this many gossip intervals. With fewer, the origin could
/// leave a member behind that it has not asked.
const PATIENCE: u32 = 4;

#[derive(Default)]
pub(crate) struct Lingering {
    quota: Quota,
    is_collected: bool,
    /// The segments before this number have been dealt with.
    offered: u64,
    /// The segments before this number do not linger any more.
    returned: u64,
    /// The messages before this number must not wait, because a confirmation covers them.
    confirmed: u64,
    /// The poll that should follow the new segments.
    poll: Option<streams::Message<SocketPeer>>,
    /// When a poll was last handed over.
    polled_at: Option<Duration>,
}

impl Lingering {
    pub(crate) fn is_collected(&self) -> bool {
        self.is_collected
    }

    /// The number of this node's segments that the members should have by now.
    pub(super) fn sent(&self, view: &NodeView) -> u64 {
        if self.is_collected { self.returned } else { own(view).next }
    }

    pub(super) fn on_confirmed(&mut self, sequence: u64) {
        self.confirmed = sequence + 1;
    }

    pub(crate) fn on_returned(&mut self, number: u64) {
        self.returned = self.returned.max(number.saturating_add(1)).min(self.offered);
    }

    /// Deals with the segments and the poll that the broadcast protocol has produced since the last call.
    pub(super) fn offer(
        &mut self,
        cx: &mut Cx<'_>,
        collecting: &mut CollectingService,
        tree: &mut Tree,
    ) {
        let stream = own(cx.view);
        let new = mem::replace(&mut self.offered, stream.next)..stream.next;
        if !new.is_empty() {
            self.offer_segments(cx, collecting, tree, new);
        }
        if let Some(poll) = self.poll.take() {
            collecting.hand_over(cx, &Update::Stream(poll));
        }
    }

    /// Gives the members parents again, if the stream is collected.
    pub(super) fn end(&mut self, cx: &mut Cx<'_>, tree: &mut Tree) {
        if mem::take(&mut self.is_collected) {
            self.poll = None;
            tree.restore(cx);
        }
    }

    /// If this message is a poll that must not go to all of `to`, returns its remaining recipients.
    #[inline]
    pub(crate) fn hold_back(
        &mut self,
        view: &NodeView,
        to: &[SocketPeer],
        message: &Message,
    ) -> Option<Vec<SocketPeer>> {
        let Message::Delivery(delivery::Message::Streams(poll)) = message else { return None };
        let is_own_poll = self.is_collected && poll.polled_origin() == Some(view.id());
        let interval = view.config.gossip_interval;
        if !is_own_poll || view.config.stall_timeout < interval * PATIENCE {
            return None;
        }
        let is_within = |time| self.polled_at.is_some_and(|at| view.now < at + time);
        if !is_within(interval) {
            // Direct polls get an interval of their own, since some members may miss the batches.
            let is_for_most = 2 * to.len() > view.neighborhood().peers().len().min(BURST);
            if !is_for_most || is_within(2 * interval) {
                return None;
            }
            self.poll = Some(poll.clone());
            self.polled_at = Some(view.now);
        }
        Some(to.iter().copied().filter(|member| !view.relays(*member)).collect())
    }

    fn offer_segments(
        &mut self,
        cx: &mut Cx<'_>,
        collecting: &mut CollectingService,
        tree: &mut Tree,
        new: Range<u64>,
    ) {
        let view = cx.view;
        let segments = new.filter_map(|number| Some((number, own(view).part(number)?)));
        let mut fits =
            |(_, segment): (_, &streams::Part)| self.quota.admits(view, segment.bytes().len());
        if !collecting.is_available(cx) || !segments.clone().all(&mut fits) {
            return self.end(cx, tree);
        }
        let is_urgent = segments.clone().any(|(_, segment)| segment.sequence < self.confirmed);
        let updates = segments.map(|(number, segment)| {
            let part = segment.clone();
            Update::Stream(streams::Message::Part { origin: view.id(), number, silence: 0, part })
        });
        if !is_urgent {
            self.is_collected = true;
            tree.forget_plan();
            updates.for_each(|update| collecting.hand_over(cx, &update));
        } else if self.is_collected {
            collecting.release(cx, &Vec::from_iter(updates));
        }
    }
}

fn own(view: &NodeView) -> &Stream<SocketPeer> {
    &view.streams().streams()[0]
}
