//! A round-robin queue of unsent queries.
//!
//! Queries with the same handler name and the same recipients form a *flow*, which is a FIFO queue.
//! Long and short payloads are in separate flows, because only long payloads wait for space on a
//! *path*, the reliable connection to a peer.
//!
//! The first flow that can send is served. A flow moves to the back once it has sent a *quantum* of
//! bytes. A flow that cannot send keeps its position, and does not delay the flows behind it.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::ask::{Ask, SHORT};

/// The payload bytes that a flow may send in one turn. This is as much as a path accepts at a time.
const QUANTUM: usize = 128 << 10;

/// Identifies a query while it waits to be sent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Ticket(u64);

#[derive(Default)]
pub(super) struct FairQueue {
    /// The flows in the order of their turns. No flow is empty.
    flows: Vec<Flow>,
    last_ticket: u64,
}

struct Flow {
    queries: BTreeMap<Ticket, Ask>,
    /// The bytes that the flow has sent in its current turn.
    sent: usize,
}

impl Flow {
    fn head(&self) -> &Ask {
        self.queries.values().next().expect("an empty flow is removed")
    }

    fn matches(&self, ask: &Ask) -> bool {
        let head = self.head();
        head.members == ask.members && head.name == ask.name && head.is_long() == ask.is_long()
    }
}

impl FairQueue {
    /// Whether earlier queries of the same flow are waiting.
    pub(super) fn has_flow_of(&self, ask: &Ask) -> bool {
        self.flows.iter().any(|flow| flow.matches(ask))
    }

    /// The next query of each flow, in the order of their turns.
    pub(super) fn heads(&self) -> impl Iterator<Item = &Ask> {
        self.flows.iter().map(Flow::head)
    }

    pub(super) fn push(&mut self, ask: Ask) -> Ticket {
        self.last_ticket += 1;
        let ticket = Ticket(self.last_ticket);
        match self.flows.iter_mut().find(|flow| flow.matches(&ask)) {
            Some(flow) => _ = flow.queries.insert(ticket, ask),
            None => self.flows.push(Flow { queries: [(ticket, ask)].into(), sent: 0 }),
        }
        ticket
    }

    /// Removes and returns the next query of the flow at `position`. Positions follow the order of
    /// [`heads`](Self::heads).
    pub(super) fn pop(&mut self, position: usize) -> Option<(Ticket, Ask)> {
        let flow = self.flows.get_mut(position)?;
        let (ticket, ask) = flow.queries.pop_first()?;
        flow.sent += ask.payload.len().max(SHORT);
        if flow.queries.is_empty() {
            self.flows.remove(position);
        } else if flow.sent >= QUANTUM {
            flow.sent = 0;
            self.flows[position..].rotate_left(1);
        }
        Some((ticket, ask))
    }

    pub(super) fn remove(&mut self, ticket: Ticket) {
        self.flows.retain_mut(|flow| {
            flow.queries.remove(&ticket);
            !flow.queries.is_empty()
        });
    }
}
