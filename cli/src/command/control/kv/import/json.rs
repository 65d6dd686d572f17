//! Reads the array of a JSON document one element at a time, since the document can be as large as the map.

use std::cell::Cell;
use std::fmt;
use std::io::{self, BufReader, Read};

use anyhow::{Context, Result};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde::de::{self, DeserializeOwned, DeserializeSeed, SeqAccess, Visitor};
use serde_json::de::IoRead;

use super::text::{LONGEST, Text};
use crate::command::support::numbers::bytes;

/// The parsing state that the reader and the array visitor share.
#[derive(Default)]
pub(super) struct Document {
    /// How many bytes have been read since the last element.
    pending: Cell<usize>,
    /// Why an element was refused.
    refusal: Cell<Option<anyhow::Error>>,
}

/// A reader that fails when a single element exceeds the size limit.
struct Bounded<'a, R>(&'a Document, R);

/// An array whose elements are passed to a function.
pub(super) struct Array<'a, T>(&'a Document, &'a mut dyn FnMut(T) -> Result<()>);

impl Document {
    /// Reads the whole text.
    pub(super) fn read<'de, S: DeserializeSeed<'de>>(
        &self,
        text: &mut Text<'_>,
        seed: S,
    ) -> Result<S::Value> {
        let input = IoRead::new(BufReader::new(Bounded(self, text)));
        let mut parser = serde_json::Deserializer::new(input);
        let value = seed.deserialize(&mut parser).and_then(|value| parser.end().map(|()| value));
        value.map_err(|error| self.refusal.take().unwrap_or_else(|| error.into()))
    }

    pub(super) fn array<'a, T>(&'a self, each: &'a mut dyn FnMut(T) -> Result<()>) -> Array<'a, T> {
        Array(self, each)
    }
}

/// Decodes a base64 field. `None` yields no bytes, because Consul and etcd write an empty value as
/// null, or omit the field.
pub(super) fn base64(field: &str, code: Option<&str>) -> Result<Vec<u8>> {
    let bytes = BASE64_STANDARD.decode(code.unwrap_or_default());
    bytes.ok().with_context(|| format!("the {field} is not in base64"))
}

impl<R: Read> Read for Bounded<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self(Document { pending, .. }, input) = self;
        if pending.get() > LONGEST {
            let limit = bytes(LONGEST as u64);
            return Err(io::Error::other(format!("an entry has more than {limit}")));
        }
        input.read(buffer).inspect(|length| pending.set(pending.get() + length))
    }
}

impl<'de, T: DeserializeOwned> DeserializeSeed<'de> for Array<'_, T> {
    type Value = ();

    fn deserialize<D: de::Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        parser.deserialize_seq(self)
    }
}

impl<'de, T: DeserializeOwned> Visitor<'de> for Array<'_, T> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of entries")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<(), A::Error> {
        let Self(document, each) = self;
        while let Some(element) = array.next_element()? {
            document.pending.set(0);
            if let Err(error) = each(element) {
                document.refusal.set(Some(error));
                return Err(de::Error::custom("an entry is refused"));
            }
        }
        Ok(())
    }
}
