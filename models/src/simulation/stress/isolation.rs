//! A steady load beside a degraded member, and the judgement of its delay at the healthy ones.
//!
//! The delay counts from when the application wants to send, so it includes backpressure.

use std::time::Duration;

use super::coverage::Counter;
use super::process::Pid;
use super::scenario::{Action, Burst, Load, Reader, Step, TOPICS, Topic, Writes};
use super::violation::{Verdict, ensure};
use super::world::World;

/// The time between two rounds of a load. Each has a publication and a write.
pub(super) const ROUND: Duration = Duration::from_millis(50);

/// One in this many rounds also has a query.
const ROUNDS_PER_QUERY: u32 = 10;

/// The longest delay between healthy members.
const MAX_DELAY: Duration = Duration::from_secs(3);

/// The same for bulk writes. Behind a degraded relay, anti-entropy has to bring them.
const MAX_RELAYED_DELAY: Duration = Duration::from_secs(10);

/// From this length on, a value in each round makes bulk writes.
const BULK: usize = 1000;

/// The time from the subscriptions to the first round.
pub(super) const WARM_UP: Duration = Duration::from_secs(1);

const TOPIC: Topic = TOPICS[0];

/// The load of a scenario, which has no other publications, writes and queries.
#[derive(Clone, Copy)]
pub(super) struct Offered {
    by: Pid,
    load: Load,
    next_at: Duration,
    round: u32,
}

impl Load {
    /// The time from its first round until the last is judged.
    pub(super) fn length(self) -> Duration {
        ROUND * self.rounds + MAX_RELAYED_DELAY
    }
}

impl World<'_> {
    pub(super) fn begin_load(&mut self, by: Pid, load: Load) {
        for pid in Vec::from_iter(self.members().filter(|pid| *pid != by)) {
            self.subscribe(pid, TOPIC, Reader::Prompt);
        }
        let next_at = self.now + WARM_UP;
        self.offered = Some(Offered { by, load, next_at, round: 0 });
        self.wake(by, next_at);
    }

    /// The load's share of a turn.
    pub(super) fn offer_load(&mut self, pid: Pid) -> Verdict {
        let Some(Offered { by, load, next_at, round }) = self.offered.filter(|it| it.by == pid)
        else {
            return Ok(());
        };
        if next_at <= self.now {
            self.offered = (ROUND * round < load.length()).then_some(Offered {
                by,
                load,
                next_at: next_at + ROUND,
                round: round + 1,
            });
            if round < load.rounds {
                self.offer_round(by, load, round);
            }
            self.judge_delays(by, load, round)?;
        }
        self.offered.inspect(|it| self.wake(by, it.next_at));
        Ok(())
    }

    fn offer_round(&mut self, pid: Pid, Load { message, value, reply, .. }: Load, round: u32) {
        let (count, confirmation) = (1, None);
        self.enqueue_publications(pid, TOPIC, Burst { count, bytes: message, confirmation });
        let writes = Writes { key: round, count, bytes: Some(value), confirmation };
        self.enqueue_writes(self.processes[pid].node, writes);
        if round.is_multiple_of(ROUNDS_PER_QUERY) {
            self.query(pid, reply, Duration::ZERO);
        }
    }

    fn judge_delays(&mut self, by: Pid, load: Load, current: u32) -> Verdict {
        let judge = |what, limit: Duration, is_done: &dyn Fn(Pid, u32) -> bool| {
            let due = current.checked_sub((limit.as_millis() / ROUND.as_millis()) as u32);
            let Some(round) = due.filter(|round| *round < load.rounds) else { return Ok(()) };
            for pid in self.members().filter(|pid| *pid != by && self.is_healthy(*pid)) {
                ensure!(
                    is_done(pid, round),
                    Isolation,
                    "{} is healthy, but has not {what} of round {round} within {limit:?}",
                    self.processes[pid].name
                );
            }
            Ok(())
        };
        judge("got the publication", MAX_DELAY, &|pid, round| {
            self.topics.has_read(pid, (by, TOPIC), round as usize)
        })?;
        judge("answered the query", MAX_DELAY, &|pid, round| {
            self.queries.has_answered(pid, (round / ROUNDS_PER_QUERY) as usize)
        })?;
        let is_relayed = self.scenario.has_relays() && load.value >= BULK;
        let limit = if is_relayed { MAX_RELAYED_DELAY } else { MAX_DELAY };
        judge("got the write", limit, &|pid, round| {
            self.processes[pid].map.shown.values.contains_key(&round)
        })?;
        self.coverage.count(Counter::IsolationJudged);
        Ok(())
    }

    fn is_healthy(&self, pid: Pid) -> bool {
        let is_fault = |it: &&Step| {
            matches!(it.action, Action::Crash | Action::Pause(_) | Action::Network(..))
        };
        self.scenario.steps.iter().filter(is_fault).all(|it| it.node != self.processes[pid].node)
    }
}
