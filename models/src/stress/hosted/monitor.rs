//! Drives a user's protocol during one stress run: submits its requests, and checks its properties.
//!
//! A *call* is a request that expects an answer. A `Claim` is a property without its predicate.
//! Each restart of a *node* creates a new *process*, with its own `Pid`.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::time::Duration;

use rumormill_core::cluster::EndpointBuilder;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_engine::property::PropertyKind;
use rumormill_engine::world::state_lines;

use super::callers::Callers;
use super::disks::Disks;
use super::journal::Journal;
use super::report::Activity;
use super::step_log::StepLog;
use super::target::{Claim, Seen, Target};
use super::timeline::timeline;
use super::{Finished, MINUTE, StressCheck};
use crate::linearizability::HistoryError;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::violation::Verdict;
use crate::stress::{Invariant, Run, Scenario};

pub(crate) struct Monitor<'a> {
    target: &'a dyn Target,
    scenario: &'a Scenario,
    check: &'a StressCheck,
    log: Option<StepLog>,
    claims: Vec<Claim>,
    /// For each node, the requests that are due.
    waiting: Vec<VecDeque<usize>>,
    /// The indices of the requests that were made, except calls.
    made: Vec<usize>,
    callers: Callers<'a>,
    disks: Disks,
    /// For each node, what the check remembers of its steps.
    journals: Vec<Journal>,
    activity: Activity,
    /// When each request was submitted, by its index. Includes a request whose handler panicked.
    made_at: BTreeMap<usize, Duration>,
    /// For each node that runs the protocol: its process, and a copy of its protocol state from the
    /// last evaluation of the properties.
    running: BTreeMap<usize, (Pid, Seen)>,
    /// The time since the cluster recovered from the faults, updated once per probe interval.
    /// `None` until it has recovered.
    waited: Option<Duration>,
    /// The value of `waited` when all liveness properties came to hold. `None` while any of them
    /// does not hold yet.
    settled_since: Option<Duration>,
    /// For each property, whether its predicate has held. A liveness property counts as held only
    /// while all nodes are running. `AgainIfFair` and `PossibleFromEverywhere` count only after the
    /// recovery and the last request. An "eventually always" property is reset when its predicate
    /// becomes false.
    held: Vec<bool>,
    /// The index of the property that has ended the run.
    violated: Option<usize>,
    is_undecided: bool,
}

impl<'a> Monitor<'a> {
    pub(super) fn new(
        target: &'a dyn Target,
        scenario: &'a Scenario,
        check: &'a StressCheck,
        log: Option<StepLog>,
    ) -> Self {
        let claims = target.properties();
        Self {
            target,
            scenario,
            check,
            log,
            held: vec![false; claims.len()],
            claims,
            waiting: vec![VecDeque::new(); scenario.nodes],
            made: Vec::new(),
            callers: Callers::new(target),
            disks: Disks::new(scenario),
            journals: (0..scenario.nodes).map(|_| Journal::default()).collect(),
            activity: Activity::default(),
            made_at: BTreeMap::new(),
            running: BTreeMap::new(),
            waited: None,
            settled_since: None,
            violated: None,
            is_undecided: false,
        }
    }

    pub(crate) fn host(
        &mut self,
        builder: EndpointBuilder,
        node: usize,
        pid: Pid,
    ) -> EndpointBuilder {
        let disk = self.disks.mount(node, &mut self.activity);
        let log = self.log.as_ref().map(|log| (log, pid));
        self.target.host(builder, self.scenario.number(node) as u8, disk, &self.journals[node], log)
    }

    pub(crate) fn allows_contacts(&self) -> bool {
        self.check.allows_contacts
    }

    pub(crate) fn enqueue(&mut self, node: usize, request: usize) {
        self.waiting[node].push_back(request);
    }

