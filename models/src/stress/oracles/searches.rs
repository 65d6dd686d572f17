//! Records every search, and checks its requests and hits.
//!
//! A search spreads from its *origin* to other nodes. Each node that it reaches is *asked*: its
//! application gets a request, and may answer with results. The results of one node return to the
//! origin as a *hit*.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_core::cluster::{Hit, SearchId};
use rumormill_protocols::protocols::search::{MAX_RESULTS, Mode};

use crate::stress::Invariant;
use crate::stress::coverage::Counter;
use crate::stress::scenario::Search;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, State};
use crate::stress::violation::{Failure, Verdict, ensure};

/// An upper bound on the size of a hit message without its results, in bytes. A node drops a hit
/// that does not fit into one datagram.
const HIT_OVERHEAD: usize = 150;

#[derive(Default)]
pub(crate) struct SearchOracle {
    /// All searches. The text of a search is its index in this list.
    begun: Vec<Begun>,
    /// The indices of the searches that have not ended.
    open: BTreeMap<(Pid, SearchId), usize>,
}

/// One search, and what the nodes have done about it.
struct Begun {
    by: Pid,
    at: Duration,
    search: Search,
    /// The neighbours of the origin when the search began.
    neighbors: Pids,
    /// When each process was last asked, by its own clock.
    asked: BTreeMap<Pid, Duration>,
    /// The results with which each process has answered the search.
    given: BTreeMap<Pid, Vec<Bytes>>,
    /// The processes whose hits the search has yielded.
    found: Pids,
}

impl SearchOracle {
    /// The text for the next search: its index.
    pub(crate) fn next_text(&self) -> Vec<u8> {
        self.begun.len().to_le_bytes().to_vec()
    }

    pub(crate) fn search(&self, index: usize) -> Search {
        self.begun[index].search
    }

    pub(crate) fn is_searching(&self, cluster: &Cluster<'_>, pid: Pid) -> bool {
        cluster.processes[pid].searches.waiting.is_some()
            || self.open.keys().any(|(by, _)| *by == pid)
    }

    pub(crate) fn on_search(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: SearchId,
        search: Search,
    ) -> Verdict {
        let index = self.begun.len();
        let mut neighbors = cluster.listed_by(pid)?;
        neighbors.remove(&pid);
        let (by, at, (asked, given, found)) = (pid, cluster.now, Default::default());
        self.begun.push(Begun { by, at, search, neighbors, asked, given, found });
        self.open.insert((pid, id), index);
        Ok(())
    }

    /// Records the results that a node has accepted from its application.
    pub(crate) fn on_answer(&mut self, pid: Pid, index: usize, results: Vec<Bytes>) {
        self.begun[index].given.extend((!results.is_empty()).then_some((pid, results)));
    }

    /// Checks that a node asks its application only once for a search. Returns the index of the
    /// search.
    ///
    /// A node remembers a search only for a limited time. After that time, a late copy of the
    /// search may cause a second request.
    pub(crate) fn check_request(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        text: &[u8],
    ) -> Result<usize, Failure> {
        let index = usize::from_le_bytes(*text.first_chunk().expect("it is unchanged"));
        let (process, begun) = (&cluster.processes[pid], &mut self.begun[index]);
        let (name, now, config) =
            (&process.name, process.clock.read(cluster.now), &cluster.scenario.config);
        let memory = config.probe_interval() * config.search().patience.into();
        let is_new = begun.asked.insert(pid, now).is_none_or(|earlier| earlier + memory <= now);
        ensure!(is_new, Searches, "{name} is asked twice for search {index}");
        ensure!(pid != begun.by, Searches, "{name} is asked for its own search {index}");
        Ok(index)
    }

