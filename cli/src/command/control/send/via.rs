//! The client of `send --via`: a node that joins briefly to send messages, and does not count as a member.

use std::path::Path;
use std::time::Duration;

use anyhow::{Error, Result};
use bytes::Bytes;
use rumormill_agent::protocol::confirmation::{Confirmation, Kind, Proof};
use rumormill_contract::SocketPeer;
use rumormill_contract::reach::{Outcome, Reach};
use rumormill_tokio::cluster::{Cluster, ClusterBuilder, Seed};

use crate::command::support::client::{self, TransportFlags};
use crate::command::support::numbers::seconds;
use crate::command::support::output::printable;

/// The maximum time to wait for the member list.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Client {
    builder: ClusterBuilder,
    cluster: Cluster,
}

impl Client {
    pub(super) async fn join(
        via: &[Seed],
        label: Option<&str>,
        key_file: Option<&Path>,
        transport: &TransportFlags,
        within: Duration,
        trust: fn(ClusterBuilder) -> ClusterBuilder,
    ) -> Result<Self> {
        let config = client::config(label);
        let timeout = JOIN_TIMEOUT.min(within);
        let builder =
            trust(client::builder(&config, via, key_file, transport)?.join_timeout(timeout));
        let advice = |via| {
            format!(
                "no node of the cluster `{}` has sent its member list from {via} within {}; check firewalls, --via, \
                 --label, --key-file, --transport and the TLS settings; nodes that are still joining, or run with --overlay, \
                 have no list",
                printable(&config.label),
                seconds(timeout.as_secs_f64())
            )
        };
        let cluster =
            builder.clone().join().await.map_err(|error| client::explain(error, advice))?;
        Ok(Self { builder, cluster })
    }

    /// Sends a message, and waits for the outcome.
    pub(super) async fn send(&self, message: &[u8], required: &Confirmation) -> Result<Proof> {
        let sent = required.send(&self.cluster, Bytes::copy_from_slice(message)).await;
        let (mut proof, outcome) = sent.map_err(Error::msg)?;
        let share = required.wanted().in_ticks(Duration::from_millis(1))?.share;
        // A client does not learn of failures, so a second client fetches the current member list.
        if let Outcome::Open(reach) = outcome
            && let Ok(current) = self.builder.clone().trust_seeds().join().await
            && reachable(&reach, &current)
                < required.at_least.map_or(share.of(reach.of), Into::into)
        {
            proof.outcome = Kind::Missed;
            proof.states = Some(Proof::states_of(&reach.silent, &self.cluster, &current));
        }
        Ok(proof)
    }
}

/// How many recipients have the message or can still get it, by the member list of `current`.
fn reachable(reach: &Reach<SocketPeer>, current: &Cluster) -> u32 {
    let is_gone = |id: &&SocketPeer| !current.member(**id).is_some_and(|it| it.is_live());
    reach.of - reach.silent.iter().filter(is_gone).count() as u32
}