    /// Called after a process has handled an input. Advances its disk writes (*commits*), submits
    /// its due requests, and collects its answers. Returns the time at which the current commit
    /// ends, or `Duration::MAX` if there is none.
    pub(crate) fn on_turn(
        &mut self,
        now: Duration,
        processes: &mut [Process],
        pid: Pid,
        disk_fails: bool,
    ) -> Result<Duration, (Invariant, String)> {
        // Serve the disk both before and after the requests. A finished commit can unblock waiting
        // requests, and those requests can start a new commit.
        self.disks.serve(now, &mut processes[pid], disk_fails, &mut self.activity);
        self.make_requests(now, processes, pid)?;
        self.disks.serve(now, &mut processes[pid], disk_fails, &mut self.activity);
        match self.callers.collect(now, pid, &mut processes[pid].endpoint) {
            Ok(false) => {}
            Ok(true) => self.evaluate(processes)?,
            Err(error) => {
                self.is_undecided = error == HistoryError::Undecided;
                // Linearizability is always the last property.
                self.violated = (!self.is_undecided).then(|| self.claims.len() - 1);
                return Err((Invariant::Hosted, error.to_string()));
            }
        }
        Ok(self.disks.deadline(processes[pid].node))
    }

    /// Evaluates the properties if the process's state has changed. Then submits its due requests,
    /// and evaluates the properties again after each accepted one.
    fn make_requests(&mut self, now: Duration, processes: &mut [Process], pid: Pid) -> Verdict {
        let process = &mut processes[pid];
        if !process.is_running_member() || process.endpoint.are_protocols_starting() {
            return Ok(());
        }
        self.target.discard_notices(&mut process.endpoint);
        let (node, clock) = (process.node, process.clock.read(now));
        if self.refresh(process, pid) {
            self.evaluate(processes)?;
        }
        while let Some(&request) = self.waiting[node].front() {
            self.made_at.insert(request, now);
            match self.target.request(&mut processes[pid].endpoint, clock, request) {
                Ok(Some(call)) => self.callers.begin(pid, call, request),
                Ok(None) => self.made.push(request),
                Err(_) => {
                    self.made_at.remove(&request);
                    break;
                }
            }
            self.waiting[node].pop_front();
            self.refresh(&processes[pid], pid);
            self.evaluate(processes)?;
        }
        Ok(())
    }

    /// Evaluates the predicates on the nodes that still run.
    pub(crate) fn evaluate(&mut self, processes: &[Process]) -> Verdict {
        self.running.retain(|_, (pid, _)| processes[*pid].is_running_member());
        let running =
            self.running.iter().map(|(node, (pid, _))| (*node, &processes[*pid].endpoint));
        let nodes = Vec::from_iter(running);
        if nodes.is_empty() {
            return Ok(());
        }
        // Liveness properties count only while all nodes run. With nodes missing, they could hold
        // trivially.
        let all_run = nodes.len() == self.waiting.len();
        let is_final =
            all_run && self.waited.is_some() && self.waiting.iter().all(VecDeque::is_empty);
        let (answers, waiting) = (&self.callers.answers, self.callers.waiting(processes));
        let memories = Vec::from_iter(self.journals.iter().map(|it| it.entries().memory.clone()));
        let values = self.target.evaluate(&nodes, &memories, &self.made, answers, waiting);
        for (index, holds) in values.into_iter().enumerate() {
            let kind = self.claims[index].kind;
            if self.claims[index].must_last() && !holds && self.held[index] {
                self.lapse(index)?;
            }
            let counts = match kind {
                PropertyKind::Always if !holds => {
                    self.violated = Some(index);
                    return Err((Invariant::Hosted, "it does not hold".into()));
                }
                PropertyKind::Always | PropertyKind::Sometimes => true,
                PropertyKind::AgainIfFair
                | PropertyKind::EventuallyAlways
                | PropertyKind::PossibleFromEverywhere => is_final,
                _ => all_run,
            };
            self.held[index] |= holds && counts;
        }
        Ok(())
    }

