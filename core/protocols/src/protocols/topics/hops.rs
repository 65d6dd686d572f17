//! Detects and repairs faulty hops in a [relay tree](super::relaying).
//!
//! The publisher times each hop separately, so that it does not mistake a deep tree or its own slow
//! link for a fault. It can then repair a whole subtree by sending one copy.
//!
//! This module uses these terms:
//!
//! - A relay *owes* a batch to its child until the child has acknowledged the batch.
//! - A *bypassed* member is temporarily left out of relay trees.
//! - A *silent* member has left an acknowledgement request unanswered for a whole period.
//! - An *idle* member has a nearly empty send window.
//! - A *flush* is the application's request to complete all deliveries now.
//!
//! ```text
//! 1: every period, for each batch that a relay r owes to a member q
//! 2:   if q is silent then restart the hop's timeout ▷ The fault may be the publisher's
//! 3:   else if r has acknowledged the batch, or r is silent, or r's siblings have the batch and are idle
//! 4:     then count one period against the timeout   ▷ During a flush, the timeout is one period
//! 5: function Ack(q)
//! 6:   if the hop from r to q has timed out then send the owed batches directly to q; bypass r
//! 7: function Flush()
//! 8:   if the relays owe at most one send window in total then send the owed batches directly
//! ```
//!
//! A slow relay is recognised by comparison with its siblings. With two slow relays, the publisher
//! therefore resends their messages only after 9 s. It never resends for a slow relay without
//! siblings, which occurs when all subscribers are in one other zone. In both cases, new messages
//! take other relays after about 2 s.

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::{Context, Peer};
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::{Progress, Route};
use crate::protocols::topics::link::Link;
use crate::protocols::topics::message::Recipient;
use crate::protocols::topics::outbox::ACKS_PER_WINDOW;
use crate::protocols::topics::relaying::{decode, relayed};
use crate::protocols::topics::{Message, Publication, Topics};

/// The timer ticks after which a hop is overdue. Two ticks span at least one whole period.
const PERIODS: u8 = 2;
/// A hop's timeout is extended by one period for every this many bytes in the batch.
const BYTES_PER_PERIOD: u64 = 256 << 10;

/// The weight of a period in which all siblings of a relay are ahead of it. If only some are ahead,
/// the weight is 1, and the relay takes longer to time out. Those siblings may just be getting more
/// of the publisher's bandwidth.
const UNANIMOUS: u8 = 6;

/// The maximum duration of a bypass, in multiples of the stall timeout (`Settings::patience`). A
/// permanently faulty relay is retried this often, which delays traffic for about 5 % of the time.
const BYPASS: u8 = 6;
/// The number of doublings from the shortest bypass to the longest. The first bypass is short, so
/// that a false alarm causes extra direct copies for only about two seconds.
const DOUBLINGS: u8 = 4;

/// Tracks a batch that a member is to receive from a relay instead of from the publisher.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Detour {
    relay: Recipient,
    /// The relay's siblings in the tree, or its parent if it has none. The relay's progress is
    /// compared with theirs.
    siblings: Vec<Recipient>,
    /// The recipients to which the member forwards the batch.
    route: Route<Recipient>,
    wait: Wait,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Wait {
    /// How many more periods may begin before the hop is overdue.
    periods: u8,
    /// Counts the consecutive periods in which an idle sibling was ahead of the relay. A period
    /// counts [`UNANIMOUS`] times if all siblings were ahead.
    outpaced: u8,
}

/// Keeps a member out of relay routes after a fault, with exponential backoff.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Bypass {
    /// The length of the latest bypass, in periods.
    length: u8,
    /// The periods until the bypass ends.
    left: u8,
    /// The periods after the bypass in which another fault doubles its length.
    probation: u8,
    /// Whether the member was blamed as a relay, and not only as a relay's child.
    is_suspect: bool,
}

impl Bypass {
    pub(super) fn is_on(&self) -> bool {
        self.left > 0
    }

