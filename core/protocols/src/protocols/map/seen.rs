//! The set of writes that a replica of the map has seen. The replica ignores any write in this set,
//! so a deleted value cannot return.
//!
//! A write is identified by a *dot*: its writer and a counter. The set is stored as intervals of
//! counters per writer.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::protocols::map::LAST;
use crate::protocols::map::entry::{DOT, Dot};
use crate::protocols::map::tree::{Item, Tree, fingerprint};

/// Consecutive dots of one writer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Interval {
    first: [u8; DOT],
    next: u64,
}

impl Interval {
    /// The length of an encoded interval.
    pub const LENGTH: usize = DOT + 8;

    /// Reads an [encoded](Self::encode) interval; `None` if the bytes are invalid.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (first, next) = bytes.split_first_chunk()?;
        let interval = Self { first: *first, next: u64::from_be_bytes(next.try_into().ok()?) };
        (interval.first().counter < interval.next && interval.next <= LAST).then_some(interval)
    }

    /// Encodes the first dot and the counter after the last. Byte order equals interval order.
    #[must_use]
    pub fn encode(&self) -> [u8; Self::LENGTH] {
        let mut bytes = [0; Self::LENGTH];
        bytes[..DOT].copy_from_slice(&self.first);
        bytes[DOT..].copy_from_slice(&self.next.to_be_bytes());
        bytes
    }

    /// The first write of the interval.
    pub fn first(&self) -> Dot {
        Dot::read(&self.first)
    }

    /// The counter after the last dot.
    pub fn end(&self) -> u64 {
        self.next
    }

    fn len(&self) -> u64 {
        self.next - self.first().counter
    }

    /// Whether this interval overlaps or adjoins `later`, which must not begin before it.
    fn reaches(&self, later: &Self) -> bool {
        self.first().writer == later.first().writer && self.next >= later.first().counter
    }
}

impl From<Dot> for Interval {
    fn from(dot: Dot) -> Self {
        Self { first: dot.to_bytes(), next: dot.counter + 1 }
    }
}

impl Item for Interval {
    fn key(&self) -> &[u8] {
        &self.first
    }

    fn fingerprint(&self) -> u128 {
        fingerprint(&self.encode())
    }
}

impl fmt::Debug for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Dot { writer, counter } = self.first();
        write!(f, "{writer:x}:{counter}..{}", self.next)
    }
}

/// A set of dots. It needs one interval per writer, plus one per gap in that writer's counters. A
/// node is a new writer after each restart. Deleted keys need no extra space.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Seen {
    /// The intervals. No two overlap or adjoin, so equal sets have equal intervals.
    pub(super) intervals: Tree<Interval>,
    dots: u64,
}

impl Seen {
    /// Whether the dot is in the set.
    #[must_use]
    pub fn contains(&self, dot: Dot) -> bool {
        self.next(dot) > dot.counter
    }

    /// The first counter of this writer that is not in the set.
    #[must_use]
    pub fn prefix(&self, writer: u128) -> u64 {
        self.next(Dot { writer, counter: 0 })
    }

    /// The set's intervals, in order.
    pub fn intervals(&self) -> impl Iterator<Item = &Interval> {
        self.intervals.iter()
    }

    /// Whether all dots of the interval are in the set.
    pub(super) fn covers(&self, interval: &Interval) -> bool {
        self.next(interval.first()) >= interval.next
    }

    pub(super) fn len(&self) -> usize {
        self.intervals.len()
    }

    /// The number of dots, modulo 2⁶⁴.
    pub fn dots(&self) -> u64 {
        self.dots
    }

    /// Finds the last interval of the dot's writer that begins at or before `dot`. Returns its
    /// exclusive end, or 0 if there is no such interval.
    pub fn next(&self, dot: Dot) -> u64 {
        let interval = self.intervals.at_or_before(&dot.to_bytes());
        interval.filter(|it| it.first().writer == dot.writer).map_or(0, |it| it.next)
    }

    pub(super) fn insert(&mut self, mut new: Interval) {
        if let Some(before) = self.intervals.at_or_before(&new.first).filter(|it| it.reaches(&new))
        {
            if before.next >= new.next {
                return;
            }
            new.first = before.first;
        }
        while let Some(after) = self.after(&new).filter(|after| new.reaches(after)) {
            new.next = new.next.max(after.next);
            self.intervals.remove(&after.first);
            self.dots = self.dots.wrapping_sub(after.len());
        }
        let replaced = self.intervals.insert(new).map_or(0, |it| it.len());
        self.dots = self.dots.wrapping_add(new.len() - replaced);
    }

    fn after(&self, interval: &Interval) -> Option<Interval> {
        self.intervals.from(&interval.first).find(|it| it.first > interval.first).copied()
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn intervals_behave_as_a_set_of_dots(
            intervals in prop::collection::vec((0..3_u128, 0..30_u64, 1..6_u64), 0..20),
        ) {
            let (mut seen, mut dots) = (Seen::default(), BTreeSet::new());
            for (writer, counter, length) in intervals {
                seen.insert(Interval { next: counter + length, ..Dot { writer, counter }.into() });
                dots.extend((counter..counter + length).map(|counter| Dot { writer, counter }));
            }
            for (writer, counter) in (0..4).flat_map(|writer| (0..40).map(move |it| (writer, it))) {
                let dot = Dot { writer, counter };
                prop_assert_eq!(seen.contains(dot), dots.contains(&dot));
            }
            let mut one_by_one = Seen::default();
            dots.iter().rev().for_each(|dot| one_by_one.insert((*dot).into()));
            prop_assert_eq!(seen.dots(), dots.len() as u64);
            prop_assert_eq!(seen, one_by_one);
        }
    }
}
