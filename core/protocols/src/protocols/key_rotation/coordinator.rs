//! The coordinator's side of key rotation, which replaces the cluster's encryption key.
//!
//! The *coordinator* is the node that sends commands to the members. An *operation* is one task of
//! a coordinator, such as advancing a rotation by one step. It runs in phases. Each phase sends
//! commands, and retransmits them until every member has replied or timed out.
//!
//! An operation that advances a rotation first *surveys* the members, asking which keys they have.
//! It then *fetches* the new key from a member if this node lacks it. Finally, it tells the members
//! to *change* their keys.

use alloc::vec::Vec;

use rumormill_contract::{Context, Peer, Ticks};
use serde::{Deserialize, Serialize};

use super::{
    Change, Command, KeyRotation, MAX_OPERATIONS, Message, Notice, OperationId, Progress, Reply,
    Survey, Task, Timer,
};

/// The timeouts of a command's successive transmissions. After the last one, the member counts as
/// silent. The total of two seconds is slightly longer than a handshake may take.
const TIMEOUTS: [Ticks; 5] = [Ticks(100), Ticks(200), Ticks(400), Ticks(800), Ticks(500)];

/// How many members are asked at the same time.
///
/// The limit ensures that their replies fit into a socket's receive buffer.
const BATCH: usize = 500;

/// How long to wait for sessions to switch to the new key before retiring the old keys. The wait is
/// bounded because two members that cannot reach each other never rekey their session.
const REKEY_TIMEOUT: Ticks = Ticks(5000);

/// The pause between two surveys while sessions rekey.
const REKEY_INTERVAL: Ticks = Ticks(100);

/// A running operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Operation<P> {
    id: OperationId,
    task: Task,
    phase: Phase,
    survey: Survey<P>,
    /// The commands of this phase that have not been sent.
    queued: Vec<(P, Command)>,
    /// The commands of the current batch that have no reply.
    in_flight: Vec<(P, Command)>,
    /// The sequence number of the current batch.
    number: u64,
    retransmissions: usize,
    /// The ticks spent waiting for sessions to rekey, or `None` if that wait has not begun.
    rekeying: Option<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Phase {
    Paused,
    Surveying,
    Fetching,
    Changing,
}

impl<P: Peer> Operation<P> {
    pub(super) fn new(id: OperationId, task: Task, members: &[P]) -> Self {
        Self {
            id,
            task,
            phase: Phase::Paused,
            survey: Survey::of_silent(members),
            queued: Vec::new(),
            in_flight: Vec::new(),
            number: 0,
            retransmissions: 0,
            rekeying: None,
        }
    }

    fn transmit(&self, context: &mut Context<'_, P, KeyRotation<P>>) {
        for &(member, command) in &self.in_flight {
            context.send(Message::Command(self.number, command), &[member]);
        }
        context.set_timer(TIMEOUTS[self.retransmissions], Timer::Operation(self.id));
    }

    fn waits_for_sessions(&self) -> bool {
        self.survey.is_rekeying() && self.rekeying.unwrap_or(0) < REKEY_TIMEOUT.0
    }
}

impl<P: Peer> KeyRotation<P> {
    pub(super) fn start(
        &mut self,
        context: &mut Context<'_, P, Self>,
        operation: Operation<P>,
        delay: Ticks,
    ) {
        let is_running = self.operations.iter().any(|other| other.id == operation.id);
        if is_running || self.operations.len() == MAX_OPERATIONS {
            context.notify(Notice::Rejected(operation.id));
        } else if delay == Ticks(0) {
            self.next_phase(context, operation);
        } else {
            self.pause(context, operation, delay);
        }
    }

    fn next_phase(&mut self, context: &mut Context<'_, P, Self>, mut operation: Operation<P>) {
        let lacks = |key| !self.keys.accepted.contains(&key);
        let waits_for_sessions = operation.waits_for_sessions();
        let survey = &mut operation.survey;
        (operation.phase, operation.queued) = match (operation.phase, operation.task) {
            (Phase::Paused, Task::Install(key)) | (Phase::Fetching, Task::Advance(key))
                if lacks(key) =>
            {
                return context.notify(Notice::MissingKey(operation.id, key));
            }
            (Phase::Paused, Task::Install(key)) => {
                (Phase::Changing, survey.ask_all(Command::Change(Change::Install(key))))
            }
            (Phase::Paused, _) => (Phase::Surveying, survey.ask_all(Command::List)),
            (Phase::Surveying, Task::Advance(key))
                if survey.progress(key) == Progress::Stores && waits_for_sessions =>
            {
                *operation.rekeying.get_or_insert(0) += REKEY_INTERVAL.0;
                return self.pause(context, operation, REKEY_INTERVAL);
            }
            (Phase::Surveying, Task::Advance(key)) if lacks(key) => {
                let fetch = survey.holder(key).map(|member| (member, Command::Fetch(key)));
                (Phase::Fetching, fetch.into_iter().collect())
            }
            (Phase::Surveying | Phase::Fetching, Task::Advance(key)) => {
                (Phase::Changing, survey.next_step(key))
            }
            _ => return context.notify(Notice::Finished(operation.id, operation.survey)),
        };
        self.next_batch(context, operation);
    }

    fn next_batch(&mut self, context: &mut Context<'_, P, Self>, mut operation: Operation<P>) {
        let size = operation.queued.len().min(BATCH);
        operation.in_flight = operation.queued.drain(..size).collect();
        if size == 0 {
            return self.next_phase(context, operation);
        }
        self.sequence += 1;
        operation.number = self.sequence;
        operation.retransmissions = 0;
        operation.transmit(context);
        self.operations.push(operation);
    }

    fn pause(&mut self, context: &mut Context<'_, P, Self>, operation: Operation<P>, delay: Ticks) {
        context.set_timer(delay, Timer::Operation(operation.id));
        self.operations.push(Operation { phase: Phase::Paused, ..operation });
    }

    pub(super) fn on_reply(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        number: u64,
        reply: Reply,
    ) {
        let Some(operation) = self.operations.iter_mut().find(|it| it.number == number) else {
            return;
        };
        let Some(index) = operation.in_flight.iter().position(|&(to, _)| to == from) else {
            return;
        };
        let (_, command) = operation.in_flight.remove(index);
        let id = operation.id;
        let is_complete = operation.in_flight.is_empty();
        match reply {
            Reply::Keys(keys) => operation.survey.record(from, &keys),
            Reply::Key(key) if command == Command::Fetch(key) => {
                self.apply(context, context.me(), Change::Install(key));
            }
            Reply::Key(_) => {}
        }
        if is_complete && let Some(operation) = self.remove(context, id) {
            self.next_batch(context, operation);
        }
    }

    pub(super) fn on_timeout(&mut self, context: &mut Context<'_, P, Self>, id: OperationId) {
        let Some(mut operation) = self.remove(context, id) else { return };
        if operation.phase == Phase::Paused {
            return self.next_phase(context, operation);
        }
        if let Some(waited) = &mut operation.rekeying {
            *waited = waited.saturating_add(TIMEOUTS[operation.retransmissions].0);
        }
        operation.retransmissions += 1;
        if operation.retransmissions == TIMEOUTS.len() {
            return self.next_batch(context, operation);
        }
        operation.transmit(context);
        self.operations.push(operation);
    }

    pub(super) fn remove(
        &mut self,
        context: &mut Context<'_, P, Self>,
        id: OperationId,
    ) -> Option<Operation<P>> {
        let index = self.operations.iter().position(|operation| operation.id == id)?;
        context.cancel_timer(Timer::Operation(id));
        Some(self.operations.remove(index))
    }
}
