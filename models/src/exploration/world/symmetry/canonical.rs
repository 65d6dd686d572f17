//! Canonical labelling: finds the representative of an equivalence class.
//!
//! 1. Nodes get colours by their states, then by the colours of the nodes that they exchange
//!    messages with, until the colours do not change any more.
//! 2. Twins are nodes of one colour that can be swapped without changing the state. If a colour has
//!    nodes that are not twins, each set of twins is tried as the first of its colour, and the
//!    colours are refined again.
//! 3. When only twins share a colour, the colours put the nodes in an order. They are renamed by
//!    it, and the least of the resulting states represents the class.

use super::renamed::Swap;
use super::{Class, Steps, firsts};
use crate::ModelPeer;
use crate::world::machines::Value;
use crate::world::{State, WorldError};

/// A search for the least state of a class.
pub(super) struct Labelling<'a> {
    kinds: &'a [u8],
    steps: &'a mut Steps,
    state: State,
    /// The first node that each is a twin of.
    twins: Vec<u8>,
    least: Vec<u8>,
    /// The number of labellings that give `least`.
    ways: u128,
}

/// What distinguishes a node: its colour and shape, and for each message its direction, the node's
/// life, its shape, its ticks, and the other node, with its colour instead of its index.
type Signature = (u8, u32, Vec<(End, u8, u32, u16, Option<ModelPeer>)>);

/// The direction of a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum End {
    To,
    From,
    /// A message of a step within which a node crashed, which may still be sent.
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
        let mut search = Self { kinds, steps, state, twins, least, ways: 0 };
        let colours = search.refined(ranks(kinds))?;
        search.twins = firsts(kinds.len(), |swap| search.are_twins(swap, &colours))?;
        search.go(&colours)?;
        // Each labelling that gives the least state is an automorphism, and so is each swap of
        // twins.
        let automorphisms = search.ways * arrangements(&search.twins);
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
        let flights = state.flights.iter().map(|flight| (flight, End::To, End::From));
        let torn = state.torn.iter().map(|flight| (flight, End::TornTo, End::TornFrom));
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
    fn go(&mut self, colours: &[u8]) -> Result<(), WorldError> {
        let Some(mixed) = self.first_mixed(colours) else { return self.arrive(colours) };
        let members = || (0..colours.len()).filter(|&node| colours[node] == mixed);
        let firsts: Vec<_> =
            members().filter(|&node| usize::from(self.twins[node]) == node).collect();
        for chosen in firsts {
            let is_chosen = |node: usize| usize::from(self.twins[node]) == chosen;
            let count = members().filter(|&node| is_chosen(node)).count() as u8;
            let mut split = colours.to_vec();
            members().filter(|&node| !is_chosen(node)).for_each(|node| split[node] += count);
            let refined = self.refined(split)?;
            self.go(&refined)?;
        }
        Ok(())
    }

    /// The first colour of nodes that are not all twins.
    fn first_mixed(&self, colours: &[u8]) -> Option<u8> {
        let nodes = || colours.iter().zip(&self.twins);
        let is_mixed =
            |&(colour, twin): &(&u8, &u8)| nodes().any(|(c, t)| c == colour && t != twin);
        nodes().filter(is_mixed).map(|(&colour, _)| colour).min()
    }

    /// Only twins share a colour: the nodes of each kind take that kind's indices in the order of
    /// their colours.
    fn arrive(&mut self, colours: &[u8]) -> Result<(), WorldError> {
        let in_order_of = |colours: &[u8]| {
            let mut nodes: Vec<u8> = (0..colours.len() as u8).collect();
            nodes.sort_by_key(|&node| colours[usize::from(node)]);
            nodes
        };
        let (places, machines) = (in_order_of(self.kinds), in_order_of(colours));
        let mut at: Vec<u8> = (0..colours.len() as u8).collect();
        let mut state = self.state.clone();
        for (place, machine) in places.into_iter().zip(machines) {
            let now = at.iter().position(|&there| there == machine).unwrap_or_default();
            if now != usize::from(place) {
                state = self.steps.swapped(&state, Swap(place, now as u8))?;
                at.swap(place.into(), now);
            }
        }
        let bytes = state.encoded();
        if self.ways == 0 || bytes < self.least {
            (self.least, self.ways) = (bytes, 1);
        } else if bytes == self.least {
            self.ways += 1;
        }
        Ok(())
    }
}

/// For each value, how many are less.
fn ranks<T: Ord>(values: &[T]) -> Vec<u8> {
    let less = |value| values.iter().filter(|other| *other < value).count() as u8;
    values.iter().map(less).collect()
}

/// The number of permutations that keep all labels.
pub(super) fn arrangements(labels: &[u8]) -> u128 {
    let so_far = |place: usize| labels[..=place].iter().filter(|&&l| l == labels[place]).count();
    (0..labels.len()).map(|place| so_far(place) as u128).product()
}
