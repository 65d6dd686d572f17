//! Records every query and every collection of statistics, and checks their results.
//!
//! A *query* runs a handler on each member, and yields the replies. A *collection* summarises a
//! *gauge*, a number that each member sets locally.
//!
//! To cover all kinds of results, the processes behave differently depending on their `Pid`. A
//! quarter have no query handler, and another quarter answer with an error. A fifth have no gauge.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::Member;
use rumormill_core::cluster::gauges::{CollectionId, Stats, Summary};
use rumormill_core::cluster::queries::{Answer, QueryId, Reply};

use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, State};
use crate::stress::sim::workload::{NOISE, TIMEOUT};
use crate::stress::violation::{Failure, Verdict, ensure};

/// The tag by which statistics are grouped.
pub(crate) const ZONE: &str = "zone";

#[derive(Default)]
pub(crate) struct QueryOracle {
    /// All queries. The payload of a query is its index in this list.
    asked: Vec<Asked>,
    /// The unfinished collections. Each value holds the start time, and the collecting node's list
    /// of live members at that time.
    collecting: BTreeMap<(Pid, CollectionId), (Duration, Pids)>,
}

/// One query, and what the members have done about it.
struct Asked {
    by: Pid,
    /// `None` once the query has ended.
    id: Option<QueryId>,
    at: Duration,
    /// The length of each reply.
    bytes: usize,
    /// The time that each handler takes.
    delay: Duration,
    /// The members that must be asked.
    owed: Pids,
    /// The members whose handlers have run.
    handled: Pids,
    /// The members for which the query has yielded a reply.
    replied: Pids,
    /// The subset of `replied` whose reply is `Answer::Silent`, meaning that no answer arrived.
    silent: Pids,
}

pub(crate) fn has_handler(pid: Pid) -> bool {
    pid % 4 != 3
}

pub(crate) fn gauge(pid: Pid) -> Option<f64> {
    (pid % 5 != 4).then(|| (pid * 37 % 101) as f64 - 20.25)
}

pub(crate) fn zone(node: usize) -> String {
    (node % 3).to_string()
}

impl QueryOracle {
    /// The payload for the next query: its index.
    pub(crate) fn next_payload(&self) -> Vec<u8> {
        self.asked.len().to_le_bytes().to_vec()
    }

    /// The indices and ids of a process's unfinished queries.
    pub(crate) fn open_queries(&self, pid: Pid) -> Vec<(usize, QueryId)> {
        let own = self.asked.iter().enumerate().filter(|(_, it)| it.by == pid);
        own.filter_map(|(index, it)| Some((index, it.id?))).collect()
    }

    /// Whether a query has yielded a real answer of this member, as opposed to `Answer::Silent`.
    pub(crate) fn has_answered(&self, pid: Pid, index: usize) -> bool {
        self.asked
            .get(index)
            .is_some_and(|it| it.replied.contains(&pid) && !it.silent.contains(&pid))
    }

