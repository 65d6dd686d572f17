//! `rumormill demo`: a ten-second tour of the project.
//!
//! - Parts 1 to 3 use a simple protocol, periodic push gossip, because theory predicts how fast it
//!   spreads. They model-check it, run it on sockets, and replay the recorded traces.
//! - Parts 4 to 6 run and replay the full cluster node. That node broadcasts along trees, not by
//!   push gossip.
//! - Part 7 partitions a cluster, and shows that the replicated map converges afterwards.

mod chart;
mod deliveries;
mod group;
mod load;
mod outbreak;
mod partition;
mod spread;

use anyhow::{Context, Result, bail};
use clap::Args;
use outbreak::Outbreak;
use partition::Partition;
use rumormill_contract::SocketPeer;
use rumormill_engine::explore::Limits;
use rumormill_protocols::protocols::periodic_gossip::PeriodicGossip;
use rumormill_suites::{Report, catalogue};
use serde::Serialize;

use super::cluster::ClusterDemo;
use super::common::replays::Replays;
use super::common::verdicts::{distinct_bugs, say};
use crate::command::Outcome;
use crate::command::support::numbers::{count, seconds};
use crate::command::support::output::{Output, command_line, mark};
use crate::command::support::signals::exit_on_signal;

/// Check, run and replay push gossip, then run and replay a cluster of complete nodes
///
/// Parts 1 to 3 model-check periodic push gossip on 4 nodes, run it alone on loopback sockets, and replay the traces.
/// Parts 4 to 6 start the node of `run`, with SWIM membership, tree broadcast and delivery confirmation, send two
/// messages, and replay the traces. That node does not use push gossip; `check --list` has the suites of its protocols.
/// Part 7 splits a simulated cluster, writes to the replicated map on both sides, and checks that it converges.
/// The demo does not exercise search, partial views or key rotation. It takes about ten seconds.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The line of text to broadcast
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "Have you heard? The code that runs here is the code that was checked."
    )]
    message: String,
    /// The number of nodes, from 2 to 250
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u32).range(2..=250))]
    nodes: u32,
    /// The fanout of push gossip: to how many nodes each node sends the message in a period, from 1 to 32
    #[arg(
        long,
        value_name = "PEERS",
        default_value_t = 2,
        value_parser = clap::value_parser!(u8).range(1..=32)
    )]
    fanout: u8,
    /// The injected datagram loss in percent, from 0 to 90; at most 20 for the complete nodes
    #[arg(
        long,
        value_name = "PERCENT",
        default_value_t = 10,
        value_parser = clap::value_parser!(u32).range(0..=90)
    )]
    loss: u32,
    /// The period of push gossip in milliseconds, from 20 to 10000
    #[arg(
        long,
        value_name = "MS",
        default_value_t = 400,
        value_parser = clap::value_parser!(u32).range(20..=10_000)
    )]
    period_ms: u32,
    /// The random seed for draws, timer phases and losses
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Document {
    holds: bool,
    failures: Vec<String>,
    check: Report,
    run: Outbreak,
    replay: Replays,
    group: ClusterDemo,
    map: Partition,
}

/// The model-checking suite for part 1. It runs push gossip with the demo's settings, on few enough
/// nodes to explore every state.
const SUITE: &str = "demo-4";

/// The state machine that parts 1 to 3 check, run and replay.
type Machine = PeriodicGossip<SocketPeer>;

const INTRODUCTION: &str = "
A gossip protocol spreads a message like a rumor: each node that has it sends it
to a few others, drawn at random, again and again. So all nodes get it without a
server, even if datagrams are lost. Parts 1 to 3 check, run and replay the
simplest such protocol, push gossip. Parts 4 to 6 run the complete node, with
SWIM membership and confirmations. It broadcasts along trees instead.
Part 7 splits a cluster that shares a replicated map.";

