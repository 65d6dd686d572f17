//! What applications do with searches, and the judgement of the hits.
//!
//! For each search, a quarter of the processes have no result, and a quarter have more than a hit takes.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::SocketPeer;
use rumormill_core::cluster::{Hit, SearchId};
use rumormill_core::protocols::search::{MAX_RESULTS, Mode};
use rumormill_core::rumor::Id;

use super::Invariant;
use super::application::TIMEOUT;
use super::audience::Pids;
use super::coverage::Counter;
use super::process::{Pid, State};
use super::scenario::Search;
use super::violation::{Failure, Verdict, ensure};
use super::world::World;

/// The most bytes of a hit besides its results. A node drops a hit that exceeds a datagram.
const HIT_OVERHEAD: usize = 150;

/// The ground truth about all searches.
#[derive(Default)]
pub(super) struct Searches {
    /// The text of a search is its index.
    begun: Vec<Begun>,
    /// Those that have not ended.
    open: BTreeMap<(Pid, SearchId), usize>,
    /// Those of the clients that are still joining.
    pub(super) waiting: BTreeMap<Pid, Search>,
    /// The requests without an answer, by their processes and the times of the answers.
    answering: BTreeMap<(Pid, Duration, usize), Id<SocketPeer>>,
}

struct Begun {
    by: Pid,
    at: Duration,
    search: Search,
    /// The neighbours of the origin at that time.
    neighbors: Pids,
    /// When each process was last asked, by its own clock.
    asked: BTreeMap<Pid, Duration>,
    /// The results that each node has taken from its application.
    given: BTreeMap<Pid, Vec<Bytes>>,
    found: Pids,
}

impl Searches {
    pub(super) fn is_searching(&self, pid: Pid) -> bool {
        self.waiting.contains_key(&pid) || self.open.keys().any(|(by, _)| *by == pid)
    }
}

