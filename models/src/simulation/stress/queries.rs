//! What applications do with queries and gauges, and the judgement of the results.
//!
//! Every fourth process has no handler, and every fourth answers with an error. Every fifth has no gauge.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::gauges::{CollectionId, Stats, Summary};
use rumormill_core::cluster::queries::{Answer, QueryId, Reply, RequestId};
use rumormill_core::cluster::{Member, Recipients};

use super::application::TIMEOUT;
use super::audience::Pids;
use super::coverage::Counter;
use super::process::{Pid, State};
use super::violation::{Failure, Verdict, ensure};
use super::world::World;

/// The name of the handler and of the gauge.
const NAME: &str = "stress";

/// The tag that forms the groups.
pub(super) const ZONE: &str = "zone";

/// The ground truth about all queries and collections.
#[derive(Default)]
pub(super) struct Queries {
    /// The payload of a query is its index.
    asked: Vec<Asked>,
    /// The handlers that run, by their processes and the times at which they finish.
    running: BTreeMap<(Pid, Duration, RequestId), usize>,
    /// When each collection began, and its members.
    collecting: BTreeMap<(Pid, CollectionId), (Duration, Pids)>,
}

struct Asked {
    by: Pid,
    /// `None` once it has ended.
    id: Option<QueryId>,
    at: Duration,
    /// The length of the replies, and the time of the handlers.
    bytes: usize,
    delay: Duration,
    /// The members that must be asked, those whose handlers have run, and those with a reply.
    owed: Pids,
    handled: Pids,
    replied: Pids,
    /// Those whose reply is their silence.
    silent: Pids,
}

impl Queries {
    /// Whether the asker has the member's own answer, and not its silence.
    pub(super) fn has_answered(&self, pid: Pid, index: usize) -> bool {
        self.asked
            .get(index)
            .is_some_and(|it| it.replied.contains(&pid) && !it.silent.contains(&pid))
    }
}

fn has_handler(pid: Pid) -> bool {
    pid % 4 != 3
}

fn gauge(pid: Pid) -> Option<f64> {
    (pid % 5 != 4).then(|| (pid * 37 % 101) as f64 - 20.25)
}

pub(super) fn zone(node: usize) -> String {
    (node % 3).to_string()
}

