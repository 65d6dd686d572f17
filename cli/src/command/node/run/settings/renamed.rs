//! Translates the earlier names of settings, which stored configuration files and the documented
//! flags still have. No other module knows these names.
//!
//! A source may use only one of the two names of a setting. Precedence between sources applies
//! regardless of the name: a flag with the earlier name overrides a file key with the current name.

use std::num::{NonZeroU16, NonZeroU32};
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use rumormill_tokio::cluster::Config;
use rumormill_tokio::cluster::settings::read::{self, in_seconds};
use rumormill_tokio::cluster::settings::{MAX_STALL_INTERVALS, parse};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::source::Source;

const HEADING: &str = "Earlier names (use either the earlier or the current name)";

/// The earlier and the current key of each renamed setting.
const NAMES: [(&str, &str); 6] = [
    ("upkeep_ms", "probe_interval"),
    ("period_ms", "gossip_interval"),
    ("hot", "stall_timeout"),
    ("margin", "fanout_margin"),
    ("peers", "join"),
    ("tags", "tag"),
];

/// The settings that are given by their earlier names, in their earlier units.
#[derive(Default, Args, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Earlier {
    /// --probe-interval in milliseconds
    #[arg(long, value_name = "MS", value_parser = parse::positive)]
    #[arg(help_heading = HEADING, hide_short_help = true)]
    #[serde(deserialize_with = "read::positive")]
    upkeep_ms: Option<NonZeroU32>,
    /// --gossip-interval in milliseconds
    #[arg(long, value_name = "MS", value_parser = parse::positive)]
    #[arg(help_heading = HEADING, hide_short_help = true)]
    #[serde(deserialize_with = "read::positive")]
    period_ms: Option<NonZeroU32>,
    /// --stall-timeout in gossip intervals, from 1 to 65535, of which at most 255 count
    #[arg(long, value_name = "PERIODS", value_parser = hot)]
    #[arg(help_heading = HEADING, hide_short_help = true)]
    #[serde(deserialize_with = "read_hot")]
    hot: Option<NonZeroU16>,
    /// The same as --fanout-margin
    #[arg(long, value_name = "PEERS", value_parser = parse::margin)]
    #[arg(help_heading = HEADING, hide_short_help = true)]
    #[serde(deserialize_with = "read::margin")]
    margin: Option<f64>,
    #[arg(skip)]
    #[serde(deserialize_with = "read::seeds")]
    peers: Vec<String>,
    #[arg(skip)]
    #[serde(deserialize_with = "read::list")]
    tags: Vec<String>,
}

/// Fails if the source has both names of a setting. `spell` formats a key for the error
/// message, for example as a flag.
pub(super) fn check(source: &Source, spell: fn(&str) -> String) -> Result<()> {
    for (earlier, current) in NAMES {
        if source.0.contains_key(earlier) && source.0.contains_key(current) {
            let [earlier, current] = [earlier, current].map(spell);
            bail!("{earlier} and {current} are the same setting; remove one of them");
        }
    }
    Ok(())
}

/// Gives the settings their current names and units. The sources are in the order of their precedence.
pub(super) fn translate(sources: [Source; 3]) -> [Source; 3] {
    // `hot` counts the gossip intervals that take effect, whichever source gives them.
    let interval = sources.iter().find_map(gossip_interval);
    let interval = interval.unwrap_or_else(|| Config::default().gossip_interval);
    sources.map(|mut source| {
        for (earlier, current) in NAMES {
            if let Some(value) = source.0.remove(earlier) {
                source.0.insert(current.into(), in_current_unit(earlier, value, interval));
            }
        }
        source
    })
}

fn in_current_unit(earlier: &str, value: Value, gossip_interval: Duration) -> Value {
    let time = match (earlier, value.as_u64()) {
        ("upkeep_ms" | "period_ms", Some(count)) => Duration::from_millis(count),
        ("hot", Some(count)) => gossip_interval * count.min(MAX_STALL_INTERVALS.into()) as u32,
        _ => return value,
    };
    in_seconds(time.min(parse::LONGEST_INTERVAL)).into()
}

fn gossip_interval(Source(values): &Source) -> Option<Duration> {
    match values.get("period_ms") {
        Some(count) => count.as_u64().map(Duration::from_millis),
        None => parse::interval(values.get("gossip_interval")?.as_str()?).ok(),
    }
}

fn hot(text: &str) -> Result<NonZeroU16, String> {
    parse::whole(NonZeroU16::MIN..=NonZeroU16::MAX, text)
}

fn read_hot<'de, D: Deserializer<'de>>(file: D) -> Result<Option<NonZeroU16>, D::Error> {
    read::with(hot, file)
}
