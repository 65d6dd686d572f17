//! Checks that averaging conserves mass: the sum over all nodes, including replies in flight, must
//! equal the sum of the initial values.
//!
//! Averaging restarts from the initial values in each *epoch*, so the sum is checked only while all
//! nodes are in the same epoch.

use std::sync::Arc;

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::world::{Application, Snapshot};
use rumormill_protocols::protocols::averaging::{Averaging, Count, Held};

use crate::framework::recast;

pub(super) type Machine = Averaging<ModelPeer>;

/// The identity and protocol state of each node.
pub(super) fn machines<X: Protocol<ModelPeer>, A: Application<X>>(
    at: &Snapshot<'_, X, A>,
) -> Vec<Arc<(ModelPeer, Machine)>> {
    at.of_each(|local| (local.node.me(), recast(&local.node.protocol))).collect()
}

/// Whether the current epoch conserves the sum, minimum and maximum of `values`. This is trivially
/// true until all nodes are in the same epoch.
///
/// The nodes also estimate the cluster size, by averaging a mass that starts at one node. Each such
/// *count* must keep its total mass `unit`, unless a node has discarded the count.
pub(super) fn is_conserved<X: Protocol<ModelPeer>, A: Application<X>>(
    at: &Snapshot<'_, X, A>,
    values: &[i64],
    unit: u64,
) -> bool {
    let Some(held) = in_one_epoch(&machines(at)) else { return true };
    let value: i64 = held.iter().map(|held| held.value).sum();
    let least = held.iter().map(|held| held.least).min();
    let greatest = held.iter().map(|held| held.greatest).max();
    let are_known =
        (least.as_ref(), greatest.as_ref()) == (values.iter().min(), values.iter().max());
    value == values.iter().sum::<i64>()
        && are_known
        && held.iter().flat_map(|held| &held.counts).all(|count| {
            let is_cut = held.iter().any(|held| count.ticket >= held.cut);
            is_cut || held.iter().map(|held| part(held, count)).sum::<u64>() == unit
        })
}

/// Whether the sum over all nodes is close to the sum of `values`. The allowed error is the amount
/// that abandoned exchanges can have lost or added.
pub(super) fn is_within<X: Protocol<ModelPeer>, A: Application<X>>(
    at: &Snapshot<'_, X, A>,
    values: &[i64],
) -> bool {
    let machines = machines(at);
    let Some(held) = in_one_epoch(&machines) else { return true };
    let value: i64 = held.iter().map(|held| held.value).sum();
    let given_up: i64 = machines.iter().map(|machine| i64::from(machine.1.given_up())).sum();
    let (least, greatest) = (values.iter().min(), values.iter().max());
    let difference = greatest.zip(least).map_or(0, |(greatest, least)| greatest - least);
    let changed = value - values.iter().sum::<i64>();
    2 * changed.abs() <= given_up * (difference + 1)
}

/// The state of each node once the reply in flight to it, if any, has arrived. `None` unless all
/// nodes are in the same epoch.
fn in_one_epoch(machines: &[Arc<(ModelPeer, Machine)>]) -> Option<Vec<Held<ModelPeer>>> {
    let epoch = machines.first()?.1.time()?.epoch;
    let is_in_it = |machine: &Arc<(ModelPeer, Machine)>| {
        machine.1.time().is_some_and(|time| time.epoch == epoch)
    };
    let holds = |machine: &Arc<(ModelPeer, Machine)>| {
        let (me, machine) = &**machine;
        let held = machine.held()?;
        let answered = machine.exchange().and_then(|(with, number)| {
            let partner = machines.iter().find(|partner| partner.0 == with)?;
            partner.1.answered(*me, number)
        });
        Some(answered.map_or_else(|| held.clone(), |theirs| upper_half(held, theirs)))
    };
    if machines.iter().all(is_in_it) { machines.iter().map(holds).collect() } else { None }
}

/// The state of a node after it has received the reply `theirs`: the mean of both, rounded up.
fn upper_half(own: &Held<ModelPeer>, theirs: &Held<ModelPeer>) -> Held<ModelPeer> {
    let half = |count: &Count<ModelPeer>| {
        let sum = part(own, count) + part(theirs, count);
        Count { part: sum.div_ceil(2), ..*count }
    };
    let is_new = |count: &&Count<ModelPeer>| part(own, count) == 0;
    let all = own.counts.iter().chain(theirs.counts.iter().filter(is_new));
    let sum = own.value + theirs.value;
    Held {
        value: sum - sum.div_euclid(2),
        cut: own.cut.min(theirs.cut),
        counts: all.map(half).collect(),
        ..own.clone()
    }
}

/// The share of a count's mass that a node holds.
fn part(held: &Held<ModelPeer>, of: &Count<ModelPeer>) -> u64 {
    held.counts.iter().find(|count| count.is_of(of)).map_or(0, |count| count.part)
}
