//! Part 7 of `rumormill demo`: a cluster is partitioned, both sides write to the replicated map,
//! and the partition heals.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::network::Network;
use rumormill_engine::experiments::Seeds;
use rumormill_tokio::cluster::Endpoint;
use rumormill_tokio::cluster::map::{Item, Write};
use serde::Serialize;

use crate::command::support::output::{Output, mark};

/// The number of nodes on each side of the partition.
const SIDE: usize = 3;

/// The latency of the network.
const STEP: Duration = Duration::from_millis(10);

/// How long the partition lasts after each write. The sides have declared each other failed by then.
const APART: Duration = Duration::from_secs(20);

/// How long to wait, in simulated time, for all replicas to agree. They normally converge much
/// sooner.
const TIMEOUT: Duration = Duration::from_secs(300);

type Contents = BTreeMap<String, String>;

/// The map's contents before the partition, on each side during it, and after it has healed. A
/// field is `None` if the nodes that it covers have different contents.
#[derive(Serialize)]
pub(super) struct Partition {
    nodes: usize,
    before: Option<Contents>,
    left: Option<Contents>,
    right: Option<Contents>,
    healed: Option<Contents>,
    /// The simulated seconds from the healing until all nodes agreed.
    converged_after: Option<f64>,
}

impl Partition {
    pub(super) fn run(seed: u64) -> Result<Self> {
        let mut network = start(seed)?;
        write(&mut network, 0, &Write::put("banner", "sale"))?;
        write(&mut network, 0, &Write::put("color", "grey"))?;
        converge(&mut network);
        let before = agreed(&network.endpoints);

        network.conditions.partition(0..SIDE);
        write(&mut network, 0, &Write::put("color", "red"))?;
        write(&mut network, 0, &Write::delete("banner"))?;
        pass(&mut network, APART);
        write(&mut network, SIDE, &Write::put("color", "blue"))?;
        write(&mut network, SIDE, &Write::put("limit", "10"))?;
        pass(&mut network, APART);
        let (left, right) =
            (agreed(&network.endpoints[..SIDE]), agreed(&network.endpoints[SIDE..]));

        network.conditions.heal();
        let converged_after = converge(&mut network).map(|time| time.as_secs_f64());
        let healed = agreed(&network.endpoints);
        Ok(Self { nodes: 2 * SIDE, before, left, right, healed, converged_after })
    }

    /// For each stage of the demo: its description, the map's contents, and whether they are as
    /// expected.
    fn stages(&self) -> [(&'static str, String, bool); 4] {
        [
            ("before, all nodes", &self.before, "banner = sale, color = grey"),
            ("split, left side", &self.left, "color = red"),
            ("split, right side", &self.right, "banner = sale, color = blue, limit = 10"),
            ("healed, all nodes", &self.healed, "color = blue, limit = 10"),
        ]
        .map(|(stage, contents, expected)| {
            let text = contents.as_ref().map_or("the nodes disagree".into(), describe);
            let is_right = text == expected;
            (stage, text, is_right)
        })
    }

    pub(super) fn failure(&self) -> Option<String> {
        let (stage, text, _) = self.stages().into_iter().find(|(.., is_right)| !is_right)?;
        Some(format!("the map is wrong ({stage}): {text}"))
    }

    pub(super) fn say(&self, output: Output) {
        output.say(format_args!(
            "   {} complete nodes share a map, in simulated time. The network splits in two.\n   \
             The left side sets `color` and deletes `banner`. Later the right side sets\n   \
             `color`, too, and adds `limit`.\n",
            self.nodes
        ));
        for (stage, text, is_right) in self.stages() {
            output.say(format_args!("   {} {stage:<20}{text}", mark(is_right)));
        }
        if let (Some(seconds), None) = (self.converged_after, self.failure()) {
            output.say(format_args!(
                "\n   They agree {seconds:.1} s after the network has healed. The later write has won,\n   \
                 and the deleted key has not returned."
            ));
        }
    }
}

fn describe(contents: &Contents) -> String {
    Vec::from_iter(contents.iter().map(|(key, value)| format!("{key} = {value}"))).join(", ")
}

/// The contents of the map, if all of these nodes agree on them.
fn agreed(nodes: &[Endpoint]) -> Option<Contents> {
    let pair = |item: Item| (item.key().into(), String::from_utf8_lossy(&item.value()).into());
    let mut maps = nodes.iter().map(|node| node.map_list("", "").map(pair).collect());
    maps.next().filter(|first: &Contents| maps.all(|map| map == *first))
}

fn address(index: usize) -> SocketAddr {
    ([192, 0, 2, 1], index as u16 + 1).into()
}

/// Starts the nodes. The first is the seed of all.
fn start(seed: u64) -> Result<Network> {
    let mut network = Network::new(seed);
    network.conditions.delay = STEP;
    for index in 0..2 * SIDE {
        let mut entropy = [0; 32];
        entropy[..8].copy_from_slice(&Seeds::of(seed, "map").of_run(index as u64).to_le_bytes());
        let id = SocketPeer::new(address(index), Epoch(1));
        let node = Endpoint::builder().seeds([address(0)]).start(id, &entropy, network.now)?;
        network.endpoints.push(node);
    }
    Ok(network)
}

fn write(network: &mut Network, index: usize, write: &Write) -> Result<()> {
    network.endpoints[index].set_system_time(network.now, network.now);
    Ok(network.endpoints[index].map_write(network.now, write)?)
}

/// Runs the network until all nodes have the same map, and returns how long that took. Returns
/// `None` if they still differ after `TIMEOUT`.
fn converge(network: &mut Network) -> Option<Duration> {
    let start = network.now;
    while agreed(&network.endpoints).is_none() && network.now < start + TIMEOUT {
        pass(network, STEP);
    }
    agreed(&network.endpoints).map(|_| network.now - start)
}

/// Each step begins with the nodes' turns, so that a write leaves at the time at which it was made.
fn pass(network: &mut Network, time: Duration) {
    let end = network.now + time;
    while network.now < end {
        network.step(Duration::ZERO);
        network.now += STEP;
        network.deliver_arrived();
    }
}
