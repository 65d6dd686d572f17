//! The flags that state a *delivery requirement*: which members must acknowledge a message or a
//! write, and how long to wait for them.

use std::num::NonZeroU32;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use rumormill_agent::protocol::confirmation::{Confirmation, Kind};

use crate::command::Outcome;
use crate::command::support::parse::{duration, tag, whole};
use crate::command::support::tags;

#[derive(Args, Default, PartialEq)]
pub(crate) struct Requirement {
    /// Wait until this share of the members has confirmed delivery, such as 0.9 [default with confirmation: 1]
    #[arg(long, value_name = "SHARE", allow_negative_numbers = true)]
    share: Option<f64>,
    /// Wait until this many members have confirmed delivery
    #[arg(long, value_name = "MEMBERS", conflicts_with = "share", allow_negative_numbers = true)]
    #[arg(value_parser = |text: &str| whole(NonZeroU32::MIN..=NonZeroU32::MAX, text))]
    pub(crate) at_least: Option<NonZeroU32>,
    /// Wait until all members have confirmed delivery, including failed members
    ///
    /// A failed member counts until it leaves, is replaced, or is removed with `members forget`. --share and --at-least lower the number of confirmations.
    #[arg(long)]
    all: bool,
    /// Wait until the live members have confirmed delivery [default with confirmation]
    ///
    /// The live members must be a majority of the members that the node knows.
    #[arg(long, conflicts_with = "all")]
    live: bool,
    /// Go ahead even if the member list may be incomplete: the node has not joined, has just started alone, sees no
    /// majority, or knows fewer members than expected
    #[arg(long)]
    pub(crate) trust_list: bool,
    /// Wait up to this long for confirmation, such as 500ms, 10s or 2m [default with confirmation: 10s]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    within: Option<Duration>,
    /// Wait only for the members with this tag, without restricting delivery to them; may be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = tag)]
    tag: Vec<(String, String)>,
}

impl Requirement {
    /// Whether one of the flags is given.
    pub(crate) fn is_stated(&self) -> bool {
        *self != Self::default()
    }

    /// How long to wait for acknowledgements.
    pub(crate) fn time(&self) -> Duration {
        self.within.unwrap_or(Confirmation::WITHIN)
    }

    /// Builds the delivery requirement from the flags. `doubt` is the acceptable error probability.
    pub(crate) fn confirmation(&self, doubt: f64) -> Result<Confirmation> {
        let confirmation = Confirmation {
            share: self.share.unwrap_or(1.0),
            doubt,
            tags: tags::collect(&self.tag)?,
            all: self.all,
            at_least: self.at_least,
            trust_list: self.trust_list,
            ..Confirmation::of_all(self.time())
        };
        // The conversion only serves to validate the values.
        confirmation.wanted().in_ticks(Duration::from_millis(1))?;
        Ok(confirmation)
    }
}

/// Converts the result of a delivery confirmation into the subcommand's outcome. `kind` is `None`
/// if no confirmation was requested.
pub(crate) fn outcome(kind: Option<Kind>) -> Outcome {
    match kind {
        None | Some(Kind::Met) => Outcome::Success,
        Some(Kind::Missed) => Outcome::Fails,
        Some(Kind::Open) => Outcome::Open,
    }
}
