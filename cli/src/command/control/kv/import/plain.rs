//! Parses the two formats of `rumormill kv import` that have one entry per line: `jsonl` (JSON
//! objects) and `plain` (`key=value`).

use anyhow::{Result, anyhow};
use rumormill_agent::protocol::map::import::{LineError, assignment, content, doubt, json};

use super::entries::{Entries, Position};
use super::format::Format;
use super::text::Text;

/// Reads one entry from each line. Without a `stated` format, the first entry decides it, and a
/// line that may be meant otherwise gets a warning.
pub(super) fn read(text: &mut Text<'_>, stated: Option<Format>, into: &mut Entries) -> Result<()> {
    let mut is_json = stated.map(|format| format == Format::Jsonl);
    while let Some(line) = text.line()? {
        let position = Position::Line(line.number);
        let Some(line) = content(&line.text) else { continue };
        if *is_json.get_or_insert(line.starts_with('{')) {
            into.add(position, json(line).map_err(Into::into))?;
            continue;
        }
        into.add(position, assignment(line).map_err(advise))?;
        if let (None, Some(doubt)) = (stated, doubt(line)) {
            into.warn(position, doubt);
        }
    }
    Ok(())
}

fn advise(error: LineError) -> anyhow::Error {
    match error {
        LineError::Invalid(_) | LineError::Mark => error.into(),
        error => anyhow!("{error}; for a .env file or CSV, add --format env or --format csv"),
    }
}
