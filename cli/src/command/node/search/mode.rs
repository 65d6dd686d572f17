//! The flags that choose the kind and the reach of a search.

use std::time::Duration;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use rumormill_protocols::protocols::search::{Mode, Settings};

use crate::command::support::parse::whole;
use crate::command::support::search_text::{DEGREE, TTL};

#[derive(Args)]
pub(super) struct ModeFlags {
    /// How to search: flood all nodes within --ttl hops, flood expanding rings, or send a few random walks
    ///
    /// A flood is fast, but sends many messages. Rings are cheap for titles that many nodes have. Walks have a fixed
    /// cost, but find only such titles.
    #[arg(long, value_enum, default_value = "flood")]
    mode: Kind,
    /// The maximum number of hops of the query, from 1 to 16; with flood or rings [default: 7]
    #[arg(long, value_name = "HOPS", allow_negative_numbers = true, value_parser = up_to_16)]
    ttl: Option<u8>,
    /// The fanout: to how many neighbours each node forwards the query, from 1 to 16; with flood or rings [default: 7]
    #[arg(long, value_name = "NODES", allow_negative_numbers = true, value_parser = up_to_16)]
    degree: Option<u8>,
    /// The number of random walks, from 1 to 16; with walk [default: 16]
    #[arg(long, value_name = "COPIES", allow_negative_numbers = true, value_parser = up_to_16)]
    walkers: Option<u8>,
    /// The number of hops of each random walk, from 1 to 32; with walk [default: 32]
    #[arg(
        long,
        value_name = "HOPS",
        allow_negative_numbers = true,
        value_parser = |text: &str| whole(1..=32_u8, text)
    )]
    hops: Option<u8>,
    /// The number of hops of the first ring, from 1 to 16; with rings [default: 1]
    #[arg(long, value_name = "HOPS", allow_negative_numbers = true, value_parser = up_to_16)]
    first: Option<u8>,
    /// The number of hops by which each further ring grows, from 1 to 16; with rings [default: 2]
    #[arg(long, value_name = "HOPS", allow_negative_numbers = true, value_parser = up_to_16)]
    step: Option<u8>,
    /// Stop expanding once this many nodes have returned results, from 1 to 65535; with rings [default: 1]
    #[arg(
        long,
        value_name = "NODES",
        allow_negative_numbers = true,
        value_parser = |text: &str| whole(1..=u16::MAX, text)
    )]
    enough: Option<u16>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Kind {
    Flood,
    Rings,
    Walk,
}

/// How many protocol periods an expanding-ring search waits before it starts the next ring.
///
/// Assuming that messages travel eight hops per period, two periods cover a seven-hop ring and its
/// replies.
const WAIT: u8 = 2;

impl ModeFlags {
    /// The mode of the search, in a cluster with these settings.
    pub(super) fn mode(&self, settings: &Settings) -> Result<Mode> {
        self.belong_to_the_mode()?;
        let ttl = self.ttl.unwrap_or(TTL);
        let degree = self.degree.unwrap_or(DEGREE);
        Ok(match self.mode {
            Kind::Flood => Mode::Flood { ttl, degree },
            Kind::Rings => Mode::Rings {
                first: self.first.unwrap_or(1).min(ttl),
                step: self.step.unwrap_or(2),
                last: ttl,
                degree,
                wait: WAIT,
                enough: self.enough.unwrap_or(1),
            },
            Kind::Walk => Mode::Walk {
                walkers: self.walkers.unwrap_or(settings.degree),
                hops: self.hops.unwrap_or(settings.max_hops),
            },
        })
    }

    /// The default time limit. It is long enough for a 7-hop flood or a 32-hop walk, even in a slow
    /// cluster where messages travel only eight hops per second.
    pub(super) fn default_timeout(&self) -> Duration {
        Duration::from_secs(match self.mode {
            Kind::Flood => 5,
            Kind::Walk => 10,
            Kind::Rings => 20,
        })
    }

    /// Refuses flags that have no effect in this mode.
    fn belong_to_the_mode(&self) -> Result<()> {
        use Kind::{Flood, Rings, Walk};
        let flags: [(_, _, &[Kind]); 7] = [
            ("--ttl", self.ttl.is_some(), &[Flood, Rings]),
            ("--degree", self.degree.is_some(), &[Flood, Rings]),
            ("--walkers", self.walkers.is_some(), &[Walk]),
            ("--hops", self.hops.is_some(), &[Walk]),
            ("--first", self.first.is_some(), &[Rings]),
            ("--step", self.step.is_some(), &[Rings]),
            ("--enough", self.enough.is_some(), &[Rings]),
        ];
        for (flag, is_given, kinds) in flags {
            if is_given && !kinds.contains(&self.mode) {
                let names: Vec<_> = kinds.iter().map(|kind| kind.name()).collect();
                bail!("{flag} has no effect here; it needs --mode {}", names.join(" or "));
            }
        }
        Ok(())
    }
}

fn up_to_16(text: &str) -> Result<u8, String> {
    whole(1..=16, text)
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Flood => "flood",
            Self::Rings => "rings",
            Self::Walk => "walk",
        }
    }
}
