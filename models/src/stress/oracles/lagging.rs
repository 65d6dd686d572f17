//! Checks that a replica marks its reads as stale soon after a writer has left it behind.
//!
//! A running writer sends *polls*, which tell the members which writes they should have:
//!
//! ```text
//!  another member        the writer sends       the poll         the replica
//!  has the write         a poll                 arrives          must be marked
//!  ──────┼─── INTERVALS ──────┼────── delay ───────┼──── GRACE ───────┼──►
//! ```
//!
//! That other member is the *witness*, and the write is then *due*. The rule applies if the due writes that the replica
//! lacks are enough to make the writer *busy*. A replica that has been told of skipped writes gets no grace.
//!
//! A writer that has stopped sends no polls. Once all other members have its write, any digest shows the replica that it is
//! behind, and the replica must be marked within a longer time. A digest has only the total count of writes, so it shows
//! nothing while its sender awaits its first copy, and has no more writes than the replica.
//!
//! Both promises hold only while the polls or the digests arrive.

mod links;
mod writer;

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::mechanisms;

use self::links::{Links, are_connected};
use self::writer::Writer;
use super::history::Version;
use super::map::MapOracle;
use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, State};
use crate::stress::violation::{Verdict, ensure};

/// The manual's time until a skipped replica is marked, in gossip intervals. It is 1.5 s by default.
const INTERVALS: u32 = 3;

/// The further gossip intervals until a replica is marked that was not skipped.
const GRACE: u32 = 3;

/// A notice of skipped writes cancels the grace for at least this long: the 2 s after which a writer skips a member, on a
/// clock that gains 1 %.
const SKIPPED: Duration = Duration::from_millis(1960);

/// The manual's longest time from a digest that shows a missing write to the mark.
const KNOWN: Duration = Duration::from_secs(3);

/// The gossip intervals that may pass until a digest shows a missing write. Twelve of them cover a pass
/// that waits for a crashed source.
const LEARNING: u32 = INTERVALS + 12;

/// A writer is busy with this fraction of `Limits::batch`, which is 32 KiB by default.
const BUSY: usize = 8;

#[derive(Default)]
pub(crate) struct LagOracle {
    writers: BTreeMap<Pid, Writer>,
    links: Links,
    /// The notices of skipped writes that have reached each replica.
    skips: BTreeMap<Pid, Skips>,
    /// The replicas that report a lag at the moment.
    lagging: Pids,
    /// For a replica and a member, the latest time at which the member's digest could not show the replica's lag.
    hidden_at: BTreeMap<(Pid, Pid), Duration>,
}

struct Skips {
    count: u64,
    latest: Duration,
}

/// A replica that lacks writes of a writer.
#[derive(Clone, Copy)]
struct Lag {
    replica: Pid,
    writer: Pid,
    /// The number of the first write that the replica lacks.
    count: u64,
}

impl LagOracle {
    /// Records a datagram that is sent now, and its first arrival.
    pub(crate) fn on_datagram(
        &mut self,
        cluster: &Cluster<'_>,
        path: (Pid, Pid),
        length: usize,
        arrival: Option<Duration>,
    ) {
        self.links.on_datagram(cluster, path, length, arrival);
    }

    /// Records the latest write of the map's history.
    pub(crate) fn on_write(&mut self, map: &MapOracle) {
        let version = map.next_version() - 1;
        let write = map.write(version);
        let (_, dot) = write.rank;
        let writer = self.writers.entry(write.by).or_insert_with(|| Writer::new(dot.writer));
        writer.on_write(dot.counter, version);
    }

    /// Records that a process has come to list a member as live.
    pub(crate) fn on_listed(&mut self, cluster: &Cluster<'_>, pid: Pid, member: SocketPeer) {
        if let Some(writer) = self.writers.get_mut(&pid)
            && let Some(&member) = cluster.pids.get(&member)
        {
            writer.on_listed(
                member,
                cluster.processes[pid].endpoint.map_machine().next_dot().counter,
            );
        }
    }

