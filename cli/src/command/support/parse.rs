//! Parsers for the values of flags. An error names the valid range or format.

use std::fmt::{self, Display};
use std::marker::PhantomData;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

use anyhow::Context;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use rumormill_tokio::cluster::{Seed, Transport};
use serde::de::{DeserializeOwned, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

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

/// A whole number in the range.
pub(crate) fn whole<T>(range: RangeInclusive<T>, text: &str) -> Result<T, String>
where
    T: FromStr + PartialOrd + Display,
{
    within("a whole number", range, text)
}

/// Any number in the range.
pub(crate) fn number(range: RangeInclusive<f64>, text: &str) -> Result<f64, String> {
    within("a number", range, text)
}

/// A time in milliseconds, not zero.
pub(crate) fn milliseconds(text: &str) -> Result<Duration, String> {
    whole(1..=u32::MAX.into(), text).map(Duration::from_millis)
}

/// A time with its unit, not zero.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let time =
        rumormill_core::cluster::config::duration::parse(text).filter(|time| time.as_millis() > 0);
    time.ok_or_else(|| "give a time above 0 in ms, s, m or h, such as 500ms, 10s or 2m".into())
}

/// Parses a [`duration`] with the same upper limit as [`milliseconds`], so that adding it to a
/// timestamp cannot overflow.
pub(crate) fn interval(text: &str) -> Result<Duration, String> {
    let time = Some(duration(text)?).filter(|time| time.as_millis() <= u32::MAX.into());
    time.ok_or_else(|| "give a time of at most 49 days".into())
}

/// A number of bytes, not zero, with an optional unit.
pub(crate) fn size(text: &str) -> Result<u64, String> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let decimal = [("", 1_u64), ("B", 1), ("kB", 1000), ("MB", 1_000_000), ("GB", 1_000_000_000)];
    let mut units = decimal.iter().chain(&[("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)]);
    let unit = units.find(|(name, _)| name.eq_ignore_ascii_case(unit));
    let bytes = unit.and_then(|&(_, unit)| Some(number.trim().parse::<f64>().ok()? * unit as f64));
    let bytes = bytes.filter(|bytes| (1.0..=2_f64.powi(53)).contains(bytes));
    let advice = "give a size in bytes, kB, MB, GB, KiB, MiB or GiB, such as 512MiB";
    bytes.map(|bytes| bytes.round() as u64).ok_or_else(|| advice.into())
}

/// A key and its value.
pub(crate) fn tag(text: &str) -> Result<(String, String), String> {
    let tag = text.split_once('=').filter(|(key, _)| !key.is_empty());
    let tag = tag.map(|(key, value)| (key.into(), value.into()));
    tag.ok_or_else(|| "give a key and a value, such as role=web".into())
}

/// Deserialises a list in a configuration file. If the value is not a list, the error explains the
/// syntax.
pub(crate) fn list<'de, T, D>(file: D) -> Result<Vec<T>, D::Error>
where
    T: Deserialize<'de>,
    D: Deserializer<'de>,
{
    list_as("a list in square brackets", file)
}

/// Like [`list`], with a custom description of the expected form.
pub(crate) fn list_as<'de, T, D>(advice: &'static str, file: D) -> Result<Vec<T>, D::Error>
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

fn within<T>(what: &str, range: RangeInclusive<T>, text: &str) -> Result<T, String>
where
    T: FromStr + PartialOrd + Display,
{
    let value = text.parse().ok().filter(|value| range.contains(value));
    value.ok_or_else(|| format!("give {what} from {} to {}", range.start(), range.end()))
}

/// The address of a node.
pub(crate) fn address(text: &str) -> Result<SocketAddr, String> {
    let advice = "give an IP address and a port, such as 127.0.0.1:7101 or [::1]:7101; host names are not looked up";
    match text.parse() {
        Ok(Seed::Address(address)) => Ok(address),
        Err(incomplete) if text.parse::<IpAddr>().is_ok() || text.contains('%') => {
            Err(incomplete.to_string())
        }
        _ => Err(advice.into()),
    }
}

/// Resolves a host and a port, IPv4 first. This blocks during the DNS lookup.
pub(crate) fn resolve(host: &Seed) -> anyhow::Result<Vec<SocketAddr>> {
    let found =
        host.to_string().to_socket_addrs().with_context(|| format!("cannot look up {host}"))?;
    let mut addresses: Vec<_> = found.collect();
    addresses.sort_by_key(SocketAddr::is_ipv6);
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_size_is_its_number_times_its_unit(number in 1..1_u64 << 20, space in " ?") {
            for (unit, bytes) in [("", 1), ("kb", 1000), ("MiB", 1 << 20), ("GB", 1_000_000_000)] {
                prop_assert_eq!(size(&format!("{number}{space}{unit}")), Ok(number * bytes));
            }
        }

        #[test]
        fn any_text_is_a_positive_size_or_refused(text in "-?[0-9.]{0,22}(|M|MiB|e9|inf|\\PC)") {
            prop_assert!(size(&text).map_or_else(|advice| advice.contains("such as"), |it| it > 0));
        }
    }

    #[test]
    fn a_number_outside_its_range_is_refused_with_the_range() {
        assert_eq!((whole(1..=250, "1"), whole(1..=250, "250")), (Ok(1_u32), Ok(250)));
        for wrong in ["0", "251", "-1", "2.5", "many", "", "99999999999999"] {
            let advice = Err("give a whole number from 1 to 250".into());
            assert_eq!(whole(1..=250_u32, wrong), advice, "{wrong}");
        }
        assert_eq!(milliseconds("0"), Err("give a whole number from 1 to 4294967295".into()));
        assert_eq!(number(0.0..=1.0, "0.5"), Ok(0.5));
        for wrong in ["1.1", "NaN", "half"] {
            assert_eq!(number(0.0..=1.0, wrong), Err("give a number from 0 to 1".into()));
        }
    }

    #[test]
    fn a_time_has_a_unit() {
        let times = ["500ms", "10s", "0.5m", "1h"];
        let times = times.map(|text| duration(text).map(|it| it.as_millis()));
        assert_eq!(times, [500, 10_000, 30_000, 3_600_000].map(Ok));
        for wrong in ["10", "0s", "-1s", "1e99s", "NaNs", "s", "1d"] {
            assert!(duration(wrong).is_err_and(|advice| advice.contains("such as")), "{wrong}");
        }
    }

    #[test]
    fn an_address_that_is_incomplete_is_refused_with_the_missing_part() {
        assert_eq!(address("[fe80::1%2]:7"), Ok("[fe80::1%2]:7".parse().expect("an address")));
        assert_eq!(address("[10.0.0.1]:0"), Ok(([10, 0, 0, 1], 0).into()));
        for (wrong, advice) in [
            ("127.0.0.1", "add the port, such as 127.0.0.1:7101"),
            ("::1", "add brackets and the port, such as [::1]:7101"),
            ("fd00::5:7102", "such as [fd00::5]:7102"),
            ("[fe80::1%eth0]:7101", "give the interface by its number"),
            ("localhost:7101", "host names are not looked up"),
            ("127.0.0.1:70000", "give an IP address and a port"),
        ] {
            let error = address(wrong).expect_err(wrong);
            assert!(error.contains(advice), "{wrong}: {error}");
        }
    }
}
