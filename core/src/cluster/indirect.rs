//! Acknowledgements through other members, for when the direct path fails. SWIM probes in the same way.
//!
//! ```text
//! every gossip interval, for each member m that has ignored two acknowledgement requests
//!   send(RELAY, m, QUERY) to two random members
//! function Relay(q, m, receipt)
//!   send(RELAYED, q, receipt) to m, if q or m is a member
//! function Relayed(h, q, receipt)
//!   if receipt is a QUERY, and this node has its message then send(RELAY, q, ANSWER) to h
//!   if receipt is an ANSWER then count it as an acknowledgement of q
//! ```
//!
//! A query names the origin of the message apart from its sender, since a client behind NAT is seen
//! at another address. Relays keep no state.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rand::RngExt;

use super::{Endpoint, reach_message};
use crate::protocols::reach::{self, Prover};
use crate::transport::frame::{Extension, Receipt};
use crate::{Event, SocketPeer};

/// Our choice: with the repetitions, a failed helper costs little time.
const HELPERS: usize = 2;

/// The most members that are queried in a gossip interval. Our choice: if more are silent, the
/// cause is not a single path.
const QUERIES: usize = 64;

impl Endpoint {
    /// Sends acknowledgement requests to the silent members through other members.
    pub(super) fn query_indirectly(&mut self) {
        let overdue = |processed| {
            let members = self.prover(processed).overdue();
            members.map(move |(member, number)| ((member, processed), number))
        };
        let flush = self
            .standing()
            .machine
            .leaving
            .overdue()
            .map(|(member, number)| ((member, false), number));
        let mut silent = BTreeMap::new();
        for (query, number) in overdue(false).chain(overdue(true)).chain(flush) {
            silent.entry(query).and_modify(|it: &mut u64| *it = number.min(*it)).or_insert(number);
        }
        let query = |((to, processed), number)| {
            let (origin, key) = (self.id(), self.prover(processed).key());
            (to, Receipt::Query { origin, processed, key, number })
        };
        self.ask_through_others(silent.into_iter().map(query).collect());
    }

    pub(super) fn ask_through_others(&mut self, mut silent: Vec<(SocketPeer, Receipt)>) {
        let first = self.processing.random.0.random_range(0..=silent.len());
        silent.rotate_left(first);
        for (to, receipt) in silent.into_iter().take(QUERIES) {
            let helpers = self.helpers();
            self.send_extension(&helpers, Extension::Relay { to, receipt });
        }
    }

    pub(super) fn on_relay(&mut self, from: SocketPeer, to: SocketPeer, receipt: Receipt) {
        let view = &self.view.node.neighborhood;
        if to == self.id() {
            if let Some(receipt) = self.on_receipt(from, from, receipt) {
                self.send_extension(&[from], Extension::Relayed { from: to, receipt });
            }
        } else if view.contains(&from) || view.contains(&to) {
            self.send_extension(&[to], Extension::Relayed { from, receipt });
        }
    }

    pub(super) fn on_relayed(&mut self, helper: SocketPeer, from: SocketPeer, receipt: Receipt) {
        if let Some(receipt) = self.on_receipt(helper, from, receipt) {
            self.send_extension(&[helper], Extension::Relay { to: from, receipt });
        }
    }

    /// Returns the acknowledgement, if the receipt requests one.
    fn on_receipt(
        &mut self,
        helper: SocketPeer,
        from: SocketPeer,
        receipt: Receipt,
    ) -> Option<Receipt> {
        match receipt {
            Receipt::Query { origin, processed, key, number } => {
                let known = self.prover(processed).origins().iter().find(|it| it.peer == origin)?;
                let (first, next) = (known.first, known.next);
                return (number < next).then_some(Receipt::Answer { processed, key, first, next });
            }
            Receipt::WritesAsk(ask) => {
                return Some(Receipt::WritesAck(self.answer_writes_ask(helper, ask)));
            }
            Receipt::WritesAck(ack) => self.on_writes_ack(from, ack),
            Receipt::Answer { processed, key, .. } if key != self.prover(processed).key() => {}
            Receipt::Answer { processed, key, first, next } => {
                self.metrics.indirect_acknowledgements += 1;
                let message = reach::Message::Have { key, first, next };
                match processed {
                    true => drop(self.process(Event::Message { from, message })),
                    false => self.receive_message(from, reach_message(message)),
                }
            }
        }
        None
    }

    /// The silent member may be one of them: it answers a client behind NAT itself.
    fn helpers(&mut self) -> Vec<SocketPeer> {
        let (members, random) = (self.view.node.neighborhood.peers(), &mut self.processing.random);
        let mut draw = || members.get(random.0.random_range(0..members.len().max(1))).copied();
        let mut helpers: Vec<_> = (0..HELPERS).filter_map(|_| draw()).collect();
        helpers.dedup();
        helpers
    }

    fn send_extension(&mut self, to: &[SocketPeer], extension: Extension) {
        self.transport.send(
            self.view.now,
            to,
            crate::transport::frame::Frame::Extension(extension),
        );
    }

    pub(super) fn prover(&self, processed: bool) -> &Prover<SocketPeer> {
        if processed { self.processing.prover() } else { &self.view.node.protocol.delivery.reach }
    }
}
