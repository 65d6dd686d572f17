//! A key and its value as JSON.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use rumormill_tokio::cluster::map::{InvalidEntry, Item, Write};
use serde::{Deserialize, Serialize};

use crate::protocol::data;
use crate::protocol::request::decode;

/// A key and a value that are within the limits of the map.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(try_from = "Encoded", into = "Encoded")]
pub struct Entry {
    key: String,
    value: Bytes,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Encoded {
    key: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
}

impl Entry {
    pub fn new(key: impl Into<String>, value: impl Into<Bytes>) -> Result<Self, InvalidEntry> {
        let entry = Self { key: key.into(), value: value.into() };
        entry.write().validate().map(|_size| entry)
    }

    pub fn key(&self) -> &str {
        &self.key
    }

    pub fn value(&self) -> &[u8] {
        &self.value
    }

    /// The value, if it is [text](data::text).
    pub fn text(&self) -> Option<&str> {
        data::text(&self.value)
    }

    /// How many bytes of the map's capacity the entry uses.
    pub fn size(&self) -> u64 {
        self.write().validate().unwrap_or_default()
    }

    pub fn write(&self) -> Write {
        Write::put(&self.key, self.value.clone())
    }
}

impl From<&Item> for Entry {
    fn from(item: &Item) -> Self {
        Self { key: item.key().into(), value: item.value() }
    }
}

impl From<Entry> for Encoded {
    fn from(entry: Entry) -> Self {
        let text = entry.text().map(String::from);
        let base64 = text.is_none().then(|| BASE64_STANDARD.encode(&entry.value));
        Self { key: entry.key, text, base64 }
    }
}

impl TryFrom<Encoded> for Entry {
    type Error = String;

    fn try_from(Encoded { key, text, base64 }: Encoded) -> Result<Self, String> {
        Self::new(key, decode(text, base64)?).map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use rumormill_tokio::cluster::map::{MAX_KEY, MAX_VALUE};

    use super::*;
    use crate::protocol::map::Put;
    use crate::protocol::request::{LONGEST, Request};
    use crate::service::Result;

    #[test]
    fn every_entry_survives_and_fits_into_the_longest_request() -> Result<()> {
        for byte in [0, b'"', 0xff] {
            let entry = Entry::new("\\".repeat(MAX_KEY), vec![byte; MAX_VALUE])?;
            let put = Request::Put(Put {
                entry: entry.clone(),
                ephemeral: true,
                ttl_ms: None,
                local: true,
                wanted: None,
            });
            let line = serde_json::to_string(&put)?;
            assert!(line.len() <= LONGEST);
            assert!(matches!(serde_json::from_str(&line)?, Request::Put(it) if it.entry == entry));
        }
        Ok(())
    }
}