    fn begin(&mut self, patience: u8) {
        let longest = patience.saturating_mul(BYPASS);
        if !self.is_on() {
            let shortest = longest.div_ceil(1 << DOUBLINGS);
            self.length = self.length.saturating_mul(2).clamp(shortest, longest);
        }
        self.left = self.length;
        self.probation = longest;
    }

    pub(super) fn count_period(&mut self) {
        match self {
            Self { left: 1.., .. } => self.left -= 1,
            Self { probation: 1.., .. } => self.probation -= 1,
            _ => *self = Self::default(),
        }
    }
}

impl Link {
    /// The unacknowledged publications that relays should deliver to this member.
    fn owed(&self) -> impl Iterator<Item = Publication> {
        self.outbox.kept().filter(|it| self.detours.contains_key(&it.head.number))
    }
}

impl<P: Peer> Topics<P> {
    /// The progress of the members that can relay, in publications.
    pub fn progress(&self) -> Vec<Progress<P>> {
        let relays = self.links.iter().filter(|(_, it)| self.has_learned() && it.zone.is_some());
        Vec::from_iter(relays.map(|(member, link)| Progress {
            member: *member,
            relay: link.detours.values().next().and_then(|it| decode(&it.relay.peer)),
            sent: link.outbox.next(),
            acknowledged: link.outbox.oldest().unwrap_or(link.outbox.next()),
        }))
    }

    /// Starts timing every hop in the subtrees of `relays`, which are the children of `parent`.
    pub(super) fn track_hops(
        &mut self,
        parent: Option<&Recipient>,
        relays: &[(Recipient, Route<Recipient>)],
        size: u64,
    ) {
        let wait = Wait { periods: PERIODS + (size / BYTES_PER_PERIOD) as u8, outpaced: 0 };
        for (relay, route) in relays.iter().filter(|(_, route)| !route.is_empty()) {
            let others = relays.iter().map(|it| &it.0).filter(|it| *it != relay);
            let siblings = others.chain(parent.filter(|_| relays.len() == 1)).cloned();
            let children = Vec::from_iter(route.clone().split(self.settings.fanout));
            self.track_hops(Some(relay), &children, size);
            for (child, route) in children {
                let relay = relay.clone();
                let siblings = siblings.clone().collect();
                let link = self.link(decode(&child.peer).expect("this node has encoded it"));
                link.detours.insert(child.head.number, Detour { relay, siblings, route, wait });
            }
        }
    }

    /// Advances the timeout of every hop by one period (lines 1 to 4).
    pub(super) fn time_hops(&mut self) {
        let suspects = Vec::from_iter(self.members().filter(|it| self.links[it].bypass.is_suspect));
        for peer in Vec::from_iter(self.members().filter(|it| !self.links[it].detours.is_empty())) {
            let child = &self.links[&peer];
            let waits = child.detours.values().map(|it| self.time_hop(child, it, &suspects));
            let waits = Vec::from_iter(waits);
            let link = self.link(peer);
            link.detours.values_mut().zip(waits).for_each(|(detour, wait)| detour.wait = wait);
        }
    }

    fn time_hop(&self, child: &Link, detour: &Detour, suspects: &[P]) -> Wait {
        let Detour { relay, siblings, wait, .. } = detour;
        let Some((id, link)) = self.live(relay) else { return Wait { periods: 0, ..*wait } };
        if child.is_silent() {
            return Wait { periods: wait.periods.max(PERIODS), outpaced: 0 };
        }
        // Two slow relays in one zone suggest that the link into the zone is the bottleneck.
        // Further copies would only add to its load.
        let is_zone_slow = child.zone == link.zone
            && suspects.iter().any(|it| *it != id && self.zone_of(*it) == link.zone);
        let answering = siblings.iter().filter_map(|sibling| {
            let (_, it) = self.live(sibling).filter(|(_, it)| !it.is_stalled)?;
            Some((it, it.outbox.is_acknowledged(sibling.head.number)))
        });
        let is_outpaced = answering.clone().any(|(it, is_ahead)| {
            is_ahead
                && it.outbox.is_below(ACKS_PER_WINDOW, &self.settings)
                && (it.zone == link.zone || !is_zone_slow)
        });
        let weight = if answering.clone().all(|(_, is_ahead)| is_ahead) { UNANIMOUS } else { 1 };
        let is_due = link.outbox.is_acknowledged(relay.head.number) || link.is_silent();
        let outpaced =
            if is_outpaced && !is_due { wait.outpaced.saturating_add(weight) } else { 0 };
        let is_overdue = match self.is_flushing {
            true => is_due || is_outpaced || siblings.is_empty(),
            false => outpaced / UNANIMOUS > wait.periods,
        };
        let periods = if is_overdue { 0 } else { wait.periods.saturating_sub(is_due.into()) };
        Wait { periods, outpaced }
    }