impl World<'_> {
    pub(super) fn offer_services(&mut self, pid: Pid) {
        let node = &mut self.processes[pid].endpoint;
        gauge(pid).into_iter().for_each(|value| node.set_gauge(NAME, value).expect("it is valid"));
        if has_handler(pid) {
            node.add_handler(NAME).expect("it is a member");
        }
    }

    /// A refused query is not tried again.
    pub(super) fn query(&mut self, pid: Pid, bytes: usize, delay: Duration) {
        let (process, payload) = (&mut self.processes[pid], self.queries.asked.len().to_le_bytes());
        let (now, all) = (process.clock.read(self.now), Recipients::all());
        if let Ok(id) = process.endpoint.query(now, NAME, payload.to_vec(), &all, TIMEOUT) {
            let owed = if self.audiences.is_split { Pids::new() } else { self.audiences.of(pid) };
            let (at, handled, replied) = (self.now, Pids::new(), Pids::new());
            self.queries.asked.push(Asked {
                by: pid,
                id: Some(id),
                at,
                bytes,
                delay,
                owed,
                handled,
                replied,
                silent: Pids::new(),
            });
        }
        self.wake(pid, self.now);
    }

    pub(super) fn collect(&mut self, pid: Pid) -> Verdict {
        let members = self.listed_by(pid)?;
        let process = &mut self.processes[pid];
        let (now, live) = (process.clock.read(self.now), Recipients::live());
        if let Ok(id) = process.endpoint.collect_stats(now, NAME, &live, Some(ZONE), TIMEOUT) {
            self.queries.collecting.insert((pid, id), (self.now, members));
        }
        self.wake(pid, self.now);
        // The result may be there already, and the process be paused.
        self.handle_events(pid)
    }

    /// The share of queries in a turn.
    pub(super) fn use_queries(&mut self, pid: Pid) -> Verdict {
        self.run_handlers(pid)?;
        for index in 0..self.queries.asked.len() {
            let Asked { by, id: Some(id), .. } = self.queries.asked[index] else { continue };
            while let process = &mut self.processes[pid]
                && by == pid
                && let Some(reply) = process.endpoint.poll_reply(process.clock.read(self.now), id)
            {
                self.judge_reply(index, &reply)?;
            }
            if by == pid {
                self.judge_end(index, id)?;
            }
        }
        Ok(())
    }

    fn run_handlers(&mut self, pid: Pid) -> Verdict {
        while let Some(query) = self.processes[pid].endpoint.poll_query() {
            let index =
                usize::from_le_bytes(*query.payload.first_chunk().expect("it is unchanged"));
            let (asked, name) = (&mut self.queries.asked[index], &self.processes[pid].name);
            ensure!(
                asked.handled.insert(pid),
                Queries,
                "{name} runs its handler twice for query {index}"
            );
            self.queries.running.insert((pid, self.now + asked.delay, query.id), index);
        }
        while let Some((&(_, at, id), &index)) =
            self.queries.running.iter().find(|it| it.0.0 == pid)
        {
            if at > self.now {
                self.wake(pid, at);
                break;
            }
            self.queries.running.remove(&(pid, at, id));
            let (result, process) = (self.result(pid, index), &mut self.processes[pid]);
            process.endpoint.answer(process.clock.read(self.now), id, result);
        }
        Ok(())
    }

    /// What the handler of a process returns for a query.
    fn result(&self, pid: Pid, index: usize) -> Result<Bytes, String> {
        let offset = (7 * pid + index) % 1024;
        let value = self.noise.slice(offset..offset + self.queries.asked[index].bytes);
        if pid % 4 == 2 { Err(format!("{pid} {index}")) } else { Ok(value) }
    }

    fn judge_reply(&mut self, index: usize, reply: &Reply) -> Verdict {
        let (from, answer) = (self.pid(reply.from.id())?, &reply.answer);
        let (asked, name) = (&self.queries.asked[index], &self.processes[from].name);
        let (has_run, result) = (asked.handled.contains(&from), self.result(from, index));
        let is_tiny = self.scenario.config.limits.shrink_services > 0;
        let (is_true, counter) = match answer {
            Answer::Value(value) => (has_run && result.as_ref() == Ok(value), Counter::Replies),
            Answer::Error(text) if result.as_ref() == Err(text) => (has_run, Counter::ErrorReplies),
            Answer::Error(text) if text.contains("is leaving") => {
                (!has_run && self.processes[from].state != State::Running, Counter::BusyReplies)
            }
            Answer::Error(text) => {
                (is_tiny && has_run == text.contains("has run"), Counter::BusyReplies)
            }
            Answer::NoHandler => (!has_handler(from), Counter::NoHandlers),
            _ => {
                let is_running = |pid: Pid| self.processes[pid].state == State::Running;
                let is_excused =
                    !is_running(from) || !self.was_reachable(asked.at) || asked.delay > TIMEOUT / 2;
                (is_excused || is_tiny, Counter::SilentMembers)
            }
        };
        let shown =
            if let Answer::Value(_) = answer { "a value".into() } else { format!("{answer:?}") };
        let is_denied = has_run && reply.clone().into_result().is_err_and(|it| !it.may_have_run());
        ensure!(is_true && !is_denied, Queries, "query {index} wrongly yields {shown} for {name}");
        ensure!(
            self.queries.asked[index].replied.insert(from),
            Queries,
            "query {index} yields {name} twice"
        );
        self.queries.asked[index].silent.extend((*answer == Answer::Silent).then_some(from));
        self.coverage.count(counter);
        Ok(())
    }

    fn judge_end(&mut self, index: usize, id: QueryId) -> Verdict {
        let asked = &mut self.queries.asked[index];
        let process = &self.processes[asked.by];
        if process.endpoint.is_query_open(id) {
            let waited = process.clock.read(self.now) - process.clock.read(asked.at);
            ensure!(waited <= TIMEOUT, Queries, "query {index} is still open after {waited:.1?}");
            return Ok(());
        }
        asked.id = None;
        let skipped = asked
            .owed
            .difference(&asked.replied)
            .find(|it| self.processes[**it].state == State::Running);
        let skipped = skipped.map(|it| &self.processes[*it].name[..]).unwrap_or_default();
        ensure!(
            skipped.is_empty(),
            Queries,
            "query {index} of {} leaves out {skipped}",
            process.name
        );
        Ok(())
    }

    pub(super) fn judge_stats(&mut self, pid: Pid, id: CollectionId, stats: &Stats) -> Verdict {
        let (began, mut members) =
            self.queries.collecting.remove(&(pid, id)).expect("it has one result");
        let silent: Pids =
            stats.silent.iter().map(|it| self.pid(it.id())).collect::<Result<_, _>>()?;
        // A process that had a successor is silent, or left out.
        members.retain(|it| {
            let mut lives = self.nodes[self.processes[*it].node].lives.iter();
            silent.contains(it)
                || !lives.any(|later| later > it && self.processes[*later].clock.started <= began)
        });
        let (name, clock) = (&self.processes[pid].name, &self.processes[pid].clock);
        let age = clock.read(self.now) - clock.read(began);
        ensure!(
            stats.age == age,
            Statistics,
            "{name} gives an age of {:?}, not {age:?}",
            stats.age
        );
        ensure!(
            silent.is_empty() || !self.was_reachable(began),
            Statistics,
            "the statistics of {name} lack {} members that are reachable",
            silent.len()
        );
        self.judge_summary(name, &stats.total, &members, &silent)?;
        // A member whose tags have not arrived is in the group without the tag.
        for (label, summary) in stats.groups.iter().filter(|_| !stats.groups.contains_key(&None)) {
            let is_in_zone = |it: &Pid| Some(zone(self.processes[*it].node)) == *label;
            self.judge_summary(
                name,
                summary,
                &members.iter().copied().filter(is_in_zone).collect(),
                &silent,
            )?;
        }
        self.coverage.count(if silent.is_empty() {
            Counter::Statistics
        } else {
            Counter::PartialStatistics
        });
        Ok(())
    }

    /// The values are quarters, so their sum is exact in any order.
    fn judge_summary(
        &self,
        name: &str,
        summary: &Summary,
        members: &Pids,
        silent: &Pids,
    ) -> Verdict {
        let covered = Vec::from_iter(members.difference(silent).copied());
        let values = Vec::from_iter(covered.iter().filter_map(|pid| gauge(*pid)));
        let extreme = |it: &Option<(f64, Member)>| -> Result<_, Failure> {
            let Some((value, member)) = it else { return Ok(None) };
            let pid = self.pid(member.id())?;
            Ok(Some(*value).filter(|value| covered.contains(&pid) && gauge(pid) == Some(*value)))
        };
        let counts = [summary.members, summary.covered, summary.count].map(|count| count as usize);
        let claimed = (counts, summary.sum, extreme(&summary.min)?, extreme(&summary.max)?);
        let [min, max] = [f64::min, f64::max].map(|pick| values.iter().copied().reduce(pick));
        let truth = ([members.len(), covered.len(), values.len()], values.iter().sum(), min, max);
        ensure!(claimed == truth, Statistics, "{name} reports {claimed:?}, not {truth:?}");
        Ok(())
    }

    /// What shows that a query or a collection has not ended.
    pub(super) fn obstacle_of_queries(&self) -> Option<String> {
        let open = self.queries.asked.iter().filter(|it| it.id.is_some()).map(|it| it.by);
        let mut waiting = open.chain(self.queries.collecting.keys().map(|(pid, _)| *pid));
        let pid = waiting.find(|pid| self.processes[*pid].state == State::Running)?;
        Some(format!("{} still waits for replies", self.processes[pid].name))
    }
}
