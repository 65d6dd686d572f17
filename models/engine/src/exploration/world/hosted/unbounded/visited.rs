//! The visited states and the breadth-first queue of the unbounded search, which checks a modelled
//! cluster without limiting the messages in flight.
//!
//! A state consists of each node's *local state*, the messages in flight, and a budget for
//! duplicating messages.
//!
//! State A *subsumes* state B if they have equal local states, and A has all of B's messages and at
//! least B's budget. A can then do everything that B can, so B need not be explored.
//!
//! States with equal local states are kept in an *antichain*: a linked list in which no state
//! subsumes another. A subsumed state is unlinked but stays in memory, since it may lie on the path
//! to a counterexample.

use std::hash::BuildHasher;

use hashbrown::{DefaultHashBuilder, HashTable};

use super::PerNode;
use super::sites::{Cover, Sites};

/// The null value of the `parent` and `sibling` links.
const NONE: u32 = u32::MAX;

/// A visited state, with links to other records. The fields of the state's [`Cover`] are stored
/// directly, because nesting the struct would add padding.
#[derive(Clone, Copy)]
struct Record {
    sites: PerNode,
    duplicates: u8,
    /// Whether a state at the same depth subsumes this one, so that it need not be expanded.
    is_redundant: bool,
    parent: u32,
    /// The next state of the antichain.
    sibling: u32,
}

/// How a newly found state differs from the visited states.
#[derive(PartialEq, Eq)]
pub(super) enum Novelty {
    Subsumed,
    NewMessages,
    NewLocals,
}

#[derive(Default)]
pub(super) struct Visited {
    /// All states, in the order of their discovery.
    records: Vec<Record>,
    /// The first state of each antichain, hashed by its local states.
    antichains: HashTable<u32>,
    hasher: DefaultHashBuilder,
    /// The next state to expand.
    next: u32,
    /// The first state that is deeper than the one being expanded.
    next_level: u32,
    /// The number of subsumption tests so far.
    pub(super) comparisons: u64,
}

impl Record {
    fn cover(&self) -> Cover {
        Cover { sites: self.sites, duplicates: self.duplicates }
    }
}

impl Visited {
    pub(super) fn len(&self) -> u32 {
        self.records.len() as u32
    }

    pub(super) fn bytes(&self) -> usize {
        self.records.capacity() * size_of::<Record>() + self.antichains.allocation_size()
    }

    /// Records and queues a state, unless a visited one subsumes it.
    pub(super) fn insert(
        &mut self,
        sites: &Sites<'_>,
        state: Cover,
        parent: Option<u32>,
    ) -> Novelty {
        let Self { records, antichains, hasher, .. } = self;
        let locals = sites.locals_of(&state);
        let locals_of = |number: &u32| sites.locals_of(&records[*number as usize].cover());
        let entry = antichains.entry(
            hasher.hash_one(locals),
            |it| locals_of(it) == locals,
            |it| hasher.hash_one(locals_of(it)),
        );
        let head = entry.or_insert(NONE).into_mut();
        let novelty = if *head == NONE { Novelty::NewLocals } else { Novelty::NewMessages };

        let (mut previous, mut current) = (NONE, *head);
        while let Some(&other) = records.get(current as usize) {
            self.comparisons += 1;
            if sites.subsumes(&other.cover(), &state) {
                return Novelty::Subsumed;
            } else if sites.subsumes(&state, &other.cover()) {
                // Skip the subsumed state only if it is at the same depth as the new state. If it
                // is closer to the start, still expand it, to keep counterexamples short.
                records[current as usize].is_redundant = current >= self.next_level;
                match records.get_mut(previous as usize) {
                    Some(previous) => previous.sibling = other.sibling,
                    None => *head = other.sibling,
                }
            } else {
                previous = current;
            }
            current = other.sibling;
        }
        records.push(Record {
            sites: state.sites,
            duplicates: state.duplicates,
            is_redundant: false,
            parent: parent.unwrap_or(NONE),
            sibling: *head,
        });
        *head = records.len() as u32 - 1;
        novelty
    }

    /// Takes the next state from the queue, with its number.
    pub(super) fn next_to_expand(&mut self) -> Option<(u32, Cover)> {
        let number = (self.next..self.len()).find(|it| !self.records[*it as usize].is_redundant)?;
        self.next = number + 1;
        if number >= self.next_level {
            self.next_level = self.len();
        }
        Some((number, self.records[number as usize].cover()))
    }

    /// One state for each combination of local states, in the order of their discovery. The state
    /// has the largest budget of duplicates with which its combination occurs.
    pub(super) fn combinations(&self) -> impl Iterator<Item = Cover> {
        let record = |number: u32| &self.records[number as usize];
        let sibling = |number: &u32| Some(record(*number).sibling).filter(|it| *it != NONE);
        let richest = |head: &u32| {
            std::iter::successors(Some(*head), sibling).max_by_key(|it| record(*it).duplicates)
        };
        let mut numbers = Vec::from_iter(self.antichains.iter().filter_map(richest));
        numbers.sort_unstable();
        numbers.into_iter().map(move |it| record(it).cover())
    }

    /// The states from an initial one to the one that was recorded last.
    pub(super) fn path_to_latest(&self) -> Vec<Cover> {
        let parent = |it: &&Record| self.records.get(it.parent as usize);
        let backwards = std::iter::successors(self.records.last(), parent);
        let mut path = Vec::from_iter(backwards.map(Record::cover));
        path.reverse();
        path
    }
}
