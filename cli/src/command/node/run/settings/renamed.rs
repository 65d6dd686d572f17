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
use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, Deserializer, Error};

use super::seed::WrittenSeed;
use super::{Flags, MAX_STALL_INTERVALS, readers};
use crate::command::support::parse::list;

const HEADING: &str = "Earlier names (use either the earlier or the current name)";

/// The settings of one source under either name. A source is the command line, the environment
/// variables or the file.
#[derive(Clone, Default, Args)]
pub(super) struct Source {
    #[command(flatten)]
    pub(super) current: Flags,
    #[command(flatten)]
    earlier: Earlier,
}

/// The settings that are given by their earlier names, in their earlier units.
#[derive(Clone, Default, Args, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Earlier {
    /// --probe-interval in milliseconds
    #[arg(long, value_name = "MS", value_parser = readers::positive::flag)]
    #[arg(help_heading = HEADING, hide_short_help = true)]
    #[serde(deserialize_with = "readers::positive::file")]
    upkeep_ms: Option<NonZeroU32>,
    /// --gossip-interval in milliseconds
    #[arg(long, value_name = "MS", value_parser = readers::positive::flag)]
    #[arg(help_heading = HEADING, hide_short_help = true)]
    #[serde(deserialize_with = "readers::positive::file")]
    period_ms: Option<NonZeroU32>,
    /// --stall-timeout in gossip intervals, from 1 to 65535, of which at most 255 count
    #[arg(long, value_name = "PERIODS", value_parser = readers::hot::flag)]
    #[arg(help_heading = HEADING, hide_short_help = true)]
    #[serde(deserialize_with = "readers::hot::file")]
    hot: Option<NonZeroU16>,
    /// The same as --fanout-margin
    #[arg(long, value_name = "PEERS", value_parser = readers::margin::flag)]
    #[arg(help_heading = HEADING, hide_short_help = true)]
    #[serde(deserialize_with = "readers::margin::file")]
    margin: Option<f64>,
    #[arg(skip)]
    #[serde(deserialize_with = "list")]
    peers: Vec<WrittenSeed>,
    #[arg(skip)]
    #[serde(deserialize_with = "list")]
    tags: Vec<String>,
}

impl Earlier {
    const KEYS: [&str; 6] = ["upkeep_ms", "period_ms", "hot", "margin", "peers", "tags"];
}

impl Source {
    /// Reads the top-level table of a configuration file.
    pub(super) fn of_table(table: Spanned<DeTable<'_>>) -> Result<Self, Error> {
        let span = table.span();
        let settings = table.into_inner().into_iter();
        let (earlier, current): (DeTable<'_>, _) =
            settings.partition(|(key, _)| Earlier::KEYS.contains(&&**key.get_ref()));
        let part = |table| Deserializer::from(Spanned::new(span.clone(), table));
        Ok(Self {
            current: Flags::deserialize(part(current))?,
            earlier: Earlier::deserialize(part(earlier))?,
        })
    }

    /// Fails if the source has both names of a setting. `spell` formats a key for the error
    /// message, for example as a flag.
    pub(super) fn check(&self, spell: fn(&str) -> String) -> Result<()> {
        let Self { current, earlier } = self;
        let conflicts = [
            (
                "upkeep_ms",
                "probe_interval",
                earlier.upkeep_ms.and(current.probe_interval).is_some(),
            ),
            (
                "period_ms",
                "gossip_interval",
                earlier.period_ms.and(current.gossip_interval).is_some(),
            ),
            ("hot", "stall_timeout", earlier.hot.and(current.stall_timeout).is_some()),
            ("margin", "fanout_margin", earlier.margin.and(current.fanout_margin).is_some()),
            ("peers", "join", !earlier.peers.is_empty() && !current.join.is_empty()),
            ("tags", "tag", !earlier.tags.is_empty() && !current.tag.is_empty()),
        ];
        for (earlier, current, has_both) in conflicts {
            if has_both {
                let [earlier, current] = [earlier, current].map(spell);
                bail!("{earlier} and {current} are the same setting; remove one of them");
            }
        }
        Ok(())
    }

    /// The settings under their current names. A value with the earlier name wins, so that a
    /// variable can override the translated file. `effective_interval` is the unit of `hot`, and
    /// comes from [`effective_gossip_interval`].
    pub(super) fn translate(self, effective_interval: Duration) -> Flags {
        let gossip_interval = self.gossip_interval();
        let Self { current, earlier } = self;
        let intervals =
            |count: NonZeroU16| effective_interval * count.get().min(MAX_STALL_INTERVALS).into();
        Flags {
            probe_interval: earlier.upkeep_ms.map(milliseconds).or(current.probe_interval),
            gossip_interval,
            stall_timeout: earlier.hot.map(intervals).or(current.stall_timeout),
            fanout_margin: earlier.margin.or(current.fanout_margin),
            join: [earlier.peers, current.join].concat(),
            tag: [earlier.tags, current.tag].concat(),
            ..current
        }
    }

    fn gossip_interval(&self) -> Option<Duration> {
        self.earlier.period_ms.map(milliseconds).or(self.current.gossip_interval)
    }
}

impl From<Flags> for Source {
    fn from(current: Flags) -> Self {
        Self { current, earlier: Earlier::default() }
    }
}

/// The gossip interval that takes effect. The sources are in the order of their precedence.
pub(super) fn effective_gossip_interval(sources: [&Source; 3]) -> Duration {
    let given = sources.into_iter().find_map(Source::gossip_interval);
    given.unwrap_or_else(|| Config::default().gossip_interval)
}

fn milliseconds(count: NonZeroU32) -> Duration {
    Duration::from_millis(count.get().into())
}