#[tokio::main]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    fit(arguments)?;
    output.say(INTRODUCTION);
    output.say("\n\n1. Check: can anything go wrong in push gossip?\n");
    let check = check(output)?;
    output.say("\n\n2. Run: how fast does push gossip spread a message?\n");
    let (run, traces) = outbreak::watch(output, arguments).await?;
    output.say(
        "\n\n3. Replay: did the nodes do what the checked code does?\n\n   \
         Each node recorded its steps. The code takes the same steps again, without\n   \
         sockets and clocks, and must come to the same results.\n",
    );
    let replay = Replays::of(&traces);
    replay.say(output);
    let &Arguments { nodes, loss, seed, .. } = arguments;
    let group = ClusterDemo::run(output, nodes, loss, seed, &arguments.message).await?;
    output.say("\n\n7. Split: does the replicated map converge after a partition?\n");
    let map = Partition::run(seed)?;
    map.say(output);
    let mut failures = failures(&check, &run, &replay);
    failures.extend_from_slice(&group.failures);
    failures.extend(map.failure());
    let holds = output.conclude(&failures);
    if holds {
        suggest(output);
    }
    output.document(&Document { holds, failures, check, run, replay, group, map })?;
    Ok(Outcome::of(holds))
}

fn fit(arguments: &Arguments) -> Result<()> {
    let length = arguments.message.len();
    let limit = arguments.settings().max_payload();
    if length > limit as usize {
        bail!("the message has {length} bytes; choose one of at most {limit}");
    }
    Ok(())
}

fn check(output: Output) -> Result<Report> {
    let suite = catalogue()
        .into_iter()
        .find(|it| it.name == SUITE)
        .context("the demo's suite is missing")?;
    output.say(
        "   Explore everything that can happen among 4 nodes. Any message can be lost,\n   \
         duplicated or delayed, and each random draw can have any result.\n",
    );
    let report = suite
        .run(Limits::default(), &mut |_| {})
        .with_context(|| format!("cannot check {SUITE}"))?;
    match report.holds() {
        true => sum_up(output, &report),
        false => say(output, &report, false),
    }
    Ok(report)
}

/// Prints the result of a check in which everything holds.
fn sum_up(output: Output, report: &Report) {
    output.say(format_args!(
        "   {} states and {} transitions between them, explored in {}:\n",
        count(report.states),
        count(report.transitions),
        seconds(report.seconds),
    ));
    for property in &report.properties {
        let notion = match &property.notion[..] {
            "possible from everywhere" => "always possible",
            notion => notion,
        };
        output.say(format_args!("   {} {notion}: {}", mark(property.holds), property.claim));
    }
    output.say(format_args!(
        "\n   ✓ Another model checker, stateright, confirms the states and each \"always\".\n   \
         ✓ Each of {} seeded bugs violates a property.",
        distinct_bugs(&[report]).1
    ));
}

fn suggest(output: Output) {
    let next = [
        (with_agent("run --help"), "start a node of your own"),
        (command_line("cluster --kill 0.4"), "crash 20 of 50 nodes, and watch the others recover"),
        (command_line("explore demo-4"), "walk through the states of part 1 in a browser"),
        (command_line("check --list"), "see what else is checked"),
    ];
    let width = next.iter().map(|(line, _)| line.chars().count()).max().unwrap_or(0);
    output.say("\nNext:");
    for (line, what) in next {
        output.say(format_args!("  {line:<width$}   {what}"));
    }
}

fn failures(check: &Report, run: &Outbreak, replay: &Replays) -> Vec<String> {
    let mut failures = run.failures();
    if !check.holds() {
        let again = command_line(&format!("check {SUITE} --stories"));
        failures.push(format!("the check fails; `{again}` shows how"));
    }
    failures.extend(replay.failure(run.nodes));
    failures
}

/// A command line for a subcommand of the agent, which the build of `cargo demo` lacks.
fn with_agent(arguments: &str) -> String {
    if cfg!(feature = "agent") {
        command_line(arguments)
    } else {
        format!("cargo run -- {arguments}")
    }
}
