//! `.env` files. Nothing is taken from the environment, and nothing is run.

use adotenv::{DiagnosticCode, Dialect, KeySyntax, Quote, ReferenceRules, parse_strict_with};
use anyhow::{Context, Result, anyhow, ensure};
use rumormill::agent::protocol::map::Entry;
use rumormill::agent::protocol::map::import::content;
use rumormill::cluster::map::MAX_VALUE;

use super::entries::{Entries, Position};
use super::text::{Line, Text};
use crate::command::numbers::bytes;

/// Keys of the map are often paths, such as `flags/dark-mode`.
const DIALECT: Dialect = Dialect::PORTABLE.with_keys(KeySyntax::NonWhitespace);

/// The most text of an assignment. An escape takes two bytes for a byte of the value.
const LONGEST: usize = 3 * MAX_VALUE;

const EXPECTED: &str = "expected KEY=value, without spaces, quotes or commas in the key";
const NOT_EXPANDED: &str = "the value refers to a variable or a command, and is stored as it is written; \
    if that is intended, put it in single quotes";

/// Whether a line begins an assignment.
pub(super) fn is_assignment(line: &str) -> bool {
    let Some((before, _)) = line.split_once('=') else { return false };
    matches!(before.split_whitespace().collect::<Vec<_>>()[..], [key] | ["export", key] if is_key(key))
}

/// Other characters are signs of another format.
fn is_key(key: &str) -> bool {
    !key.contains(['"', '\'', ',', ';'])
}

/// The parser keeps much about each line, so it gets one assignment at a time.
pub(super) fn read(text: &mut Text<'_>, into: &mut Entries) -> Result<()> {
    while let Some(line) = text.line()? {
        if content(&line.text).is_some() {
            let position = Position::Line(line.number);
            let entry = statement(&line, text).and_then(|it| entry(&it, position, into));
            into.add(position, entry)?;
        }
    }
    Ok(())
}

/// A line, and those that belong to its quoted value.
fn statement(first: &Line, text: &mut Text<'_>) -> Result<String> {
    let normal = |line: &Line| line.text.trim_end_matches(['\n', '\r']).to_owned() + "\n";
    let too_long = || format!("the value has more than {}", bytes(MAX_VALUE as u64));
    let mut statement = normal(first).trim_start_matches('\u{feff}').to_owned();
    ensure!(statement.len() <= LONGEST, too_long());
    ensure!(is_assignment(&statement), EXPECTED);
    let quote = statement.chars().find(|c| matches!(c, '"' | '\'')).unwrap_or('"');
    let mut is_open = is_unterminated(&statement);
    while is_open && let Some(line) = text.line()? {
        let line = normal(&line);
        statement += &line;
        ensure!(statement.len() <= LONGEST, "{}; is its quote closed?", too_long());
        is_open = !line.contains(quote) || is_unterminated(&format!("KEY={quote}{line}"));
    }
    ensure!(!is_open, "the quote is never closed");
    Ok(statement)
}

fn is_unterminated(statement: &str) -> bool {
    parse_strict_with(statement, DIALECT)
        .is_err_and(|error| error.code() == DiagnosticCode::UnterminatedQuote)
}

fn entry(statement: &str, position: Position, into: &mut Entries) -> Result<Entry> {
    let document = parse_strict_with(statement, DIALECT).map_err(|it| anyhow!(it.message()))?;
    let assignment = document.entries().next().context(EXPECTED)?;
    let value = assignment.value().context(EXPECTED)?;
    let entry = Entry::new(assignment.key(), value.to_owned())?;
    let rules = ReferenceRules::COMPOSE.with_commands(true);
    let has_backticks = assignment.quote() != Quote::Single && value.matches('`').count() > 1;
    if has_backticks || assignment.references().iter().any(|it| it.is_eligible(rules)) {
        into.warn(position, NOT_EXPANDED);
    }
    Ok(entry)
}
