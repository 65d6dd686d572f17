//! `rumormill cluster`: starts nodes on loopback sockets, which join through one seed. It then
//! crashes some of them, and watches the others recover.
//!
//! Time is counted in *periods*; each node probes and gossips once per period. By default each node
//! has a full member list. With `--view`, it knows only a few neighbours, its *partial view*.

mod count;
mod demo;
mod health;
mod members;
mod messages;
mod roster;
mod table;

use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use count::Count;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_protocols::protocols::membership::suspicion;
use rumormill_tokio::cluster::{Config, OverlayConfig};
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use super::common::replays::Replays;
use crate::command::Outcome;
use crate::command::support::output::Output;
use crate::command::support::signals::exit_on_signal;
pub(super) use demo::ClusterDemo;
use health::Health;
use members::Members;
use messages::Broadcast;
use roster::Roster;
use table::{Detail, Table};

/// Run many nodes on this host, crash some of them, and watch the others recover
///
/// The nodes are those of `run`. Initially, they know only the address of one seed.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The number of nodes, from 2 to 250
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(2..=250))]
    nodes: u32,
    /// Use a partial view of this size, from 1 to 32, as with `run --overlay` [default: a full member list]
    #[arg(long, value_name = "NODES", value_parser = clap::value_parser!(u32).range(1..=32))]
    view: Option<u32>,
    /// The share of nodes that crash once all have joined, from 0 to 0.9; at least one node survives
    #[arg(long, value_name = "SHARE", default_value_t = 0.0)]
    kill: f64,
    /// The injected datagram loss in percent, from 0 to 50
    #[arg(
        long,
        value_name = "PERCENT",
        default_value_t = 0,
        value_parser = clap::value_parser!(u32).range(0..=50)
    )]
    loss: u32,
    /// The probe and gossip interval in milliseconds, from 20 to 10000
    #[arg(
        long,
        value_name = "MS",
        default_value_t = 250,
        value_parser = clap::value_parser!(u32).range(20..=10_000)
    )]
    period_ms: u32,
    /// The random seed for draws, timer phases, losses and crashes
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
    nodes: u32,
    view: u32,
    killed: usize,
    /// The cluster's health in each period while it formed.
    joining: Vec<Health>,
    /// The cluster's health in each period since the crash.
    healing: Vec<Health>,
    count: Count,
    members: Roster,
    broadcast: Broadcast,
    replay: Replays,
}

/// The number of periods after which a crashed member has almost certainly been probed.
///
/// Each live node probes one member per period. If half of the nodes crash, a crashed node thus
/// gets about 0.5 probes per period. The probability that it gets none in ten periods is e^-5, or
/// 0.7 %.
const PINGED: u32 = 10;

impl Arguments {
    /// The default settings, with one period for probes and gossip.
    fn config(&self) -> Config {
        let mut config = Config::default();
        // Use a unique label, because a node of another cluster may reuse a crashed node's port.
        config.label = format!("experiment-{}", std::process::id());
        let intervals = config.streams().patience;
        config.stall_timeout = self.period() * intervals.into();
        config.gossip_interval = self.period();
        config.probe_interval = Some(self.period());
        config.overlay = self.view.map(|view| {
            let mut overlay = OverlayConfig::default();
            overlay.view = view;
            overlay.initial_size = self.nodes;
            overlay
        });
        config
    }

    fn loss(&self) -> f64 {
        f64::from(self.loss) / 100.0
    }

    fn period(&self) -> Duration {
        Duration::from_millis(self.period_ms.into())
    }

    /// Predicts how many periods the survivors need to drop almost all crashed nodes from their
    /// neighbours.
    ///
    /// With a partial view, a node replaces the oldest of its `view` entries in each period. An
    /// entry therefore lives for `view` periods on average, and almost never for twice that long. A
    /// crashed node creates no new entries, so it is gone after `2 * view` periods. Probes usually
    /// find it much earlier.
    ///
    /// With a full member list, three delays add up. First, some node has to probe the crashed
    /// member. Then that probe times out, and the member is suspected. Finally the suspicion times
    /// out.
    fn theory(&self) -> u32 {
        let Some(view) = self.view else {
            let settings = self.config().membership();
            let longest = suspicion::time_out(&settings, self.nodes, 0);
            return PINGED + u32::from(settings.patience) + u32::from(longest);
        };
        2 * view
    }

    /// The maximum number of neighbours of a node.
    fn most(&self) -> u32 {
        self.view.unwrap_or(self.nodes - 1)
    }

