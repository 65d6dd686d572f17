//! Makes the requests of a hosted protocol in one run, and judges its properties.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rumormill_core::cluster::{Endpoint, EndpointBuilder};

use super::subject::{Claim, Seen, Subject};
use super::timeline::timeline;
use super::{Finished, MINUTE, StressCheck};
use crate::cluster_property::state_lines;
use crate::property::PropertyKind;
use crate::stress::process::{Pid, Process};
use crate::stress::violation::Verdict;
use crate::stress::world::World;
use crate::stress::{Invariant, Run, Scenario};

pub(in crate::simulation::stress) struct Monitor<'a> {
    subject: &'a dyn Subject,
    scenario: &'a Scenario,
    check: &'a StressCheck,
    claims: Vec<Claim>,
    /// For each node, the requests that are due.
    waiting: Vec<VecDeque<usize>>,
    made: Vec<usize>,
    /// When each request was made, or has caused a panic.
    made_at: BTreeMap<usize, Duration>,
    /// The nodes on which the protocol runs, as the predicates last saw them.
    running: BTreeMap<usize, (Pid, Seen)>,
    /// The time since the recovery, as of the latest probe interval.
    waited: Option<Duration>,
    /// The value of `waited` since which all goals are reached.
    settled_since: Option<Duration>,
    /// For each property, whether its predicate was true at a time that counts; if it must last, ever since.
    held: Vec<bool>,
    violated: Option<usize>,
}

impl<'a> Monitor<'a> {
    pub(super) fn new(
        subject: &'a dyn Subject,
        scenario: &'a Scenario,
        check: &'a StressCheck,
    ) -> Self {
        let claims = subject.properties();
        Self {
            subject,
            scenario,
            check,
            held: vec![false; claims.len()],
            claims,
            waiting: vec![VecDeque::new(); scenario.nodes],
            made: Vec::new(),
            made_at: BTreeMap::new(),
            running: BTreeMap::new(),
            waited: None,
            settled_since: None,
            violated: None,
        }
    }

    pub(in crate::simulation::stress) fn host(
        &self,
        builder: EndpointBuilder,
        previous: Option<&Endpoint>,
    ) -> EndpointBuilder {
        self.subject.host(builder, previous)
    }

    pub(in crate::simulation::stress) fn allows_contacts(&self) -> bool {
        self.check.allows_contacts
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
        let (node, clock) = (process.node, process.clock.read(now));
        if self.refresh(process, pid) {
            self.judge(processes)?;
        }
        while let Some(&request) = self.waiting[node].front() {
            self.made_at.insert(request, now);
            if self.subject.request(&mut processes[pid].endpoint, clock, request).is_err() {
                self.made_at.remove(&request);
                break;
            }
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
        let is_final =
            all_run && self.waited.is_some() && self.waiting.iter().all(VecDeque::is_empty);
        for (index, holds) in self.subject.evaluate(&nodes, &self.made).into_iter().enumerate() {
            let Claim { kind, must_last, .. } = self.claims[index];
            if must_last && !holds && self.held[index] {
                self.lapse(index)?;
            }
            let counts = match kind {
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

    /// A predicate that must last has become false again. It has further chances until the time to settle is over.
    fn lapse(&mut self, index: usize) -> Verdict {
        (self.held[index], self.settled_since) = (false, None);
        if self.waited < Some(self.check.settle_within) {
            return Ok(());
        }
        self.violated = Some(index);
        Err((Invariant::Hosted, "it has ceased to hold, after the time to settle".into()))
    }

    pub(super) fn finish(self, run: Run, processes: &[Process]) -> Finished {
        let with_name = |text: String, it: &Process| text.replace(&it.id().to_string(), &it.name);
        let states = state_lines(self.running.values().map(|(pid, _)| {
            let Process { name, endpoint, .. } = &processes[*pid];
            (name.clone(), processes.iter().fold(self.subject.show(endpoint), with_name))
        }));
        let end = run.violation.as_ref().map_or(Duration::MAX, |it| it.at);
        let timeline = timeline(self.scenario, processes, &self.made_at, end);
        Finished { run, violated: self.violated, held: self.held, states, timeline }
    }

    fn refresh(&mut self, process: &Process, pid: Pid) -> bool {
        let (_, seen) = self.running.entry(process.node).or_insert((pid, None));
        self.subject.refresh(&process.endpoint, seen)
    }

    /// The time that is left to settle or to observe, this long after the recovery.
    fn time_left(
        &mut self,
        processes: &[Process],
        waited: Duration,
    ) -> Result<Duration, (Invariant, String)> {
        self.waited = Some(waited);
        self.judge(processes)?;
        let is_open = |&index: &usize| !self.claims[index].kind.is_safety() && !self.held[index];
        let absent = (0..self.waiting.len()).find(|node| !self.running.contains_key(node));
        let blocked = self.waiting.iter().position(|requests| !requests.is_empty());
        let (violated, obstacle) = match (absent, blocked, (0..self.claims.len()).find(is_open)) {
            (Some(node), ..) => (None, format!("n{node} has not started the protocol")),
            (_, Some(node), _) => (None, format!("n{node} has no room for a request")),
            (.., Some(index)) if self.claims[index].must_last => {
                (Some(index), "it does not hold".into())
            }
            (.., Some(index)) => (Some(index), "it has not held".into()),
            _ => {
                let default = self.claims.iter().any(|it| it.must_last).then_some(MINUTE);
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

impl World<'_> {
    /// Goes on after the recovery until the hosted protocol, if there is one, has settled and was observed.
    pub(in crate::simulation::stress) fn settle(&mut self) -> Verdict {
        let recovered = self.now;
        while let Some(monitor) = &mut self.monitor
            && let left = monitor.time_left(&self.processes, self.now - recovered)?
            && !left.is_zero()
        {
            self.run_until(self.now + left.min(self.scenario.config.probe_interval()))?;
        }
        Ok(())
    }
}
