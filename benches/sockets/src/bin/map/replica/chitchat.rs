//! The `chitchat` crate. Each node writes to its own namespace; the map is the union of those.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use chitchat::transport::UdpTransport;
use chitchat::{
    ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, NodeState, ProtocolVersion,
    spawn_chitchat,
};

use super::{Replica, Timing};

#[derive(Clone)]
pub struct Chitchat(Arc<ChitchatHandle>);

impl Chitchat {
    /// Sums a figure over all namespaces.
    async fn sum(&self, of: impl Fn(&NodeState) -> usize) -> usize {
        self.0.with_chitchat(|node| node.node_states().values().map(&of).sum()).await
    }
}

impl Replica for Chitchat {
    const NAME: &str = "chitchat";

    async fn start(timing: Timing, seed: Option<SocketAddr>) -> Result<Self> {
        // A node must know its port before it binds.
        let address = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
        let config = ChitchatConfig {
            chitchat_id: ChitchatId::new(address.port().to_string(), 0, address),
            cluster_id: "chitchat".into(),
            gossip_interval: timing.interval,
            listen_addr: address,
            seed_nodes: seed.iter().map(SocketAddr::to_string).collect(),
            failure_detector_config: FailureDetectorConfig::default(),
            marked_for_deletion_grace_period: Duration::from_secs(15 * 60),
            catchup_callback: None,
            extra_liveness_predicate: None,
            // The latest protocol version, which compresses digests.
            protocol_version: ProtocolVersion::V1,
        };
        Ok(Self(spawn_chitchat(config, Vec::new(), &UdpTransport).await?.into()))
    }

    fn address(&self) -> SocketAddr {
        self.0.chitchat_id().gossip_advertise_addr
    }

    async fn members(&self) -> usize {
        self.0.with_chitchat(|node| node.live_nodes().count()).await
    }

    async fn set(&self, key: String, value: String) -> Result<()> {
        self.0.with_chitchat(|node| node.self_node_state().set(&key, &value)).await;
        Ok(())
    }

    async fn keys(&self) -> usize {
        // Each key is written once, and versions arrive in order.
        self.sum(|state| state.max_version() as usize).await
    }

    async fn watch(&self, arrived: impl Fn(&str, &[u8]) + Send + Sync + 'static) {
        let node = self.0.chitchat();
        node.lock()
            .await
            .subscribe_event("", move |event| arrived(event.key, event.value.as_bytes()))
            .forever();
    }

    async fn count(&self, predicate: fn(&str, &[u8]) -> bool) -> usize {
        let matches = |(key, value): &(&str, &str)| predicate(key, value.as_bytes());
        self.sum(|state| state.key_values().filter(matches).count()).await
    }
}
