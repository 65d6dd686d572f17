//! The formats with one entry in each line: `jsonl` and `plain`.

use anyhow::{Result, anyhow};
use rumormill::agent::protocol::map::import::{LineError, assignment, content, json};

use super::entries::{Entries, Position};
use super::format::Format;
use super::text::Text;

const LIKE_CSV: &str = "this looks like CSV, but the key reaches to the first =; \
    choose with --format csv or --format plain";
const LIKE_ENV: &str = "this looks like a .env file, but the # and what follows belong to the value; \
    choose with --format env or --format plain";

/// Without a `stated` format, the first entry decides, and a line that looks like another format gets a warning.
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
        if let (None, Some(warning)) = (stated, resemblance(line)) {
            into.warn(position, warning);
        }
    }
    Ok(())
}

fn advise(error: LineError) -> anyhow::Error {
    match error {
        LineError::Invalid(error) => error.into(),
        error => anyhow!("{error}; for a .env file or CSV, add --format env or --format csv"),
    }
}

fn resemblance(line: &str) -> Option<&'static str> {
    let (key, value) = line.split_once('=')?;
    if key.contains([',', ';']) {
        return Some(LIKE_CSV);
    }
    (value.contains(" #") || value.contains("\t#")).then_some(LIKE_ENV)
}
