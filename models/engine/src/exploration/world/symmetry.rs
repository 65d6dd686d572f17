//! Symmetry reduction: equivalence classes of states that differ only in the names of
//! interchangeable nodes, or in the order of sets.
//!
//! Two nodes are interchangeable if swapping their names leaves the model's configuration (its
//! *setting*) unchanged. The checker also verifies that the handlers treat them alike. It repeats
//! each step with the nodes renamed, and expects the same outcomes under the new names. To verify
//! that the order of sets does not matter, it repeats steps with adjacent elements swapped.
//!
//! The reduction is sound even if the nodes start in different states, because equivalent states
//! have equivalent successors wherever the run began. The option
//! [`from_any_start`](super::Setting::from_any_start) uses this. With it, a swap must preserve only
//! the setting's `requests`, `latecomers`, `later_lives` and `forgeries`. Overlay protocols need
//! the option, since each of their nodes starts with different neighbours.
//!
//! With that option, a class may include unreachable states. The sum of the class sizes is then
//! only an upper bound on the number of reachable states.

mod canonical;
mod renamed;
mod verified;

use std::borrow::Cow;

use super::{Rules, State, WorldError};
use crate::renaming::Unreadable;
use crate::world::nodes::steps::Steps;
use canonical::{Labelling, arrangements};
pub(crate) use renamed::Renamed;
use renamed::Swap;

/// The maximum number of nodes in a symmetric world: the number of their permutations must fit in
/// 128 bits.
pub const MAX_SYMMETRIC: usize = 34;

/// An equivalence class of states that differ only in the names of interchangeable nodes and in the
/// order of sets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Class<'a> {
    /// The state that represents the class, encoded.
    pub representative: Cow<'a, [u8]>,
    /// The number of states in the class. States that differ only in the order of sets count as
    /// one.
    pub size: u128,
}

/// A function that encodes a setting with its nodes renamed to the given names.
pub(crate) type Description<'a> = dyn Fn(&[u8]) -> Result<Vec<Vec<u8>>, Unreadable> + 'a;

/// Which nodes are interchangeable.
#[derive(Clone)]
pub(crate) struct Symmetry {
    /// The *kind* of each node: the lowest index of a node that is interchangeable with it.
    kinds: Vec<u8>,
}

impl Symmetry {
    /// Finds the interchangeable nodes of a setting. Two nodes are interchangeable if swapping
    /// their names leaves the setting's encoding unchanged.
    pub(crate) fn of(machines: usize, described: &Description<'_>) -> Result<Self, WorldError> {
        if machines > MAX_SYMMETRIC {
            return Err(WorldError::TooManyAlike(machines));
        }
        let as_it_is = described(&[])?;
        let kinds = firsts(machines, |swap| Ok(described(&swap.names())? == as_it_is))?;
        if arrangements(&kinds) == 1 { Err(WorldError::NobodyAlike) } else { Ok(Self { kinds }) }
    }

    /// A small set of swaps from which every renaming of interchangeable nodes can be composed.
    /// Each swap pairs a node with the lowest node of its kind.
    fn generators(&self) -> impl Iterator<Item = Swap> {
        let kinds = self.kinds.iter().enumerate();
        kinds.map(|(node, &kind)| Swap(kind, node as u8)).filter(|swap| swap.0 != swap.1)
    }
}

/// Groups the nodes by the equivalence `may_swap`. Returns, for each node, the lowest index in its
/// group.
fn firsts(
    machines: usize,
    mut may_swap: impl FnMut(Swap) -> Result<bool, WorldError>,
) -> Result<Vec<u8>, WorldError> {
    let mut firsts: Vec<u8> = Vec::with_capacity(machines);
    for node in 0..machines as u8 {
        let mut first = node;
        for earlier in 0..node {
            if firsts[usize::from(earlier)] == earlier && may_swap(Swap(earlier, node))? {
                first = earlier;
                break;
            }
        }
        firsts.push(first);
    }
    Ok(firsts)
}

impl Rules {
    pub(crate) fn is_symmetric(&self) -> bool {
        self.symmetry.is_some()
    }

    /// Whether the explored states are equivalence classes.
    pub(crate) fn has_classes(&self) -> bool {
        self.is_symmetric() || self.unordered
    }

    /// See [`World::class_of`](super::World::class_of).
    pub(crate) fn class_of(
        &self,
        steps: &mut Steps,
        state: &State,
    ) -> Result<Class<'static>, WorldError> {
        if let Err(error) = self.verify_alike(steps) {
            steps.renamed.refusal.get_or_insert_with(|| error.clone());
            return Err(error);
        }
        if let Some(symmetry) = &self.symmetry {
            return Labelling::of(&symmetry.kinds, steps, state);
        }
        let representative = steps.swapped(state, Swap::NONE)?.encoded();
        Ok(Class { representative: representative.into(), size: 1 })
    }

    /// Applies each swap of `Symmetry::generators` to a copy of the state, and encodes the results.
    pub(crate) fn swapped(
        &self,
        steps: &mut Steps,
        state: &State,
    ) -> Result<Vec<Vec<u8>>, WorldError> {
        let swap = |swap| Ok(steps.swapped(state, swap)?.encoded());
        self.symmetry.iter().flat_map(Symmetry::generators).map(swap).collect()
    }
}
