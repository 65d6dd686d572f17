//! Computes how one sender changes the distribution of the number of informed nodes.
//!
//! A sender passes a rumor to a few random nodes, its *targets*. The analyses in `lockstep` and
//! `infect_and_die` apply this step once per sender.

use alloc::vec::Vec;

use super::{Group, Number};

/// An informed node that sends the rumor to its targets once.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Sender<T> {
    /// For each number of uninformed nodes, the probabilities that the sender reaches 0, 1, 2, … of
    /// them.
    hits: Vec<Vec<T>>,
}

impl<T: Number> Sender<T> {
    pub(super) fn new(cluster: &Group<T>) -> Self {
        Self { hits: cluster.hits(cluster.arrives()) }
    }

    /// Updates `informed`, the distribution of the number of informed nodes, after one more node
    /// has sent. Entries below the index `fewest` are skipped, and `fewest` must be at least 1.
    pub(super) fn send(&self, informed: &mut [T], fewest: usize) {
        for before in (fewest..informed.len()).rev() {
            let probability = core::mem::replace(&mut informed[before], T::from(0));
            let after = &mut informed[before..];
            let hits = &self.hits[after.len() - 1];
            for (after, &hit) in after.iter_mut().zip(hits) {
                *after = *after + probability * hit;
            }
        }
    }
}
