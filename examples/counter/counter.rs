//! A PN-counter, replicated by push anti-entropy.
//!
//! ```text
//! function Add(n)
//!   add n to the own increments, or -n to the own decrements
//! every period
//!   send(slots) to a random neighbour
//! function Receive(theirs)
//!   each number in slots ← the greater of it and theirs
//! ```
//!
//! Each process that has ever added keeps a slot, so the state grows with restarts. An addition is lost if its node
//! stops before passing it on.

use std::collections::BTreeMap;

use rumormill::{Context, Peer, Protocol, Ticks, wire_by_serde};
use serde::{Deserialize, Serialize};

const PERIOD: Ticks = Ticks(100);

/// The increments and the decrements of each node. The whole state is also the message.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Counter<P: Peer> {
    pub(crate) slots: BTreeMap<P, (u64, u64)>,
}

wire_by_serde!(<P> Counter<P>);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Add(pub(crate) i32);

impl<P: Peer> Counter<P> {
    pub(crate) fn new() -> Self {
        Self { slots: BTreeMap::new() }
    }

    pub(crate) fn value(&self) -> i128 {
        self.slots.values().map(|&(up, down)| i128::from(up) - i128::from(down)).sum()
    }
}

impl<P: Peer> Protocol<P> for Counter<P> {
    type Message = Self;
    type Timer = ();
    type Request = Add;
    /// The new value.
    type Notice = i128;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(PERIOD, ());
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, Add(n): Add) {
        let (up, down) = self.slots.entry(context.me()).or_default();
        let sum = if n > 0 { up } else { down };
        *sum = sum.saturating_add(n.unsigned_abs().into());
        context.notify(self.value());
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        context.set_timer(PERIOD, ());
        if !self.slots.is_empty() {
            context.send_to_neighbors(self.clone(), 1);
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, theirs: Self) {
        let before = self.value();
        for (owner, (up, down)) in theirs.slots {
            let slot = self.slots.entry(owner).or_default();
            *slot = (slot.0.max(up), slot.1.max(down));
        }
        if self.value() != before {
            context.notify(self.value());
        }
    }
}
