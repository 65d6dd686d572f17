//! The stress test's check of key rotation. Once a node reports that it has replaced the cluster's
//! encryption key, every node must have stored the new key.

use std::collections::BTreeSet;

use rumormill_core::cluster::{Rotation, RotationError};
use rumormill_protocols::keys::{KeyId, KeyRing};

use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::violation::{Verdict, ensure};

#[derive(Default)]
pub(crate) struct RotationOracle {
    /// Contains `(node, key)` if the node has ever stored that key.
    keys: BTreeSet<(usize, KeyId)>,
}

impl RotationOracle {
    pub(crate) fn on_store(&mut self, node: usize, keys: &KeyRing) {
        self.keys.extend(keys.ids().into_iter().map(|key| (node, key)));
    }

    /// Checks that a successful rotation has reached all nodes. The check is skipped unless the
    /// rotating process is guaranteed to know of all nodes.
    pub(crate) fn check_rotation(
        &self,
        cluster: &Cluster<'_>,
        pid: Pid,
        result: &Result<Box<Rotation>, RotationError>,
    ) -> Verdict {
        cluster.coverage.add(Counter::Rotated, result.is_ok().into());
        let Process { name, endpoint, .. } = &cluster.processes[pid];
        match result {
            _ if !cluster.knowledge.is_informed(pid) => {}
            Ok(rotation) => {
                for node in 0..cluster.nodes.len() {
                    let has_key = self.keys.contains(&(node, rotation.key));
                    ensure!(
                        has_key,
                        Rotation,
                        "{name} completes a rotation without {}",
                        cluster.scenario.name(node)
                    );
                }
                cluster.coverage.count(Counter::RotationJudged);
            }
            Err(RotationError::Incomplete(rotation)) => {
                let is_unlisted =
                    rotation.waiting.iter().any(|it| endpoint.member(it.id()).is_none());
                cluster.coverage.add(Counter::RotationWaited, is_unlisted.into());
            }
            Err(_) => {}
        }
        Ok(())
    }
}
