//! The stress test's check that nodes assign shards to owners consistently.
//!
//! A *participant* is a member that offers to own shards, which it announces in a tag. Each node
//! computes the owners from the participants in its own member list.

use std::collections::BTreeMap;

use rumormill_core::cluster::MemberState;

use super::placement::TAG;
use crate::stress::coverage::Counter;
use crate::stress::scenario::Sharding;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::Pid;
use crate::stress::violation::{Verdict, ensure};

/// Maps each participant's name to its placement tag. The list holds no process ids or member
/// states, so it stays the same when a participant restarts or is suspected.
type List = BTreeMap<String, String>;

#[derive(Default)]
pub(crate) struct OwnerOracle {
    /// Every participant list seen so far, with the owner of each shard as computed from that list.
    tables: BTreeMap<List, Vec<String>>,
}

impl OwnerOracle {
    /// Checks that shards move only when necessary, by comparing `owners` with the results for all
    /// earlier participant lists. A shard may move only if its old or its new owner has joined,
    /// left or changed its tag.
    pub(crate) fn check_owners(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        sharding: Sharding,
        owners: Vec<String>,
    ) -> Verdict {
        let process = &cluster.processes[pid];
        let mut members = process.endpoint.members();
        members.sort_by_key(|it| (it.is_live(), it.id().epoch()));
        let latest = BTreeMap::from_iter(members.iter().map(|it| (it.name(), it)));
        let counted = latest
            .into_values()
            .filter(|it| it.is_live() || sharding.waits && it.state() == MemberState::Failed);
        let list =
            List::from_iter(counted.filter_map(|it| Some((it.name().into(), it.tag(TAG)?.into()))));
        if self.tables.get(&list) == Some(&owners) {
            return Ok(());
        }
        for (other, former) in &self.tables {
            for (shard, (old, new)) in former.iter().zip(&owners).enumerate() {
                ensure!(
                    old == new || [old, new].iter().any(|it| other.get(*it) != list.get(*it)),
                    Owners,
                    "{} gives shard {shard} to {new} among {list:?}, but {old} owns it among {other:?}",
                    process.name
                );
            }
        }
        self.tables.insert(list, owners);
        cluster.coverage.count(Counter::OwnersJudged);
        Ok(())
    }
}
