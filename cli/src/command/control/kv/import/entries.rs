//! Collects the entries and warnings of an import. Fails as soon as the entries exceed the map's
//! capacity.

use std::collections::HashMap;
use std::fmt::{self, Display};

use anyhow::{Context, Result, bail, ensure};
use rumormill_agent::protocol::map::Entry;
use rumormill_agent::protocol::map::import::Warnings;

/// The position of an entry in the input, counted from 1.
#[derive(Clone, Copy)]
pub(super) enum Position {
    Line(usize),
    /// The index in a JSON array, whose elements may all be in one line.
    Entry(usize),
}

pub(super) struct Entries {
    entries: Vec<Entry>,
    positions: HashMap<String, Position>,
    /// How many bytes of the map's capacity the entries need.
    size: u64,
    capacity: u64,
    warnings: Warnings,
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

    pub(super) fn warn(&mut self, subject: impl Display, text: &str) {
        self.warnings.add(subject, text);
    }

    pub(super) fn warn_in_general(&mut self, text: &str) {
        self.warnings.add_general(text);
    }

    /// The entries and the warnings.
    pub(super) fn finish(self) -> (Vec<Entry>, Vec<String>) {
        (self.entries, self.warnings.into_lines())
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
