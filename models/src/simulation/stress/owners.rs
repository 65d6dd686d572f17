//! Judges the owners that the nodes compute against their member lists.

use std::collections::BTreeMap;

use rumormill_core::cluster::MemberState;

use super::coverage::Counter;
use super::placement::{NAME, TAG};
use super::process::Pid;
use super::violation::{Verdict, ensure};
use super::world::World;

/// The tags of the participants, by name.
type List = BTreeMap<String, String>;

/// Each list that any node has had, and the name of each shard's owner.
pub(super) type Tables = BTreeMap<List, Vec<String>>;

impl World<'_> {
    /// Between any two lists, a shard changes its owner only if they differ in one of the two owners. A list has only
    /// names and tags, so neither a restart nor a suspicion changes it.
    pub(super) fn judge_owners(&mut self, pid: Pid) -> Verdict {
        let Some(sharding) = self.scenario.sharding else { return Ok(()) };
        let process = &mut self.processes[pid];
        let Ok(table) = process.endpoint.placement_table(NAME, 1) else { return Ok(()) };
        let owners = (0..table.shards()).flat_map(|it| table.owners_of(it));
        let owners = Vec::from_iter(owners.map(|it| it.name().to_owned()));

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
        self.coverage.count(Counter::OwnersJudged);
        Ok(())
    }
}
