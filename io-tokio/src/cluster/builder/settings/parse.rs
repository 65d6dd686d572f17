//! The formats and ranges of the settings' values. The agent's flags use the same parsers as the file. An error is
//! advice that names the valid range or format.

use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

use rumormill_contract::MAX_MEMBERS;
use rumormill_core::cluster::{Config, OverlayConfig, config};

use crate::cluster::{InvalidSeed, Seed};

/// The longest [`interval`]. Adding it to a timestamp cannot overflow.
pub const LONGEST_INTERVAL: Duration = Duration::from_millis(u32::MAX as u64);

pub(super) const TAG_ADVICE: &str = "give a key and a value, such as role=web";

/// An IP address and a port.
pub fn address(text: &str) -> Result<SocketAddr, String> {
    let advice = "give an IP address and a port, such as 127.0.0.1:7101 or [::1]:7101; host names are not looked up";
    match text.parse() {
        Ok(Seed::Address(address)) => Ok(address),
        Err(incomplete) if text.parse::<IpAddr>().is_ok() || text.contains('%') => {
            Err(incomplete.to_string())
        }
        _ => Err(advice.into()),
    }
}

/// A seed. It stays a text, because it may lack its port and take that of the bind address.
pub fn seed(text: &str) -> Result<String, InvalidSeed> {
    let any_port = Some(1);
    Seed::parse_with_port(text, any_port).map(|_| text.into())
}

/// A key and its value.
pub fn tag(text: &str) -> Result<(String, String), String> {
    let tag = text.split_once('=').filter(|(key, _)| !key.is_empty());
    let tag = tag.map(|(key, value)| (key.into(), value.into()));
    tag.ok_or_else(|| TAG_ADVICE.into())
}

/// A time with its unit, not zero.
pub fn duration(text: &str) -> Result<Duration, String> {
    let time = config::duration::parse(text).filter(|time| time.as_millis() > 0);
    time.ok_or_else(|| "give a time above 0 in ms, s, m or h, such as 500ms, 10s or 2m".into())
}

/// A [`duration`] of at most 49 days.
pub fn interval(text: &str) -> Result<Duration, String> {
    let time = duration(text)?;
    let is_short = time.as_millis() <= LONGEST_INTERVAL.as_millis();
    is_short.then_some(time).ok_or_else(|| "give a time of at most 49 days".into())
}

/// A [`duration`], or zero.
pub fn duration_or_zero(text: &str) -> Result<Duration, String> {
    if ["0", "0s", "0ms"].contains(&text) {
        return Ok(Duration::ZERO);
    }
    duration(text).map_err(|_| "give a time with its unit, such as 100ms, or 0".into())
}

/// A value of [`Config::pacing_interval`].
pub fn pacing(text: &str) -> Result<Duration, String> {
    let time = duration_or_zero(text).ok().filter(|it| *it <= Duration::from_secs(1));
    time.ok_or_else(|| "give a time from 1ms to 1s, or 0".into())
}

/// A number of bytes, not zero, with an optional unit.
pub fn size(text: &str) -> Result<u64, String> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let decimal = [("", 1_u64), ("B", 1), ("kB", 1000), ("MB", 1_000_000), ("GB", 1_000_000_000)];
    let mut units = decimal.iter().chain(&[("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)]);
    let unit = units.find(|(name, _)| name.eq_ignore_ascii_case(unit));
    let bytes = unit.and_then(|&(_, unit)| Some(number.trim().parse::<f64>().ok()? * unit as f64));
    let bytes = bytes.filter(|bytes| (1.0..=2_f64.powi(53)).contains(bytes));
    let advice = "give a size in bytes, kB, MB, GB, KiB, MiB or GiB, such as 512MiB";
    bytes.map(|bytes| bytes.round() as u64).ok_or_else(|| advice.into())
}

/// A [`size`], or zero.
pub fn size_or_zero(text: &str) -> Result<u64, String> {
    if text == "0" { Ok(0) } else { size(text) }
}

/// A whole number above zero.
pub fn positive(text: &str) -> Result<NonZeroU32, String> {
    whole(NonZeroU32::MIN..=NonZeroU32::MAX, text)
}

/// A value of [`Config::expected_size`].
pub fn members(text: &str) -> Result<u32, String> {
    whole(1..=MAX_MEMBERS, text)
}

/// A value of [`OverlayConfig::view`].
pub fn view(text: &str) -> Result<u32, String> {
    whole(OverlayConfig::VIEWS, text)
}

/// A value of [`Config::max_datagram`].
pub fn max_datagram(text: &str) -> Result<usize, String> {
    whole(Config::DATAGRAMS, text)
}

/// A value of [`Config::fanout_margin`].
pub fn margin(text: &str) -> Result<f64, String> {
    number(-32.0..=32.0, text)
}

/// A value of [`Config::value`].
pub fn value(text: &str) -> Result<f64, String> {
    number(Config::VALUES, text)
}

/// A whole number in the range.
pub fn whole<T>(range: RangeInclusive<T>, text: &str) -> Result<T, String>
where
    T: FromStr + PartialOrd + Display,
{
    within("a whole number", range, text)
}

/// Any number in the range.
pub fn number(range: RangeInclusive<f64>, text: &str) -> Result<f64, String> {
    within("a number", range, text)
}

fn within<T>(what: &str, range: RangeInclusive<T>, text: &str) -> Result<T, String>
where
    T: FromStr + PartialOrd + Display,
{
    let value = text.parse().ok().filter(|value| range.contains(value));
    value.ok_or_else(|| format!("give {what} from {} to {}", range.start(), range.end()))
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
