//! Reads settings from a TOML file.

use std::path::Path;

use anyhow::{Result, anyhow};
use toml::Spanned;
use toml::de::{DeTable, Error};

use super::renamed::Source;
use crate::command::support::text;

/// The maximum file size in bytes.
const LARGEST: u64 = 1 << 20;

/// Reads the settings in a file. The error has a line for each problem.
pub(super) fn read(path: &Path) -> Result<Source> {
    let text = text::read(path, LARGEST)?;
    DeTable::parse(&text).and_then(Source::of_table).map_err(|first| {
        let mut errors = errors(&text, first);
        errors.sort_by_key(start);
        // The first error in a line can cause the others.
        errors.dedup_by_key(|error| line(&text, error));
        let describe = |error| {
            let line = line(&text, &error);
            format!("cannot use {}: line {line}: {}", path.display(), words(error))
        };
        anyhow!(errors.into_iter().map(describe).collect::<Vec<_>>().join("\n"))
    })
}

/// Finds all errors in the text. Deserialisation stops at the first error, so each setting is
/// parsed separately.
fn errors(text: &str, first: Error) -> Vec<Error> {
    let (table, unreadable) = DeTable::parse_recoverable(text);
    if !unreadable.is_empty() {
        return unreadable;
    }
    let whole = table.span();
    let read = |setting| {
        let alone = Spanned::new(whole.clone(), DeTable::from_iter([setting]));
        Source::of_table(alone)
    };
    let settings = table.into_inner().into_iter();
    let errors: Vec<_> = settings.filter_map(|setting| read(setting).err()).collect();
    // If every setting is valid on its own, two settings must conflict. Report the original error.
    if errors.is_empty() { vec![first] } else { errors }
}

/// The offset of the error in the text.
fn start(error: &Error) -> usize {
    error.span().map_or(0, |span| span.start)
}

/// The line number of the error.
fn line(text: &str, error: &Error) -> usize {
    text.get(..start(error)).unwrap_or_default().matches('\n').count() + 1
}

/// The error message without the quoted source.
fn words(mut error: Error) -> String {
    error.set_input(None);
    error.to_string().trim_end().replace('\n', ", ")
}
