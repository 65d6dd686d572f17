//! When the host gets another address, the node leaves, and a new one joins in its place.

use std::net::{IpAddr, SocketAddr};

use anyhow::{Result, ensure};
use rumormill::SocketPeer;
use rumormill::cluster::{Cluster, MemberState, Seed};
use tokio::time::sleep;

use super::settings::{Arguments, Settings};
use crate::command::output::log_info;

/// What a node leaves to its successor.
pub(super) struct Predecessor {
    id: SocketPeer,
    /// They are further seeds, since the others may have had only this node as theirs.
    pub(super) members: Vec<SocketAddr>,
}

impl Predecessor {
    /// It is an error if the process can have only one node.
    pub(super) fn of(
        cluster: &Cluster,
        to: IpAddr,
        arguments: &Arguments,
        settings: &Settings,
    ) -> Result<Self> {
        let (id, from) = (cluster.id(), cluster.address().ip());
        ensure!(
            !arguments.json && settings.record.is_none(),
            "the host's address has changed from {from} to {to}, and --json and --record cover only one node; start \
             it again"
        );
        log_info(format_args!("the host's address has changed from {from} to {to}; rejoining"));
        let mut members = cluster.members();
        members.retain(|it| it.id() != id && it.state() != MemberState::Left);
        Ok(Self { id, members: members.iter().map(|it| it.address()).collect() })
    }

    /// Once the successor has joined, it returns to its own seeds, and announces the departure that this node could not.
    pub(super) async fn retire(self, successor: Cluster, seeds: Vec<Seed>) {
        if successor.ready().await.is_err() {
            return;
        }
        successor.set_seeds(seeds).expect("the node has started with them");
        while successor.member(self.id).is_some_and(|it| it.is_live()) {
            sleep(successor.config().probe_interval()).await;
        }
        let _not_listed = successor.forget(&self.id.address().to_string());
    }
}
