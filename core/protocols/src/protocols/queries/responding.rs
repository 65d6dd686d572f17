//! The responder's side of [`queries`](super): runs each handler at most once, and stores its
//! answer for retransmission. Line numbers refer to the pseudocode in that module.
//!
//! The *asker* is the node that sent a query. A short answer is sent to it at once. A long answer
//! is only *offered*, and waits here until the asker *fetches* it.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::subject::Subject;
use rumormill_contract::{Context, Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::queries::{
    Answer, BUSY, Message, Notice, Queries, QueryId, RESERVE_DIVISOR, Timer,
};

const NO_MEMORY: &str = "the handler has run, but the member holds too many long replies";

/// The queries of one member.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Asker {
    /// Queries with a lower id count as ended, so no handler is started for them.
    floor: QueryId,
    queries: BTreeMap<QueryId, Handling>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Handling {
    name: Subject,
    state: State,
    /// The periods until the asker has certainly given up.
    left: u32,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum State {
    /// The handler is running, with a payload of this length.
    Running(u64),
    Answered(Answer),
    /// The answer is no longer needed. The query is remembered so that it does not run again.
    Over,
}

impl State {
    fn bytes(&self) -> u64 {
        match self {
            Self::Running(length) => *length,
            Self::Answered(answer) => answer.length(),
            Self::Over => 0,
        }
    }
}

/// Returns how much more of a shared resource one consumer, such as a handler, may take. `used` is
/// the total amount in use, and `held` is this consumer's part of it.
///
/// Any consumer may take more until `used` reaches `limit`. Beyond the limit lies a reserve, from
/// which a consumer may take only while it holds less than remains free. Each unit that it takes
/// both raises its holding and lowers the free amount, so it gets half of the difference.
fn headroom(limit: u64, used: u64, held: u64) -> u64 {
    let free = limit.saturating_add(limit / RESERVE_DIVISOR).saturating_sub(used);
    limit.saturating_sub(used).max(free.saturating_sub(held).div_ceil(2))
}

impl<P: Peer> Queries<P> {
    /// The nodes whose queries are remembered.
    pub fn askers(&self) -> impl Iterator<Item = P> {
        self.askers.keys().copied()
    }

    /// Whether a query of another node still waits for its handler.
    #[must_use]
    pub fn is_running(&self, from: P, id: QueryId) -> bool {
        matches!(self.state(from, id), Some(State::Running(_)))
    }

    /// The askers that are still waiting for this node, either for a running handler or to fetch a
    /// long answer.
    pub fn waiting_askers(&self) -> impl Iterator<Item = P> {
        self.askers().filter(|from| self.askers[from].queries.values().any(|it| self.is_needed(it)))
    }

    /// Returns how many more queries, and how many more bytes, a handler may queue internally.
    ///
    /// The number of queries is lower than the handler's free slots. The remaining slots stay
    /// available for queries that the handler can answer without queueing them.
    pub fn free(&self, name: &Subject) -> (u32, u64) {
        let reserve = self.running_by_handler.get(name) / RESERVE_DIVISOR;
        let queries = self.free_slots(name).saturating_sub(reserve);
        (queries as u32, self.settings.store.saturating_sub(self.stored))
    }

    fn free_slots(&self, name: &Subject) -> u64 {
        headroom(self.settings.queries.into(), self.running, self.running_by_handler.get(name))
    }

    /// Whether another payload or answer may be stored.
    ///
    /// Bytes pile up if a handler is slow, or if an asker is slow to fetch. So they are counted per
    /// pair of asker and handler, which lets the other pairs still use the reserve.
    fn can_store(&self, from: P, name: &Subject) -> bool {
        let held = || {
            let queries = self.askers[&from].queries.values();
            queries.filter(|it| it.name == *name).map(|it| it.state.bytes()).sum()
        };
        self.stored < self.settings.store || headroom(self.settings.store, self.stored, held()) > 0
    }

    fn is_needed(&self, handling: &Handling) -> bool {
        match &handling.state {
            State::Running(_) => true,
            State::Answered(answer) => answer.length() > self.settings.short,
            State::Over => false,
        }
    }

    fn state(&self, from: P, id: QueryId) -> Option<&State> {
        Some(&self.askers.get(&from)?.queries.get(&id)?.state)
    }

    fn is_new(&self, from: P, id: QueryId) -> bool {
        self.askers.get(&from).is_none_or(|it| id >= it.floor && !it.queries.contains_key(&id))
    }

    /// Changes the state of a remembered query, and updates the totals `running` and `stored`.
    fn set(&mut self, from: P, id: QueryId, state: State) {
        let asker = self.askers.get_mut(&from);
        let Some(handling) = asker.and_then(|asker| asker.queries.get_mut(&id)) else { return };
        if let State::Running(_) = handling.state {
            self.running -= 1;
            self.running_by_handler.subtract(handling.name.clone(), 1);
        }
        if let State::Running(_) = state {
            self.running += 1;
            self.running_by_handler.add(handling.name.clone(), 1);
        }
        self.stored = self.stored + state.bytes() - handling.state.bytes();
        handling.state = state;
    }

    pub(super) fn release(&mut self, from: P, id: QueryId) {
        self.set(from, id, State::Over);
    }

    fn remove(&mut self, from: P, id: QueryId) {
        self.release(from, id);
        let asker = self.askers.get_mut(&from).expect("it has this query");
        asker.queries.remove(&id);
        asker.floor = asker.floor.max(QueryId(id.0.saturating_add(1)));
    }

    pub(super) fn raise_floor(&mut self, from: P, floor: QueryId) {
        let asker = self.askers.entry(from).or_default();
        asker.floor = asker.floor.max(floor);
        while let Some((&id, _)) = self.askers[&from].queries.range(..floor).next() {
            self.remove(from, id);
        }
    }

    pub(super) fn forget(&mut self, peer: P) {
        while let Some((&id, _)) = self.askers.get(&peer).and_then(|it| it.queries.iter().next()) {
            self.remove(peer, id);
        }
        self.askers.remove(&peer);
    }

    /// Starts the handler for a new query, or repeats the reply to a duplicate (lines 3 and 4).
    pub(super) fn on_query(
        &mut self,
        context: &mut Context<'_, P, Self>,
        (from, id): (P, QueryId),
        timeout: Ticks,
        name: Subject,
        payload: Bytes,
    ) {
        if !self.is_new(from, id) {
            return self.reply(context, from, id, false);
        }
        self.evict_finished(from);
        let left = timeout.0.div_ceil(self.settings.period.0.max(1));
        // The received name is a slice of the network buffer, and would keep that whole buffer in
        // memory. Store the registered name or a copy instead.
        let name = self.handlers.get(&name).cloned().unwrap_or_else(|| name.detached());
        let asker = self.askers.entry(from).or_default();
        asker.queries.insert(id, Handling { name: name.clone(), state: State::Over, left });
        let is_busy = self.free_slots(&name) == 0 || !self.can_store(from, &name);
        self.set(from, id, State::Running(payload.len() as u64));
        self.arm(context, Timer::Age);
        if !self.handlers.contains(&name) {
            self.answer(context, from, id, Answer::NoHandler);
        } else if is_busy {
            self.answer(context, from, id, Answer::Error(BUSY.into()));
        } else {
            context.notify(Notice::Asked { from, id, name, payload, timeout });
        }
    }

    /// Evicts the asker's oldest finished query if too many are remembered. Finished queries are
    /// normally forgotten when the asker's `floor` passes them, so they pile up behind an older
    /// query that is still open. A query is never evicted while its handler runs or its answer
    /// waits to be fetched.
    fn evict_finished(&mut self, from: P) {
        let queries = &self.askers[&from].queries;
        if queries.len() >= self.settings.queries as usize
            && let Some((&id, _)) = queries.iter().find(|(_, it)| !self.is_needed(it))
        {
            self.remove(from, id);
        }
    }

    /// Stores a handler's answer, and sends or offers it (lines 5 and 6).
    pub(super) fn answer(
        &mut self,
        context: &mut Context<'_, P, Self>,
        to: P,
        id: QueryId,
        answer: Answer,
    ) {
        if self.is_running(to, id) {
            let fits = answer.length() <= self.settings.short || {
                // Free the query's payload first, so that the answer can use its space.
                self.release(to, id);
                self.can_store(to, &self.askers[&to].queries[&id].name)
            };
            let answer = if fits { answer.bounded() } else { Answer::Error(NO_MEMORY.into()) };
            self.set(to, id, State::Answered(answer));
            self.reply(context, to, id, false);
        }
    }

    fn reply(&self, context: &mut Context<'_, P, Self>, to: P, id: QueryId, is_lost: bool) {
        match self.state(to, id) {
            Some(State::Answered(answer)) if answer.length() > self.settings.short => {
                context.send(Message::Offer { id, length: answer.length() as u32, is_lost }, &[to]);
            }
            _ => self.on_fetch(context, to, id),
        }
    }

    pub(super) fn on_fetch(&self, context: &mut Context<'_, P, Self>, from: P, id: QueryId) {
        if let Some(State::Answered(answer)) = self.state(from, id) {
            context.send(Message::Answer { id, answer: answer.clone() }, &[from]);
        }
    }

    /// Answers a poll, by which the asker checks on a missing answer (lines 11 and 12).
    ///
    /// If the asker is already fetching the answer, the reply marks that answer as lost. This is
    /// safe because the transport preserves order. If the answer was only delayed, it arrives
    /// first, and the asker ignores the reply.
    pub(super) fn on_poll(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        id: QueryId,
        is_fetching: bool,
    ) {
        match self.is_new(from, id) {
            true => context.send(Message::Unknown { id }, &[from]),
            false => self.reply(context, from, id, is_fetching),
        }
    }

    /// Advances by one period, and frees the payloads and answers of expired queries. Their ids are
    /// kept, so that a duplicate does not run the handler again.
    pub(super) fn age(&mut self, context: &mut Context<'_, P, Self>) {
        let mut expired = Vec::new();
        let mut is_waiting = false;
        for (from, asker) in &mut self.askers {
            for (id, it) in asker.queries.iter_mut().filter(|(_, it)| it.state != State::Over) {
                match it.left.checked_sub(1) {
                    Some(left) => {
                        it.left = left;
                        is_waiting = true;
                    }
                    None => expired.push((*from, *id)),
                }
            }
        }
        expired.into_iter().for_each(|(from, id)| self.release(from, id));
        if is_waiting {
            self.arm(context, Timer::Age);
        }
    }
}
