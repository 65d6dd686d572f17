//! Parses `.env` files, without expanding variables or running commands.

use adotenv::{Dialect, KeySyntax, ReferenceRules, parse_strict_with};
use anyhow::{Context, Result, anyhow, ensure};
use rumormill_agent::protocol::map::{Entry, import};
use rumormill_tokio::cluster::map::MAX_VALUE;

use super::entries::{Entries, Position};
use super::text::Text;
use crate::command::support::numbers::bytes;

/// Allows any key without whitespace, because keys of the map are often paths such as `flags/dark-mode`.
const DIALECT: Dialect = Dialect::PORTABLE.with_keys(KeySyntax::NonWhitespace);

/// The maximum size of a file in bytes, since the parser holds all of it. Escapes can double the size of a value.
const LARGEST: usize = 3 * MAX_VALUE;

const EXPECTED: &str = "expected KEY=value, without spaces, quotes or commas in the key";
const NOT_EXPANDED: &str = "the value refers to a variable or a command, and is stored as it is written; \
    if that is intended, put it in single quotes";

pub(super) fn read(text: &mut Text<'_>, into: &mut Entries) -> Result<()> {
    let mut source = String::new();
    while let Some(line) = text.line()? {
        source.extend([line.text.trim_end_matches(['\n', '\r']), "\n"]);
        ensure!(source.len() <= LARGEST, "it has more than {}; split it", bytes(LARGEST as u64));
    }
    let document = parse_strict_with(&source, DIALECT)
        .map_err(|error| anyhow!(error.message()).context(Position::Line(error.line())))?;
    let rules = ReferenceRules::COMPOSE.with_commands(true);
    for assignment in document.entries() {
        let position = Position::Line(assignment.line());
        into.add(position, entry(assignment))?;
        if assignment.references().iter().any(|it| it.is_eligible(rules)) {
            into.warn(position, NOT_EXPANDED);
        }
    }
    Ok(())
}

fn entry(assignment: adotenv::Entry<'_>) -> Result<Entry> {
    ensure!(!assignment.key().contains(['"', '\'', ',', ';']), EXPECTED);
    Ok(import::entry(assignment.key(), assignment.value().context(EXPECTED)?)?)
}