    /// Handles an "eventually always" predicate that has become false again. This is a violation
    /// only once `settle_within` has passed since the recovery.
    fn lapse(&mut self, index: usize) -> Verdict {
        self.held[index] = false;
        self.settled_since = None;
        if self.waited < Some(self.check.settle_within) {
            return Ok(());
        }
        self.violated = Some(index);
        Err((Invariant::Hosted, "it has ceased to hold, after the time to settle".into()))
    }

    pub(super) fn finish(self, run: Run, processes: &[Process]) -> Finished {
        let with_name = |text: String, it: &Process| text.replace(&it.id().to_string(), &it.name);
        let mut running = Vec::from_iter(&self.running);
        running.sort_by_key(|(node, _)| self.scenario.number(**node));
        let states = state_lines(running.into_iter().map(|(node, (pid, _))| {
            let Process { name, endpoint, .. } = &processes[*pid];
            let mut text = self.target.show(endpoint);
            let memory = &self.journals[*node].entries().memory;
            if memory.has_observers() {
                text += &format!("; observed {memory:?}");
            }
            (name.clone(), processes.iter().fold(text, with_name))
        }));
        let steps = self.log.iter().flat_map(|log| log.lines(processes));
        let steps = steps.map(|line| processes.iter().fold(line, with_name)).collect();
        let end = run.violation.as_ref().map_or(Duration::MAX, |it| it.at);
        let timeline =
            timeline(self.scenario, processes, &self.made_at, &self.callers.answers, end);
        let activity = Activity { answers: self.callers.answers.len() as u64, ..self.activity };
        let Self { violated, is_undecided, held, .. } = self;
        Finished { run, violated, is_undecided, activity, held, steps, states, timeline }
    }

    /// Whether the process's state, or the memory of its steps, has changed since the last call.
    fn refresh(&mut self, process: &Process, pid: Pid) -> bool {
        let has_new_memory = mem::take(&mut self.journals[process.node].entries().has_changed);
        let (_, seen) = self.running.entry(process.node).or_insert((pid, None));
        self.target.refresh(&process.endpoint, seen) || has_new_memory
    }

    /// Returns how much longer the run must continue, either for the liveness properties to hold or
    /// to observe that they keep holding. `waited` is the time since the cluster recovered.
    pub(crate) fn time_left(
        &mut self,
        processes: &[Process],
        waited: Duration,
    ) -> Result<Duration, (Invariant, String)> {
        self.waited = Some(waited);
        self.evaluate(processes)?;
        let is_open = |&index: &usize| !self.claims[index].kind.is_safety() && !self.held[index];
        let absent = (0..self.waiting.len()).find(|node| !self.running.contains_key(node));
        let blocked = self.waiting.iter().position(|requests| !requests.is_empty());
        let [absent, blocked] =
            [absent, blocked].map(|it| it.map(|node| self.scenario.number(node)));
        let (violated, obstacle) = match (absent, blocked, (0..self.claims.len()).find(is_open)) {
            (Some(node), ..) => (None, format!("n{node} has not started the protocol")),
            (_, Some(node), _) => (None, format!("n{node} has no room for a request")),
            (.., Some(index)) if self.claims[index].must_last() => {
                (Some(index), "it does not hold".into())
            }
            (.., Some(index)) => (Some(index), "it has not held".into()),
            _ => {
                let default = self.claims.iter().any(Claim::must_last).then_some(MINUTE);
                let time = self.check.observe_for.or(default).unwrap_or_default();
                return Ok(time.saturating_sub(waited - *self.settled_since.get_or_insert(waited)));
            }
        };
        if waited < self.check.settle_within {
            return Ok(self.check.settle_within - waited);
        }
        self.violated = violated;
        Err((Invariant::Hosted, format!("{waited:?} after the cluster has recovered, {obstacle}")))
    }
}
