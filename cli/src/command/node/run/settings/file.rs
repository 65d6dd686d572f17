//! Reads settings from a TOML file.

use std::path::Path;

use anyhow::{Result, anyhow};
use rumormill_tokio::cluster::Settings;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue, Deserializer, Error};

use super::agent::AgentSettings;
use super::renamed::Earlier;
use super::source::{Source, keys_of, values_of};
use crate::command::support::text;

/// The maximum file size in bytes.
const LARGEST: u64 = 1 << 20;

/// A top-level key of the file, and its value.
type Entry<'a> = (Spanned<DeString<'a>>, Spanned<DeValue<'a>>);

/// An error in the file.
struct Problem {
    offset: usize,
    message: String,
}

/// Reads the settings in a file. The error has a line for each problem.
pub(super) fn read(path: &Path) -> Result<Source> {
    let text = text::read(path, LARGEST)?;
    parse(&text).map_err(|mut problems| {
        problems.sort_by_key(|problem| problem.offset);
        // The first error in a line can cause the others.
        problems.dedup_by_key(|problem| problem.line(&text));
        let describe = |it: &Problem| {
            format!("cannot use {}: line {}: {}", path.display(), it.line(&text), it.message)
        };
        anyhow!(problems.iter().map(describe).collect::<Vec<_>>().join("\n"))
    })
}

/// Deserialisation stops at the first error, so each setting is read separately.
fn parse(text: &str) -> Result<Source, Vec<Problem>> {
    let (table, unreadable) = DeTable::parse_recoverable(text);
    if !unreadable.is_empty() {
        return Err(unreadable.into_iter().map(Problem::from).collect());
    }
    let mut source = Source::default();
    let mut problems = Vec::new();
    for entry in table.into_inner() {
        let key = entry.0.get_ref().to_string();
        match value_of(&key, entry) {
            // An empty list overrides nothing, since the file is the lowest source. It must not conflict with the same
            // list under its other name, either.
            Ok(Value::Array(items)) if items.is_empty() => {}
            Ok(value) => _ = source.0.insert(key, value),
            Err(problem) => problems.push(problem),
        }
    }
    if problems.is_empty() { Ok(source) } else { Err(problems) }
}

/// Reads an entry with the structure that has its key.
fn value_of(key: &String, entry: Entry<'_>) -> Result<Value, Problem> {
    let current = [keys_of::<Settings>(), keys_of::<AgentSettings>()];
    match &current {
        [node, _] if node.contains(key) => value_in::<Settings>(key, entry),
        [_, agent] if agent.contains(key) => value_in::<AgentSettings>(key, entry),
        _ if keys_of::<Earlier>().contains(key) => value_in::<Earlier>(key, entry),
        _ => {
            let known = current.concat().join("`, `");
            let message = format!("unknown field `{key}`, expected one of `{known}`");
            Err(Problem { offset: entry.0.span().start, message })
        }
    }
}

/// The canonical form of an entry's value, as a field of `T`.
fn value_in<T: Serialize + DeserializeOwned>(
    key: &str,
    entry: Entry<'_>,
) -> Result<Value, Problem> {
    let alone = Spanned::new(entry.0.span(), DeTable::from_iter([entry]));
    let settings = T::deserialize(Deserializer::from(alone))?;
    let mut values = values_of(&settings).expect("the paths of a text file are valid UTF-8");
    Ok(values.remove(key).unwrap_or_default())
}

impl Problem {
    fn line(&self, text: &str) -> usize {
        text.get(..self.offset).unwrap_or_default().matches('\n').count() + 1
    }
}

impl From<Error> for Problem {
    fn from(mut error: Error) -> Self {
        // Leave out the quoted source.
        error.set_input(None);
        let offset = error.span().map_or(0, |span| span.start);
        Self { offset, message: error.to_string().trim_end().replace('\n', ", ") }
    }
}
