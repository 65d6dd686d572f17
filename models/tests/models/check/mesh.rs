//! The mesh of gossipsub, which assumes both timely messages and ordered links.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_models::check::{CheckError, Delays};
use rumormill_models::{ClusterCheck, ClusterState};
use serde::{Deserialize, Serialize};

use super::refuted;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Mesh {
    /// A mistake: a graft during a backoff gets no answer.
    ignores_grafts: bool,
    mesh: BTreeSet<ModelPeer>,
    backoff: BTreeSet<ModelPeer>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Control {
    Graft,
    Prune,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer {
    Heartbeat,
    Backoff(ModelPeer),
}

type Cx<'a> = Context<'a, ModelPeer, Mesh>;

impl Mesh {
    fn back_off(&mut self, context: &mut Cx<'_>, peer: ModelPeer) {
        self.mesh.remove(&peer);
        if self.backoff.insert(peer) {
            context.set_timer(Ticks(500), Timer::Backoff(peer));
        }
    }

    fn prune(&mut self, context: &mut Cx<'_>, peer: ModelPeer) {
        context.send(Control::Prune, &[peer]);
        self.back_off(context, peer);
    }
}

impl Protocol<ModelPeer> for Mesh {
    type Message = Control;
    type Timer = Timer;
    /// Prunes the whole mesh, as after bad scores.
    type Request = ();
    type Notice = Never;

    fn on_start(&mut self, context: &mut Cx<'_>) {
        context.set_timer(Ticks(100), Timer::Heartbeat);
    }

    fn on_timer(&mut self, context: &mut Cx<'_>, timer: Timer) {
        if let Timer::Backoff(peer) = timer {
            self.backoff.remove(&peer);
            return;
        }
        context.set_timer(Ticks(100), Timer::Heartbeat);
        if self.mesh.is_empty() {
            let mut candidates = context.neighborhood().peers().to_vec();
            candidates.retain(|peer| !self.backoff.contains(peer));
            let grafted = context.choose(&candidates, 1);
            self.mesh.extend(&grafted);
            context.send(Control::Graft, &grafted);
        }
    }

    fn on_request(&mut self, context: &mut Cx<'_>, (): ()) {
        self.mesh.clone().into_iter().for_each(|peer| self.prune(context, peer));
    }

    fn on_message(&mut self, context: &mut Cx<'_>, from: ModelPeer, control: Control) {
        match control {
            Control::Prune => self.back_off(context, from),
            Control::Graft if !self.backoff.contains(&from) => _ = self.mesh.insert(from),
            Control::Graft if self.ignores_grafts => {}
            Control::Graft => self.prune(context, from),
        }
    }
}

fn is_mutual(cluster: &ClusterState<'_, ModelPeer, Mesh>) -> bool {
    let meshes = BTreeMap::from_iter(cluster.nodes().map(|(me, it)| (me, &it.mesh)));
    meshes.iter().all(|(me, mesh)| mesh.iter().all(|peer| meshes[peer].contains(me)))
}

fn check(ignores_grafts: bool) -> ClusterCheck<ModelPeer, Mesh> {
    let check = ClusterCheck::new(Mesh { ignores_grafts, ..Mesh::default() }).request(0, ());
    let check =
        check.restarts(0).duplicates(0).loss(false).cold_start(false).false_suspicions(false);
    check.eventually_always("links have two ends", is_mutual)
}

#[test]
fn only_both_assumptions_tell_the_correct_mesh_from_the_faulty_one() -> Result<(), CheckError> {
    check(false).delays(Delays::Short).ordered_links(true).explore()?;
    let faulty = refuted(check(true).delays(Delays::Short).ordered_links(true), &["two ends"]);
    assert!(!faulty.contains("help:"));

    refuted(check(false).delays(Delays::Short), &["add `.ordered_links(true)`"]);
    refuted(check(false).ordered_links(true), &["no timer fires before the messages in flight"]);
    Ok(())
}
