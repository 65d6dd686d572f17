//! The asker's side of [`queries`](super): sends queries, and collects their answers. Line numbers
//! refer to the pseudocode in that module.
//!
//! A query goes out in *bursts*, each to a limited number of members. The next burst follows when
//! these members have responded, or at the next tick. A member sends a short answer at once. It
//! only *offers* a long answer, which this node *fetches* when its byte budget allows. Answers are
//! queued until the application reads them.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::ops::RangeBounds;

use bytes::Bytes;
use rumormill_contract::subject::Subject;
use rumormill_contract::{Context, Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::queries::hint::Hint;
use crate::protocols::queries::slots::Permit;
use crate::protocols::queries::{Answer, Message, Notice, Queries, QueryId, Timer};

/// A handler's answers are fetched with priority while it has less than `budget / PRIORITY_DIVISOR`
/// bytes in transit. By default that is 256 KiB, which is enough for hundreds of moderately long
/// answers.
const PRIORITY_DIVISOR: u64 = 16;

/// A query of this node, until it is closed or all of its answers are read.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Open<P: Peer> {
    name: Subject,
    payload: Bytes,
    timeout: Ticks,
    permit: Permit,
    /// The members without an answer.
    waiting: BTreeMap<P, Stage>,
    /// The members that have yet to be asked, in order.
    unasked: VecDeque<P>,
    /// The members whose long answers wait to be fetched, in order.
    offers: VecDeque<P>,
    /// The answers that the application has not read yet. `unread` is their total size in bytes.
    answers: VecDeque<(P, Answer)>,
    unread: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Stage {
    Unasked,
    Asked,
    /// The member has offered an answer of this length.
    Offered(u32),
    /// An answer of this length is being fetched.
    Fetching(u32),
}

impl<P: Peer> Open<P> {
    pub(super) fn new(
        name: Subject,
        payload: Bytes,
        timeout: Ticks,
        members: Vec<P>,
        failed: Vec<P>,
        permit: Permit,
    ) -> Self {
        let waiting = members.iter().map(|member| (*member, Stage::Unasked)).collect();
        let answers = failed.into_iter().map(|member| (member, Answer::Silent)).collect();
        let unasked = members.into();
        let offers = VecDeque::new();
        Self { name, payload, timeout, permit, waiting, unasked, offers, answers, unread: 0 }
    }

    fn message(&self, id: QueryId, floor: QueryId) -> Message {
        let name = self.name.clone();
        let payload = self.payload.clone();
        Message::Query { id, floor, timeout: self.timeout, name, payload }
    }
}

impl<P: Peer> Queries<P> {
    /// Whether a query may still yield an answer.
    #[must_use]
    pub fn is_open(&self, id: QueryId) -> bool {
        self.open.contains_key(&id)
    }

    /// Whether a query has an unread answer.
    pub fn is_readable(&self, id: QueryId) -> bool {
        self.open.get(&id).is_some_and(|open| !open.answers.is_empty())
    }

    /// Whether there is capacity for another query that calls the handler `name` on `members`.
    pub fn has_slot(&self, name: &Subject, members: &[P]) -> bool {
        self.slots.find(name, members).is_some()
    }

    /// Opens a query, and sends it to the first burst of members (lines 1 and 2).
    pub(super) fn ask(&mut self, context: &mut Context<'_, P, Self>, open: Open<P>) {
        let id = self.next;
        self.next.0 += 1;
        context.notify(Notice::Opened(id));
        if !open.answers.is_empty() {
            context.notify(Notice::Readable(id));
        }
        if open.answers.is_empty() && open.waiting.is_empty() {
            return self.slots.release(open.permit);
        }
        open.waiting.keys().for_each(|it| self.slots.charge(*it, &open.name, open.permit));
        self.open.insert(id, open.into());
        self.send_burst(context, id);
        self.arm(context, Timer::Poll);
    }

    /// The oldest query that still awaits an answer. Responders may forget all earlier ones.
    fn floor(&self) -> QueryId {
        let first = self.open.range(self.floor_hint.0..).find(|(_, open)| !open.waiting.is_empty());
        first.map_or(self.next, |(id, _)| *id)
    }

    pub(super) fn send_bursts(&mut self, context: &mut Context<'_, P, Self>) {
        for id in Vec::from_iter(self.open.keys().copied()) {
            self.send_burst(context, id);
        }
    }

    /// Sends the next burst of a query if no response to its earlier bursts is outstanding.
    pub(super) fn continue_asking(&mut self, context: &mut Context<'_, P, Self>, id: QueryId) {
        if let Some(open) = self.open.get(&id)
            && !open.unasked.is_empty()
            && open.waiting.values().all(|stage| *stage != Stage::Asked)
        {
            self.send_burst(context, id);
        }
    }

    fn send_burst(&mut self, context: &mut Context<'_, P, Self>, id: QueryId) {
        let floor = self.floor();
        self.floor_hint = Hint(floor);
        let open = self.open.get_mut(&id).expect("it is open");
        let burst = open.unasked.len().min(self.settings.burst as usize);
        let mut members = Vec::from_iter(open.unasked.drain(..burst));
        members.retain(|it| open.waiting.get_mut(it).map(|stage| *stage = Stage::Asked).is_some());
        context.send(open.message(id, floor), &members);
        if !open.unasked.is_empty() {
            self.arm(context, Timer::Burst);
        }
    }

    /// Polls each member whose answer is awaited (lines 9 and 10).
    pub(super) fn poll(&mut self, context: &mut Context<'_, P, Self>) {
        for (&id, open) in &self.open {
            for (member, stage) in &open.waiting {
                if let Stage::Asked | Stage::Fetching(_) = stage {
                    let is_fetching = *stage != Stage::Asked;
                    context.send(Message::Poll { id, is_fetching }, &[*member]);
                }
            }
        }
        if self.floor() < self.next {
            self.arm(context, Timer::Poll);
        }
    }

    pub(super) fn on_unknown(&mut self, context: &mut Context<'_, P, Self>, from: P, id: QueryId) {
        if let Some(open) = self.open.get(&id).filter(|open| open.waiting.contains_key(&from)) {
            context.send(open.message(id, self.floor()), &[from]);
        }
    }

    /// Queues an offered answer for fetching, or repeats a lost fetch (lines 7 and 8).
    pub(super) fn on_offer(
        &mut self,
        context: &mut Context<'_, P, Self>,
        (from, id): (P, QueryId),
        length: u32,
        is_lost: bool,
    ) {
        let Some(open) = self.open.get_mut(&id) else { return };
        match open.waiting.get_mut(&from) {
            Some(stage @ Stage::Asked) => {
                *stage = Stage::Offered(length);
                open.offers.push_back(from);
                self.fetch_for(context, id);
            }
            Some(Stage::Fetching(_)) if is_lost => context.send(Message::Fetch { id }, &[from]),
            _ => {}
        }
    }

    /// Fetches offered answers while the byte budget allows. Handlers with few bytes in transit go
    /// first, so that their answers do not wait behind the whole backlog of another handler.
    fn fetch(&mut self, context: &mut Context<'_, P, Self>) {
        self.fetch_up_to(context, .., self.settings.budget / PRIORITY_DIVISOR);
        self.fetch_up_to(context, .., self.settings.budget);
    }

    /// Fetches the offered answers of one query. This suffices after a step that has freed none of
    /// the byte budget, since the other queries have already fetched all that they may.
    fn fetch_for(&mut self, context: &mut Context<'_, P, Self>, id: QueryId) {
        self.fetch_up_to(context, id..=id, self.settings.budget);
    }

    /// Fetches offered answers, oldest query first. Skips a query if its handler already has at
    /// least `share` bytes in transit.
    ///
    /// Unread bytes are counted per query. If the application stops reading one query's answers,
    /// only that query stops fetching.
    fn fetch_up_to(
        &mut self,
        context: &mut Context<'_, P, Self>,
        queries: impl RangeBounds<QueryId>,
        share: u64,
    ) {
        let budget = self.settings.budget;
        for (&id, open) in self.open.range_mut(queries) {
            while let free @ 1.. = budget.saturating_sub(self.fetching)
                && open.unread < budget
                && let Some(turn) =
                    open.offers.iter().position(|it| self.fetching_by_member.get(it) < free)
                && self.fetching_by_handler.get(&open.name) < share
                && let Some(member) = open.offers.remove(turn)
            {
                if let Some(stage) = open.waiting.get_mut(&member)
                    && let Stage::Offered(length) = *stage
                {
                    *stage = Stage::Fetching(length);
                    self.fetching += u64::from(length);
                    self.fetching_by_member.add(member, length.into());
                    self.fetching_by_handler.add(open.name.clone(), length.into());
                    context.send(Message::Fetch { id }, &[member]);
                }
            }
        }
    }

    /// Records a member's first answer, and ignores later ones.
    pub(super) fn on_answer(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        id: QueryId,
        answer: Answer,
    ) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Some(stage) = open.waiting.remove(&from) else { return };
        if open.answers.is_empty() {
            context.notify(Notice::Readable(id));
        }
        open.unread += answer.length();
        open.answers.push_back((from, answer));
        if let Stage::Offered(_) | Stage::Fetching(_) = stage {
            context.send(Message::Done { id }, &[from]);
        }
        self.slots.refund(from, &open.name, open.permit);
        if let Stage::Fetching(length) = stage {
            // A single member may use half of the budget. So while less than half is in use, no
            // offer waits for the budget, and the open queries need not be searched.
            let offers_may_wait = 2 * self.fetching >= self.settings.budget;
            self.fetching -= u64::from(length);
            self.fetching_by_member.subtract(from, length.into());
            self.fetching_by_handler.subtract(open.name.clone(), length.into());
            if offers_may_wait {
                self.fetch(context);
            }
        }
    }

    pub(super) fn read(&mut self, context: &mut Context<'_, P, Self>, id: QueryId) {
        let Some(open) = self.open.get_mut(&id) else { return };
        let Some((from, answer)) = open.answers.pop_front() else { return };
        open.unread -= answer.length();
        context.notify(Notice::Read { id, from, answer });
        if open.answers.is_empty() && open.waiting.is_empty() {
            self.slots.release(open.permit);
            self.open.remove(&id);
        } else if !open.offers.is_empty() {
            self.fetch_for(context, id);
        }
    }

    /// Reports all members without an answer as silent (lines 13 and 14).
    pub(super) fn expire(&mut self, context: &mut Context<'_, P, Self>, id: QueryId) {
        let Some(open) = self.open.get_mut(&id) else { return };
        open.offers.clear();
        for member in Vec::from_iter(open.waiting.keys().copied()) {
            self.on_answer(context, member, id, Answer::Silent);
        }
    }

    pub(super) fn close(&mut self, context: &mut Context<'_, P, Self>, id: QueryId) {
        self.expire(context, id);
        if let Some(open) = self.open.remove(&id) {
            self.slots.release(open.permit);
        }
    }

    pub(super) fn give_up(&mut self, context: &mut Context<'_, P, Self>, member: P) {
        for id in Vec::from_iter(self.open.keys().copied()) {
            self.on_answer(context, member, id, Answer::Silent);
        }
    }
}
