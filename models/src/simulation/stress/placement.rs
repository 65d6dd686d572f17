//! Every node serves a placement, and the simulator knows who holds what.
//!
//! The state of a shard is the set of the calls that it has run, so that no later call hides a loss.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::placement::{Job, Options, Shard, Task};
use rumormill_core::cluster::queries::CallError;
use rumormill_core::{CallId, SocketPeer};

use super::Invariant;
use super::application::TIMEOUT;
use super::coverage::Counter;
use super::process::{Pid, State};
use super::scenario::Sharding;
use super::violation::{Failure, Verdict, ensure};
use super::world::World;

pub(super) const NAME: &str = "s";
pub(super) const TAG: &str = "placement.s";

/// The numbers of calls.
type Calls = BTreeSet<usize>;

#[derive(Default)]
pub(super) struct Placement {
    /// The holders of each shard that was ever started.
    shards: BTreeMap<Shard, BTreeMap<Pid, Calls>>,
    /// The unfinished jobs, and when they end.
    jobs: BTreeMap<(Pid, Shard), (Duration, Job)>,
    calls: Vec<Call>,
    open: BTreeMap<(Pid, CallId), usize>,
    /// The processes that serve no more, and whether they had drained.
    ended: BTreeMap<Pid, bool>,
    /// Whether something has happened after which a shard may have two holders, or start empty.
    is_excused: bool,
}

#[derive(Default)]
struct Call {
    /// The shard that has run it, and the latest process that got a state with it.
    ran: Option<(Shard, Pid)>,
    result: Option<Result<(), CallError>>,
    may_be_lost: bool,
}

impl Placement {
    fn ran_at(&self, shard: Shard) -> impl Iterator<Item = usize> {
        (0..self.calls.len()).filter(move |it| self.calls[*it].ran.is_some_and(|at| at.0 == shard))
    }

    pub(super) fn deadline(&self, pid: Pid) -> Duration {
        let jobs = self.jobs.range((pid, 0)..(pid + 1, 0));
        jobs.map(|(_, (at, _))| *at).min().unwrap_or(Duration::MAX)
    }

    /// The shards of a member go to others, even with `wait_for_failed`.
    pub(super) fn give_up(&mut self, member: Pid) {
        self.is_excused |= self.ended.get(&member) != Some(&true);
    }

    /// A process that has not drained loses what it has, and the states that wait for its jobs.
    pub(super) fn end(&mut self, pid: Pid, has_drained: bool) {
        if !*self.ended.entry(pid).or_insert(has_drained) {
            for call in &mut self.calls {
                call.may_be_lost |= call.ran.is_some_and(|(shard, keeper)| {
                    keeper == pid || self.jobs.contains_key(&(pid, shard))
                });
            }
        }
        self.shards.values_mut().for_each(|holders| _ = holders.remove(&pid));
        self.jobs.retain(|it, _| it.0 != pid);
        self.open.retain(|it, _| it.0 != pid);
    }
}

