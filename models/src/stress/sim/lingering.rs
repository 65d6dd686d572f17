//! Checks how long updates linger. This runs after the recovery, when only the linger can delay an update.
//!
//! One node makes each kind of update: alone, and followed by each kind of confirmed call. All members
//! must have a lone update soon after the linger, and any other update when the call has its outcome.

use std::time::Duration;

use super::ClusterSim;
use super::process::Pid;
use super::workload::{broadcast, map, topics};
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Burst, Confirmation, Quorum, Reader, TOPICS, Topic, Writes};
use crate::stress::violation::{Failure, Verdict, ensure};

/// The node that sends. It lingers even if some others do not.
const SENDER: usize = 0;

const TOPIC: Topic = TOPICS[0];

/// The most hops that an update takes through a tree of relays.
const HOPS: u32 = 6;

/// The latencies that one hop may take, if its path must be opened first.
const LATENCIES_PER_HOP: u32 = 3;

/// The further time that an update may take, since timers are rounded up and clocks drift.
const SLACK: Duration = Duration::from_millis(20);

const BY_ALL: Confirmation = Confirmation { by: Quorum::Live { percent: 100 }, processed: false };

#[derive(Clone, Copy)]
enum Kind {
    Message,
    Write,
    Publication,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Message => "message",
            Self::Write => "write",
            Self::Publication => "publication",
        }
    }
}

impl ClusterSim<'_> {
    pub(super) fn try_lingering(&mut self, limit: Duration) -> Verdict {
        let lingers = !self.cluster.scenario.linger(SENDER).is_zero();
        let Some(sender) = self.cluster.running(SENDER).filter(|_| lingers) else { return Ok(()) };
        for pid in Vec::from_iter(self.cluster.members()) {
            let oracle = &mut self.oracles.topics;
            topics::subscribe(&mut self.cluster, oracle, pid, TOPIC, Reader::Prompt);
        }
        self.wait_for_recovery(limit)?;
        // The writes go first. Once a broadcast has lingered, confirmed messages travel in batches.
        for update in [Kind::Write, Kind::Message] {
            for call in [Kind::Message, Kind::Write, Kind::Publication] {
                self.try_pair(sender, update, call, limit)?;
            }
            self.try_alone(sender, update)?;
        }
        Ok(())
    }

    fn try_pair(&mut self, sender: Pid, update: Kind, call: Kind, limit: Duration) -> Verdict {
        let Some(index) = self.make(sender, update, None)? else { return Ok(()) };
        let end = self.cluster.now + limit;
        self.make(sender, call, Some(BY_ALL))?;
        loop {
            self.run_until(self.cluster.now + 2 * self.cluster.scenario.latency)?;
            if !self.is_confirming(sender) || self.cluster.now >= end {
                let moment = format!("after the next {} was confirmed", call.name());
                return self.check_arrival(sender, update, index, &moment);
            }
        }
    }

    fn try_alone(&mut self, sender: Pid, update: Kind) -> Verdict {
        let Some(index) = self.make(sender, update, None)? else { return Ok(()) };
        let scenario = self.cluster.scenario;
        let is_chain = scenario.config.map_fanout == 1;
        let hops = if is_chain { HOPS.max(scenario.nodes as u32) } else { HOPS };
        let travel = hops * LATENCIES_PER_HOP * scenario.latency;
        let allowed = scenario.linger(SENDER) + travel + SLACK;
        self.run_until(self.cluster.now + allowed)?;
        self.check_arrival(sender, update, index, &format!("after {allowed:?}"))
    }

    /// Makes one short call. If the node accepts a message or a write at once, returns its index.
    fn make(
        &mut self,
        sender: Pid,
        kind: Kind,
        confirmation: Option<Confirmation>,
    ) -> Result<Option<usize>, Failure> {
        let index = self.next_index(sender, kind);
        let burst = Burst { count: 1, bytes: 4, confirmation };
        // The confirmed write has another key, so that it cannot stand in for the update.
        let key = 1 + u32::from(confirmation.is_some());
        let writes = Writes { key, count: 1, bytes: Some(4), confirmation };
        match kind {
            Kind::Message => broadcast::enqueue(&mut self.cluster, SENDER, burst),
            Kind::Write => map::enqueue(&mut self.cluster, SENDER, writes),
            Kind::Publication => topics::enqueue(&mut self.cluster, sender, TOPIC, burst),
        }
        self.run_until(self.cluster.now)?;
        Ok(Some(index).filter(|index| *index < self.next_index(sender, kind)))
    }

    /// The version of the next write, or else the sequence number of the next message.
    fn next_index(&self, sender: Pid, kind: Kind) -> usize {
        match kind {
            Kind::Write => self.oracles.map.next_version(),
            _ => self.oracles.broadcast.sent_by(sender),
        }
    }

    fn is_confirming(&self, sender: Pid) -> bool {
        self.oracles.broadcast.is_sending(&self.cluster, sender)
            || self.oracles.map.is_writing(&self.cluster, sender)
            || self.oracles.topics.is_publishing(&self.cluster, sender)
    }

    fn check_arrival(&self, sender: Pid, update: Kind, index: usize, moment: &str) -> Verdict {
        for pid in self.cluster.members().filter(|pid| *pid != sender) {
            let has_it = match update {
                Kind::Write => self.oracles.map.has(pid, index),
                _ => self.oracles.broadcast.has_passed(pid, sender, index as u64),
            };
            let [name, from] = [pid, sender].map(|it| &self.cluster.processes[it].name);
            ensure!(has_it, Linger, "{name} lacks a {} of {from} {moment}", update.name());
        }
        self.cluster.coverage.count(Counter::LingerJudged);
        Ok(())
    }
}
