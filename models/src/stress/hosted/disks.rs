//! Simulated disks for the stress test of a user's protocol that stores its state.
//!
//! A *commit* writes a batch of records. It takes time and can fail. If the node crashes meanwhile,
//! the commit is applied either completely or not at all.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::hosting::ProtocolCommit;
use rumormill_engine::simulate::{Source, below, seeded};

use super::report::Activity;
use crate::stress::Scenario;
use crate::stress::sim::process::Process;

pub(crate) type Records = BTreeMap<String, Vec<u8>>;

pub(super) struct Disks {
    of_nodes: Vec<Disk>,
    latency: Duration,
    source: Source,
}

#[derive(Default)]
struct Disk {
    records: Records,
    /// The commit in progress, and when it ends.
    commit: Option<(ProtocolCommit, Duration)>,
}

impl Disks {
    pub(super) fn new(scenario: &Scenario) -> Self {
        Self {
            of_nodes: (0..scenario.nodes).map(|_| Disk::default()).collect(),
            latency: scenario.disk.unwrap_or_default(),
            source: seeded(scenario.seed),
        }
    }

    /// The records that a node finds when it starts. An interrupted commit is applied or lost.
    pub(super) fn mount(&mut self, node: usize, activity: &mut Activity) -> Records {
        let disk = &mut self.of_nodes[node];
        match disk.commit.take() {
            Some((commit, _)) if below(&mut self.source, 4) == 0 => {
                disk.records.extend(commit.records)
            }
            Some(_) => activity.lost_commits += 1,
            None => {}
        }
        disk.records.clone()
    }

    /// Finishes the node's current commit if its time is up, and begins the next commit. A commit
    /// that is reported as failed may still have reached the disk.
    pub(super) fn serve(
        &mut self,
        now: Duration,
        process: &mut Process,
        fails: bool,
        activity: &mut Activity,
    ) {
        let disk = &mut self.of_nodes[process.node];
        if let Some((commit, _)) = disk.commit.take_if(|(_, end)| *end <= now) {
            if !fails || below(&mut self.source, 4) == 0 {
                disk.records.extend(commit.records);
            }
            activity.commits += 1;
            activity.failed_commits += u64::from(fails);
            let result = if fails { Err("no space left".into()) } else { Ok(()) };
            process.endpoint.protocol_commit_finished(process.clock.read(now), result);
        }
        if let Some(commit) = process.endpoint.poll_protocol_commit() {
            let earlier = disk.commit.replace((commit, now + self.latency));
            assert!(earlier.is_none(), "a node has one commit at a time");
        }
    }

    pub(super) fn deadline(&self, node: usize) -> Duration {
        self.of_nodes[node].commit.as_ref().map_or(Duration::MAX, |(_, end)| *end)
    }
}
