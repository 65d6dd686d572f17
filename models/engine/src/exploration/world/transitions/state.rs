//! The global states of a *world* (a model of a cluster), and the compact encoding in which the
//! model checker stores them.
//!
//! An *adversary* injects the faults. It has a *budget* for each kind of fault, which is part of
//! the state.

use crate::ModelPeer;
use crate::world::{NodeInput, Partition};

/// A state of the world, with interned local states and messages.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct State {
    /// The interned [`Local`](crate::world::nodes::local::Local) state of each node.
    pub(crate) locals: Vec<u32>,
    /// A bit for each of the world's requests: whether it was made.
    pub(crate) issued: u32,
    /// The adversary's remaining fault budgets.
    pub(crate) left: Budgets,
    pub(crate) partition: Partition,
    /// The messages in flight: a sorted multiset.
    pub(crate) flights: Vec<Flight>,
    /// The messages of a *torn* step, sorted. A step is torn if its node crashes during it. The
    /// adversary must send or discard each of these messages before anything else happens.
    pub(crate) torn: Vec<Flight>,
}

/// How many faults of each kind are left, up to [`MAX_BUDGET`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Budgets {
    pub(crate) losses: u8,
    pub(crate) duplications: u8,
    pub(crate) crashes: u8,
    pub(crate) restarts: u8,
    pub(crate) partitions: u8,
}

/// The maximum budget for one kind of fault.
pub const MAX_BUDGET: u8 = 15;

/// A message in flight.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Flight {
    /// The incarnation that the message is addressed to.
    pub(crate) to: ModelPeer,
    /// The sender, or [`ANONYMOUS`] if senders are anonymous.
    pub(crate) from: ModelPeer,
    pub(crate) message: u32,
    /// How many more ticks may pass before the message must arrive. On an ordered link, how many messages are
    /// ahead of this one. Otherwise 0.
    pub(crate) ticks: u16,
}

/// The placeholder sender of all messages when `anonymous_senders` is set. It never equals a real
/// node.
pub(crate) const ANONYMOUS: ModelPeer = ModelPeer(u8::MAX);

/// The byte that separates `flights` from `torn` in an encoded state. Each encoded message begins
/// with its receiver, and no receiver has this value.
const TORN: u8 = u8::MAX;

/// A flag in the encoded budgets, set if an encoded partition follows them.
const PARTITIONED: u64 = 1 << 52;

impl Flight {
    /// The input that the receiver gets when this message arrives.
    pub(crate) fn input(self) -> NodeInput {
        NodeInput::Message { from: self.from, message: self.message }
    }

    pub(crate) fn shares_link_with(self, other: Self) -> bool {
        (self.from, self.to) == (other.from, other.to)
    }

    /// Whether this message is queued behind the other on an ordered link. The world must have no ticks.
    pub(crate) fn is_behind(self, other: Self) -> bool {
        self.shares_link_with(other) && self.ticks > other.ticks
    }

    pub(crate) fn sender(self) -> Option<ModelPeer> {
        (self.from != ANONYMOUS).then_some(self.from)
    }

    fn encode(self, out: &mut Vec<u8>) {
        out.extend([self.to.0, self.from.0]);
        write(u64::from(self.message) | u64::from(self.ticks) << 32, out);
    }
}

impl State {
    /// Copies the other state, reusing the allocations.
    pub(crate) fn copy_from(&mut self, other: &Self) {
        self.issued = other.issued;
        self.left = other.left;
        self.partition = other.partition;
        self.locals.clone_from(&other.locals);
        self.flights.clone_from(&other.flights);
        if !(self.torn.is_empty() && other.torn.is_empty()) {
            self.torn.clone_from(&other.torn);
        }
    }

    pub(crate) fn send(&mut self, flight: Flight) {
        let index = self.flights.partition_point(|known| *known <= flight);
        self.flights.insert(index, flight);
    }

    pub(crate) fn remove(&mut self, flight: Flight) {
        take(&mut self.flights, flight);
    }

    /// Puts a message of a torn step in flight.
    pub(crate) fn leave(&mut self, flight: Flight) {
        take(&mut self.torn, flight);
        self.send(flight);
    }