    pub(crate) fn on_query(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: QueryId,
        bytes: usize,
        delay: Duration,
    ) {
        let owed = if cluster.audiences.is_split { Pids::new() } else { cluster.audiences.of(pid) };
        let (at, handled, replied) = (cluster.now, Pids::new(), Pids::new());
        self.asked.push(Asked {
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

    pub(crate) fn on_collection(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: CollectionId,
        members: Pids,
    ) {
        self.collecting.insert((pid, id), (cluster.now, members));
    }

    /// Checks that a handler gets a query only once. Returns the query's index, and the time that
    /// the handler takes.
    pub(crate) fn check_request(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        payload: &[u8],
    ) -> Result<(usize, Duration), Failure> {
        let index = usize::from_le_bytes(*payload.first_chunk().expect("it is unchanged"));
        let (asked, name) = (&mut self.asked[index], &cluster.processes[pid].name);
        ensure!(
            asked.handled.insert(pid),
            Queries,
            "{name} runs its handler twice for query {index}"
        );
        Ok((index, asked.delay))
    }

    /// What the handler of a process returns for a query.
    pub(crate) fn result(&self, pid: Pid, index: usize) -> Result<Bytes, String> {
        let offset = (7 * pid + index) % 1024;
        let value = NOISE.slice(offset..offset + self.asked[index].bytes);
        if pid % 4 == 2 { Err(format!("{pid} {index}")) } else { Ok(value) }
    }

    pub(crate) fn check_reply(
        &mut self,
        cluster: &Cluster<'_>,
        index: usize,
        reply: &Reply,
    ) -> Verdict {
        let (from, answer) = (cluster.pid(reply.from.id())?, &reply.answer);
        let (asked, name) = (&self.asked[index], &cluster.processes[from].name);
        let (has_run, result) = (asked.handled.contains(&from), self.result(from, index));
        let is_tiny = cluster.scenario.config.limits.shrink_services > 0;
        let (is_true, counter) = match answer {
            Answer::Value(value) => (has_run && result.as_ref() == Ok(value), Counter::Replies),
            Answer::Error(text) if result.as_ref() == Err(text) => (has_run, Counter::ErrorReplies),
            Answer::Error(text) if text.contains("is leaving") => {
                (!has_run && cluster.processes[from].state != State::Running, Counter::BusyReplies)
            }
            Answer::Error(text) => {
                (is_tiny && has_run == text.contains("has run"), Counter::BusyReplies)
            }
            Answer::NoHandler => (!has_handler(from), Counter::NoHandlers),
            _ => {
                let is_running = |pid: Pid| cluster.processes[pid].state == State::Running;
                let is_excused = !is_running(from)
                    || !cluster.was_reachable(asked.at)
                    || asked.delay > TIMEOUT / 2;
                (is_excused || is_tiny, Counter::SilentMembers)
            }
        };
        let shown =
            if let Answer::Value(_) = answer { "a value".into() } else { format!("{answer:?}") };
        let is_denied = has_run && reply.clone().into_result().is_err_and(|it| !it.may_have_run());
        ensure!(is_true && !is_denied, Queries, "query {index} wrongly yields {shown} for {name}");
        ensure!(
            self.asked[index].replied.insert(from),
            Queries,
            "query {index} yields {name} twice"
        );
        self.asked[index].silent.extend((*answer == Answer::Silent).then_some(from));
        cluster.coverage.count(counter);
        Ok(())
    }

    /// Checks that a query ends within its timeout. By its end, the query must have yielded a reply
    /// for each running member in `Asked::owed`.
    pub(crate) fn check_end(
        &mut self,
        cluster: &Cluster<'_>,
        index: usize,
        id: QueryId,
    ) -> Verdict {
        let asked = &mut self.asked[index];
        let process = &cluster.processes[asked.by];
        if process.endpoint.is_query_open(id) {
            let waited = process.clock.read(cluster.now) - process.clock.read(asked.at);
            ensure!(waited <= TIMEOUT, Queries, "query {index} is still open after {waited:.1?}");
            return Ok(());
        }
        asked.id = None;
        let skipped = asked
            .owed
            .difference(&asked.replied)
            .find(|it| cluster.processes[**it].state == State::Running);
        let skipped = skipped.map(|it| &cluster.processes[*it].name[..]).unwrap_or_default();
        ensure!(
            skipped.is_empty(),
            Queries,
            "query {index} of {} leaves out {skipped}",
            process.name
        );
        Ok(())
    }

    pub(crate) fn check_stats(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: CollectionId,
        stats: &Stats,
    ) -> Verdict {
        let (began, mut members) = self.collecting.remove(&(pid, id)).expect("it has one result");
        let silent: Pids =
            stats.silent.iter().map(|it| cluster.pid(it.id())).collect::<Result<_, _>>()?;
        // A member may have restarted before the collection began, while its old process was still
        // listed. The result may either report that old process as silent, or leave it out.
        members.retain(|it| {
            let mut incarnations = cluster.nodes[cluster.processes[*it].node].incarnations.iter();
            silent.contains(it)
                || !incarnations
                    .any(|later| later > it && cluster.processes[*later].clock.started <= began)
        });
        let (name, clock) = (&cluster.processes[pid].name, &cluster.processes[pid].clock);
        let age = clock.read(cluster.now) - clock.read(began);
        ensure!(
            stats.age == age,
            Statistics,
            "{name} gives an age of {:?}, not {age:?}",
            stats.age
        );
        ensure!(
            silent.is_empty() || !cluster.was_reachable(began),
            Statistics,
            "the statistics of {name} lack {} members that are reachable",
            silent.len()
        );
        check_summary(cluster, name, &stats.total, &members, &silent)?;
        // If a member's tags have not arrived yet, it is counted in the group `None` instead of its
        // zone. The zones are then incomplete, so skip their check.
        for (label, summary) in stats.groups.iter().filter(|_| !stats.groups.contains_key(&None)) {
            let is_in_zone = |it: &Pid| Some(zone(cluster.processes[*it].node)) == *label;
            check_summary(
                cluster,
                name,
                summary,
                &members.iter().copied().filter(is_in_zone).collect(),
                &silent,
            )?;
        }
        cluster.coverage.count(if silent.is_empty() {
            Counter::Statistics
        } else {
            Counter::PartialStatistics
        });
        Ok(())
    }

    /// Names a running process whose query or collection has not ended.
    pub(crate) fn obstacle(&self, cluster: &Cluster<'_>) -> Option<String> {
        let open = self.asked.iter().filter(|it| it.id.is_some()).map(|it| it.by);
        let mut waiting = open.chain(self.collecting.keys().map(|(pid, _)| *pid));
        let pid = waiting.find(|pid| cluster.processes[*pid].state == State::Running)?;
        Some(format!("{} still waits for replies", cluster.processes[pid].name))
    }
}

/// Compares a summary with the true gauges. All values are multiples of 0.25, so their sum is exact
/// in any order.
fn check_summary(
    cluster: &Cluster<'_>,
    name: &str,
    summary: &Summary,
    members: &Pids,
    silent: &Pids,
) -> Verdict {
    let covered = Vec::from_iter(members.difference(silent).copied());
    let values = Vec::from_iter(covered.iter().filter_map(|pid| gauge(*pid)));
    let extreme = |it: &Option<(f64, Member)>| -> Result<_, Failure> {
        let Some((value, member)) = it else { return Ok(None) };
        let pid = cluster.pid(member.id())?;
        Ok(Some(*value).filter(|value| covered.contains(&pid) && gauge(pid) == Some(*value)))
    };
    let counts = [summary.members, summary.covered, summary.count].map(|count| count as usize);
    let claimed = (counts, summary.sum, extreme(&summary.min)?, extreme(&summary.max)?);
    let [min, max] = [f64::min, f64::max].map(|pick| values.iter().copied().reduce(pick));
    let truth = ([members.len(), covered.len(), values.len()], values.iter().sum(), min, max);
    ensure!(claimed == truth, Statistics, "{name} reports {claimed:?}, not {truth:?}");
    Ok(())
}
