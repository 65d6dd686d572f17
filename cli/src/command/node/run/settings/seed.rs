//! A seed as the user has written it. Its port may depend on `--bind`, which another source can set.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;

use anyhow::{Result, anyhow};
use rumormill_tokio::cluster::{InvalidSeed, Seed};
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

#[derive(Clone, Serialize)]
pub(super) struct WrittenSeed(String);

impl WrittenSeed {
    /// The seed of a node on `bind`.
    pub(super) fn on(&self, bind: SocketAddr) -> Result<Seed> {
        let Self(text) = self;
        let port = Some(bind.port()).filter(|port| *port != 0);
        let seed = Seed::parse_with_port(text, port);
        seed.map_err(|advice| {
            anyhow!("cannot join through {text}: {advice}, or give --bind a fixed port")
        })
    }
}

impl FromStr for WrittenSeed {
    type Err = InvalidSeed;

    fn from_str(text: &str) -> Result<Self, InvalidSeed> {
        let any_port = Some(1);
        Seed::parse_with_port(text, any_port).map(|_| Self(text.into()))
    }
}

/// Parses within a visitor, so that an error points to the seed's line instead of the whole list.
impl<'de> Deserialize<'de> for WrittenSeed {
    fn deserialize<D: Deserializer<'de>>(file: D) -> Result<Self, D::Error> {
        struct Text;

        impl Visitor<'_> for Text {
            type Value = WrittenSeed;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an address or a host name, and a port")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<WrittenSeed, E> {
                text.parse().map_err(E::custom)
            }
        }

        file.deserialize_str(Text)
    }
}
