//! Collects the entries of an input, as long as they can fit into the map, and the warnings about it.

use std::collections::HashMap;
use std::fmt::{self, Display};

use anyhow::{Context, Result, bail, ensure};
use rumormill::agent::protocol::map::Entry;

use crate::command::numbers::count;

/// Where an entry is in the input, from 1.
#[derive(Clone, Copy)]
pub(super) enum Position {
    Line(usize),
    /// In a JSON array, which may have only one line.
    Entry(usize),
}

pub(super) struct Entries {
    entries: Vec<Entry>,
    positions: HashMap<String, Position>,
    /// What the entries take of the map's capacity, and the most that they may take.
    size: u64,
    capacity: u64,
    warnings: Vec<Warning>,
}

/// What applies to one or more parts of the input.
struct Warning {
    text: &'static str,
    first: String,
    others: usize,
}

impl Entries {
    pub(super) fn within(capacity: u64) -> Self {
        let (entries, positions, warnings) = Default::default();
        Self { entries, positions, size: 0, capacity, warnings }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Adds what was read at a position. An error names the position.
    pub(super) fn add(&mut self, position: Position, entry: Result<Entry>) -> Result<()> {
        entry.and_then(|entry| self.insert(position, entry)).context(position)
    }

    fn insert(&mut self, position: Position, entry: Entry) -> Result<()> {
        if let Some(first) = self.positions.insert(entry.key().into(), position) {
            bail!("{first} has the same key; remove one of them");
        }
        self.size += entry.size();
        let Self { size, capacity, .. } = *self;
        ensure!(
            size <= capacity,
            "the keys up to here would take {size} of {capacity} bytes; raise --map-capacity on all nodes"
        );
        self.entries.push(entry);
        Ok(())
    }

    /// Each text is reported once, with its first subject. No warning quotes a value, which may be a secret.
    pub(super) fn warn(&mut self, subject: impl Display, text: &'static str) {
        match self.warnings.iter_mut().find(|warning| warning.text == text) {
            Some(warning) => warning.others += 1,
            None => self.warnings.push(Warning { text, first: subject.to_string(), others: 0 }),
        }
    }

    /// The entries and the warnings.
    pub(super) fn finish(self) -> (Vec<Entry>, Vec<String>) {
        let warnings = self.warnings.iter().map(|Warning { text, first, others }| match *others {
            0 => format!("{first}: {text}"),
            others => format!("{first} and {} more: {text}", count(others)),
        });
        (self.entries, warnings.collect())
    }
}

impl Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Line(number) => write!(f, "line {number}"),
            Self::Entry(number) => write!(f, "entry {number}"),
        }
    }
}
