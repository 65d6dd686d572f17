//! Formats keys and values so that they are harmless on a terminal.

use std::fmt::Write;

use anyhow::Result;
use rumormill::agent::protocol::map::{Entry, Item};
use rumormill::agent::protocol::text::is_harmless;
use serde::Serialize;

use crate::command::numbers::counted;
use crate::command::output::{printable, shorten};

/// A key, a tab and the beginning of the value. A key has no tab.
pub(super) fn row(Item { entry, owner, .. }: &Item) -> String {
    let value = entry.text().map_or_else(|| binary(entry), shorten);
    let owner = owner.as_ref().and_then(|owner| owner.split('#').next());
    let owner = owner.map(|owner| format!("\t(ephemeral, of {owner})")).unwrap_or_default();
    format!("{}\t{value}{owner}", printable(entry.key()))
}

/// A whole value, with its line breaks.
pub(super) fn value(entry: &Entry) -> String {
    match entry.text() {
        Some(text) => text.lines().map(printable).collect::<Vec<_>>().join("\n"),
        None => format!("{}; redirect the output to get them", binary(entry)),
    }
}

fn binary(entry: &Entry) -> String {
    format!("({} of binary data)", counted(entry.value().len(), "byte", "bytes"))
}

/// One line of JSON, with escapes for what a terminal would interpret.
pub(super) fn json(document: &impl Serialize) -> Result<String> {
    let line = serde_json::to_string(document)?;
    if line.is_ascii() {
        return Ok(line);
    }
    let mut escaped = String::with_capacity(line.len());
    for c in line.chars() {
        match is_harmless(c) {
            true => escaped.push(c),
            false => write!(escaped, "\\u{:04x}", u32::from(c))?,
        }
    }
    Ok(escaped)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn every_format_is_harmless_and_json_is_lossless(
            key in "[a\u{202e}]{1,3}",
            text in "[a\u{1b}\u{9b}\u{2066}\r\n\t😀]{0,6}",
        ) {
            let item = Item { entry: Entry::new(key, text)?, timestamp: 0, owner: None };
            let json = json(&item.entry).expect("an object");
            let all = [&row(&item), &value(&item.entry).replace('\n', ""), &json];
            prop_assert!(all.iter().all(|text| text.chars().all(is_harmless)));
            prop_assert_eq!(serde_json::from_str::<Entry>(&json)?, item.entry);
        }
    }
}
