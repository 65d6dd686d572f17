//! Starts and stops the push gossip nodes of `rumormill demo`, on loopback sockets. Also collects their *notices*,
//! the outputs of the protocol to its application.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::{Context, Result};
use rumormill_contract::rumor::Notice;
use rumormill_contract::trace::Title;
use rumormill_contract::{Bias, Node, SocketPeer};
use rumormill_engine::experiments::Seeds;
use rumormill_tokio::driver::{Bound, Config, Finished, Handle, Loss, Notices, Recording};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::Machine;
use crate::command::support::machines::PERIODIC_GOSSIP;

/// The settings that all nodes share.
pub(super) struct Plan {
    pub(super) nodes: u32,
    /// The injected datagram loss in percent.
    pub(super) loss: u32,
    /// The seed for the protocol's random choices, timer offsets and injected losses. Each node
    /// derives its own random streams from it.
    pub(super) seed: u64,
}

/// The running nodes. Each records a trace for later replay.
pub(super) struct Group {
    pub(super) nodes: Vec<Handle<Machine>>,
    notices: mpsc::UnboundedReceiver<NodeNotice>,
}

/// A notice of one of the nodes.
pub(super) struct NodeNotice {
    pub(super) node: SocketPeer,
    pub(super) at: Instant,
    pub(super) notice: Notice<SocketPeer>,
}

impl Plan {
    fn config(&self, number: u32) -> Result<Config> {
        let Self { nodes, loss, seed } = *self;
        let stream = |series| Seeds::of(seed, series).of_run(number.into());
        let about = format!("node {number} of {nodes} in the demo");
        let mut config = Config::new(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        config.seed = stream("node");
        config.loss = Loss { probability: Bias::new(loss, 100)?, seed: stream("losses") };
        config.recording = Some(Recording::new(Title { machine: PERIODIC_GOSSIP.into(), about }));
        Ok(config)
    }
}

impl Group {
    /// Binds all sockets, and then starts the nodes. `build` creates a node from its identity and those of all nodes.
    pub(super) async fn start(
        plan: &Plan,
        build: impl Fn(SocketPeer, &[SocketPeer]) -> Node<SocketPeer, Machine>,
    ) -> Result<Self> {
        let mut bound = Vec::new();
        for number in 0..plan.nodes {
            bound.push(Bound::bind(plan.config(number)?).await?);
        }
        let peers: Vec<_> = bound.iter().map(Bound::peer).collect();
        let (pass, notices) = mpsc::unbounded_channel();
        let mut nodes = Vec::new();
        for (socket, &peer) in bound.into_iter().zip(&peers) {
            let mut node = socket.spawn(build(peer, &peers))?;
            let notices = node.notices().context("the notices of a new node were taken before")?;
            tokio::spawn(pass_on(peer, notices, pass.clone()));
            nodes.push(node);
        }
        Ok(Self { nodes, notices })
    }

    /// The next notice of any node; `None` when all nodes have stopped and all notices are read.
    pub(super) async fn next(&mut self) -> Option<NodeNotice> {
        self.notices.recv().await
    }

    /// The next notice of any node, if it comes before `late`.
    pub(super) async fn next_until(&mut self, late: Instant) -> Option<NodeNotice> {
        timeout_at(late, self.next()).await.ok().flatten()
    }

    /// Stops all nodes concurrently. Stopping them in turn could be slow, because each may wait for
    /// a handshake with a peer that has already stopped.
    pub(super) async fn stop(&mut self) -> Result<Vec<Finished<Machine>>> {
        let stopping: JoinSet<_> = self.nodes.drain(..).map(Handle::shutdown).collect();
        Ok(stopping.join_all().await.into_iter().collect::<Result<_, _>>()?)
    }
}

async fn pass_on(
    node: SocketPeer,
    mut notices: Notices<Machine>,
    pass: mpsc::UnboundedSender<NodeNotice>,
) {
    while let Some(notice) = notices.next().await {
        // The receiver may have been dropped.
        let _gone = pass.send(NodeNotice { node, at: Instant::now(), notice });
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The driver seeds its timer offsets with the bitwise complement of a node's seed, so the
    /// complements must be distinct too.
    #[test]
    fn draws_phases_and_losses_of_all_nodes_are_different_streams() -> Result<()> {
        let mut seeds = BTreeSet::new();
        for seed in 0..4 {
            let plan = Plan { nodes: 250, loss: 10, seed };
            for number in 0..plan.nodes {
                let Config { seed, loss, .. } = plan.config(number)?;
                assert!([seed, !seed, loss.seed].into_iter().all(|stream| seeds.insert(stream)));
            }
        }
        Ok(())
    }

    /// Many JSON readers round integers above 2^53.
    #[test]
    fn a_seed_that_is_not_chosen_is_below_2_to_the_53() {
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        assert!((0..100).all(|_| Config::new(any).seed < 1 << 53));
    }
}
