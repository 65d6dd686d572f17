//! The ranges that an anti-entropy pass still has to compare, and its queries in flight.
//!
//! The queries form a sliding window. All ranges are disjoint, so the answers can be applied in any
//! order.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use serde::{Deserialize, Serialize};

use crate::protocols::map::message::Table;
use crate::protocols::map::tree::Range;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub(super) struct Pipeline {
    pub(super) table: Table,
    /// The stack of ranges that remain to be compared.
    pub(super) todo: Vec<Range>,
    /// The ranges of each query, from the oldest unanswered query to the latest query. An answered
    /// query has no ranges.
    pub(super) asked: VecDeque<Vec<Range>>,
    /// The maximum length of `asked`.
    pub(super) window: u8,
}

impl Pipeline {
    /// Begins to compare a whole table, with one query at a time.
    pub(super) fn new(table: Table) -> Self {
        Self { table, todo: Vec::from([Range::default()]), asked: VecDeque::new(), window: 1 }
    }

    pub(super) fn is_done(&self) -> bool {
        self.todo.is_empty() && self.asked.is_empty()
    }

    /// The most ranges that the next query should take, or `None` if no query is due. The free slots
    /// of the window share the ranges equally.
    pub(super) fn share(&self) -> Option<usize> {
        let slots = usize::from(self.window).saturating_sub(self.asked.len());
        (slots > 0 && !self.todo.is_empty()).then(|| self.todo.len().div_ceil(slots))
    }

    /// Whether the ranges fill less than half of the window.
    pub(super) fn lacks_ranges(&self) -> bool {
        self.todo.len() + self.asked.len() < usize::from(self.window / 2)
    }

    /// Takes the ranges of an unanswered query, if it has one range for each reply. `age` is the
    /// number of later queries.
    pub(super) fn take_asked(&mut self, age: u64, replies: usize) -> Option<Vec<Range>> {
        let ranges = self.asked.iter_mut().nth_back(age.try_into().ok()?)?;
        if ranges.is_empty() || ranges.len() != replies {
            return None;
        }
        let ranges = mem::take(ranges);
        while self.asked.front().is_some_and(Vec::is_empty) {
            self.asked.pop_front();
        }
        Some(ranges)
    }
}

/// The first two variants have one query in flight, and serialise as in stored traces of the suites.
#[derive(Serialize, Deserialize)]
enum Stored {
    Seen { todo: Vec<Range>, asked: Vec<Range> },
    Entries { todo: Vec<Range>, asked: Vec<Range> },
    Pipelined { table: Table, todo: Vec<Range>, asked: VecDeque<Vec<Range>>, window: u8 },
}

impl From<Pipeline> for Stored {
    fn from(Pipeline { table, todo, mut asked, window }: Pipeline) -> Self {
        if window != 1 || asked.len() != 1 {
            return Self::Pipelined { table, todo, asked, window };
        }
        let asked = mem::take(&mut asked[0]);
        match table {
            Table::Seen => Self::Seen { todo, asked },
            Table::Entries => Self::Entries { todo, asked },
        }
    }
}

impl From<Stored> for Pipeline {
    fn from(stored: Stored) -> Self {
        let single =
            |table, todo, asked| Self { table, todo, asked: VecDeque::from([asked]), window: 1 };
        match stored {
            Stored::Seen { todo, asked } => single(Table::Seen, todo, asked),
            Stored::Entries { todo, asked } => single(Table::Entries, todo, asked),
            Stored::Pipelined { table, todo, asked, window } => Self { table, todo, asked, window },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_query_in_flight_serialises_as_in_stored_traces() -> postcard::Result<()> {
        for table in [Table::Seen, Table::Entries] {
            let asked = Vec::from([Range { start: b"a".into(), end: None }]);
            let pipeline = Pipeline { asked: [asked.clone()].into(), ..Pipeline::new(table) };
            let stored = postcard::to_allocvec(&(table, &pipeline.todo, asked))?;
            assert_eq!(postcard::to_allocvec(&pipeline)?, stored);
            assert_eq!(postcard::from_bytes::<Pipeline>(&stored)?, pipeline);
        }
        Ok(())
    }
}
