//! Records which process holds each shard of a placement, and checks handovers and calls.
//!
//! A *placement* assigns each shard to one member, its *owner*. A process *holds* a shard while it
//! has the shard's state and runs the calls to it. A process has *drained* once it has handed over
//! all its shards.
//!
//! A node drives its application with *jobs*: start a shard, run a call, merge a state, or stop the
//! shard.
//!
//! In this test, the state of a shard is the set of all calls that it has run. No call overwrites
//! another, so a lost update can still be detected later.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rumormill_contract::{CallId, SocketPeer};
use rumormill_core::cluster::placement::{Job, Shard, Task};
use rumormill_core::cluster::queries::CallError;

use crate::stress::Invariant;
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Action, Fault};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::sim::workload::NOISE;
use crate::stress::violation::{Failure, Verdict, ensure};

/// The name of the placement that all nodes serve.
pub(crate) const NAME: &str = "s";
/// The tag by which a member announces that it serves the placement.
pub(super) const TAG: &str = "placement.s";

/// The state of a shard: the numbers of the calls that it has run.
type Calls = BTreeSet<usize>;

#[derive(Default)]
pub(crate) struct PlacementOracle {
    /// For each shard that was ever started, its current holders and their states.
    shards: BTreeMap<Shard, BTreeMap<Pid, Calls>>,
    /// All calls, indexed by their numbers.
    calls: Vec<Call>,
    /// The numbers of the calls that have no result yet.
    open: BTreeMap<(Pid, CallId), usize>,
    /// The processes that have stopped serving, and whether each had drained.
    ended: BTreeMap<Pid, bool>,
    /// Whether the strict handover checks are off. After some events, such as the loss of a member,
    /// a shard may legitimately have two holders or start empty.
    is_excused: bool,
    /// Whether any node has declared a member failed.
    has_failure: bool,
    /// The shards that a leaving process has stopped while no other member would take them, each
    /// with that process. An entry is removed when its shard starts again.
    abandoned: BTreeMap<Shard, Pid>,
}

#[derive(Default)]
struct Call {
    /// The shard on which the call ran, and the last process whose state of that shard contained
    /// the call. `None` if the call has not run.
    ran: Option<(Shard, Pid)>,
    result: Option<Result<(), CallError>>,
    /// Whether the call's effect may be lost, because its holder stopped without handing over its
    /// shards.
    may_be_lost: bool,
}

impl PlacementOracle {
    /// The payload for the next call: its number.
    pub(crate) fn next_payload(&self) -> [u8; 4] {
        encode(self.calls.len())
    }

    pub(crate) fn on_call(&mut self, pid: Pid, called: Result<CallId, CallError>) {
        let number = self.calls.len();
        self.open.extend(called.iter().map(|id| ((pid, *id), number)));
        self.calls.push(Call { result: called.err().map(Err), ..Call::default() });
    }

    /// Records that the cluster reassigns the shards of `member` without waiting for its return.
    /// Unless the member had drained, a shard may now start empty or have two holders.
    pub(crate) fn on_given_up(&mut self, member: Pid) {
        self.is_excused |= self.ended.get(&member) != Some(&true);
    }

    /// Records that some node has declared a member failed.
    pub(crate) fn on_failure(&mut self, cluster: &Cluster<'_>, member: SocketPeer) {
        self.has_failure = true;
        if cluster.scenario.sharding.is_some_and(|it| !it.waits) {
            self.on_given_up(cluster.pids[&member]);
        }
    }

    /// Records that a process stops serving. Unless the process has drained, the states of its
    /// shards are lost.
    ///
    /// Any shard with an unfinished job at this process may lose its state too. The process may
    /// have just received that state, and have queued it behind the job.
    pub(crate) fn on_end(&mut self, cluster: &Cluster<'_>, pid: Pid, has_drained: bool) {
        if !*self.ended.entry(pid).or_insert(has_drained) {
            for call in &mut self.calls {
                call.may_be_lost |= call.ran.is_some_and(|(shard, keeper)| {
                    keeper == pid || cluster.processes[pid].shard_jobs.contains_key(&shard)
                });
            }
        }
        self.shards.values_mut().for_each(|holders| _ = holders.remove(&pid));
        self.open.retain(|it, _| it.0 != pid);
    }

