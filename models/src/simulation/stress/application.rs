//! What the application of a process does: it sends, handles events, and reads messages at its pace.

use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::hosting::Problem;
use rumormill_core::cluster::{Event, Recipients, Requirement, SendError, Uncertainty, Warning};

use super::coverage::Counter;
use super::ledger::{Claim, Message};
use super::process::{Pid, Process, State};
use super::scenario::{Burst, Confirmation, Quorum};
use super::violation::{Verdict, ensure};
use super::world::World;

/// How long a confirmed send waits for the node, and then for the members: the library's default.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

/// What an event costs as a backlog besides its payload, as in the node.
const OVERHEAD: usize = 128;

impl World<'_> {
    /// Sends until the node refuses.
    pub(super) fn send(&mut self, pid: Pid) -> Verdict {
        while self.processes[pid].state == State::Running
            && let Some(&burst) = self.processes[pid].outbox.front()
        {
            let result = self.try_send(pid, burst);
            let process = &mut self.processes[pid];
            if process.waiting_since.is_none() || result == Err(SendError::Deadlock) {
                result.err().and_then(counter).into_iter().for_each(|it| self.coverage.count(it));
            }
            let waited = self.now - *process.waiting_since.get_or_insert(self.now);
            match result {
                Ok(()) => self.coverage.add(Counter::Client, process.is_client().into()),
                Err(SendError::Blocked) => return self.judge_wait(pid, waited, burst),
                Err(error) if error.is_transient() && waited < TIMEOUT => return Ok(()),
                Err(_) => {}
            }
            process.waiting_since = None;
            process.outbox[0].count -= 1;
            process.outbox.pop_front_if(|burst| burst.count == 0 || result.is_err());
        }
        Ok(())
    }

    fn try_send(
        &mut self,
        pid: Pid,
        Burst { bytes, confirmation, .. }: Burst,
    ) -> Result<(), SendError> {
        // Neighbouring messages differ, and none is copied.
        let offset = (7 * pid + self.ledgers[pid].messages.len()) % 1024;
        let payload: Bytes =
            self.noise.slice(offset..offset + bytes.min(self.scenario.config.limits.message));
        let process = &mut self.processes[pid];
        let now = process.clock.read(self.now);
        match confirmation {
            Some(it) => drop(process.endpoint.send(now, payload.clone(), &requirement(it))?),
            None => drop(process.endpoint.broadcast(now, payload.clone())?),
        }
        let known = self.audiences.of(pid);
        let claim = confirmation.map(|confirmation| self.claim(pid, confirmation));
        let ledger = &mut self.ledgers[pid];
        ledger.open += usize::from(claim.is_some());
        ledger.audience = if self.audiences.is_split { Default::default() } else { known };
        for member in ledger.audience.iter().filter(|_| self.processes[pid].was_ready) {
            ledger.first_owed.entry(*member).or_insert(ledger.messages.len() as u64);
        }
        ledger.messages.push(Message {
            sent: self.now,
            payload,
            claim,
            holders: Default::default(),
            is_met: false,
        });
        Ok(())
    }

    pub(super) fn claim(&self, pid: Pid, confirmation: Confirmation) -> Claim {
        let (mut known, is_calm) = (self.audiences.of(pid), self.audiences.is_calm(self.now));
        known.extend(self.missed_by(pid));
        let is_live = |it: &Pid| is_calm && self.audiences.is_established(*it);
        Claim { confirmation, live: known.iter().copied().filter(is_live).collect(), known }
    }

    /// While the network is calm, and a member reads, each other member may stall a sender once. One that
    /// reads slowly may do so for as long as it reads.
    fn judge_wait(&self, pid: Pid, waited: Duration, burst: Burst) -> Verdict {
        let config = &self.scenario.config;
        let limit = self.settling + config.stall_timeout * 2 * self.scenario.nodes as u32;
        let since = self.now - waited;
        if waited > limit
            && burst.confirmation.is_none()
            && self.audiences.is_calm(since)
            && self.last_churn < since
        {
            let is_reader = |it: &Pid| {
                *it != pid
                    && self.processes[*it].is_running_member()
                    && self.processes[*it].reads_at < since
            };
            let has_reader = self.audiences.of(pid).iter().any(is_reader);
            let sets_the_pace = |it: Pid| {
                let Process { time_per_message, reads_at, .. } = self.processes[it];
                !time_per_message.is_zero() && reads_at >= since
            };
            ensure!(
                !has_reader || self.members().any(sets_the_pace),
                Progress,
                "{} has been blocked for {waited:.1?}, although a member reads",
                self.processes[pid].name
            );
        }
        Ok(())
    }

    pub(super) fn handle_events(&mut self, pid: Pid) -> Verdict {
        while let Some(event) = self.processes[pid].endpoint.poll_event() {
            self.replay(pid, &event)?;
            match &event {
                Event::Message { from, sequence, payload, .. } => {
                    self.judge_delivery(pid, self.pid(from.id())?, *sequence, payload)?;
                    let (process, size) = (&mut self.processes[pid], OVERHEAD + payload.len());
                    process.backlog += size;
                    process.inbox.push_back((event, size));
                }
                Event::Missed { from, first, last, .. } => {
                    self.judge_order(pid, self.pid(from.id())?, *first, *last)?;
                    self.judge_miss(pid, self.pid(from.id())?, *last)?;
                    self.coverage.add(Counter::Missed, last - first + 1);
                }
                Event::Acknowledged { sequence, by, .. } => {
                    self.judge_acknowledgement(pid, *sequence, self.pid(*by)?)?
                }
                Event::Outcome { sequence, outcome, .. } => {
                    self.judge_outcome(pid, *sequence, outcome)?
                }
                Event::WriteOutcome { write, outcome, .. } => {
                    self.judge_write_outcome(pid, *write, outcome)?
                }
                Event::Warning(Warning::UnconfirmedWrites { .. }) => {
                    self.processes[pid].map.has_warned = true
                }
                Event::PublicationOutcome { publication, outcome, .. } => {
                    self.judge_publication_outcome(pid, *publication, outcome)?
                }
                Event::Warning(Warning::UnconfirmedPublications(_)) => {
                    _ = self.topics.warned.insert(pid)
                }
                Event::Warning(Warning::LargeDatagramsLost { .. }) => self.judge_black_hole(pid)?,
                Event::Warning(Warning::Protocol { problem: Problem::Contact(_), .. })
                    if self.monitor.as_ref().is_some_and(|it| it.allows_contacts()) => {}
                Event::Warning(Warning::Protocol { problem, .. }) => {
                    // A fault can cause these.
                    let is_excused = matches!(
                        problem,
                        Problem::OverQuota | Problem::Unflushed | Problem::StoreFailed(_)
                    );
                    let name = &self.processes[pid].name;
                    ensure!(is_excused, Hosted, "the protocol of {name} {problem}");
                }
                Event::Stats { id, stats, .. } => self.judge_stats(pid, *id, stats)?,
                Event::SearchRequest { id, query, .. } => self.judge_request(pid, *id, query)?,
                Event::SearchHit(id, hit) => self.judge_hit(pid, *id, hit)?,
                Event::SearchEnded(id) => self.judge_end_of_search(pid, *id)?,
                Event::SizeSampled(size) => self.judge_sampled_size(pid, size)?,
                Event::Removed(_) => self.coverage.count(Counter::Shuffled),
                Event::Warning(Warning::MapFull) => self.coverage.count(Counter::ReplicaFull),
                Event::StoreKeys { .. } => {
                    let process = &mut self.processes[pid];
                    let keys = process.endpoint.key_ring().expect("it has keys").clone();
                    process.endpoint.keys_stored(process.clock.read(self.now), keys.ids());
                    if !process.is_client() {
                        self.knowledge.store(process.node, &keys);
                        self.nodes[process.node].keys = Some(keys);
                    }
                }
                Event::RotationEnded(_, result) => self.judge_rotation(pid, result)?,
                Event::Failed(member) => {
                    self.coverage.count(Counter::Failed);
                    self.note_failure(member.id());
                }
                Event::Recovered(_) => self.coverage.count(Counter::Recovered),
                Event::Warning(Warning::SlowConsumer) => self.coverage.count(Counter::Backpressure),
                Event::Warning(Warning::Separation(_)) => self.coverage.count(Counter::Separation),
                _ => {}
            }
        }
        Ok(())
    }

    /// Processes the messages for which the application has time.
    pub(super) fn read(&mut self, pid: Pid) -> Verdict {
        while self.processes[pid].reads_at <= self.now
            && let Some((Event::Message { from, sequence, .. }, size)) =
                self.processes[pid].inbox.pop_front()
        {
            let (sender, process) = (self.pid(from.id())?, &mut self.processes[pid]);
            process.backlog -= size;
            if !process.time_per_message.is_zero() {
                process.reads_at = self.now + process.time_per_message;
            }
            process.endpoint.acknowledge(
                process.clock.read(self.now),
                from.id(),
                sequence..=sequence,
            );
            let message = &mut self.ledgers[sender].messages[sequence as usize];
            message.holders.extend(message.claim.is_some().then_some(pid));
        }
        let process = &mut self.processes[pid];
        process.endpoint.set_backlog(process.backlog);
        Ok(())
    }
}

fn counter(error: SendError) -> Option<Counter> {
    Some(match error {
        SendError::Deadlock => Counter::Deadlock,
        SendError::NotJoined => Counter::NotJoined,
        SendError::Uncertain(Uncertainty::JustStarted) => Counter::JustStarted,
        SendError::Uncertain(Uncertainty::Resumed) => Counter::Resumed,
        SendError::Uncertain(Uncertainty::NoMajority { .. }) => Counter::NoMajority,
        SendError::Uncertain(Uncertainty::BelowExpectedSize { .. }) => Counter::BelowExpected,
        _ => return None,
    })
}

pub(super) fn requirement(Confirmation { by, processed }: Confirmation) -> Requirement {
    let (recipients, percent, at_least) = match by {
        Quorum::All { percent } => (Recipients::all(), percent, None),
        Quorum::Live { percent } => (Recipients::live(), percent, None),
        Quorum::AtLeast(members) => (Recipients::all(), 100, Some(members)),
    };
    let mut requirement = Requirement::from(recipients);
    (requirement.share, requirement.at_least) = (f64::from(percent) / 100.0, at_least);
    (requirement.processed, requirement.timeout) = (processed, TIMEOUT);
    requirement
}
