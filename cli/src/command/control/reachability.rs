//! `rumormill reachability`: tests which members reach each other, through a running node.

use std::time::Duration;

use anyhow::Result;
use clap::Args;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::reachability::{Link, Reachability};
use rumormill_agent::protocol::request::{Nothing, Request};
use serde_json::Value;

use super::common::local::{Target, unexpected};
use crate::command::Outcome;
use crate::command::support::output::{Output, printable};
use crate::command::support::signals::exit_on_signal;

/// The longest time that a test takes.
const TEST: Duration = Duration::from_secs(12);

/// The most members whose matrix fits into a terminal.
const SHOWN: usize = 10;

/// Test which members reach each other directly
///
/// All members probe each other for four seconds, and the conclusion names the links that are blocked, lose datagrams, or drop long
/// ones. In a cluster of over 64 members, each run tests a sample. A matrix follows for up to ten members.
///
/// A member sends 40 probes on each link, which takes at most about 1 Mbit/s and never causes a suspicion. The test finds a single
/// link that loses about a fifth of its datagrams, and a member or a zone that loses 5 %. Over TCP, the kernel repairs losses, so the
/// test misses a lossy link.
///
/// A member takes part in one test at a time. An overlay refuses the test.
///
/// Exit codes: 0 no fault was found; 1 a link has a fault, a member is silent or busy with another test, or the node cannot join or
/// misses members; 2 an error.
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Print the matrix even for more than ten members
    #[arg(long)]
    matrix: bool,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    let mut node = arguments.target.connect().await?;
    let Answer::Reachability(result) =
        node.ask_for::<Value>(&Request::Reachability(Nothing {}), TEST).await?
    else {
        return Err(unexpected());
    };
    if !arguments.json {
        result.conclusion.iter().for_each(|line| output.say(printable(line)));
        let size = result.members.len();
        if size > 1 && (arguments.matrix || size <= SHOWN) {
            output.say(format_args!("\n{}", matrix(&result)));
        }
    }
    output.document(&result)?;
    Ok(Outcome::of(result.healthy))
}

/// A row for each sender, and a column for each receiver.
fn matrix(result: &Reachability) -> String {
    let names = Vec::from_iter(result.members.iter().map(ToString::to_string));
    let mut rows = vec![[vec!["from \\ to".into()], names.clone()].concat()];
    for (name, links) in names.into_iter().zip(&result.links) {
        rows.push(
            [name].into_iter().chain(links.iter().map(|it| it.map_or("-".into(), cell))).collect(),
        );
    }
    let width = |column: usize| {
        rows.iter().filter_map(|row| row.get(column)).map(|it| it.chars().count()).max()
    };
    let widths = Vec::from_iter((0..).map_while(width));
    let line = |row: &Vec<String>| {
        let cells = row.iter().zip(&widths).map(|(text, &width)| format!("{text:width$}"));
        Vec::from_iter(cells).join("  ").trim_end().to_owned()
    };
    Vec::from_iter(rows.iter().map(line)).join("\n")
}

fn cell(link: Link) -> String {
    let lost = link.sent.saturating_sub(link.received);
    match (link.received, link.long_received, lost, link.rtt_ms) {
        (0, 0, ..) => "nothing".into(),
        (_, 0, 0..=5, _) => "only short".into(),
        (.., 0, Some(rtt)) => format!("{rtt:.2} ms"),
        (.., 0, None) => "arrives".into(),
        _ => format!("{:.0} % lost", 100.0 * f64::from(lost) / f64::from(link.sent)),
    }
}
