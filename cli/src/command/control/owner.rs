//! `rumormill owner`: the members that own a key.

use std::num::NonZero;

use anyhow::Result;
use clap::builder::TypedValueParser;
use clap::{Args, value_parser};
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::placement::Locate;
use rumormill_agent::protocol::request::Request;
use rumormill_tokio::cluster::placement::MAX_OWNERS;
use serde_json::Value;

use super::common::freshness::FreshnessFlag;
use super::common::local::{Target, unexpected};
use super::members::address;
use crate::command::Outcome;
use crate::command::support::output::{Output, printable};
use crate::command::support::signals::exit_on_signal;

/// Print the name and the address of the member that owns a key, according to a local node
///
/// To take part in a placement, a member needs a name and the tag placement.NAME=WEIGHT. Nodes with equal member lists
/// name the same owners. Ownership is not a lock: while the lists differ, so can the owners.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The key
    key: String,
    /// The placement; needed if the cluster has several
    #[arg(long, value_name = "NAME")]
    placement: Option<String>,
    /// Print up to this many members, the owner first, in different zones where possible
    #[arg(long, value_name = "N", default_value = "1")]
    #[arg(value_parser = value_parser!(u8).range(1..=MAX_OWNERS as i64).try_map(NonZero::<u8>::try_from))]
    count: NonZero<u8>,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    freshness: FreshnessFlag,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: Arguments) -> Result<Outcome> {
    let Arguments { key, placement, count, target, freshness, json } = arguments;
    let output = Output { json };
    exit_on_signal(output)?;
    let FreshnessFlag { refuse_stale } = freshness;
    let request = Request::Owners(Locate { key, placement, count: Some(count), refuse_stale });
    let Answer::Owners(found) = target.connect().await?.ask::<Value>(&request).await? else {
        return Err(unexpected());
    };
    freshness.check(found.stale.as_ref())?;
    if !json {
        for owner in &found.owners {
            output.say(format_args!("{} {}", printable(&owner.name), address(owner)));
        }
    }
    output.document(&found).map(|()| Outcome::Success)
}
