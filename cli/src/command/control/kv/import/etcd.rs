//! Parses the output of `etcdctl get -w json` for `rumormill kv import`. Revisions are not
//! imported.

use std::fmt;

use anyhow::{Result, anyhow, ensure};
use rumormill_agent::protocol::map::Entry;
use rumormill_agent::protocol::text::beginning;
use serde::Deserialize;
use serde::de::{self, DeserializeSeed, IgnoredAny, MapAccess, Visitor};
use serde_json::Value;

use super::entries::{Entries, Position};
use super::json::{Array, Document, base64};
use super::text::Text;

const LEASE: &str = "the lease is not imported, so the key never expires";
const MORE: &str = "etcd has more keys than this export; export without --limit to get all of them";
const NO_VALUES: &str = "no key has a value, as after --keys-only";

#[derive(Deserialize)]
#[serde(expecting = "an object with key and value")]
struct Pair {
    key: String,
    value: Option<String>,
    /// A number, which the HTTP gateway of etcd writes as a string.
    lease: Option<Value>,
}

#[derive(Deserialize)]
#[serde(field_identifier, rename_all = "lowercase")]
enum Field {
    Header,
    Kvs,
    More,
    Count,
}

/// A visitor for an etcd response. It passes each key-value pair to a callback, and returns whether
/// etcd has truncated the result.
struct Response<'a>(Array<'a, Pair>);

pub(super) fn read(text: &mut Text<'_>, is_stated: bool, into: &mut Entries) -> Result<()> {
    let mut has_values = false;
    let mut add = |pair: Pair| {
        has_values |= pair.value.is_some();
        let entry = pair.entry();
        if let Ok(entry) = &entry
            && pair.lease.is_some_and(|lease| lease != 0 && lease != "0")
        {
            into.warn(format_args!("key `{}`", entry.key()), LEASE);
        }
        into.add(Position::Entry(into.len() + 1), entry)
    };
    let document = Document::default();
    if document.read(text, Response(document.array(&mut add)))? {
        into.warn_in_general(MORE);
    }
    // An export without any values is ambiguous: it may list only keys, but etcd also omits empty
    // values.
    if !has_values && into.len() > 0 {
        ensure!(is_stated, "{NO_VALUES}; to import empty values, add --format etcd");
        into.warn_in_general(NO_VALUES);
    }
    Ok(())
}

impl Pair {
    fn entry(&self) -> Result<Entry> {
        let key = base64("key", Some(&self.key))?;
        let value = base64("value", self.value.as_deref())?;
        let quoted = || beginning(key.escape_ascii().to_string().as_bytes());
        let text = str::from_utf8(&key).map_err(|_| {
            anyhow!("the key `{}` is not UTF-8; export a prefix that excludes it", quoted())
        })?;
        Entry::new(text, value).map_err(|error| anyhow!("key `{}`: {error}", quoted()))
    }
}

impl<'de> DeserializeSeed<'de> for Response<'_> {
    type Value = bool;

    fn deserialize<D: de::Deserializer<'de>>(self, parser: D) -> Result<bool, D::Error> {
        parser.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Response<'_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with header and kvs")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<bool, A::Error> {
        let mut pairs = Some(self.0);
        let mut has_more = false;
        while let Some(field) = object.next_key()? {
            match field {
                Field::Kvs => {
                    let pairs = pairs.take().ok_or_else(|| de::Error::duplicate_field("kvs"))?;
                    object.next_value_seed(pairs)?;
                }
                Field::More => has_more = object.next_value()?,
                Field::Header | Field::Count => drop(object.next_value::<IgnoredAny>()?),
            }
        }
        Ok(has_more)
    }
}
