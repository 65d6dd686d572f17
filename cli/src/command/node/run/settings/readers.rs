//! Parsers for the addresses and numbers in the settings, with the same formats and ranges for flags and the file.

use std::fmt;
use std::net::SocketAddr;
use std::num::{NonZeroU16, NonZeroU32};
use std::time::Duration;

use rumormill_contract::MAX_MEMBERS;
use rumormill_tokio::cluster::{Config, OverlayConfig};
use serde::de::{Error, Visitor};
use serde::{Deserializer, Serialize, Serializer};

use crate::command::support::parse::{self, number, whole};

/// Defines a module for each kind of setting: `flag` parses an argument, and `file` a value in the file.
macro_rules! readers {
    ($($name:ident($text:ident) -> $kind:ty $read:block)+) => {$(
        pub(super) mod $name {
            use super::*;

            pub(in super::super) fn flag($text: &str) -> Result<$kind, String> $read

            pub(in super::super) fn file<'de, D>(file: D) -> Result<Option<$kind>, D::Error>
            where
                D: Deserializer<'de>,
            {
                flag(&file.deserialize_any(Text)?).map(Some).map_err(D::Error::custom)
            }
        }
    )+};
}

readers! {
    address(text) -> SocketAddr { parse::address(text) }
    positive(text) -> NonZeroU32 { whole(NonZeroU32::MIN..=NonZeroU32::MAX, text) }
    view(text) -> u32 { whole(OverlayConfig::VIEWS, text) }
    members(text) -> u32 { whole(1..=MAX_MEMBERS, text) }
    margin(text) -> f64 { number(-32.0..=32.0, text) }
    hot(text) -> NonZeroU16 { whole(NonZeroU16::MIN..=NonZeroU16::MAX, text) }
    max_datagram(text) -> usize { whole(Config::DATAGRAMS, text) }
    value(text) -> f64 { number(Config::VALUES, text) }
    seed(text) -> u64 {
        whole(0..=u64::MAX, text).map_err(|range| {
            format!("this is the random seed, so {range}; to join through a seed node, use --join")
        })
    }
    size(text) -> u64 { parse::size(text) }
    size_or_zero(text) -> u64 { if text == "0" { Ok(0) } else { parse::size(text) } }
    duration(text) -> Duration { parse::duration(text) }
    interval(text) -> Duration { parse::interval(text) }
    duration_or_zero(text) -> Duration {
        if ["0", "0s", "0ms"].contains(&text) {
            return Ok(Duration::ZERO);
        }
        parse::duration(text).map_err(|_| "give a time with its unit, such as 100ms, or 0".into())
    }
    pacing(text) -> Duration {
        let time = duration_or_zero::flag(text).ok().filter(|it| *it <= Duration::from_secs(1));
        time.ok_or_else(|| "give a time from 1ms to 1s, or 0".into())
    }
    loss(text) -> u32 { whole(0..=90, text) }
}

/// Writes a time so that [`duration`] reads it.
pub(super) fn seconds<S: Serializer>(time: &Option<Duration>, file: S) -> Result<S::Ok, S::Error> {
    time.map(in_seconds).serialize(file)
}

pub(super) fn in_seconds(time: Duration) -> String {
    format!("{}s", time.as_secs_f64())
}

/// A visitor that converts a TOML number or string into text for the flag's parser.
struct Text;

impl Visitor<'_> for Text {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number or a string")
    }

    fn visit_str<E>(self, text: &str) -> Result<String, E> {
        Ok(text.into())
    }

    fn visit_i64<E>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_u64<E>(self, number: u64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_f64<E>(self, number: f64) -> Result<String, E> {
        Ok(number.to_string())
    }
}
