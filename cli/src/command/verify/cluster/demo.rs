//! Parts 4 to 6 of `rumormill demo`, which run the same full cluster node as `rumormill run`.

use anyhow::Result;
use serde::Serialize;

use super::count::Count;
use super::health::Health;
use super::members::Members;
use super::messages::{Broadcast, Confirmation};
use super::roster::Roster;
use super::{Arguments, incomplete, watch};
use crate::command::support::output::Output;
use crate::command::verify::common::replays::Replays;

/// The probe and gossip interval. It is short to keep the demo fast, but still lets a busy host
/// answer probes in time.
const PERIOD_MS: u32 = 200;

/// The maximum datagram loss in percent. At much higher rates, live members would be declared
/// failed.
const MAX_LOSS: u32 = 20;

/// The results of parts 4 to 6.
#[derive(Serialize)]
pub(crate) struct ClusterDemo {
    loss: f64,
    /// The datagrams that were dropped on purpose.
    lost: u64,
    joining: Vec<Health>,
    count: Count,
    members: Roster,
    broadcast: Broadcast,
    proof: Confirmation,
    replay: Replays,
    #[serde(skip)]
    pub(crate) failures: Vec<String>,
}

impl ClusterDemo {
    pub(crate) async fn run(
        output: Output,
        nodes: u32,
        loss: u32,
        seed: u64,
        message: &str,
    ) -> Result<Self> {
        let loss = loss.min(MAX_LOSS);
        let json = output.json;
        let arguments =
            &Arguments { nodes, view: None, kill: 0.0, loss, period_ms: PERIOD_MS, seed, json };
        output.say(format_args!(
            "\n\n4. Join: do complete nodes find each other?\n\n   \
             {nodes} nodes start on UDP sockets. Each is a `Cluster`, as in an application\n   \
             and in `rumormill run`, and knows only the address of the first one.\n   \
             A period lasts {PERIOD_MS} ms, and {loss} % of the datagrams are dropped on purpose.\n"
        ));
        let mut cluster = Members::start(arguments).await?;
        let joining = watch(output, arguments, &cluster).await;
        let count = Count::of_lists(cluster.nodes());
        output.say("");
        count.say(output);
        let members = cluster.roster(arguments).await;
        members.say(output);

        output.say(
            "\n\n5. Send: does a message reach all nodes, and does its sender know?\n\n   \
             One node broadcasts a message.\n",
        );
        let broadcast = cluster.broadcast(arguments, message).await?;
        broadcast.say(output);
        output.say("\n   The first node sends a message that all members must acknowledge.\n");
        let proof = Confirmation::run(arguments, cluster.nodes()).await?;
        proof.say(output);
        let (lost, attempted) = cluster.losses();
        output.say(format_args!("\n   {lost} of {attempted} datagrams were dropped on purpose."));

        output.say("\n\n6. Replay: can these nodes be replayed, too?\n");
        let replay = cluster.shut_down().await;
        replay.say(output);

        let failures = [
            incomplete(arguments, &joining, "joining"),
            count.failure(),
            broadcast.failure(),
            proof.failure(),
            replay.failure(nodes),
        ];
        let failures = failures.into_iter().flatten().collect();
        let loss = arguments.loss();
        Ok(Self { loss, lost, joining, count, members, broadcast, proof, replay, failures })
    }
}
