//! Durations in configuration files: a whole number and a unit, such as `500ms`.

use alloc::string::String;
use core::time::Duration;

use serde::de::{Error, Unexpected};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

const SECOND: u128 = 1_000_000_000;

/// The units in nanoseconds, the longest first.
const UNITS: [(&str, u128); 5] =
    [("h", 3600 * SECOND), ("m", 60 * SECOND), ("s", SECOND), ("ms", 1_000_000), ("ns", 1)];

pub(super) fn serialize<S: Serializer>(duration: &Duration, out: S) -> Result<S::Ok, S::Error> {
    let nanos = duration.as_nanos();
    let exact = UNITS.into_iter().find(|(_, length)| nanos.is_multiple_of(*length));
    let (unit, length) = exact.expect("the last unit divides every duration");
    out.collect_str(&format_args!("{}{unit}", nanos / length))
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Duration, D::Error> {
    let text = String::deserialize(input)?;
    let in_unit = |(unit, length)| {
        let nanos = text.strip_suffix(unit)?.trim().parse::<u128>().ok()?.checked_mul(length)?;
        Some(Duration::new((nanos / SECOND).try_into().ok()?, (nanos % SECOND) as u32))
    };
    let expected = "a whole number of ms, s, m or h, such as \"500ms\"";
    let invalid = || D::Error::invalid_value(Unexpected::Str(&text), &expected);
    UNITS.into_iter().find_map(in_unit).ok_or_else(invalid)
}

pub(super) mod optional {
    use super::*;

    #[derive(Serialize, Deserialize)]
    #[serde(transparent)]
    struct Text(#[serde(with = "super")] Duration);

    pub(crate) fn serialize<S: Serializer>(
        duration: &Option<Duration>,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        duration.map(Text).serialize(out)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        input: D,
    ) -> Result<Option<Duration>, D::Error> {
        Ok(Option::deserialize(input)?.map(|Text(duration)| duration))
    }
}