impl World<'_> {
    pub(super) fn serve_shards(&mut self, pid: Pid) {
        let Some(Sharding { shards, waits, .. }) = self.scenario.sharding else { return };
        let options = Options::default().shards(shards).wait_for_failed(waits);
        let endpoint = &mut self.processes[pid].endpoint;
        endpoint.serve_shards(Duration::ZERO, NAME, options).expect("the options are valid");
    }

    pub(super) fn set_weight(&mut self, pid: Pid, weight: u8) {
        let process = &mut self.processes[pid];
        let now = process.clock.read(self.now);
        process.endpoint.set_shard_weight(now, NAME, weight).expect("it serves");
        self.wake(pid, self.now);
    }

    pub(super) fn call_shards(&mut self, pid: Pid, keys: u8) {
        let (process, truth) = (&mut self.processes[pid], &mut self.placement);
        for key in 0..keys {
            let (now, number) = (process.clock.read(self.now), truth.calls.len());
            let called = process.endpoint.call_shard(now, NAME, &[key], &encode(number), TIMEOUT);
            truth.open.extend(called.iter().map(|id| ((pid, *id), number)));
            truth.calls.push(Call { result: called.err().map(Err), ..Call::default() });
        }
        self.wake(pid, self.now);
    }

    pub(super) fn note_failure(&mut self, member: SocketPeer) {
        if self.scenario.sharding.is_some_and(|it| !it.waits) {
            self.placement.give_up(self.pids[&member]);
        }
    }

    pub(super) fn use_placement(&mut self, pid: Pid) -> Verdict {
        let Some(sharding) = self.scenario.sharding else { return Ok(()) };
        loop {
            let (own, now) = ((pid, 0)..(pid + 1, 0), self.now);
            let due = self.placement.jobs.extract_if(own, |_, (at, _)| *at <= now).next();
            if let Some((_, (_, job))) = due {
                self.finish_job(pid, &job);
            } else if let Some(job) = self.processes[pid].endpoint.poll_job() {
                let shard = job.shard;
                self.begin_job(pid, &job)?;
                let other = self.placement.jobs.insert((pid, shard), (now + sharding.delay, job));
                let name = &self.processes[pid].name;
                ensure!(other.is_none(), Calls, "shard {shard} has two jobs at {name}");
            } else if let Some((id, result)) = self.processes[pid].endpoint.poll_called() {
                self.judge_result(pid, id, result)?;
            } else {
                return self.judge_drain(pid);
            }
        }
    }

    fn begin_job(&mut self, pid: Pid, &Job { shard, ref task, .. }: &Job) -> Verdict {
        let name = &self.processes[pid].name;
        let holds = self.placement.shards.get(&shard).is_some_and(|it| it.contains_key(&pid));
        let starts = matches!(task, Task::Start(_));
        ensure!(!(holds && starts), Holders, "{name} starts shard {shard}, which it holds");
        ensure!(
            holds || starts,
            Calls,
            "{name} has a job for shard {shard}, which it does not hold"
        );
        let (counter, calls) = match task {
            Task::Start(None) => (Counter::ShardsCreated, self.judge_state(pid, shard, None)?),
            Task::Start(Some(it)) => {
                (Counter::ShardsMoved, self.judge_state(pid, shard, Some(it))?)
            }
            Task::Merge(it) => (Counter::ShardsMerged, self.judge_state(pid, shard, Some(it))?),
            Task::Call(call) => (Counter::ShardCalls, self.judge_run(pid, &call.payload)?),
            Task::Stop => return Ok(()),
        };
        self.coverage.count(counter);
        calls.iter().for_each(|it| self.placement.calls[*it].ran = Some((shard, pid)));
        self.placement.shards.entry(shard).or_default().entry(pid).or_default().extend(calls);
        Ok(())
    }

    fn finish_job(&mut self, pid: Pid, job: &Job) {
        let result = match &job.task {
            Task::Call(call) => call.payload.clone(),
            Task::Stop => {
                let calls = self.placement.shards.entry(job.shard).or_default().remove(&pid);
                let calls = Vec::from_iter(calls.into_iter().flatten().flat_map(encode));
                [self.padding(job.shard), &calls].concat().into()
            }
            Task::Start(_) | Task::Merge(_) => Bytes::new(),
        };
        let process = &mut self.processes[pid];
        process.endpoint.finish_job(process.clock.read(self.now), job.id, Ok(result));
    }

    /// The beginning of a shard's state.
    fn padding(&self, shard: Shard) -> &[u8] {
        &self.noise[..self.scenario.sharding.filter(|_| shard == 0).map_or(0, |it| it.padding)]
    }

    fn judge_state(
        &mut self,
        pid: Pid,
        shard: Shard,
        state: Option<&Bytes>,
    ) -> Result<Calls, Failure> {
        self.placement.is_excused |= state.is_none() && self.may_be_second_cluster(pid, shard);
        let name = &self.processes[pid].name;
        let rest = state.map_or(Some(&[][..]), |it| it.strip_prefix(self.padding(shard)));
        let all = Calls::from_iter(self.placement.ran_at(shard));
        let Some(calls) = rest.map(decode).filter(|it| it.is_subset(&all)) else {
            return Err((
                Invariant::Holders,
                format!("{name} gets a damaged state of shard {shard}"),
            ));
        };
        let Some(holders) = self.placement.shards.get(&shard) else { return Ok(calls) };
        if !self.placement.is_excused {
            let others = Vec::from_iter(holders.keys().map(|it| &self.processes[*it].name));
            ensure!(others.is_empty(), Holders, "{name} gets shard {shard}, held by {others:?}");
            ensure!(state.is_some(), Holders, "{name} starts shard {shard} empty again");
            ensure!(calls == all, Holders, "{name} gets an outdated state of shard {shard}");
            self.coverage.count(Counter::HandoversJudged);
        }
        Ok(calls)
    }

    /// Whether a process may be in a cluster of newcomers that does not know the holder of a shard.
    fn may_be_second_cluster(&self, pid: Pid, shard: Shard) -> bool {
        let Some(holders) = self.placement.shards.get(&shard) else { return false };
        let is_apart = |it: &Pid| !self.audiences.is_established(*it);
        let is_known = |holder: &Pid| {
            let member = self.processes[pid].endpoint.member(self.processes[*holder].id());
            member.is_some_and(|it| it.is_live() && it.tag(TAG).is_some())
        };
        self.audiences.is_split
            && is_apart(&pid)
            && self.members().filter(is_apart).count() > 1
            && !holders.keys().any(is_known)
    }

    fn judge_run(&self, pid: Pid, payload: &[u8]) -> Result<Calls, Failure> {
        let (name, calls) = (&self.processes[pid].name, decode(payload));
        for number in &calls {
            let Call { ran, result, .. } = &self.placement.calls[*number];
            ensure!(ran.is_none(), Calls, "{name} runs call {number} a second time");
            if let Some(Err(error)) = result {
                ensure!(error.may_have_run(), Calls, "{name} runs call {number} after \"{error}\"");
            }
        }
        Ok(calls)
    }

    fn judge_result(&mut self, pid: Pid, id: CallId, result: Result<Bytes, CallError>) -> Verdict {
        let name = &self.processes[pid].name;
        let Some(number) = self.placement.open.remove(&(pid, id)) else {
            return Err((Invariant::Calls, format!("a call of {name} has a second result")));
        };
        let call = &mut self.placement.calls[number];
        let (counter, is_true) = match &result {
            Ok(reply) => (Counter::ShardReplies, call.ran.is_some() && **reply == encode(number)),
            Err(error) if error.may_have_run() => (Counter::ShardCallsUnknown, true),
            Err(_) => (Counter::ShardCallsNotRun, call.ran.is_none()),
        };
        let truth = if call.ran.is_some() { "has run" } else { "has not run" };
        ensure!(is_true, Calls, "call {number} of {name} {truth}, and yields {result:?}");
        call.result = Some(result.map(drop));
        self.coverage.count(counter);
        Ok(())
    }

    /// A node that has drained holds nothing, and one that has left reports all that it holds.
    fn judge_drain(&mut self, pid: Pid) -> Verdict {
        let process = &self.processes[pid];
        let (name, endpoint) = (&process.name, &process.endpoint);
        let has_drained = endpoint.drained(NAME).is_ok();
        let has_left = process.state == State::Leaving
            && !process.is_client()
            && (endpoint.is_closed()
                || endpoint.member(process.id()).is_none_or(|it| !it.is_live()));
        if has_drained || has_left {
            let reported = endpoint.unflushed().and_then(|mut it| it.shards.remove(NAME));
            for (shard, _) in self.placement.shards.iter().filter(|it| it.1.contains_key(&pid)) {
                let is_reported = reported.as_ref().is_some_and(|it| it.contains(shard));
                ensure!(is_reported, Holders, "{name} holds shard {shard}, and does not report it");
            }
        }
        if has_left {
            self.placement.end(pid, has_drained);
            self.placement.give_up(pid);
        }
        Ok(())
    }

    /// After the faults, each shard comes to its owner with all that was not lost, and all members can call.
    pub(super) fn settle_placement(&mut self, limit: Duration) -> Verdict {
        let Some(Sharding { shards, .. }) = self.scenario.sharding else { return Ok(()) };
        let members = Vec::from_iter(self.members());
        members.iter().for_each(|pid| self.set_weight(*pid, 1));
        self.wait_for_shards(shards, limit)?;
        for pid in members.into_iter().take(4) {
            self.call_shards(pid, 1);
            self.wait_for_shards(shards, limit)?;
            let result = self.placement.calls.last().and_then(|it| it.result.clone());
            let name = &self.processes[pid].name;
            ensure!(
                result == Some(Ok(())),
                Shards,
                "without faults, a call of {name} yields {result:?}"
            );
        }
        Ok(())
    }

    fn wait_for_shards(&mut self, shards: u32, limit: Duration) -> Verdict {
        let end = self.now + limit;
        while let Err((_, obstacle)) = self.check_shards(shards) {
            ensure!(self.now < end, Shards, "after {limit:?} without faults, {obstacle}");
            self.run_until(self.now + self.scenario.config.probe_interval())?;
            self.hand_out_keys();
        }
        Ok(())
    }

    fn check_shards(&mut self, shards: u32) -> Verdict {
        let truth = &self.placement;
        ensure!(truth.open.is_empty(), Shards, "a call has no result");
        for pid in Vec::from_iter(self.members()) {
            let table = self.processes[pid].endpoint.placement_table(NAME, 1);
            for shard in 0..shards {
                let owners = table.iter().flat_map(|it| it.owners_of(shard));
                let name = |pid: &Pid| &self.processes[*pid].name;
                let owners = Vec::from_iter(owners.map(|it| name(&self.pids[&it.id()])));
                let holders = truth.shards.get(&shard).into_iter().flat_map(BTreeMap::keys);
                let holders = Vec::from_iter(holders.map(name));
                ensure!(
                    holders.len() == 1 && holders == owners,
                    Shards,
                    "shard {shard} is held by {holders:?}, and {} gives it to {owners:?}",
                    name(&pid)
                );
            }
        }
        for (number, call) in truth.calls.iter().enumerate().filter(|it| !it.1.may_be_lost) {
            let Some((shard, _)) = call.ran else { continue };
            let is_kept = truth.shards[&shard].values().any(|it| it.contains(&number));
            ensure!(is_kept, Shards, "shard {shard} lacks call {number}, which no crash explains");
        }
        Ok(())
    }
}

fn encode(number: usize) -> [u8; 4] {
    (number as u32).to_le_bytes()
}

fn decode(bytes: &[u8]) -> Calls {
    bytes.as_chunks().0.iter().map(|it| u32::from_le_bytes(*it) as usize).collect()
}
