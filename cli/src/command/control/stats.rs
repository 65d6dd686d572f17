//! `rumormill stats`: aggregates a gauge over the cluster through a running node.

mod table;

use std::time::Duration;

use anyhow::Result;
use clap::Args;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::gauges::{Collect, Stats};
use rumormill_agent::protocol::request::Request;
use rumormill_contract::subject::Subject;
use serde_json::Value;
use tokio::time::{MissedTickBehavior, interval};

use super::common::freshness::FreshnessFlag;
use super::common::local::{Connection, Target, unexpected};
use super::common::payload;
use super::common::selection::{SelectionFlags, coverage};
use crate::command::Outcome;
use crate::command::support::numbers::{count, seconds};
use crate::command::support::output::{Output, log_warn, while_read};
use crate::command::support::parse::duration;
use crate::command::support::signals::exit_on_signal;

/// Print the sum, mean, minimum and maximum of a gauge over the cluster
///
/// The column `members` says how many members have contributed a value, of those that were asked. The last line says how
/// many have answered, and how old the values are.
///
/// Exit codes: 0 each member has answered; 1 none of them has the gauge; 2 an error, or no member matches; 4 a member is
/// silent, and the result lacks its value.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The name of the gauge, such as queue_depth
    name: Subject,
    /// Group the members by their values of the tag with this key
    #[arg(long, value_name = "KEY")]
    by: Option<String>,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    selecting: SelectionFlags,
    /// Print a result at this interval until Ctrl-C [default interval: 2s]
    #[arg(long, value_name = "INTERVAL", value_parser = duration, num_args = 0..=1, default_missing_value = "2s")]
    watch: Option<Duration>,
    /// Print one JSON document to standard output; with --watch, a line for each result
    #[arg(long)]
    json: bool,
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let name = arguments.name.to_string();
    let by = arguments.by.clone();
    let request = Collect { name, by, of: arguments.selecting.selection()? };
    let mut node = arguments.target.connect().await?;
    if let Some(period) = arguments.watch {
        let watching = watch(&mut node, &request, period, arguments.json);
        return while_read(watching).await.map(|()| Outcome::Success);
    }
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    let stats = collect(&mut node, &request).await?;
    if !output.json {
        output.say(text(&stats, &request));
    }
    output.encoded_document(|| payload::json(&stats))?;
    Ok(if stats.silent.is_empty() { Outcome::of(stats.total.count > 0) } else { Outcome::Open })
}

/// Prints the statistics once per `period`. If the node refuses a request other than the first,
/// this only warns, because members with the selected tag may come back.
async fn watch(
    node: &mut Connection,
    request: &Collect,
    period: Duration,
    json: bool,
) -> Result<()> {
    let mut ticks = interval(period);
    let mut is_first = true;
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let output = Output { json: false };
    loop {
        ticks.tick().await;
        node.refresh().await?;
        match collect(node, request).await {
            Ok(stats) if json => output.say_async(payload::json(&stats)?).await,
            Ok(stats) => output.say_async(text(&stats, request) + "\n").await,
            Err(error) if is_first => return Err(error),
            Err(error) => {
                node.reopen().await?;
                log_warn(error);
            }
        }
        is_first = false;
    }
}

async fn collect(node: &mut Connection, request: &Collect) -> Result<Stats> {
    match node.ask_for::<Value>(&Request::Stats(request.clone()), request.of.within()).await? {
        Answer::Stats(stats) => {
            FreshnessFlag { refuse_stale: request.of.refuse_stale }.check(stats.stale.as_ref())?;
            Ok(*stats)
        }
        _ => Err(unexpected()),
    }
}

fn text(stats: &Stats, request: &Collect) -> String {
    let Stats { total, silent, failed, .. } = stats;
    let lacking = match total.covered - total.count {
        0 => String::new(),
        members => format!(", {} without the gauge", count(members)),
    };
    let remark = format!("{lacking}; the values are {} old", seconds(stats.seconds));
    let coverage = coverage(total.covered as usize, &remark, silent, *failed);
    format!("{}\n{coverage}", table::of(stats, request.by.as_deref()))
}
