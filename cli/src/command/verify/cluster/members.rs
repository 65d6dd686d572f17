//! Starts, crashes and stops the nodes of `rumormill cluster`, which run on loopback sockets. A
//! *period* is the interval at which these nodes probe and gossip.

use std::time::Duration;

use anyhow::Result;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::Bias;
use rumormill_engine::experiments::Seeds;
use rumormill_tokio::cluster::{Cluster, Member, MemberState};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::Arguments;
use super::health::Health;
use super::messages::Broadcast;
use super::roster::Roster;
use crate::command::verify::common::replays::Replays;

/// How many periods to wait for false suspicions to be refuted and for member names to spread.
/// Gossip normally needs only a fraction of this.
const SETTLING: u32 = 10;

/// The nodes of a cluster. Each records a trace for later replay.
pub(super) struct Members {
    live: Vec<Cluster>,
    crashed: Vec<Cluster>,
    rng: Xoshiro256PlusPlus,
}

impl Members {
    /// Starts the nodes on loopback, named by their numbers. The first is the seed of all others.
    pub(super) async fn start(arguments: &Arguments) -> Result<Self> {
        let &Arguments { nodes, loss, seed, .. } = arguments;
        let mut live = Vec::new();
        for number in 1..=nodes {
            let node = Cluster::builder()
                .config(arguments.config())
                .name(number.to_string())
                .bind("127.0.0.1:0")
                .seeds(live.first().map(Cluster::address))
                .rng_seed(Seeds::of(seed, "node").of_run(number.into()))
                .inject_loss(Bias::new(loss, 100)?)
                .record(&format!("node {number} of {nodes} in a cluster"));
            live.push(node.start().await?);
        }
        let rng = Xoshiro256PlusPlus::seed_from_u64(Seeds::of(seed, "crashes").of_run(0));
        Ok(Self { live, crashed: Vec::new(), rng })
    }

    /// The live nodes.
    pub(super) fn nodes(&self) -> &[Cluster] {
        &self.live
    }

    pub(super) fn health(&self, arguments: &Arguments) -> Health {
        let view = |node: &Cluster| (node.id(), node.diagnostics().links().into_keys().collect());
        let views: Vec<_> = self.live.iter().map(view).collect();
        // Loss shrinks only partial views. With a full member list, a falsely suspected member
        // refutes the suspicion and stays listed.
        let loss = if arguments.view.is_some() { arguments.loss } else { 0 };
        Health::of(&views, arguments.most() as usize, loss)
    }

    /// Aborts random nodes.
    pub(super) async fn crash(&mut self, count: usize) {
        for _ in 0..count {
            let node = self.live.swap_remove(self.rng.random_range(0..self.live.len()));
            node.abort().await;
            self.crashed.push(node);
        }
    }

    /// Returns the member list of the first live node. First waits briefly until no member is
    /// suspected and all names are known.
    pub(super) async fn roster(&self, arguments: &Arguments) -> Roster {
        if arguments.view.is_some() {
            return Roster::of(&[]);
        }
        let is_settled =
            |it: &Member| it.state() != MemberState::Suspected && !it.name().is_empty();
        for _ in 0..SETTLING {
            let members = self.live[0].members();
            if members.iter().all(is_settled) {
                return Roster::of(&members);
            }
            sleep(arguments.period()).await;
        }
        Roster::of(&self.live[0].members())
    }

    /// Broadcasts a message from a random node.
    pub(super) async fn broadcast(
        &mut self,
        arguments: &Arguments,
        text: &str,
    ) -> Result<Broadcast> {
        let sender = &self.live[self.rng.random_range(0..self.live.len())];
        Broadcast::run(arguments, &self.live, sender, text).await
    }

    /// How many datagrams the live nodes have dropped on purpose, and have attempted to send.
    pub(super) fn losses(&self) -> (u64, u64) {
        let counters = self.live.iter().map(|node| node.metrics().counters.outgoing);
        counters.fold((0, 0), |(lost, all), it| (lost + it.lost, all + it.attempted()))
    }

    /// Shuts all nodes down, and replays their traces and those of the crashed nodes.
    pub(super) async fn shut_down(self) -> Replays {
        let stop = |node: Cluster| async move {
            let _deliveries_were_counted = node.leave_within(Duration::ZERO).await;
            node.take_trace()
        };
        let nodes: JoinSet<_> = self.live.into_iter().chain(self.crashed).map(stop).collect();
        Replays::of(&Vec::from_iter(nodes.join_all().await.into_iter().flatten()))
    }
}