    /// Records that a process has stopped a shard. Returns the state to hand over.
    pub(crate) fn on_shard_stopped(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        &Job { shard, is_last_holder, .. }: &Job,
    ) -> Bytes {
        if is_last_holder {
            self.abandoned.insert(shard, pid);
            cluster.coverage.count(Counter::LastHolders);
        }
        let calls = self.shards.entry(shard).or_default().remove(&pid);
        let calls = Vec::from_iter(calls.into_iter().flatten().flat_map(encode));
        [padding(cluster, shard), &calls].concat().into()
    }

    /// Checks a job that a node gives to its application, and applies it to the shard's state.
    pub(crate) fn check_job(&mut self, cluster: &Cluster<'_>, pid: Pid, job: &Job) -> Verdict {
        self.check_task(cluster, pid, job)?;
        let Process { name, shard_jobs, .. } = &cluster.processes[pid];
        let shard = job.shard;
        ensure!(!shard_jobs.contains_key(&shard), Calls, "shard {shard} has two jobs at {name}");
        Ok(())
    }

    fn check_task(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        &Job { shard, ref task, .. }: &Job,
    ) -> Verdict {
        let name = &cluster.processes[pid].name;
        let holds = self.shards.get(&shard).is_some_and(|it| it.contains_key(&pid));
        let starts = matches!(task, Task::Start(_));
        ensure!(!(holds && starts), Holders, "{name} starts shard {shard}, which it holds");
        ensure!(
            holds || starts,
            Calls,
            "{name} has a job for shard {shard}, which it does not hold"
        );
        let (counter, calls) = match task {
            Task::Start(None) => {
                (Counter::ShardsCreated, self.check_state(cluster, pid, shard, None)?)
            }
            Task::Start(Some(it)) => {
                (Counter::ShardsMoved, self.check_state(cluster, pid, shard, Some(it))?)
            }
            Task::Merge(it) => {
                (Counter::ShardsMerged, self.check_state(cluster, pid, shard, Some(it))?)
            }
            Task::Call(call) => (Counter::ShardCalls, self.check_run(cluster, pid, &call.payload)?),
            Task::Stop => return Ok(()),
        };
        cluster.coverage.count(counter);
        self.abandoned.remove(&shard);
        calls.iter().for_each(|it| self.calls[*it].ran = Some((shard, pid)));
        self.shards.entry(shard).or_default().entry(pid).or_default().extend(calls);
        Ok(())
    }

    /// Checks the state with which a process starts or merges a shard, and decodes it.
    fn check_state(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        shard: Shard,
        state: Option<&Bytes>,
    ) -> Result<Calls, Failure> {
        self.is_excused |= state.is_none() && self.may_be_second_cluster(cluster, pid, shard);
        let name = &cluster.processes[pid].name;
        let rest = state.map_or(Some(&[][..]), |it| it.strip_prefix(padding(cluster, shard)));
        let all = Calls::from_iter(self.ran_at(shard));
        let Some(calls) = rest.map(decode).filter(|it| it.is_subset(&all)) else {
            return Err((
                Invariant::Holders,
                format!("{name} gets a damaged state of shard {shard}"),
            ));
        };
        let Some(holders) = self.shards.get(&shard) else { return Ok(calls) };
        if !self.is_excused {
            let others = Vec::from_iter(holders.keys().map(|it| &cluster.processes[*it].name));
            ensure!(others.is_empty(), Holders, "{name} gets shard {shard}, held by {others:?}");
            ensure!(state.is_some(), Holders, "{name} starts shard {shard} empty again");
            ensure!(calls == all, Holders, "{name} gets an outdated state of shard {shard}");
            cluster.coverage.count(Counter::HandoversJudged);
        }
        Ok(calls)
    }

    fn ran_at(&self, shard: Shard) -> impl Iterator<Item = usize> {
        (0..self.calls.len()).filter(move |it| self.calls[*it].ran.is_some_and(|at| at.0 == shard))
    }

