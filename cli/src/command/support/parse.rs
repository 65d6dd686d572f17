//! Parsers for the values of flags: those of the settings, and a few more. An error names the valid range or format.

use std::net::{SocketAddr, ToSocketAddrs};
use std::time::Duration;

use anyhow::Context;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
pub(crate) use rumormill_tokio::cluster::settings::parse::*;
use rumormill_tokio::cluster::{Seed, Transport};
use serde::de::DeserializeOwned;

/// A parser for an enum flag. `all` pairs each variant's name, as spelled in the configuration
/// file, with its help text.
pub(crate) fn variants<T, const N: usize>(
    all: [(&'static str, &'static str); N],
) -> impl TypedValueParser<Value = T>
where
    T: DeserializeOwned + Clone + Send + Sync + 'static,
{
    PossibleValuesParser::new(all.map(|(name, help)| PossibleValue::new(name).help(help)))
        .try_map(|name| serde_json::from_value::<T>(name.into()))
}

pub(crate) fn transports() -> impl TypedValueParser<Value = Transport> {
    variants([
        ("udp", "One socket for all members"),
        ("tcp", "Works through proxies; for up to 500 members"),
    ])
}

/// The flag of a key in the configuration file.
pub(crate) fn flag(key: &str) -> String {
    format!("--{}", key.replace('_', "-"))
}

/// A time in milliseconds, not zero.
pub(crate) fn milliseconds(text: &str) -> Result<Duration, String> {
    whole(1..=u32::MAX.into(), text).map(Duration::from_millis)
}

/// Resolves a host and a port, IPv4 first. This blocks during the DNS lookup.
pub(crate) fn resolve(host: &Seed) -> anyhow::Result<Vec<SocketAddr>> {
    let found =
        host.to_string().to_socket_addrs().with_context(|| format!("cannot look up {host}"))?;
    let mut addresses: Vec<_> = found.collect();
    addresses.sort_by_key(SocketAddr::is_ipv6);
    Ok(addresses)
}

#[test]
fn zero_milliseconds_are_refused_with_the_range() {
    assert_eq!(milliseconds("0"), Err("give a whole number from 1 to 4294967295".into()));
}
