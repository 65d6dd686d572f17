//! Writes an export so that a truncated one cannot be imported.
//!
//! JSON lines have no end marker. Until the export has succeeded, the output therefore always ends
//! in the middle of an entry, which an import refuses.

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;
use std::sync::Once;

use anyhow::Result;
use rumormill_agent::protocol::line;
use rumormill_agent::protocol::map::Item;
use rumormill_agent::protocol::text::escape;

use crate::command::support::output::{ATOMIC, unless_closed};
use crate::command::support::signals::{exit_interrupted, on_signal};

/// Records whether any output has been written. If a signal arrives before the first write, the
/// signal handler writes an unfinished entry, because empty output would pass for a valid export of
/// an empty map.
static BEGUN: Once = Once::new();

pub(super) struct Lines {
    /// Unbuffered standard output. Line buffering would make every write end with a complete entry.
    file: File,
    held_back: String,
    has_entry: bool,
}

/// Writing to standard output has failed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(super) struct Unwritable(#[from] io::Error);

/// Runs `export`, and prints the items that it adds. Stops early if the reader, such as `head`,
/// closes the pipe.
pub(super) async fn print(export: impl AsyncFnOnce(&mut Lines) -> Result<()>) -> Result<()> {
    on_signal(|| {
        BEGUN.call_once(|| {
            let _exits_anyway = io::stdout().write_all(unfinished_entry().as_bytes());
            exit_interrupted()
        });
        exit_interrupted()
    })?;
    let file = io::stdout().as_fd().try_clone_to_owned()?.into();
    let mut lines = Lines { file, held_back: String::new(), has_entry: false };
    match export(&mut lines).await.map_err(anyhow::Error::downcast) {
        Ok(()) => lines.finish("").or_else(unless_closed),
        Err(Ok(Unwritable(error))) => unless_closed(error),
        Err(Err(error)) => {
            let _has_failed_anyway = lines.finish(unfinished_entry());
            Err(error)
        }
    }
}

impl Lines {
    /// Adds an entry to the export, unless it is ephemeral.
    pub(super) fn add(&mut self, item: &Item) -> Result<(), Unwritable> {
        if item.owner.is_none() {
            self.push(&escape(line(&item.entry)))?;
            self.has_entry = true;
        }
        Ok(())
    }

    pub(super) fn has_entry(&self) -> bool {
        self.has_entry
    }

    fn push(&mut self, text: &str) -> io::Result<()> {
        self.held_back += text;
        let mut written = 0;
        while let Some(chunk) = unfinished_chunk(&self.held_back[written..]) {
            self.write(chunk)?;
            written += chunk.len();
        }
        self.held_back.drain(..written);
        Ok(())
    }

    fn finish(mut self, last: &str) -> io::Result<()> {
        self.push(last)?;
        self.write(&self.held_back)
    }

    fn write(&self, text: &str) -> io::Result<()> {
        BEGUN.call_once(|| ());
        (&self.file).write_all(text.as_bytes())
    }
}

/// The incomplete entry that ends a failed export. A terminal needs none, since nobody imports from
/// it.
fn unfinished_entry() -> &'static str {
    if io::stdout().is_terminal() { "" } else { "{\n" }
}

/// Returns the longest prefix of `lines` that fits into one atomic pipe write and ends in the
/// middle of an entry. Returns `None` if all of `lines` fits into one such write.
fn unfinished_chunk(lines: &str) -> Option<&str> {
    if lines.len() <= ATOMIC {
        return None;
    }
    let mut cuts = (1..=ATOMIC).rev().filter_map(|at| lines.split_at_checked(at));
    cuts.find(|(chunk, rest)| !chunk.ends_with('\n') && !rest.starts_with('\n')).map(|it| it.0)
}

#[cfg(test)]
mod tests {
    use rumormill_agent::protocol::map::Entry;
    use rumormill_agent::protocol::map::import::{ImportError, LineError, parse};

    use super::*;

    #[test]
    fn a_chunk_is_refused_wherever_the_lines_end() -> Result<()> {
        for length in ATOMIC - 60..ATOMIC {
            let first = line(&Entry::new("a", "}".repeat(length))?);
            let lines = first + &line(&Entry::new("b", "€".repeat(30))?);
            let chunk = unfinished_chunk(&lines).expect("they are longer");
            let imported = parse(chunk.as_bytes());
            assert!(matches!(imported, Err(ImportError::Line(_, LineError::Unfinished))));
        }
        Ok(())
    }
}
