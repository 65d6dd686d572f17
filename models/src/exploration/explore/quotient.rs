//! Exploration of the quotient graph, whose states are equivalence classes.

use num_traits::CheckedAdd;

use super::{ExploreError, Graph, Query};
use crate::Weight;
use crate::world::{Engine, Successors, WorldError};

/// The predicates that hold in a class's representative; they must hold in its other states too.
pub(super) struct ClassMarks<'a> {
    pub(super) representative: &'a [u8],
    pub(super) marks: u64,
}

impl ClassMarks<'_> {
    /// Compares them with those that hold after two interchangeable nodes are swapped, for each
    /// generating swap.
    pub(super) fn check_swapped(&self, query: &Query<'_>) -> Result<(), ExploreError> {
        let others = query.engine.swapped(self.representative)?;
        others.iter().try_for_each(|other| self.check(query, other))
    }

    /// Compares them with those that hold in another state of the class.
    pub(super) fn check(&self, query: &Query<'_>, other: &[u8]) -> Result<(), ExploreError> {
        if other == self.representative {
            return Ok(());
        }
        let marks = (query.marks)(other);
        if marks != self.marks {
            let place = (marks ^ self.marks).trailing_zeros() as usize;
            return Err(ExploreError::Distinguishes(query.claims[place].name));
        }
        if query.engine.stops_at(other) != query.engine.stops_at(self.representative) {
            return Err(ExploreError::EndDistinguishes);
        }
        Ok(())
    }
}

/// Merges the outcomes of one choice that lead to the same class.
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
pub(super) fn whole(engine: &Engine, graph: &Graph) -> Result<(u128, u128), WorldError> {
    let (mut states, mut transitions) = (0, 0);
    let mut ways = Successors::default();
    for state in (0..graph.states()).map(|number| graph.state(number)) {
        let size = engine.class_of(state)?.size;
        engine.expand(state, &mut ways)?;
        let outcomes = ways.choices().map(|choice| ways.outcomes(choice).count() as u128);
        states += size;
        transitions += size * outcomes.sum::<u128>();
    }
    Ok((states, transitions))
}