    fn live(&self, recipient: &Recipient) -> Option<(P, &Link)> {
        let peer = decode(&recipient.peer)?;
        Some((peer, self.links.get(&peer).filter(|it| it.is_up)?))
    }

    /// Repairs the timed-out hops to `peer` (lines 5 and 6). Sends the owed batches directly to
    /// `peer`, and then bypasses the relay that failed to deliver them.
    ///
    /// During a flush, only the overdue batches are resent and no relay is bypassed, because the
    /// flush timeout is too short to indicate a fault.
    pub(super) fn resend_overdue(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        let is_fault = !self.is_flushing;
        while let Link { outbox, detours, .. } = self.link(peer)
            && let Some(overdue) = detours.values().next().filter(|it| it.wait.periods == 0)
        {
            let relay = overdue.relay.clone();
            let mut kept = outbox.kept();
            let is_owed =
                |it: &Detour| it.relay.peer == relay.peer && (is_fault || it.wait.periods == 0);
            for (number, Detour { route, .. }) in detours.extract_if(.., |_, it| is_owed(it)) {
                let publication = kept.find(|it| it.head.number == number).expect("it is kept");
                context.send(relayed(Bytes::new(), route, publication), &[peer]);
            }
            drop(kept);
            if is_fault {
                self.bypass(&relay, peer);
            }
        }
    }

    /// Bypasses a relay. If the relay has the batch and is responsive, either end of the hop may be
    /// at fault, so the child is bypassed, too. The relay is then spared if the child has the worse
    /// rank. Otherwise lagging leaves would drive the healthy relays out of the tree.
    fn bypass(&mut self, relay: &Recipient, child: P) {
        let Some(id) = decode(&relay.peer).filter(|it| self.links.contains_key(it)) else { return };
        let patience = self.settings.patience;
        let it = &self.links[&id];
        let may_be_child = it.outbox.is_acknowledged(relay.head.number) && !it.is_silent();
        if may_be_child {
            self.link(child).bypass.begin(patience);
        }
        if !may_be_child || self.rank(id) >= self.rank(child) {
            let bypass = &mut self.link(id).bypass;
            bypass.begin(patience);
            bypass.is_suspect = true;
        }
    }

    /// Sends all owed batches directly, if together they fit into one send window (lines 7 and 8).
    /// Larger amounts are left to the relay trees, which are faster. Direct copies would take this
    /// node's bandwidth away from the trees.
    pub(super) fn skip_relays(&mut self, context: &mut Context<'_, P, Self>) {
        let owed: u64 = self.links.values().flat_map(Link::owed).map(|it| it.size()).sum();
        for (peer, link) in self.links.iter_mut().filter(|_| owed <= self.settings.window) {
            link.owed().for_each(|it| context.send(Message::Publication(it), &[*peer]));
            link.detours.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bypass_doubles_while_the_fault_returns() {
        let mut bypass = Bypass::default();
        let lengths = [10, 20, 30, 40, 70, 130, 0].map(|periods| {
            // Each child of a relay blames it.
            (0..3).for_each(|_| bypass.begin(10));
            let length = bypass.left;
            (0..periods).for_each(|_| bypass.count_period());
            length
        });
        assert_eq!(lengths, [4, 8, 16, 32, 60, 60, 4]);
    }
}