    /// Whether the process may belong to a second cluster. Newly started nodes can form one if they
    /// do not find the existing members. They do not know the shard's holder, and so start the
    /// shard empty.
    fn may_be_second_cluster(&self, cluster: &Cluster<'_>, pid: Pid, shard: Shard) -> bool {
        let Some(holders) = self.shards.get(&shard) else { return false };
        let is_apart = |it: &Pid| !cluster.audiences.is_established(*it);
        let is_known = |holder: &Pid| {
            let member = cluster.processes[pid].endpoint.member(cluster.processes[*holder].id());
            member.is_some_and(|it| it.is_live() && it.tag(TAG).is_some())
        };
        cluster.audiences.is_split
            && is_apart(&pid)
            && cluster.members().filter(is_apart).count() > 1
            && !holders.keys().any(is_known)
    }

    /// Checks that a call runs at most once. If the caller has already got an error that means "not
    /// run", the call must not run at all.
    fn check_run(&self, cluster: &Cluster<'_>, pid: Pid, payload: &[u8]) -> Result<Calls, Failure> {
        let (name, calls) = (&cluster.processes[pid].name, decode(payload));
        for number in &calls {
            let Call { ran, result, .. } = &self.calls[*number];
            ensure!(ran.is_none(), Calls, "{name} runs call {number} a second time");
            if let Some(Err(error)) = result {
                ensure!(error.may_have_run(), Calls, "{name} runs call {number} after \"{error}\"");
            }
        }
        Ok(calls)
    }

    pub(crate) fn check_result(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: CallId,
        result: Result<Bytes, CallError>,
    ) -> Verdict {
        let name = &cluster.processes[pid].name;
        let Some(number) = self.open.remove(&(pid, id)) else {
            return Err((Invariant::Calls, format!("a call of {name} has a second result")));
        };
        let call = &mut self.calls[number];
        let (counter, is_true) = match &result {
            Ok(reply) => (Counter::ShardReplies, call.ran.is_some() && **reply == encode(number)),
            Err(error) if error.may_have_run() => (Counter::ShardCallsUnknown, true),
            Err(_) => (Counter::ShardCallsNotRun, call.ran.is_none()),
        };
        let truth = if call.ran.is_some() { "has run" } else { "has not run" };
        ensure!(is_true, Calls, "call {number} of {name} {truth}, and yields {result:?}");
        call.result = Some(result.map(drop));
        cluster.coverage.count(counter);
        Ok(())
    }

    /// Checks a process after it has drained or left. If it still holds any shards, it must report
    /// them as not handed over.
    pub(crate) fn check_drain(&self, cluster: &Cluster<'_>, pid: Pid) -> Verdict {
        let Process { name, endpoint, .. } = &cluster.processes[pid];
        let reported = endpoint.unflushed().and_then(|mut it| it.shards.remove(NAME));
        for (shard, _) in self.shards.iter().filter(|it| it.1.contains_key(&pid)) {
            let is_reported = reported.as_ref().is_some_and(|it| it.contains(shard));
            ensure!(is_reported, Holders, "{name} holds shard {shard}, and does not report it");
        }
        Ok(())
    }

    /// Checks a process that has just left. It must have stopped all its shards. If it could reach
    /// a member that accepts shards, it must also have handed them over.
    pub(crate) fn check_departure(&self, cluster: &Cluster<'_>, pid: Pid) -> Verdict {
        if self.ended.contains_key(&pid) {
            return Ok(());
        }
        let Process { name, endpoint, .. } = &cluster.processes[pid];
        for (shard, holders) in &self.shards {
            ensure!(!holders.contains_key(&pid), Departure, "{name} has not stopped shard {shard}");
        }
        let lost =
            endpoint.unflushed().and_then(|mut it| it.shards.remove(NAME)).unwrap_or_default();
        for (shard, _) in self.abandoned.iter().filter(|it| *it.1 == pid) {
            ensure!(lost.contains(shard), Holders, "{name} drops shard {shard} unreported");
        }
        if self.is_excused || self.has_failure {
            return Ok(());
        }
        if let Some(taker) = reachable_taker(cluster, pid) {
            let taker = &cluster.processes[taker].name;
            ensure!(lost.is_empty(), Departure, "{name} drops {lost:?}, which {taker} could take");
            cluster.coverage.count(Counter::DeparturesJudged);
        }
        Ok(())
    }

