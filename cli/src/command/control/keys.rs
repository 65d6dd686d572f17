//! `rumormill keys`: lists or rotates the encryption keys of the cluster's members.

mod rotate;

use anyhow::Result;
use clap::{Args, Subcommand};
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::keys::{Keys, Use};
use rumormill_agent::protocol::request::{Read, Request};
use serde_json::Value;

use super::common::freshness::FreshnessFlag;
use super::common::local::{Target, unexpected};
use crate::command::Outcome;
use crate::command::support::output::Output;
use crate::command::support::signals::exit_on_signal;

/// How long the members have to answer.
const MEMBER_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(60);

/// List or rotate the keys of the cluster through a local node
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    list: List,
}

#[derive(Subcommand)]
enum Action {
    List(List),
    Rotate(rotate::Arguments),
}

/// List the keys, and how many members have them
#[derive(Args)]
struct List {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    freshness: FreshnessFlag,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Outcome> {
    match &arguments.action {
        None => list(&arguments.list),
        Some(Action::List(arguments)) => list(arguments),
        Some(Action::Rotate(arguments)) => rotate::run(arguments),
    }
}

#[tokio::main(flavor = "current_thread")]
async fn list(arguments: &List) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    let mut node = arguments.target.connect().await?;
    let request = Request::Keys(Read { refuse_stale: arguments.freshness.refuse_stale });
    let Answer::Keys(keys) = node.ask_for::<Value>(&request, MEMBER_TIMEOUT).await? else {
        return Err(unexpected());
    };
    arguments.freshness.check(keys.stale.as_ref())?;
    if !arguments.json {
        let Keys { members, keys, silent, failed, .. } = &keys;
        output.say(format_args!("key       active  accepted  stored  of {members} members"));
        for Use { key, active, accepted, stored } in keys {
            output.say(format_args!("{key}  {active:>6}  {accepted:>8}  {stored:>6}"));
        }
        for member in silent {
            let state = if failed.contains(member) { ", which has failed" } else { "" };
            output.say(format_args!("no answer: {member}{state}"));
        }
    }
    output.document(&keys)?;
    Ok(Outcome::Success)
}
