//! `.env` files. Nothing is taken from the environment, and nothing is run.

use adotenv::{DiagnosticCode, Dialect, KeySyntax, Quote, parse_strict_with};
use anyhow::{Context, Result, anyhow, ensure};
use rumormill::agent::protocol::map::Entry;
use rumormill::agent::protocol::map::import::content;
use rumormill::cluster::map::MAX_VALUE;

use super::entries::{Entries, Position};
use super::shell;
use super::text::{Line, Text};
use crate::command::numbers::bytes;

/// Keys of the map are often paths, such as `flags/dark-mode`.
const DIALECT: Dialect = Dialect::PORTABLE.with_keys(KeySyntax::NonWhitespace);

/// The most text of an assignment. An escape takes two bytes for a byte of the value.
const LONGEST: usize = 3 * MAX_VALUE;

const EXPECTED: &str = "expected KEY=value, without spaces, quotes or commas in the key";
const AFTER_QUOTE: &str = "unexpected text after the closing quote; put the whole value within the quotes, \
    a space before a comment, and each assignment in its own line";
const COMMENT: &str = "this looks like a .env file, so the # and what follows are dropped as a comment; \
    quote the value to keep them, or confirm with --format env";

/// Whether a line begins an assignment.
pub(super) fn is_assignment(line: &str) -> bool {
    let Some((before, _)) = line.split_once('=') else { return false };
    matches!(before.split_whitespace().collect::<Vec<_>>()[..], [key] | ["export", key] if is_key(key))
}

/// Other characters are signs of another format.
fn is_key(key: &str) -> bool {
    !key.contains(['"', '\'', ',', ';'])
}

/// The parser keeps much about each line, so it gets one assignment at a time. If the format `is_guessed` from the
/// content, a comment that could be part of its value gets a warning.
pub(super) fn read(text: &mut Text<'_>, is_guessed: bool, into: &mut Entries) -> Result<()> {
    while let Some(line) = text.line()? {
        if content(&line.text).is_some() {
            let position = Position::Line(line.number);
            let entry =
                statement(&line, text).and_then(|it| entry(&it, position, is_guessed, into));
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

fn entry(
    statement: &str,
    position: Position,
    is_guessed: bool,
    into: &mut Entries,
) -> Result<Entry> {
    let document = parse_strict_with(statement, DIALECT).map_err(|error| match error.code() {
        DiagnosticCode::TrailingText => anyhow!(AFTER_QUOTE),
        _ => anyhow!(error.message()),
    })?;
    let assignment = document.entries().next().context(EXPECTED)?;
    let value = assignment.value().context(EXPECTED)?;
    let entry = Entry::new(assignment.key(), value.to_owned())?;
    if let Some(warning) = shell::difference(assignment) {
        into.warn(position, warning);
    }
    let is_quoted = matches!(assignment.quote(), Quote::Single | Quote::Double);
    if is_guessed && !is_quoted && assignment.inline_comment().is_some() {
        into.warn(position, COMMENT);
    }
    Ok(entry)
}
