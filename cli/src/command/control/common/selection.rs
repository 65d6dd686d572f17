//! The flags that select the members for `query` and `stats`, and the summary of who has answered.

use std::time::Duration;

use anyhow::Result;
use clap::Args;
use rumormill_agent::protocol::selection::{Named, Selection};

use super::freshness::FreshnessFlag;
use crate::command::support::confirmation::{some_of, uncounted};
use crate::command::support::numbers::{count, counted};
use crate::command::support::parse::{duration, tag};
use crate::command::support::tags;

#[derive(Args)]
pub(crate) struct SelectionFlags {
    /// Ask only the members with this tag; may be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = tag)]
    tag: Vec<(String, String)>,
    /// Ask only this member, even if it has failed
    #[arg(long, value_name = "NAME|ADDRESS")]
    member: Option<String>,
    /// Include failed members, and report them as silent if they do not answer [default: only live members]
    #[arg(long)]
    all: bool,
    /// How long to wait for the members, such as 500ms, 10s or 2m [default: 10s]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    within: Option<Duration>,
    #[command(flatten)]
    pub(crate) freshness: FreshnessFlag,
}

impl SelectionFlags {
    pub(crate) fn selection(&self) -> Result<Selection> {
        let within_ms = self.within.map(|time| time.as_millis().try_into().unwrap_or(u64::MAX));
        Ok(Selection {
            tags: tags::collect(&self.tag)?,
            member: self.member.clone(),
            all: self.all,
            within_ms,
            refuse_stale: self.freshness.refuse_stale,
        })
    }
}

/// Formats a sentence that says how many members have answered, followed by `remark` and the names
/// of the `silent` members, which have not. `failed` is the number of failed members that were not
/// asked.
pub(crate) fn coverage(answered: usize, remark: &str, silent: &[Named], failed: u32) -> String {
    let members = counted(answered + silent.len(), "member", "members");
    let mut sentence = format!("{} of {members} answered{remark}", count(answered));
    if !silent.is_empty() {
        sentence += &format!("; silent: {}", some_of(&names(silent)));
    }
    sentence + &uncounted(failed)
}

/// The names of members, or their addresses, in order.
pub(crate) fn names(members: &[Named]) -> Vec<String> {
    let mut names: Vec<_> = members.iter().map(Named::to_string).collect();
    names.sort_unstable();
    names
}
