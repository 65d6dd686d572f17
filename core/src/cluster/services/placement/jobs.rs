//! The jobs that the application runs for the shards on this node: starting a shard, merging a
//! state into it, handling a call, and stopping it so that it can move to another member. Each
//! shard runs one job at a time.

use alloc::collections::VecDeque;
use alloc::string::String;
use core::mem;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::subject::Subject;

use super::Shard;
use crate::cluster::Member;
use crate::cluster::queries::RequestId;

/// Work on a shard that this node holds. The shard gets no further job until this one is
/// [finished](crate::cluster::Endpoint::finish_job).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Job {
    /// The id with which to finish the job.
    pub id: JobId,
    /// The name of the placement.
    pub placement: Subject,
    /// The shard.
    pub shard: Shard,
    /// What to do.
    pub task: Task,
    /// Whether the task is a [`Stop`](Task::Stop) on a leaving node, and no other member takes the
    /// shard. The state is then lost unless the application stores it. Still return the state as
    /// the job's result, since another member may yet take the shard.
    pub is_last_holder: bool,
}

/// Identifies a [`Job`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct JobId(pub(super) u64);

/// What a [`Job`] asks for. Applications must handle every task, so this enum is exhaustive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Task {
    /// Start the shard with this state. `None` if the shard is new, or its state was lost.
    Start(Option<Bytes>),
    /// Another member held the same shard concurrently. Merge that member's state, which may be
    /// older or newer than the local state.
    Merge(Bytes),
    /// Handle a call, and return the reply as the job's result.
    Call(Call),
    /// Stop serving the shard, and return its state as the job's result.
    Stop,
}

/// A call to the shard of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Call {
    /// The caller.
    pub from: Member,
    /// The key.
    pub key: Bytes,
    /// The input.
    pub payload: Bytes,
}

pub(super) struct Queued {
    pub(super) id: RequestId,
    pub(super) call: Call,
    pub(super) deadline: Duration,
}

/// The pending work of one shard, which runs one job at a time.
#[derive(Default)]
pub(super) struct Mailbox {
    running: Option<Running>,
    is_started: bool,
    /// Whether the shard has to stop, because it moves or because the node leaves.
    is_released: bool,
    /// Whether a job other than a call has failed. Until that job is retried in the next probe
    /// interval, the shard only handles calls.
    is_paused: bool,
    /// The received shard states that the application has yet to start from or merge.
    pub(super) states: VecDeque<Bytes>,
    calls: VecDeque<Queued>,
}

enum Running {
    StartEmpty,
    TakeState,
    Call(RequestId),
    Stop { is_last_holder: bool },
}

/// What the placement's `Server` has to do after a job has finished.
pub(super) enum Outcome {
    Started,
    /// The shard has merged a state, or has stopped and must restart to merge one.
    Merging,
    Answer(RequestId, Result<Bytes, String>),
    /// The shard no longer runs. It `is_stored` if the application stopped it as its last holder.
    Released {
        state: Bytes,
        is_stored: bool,
    },
    Failed(String),
}

impl Mailbox {
    pub(super) fn is_started(&self) -> bool {
        self.is_started
    }

    /// Whether the shard accepts calls. If a `Stop` job has failed, the shard accepts calls until
    /// that job is retried.
    pub(super) fn takes_calls(&self) -> bool {
        if self.is_paused { self.is_started } else { !self.is_released }
    }

    /// Queues a call, or returns `false` if the queue is full.
    ///
    /// All shards share the node's capacity for calls. `free_calls` and `free_bytes` are the unused
    /// part of that capacity. This queue is full once it holds more than remains unused, so a slow
    /// shard can take only about half of the capacity.
    pub(super) fn push(
        &mut self,
        now: Duration,
        queued: Queued,
        (free_calls, free_bytes): (u32, u64),
    ) -> bool {
        self.calls.retain(|it| now < it.deadline);
        let bytes: usize =
            self.calls.iter().map(|it| it.call.key.len() + it.call.payload.len()).sum();
        let fits = self.calls.len() as u32 <= free_calls && bytes as u64 <= free_bytes;
        self.calls.extend(fits.then_some(queued));
        fits
    }

    pub(super) fn is_released(&self) -> bool {
        self.is_released
    }

    pub(super) fn release(&mut self) {
        self.is_released = true;
        self.is_paused = false;
    }

    pub(super) fn resume(&mut self) {
        self.is_paused = false;
    }

    /// Removes and returns the queued calls if the shard no longer accepts calls.
    pub(super) fn take_refused(&mut self) -> VecDeque<Queued> {
        if self.takes_calls() { VecDeque::new() } else { mem::take(&mut self.calls) }
    }

    /// Begins the next job. The shard `is_moving` if another member waits for it to stop.
    pub(super) fn next_task(&mut self, now: Duration, is_moving: bool) -> Option<Task> {
        let (running, task) = match self.states.front().cloned() {
            _ if self.running.is_some() => return None,
            _ if self.is_paused => self.next_call(now)?,
            Some(state) if self.is_started => (Running::TakeState, Task::Merge(state)),
            Some(state) => (Running::TakeState, Task::Start(Some(state))),
            None if !self.is_started => (Running::StartEmpty, Task::Start(None)),
            None if self.is_released => (Running::Stop { is_last_holder: !is_moving }, Task::Stop),
            None => self.next_call(now)?,
        };
        self.running = Some(running);
        Some(task)
    }

    fn next_call(&mut self, now: Duration) -> Option<(Running, Task)> {
        self.calls.retain(|it| now < it.deadline);
        let Queued { id, call, .. } = self.calls.pop_front()?;
        Some((Running::Call(id), Task::Call(call)))
    }

    pub(super) fn finish(&mut self, result: Result<Bytes, String>) -> Outcome {
        match (self.running.take().expect("it has a job"), result) {
            (Running::Call(id), result) => Outcome::Answer(id, result),
            (Running::Stop { is_last_holder }, Ok(state)) if self.states.is_empty() => {
                Outcome::Released { state, is_stored: is_last_holder }
            }
            // While the shard was stopping, another member's state for the same shard has arrived.
            // Restart the shard, so that the application can merge the two states.
            (Running::Stop { .. }, Ok(state)) => {
                self.states.push_front(state);
                self.is_started = false;
                Outcome::Merging
            }
            (running, Ok(_)) => {
                self.states.pop_front_if(|_| matches!(running, Running::TakeState));
                let was_started = mem::replace(&mut self.is_started, true);
                if was_started { Outcome::Merging } else { Outcome::Started }
            }
            // The state cannot be loaded here, and the shard has to move anyway. Pass the state on
            // unchanged: the next holder may be able to read it.
            (_, Err(_)) if self.is_released && !self.is_started && self.states.len() == 1 => {
                Outcome::Released { state: mem::take(&mut self.states[0]), is_stored: false }
            }
            (_, Err(text)) => {
                self.is_paused = true;
                Outcome::Failed(text)
            }
        }
    }
}
