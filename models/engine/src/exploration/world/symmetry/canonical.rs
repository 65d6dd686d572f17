//! Canonical labelling, for symmetry reduction. States that differ only in the names of
//! interchangeable nodes form a *class*. This module finds the representative of a class without
//! trying all permutations of the nodes. The method is colour refinement with individualisation.
//!
//! 1. Each node gets a number, its *colour*, from its state. Nodes of one colour are then split if
//!    they exchange messages with differently coloured nodes. This *refinement* repeats until no
//!    colour splits.
//! 2. Two nodes of one colour are *twins* if swapping them leaves the state unchanged. If a colour
//!    contains several groups of twins, the search branches: each group in turn gets a colour of
//!    its own, and the colours are refined again.
//! 3. Once only twins share a colour, the nodes are renamed in the order of their colours. The
//!    smallest resulting state over all branches represents the class.

use super::renamed::Swap;
use super::{Class, Steps, firsts};
use crate::ModelPeer;
use crate::world::nodes::machines::Value;
use crate::world::{State, WorldError};

/// A search for the representative of a class. Candidate states are compared by their encoded
/// bytes, and the least one wins.
pub(super) struct Labelling<'a> {
    /// The *kind* of each node. Nodes of the same kind are interchangeable.
    kinds: &'a [u8],
    steps: &'a mut Steps,
    state: State,
    /// For each node, the lowest index among itself and its twins.
    twins: Vec<u8>,
    /// The least encoded state found so far.
    least: Vec<u8>,
    /// The number of search branches that have produced `least`.
    labellings: u128,
}

/// Describes a node without using node names. Nodes with different signatures get different
/// colours. The parts are the node's colour, the shape of its state, and its messages. A *shape* is
/// a value with node names replaced by colours.
///
/// Each message has five parts: its direction, this node's incarnation, its shape, its remaining
/// ticks, and the peer at the other end. That peer's index is replaced by its colour.
type Signature = (u8, u32, Vec<(Direction, u8, u32, u16, Option<ModelPeer>)>);

/// The direction of a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Direction {
    To,
    From,
    /// A message that may still be sent, although its sender crashed during the step.
    TornTo,
    TornFrom,
}

