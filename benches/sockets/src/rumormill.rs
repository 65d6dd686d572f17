//! The nodes of `rumormill run --overlay`.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use bytes::Bytes;
use rumormill::node::{Config, Handle, Notices, spawn};
use rumormill::protocols::averaging::counts_within;
use rumormill::protocols::rendezvous::Rendezvous;
use rumormill::protocols::search::{self, Search};
use rumormill::protocols::{reach, streams};
use rumormill::reach::Millionths;
use rumormill::stacks::census::{self, Census};
use rumormill::stacks::crowd::Crowd;
use rumormill::stacks::delivery::{self, Delivery};
use rumormill::stacks::overlay::{self, Overlay};
use rumormill::stacks::provider::Provider;
use rumormill::stacks::standard::{Notice, Request, Standard};
use rumormill::wire::{DEFAULT_MAX_DATAGRAM, MAX_OVERHEAD};
use rumormill::{MAX_FANOUT, Neighborhood, Node, Peer, SocketPeer, Ticks};
use tokio::time::{sleep, timeout};

use crate::group::{Group, NODES};
use crate::meter::{Meter, Received};

type Machine = Standard<SocketPeer>;

pub struct Rumormill {
    nodes: Vec<Handle<Machine>>,
}

impl Group for Rumormill {
    const NAME: &str = "rumormill";

    async fn start(meter: &Arc<Meter>) -> Result<Self> {
        let mut nodes: Vec<Handle<Machine>> = Vec::new();
        for _ in 0..NODES {
            let contact = nodes.first().map(|first| first.peer().address());
            let mut config = Config::new((Ipv4Addr::LOCALHOST, 0).into());
            (config.requests, config.notices) = (1024, 1 << 16);
            let mut node = spawn(config, |me| machine(me, contact)).await?;
            let notices = node.notices().context("the notices were taken before")?;
            let received = (!nodes.is_empty()).then(|| Received::new(meter));
            tokio::spawn(receive(notices, received));
            nodes.push(node);
        }
        let connected = timeout(Duration::from_secs(30), connect(&nodes));
        connected.await.context("rumormill: the nodes do not find each other")??;
        Ok(Self { nodes })
    }

    async fn send(&self, line: Bytes) -> Result<()> {
        Ok(self.nodes[0].request(Request::broadcast(line)).await?)
    }

    async fn stop(self) -> Result<()> {
        for node in self.nodes {
            node.shutdown().await?;
        }
        Ok(())
    }
}

/// The machine of `rumormill run --overlay` with its default settings.
fn machine(me: SocketPeer, contact: Option<SocketAddr>) -> Node<SocketPeer, Machine> {
    const SIZE: u32 = 1000;
    const VIEW: u32 = 20;
    const UPKEEP: Ticks = Ticks(1000);
    const ORIGINS: u16 = 1000;
    // A byte for each of the stacks.
    let max_message = DEFAULT_MAX_DATAGRAM - MAX_OVERHEAD - 4;
    let mut streams = streams::Settings {
        margin: 4 * 64,
        tick: Ticks(10),
        period: Ticks(500),
        patience: 10,
        max_message: max_message as u32,
        max_payload: 1 << 20,
        store: 0,
        credit: 256,
        subscribers: MAX_FANOUT as u8,
        streams: ORIGINS,
        for_neighbors: 0,
        forget_after: Some(3600),
        young: 0,
    };
    streams.store = ((8 << 20) / streams.part()) as u32;
    let reach = reach::Settings {
        tick: Ticks(10),
        period: Ticks(500),
        at_once: 256,
        asked: u32::MAX,
        messages: 1000,
        origins: ORIGINS,
        silence: Millionths::ZERO,
        keys: u32::MAX,
    };
    let mut census = census::Settings::every(UPKEEP, 1_000_000);
    let counts = &mut census.averaging.counts;
    *counts = counts_within(max_message).min(*counts);
    let contacts = contact.map(SocketPeer::contact).into_iter().collect();
    let rendezvous = Rendezvous::new(UPKEEP, contact.map(SocketPeer::contact));
    let overlay = Overlay::new(overlay::Settings::keeping(VIEW, UPKEEP), contacts);
    let machine = Standard::new(
        Provider::Overlay(Crowd::new(SIZE, overlay, Census::new(census, 0), rendezvous)),
        Delivery::new(streams, reach),
        Search::new(search::Settings::over(VIEW, UPKEEP)),
    );
    Node::new(Neighborhood::new(me, VIEW), machine)
}

/// Waits until all other nodes are neighbours.
async fn connect(nodes: &[Handle<Machine>]) -> Result<()> {
    for node in nodes {
        let known = |node: &Node<SocketPeer, Machine>| {
            node.neighborhood.peers().iter().filter(|peer| !peer.is_contact()).count()
        };
        while node.look(known).await? < NODES - 1 {
            sleep(Duration::from_millis(10)).await;
        }
    }
    Ok(())
}

/// Takes the notices of a node. The sender's are dropped.
async fn receive(mut notices: Notices<Machine>, mut received: Option<Received>) {
    while let Some(notice) = notices.next().await {
        let Notice::Delivery(delivery::Notice::Broadcast(notice)) = notice else { continue };
        if let (streams::Notice::Delivered(rumor), Some(received)) = (notice, &mut received) {
            received.take(&rumor.payload);
        }
    }
}
