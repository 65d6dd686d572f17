//! Sends new writes of the replicated map to the other nodes: line 3 of the pseudo-code in
//! [`map`](super).
//!
//! Normally a node *mails* its writes: it sends them straight to all members, which takes few hops
//! but many copies. A node that writes a lot switches to *bulk mode*, and sends its writes down a
//! tree of relays instead. Each such message carries a *route*: the members that its receiver must
//! forward it to. A *pass* is a round of anti-entropy, which fetches missing entries from a peer.
//!
//! ```text
//! to send a batch of writes
//!   in bulk mode: forward it along the route, and mail it to the members not on the route
//!   otherwise: mail it to all members
//! on receiving a batch with a route
//!   forward it along that route, and merge its entries
//!   if this node has all earlier writes of the batch's writer
//!     postpone passes for a quarter of a period
//! ```
//!
//! Anti-entropy passes are postponed during bulk writes. A replica far down the relay tree always
//! lags a little, so a pass would fetch entries that are already on their way. Passes cannot stop
//! entirely, because a failed relay loses entries. So a pass starts anyway once `settings.timeout`
//! comparisons with peers have shown a difference.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem;

use rumormill_contract::{Context, Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::Route;
use crate::protocols::map::{Entry, Map, Message, Notice, Spread, Timer};

/// A node switches to bulk mode while its recent writes exceed `settings.batch / BULK` bytes. With
/// the default settings this is 32 KiB, which costs 1 MiB if sent directly to 32 members.
const BULK: u32 = 8;

/// Bulk writes are sent in messages of `settings.batch / BULK_SPLIT` bytes. Smaller messages reduce
/// latency, since a relay forwards only whole messages. At this size, a route with a thousand
/// members still adds less than 10 % overhead.
const BULK_SPLIT: u32 = 4;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Relaying<P: Peer> {
    /// The members that relay the bulk writes of this node.
    pub(super) route: Route<P>,
    /// The size of this node's recent writes.
    volume: u64,
    /// Whether bulk writes are arriving with none missing. [`Timer::Quiet`] clears this flag.
    pub(super) is_receiving: bool,
}

impl<P: Peer> Default for Relaying<P> {
    fn default() -> Self {
        Self { route: Route::default(), volume: 0, is_receiving: false }
    }
}

impl<P: Peer> Map<P> {
    /// Sends or batches a write. The first write goes out at once, and those within the next tick
    /// form a batch.
    pub(super) fn spread(&mut self, context: &mut Context<'_, P, Self>, entry: Entry) {
        let Relaying { route, volume, .. } = &mut self.relaying;
        *volume = if route.is_empty() { 0 } else { *volume + entry.size() };
        let limit = self.settings.batch / if self.is_bulk() { BULK_SPLIT } else { 1 };
        let Some((batch, size)) = &mut self.batch else {
            return self.send_batch(context, Vec::from([entry]));
        };
        *size += entry.size();
        batch.push(entry);
        if *size >= limit.into() {
            let batch = mem::take(batch);
            self.send_batch(context, batch);
        }
    }

    /// Mails a write to some members, and leaves the others to the driver.
    pub(super) fn withhold(
        &self,
        context: &mut Context<'_, P, Self>,
        entry: Entry,
        members: Vec<P>,
    ) {
        if !members.is_empty() {
            self.mail(context, Vec::from([entry.clone()]), members);
        }
        context.notify(Notice::Withheld(entry));
    }

    fn is_bulk(&self) -> bool {
        self.relaying.volume > (self.settings.batch / BULK).into()
    }

    /// Decays the write volume, once per period. A steady stream stays in bulk mode, and a burst is
    /// forgotten after two periods.
    pub(super) fn age_volume(&mut self) {
        self.relaying.volume = (self.relaying.volume / 2).min((self.settings.batch / BULK).into());
    }

    pub(super) fn send_batch(&mut self, context: &mut Context<'_, P, Self>, entries: Vec<Entry>) {
        self.batch = (!entries.is_empty()).then(Default::default);
        if self.batch.is_none() {
            return;
        }
        context.set_timer(self.settings.tick, Timer::Batch);
        if let Spread::Rumor { fanout } = self.settings.spread {
            return gossip(context, entries, fanout);
        }
        let mut members = context.neighborhood().peers().to_vec();
        if self.is_bulk() {
            let routed = BTreeSet::from_iter(self.relaying.route.iter());
            members.retain(|member| !routed.contains(member));
            self.forward(context, &entries, self.relaying.route.clone(), false);
        }
        self.mail(context, entries, members);
    }

    /// Sends entries to each member. If there are more members than the fanout, they are split into
    /// groups. The first member of each group then relays the entries to the rest of that group.
    fn mail(&self, context: &mut Context<'_, P, Self>, entries: Vec<Entry>, mut members: Vec<P>) {
        let fanout = self.settings.spread.fanout();
        if members.len() <= fanout {
            return context.send(Message::Writes { entries, relay: Vec::new() }, &members);
        }
        let first = context.random(members.len() as u32);
        members.rotate_left(first as usize);
        for group in members.chunks(members.len().div_ceil(fanout)) {
            let entries = entries.clone();
            let relay = group[1..].to_vec();
            context.send(Message::Writes { entries, relay }, &group[..1]);
        }
    }

    fn forward(
        &self,
        context: &mut Context<'_, P, Self>,
        entries: &[Entry],
        mut route: Route<P>,
        is_relayed: bool,
    ) {
        route.retain(|member| context.neighborhood().contains(member));
        for (child, route) in route.split(self.settings.children.into()) {
            context
                .send(Message::Routed { entries: entries.to_vec(), route, is_relayed }, &[child]);
        }
    }

    pub(super) fn on_routed(
        &mut self,
        context: &mut Context<'_, P, Self>,
        entries: Vec<Entry>,
        route: Route<P>,
    ) {
        self.forward(context, &entries, route, true);
        let first = entries.first().map(Entry::dot);
        self.relaying.is_receiving =
            first.is_some_and(|dot| dot.counter <= self.replica.seen().prefix(dot.writer));
        context.set_timer(Ticks(self.settings.period.0.div_ceil(4)), Timer::Quiet);
        self.on_writes(context, entries, Vec::new());
    }

    pub(super) fn on_writes(
        &mut self,
        context: &mut Context<'_, P, Self>,
        mut entries: Vec<Entry>,
        mut relay: Vec<P>,
    ) {
        if !relay.is_empty() {
            relay.retain(|member| context.neighborhood().contains(member));
            self.mail(context, entries.clone(), relay);
        }
        // `seen` stores write ids as intervals, and each out-of-order write may add an interval.
        // Once the number of intervals reaches its limit, ignore incoming writes. A later pass
        // fetches these writes, and also closes the gaps between the intervals.
        if self.replica.seen().len() < self.settings.intervals as usize {
            entries
                .retain(|it| !self.replica.seen().contains(it.dot()) && self.receive(context, it));
            if let Spread::Rumor { fanout } = self.settings.spread {
                gossip(context, entries, fanout);
            }
        }
    }
}

/// Infect and die: each node forwards the entries that are new to it.
fn gossip<P: Peer>(context: &mut Context<'_, P, Map<P>>, entries: Vec<Entry>, fanout: u8) {
    if !entries.is_empty() {
        context.send_to_neighbors(Message::Writes { entries, relay: Vec::new() }, fanout.into());
    }
}
