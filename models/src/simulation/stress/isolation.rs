//! A steady load beside a degraded member, and the judgement of its delay at the healthy ones.
//!
//! The delay counts from when the application wants to send, so it includes backpressure.

use std::collections::VecDeque;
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
pub(super) const MAX_DELAY: Duration = Duration::from_secs(3);

/// The time from the subscriptions to the first round.
pub(super) const WARM_UP: Duration = Duration::from_secs(1);

const TOPIC: Topic = TOPICS[0];

/// The load of a scenario, which has no other publications, writes and queries.
pub(super) struct Offered {
    by: Pid,
    load: Load,
    next_at: Duration,
    rounds: u32,
    /// The rounds that are not judged yet, with their times.
    open: VecDeque<(u32, Duration)>,
}

impl World<'_> {
    pub(super) fn begin_load(&mut self, by: Pid, load: Load) {
        for pid in Vec::from_iter(self.members().filter(|pid| *pid != by)) {
            self.subscribe(pid, TOPIC, Reader::Prompt);
        }
        let next_at = self.now + WARM_UP;
        self.offered = Some(Offered { by, load, next_at, rounds: 0, open: VecDeque::new() });
        self.wake(by, next_at);
    }

    /// The load's share of a turn.
    pub(super) fn offer_load(&mut self, pid: Pid) -> Verdict {
        let Some(mut it) = self.offered.take_if(|it| it.by == pid) else { return Ok(()) };
        if it.next_at <= self.now {
            if it.rounds < it.load.rounds {
                self.offer_round(pid, it.load, it.rounds);
                it.open.push_back((it.rounds, self.now));
                it.rounds += 1;
            }
            if let Some((round, _)) = it.open.pop_front_if(|(_, at)| *at + MAX_DELAY <= self.now) {
                self.judge_round(pid, round)?;
            }
            it.next_at = if it.open.is_empty() { Duration::MAX } else { self.now + ROUND };
        }
        self.wake(pid, it.next_at);
        self.offered = Some(it);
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

    fn judge_round(&mut self, by: Pid, round: u32) -> Verdict {
        let query = round / ROUNDS_PER_QUERY;
        for pid in self.members().filter(|pid| *pid != by && self.is_healthy(*pid)) {
            let (process, sender) = (&self.processes[pid], &self.processes[by].name);
            for (is_done, what, number) in [
                (self.topics.has_read(pid, (by, TOPIC), round as usize), "got publication", round),
                (process.map.shown.values.contains_key(&round), "got write", round),
                (self.queries.has_answered(pid, query as usize), "answered query", query),
            ] {
                let name = &process.name;
                ensure!(
                    is_done,
                    Isolation,
                    "{name} is healthy, but has not {what} {number} of {sender} within {MAX_DELAY:?}"
                );
            }
        }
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
