//! Renames the nodes in local states, messages and whole states, for symmetry reduction. Renaming
//! serialises a value, which is slow, so the results are cached.
//!
//! A *colouring* gives each node a number, its *colour*. Nodes share a colour as long as the
//! reduction has found no difference between them.

use std::collections::HashMap;
use std::sync::Arc;

use super::super::{NodeInput, State, WorldError};
use super::Steps;
use crate::ModelPeer;
use crate::intern::Interner;
use crate::peer::LAST_INDEX;
use crate::world::nodes::machines::Value;
use crate::world::transitions::state::Flight;

/// A renaming: two nodes swap their names.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Swap(pub(super) u8, pub(super) u8);

impl Swap {
    /// The identity. Applying it changes no name, but still sorts all sets.
    pub(super) const NONE: Self = Self(0, 0);

    /// Maps a node's index to its index after the swap.
    pub(super) fn index(self, index: u8) -> u8 {
        match index {
            _ if index == self.0 => self.1,
            _ if index == self.1 => self.0,
            _ => index,
        }
    }

    /// Maps a peer to its name after the swap. The incarnation stays the same.
    pub(super) fn peer(self, peer: ModelPeer) -> ModelPeer {
        ModelPeer::new(self.index(peer.place()), peer.life())
    }

    pub(super) fn names(self) -> Vec<u8> {
        (0..=self.0.max(self.1)).map(|index| self.index(index)).collect()
    }
}

/// The cache of renamed values, and the steps that are not verified yet.
#[derive(Default)]
pub(crate) struct Renamed {
    /// The interned result of applying a swap to a value.
    numbers: HashMap<(Value, Swap), u32>,
    /// The cached results of `Steps::disordered`.
    disordered: HashMap<Value, Arc<[u32]>>,
    /// The interned *shapes*. A shape is an encoded value in which each node's name is replaced by
    /// its colour.
    shapes: Interner<Vec<u8>>,
    colourings: Interner<Vec<u8>>,
    /// The interned shape of a value under an interned colouring.
    shaped: HashMap<(Value, u32), u32>,
    /// The cached steps that still need a symmetry check. The check repeats a step with the nodes
    /// renamed, and compares the outcomes.
    pub(crate) unverified: Vec<(u32, NodeInput)>,
    /// The first failure of that check. Each step is checked only once, so a later search would not notice it.
    pub(crate) refusal: Option<WorldError>,
}

impl Renamed {
    pub(super) fn colouring(&mut self, colours: &[u8]) -> u32 {
        self.colourings.number(colours.to_vec())
    }
}

/// The reserved colour that marks a node's references to itself in its local state.
const ONESELF: u8 = LAST_INDEX;

impl Steps {
    /// Applies the swap to a value, and returns the interned result.
    pub(super) fn under(&mut self, value: Value, swap: Swap) -> Result<u32, WorldError> {
        if let Some(&known) = self.renamed.numbers.get(&(value, swap)) {
            return Ok(known);
        }
        let number = self.machines.renamed(value, &swap.names())?;
        self.renamed.numbers.insert((value, swap), number);
        Ok(number)
    }

    /// Returns reordered copies of the value, to test whether the order of its sets matters. In
    /// each copy, all sets are sorted, and then two adjacent elements of one set are swapped.
    pub(super) fn disordered(&mut self, value: Value) -> Result<Arc<[u32]>, WorldError> {
        if let Some(known) = self.renamed.disordered.get(&value) {
            return Ok(known.clone());
        }
        let numbers: Arc<[u32]> = self.machines.disordered(value)?.into();
        self.renamed.disordered.insert(value, numbers.clone());
        Ok(numbers)
    }

    /// The state after two nodes have swapped their names.
    pub(super) fn swapped(&mut self, state: &State, swap: Swap) -> Result<State, WorldError> {
        let mut other = state.clone();
        for (node, &local) in state.locals.iter().enumerate() {
            other.locals[usize::from(swap.index(node as u8))] =
                self.under(Value::Local(local), swap)?;
        }
        for flight in other.flights.iter_mut().chain(&mut other.torn) {
            let Flight { to, from, message, ticks } = *flight;
            let message = self.under(Value::Message(message), swap)?;
            *flight = Flight { to: swap.peer(to), from: swap.peer(from), message, ticks };
        }
        let size = state.locals.len() as u8;
        other.partition = state.partition.renamed(size, |index| swap.index(index));
        other.flights.sort_unstable();
        other.torn.sort_unstable();
        Ok(other)
    }

    /// The interned shape of a value: its encoding with each node replaced by its colour. In a
    /// local state, the owning node gets the colour `ONESELF`.
    pub(super) fn shape(&mut self, value: Value, colouring: u32) -> Result<u32, WorldError> {
        if let Some(&known) = self.renamed.shaped.get(&(value, colouring)) {
            return Ok(known);
        }
        let mut colours = self.renamed.colourings.value(colouring).clone();
        if let Value::Local(local) = value {
            colours[self.summary(local).me.index()] = ONESELF;
        }
        let shape = self.machines.written(value, &colours)?;
        let number = self.renamed.shapes.number(shape);
        self.renamed.shaped.insert((value, colouring), number);
        Ok(number)
    }
}
