//! Allocation and eviction of slots in the stream table.
//!
//! The broadcasts of one node (the *origin*) form a *stream*, whose state takes one slot in a
//! bounded table. Some slots are reserved for origins that are this node's neighbours.

use rumormill_contract::{Context, Neighborhood, Peer};

use crate::protocols::streams::settings::{Notice, Settings};
use crate::protocols::streams::stream::Stream;
use crate::protocols::streams::{OWN, Streams};

impl<P: Peer> Streams<P> {
    /// Finds or allocates the slot of an origin's stream. Returns `None` if `origin` is not a valid
    /// node identity, or if no slot is available.
    ///
    /// A new stream begins at segment number `next` and message number `sequence`. If `sequence` is
    /// `None`, the message number is taken from the first segment that arrives.
    pub(super) fn slot_of(
        &mut self,
        context: &mut Context<'_, P, Self>,
        origin: P,
        next: u64,
        sequence: Option<u64>,
    ) -> Option<usize> {
        if origin.names_no_process() {
            return None;
        }
        let known = self.streams.find(origin);
        if known.is_some() {
            return known;
        }
        if !self.make_stream_slot(origin, context.neighborhood()) {
            context.notify(Notice::TurnedAway(origin));
            return None;
        }
        self.streams.push(Stream::new(origin, next, sequence, self.settings.first_credit()));
        Some(self.streams.len() - 1)
    }

    /// Evicts idle streams until an unreserved slot is free. If that fails, `origin` can still get
    /// a reserved slot if it is a neighbour. Returns whether a slot is available for `origin`.
    fn make_stream_slot(&mut self, origin: P, neighborhood: &Neighborhood<P>) -> bool {
        let Settings { streams, for_neighbors, .. } = self.settings;
        while self.streams.len() >= streams.saturating_sub(for_neighbors).into() {
            if !self.forget_one(neighborhood) {
                return self.streams.len() < streams.into() && neighborhood.contains(&origin);
            }
        }
        true
    }

    /// Evicts the longest-idle stream that may be evicted, and returns whether there was one.
    /// Neighbours' streams are evicted last, since they may resume.
    fn forget_one(&mut self, neighborhood: &Neighborhood<P>) -> bool {
        let others = self.streams.iter().enumerate().skip(OWN + 1);
        let old = others.filter(|(_, stream)| stream.may_be_forgotten(&self.settings));
        let oldest = old.max_by_key(|(_, it)| (!neighborhood.contains(&it.origin), it.silence));
        oldest.map(|(slot, _)| slot).map(|slot| self.streams.remove(slot)).is_some()
    }
}
