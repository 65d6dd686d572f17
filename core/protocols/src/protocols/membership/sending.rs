//! Building outgoing messages: piggybacked updates, corrections, and pages of the member list.
//!
//! A *record* is an update about one member. A *correction* is a newer record that is sent in reply
//! to a stale one. A *page* is as much of the member list as fits into one message.

use alloc::vec::Vec;

use rumormill_contract::{Context, MAX_CHANGES, Peer};

use crate::protocols::membership::{Kind, MAX_RECORDS, Membership, Message, Record, State};

/// The maximum number of records in a page.
///
/// A *client* (a node that copies the list without joining) adds a neighbour for each record of a
/// page, and one for the page's sender. One message may add at most `MAX_CHANGES` neighbours.
const PAGE_RECORDS: usize = MAX_CHANGES - 1;

impl<P: Peer> Membership<P> {
    pub(super) fn message(&self, kind: Kind<P>, records: Vec<Record<P>>) -> Message<P> {
        let compares = self.exchange.is_complete && !kind.is_indirect();
        let digest = if compares { self.members.digest() } else { 0 };
        Message { kind, digest, records }
    }

    /// Sends a message with these records and with queued updates. If this node does not list the
    /// receiver as alive, the message starts with a record about the receiver, which the receiver
    /// can then refute. Records that do not fit are left out.
    pub(super) fn send(
        &mut self,
        context: &mut Context<'_, P, Self>,
        kind: Kind<P>,
        to: P,
        mut records: Vec<Record<P>>,
    ) {
        if let Some(record) = self.record_to_refute(&to) {
            records.insert(0, record);
        }
        let mut capacity = self.settings.room();
        let mut fits = |record: &Record<P>| {
            let rest = capacity.checked_sub(record.length());
            capacity = rest.unwrap_or_default();
            rest.is_some()
        };
        let fitting = records.iter().take(MAX_RECORDS).take_while(|record| fits(record)).count();
        records.truncate(fitting);
        self.add_updates(&mut records, 1);
        context.send(self.message(kind, records), &[to]);
    }

    /// The record with which this node introduces itself.
    pub(super) fn introduction(&self, me: &P) -> Vec<Record<P>> {
        self.members.get(me).map(|own| own.record(true)).into_iter().collect()
    }

    /// Fills a message that goes to `copies` members with queued updates.
    #[inline]
    pub(super) fn add_updates(&mut self, records: &mut Vec<Record<P>>, copies: u8) {
        if !self.news.is_empty() {
            let used: usize = records.iter().map(Record::length).sum();
            let capacity = self.settings.room().saturating_sub(used);
            let limit = self.settings.copies(self.members.live());
            self.news.take(&self.members, records, capacity, (copies, limit));
        }
    }

    /// Returns this node's newer record of the same member, if `record` is stale. A failure is
    /// never sent as a correction, because it may be false: after a partition, each side has
    /// declared the other failed.
    pub(super) fn correction(&self, record: &Record<P>) -> Option<Record<P>> {
        let Record { peer, incarnation, state, .. } = record;
        let known = self.members.get(peer).filter(|known| known.state != State::Failed)?;
        let known = known.record(false);
        known.is_newer_than(peer, *incarnation, *state).then_some(known)
    }

    /// Sends a page of the member list. Every page begins with this node's own record.
    pub(super) fn send_page(&mut self, context: &mut Context<'_, P, Self>, at: u32, to: P) {
        let me = context.me();
        let mut records = self.introduction(&me);
        records.extend(self.record_to_refute(&to));
        let used: usize = records.iter().map(Record::length).sum();
        let mut capacity = self.settings.room().saturating_sub(used);
        let mut next = at;
        for member in self.members().iter().skip(at as usize) {
            let record = member.record(true);
            if record.length() > capacity || records.len() >= PAGE_RECORDS {
                break;
            }
            next += 1;
            if record.peer != me && record.peer != to {
                capacity -= record.length();
                records.push(record);
            }
        }
        let next = if next as usize >= self.members().len() { 0 } else { next };
        context.send(self.message(Kind::Piece { at, next }, records), &[to]);
    }

    pub(super) fn ask(&mut self, context: &mut Context<'_, P, Self>, at: u32, to: P) {
        let own = self.introduction(&context.me());
        self.send(context, Kind::Ask { at }, to, own);
    }
}