    /// Appends the state's encoding. Two states have equal encodings if and only if they are equal.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        self.locals.iter().for_each(|&local| write(local.into(), out));
        self.encode_others(None, std::iter::empty(), out);
    }

    /// Encodes a successor of this state without building it. In the successor, `node` has the
    /// state `local`, the message `arrived` is gone, and the messages `sent` are in flight. `sent`
    /// must be sorted.
    pub(crate) fn encode_after(
        &self,
        (node, local): (u8, u32),
        arrived: Option<Flight>,
        sent: impl Iterator<Item = Flight>,
        out: &mut Vec<u8>,
    ) {
        for (index, &unchanged) in self.locals.iter().enumerate() {
            let local = if index == usize::from(node) { local } else { unchanged };
            write(local.into(), out);
        }
        self.encode_others(arrived, sent, out);
    }

    /// Encodes all but the local states.
    fn encode_others(
        &self,
        arrived: Option<Flight>,
        sent: impl Iterator<Item = Flight>,
        out: &mut Vec<u8>,
    ) {
        let Budgets { losses, duplications, crashes, restarts, partitions } = self.left;
        let budgets = u64::from(losses) | u64::from(duplications) << 4 | u64::from(crashes) << 8;
        // Rarely used budgets take the high bits, so that the varint is usually short.
        let rare = u64::from(restarts) << 44 | u64::from(partitions) << 48;
        let numbers = budgets | u64::from(self.issued) << 12 | rare;
        if self.partition == Partition::NONE {
            write(numbers, out);
        } else {
            write(numbers | PARTITIONED, out);
            write(self.partition.0, out);
        }
        let arrived = arrived.and_then(|flight| self.flights.binary_search(&flight).ok());
        let (before, after) = self.flights.split_at(arrived.unwrap_or(0));
        let after = &after[usize::from(arrived.is_some())..];
        // Merge the two sorted lists: the encoding is canonical only if the messages are sorted.
        let mut flights = before.iter().chain(after).peekable();
        for flight in sent {
            while let Some(earlier) = flights.next_if(|&&other| other <= flight) {
                earlier.encode(out);
            }
            flight.encode(out);
        }
        flights.for_each(|flight| flight.encode(out));
        if !self.torn.is_empty() {
            out.push(TORN);
            self.torn.iter().for_each(|flight| flight.encode(out));
        }
    }

    /// The state's bytes.
    pub(crate) fn encoded(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.encode(&mut bytes);
        bytes
    }

    /// Decodes a state with this number of nodes into `self`.
    pub(crate) fn decode(&mut self, nodes: usize, mut bytes: &[u8]) {
        self.locals.clear();
        self.locals.extend((0..nodes).map(|_| read(&mut bytes) as u32));
        let numbers = read(&mut bytes);
        self.left = Budgets {
            losses: (numbers & 15) as u8,
            duplications: (numbers >> 4 & 15) as u8,
            crashes: (numbers >> 8 & 15) as u8,
            restarts: (numbers >> 44 & 15) as u8,
            partitions: (numbers >> 48 & 15) as u8,
        };
        self.partition = Partition(if numbers & PARTITIONED == 0 { 0 } else { read(&mut bytes) });
        self.issued = (numbers >> 12) as u32;
        read_flights(&mut self.flights, &mut bytes);
        if let [TORN, rest @ ..] = bytes {
            bytes = rest;
        }
        read_flights(&mut self.torn, &mut bytes);
    }
}

/// Removes one occurrence from a sorted list.
fn take(flights: &mut Vec<Flight>, flight: Flight) {
    if let Ok(index) = flights.binary_search(&flight) {
        flights.remove(index);
    }
}

/// Reads messages up to the [`TORN`] separator or the end.
fn read_flights(flights: &mut Vec<Flight>, bytes: &mut &[u8]) {
    flights.clear();
    while let [to, from, rest @ ..] = *bytes
        && *to != TORN
    {
        *bytes = rest;
        let (to, from) = (ModelPeer(*to), ModelPeer(*from));
        let number = read(bytes);
        flights.push(Flight { to, from, message: number as u32, ticks: (number >> 32) as u16 });
    }
}

/// Writes an LEB128 varint.
fn write(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

fn read(bytes: &mut &[u8]) -> u64 {
    let mut number = 0;
    for shift in (0..).step_by(7) {
        let Some((&byte, rest)) = bytes.split_first() else { break };
        *bytes = rest;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            break;
        }
    }
    number
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    prop_compose! {
        fn flights()(
            mut flights in prop::collection::vec(
                (0_u8..3, any::<u8>(), any::<u32>(), any::<u16>()), 0..6
            )
        ) -> Vec<Flight> {
            flights.sort_unstable();
            let flight = |(to, from, message, ticks)| {
                Flight { to: ModelPeer(to), from: ModelPeer(from), message, ticks }
            };
            flights.into_iter().map(flight).collect()
        }
    }

    prop_compose! {
        fn states()(
            locals in prop::collection::vec(any::<u32>(), 3),
            issued in any::<u32>(),
            (losses, duplications) in (0_u8..16, 0_u8..16),
            (crashes, restarts) in (0_u8..16, 0_u8..16),
            (partitions, side) in (0_u8..16, prop_oneof![Just(0), any::<u64>()]),
            (flights, torn) in (flights(), flights()),
        ) -> State {
            let left = Budgets { losses, duplications, crashes, restarts, partitions };
            State { locals, issued, left, partition: Partition(side), flights, torn }
        }
    }

    proptest! {
        #[test]
        fn a_state_survives_the_round_trip(state in states()) {
            let (mut bytes, mut read) = (Vec::new(), State::default());
            state.encode(&mut bytes);
            read.decode(3, &bytes);
            prop_assert_eq!(read, state);
        }

        #[test]
        fn what_leaves_goes_from_torn_to_in_flight(state in states()) {
            for flight in state.torn.clone() {
                let mut after = state.clone();
                after.leave(flight);
                prop_assert!(after.flights.is_sorted() && after.torn.is_sorted());
                prop_assert_eq!(after.torn.len() + 1, state.torn.len());
                prop_assert!(after.flights.contains(&flight));
            }
        }
    }
}