    pub(crate) fn check_hit(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: SearchId,
        hit: &Hit,
    ) -> Verdict {
        let (index, from) = (self.open_search(cluster, pid, id)?, cluster.pid(hit.from.id())?);
        let (begun, name) = (&mut self.begun[index], &cluster.processes[from].name);
        let is_true = begun.given.get(&from) == Some(&hit.results);
        ensure!(is_true, Searches, "search {index} yields results that {name} has not given");
        ensure!(begun.found.insert(from), Searches, "search {index} yields {name} twice");
        cluster.coverage.count(match begun.search.mode {
            Mode::Flood { .. } => Counter::FloodHits,
            Mode::Rings { .. } => Counter::RingHits,
            Mode::Walk { .. } => Counter::WalkHits,
        });
        cluster.coverage.add(Counter::ForwardedHits, (hit.hops > 1).into());
        cluster.coverage.add(Counter::ClientHits, cluster.processes[pid].is_client().into());
        Ok(())
    }

    pub(crate) fn check_end_of_search(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: SearchId,
    ) -> Verdict {
        let index = self.open_search(cluster, pid, id)?;
        self.open.remove(&(pid, id));
        let begun = &self.begun[index];
        match begun.search.mode {
            Mode::Flood { ttl, degree } if self.is_lossless(cluster, begun) => {
                self.check_flood(cluster, index, ttl, degree)
            }
            _ => Ok(()),
        }
    }

    /// Checks a flood that lost no messages. In a flood, each node forwards the search to `degree`
    /// neighbours, for up to `ttl` hops.
    ///
    /// - No more nodes may be asked than these two limits allow.
    /// - If the origin has at most `degree` neighbours, all running members among them must be
    ///   asked.
    /// - Every result must reach the origin.
    fn check_flood(&self, cluster: &Cluster<'_>, index: usize, ttl: u8, degree: u8) -> Verdict {
        let Begun { neighbors, asked, given, found, .. } = &self.begun[index];
        let most = (0..ttl)
            .fold(0_usize, |nodes, _| nodes.saturating_add(1).saturating_mul(degree.into()));
        ensure!(asked.len() <= most, Searches, "search {index} asks {} nodes", asked.len());

        let is_owed = |it: &&Pid| {
            neighbors.len() <= degree.into() && cluster.processes[**it].is_running_member()
        };
        let unasked = neighbors.iter().filter(is_owed).find(|it| !asked.contains_key(it));
        let missed = unasked.or(given.keys().find(|it| !found.contains(it)));
        let missed = missed.map(|it| &cluster.processes[*it].name[..]).unwrap_or_default();
        ensure!(missed.is_empty(), Searches, "search {index} misses {missed} on a calm network");
        cluster.coverage.count(Counter::FloodsJudged);
        Ok(())
    }

    /// Whether all messages of this search must have arrived.
    ///
    /// A message can be lost to a network fault, a NAT, a slow application or a limit. It can also
    /// be lost if a process on its way has stopped. That process may be a client, since clients
    /// forward searches too when nodes have only partial views.
    fn is_lossless(
        &self,
        cluster: &Cluster<'_>,
        Begun { by, at, search, asked, .. }: &Begun,
    ) -> bool {
        cluster.was_reachable(*at)
            && cluster.last_nat_drop.is_none_or(|drop| drop < *at)
            && MAX_RESULTS * search.bytes + HIT_OVERHEAD <= cluster.scenario.config.max_datagram
            && search.delay <= cluster.scenario.config.probe_interval()
            && self.begun.len() <= cluster.scenario.config.search().from_one.into()
            && asked.keys().chain([by]).all(|it| cluster.processes[*it].state == State::Running)
    }

    fn open_search(&self, cluster: &Cluster<'_>, pid: Pid, id: SearchId) -> Result<usize, Failure> {
        let name = &cluster.processes[pid].name;
        let index = self.open.get(&(pid, id)).copied();
        index.ok_or_else(|| {
            (Invariant::Searches, format!("{name} reports on a search that has ended"))
        })
    }

    /// Names a member whose search has not ended.
    pub(crate) fn obstacle(&self, cluster: &Cluster<'_>) -> Option<String> {
        let pid = cluster.members().find(|pid| self.is_searching(cluster, *pid))?;
        Some(format!("{} is still searching", cluster.processes[pid].name))
    }
}