    /// Records the progress of a replica, and checks its mark. Call this after each of its turns.
    pub(crate) fn check(&mut self, cluster: &Cluster<'_>, map: &MapOracle, pid: Pid) -> Verdict {
        let process = &cluster.processes[pid];
        if !process.is_running_member() || cluster.scenario.config.overlay.is_some() {
            return Ok(());
        }
        self.record_mark(cluster, pid);
        self.record_skips(cluster, pid);
        for lag in self.record_counts(cluster, pid) {
            let writer = &cluster.processes[lag.writer];
            let (overdue, counter) = if writer.state == State::Stopped {
                self.record_hidden(cluster, pid);
                (self.shown_by_digests(cluster, map, lag), Counter::OrphanJudged)
            } else {
                (self.shown_by_polls(cluster, map, lag), Counter::LagJudged)
            };
            let Some(write) = overdue else { continue };
            ensure!(
                process.endpoint.map_freshness().is_err(),
                Lag,
                "{} has been left behind by {} since write {write}, but vouches for its map",
                process.name,
                writer.name
            );
            cluster.coverage.count(counter);
        }
        Ok(())
    }

    fn record_mark(&mut self, cluster: &Cluster<'_>, replica: Pid) {
        if !cluster.processes[replica].endpoint.map_machine().is_lagging() {
            self.lagging.remove(&replica);
        } else if self.lagging.insert(replica) {
            cluster.coverage.count(Counter::Lagging);
        }
    }

    /// Records the arrival of a notice. What the replica has made of it plays no part.
    fn record_skips(&mut self, cluster: &Cluster<'_>, replica: Pid) {
        let count = mechanisms::used_by(&cluster.processes[replica].endpoint).skip_notices;
        if count > self.skips.get(&replica).map_or(0, |it| it.count) {
            self.skips.insert(replica, Skips { count, latest: cluster.now });
        }
    }

    /// Records the members that await their first copy, and have no more writes than the replica.
    fn record_hidden(&mut self, cluster: &Cluster<'_>, replica: Pid) {
        let map = |pid: Pid| cluster.processes[pid].endpoint.map_machine();
        let count = |pid: Pid| map(pid).replica().seen().dots();
        for member in cluster.members().filter(|it| *it != replica) {
            if !map(member).is_synchronized() && count(member) <= count(replica) {
                self.hidden_at.insert((replica, member), cluster.now);
            }
        }
    }

    /// Records how many writes of each writer the replica has, and returns its lags.
    fn record_counts(&mut self, cluster: &Cluster<'_>, replica: Pid) -> Vec<Lag> {
        let seen = cluster.processes[replica].endpoint.map_machine().replica().seen();
        let mut lags = Vec::new();
        for (&pid, writer) in self.writers.iter_mut().filter(|(pid, _)| **pid != replica) {
            let count = seen.prefix(writer.id);
            writer.on_count(replica, cluster.now, count);
            if writer.has_written_from(count) {
                lags.push(Lag { replica, writer: pid, count });
            }
        }
        lags
    }

    /// The first due write that the replica lacks, if the polls of a busy writer must have marked the replica by now.
    fn shown_by_polls(&self, cluster: &Cluster<'_>, map: &MapOracle, lag: Lag) -> Option<Version> {
        let interval = longest_interval(cluster);
        let arrived_at = cluster.now.checked_sub(self.grace(cluster, lag.replica))?;
        let polled_at =
            arrived_at.checked_sub(self.links.delay(cluster, lag.writer, lag.replica))?;
        let witnessed_at = polled_at.checked_sub(interval * INTERVALS)?;
        if !are_connected(cluster, lag.writer, lag.replica, witnessed_at)
            || !self.have_polls_arrived(lag, polled_at - interval)
        {
            return None;
        }
        let writer = &self.writers[&lag.writer];
        let first = lag.count.max(writer.first_sent_to(lag.replica));
        let due = self.witnessed_count(cluster, lag.writer, witnessed_at)?;
        let lacking = || writer.writes(first..due).filter(|it| !map.has(lag.replica, *it));
        lacking().next().filter(|_| is_busy(cluster, map, lacking()))
    }

