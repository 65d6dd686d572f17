//! Connects the [parsers](super::parse) of the settings to serde, for use with `deserialize_with`.

use std::fmt;
use std::marker::PhantomData;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::time::Duration;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::parse;

/// Defines a function for each of these parsers, under the same name.
macro_rules! readers {
    ($($parser:ident -> $kind:ty,)+) => {$(
        #[doc = concat!("Reads a value with [`parse::", stringify!($parser), "`].")]
        pub fn $parser<'de, D: Deserializer<'de>>(file: D) -> Result<Option<$kind>, D::Error> {
            with(parse::$parser, file)
        }
    )+};
}

readers! {
    address -> SocketAddr,
    duration -> Duration,
    duration_or_zero -> Duration,
    interval -> Duration,
    margin -> f64,
    max_datagram -> usize,
    members -> u32,
    pacing -> Duration,
    positive -> NonZeroU32,
    size -> u64,
    size_or_zero -> u64,
    value -> f64,
    view -> u32,
}

/// Reads a number or a string with this parser. A null, as JSON has it, leaves the setting unset.
pub fn with<'de, T, D: Deserializer<'de>>(
    parser: fn(&str) -> Result<T, String>,
    file: D,
) -> Result<Option<T>, D::Error> {
    let text = file.deserialize_any(Scalar)?;
    text.as_deref().map(parser).transpose().map_err(D::Error::custom)
}

/// Reads a list of [seeds](parse::seed).
pub fn seeds<'de, D: Deserializer<'de>>(file: D) -> Result<Vec<String>, D::Error> {
    Ok(list(file)?.into_iter().map(|WrittenSeed(text)| text).collect())
}

/// Reads a list. If the value is not a list, the error explains the syntax.
pub fn list<'de, T, D>(file: D) -> Result<Vec<T>, D::Error>
where
    T: Deserialize<'de>,
    D: Deserializer<'de>,
{
    list_as("a list in square brackets", file)
}

/// Like [`list`], with a custom description of the expected form.
pub fn list_as<'de, T, D>(advice: &'static str, file: D) -> Result<Vec<T>, D::Error>
where
    T: Deserialize<'de>,
    D: Deserializer<'de>,
{
    struct List<T>(&'static str, PhantomData<T>);

    impl<'de, T: Deserialize<'de>> Visitor<'de> for List<T> {
        type Value = Vec<T>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str(self.0)
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Vec<T>, A::Error> {
            std::iter::from_fn(|| items.next_element().transpose()).collect()
        }
    }

    file.deserialize_seq(List(advice, PhantomData))
}

/// Writes a time so that [`duration_or_zero`] reads it back.
pub fn seconds<S: Serializer>(time: &Option<Duration>, file: S) -> Result<S::Ok, S::Error> {
    time.map(in_seconds).serialize(file)
}

/// A time such as `1.5s`. The digits are exact, which those of a floating-point number would not be.
#[must_use]
pub fn in_seconds(time: Duration) -> String {
    let digits = format!("{}.{:09}", time.as_secs(), time.subsec_nanos());
    format!("{}s", digits.trim_end_matches('0').trim_end_matches('.'))
}

/// A visitor that converts a number or a string into text for a parser.
struct Scalar;

impl Visitor<'_> for Scalar {
    type Value = Option<String>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number or a string")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_none<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
        Ok(Some(text.into()))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Self::Value, E> {
        Ok(Some(number.to_string()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Self::Value, E> {
        Ok(Some(number.to_string()))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Self::Value, E> {
        Ok(Some(number.to_string()))
    }
}

struct WrittenSeed(String);

/// Parses within a visitor, so that an error points to the seed's line instead of the whole list.
impl<'de> Deserialize<'de> for WrittenSeed {
    fn deserialize<D: Deserializer<'de>>(file: D) -> Result<Self, D::Error> {
        struct Text;

        impl Visitor<'_> for Text {
            type Value = WrittenSeed;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an address or a host name, and a port")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<WrittenSeed, E> {
                parse::seed(text).map(WrittenSeed).map_err(E::custom)
            }
        }

        file.deserialize_str(Text)
    }
}
