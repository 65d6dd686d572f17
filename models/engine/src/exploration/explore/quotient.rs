//! Helpers for a search that merges equivalent states, such as states that differ only in the names
//! of interchangeable nodes.
//!
//! The resulting *quotient graph* has one state for each equivalence *class*. That state is the
//! *representative* of the class.
//!
//! This reduction is sound only if no predicate distinguishes two states of one class. This module
//! checks that, merges the transitions into a class, and counts the unreduced states.

use num_traits::CheckedAdd;

use super::{ExploreError, Graph, Query};
use crate::Weight;
use crate::world::{Engine, Successors, WorldError};

/// The values of the predicates in the representative of a class. All other states of the class
/// must give the same values.
pub(super) struct ClassMarks<'a> {
    pub(super) representative: &'a [u8],
    /// One bit for each predicate, set if the predicate holds.
    pub(super) marks: u64,
}

impl ClassMarks<'_> {
    /// Checks that no predicate changes when two interchangeable nodes of the representative swap
    /// names. To save time, this tries only a small set of swaps, from which every renaming can be
    /// composed.
    pub(super) fn check_swapped(&self, query: &Query<'_>) -> Result<(), ExploreError> {
        let others = query.engine.swapped(self.representative)?;
        others.iter().try_for_each(|other| self.check(query, other))
    }

    /// Checks that each predicate has the same value in the representative and in `other`, a state
    /// of the same class. This includes the world's `stop` predicate, which ends runs.
    pub(super) fn check(&self, query: &Query<'_>, other: &[u8]) -> Result<(), ExploreError> {
        if other == self.representative {
            return Ok(());
        }
        let marks = (query.marks)(other);
        if marks != self.marks {
            let index = (marks ^ self.marks).trailing_zeros() as usize;
            return Err(ExploreError::Distinguishes(query.properties[index].name));
        }
        if query.engine.stops_at(other) != query.engine.stops_at(self.representative) {
            return Err(ExploreError::EndDistinguishes);
        }
        Ok(())
    }
}

/// Merges the random outcomes of one action that lead to the same class, and adds their
/// probabilities.
pub(super) fn merge(outcomes: &mut Vec<(u32, Weight)>) -> Result<(), WorldError> {
    outcomes.sort_unstable_by_key(|(target, _)| *target);
    let mut merged: Vec<(u32, Weight)> = Vec::with_capacity(outcomes.len());
    for (target, weight) in outcomes.drain(..) {
        match merged.last_mut() {
            Some((last, sum)) if *last == target => {
                *sum = sum.checked_add(&weight).ok_or(WorldError::Probability)?;
            }
            _ => merged.push((target, weight)),
        }
    }
    *outcomes = merged;
    Ok(())
}

/// The numbers of states and transitions of the unreduced graph.
pub(super) fn unreduced_size(engine: &Engine, graph: &Graph) -> Result<(u128, u128), WorldError> {
    let (mut states, mut transitions) = (0, 0);
    let mut successors = Successors::default();
    for state in (0..graph.states()).map(|number| graph.state(number)) {
        let size = engine.class_of(state)?.size;
        engine.expand(state, &mut successors)?;
        let outcomes =
            successors.choices().map(|choice| successors.outcomes(choice).count() as u128);
        states += size;
        transitions += size * outcomes.sum::<u128>();
    }
    Ok((states, transitions))
}