impl World<'_> {
    /// A refused search is not tried again.
    pub(super) fn search(&mut self, pid: Pid, search: Search) -> Verdict {
        let (process, index) = (&mut self.processes[pid], self.searches.begun.len());
        let (now, text) = (process.clock.read(self.now), index.to_le_bytes().to_vec());
        match process.endpoint.search(now, text, search.mode) {
            Ok(id) => {
                let mut neighbors = self.listed_by(pid)?;
                neighbors.remove(&pid);
                let (by, at, (asked, given, found)) = (pid, self.now, Default::default());
                self.searches.begun.push(Begun { by, at, search, neighbors, asked, given, found });
                self.searches.open.insert((pid, id), index);
            }
            Err(_) => self.coverage.count(Counter::SearchRefused),
        }
        self.wake(pid, self.now);
        Ok(())
    }

    /// The share of searches in a turn.
    pub(super) fn use_searches(&mut self, pid: Pid) -> Verdict {
        let process = &self.processes[pid];
        if self.searches.waiting.contains_key(&pid)
            && (process.endpoint.readiness().is_ok() || process.clock.read(self.now) >= TIMEOUT)
            && let Some(search) = self.searches.waiting.remove(&pid)
        {
            self.search(pid, search)?;
        }
        while let Some((&(_, at, index), &id)) =
            self.searches.answering.iter().find(|it| it.0.0 == pid)
        {
            if at > self.now {
                self.wake(pid, at);
                break;
            }
            self.searches.answering.remove(&(pid, at, index));
            self.answer_search(pid, index, id);
        }
        Ok(())
    }

    fn answer_search(&mut self, pid: Pid, index: usize, id: Id<SocketPeer>) {
        let (process, begun) = (&mut self.processes[pid], &mut self.searches.begun[index]);
        let offsets = (7 * pid + index..).take([0, 1, 3, MAX_RESULTS + 1][(pid + index) % 4]);
        let mut results =
            Vec::from_iter(offsets.map(|at| self.noise.slice(at..at + begun.search.bytes)));
        let left_out =
            process.endpoint.answer_search(process.clock.read(self.now), id, results.clone());
        results.truncate(results.len() - left_out as usize);
        begun.given.extend((!results.is_empty()).then_some((pid, results)));
        self.coverage.add(Counter::ResultsLeftOut, left_out.into());
    }

    /// A node is asked again only if a copy of the query arrives after it has forgotten the first.
    pub(super) fn judge_request(&mut self, pid: Pid, id: Id<SocketPeer>, text: &[u8]) -> Verdict {
        let index = usize::from_le_bytes(*text.first_chunk().expect("it is unchanged"));
        let (process, begun) = (&self.processes[pid], &mut self.searches.begun[index]);
        let (name, now, config) =
            (&process.name, process.clock.read(self.now), &self.scenario.config);
        let memory = config.probe_interval() * config.search().patience.into();
        let is_new = begun.asked.insert(pid, now).is_none_or(|earlier| earlier + memory <= now);
        ensure!(is_new, Searches, "{name} is asked twice for search {index}");
        ensure!(pid != begun.by, Searches, "{name} is asked for its own search {index}");
        self.searches.answering.insert((pid, self.now + begun.search.delay, index), id);
        Ok(())
    }

    pub(super) fn judge_hit(&mut self, pid: Pid, id: SearchId, hit: &Hit) -> Verdict {
        let (index, from) = (self.open_search(pid, id)?, self.pid(hit.from.id())?);
        let (begun, name) = (&mut self.searches.begun[index], &self.processes[from].name);
        let is_true = begun.given.get(&from) == Some(&hit.results);
        ensure!(is_true, Searches, "search {index} yields results that {name} has not given");
        ensure!(begun.found.insert(from), Searches, "search {index} yields {name} twice");
        self.coverage.count(match begun.search.mode {
            Mode::Flood { .. } => Counter::FloodHits,
            Mode::Rings { .. } => Counter::RingHits,
            Mode::Walk { .. } => Counter::WalkHits,
        });
        self.coverage.add(Counter::ForwardedHits, (hit.hops > 1).into());
        self.coverage.add(Counter::ClientHits, self.processes[pid].is_client().into());
        Ok(())
    }

    pub(super) fn judge_end_of_search(&mut self, pid: Pid, id: SearchId) -> Verdict {
        let index = self.open_search(pid, id)?;
        self.searches.open.remove(&(pid, id));
        let begun = &self.searches.begun[index];
        match begun.search.mode {
            Mode::Flood { ttl, degree } if self.is_lossless(begun) => {
                self.judge_flood(index, ttl, degree)
            }
            _ => Ok(()),
        }
    }

    /// Without loss, a flood asks the neighbours if its fanout suffices, stays within its TTL, and
    /// yields all results.
    fn judge_flood(&mut self, index: usize, ttl: u8, degree: u8) -> Verdict {
        let Begun { neighbors, asked, given, found, .. } = &self.searches.begun[index];
        let most = (0..ttl)
            .fold(0_usize, |nodes, _| nodes.saturating_add(1).saturating_mul(degree.into()));
        ensure!(asked.len() <= most, Searches, "search {index} asks {} nodes", asked.len());

        let is_owed = |it: &&Pid| {
            neighbors.len() <= degree.into() && self.processes[**it].is_running_member()
        };
        let unasked = neighbors.iter().filter(is_owed).find(|it| !asked.contains_key(it));
        let missed = unasked.or(given.keys().find(|it| !found.contains(it)));
        let missed = missed.map(|it| &self.processes[*it].name[..]).unwrap_or_default();
        ensure!(missed.is_empty(), Searches, "search {index} misses {missed} on a calm network");
        self.coverage.count(Counter::FloodsJudged);
        Ok(())
    }

    /// Whether no fault, NAT, slow application or limit can have cost a query or a hit. In an overlay, a
    /// client forwards them too, and may have left.
    fn is_lossless(&self, Begun { by, at, search, asked, .. }: &Begun) -> bool {
        self.was_reachable(*at)
            && self.last_nat_drop.is_none_or(|drop| drop < *at)
            && MAX_RESULTS * search.bytes + HIT_OVERHEAD <= self.scenario.config.max_datagram
            && search.delay <= self.scenario.config.probe_interval()
            && self.searches.begun.len() <= self.scenario.config.search().from_one.into()
            && asked.keys().chain([by]).all(|it| self.processes[*it].state == State::Running)
    }

    fn open_search(&self, pid: Pid, id: SearchId) -> Result<usize, Failure> {
        let name = &self.processes[pid].name;
        let index = self.searches.open.get(&(pid, id)).copied();
        index.ok_or_else(|| {
            (Invariant::Searches, format!("{name} reports on a search that has ended"))
        })
    }

    /// What shows that a search has not ended.
    pub(super) fn obstacle_of_searches(&self) -> Option<String> {
        let pid = self.members().find(|pid| self.searches.is_searching(*pid))?;
        Some(format!("{} is still searching", self.processes[pid].name))
    }
}
