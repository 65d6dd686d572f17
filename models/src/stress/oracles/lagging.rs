//! Checks that a replica marks its reads as stale soon after a busy writer has left it behind.
//!
//! A writer's *polls* tell the members which writes they should have. A write is *due* at a replica
//! once another member, the *witness*, has had it for three gossip intervals and the delay of a poll.
//! A replica that lacks a busy writer's due writes must be marked at once if it was skipped. If the
//! writes are only queued, it must be marked three gossip intervals later.
//!
//! A writer that has stopped sends no polls. Once all other members have its write, any digest shows
//! the replica that it is behind, and the replica must be marked within a longer time.
//!
//! The promise holds while the polls or the digests arrive. Encryption hides which datagrams these are,
//! so the oracle takes every short datagram for one.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_contract::SocketPeer;

use super::history::Version;
use super::map::MapOracle;
use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, Process, State};
use crate::stress::violation::{Verdict, ensure};

/// The manual's time until a skipped replica is marked, in gossip intervals. It is 1.5 s by default.
const INTERVALS: u32 = 3;

/// The further gossip intervals until a replica is marked that was not skipped.
const GRACE: u32 = 3;

/// The manual's longest time from a digest that shows a missing write to the mark.
const KNOWN: Duration = Duration::from_secs(3);

/// The gossip intervals that may pass until a digest shows a missing write. Twelve of them cover a pass
/// that waits for a crashed source.
const LEARNING: u32 = INTERVALS + 12;

/// A writer is busy with this fraction of `Limits::batch`, which is 32 KiB by default.
const BUSY: usize = 8;

/// No poll, and no report in answer to a poll, is longer than this many bytes.
const SHORT: usize = 200;

#[derive(Default)]
pub(crate) struct LagOracle {
    writers: BTreeMap<Pid, Writer>,
    /// What has happened to the short datagrams from one process to another.
    links: BTreeMap<(Pid, Pid), Link>,
    /// The replicas that report a lag at the moment.
    lagging: Pids,
}

struct Writer {
    /// The writer's id in the map.
    id: u128,
    /// The writes, by the writer's own count. Ephemeral entries are missing.
    writes: BTreeMap<u64, Version>,
    /// For each member, the writer's count when it last heard of a change of that member. The writer
    /// has sent the earlier writes to an earlier state of the member, or not at all.
    listed_since: BTreeMap<Pid, u64>,
    /// For each member, when it came to have how many of the writes.
    progress: BTreeMap<Pid, Vec<(Duration, u64)>>,
}

impl Writer {
    /// How many of the writes a member had at `time`.
    fn count_at(&self, member: Pid, time: Duration) -> Option<u64> {
        let progress = self.progress.get(&member)?;
        let (_, count) = progress[..progress.partition_point(|(at, _)| *at <= time)].last()?;
        Some(*count)
    }
}

