//! Parses the output of `consul kv export` for `rumormill kv import`. Consul represents a folder as a key
//! that ends with `/`, which is imported like any other key.

use anyhow::{Result, ensure};
use rumormill_agent::protocol::map::Entry;
use serde::Deserialize;

use super::entries::{Entries, Position};
use super::json::{Document, base64};
use super::text::Text;

const FLAGS: &str = "the flags are not imported, since the map has none";
const SCOPE: &str = "the namespace and the partition are not imported, since the map has none";

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with key, flags and value")]
struct Pair {
    key: String,
    flags: Option<u64>,
    value: Option<String>,
    namespace: Option<String>,
    partition: Option<String>,
}

pub(super) fn read(text: &mut Text<'_>, is_stated: bool, into: &mut Entries) -> Result<()> {
    let mut add = |pair: Pair| {
        let key = format_args!("key `{}`", pair.key);
        if pair.flags.is_some_and(|flags| flags != 0) {
            into.warn(key, FLAGS);
        }
        let mut scopes = pair.namespace.iter().chain(&pair.partition);
        if scopes.any(|scope| !matches!(&scope[..], "" | "default")) {
            into.warn(key, SCOPE);
        }
        into.add(Position::Entry(into.len() + 1), pair.entry(is_stated))
    };
    let document = Document::default();
    document.read(text, document.array(&mut add))
}

impl Pair {
    fn entry(&self, is_stated: bool) -> Result<Entry> {
        // Unless the user has stated the format, require `flags`, the only field that identifies a
        // Consul export. Otherwise the plain values of a similar JSON file, such as `true`, would
        // be wrongly decoded as base64.
        ensure!(
            is_stated || self.flags.is_some(),
            "it has no `flags`, so Consul has not written it; if the values are in base64, add --format consul"
        );
        Ok(Entry::new(&self.key, base64("value", self.value.as_deref())?)?)
    }
}