impl<'a> Labelling<'a> {
    pub(super) fn of(
        kinds: &'a [u8],
        steps: &'a mut Steps,
        state: &State,
    ) -> Result<Class<'static>, WorldError> {
        let state = steps.swapped(state, Swap::NONE)?;
        let (twins, least) = (Vec::new(), Vec::new());
        let mut search = Self { kinds, steps, state, twins, least, labellings: 0 };
        let colours = search.refined(ranks(kinds))?;
        search.twins = firsts(kinds.len(), |swap| search.are_twins(swap, &colours))?;
        search.search(&colours)?;
        // An *automorphism* is a renaming that leaves the state unchanged. The class size is the
        // number of all renamings, divided by the number of automorphisms (orbit-stabiliser
        // theorem). Each branch that gave the least state yields one automorphism for each
        // permutation of twins.
        let automorphisms = search.labellings * arrangements(&search.twins);
        let size = arrangements(kinds) / automorphisms;
        Ok(Class { representative: search.least.into(), size })
    }

    /// Splits colours until nodes of the same colour have the same signature.
    fn refined(&mut self, mut colours: Vec<u8>) -> Result<Vec<u8>, WorldError> {
        loop {
            let finer = ranks(&self.signatures(&colours)?);
            if finer == colours {
                return Ok(colours);
            }
            colours = finer;
        }
    }

    fn signatures(&mut self, colours: &[u8]) -> Result<Vec<Signature>, WorldError> {
        let Self { steps, state, .. } = self;
        let colouring = steps.renamed.colouring(colours);
        let mut signatures = Vec::with_capacity(colours.len());
        for (&local, &colour) in state.locals.iter().zip(colours) {
            signatures.push((colour, steps.shape(Value::Local(local), colouring)?, Vec::new()));
        }
        let flights = state.flights.iter().map(|flight| (flight, Direction::To, Direction::From));
        let torn = state.torn.iter().map(|flight| (flight, Direction::TornTo, Direction::TornFrom));
        for (flight, to_it, from_it) in flights.chain(torn) {
            let shape = steps.shape(Value::Message(flight.message), colouring)?;
            let (to, from, ticks) = (flight.to, flight.sender(), flight.ticks);
            let seen = |peer: ModelPeer| ModelPeer::new(colours[peer.index()], peer.life());
            signatures[to.index()].2.push((to_it, to.life(), shape, ticks, from.map(seen)));
            if let Some(from) = from {
                signatures[from.index()].2.push((
                    from_it,
                    from.life(),
                    shape,
                    ticks,
                    Some(seen(to)),
                ));
            }
        }
        signatures.iter_mut().for_each(|(_, _, messages)| messages.sort_unstable());
        Ok(signatures)
    }

    fn are_twins(&mut self, swap: Swap, colours: &[u8]) -> Result<bool, WorldError> {
        let [one, other] = [swap.0, swap.1].map(usize::from);
        Ok(colours[one] == colours[other]
            && self.steps.under(Value::Local(self.state.locals[one]), swap)?
                == self.state.locals[other]
            && self.steps.swapped(&self.state, swap)? == self.state)
    }

    /// Refines the colours in each possible way until only twins share a colour.
    fn search(&mut self, colours: &[u8]) -> Result<(), WorldError> {
        let Some(mixed) = self.first_mixed(colours) else { return self.visit_leaf(colours) };
        let members = || (0..colours.len()).filter(|&node| colours[node] == mixed);
        let firsts: Vec<_> =
            members().filter(|&node| usize::from(self.twins[node]) == node).collect();
        for chosen in firsts {
            let is_chosen = |node: usize| usize::from(self.twins[node]) == chosen;
            let count = members().filter(|&node| is_chosen(node)).count() as u8;
            let mut split = colours.to_vec();
            members().filter(|&node| !is_chosen(node)).for_each(|node| split[node] += count);
            let refined = self.refined(split)?;
            self.search(&refined)?;
        }
        Ok(())
    }

    /// The lowest colour that is shared by nodes which are not twins.
    fn first_mixed(&self, colours: &[u8]) -> Option<u8> {
        let nodes = || colours.iter().zip(&self.twins);
        let is_mixed =
            |&(colour, twin): &(&u8, &u8)| nodes().any(|(c, t)| c == colour && t != twin);
        nodes().filter(is_mixed).map(|(&colour, _)| colour).min()
    }

    /// Handles a colouring in which only twins share a colour. Renames the nodes of each kind in
    /// the order of their colours, and keeps the resulting state if it is the least so far.
    fn visit_leaf(&mut self, colours: &[u8]) -> Result<(), WorldError> {
        let in_order_of = |colours: &[u8]| {
            let mut nodes: Vec<u8> = (0..colours.len() as u8).collect();
            nodes.sort_by_key(|&node| colours[usize::from(node)]);
            nodes
        };
        let (indices, machines) = (in_order_of(self.kinds), in_order_of(colours));
        let mut at: Vec<u8> = (0..colours.len() as u8).collect();
        let mut state = self.state.clone();
        for (index, machine) in indices.into_iter().zip(machines) {
            let now = at.iter().position(|&there| there == machine).unwrap_or_default();
            if now != usize::from(index) {
                state = self.steps.swapped(&state, Swap(index, now as u8))?;
                at.swap(index.into(), now);
            }
        }
        let bytes = state.encoded();
        if self.labellings == 0 || bytes < self.least {
            self.least = bytes;
            self.labellings = 1;
        } else if bytes == self.least {
            self.labellings += 1;
        }
        Ok(())
    }
}

/// The rank of each value: the number of values that are less than it.
fn ranks<T: Ord>(values: &[T]) -> Vec<u8> {
    let less = |value| values.iter().filter(|other| *other < value).count() as u8;
    values.iter().map(less).collect()
}

/// Counts the permutations that leave `labels` unchanged. For example, `[0, 0, 0, 3, 3]` has `3! *
/// 2! = 12`.
pub(super) fn arrangements(labels: &[u8]) -> u128 {
    let so_far = |index: usize| labels[..=index].iter().filter(|&&l| l == labels[index]).count();
    (0..labels.len()).map(|index| so_far(index) as u128).product()
}