    /// The number of periods after which the command gives up. It is twice the predicted recovery
    /// time, plus 20 periods in which the nodes find new neighbours.
    fn timeout(&self) -> u32 {
        2 * self.theory() + 20
    }

    fn killed(&self) -> Result<usize> {
        if !(0.0..=0.9).contains(&self.kill) {
            bail!(
                "invalid value '{}' for '--kill <SHARE>': choose a number from 0 to 0.9",
                self.kill
            );
        }
        let killed = (f64::from(self.nodes) * self.kill).round() as usize;
        if killed == 0 && self.kill > 0.0 {
            bail!(
                "--kill {} of {} nodes rounds to 0 nodes; choose a larger share, or more nodes",
                self.kill,
                self.nodes
            );
        }
        Ok(killed.min(self.nodes as usize - 1))
    }
}

#[tokio::main]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    let killed = arguments.killed()?;
    exit_on_signal(output)?;
    let Arguments { nodes, period_ms, .. } = arguments;
    let wanted = match arguments.view {
        Some(view) => format!("look for {view} neighbours each"),
        None => "fetch the member list".into(),
    };
    output.say(format_args!(
        "Join: {nodes} nodes start on this host. They know the address of the first one,\n\
         and {wanted}. A period lasts {period_ms} ms.\n"
    ));
    let mut group = Members::start(arguments).await?;
    let joining = watch(output, arguments, &group).await;
    let mut healing = Vec::new();
    if killed > 0 {
        output.say(format_args!(
            "\nCrash: {killed} nodes stop without leaving, and the others {}.\n\
             In theory, this takes {} periods or less.\n",
            if arguments.view.is_some() {
                "replace them in their views"
            } else {
                "declare them failed"
            },
            arguments.theory()
        ));
        group.crash(killed).await;
        healing = watch(output, arguments, &group).await;
    }
    output.say(match arguments.view {
        Some(_) => "\nCount: no node has a list of all nodes, but each estimates their number.\n",
        None => "\nCount: each node has a list of all members.\n",
    });
    let count = match arguments.view {
        Some(_) => Count::of_overlay(arguments, group.nodes()).await,
        None => Count::of_lists(group.nodes()),
    };
    count.say(output);
    let members = group.roster(arguments).await;
    members.say(output);
    output.say("\nBroadcast: one node sends a message to all others.\n");
    let broadcast = group.broadcast(arguments, "Hello, all nodes").await?;
    broadcast.say(output);
    output.say("\nReplay: each node's recorded trace is replayed, without sockets.\n");
    let replay = group.shut_down().await;
    replay.say(output);
    let failures = [
        incomplete(arguments, &joining, "joining"),
        incomplete(arguments, &healing, "the crash"),
        broadcast.failure(),
        replay.failure(arguments.nodes),
        count.failure(),
    ];
    let failures: Vec<_> = failures.into_iter().flatten().collect();
    let holds = output.conclude(&failures);
    let nodes = arguments.nodes;
    let view = arguments.most();
    output.document(&Document {
        holds,
        failures,
        nodes,
        view,
        killed,
        joining,
        healing,
        count,
        members,
        broadcast,
        replay,
    })?;
    Ok(Outcome::of(holds))
}

/// Adds a row to the table in each period, until the cluster is healthy or [`Arguments::timeout`] expires.
async fn watch(output: Output, arguments: &Arguments, group: &Members) -> Vec<Health> {
    let detail = if arguments.view.is_some() { Detail::Full } else { Detail::List };
    let mut table = Table::new(output, detail);
    let start = Instant::now();
    for period in 0..=arguments.timeout() {
        sleep_until(start + arguments.period() * period).await;
        let health = group.health(arguments);
        let is_healthy = health.is_healthy();
        table.draw(period, health);
        if is_healthy {
            break;
        }
    }
    table.into_rows()
}

/// Describes the failure if the cluster is not healthy in the last row.
fn incomplete(arguments: &Arguments, rows: &[Health], since: &str) -> Option<String> {
    let last = rows.last().filter(|last| !last.is_healthy())?;
    let Health { alive, connected, dead_links, views, wanted, .. } = last;
    Some(format!(
        "{} periods after {since}, {connected} of {alive} nodes are connected, views contain {dead_links} \
         crashed nodes, and a node has {:.1} neighbours instead of {wanted:.1}",
        arguments.timeout(),
        views.mean
    ))
}