#[derive(Clone, Copy, Default)]
struct Link {
    /// When the first datagram of any length has arrived.
    opened_at: Option<Duration>,
    /// When the latest lost datagram was sent.
    lost_at: Duration,
    /// The longest delay so far, beyond the latency of the network.
    delay: Duration,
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
        let link = self.links.entry(path).or_default();
        link.opened_at = link.opened_at.or(arrival);
        let on_time = cluster.now + cluster.scenario.latency;
        if length > SHORT || arrival == Some(on_time) {
            return;
        }
        match arrival {
            Some(at) => link.delay = link.delay.max(at - on_time),
            None => link.lost_at = cluster.now,
        }
    }

    /// Records the latest write of the map's history.
    pub(crate) fn on_write(&mut self, map: &MapOracle) {
        let version = map.next_version() - 1;
        let write = map.write(version);
        let (_, dot) = write.rank;
        let (writes, listed_since, progress) = Default::default();
        let new = Writer { id: dot.writer, writes, listed_since, progress };
        self.writers.entry(write.by).or_insert(new).writes.insert(dot.counter, version);
    }

    /// Records that a process has come to list a member as live.
    pub(crate) fn on_listed(&mut self, cluster: &Cluster<'_>, pid: Pid, member: SocketPeer) {
        if let Some(writer) = self.writers.get_mut(&pid)
            && let Some(&member) = cluster.pids.get(&member)
        {
            let count = cluster.processes[pid].endpoint.map_machine().next_dot().counter;
            writer.listed_since.insert(member, count);
        }
    }

    /// Records the progress of a replica, and checks its mark. Call this after each of its turns.
    pub(crate) fn check(&mut self, cluster: &Cluster<'_>, map: &MapOracle, pid: Pid) -> Verdict {
        let process = &cluster.processes[pid];
        if !process.is_running_member() || cluster.scenario.config.overlay.is_some() {
            return Ok(());
        }
        let machine = process.endpoint.map_machine();
        if !machine.is_lagging() {
            self.lagging.remove(&pid);
        } else if self.lagging.insert(pid) {
            cluster.coverage.count(Counter::Lagging);
        }
        let mut behind = Vec::new();
        for (&by, writer) in self.writers.iter_mut().filter(|(by, _)| **by != pid) {
            let have = machine.replica().seen().prefix(writer.id);
            let progress = writer.progress.entry(pid).or_default();
            if progress.last().is_none_or(|(_, had)| *had < have) {
                progress.push((cluster.now, have));
            }
            behind.extend(writer.writes.range(have..).next().map(|_| (by, have)));
        }
        for (by, have) in behind {
            let (overdue, counter) = if cluster.processes[by].state == State::Stopped {
                (self.orphaned_write(cluster, map, (by, pid), have), Counter::OrphanJudged)
            } else {
                (self.overdue_write(cluster, map, (by, pid), have), Counter::LagJudged)
            };
            let Some(write) = overdue else { continue };
            ensure!(
                process.endpoint.map_freshness().is_err(),
                Lag,
                "{} has been left behind by {} since write {write}, but vouches for its map",
                process.name,
                cluster.processes[by].name
            );
            cluster.coverage.count(counter);
        }
        Ok(())
    }

    /// The first due write that a replica lacks, if the writer's polls must have told the replica so.
    fn overdue_write(
        &self,
        cluster: &Cluster<'_>,
        map: &MapOracle,
        (by, pid): (Pid, Pid),
        have: u64,
    ) -> Option<Version> {
        let writer = &self.writers[&by];
        let interval = longest_interval(cluster);
        let was_skipped = cluster.processes[pid].endpoint.map_currency().was_skipped();
        let grace = if was_skipped { Duration::ZERO } else { interval * GRACE };
        let polled_at = cluster.now.checked_sub(self.delay(cluster, by, pid) + grace)?;
        let since = polled_at.checked_sub(interval * INTERVALS)?;
        let first = writer.listed_since.get(&pid).map_or(have, |listed| have.max(*listed));
        let witnessed = writer.progress.keys().filter_map(|witness| {
            let count = writer.count_at(*witness, since)?;
            Some(count).filter(|it| *it > first && self.is_witness(cluster, by, *witness, since))
        });
        let due = witnessed.max()?;
        // A poll needs a session, and so an answer to the writer's handshake.
        let has_session = self.link(pid, by).opened_at.is_some_and(|at| at < polled_at - interval);
        let is_polled = has_session
            && is_connected(cluster, by, pid, since)
            && self.link(by, pid).lost_at < polled_at - interval;
        if !is_polled {
            return None;
        }
        let mut lacking = writer
            .writes
            .range(first..due)
            .map(|(_, it)| *it)
            .filter(|it| !map.has(pid, *it))
            .peekable();
        let oldest = *lacking.peek()?;
        let busy = (cluster.scenario.config.limits.batch as usize / BUSY).max(1);
        let mut bytes = 0;
        let is_busy = lacking.any(|write| {
            bytes += map.write(write).length.unwrap_or(0);
            bytes >= busy
        });
        is_busy.then_some(oldest)
    }

    /// The first write of a stopped writer that a replica lacks, if digests must have told the replica so.
    fn orphaned_write(
        &self,
        cluster: &Cluster<'_>,
        map: &MapOracle,
        (by, pid): (Pid, Pid),
        have: u64,
    ) -> Option<Version> {
        let writer = &self.writers[&by];
        let stopped_at = cluster.processes[by].stopped_at?;
        let witnessed = |member: Pid| {
            let round_trip = self.delay(cluster, pid, member) + self.delay(cluster, member, pid);
            let limit = KNOWN + longest_interval(cluster) * LEARNING + round_trip;
            let since = cluster.now.checked_sub(limit).filter(|it| *it >= stopped_at)?;
            let lost_at = self.link(pid, member).lost_at.max(self.link(member, pid).lost_at);
            let is_heard = lost_at < since && is_connected(cluster, pid, member, since);
            writer.count_at(member, since).filter(|_| is_heard)
        };
        // `None` is the least value, so every other member must be a witness.
        let due = cluster.members().filter(|it| *it != pid).map(witnessed).min()??;
        let mut writes = writer.writes.range(have..due.max(have)).map(|(_, it)| *it);
        writes.find(|it| !map.has(pid, *it))
    }

    /// Whether a member has been able to report its progress to a writer within each interval.
    fn is_witness(&self, cluster: &Cluster<'_>, by: Pid, member: Pid, since: Duration) -> bool {
        let round_trip = self.delay(cluster, by, member) + self.delay(cluster, member, by);
        let lost_at = self.link(by, member).lost_at.max(self.link(member, by).lost_at);
        let is_prompt = 2 * round_trip < cluster.scenario.config.gossip_interval;
        is_prompt && lost_at < since && is_connected(cluster, by, member, since)
    }

    fn link(&self, from: Pid, to: Pid) -> Link {
        self.links.get(&(from, to)).copied().unwrap_or_default()
    }

    fn delay(&self, cluster: &Cluster<'_>, from: Pid, to: Pid) -> Duration {
        cluster.scenario.latency + self.link(from, to).delay
    }
}

/// A gossip interval on the slowest clock, which loses 1 %. The margin also covers timers that fire a
/// microsecond late.
fn longest_interval(cluster: &Cluster<'_>) -> Duration {
    cluster.scenario.config.gossip_interval * 102 / 100
}

/// Whether two members have run without a pause from `since` on, and list each other.
fn is_connected(cluster: &Cluster<'_>, by: Pid, member: Pid, since: Duration) -> bool {
    let has_run =
        |it: &Process| it.state != State::Stopped && !it.has_left() && it.paused_until < since;
    let are_running = has_run(&cluster.processes[by]) && has_run(&cluster.processes[member]);
    let is_open = !cluster.may_lock_out && cluster.last_nat_drop < Some(since);
    are_running && is_open && cluster.lists(by, member) && cluster.lists(member, by)
}
