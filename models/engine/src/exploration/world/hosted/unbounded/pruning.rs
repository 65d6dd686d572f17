//! Reduces the states of the model checker's unbounded search by removing (*pruning*) stale
//! messages from the nodes' inboxes. Verifies afterwards that the messages really were stale.
//!
//! A message that has no effect on its receiver now is usually *stale*: it will have no effect
//! later either. An example is a reply from an earlier election term. But the message may instead
//! be *early*, and take effect in a later state.
//!
//! To tell these cases apart, each pass of the search records two things: where it pruned each
//! message, and all steps between *local states* (states of one node). After the pass, it follows
//! these steps from each state where a message was pruned. It looks for a path to a state in which
//! the message has an effect.
//!
//! If there is no such path, pruning was safe. To see why, suppose that pruning hid a run. That run
//! must deliver a pruned message with an effect; take the first such delivery. No earlier step
//! needs a pruned message, so the pass recorded all those steps. Those steps lead from the state
//! where the message was pruned to a state where it has an effect, so the check would have found a
//! path.

use std::collections::{BTreeMap, BTreeSet};

use hashbrown::{HashMap, HashSet};

use super::locals::Locals;
use crate::world::transitions::state::Flight;

#[derive(Default)]
pub(super) struct Pruning {
    /// The local states that can directly follow each local state, within one incarnation.
    successors: HashMap<u32, BTreeSet<u32>>,
    /// For each message, the local states in which it was pruned since the last verification.
    pruned: BTreeMap<Flight, BTreeSet<u32>>,
    /// Pairs of a local state and a message that has no effect there, but can have one later.
    early: HashSet<(u32, Flight)>,
}

impl Pruning {
    /// Records a step from one local state to another. Crashes are not recorded, because no message
    /// in the inbox survives them.
    pub(super) fn record_step(&mut self, from: u32, to: u32) {
        self.successors.entry(from).or_default().insert(to);
    }

    /// Whether a message stays in the inbox of a running node. Otherwise it is recorded as pruned.
    pub(super) fn keeps(&mut self, locals: &mut Locals<'_>, local: u32, message: Flight) -> bool {
        let is_needed = self.is_needed(locals, local, message);
        if !is_needed {
            self.pruned.entry(message).or_default().insert(local);
        }
        is_needed
    }

    /// Returns whether all pruned messages were stale. If a message turns out to be early, later
    /// passes keep it.
    pub(super) fn verify(&mut self, locals: &mut Locals<'_>) -> bool {
        let known = self.early.len();
        for (message, pruned_in) in std::mem::take(&mut self.pruned) {
            self.mark_early(locals, message, pruned_in);
        }
        self.early.len() == known
    }

    /// Follows the recorded steps from the states `pruned_in`, to find local states that need the
    /// message. The message is then marked as early in every state on the way there.
    fn mark_early(&mut self, locals: &mut Locals<'_>, message: Flight, pruned_in: BTreeSet<u32>) {
        let mut open = Vec::from_iter(pruned_in);
        let mut predecessors: HashMap<_, _> = open.iter().map(|it| (*it, Vec::new())).collect();
        let mut needing = Vec::new();
        while let Some(local) = open.pop() {
            if self.is_needed(locals, local, message) {
                needing.push(local);
                continue;
            }
            for &next in self.successors.get(&local).into_iter().flatten() {
                if !predecessors.contains_key(&next) {
                    open.push(next);
                }
                predecessors.entry(next).or_default().push(local);
            }
        }
        while let Some(local) = needing.pop() {
            let earlier = predecessors[&local].iter();
            needing.extend(earlier.filter(|it| self.early.insert((**it, message))));
        }
    }

    fn is_needed(&self, locals: &mut Locals<'_>, local: u32, message: Flight) -> bool {
        self.early.contains(&(local, message)) || locals.has_effect(local, message)
    }
}