    /// Checks that the latest call, which `pid` made after the faults, has succeeded.
    pub(crate) fn check_last_call(&self, cluster: &Cluster<'_>, pid: Pid) -> Verdict {
        let result = self.calls.last().and_then(|it| it.result.clone());
        let name = &cluster.processes[pid].name;
        ensure!(
            result == Some(Ok(())),
            Shards,
            "without faults, a call of {name} yields {result:?}"
        );
        Ok(())
    }

    pub(crate) fn check_all_answered(&self) -> Verdict {
        ensure!(self.open.is_empty(), Shards, "a call has no result");
        Ok(())
    }

    /// Checks that a shard has exactly one holder, and that `pid` names this holder as its owner.
    pub(crate) fn check_holder(
        &self,
        cluster: &Cluster<'_>,
        pid: Pid,
        shard: Shard,
        owners: &[SocketPeer],
    ) -> Verdict {
        let name = |pid: &Pid| &cluster.processes[*pid].name;
        let owners = Vec::from_iter(owners.iter().map(|it| name(&cluster.pids[it])));
        let holders = self.shards.get(&shard).into_iter().flat_map(BTreeMap::keys);
        let holders = Vec::from_iter(holders.map(name));
        ensure!(
            holders.len() == 1 && holders == owners,
            Shards,
            "shard {shard} is held by {holders:?}, and {} gives it to {owners:?}",
            name(&pid)
        );
        Ok(())
    }

    /// Checks that every executed call is still in its shard's state, unless a crash may have lost
    /// it.
    pub(crate) fn check_nothing_lost(&self) -> Verdict {
        for (number, call) in self.calls.iter().enumerate().filter(|it| !it.1.may_be_lost) {
            let Some((shard, _)) = call.ran else { continue };
            let is_kept = self.shards[&shard].values().any(|it| it.contains(&number));
            ensure!(is_kept, Shards, "shard {shard} lacks call {number}, which no crash explains");
        }
        Ok(())
    }
}

/// Finds a running member to which `pid` could hand over its shards. The member must have a nonzero
/// weight (share of the shards), and `pid` must know that.
///
/// Returns `None` if the network faults so far may have made such a member unreachable. A single
/// blocked link does not have that effect, provided that a third member can relay.
fn reachable_taker(cluster: &Cluster<'_>, pid: Pid) -> Option<Pid> {
    let mut blocked_links = 0;
    for step in cluster.scenario.steps.iter().filter(|it| it.at <= cluster.now) {
        match &step.action {
            Action::Network(Fault::Block { .. }, _) => blocked_links += 1,
            Action::Network(Fault::Loss { percent: ..=20 }, _) => {}
            Action::Network(fault, _) if !fault.is_mild() => return None,
            _ => {}
        }
    }
    let has_weight = |at: Pid, taker: Pid| {
        let member = cluster.processes[at].endpoint.member(cluster.processes[taker].id());
        member.is_some_and(|it| it.tag(TAG).is_some_and(|tag| !tag.starts_with("0/")))
    };
    let has_route = blocked_links == 0 || blocked_links == 1 && cluster.members().count() > 1;
    cluster.members().find(|&it| has_route && has_weight(it, it) && has_weight(pid, it))
}

/// Filler bytes that are prepended to a shard's state, to test large handovers. Empty for all
/// shards but shard 0.
fn padding(cluster: &Cluster<'_>, shard: Shard) -> &'static [u8] {
    &NOISE[..cluster.scenario.sharding.filter(|_| shard == 0).map_or(0, |it| it.padding)]
}

fn encode(number: usize) -> [u8; 4] {
    (number as u32).to_le_bytes()
}

fn decode(bytes: &[u8]) -> Calls {
    bytes.as_chunks().0.iter().map(|it| u32::from_le_bytes(*it) as usize).collect()
}
