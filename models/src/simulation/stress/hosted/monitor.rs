//! Makes the requests of a hosted protocol in one run, and judges its properties.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rumormill_core::cluster::EndpointBuilder;

use super::Finished;
use super::subject::{Seen, Subject};
use crate::cluster_property::state_lines;
use crate::property::PropertyKind;
use crate::stress::process::{Pid, Process};
use crate::stress::violation::Verdict;
use crate::stress::world::World;
use crate::stress::{Invariant, Run};

pub(in crate::simulation::stress) struct Monitor<'a> {
    subject: &'a dyn Subject,
    kinds: Vec<PropertyKind>,
    settle_within: Duration,
    /// For each node, the requests that are due.
    waiting: Vec<VecDeque<usize>>,
    made: Vec<usize>,
    /// The nodes on which the protocol runs, as the predicates last saw them.
    running: BTreeMap<usize, (Pid, Seen)>,
    has_recovered: bool,
    /// For each property, whether its predicate was true at a time that counts.
    held: Vec<bool>,
    violated: Option<usize>,
}

impl<'a> Monitor<'a> {
    pub(super) fn new(subject: &'a dyn Subject, nodes: usize, settle_within: Duration) -> Self {
        let kinds = Vec::from_iter(subject.properties().iter().map(|it| it.notion));
        Self {
            subject,
            held: vec![false; kinds.len()],
            kinds,
            settle_within,
            waiting: vec![VecDeque::new(); nodes],
            made: Vec::new(),
            running: BTreeMap::new(),
            has_recovered: false,
            violated: None,
        }
    }

    pub(in crate::simulation::stress) fn host(&self, builder: EndpointBuilder) -> EndpointBuilder {
        self.subject.host(builder)
    }

    pub(in crate::simulation::stress) fn enqueue(&mut self, node: usize, request: usize) {
        self.waiting[node].push_back(request);
    }

    /// Judges the state of a process after an input, and after each request that it accepts.
    pub(in crate::simulation::stress) fn on_turn(
        &mut self,
        now: Duration,
        processes: &mut [Process],
        pid: Pid,
    ) -> Verdict {
        let process = &mut processes[pid];
        if !process.is_running_member() || process.endpoint.are_protocols_starting() {
            return Ok(());
        }
        self.subject.discard_notices(&mut process.endpoint);
        let (node, now) = (process.node, process.clock.read(now));
        if self.refresh(process, pid) {
            self.judge(processes)?;
        }
        while let Some(&request) = self.waiting[node].front()
            && self.subject.request(&mut processes[pid].endpoint, now, request).is_ok()
        {
            self.made.extend(self.waiting[node].pop_front());
            self.refresh(&processes[pid], pid);
            self.judge(processes)?;
        }
        Ok(())
    }

    /// Evaluates the predicates on the nodes that still run.
    pub(in crate::simulation::stress) fn judge(&mut self, processes: &[Process]) -> Verdict {
        self.running.retain(|_, (pid, _)| processes[*pid].is_running_member());
        let nodes = Vec::from_iter(self.running.values().map(|(pid, _)| &processes[*pid].endpoint));
        if nodes.is_empty() {
            return Ok(());
        }
        // A goal for all running nodes is too easy to reach while some are missing.
        let all_run = nodes.len() == self.waiting.len();
        let is_final = all_run && self.has_recovered && self.waiting.iter().all(VecDeque::is_empty);
        for (index, holds) in self.subject.evaluate(&nodes, &self.made).into_iter().enumerate() {
            let counts = match self.kinds[index] {
                PropertyKind::Always if !holds => {
                    self.violated = Some(index);
                    return Err((Invariant::Hosted, "it does not hold".into()));
                }
                PropertyKind::Always | PropertyKind::Sometimes => true,
                PropertyKind::AgainIfFair | PropertyKind::PossibleFromEverywhere => is_final,
                _ => all_run,
            };
            self.held[index] |= holds && counts;
        }
        Ok(())
    }

    pub(super) fn finish(self, run: Run, processes: &[Process]) -> Finished {
        let with_name = |text: String, it: &Process| text.replace(&it.id().to_string(), &it.name);
        let states = state_lines(self.running.values().map(|(pid, _)| {
            let Process { name, endpoint, .. } = &processes[*pid];
            (name.clone(), processes.iter().fold(self.subject.show(endpoint), with_name))
        }));
        Finished { run, violated: self.violated, held: self.held, states }
    }

    fn refresh(&mut self, process: &Process, pid: Pid) -> bool {
        let (_, seen) = self.running.entry(process.node).or_insert((pid, None));
        self.subject.refresh(&process.endpoint, seen)
    }

    /// Whether all requests are made and all goals are reached, this long after the recovery.
    fn has_settled(
        &mut self,
        processes: &[Process],
        waited: Duration,
    ) -> Result<bool, (Invariant, String)> {
        self.has_recovered = true;
        self.judge(processes)?;
        let is_open = |&index: &usize| !self.kinds[index].is_safety() && !self.held[index];
        let absent = (0..self.waiting.len()).find(|node| !self.running.contains_key(node));
        let blocked = self.waiting.iter().position(|requests| !requests.is_empty());
        let (violated, obstacle) = match (absent, blocked, (0..self.kinds.len()).find(is_open)) {
            (Some(node), ..) => (None, format!("n{node} has not started the protocol")),
            (_, Some(node), _) => (None, format!("n{node} has no room for a request")),
            (.., Some(index)) => (Some(index), "it has not held".into()),
            _ => return Ok(true),
        };
        if waited < self.settle_within {
            return Ok(false);
        }
        self.violated = violated;
        Err((Invariant::Hosted, format!("{waited:?} after the cluster has recovered, {obstacle}")))
    }
}

impl World<'_> {
    /// Goes on after the recovery until the hosted protocol, if there is one, has settled.
    pub(in crate::simulation::stress) fn settle(&mut self) -> Verdict {
        let recovered = self.now;
        while let Some(monitor) = &mut self.monitor
            && !monitor.has_settled(&self.processes, self.now - recovered)?
        {
            let left = monitor.settle_within - (self.now - recovered);
            self.run_until(self.now + left.min(self.scenario.config.probe_interval()))?;
        }
        Ok(())
    }
}