    /// How long a replica may wait for due writes after a poll.
    fn grace(&self, cluster: &Cluster<'_>, replica: Pid) -> Duration {
        let was_skipped =
            self.skips.get(&replica).is_some_and(|it| cluster.now < it.latest + SKIPPED);
        if was_skipped { Duration::ZERO } else { longest_interval(cluster) * GRACE }
    }

    /// Whether every poll from `since` on has reached the replica. A poll needs a session, and so an earlier answer to the
    /// writer's handshake.
    fn have_polls_arrived(&self, Lag { replica, writer, .. }: Lag, since: Duration) -> bool {
        self.links.was_open_at(replica, writer, since)
            && self.links.is_lossless_since(writer, replica, since)
    }

    /// The highest count that a member had at `time`, and has since been able to report to the writer in each interval.
    fn witnessed_count(&self, cluster: &Cluster<'_>, writer: Pid, time: Duration) -> Option<u64> {
        let is_witness = |member: &Pid| {
            let round_trip = self.links.round_trip(cluster, writer, *member);
            let is_prompt = 2 * round_trip < cluster.scenario.config.gossip_interval;
            is_prompt && self.links.are_in_touch(cluster, writer, *member, time)
        };
        let counts = &self.writers[&writer];
        counts.readers().filter(is_witness).filter_map(|it| counts.count_at(it, time)).max()
    }

    /// The first write of a stopped writer that the replica lacks, if digests must have marked the replica by now.
    fn shown_by_digests(
        &self,
        cluster: &Cluster<'_>,
        map: &MapOracle,
        lag: Lag,
    ) -> Option<Version> {
        let mut due = None;
        // The replica may compare itself with any member, so every member must have the write.
        for member in cluster.members().filter(|it| *it != lag.replica) {
            let shown = self.count_in_digests(cluster, lag, member)?;
            due = Some(shown.min(due.unwrap_or(shown)));
        }
        self.writers[&lag.writer].writes(lag.count..due?).find(|it| !map.has(lag.replica, *it))
    }

    /// The count that the digests of a member have shown for long enough, all of it after the writer's stop.
    fn count_in_digests(&self, cluster: &Cluster<'_>, lag: Lag, member: Pid) -> Option<u64> {
        let round_trip = self.links.round_trip(cluster, lag.replica, member);
        let since =
            cluster.now.checked_sub(KNOWN + longest_interval(cluster) * LEARNING + round_trip)?;
        let stopped_at = cluster.processes[lag.writer].stopped_at?;
        let are_digests_heard =
            stopped_at <= since && self.links.are_in_touch(cluster, lag.replica, member, since);
        let is_shown = self.hidden_at.get(&(lag.replica, member)).is_none_or(|at| *at < since);
        self.writers[&lag.writer].count_at(member, since).filter(|_| are_digests_heard && is_shown)
    }
}

/// Whether these writes are enough to make their writer poll.
fn is_busy(
    cluster: &Cluster<'_>,
    map: &MapOracle,
    mut writes: impl Iterator<Item = Version>,
) -> bool {
    let enough = (cluster.scenario.config.limits.batch as usize / BUSY).max(1);
    let mut bytes = 0;
    writes.any(|write| {
        bytes += map.write(write).length.unwrap_or(0);
        bytes >= enough
    })
}

/// A gossip interval on the slowest clock, which loses 1 %. The margin also covers timers that fire a
/// microsecond late.
fn longest_interval(cluster: &Cluster<'_>) -> Duration {
    cluster.scenario.config.gossip_interval * 102 / 100
}
