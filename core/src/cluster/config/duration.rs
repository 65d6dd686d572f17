//! The one grammar of durations in settings and flags: a decimal number and a unit, such as `500ms` or `1.5s`.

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
    let expected = "a number of ms, s, m or h, such as \"500ms\" or \"1.5s\"";
    parse(&text).ok_or_else(|| D::Error::invalid_value(Unexpected::Str(&text), &expected))
}

/// Parses a duration exactly, except that a fraction of a nanosecond is dropped.
#[must_use]
pub fn parse(text: &str) -> Option<Duration> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic)?);
    let (_, length) = UNITS.into_iter().find(|(name, _)| *name == unit)?;
    let number = number.trim();
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if !fraction.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let digits: u128 = [whole, fraction].concat().parse().ok()?;
    let scale = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
    let nanos = digits.checked_mul(length)? / scale;
    Some(Duration::new((nanos / SECOND).try_into().ok()?, (nanos % SECOND) as u32))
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

#[cfg(test)]
mod tests {
    use alloc::format;

    use proptest::prelude::*;
    use serde::de::IntoDeserializer;
    use serde::de::value::Error;

    use super::*;

    proptest! {
        #[test]
        fn a_decimal_number_is_read_exactly(whole: u32, thousandths in 0..1000_u64, space in " ?") {
            for (unit, micros) in [("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000)] {
                let text = format!("{whole}.{thousandths:03}{space}{unit}");
                let read: Result<_, Error> = deserialize(text.into_deserializer());
                let expected = Duration::from_micros((1000 * u64::from(whole) + thousandths) * micros);
                prop_assert_eq!(read, Ok(expected));
            }
        }

        #[test]
        fn only_a_number_with_a_unit_is_read(number in "[0-9.+ -]{0,45}", unit in "(h|m|s|ms|ns|d|e3s|ü)?") {
            if parse(&format!("{number}{unit}")).is_some() {
                prop_assert!(number.trim().parse::<f64>().is_ok_and(f64::is_sign_positive));
                prop_assert!(UNITS.iter().any(|(name, _)| *name == unit));
            }
        }
    }
}
