//! Compares documents with `fields.txt`, and metrics with `metrics.txt`.

use std::collections::BTreeSet;

use serde_json::Value;

/// Each line has a path, which begins with the name of a document, and a JSON type.
const FIELDS: &str = include_str!("fields.txt");

/// The `# TYPE` line of each metric, and the beginning of each series.
const METRICS: &str = include_str!("metrics.txt");

/// Asserts that the document has all fields that `fields.txt` lists under this name.
#[track_caller]
pub(super) fn has_every_field(name: &str, document: &Value) {
    let mut found = BTreeSet::new();
    collect(document, name, &mut found);
    let is_of_it =
        |line: &&str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['.', '[', ' ']));
    let released: Vec<_> = FIELDS.lines().filter(is_of_it).collect();
    let missing: Vec<_> = released.iter().filter(|&&line| !found.contains(line)).collect();
    assert!(!released.is_empty() && missing.is_empty(), "{name} lacks {missing:#?}");
}

/// Adds the path and the type of a value, and of all that is in it; `null` has no type.
fn collect(value: &Value, path: &str, fields: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => return,
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(items) => {
            items.iter().for_each(|item| collect(item, &format!("{path}[]"), fields));
            "list"
        }
        Value::Object(members) => {
            for (name, value) in members {
                collect(value, &format!("{path}.{name}"), fields);
            }
            "object"
        }
    };
    fields.insert(format!("{path} {kind}"));
}

/// The lines of `metrics.txt` that a scrape lacks.
pub(super) fn missing_metrics(scraped: &str) -> Vec<&'static str> {
    let is_missing = |listed: &&str| !scraped.lines().any(|line| line.starts_with(listed));
    METRICS.lines().filter(is_missing).collect()
}
