//! Spreads a message among nodes on sockets that all know each other from the start.

use std::time::Duration;

use anyhow::{Context, Result};
use bytes::Bytes;
use rumormill_contract::util::seen::Memory;
use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, MAX_OVERHEAD};
use rumormill_contract::{Neighborhood, Node, Ticks};
use rumormill_protocols::analysis::logistic::Logistic;
use rumormill_protocols::protocols::periodic_gossip::{
    Interest, Mode, PeriodicGossip, Request, Settings,
};
use rumormill_tokio::driver::Finished;
use tokio::time::Instant;

use super::deliveries::Deliveries;
use super::group::{Group, Plan};
use super::{Arguments, Machine};

/// How the message spread.
pub(super) struct Spread {
    /// When the message was broadcast.
    pub(super) start: Instant,
    /// The deliveries.
    pub(super) deliveries: Deliveries,
    /// The nodes after they were stopped.
    pub(super) nodes: Vec<Finished<Machine>>,
}

impl Arguments {
    pub(super) fn settings(&self) -> Settings {
        Settings {
            mode: Mode::Push,
            fanout: self.fanout,
            period: Ticks(self.period_ms),
            hot: Interest::ForEver,
            buffer: 1,
            max_message: (DEFAULT_MAX_DATAGRAM - MAX_OVERHEAD) as u32,
            memory: Memory { origins: 4, forget_after: None },
        }
    }

    /// The predicted growth curve. The fanout is capped at the number of other nodes.
    pub(super) fn theory(&self) -> Logistic {
        let fanout = f64::from(self.fanout).min(f64::from(self.nodes) - 1.0);
        Logistic { size: self.nodes, fanout, loss: f64::from(self.loss) / 100.0 }
    }

    pub(super) fn period(&self) -> Duration {
        Duration::from_millis(self.period_ms.into())
    }

    /// The timeout in periods: several times what theory predicts, plus a margin for the smallest clusters.
    fn timeout(&self) -> u32 {
        // The curve never reaches 100 %, so count it as complete when only half a node is missing.
        let the_last = 0.5 / f64::from(self.nodes);
        (4.0 * self.theory().periods_until(1.0 - the_last)).ceil() as u32 + 10
    }

    fn plan(&self) -> Plan {
        Plan { nodes: self.nodes, loss: self.loss, seed: self.seed }
    }
}

/// Broadcasts the message from the first node, and runs until one period after all nodes have it.
/// Calls `watch(periods, informed_nodes)` at the start and after each period.
pub(super) async fn spread(
    arguments: &Arguments,
    mut watch: impl FnMut(u32, usize),
) -> Result<Spread> {
    let settings = arguments.settings();
    let mut group = Group::start(&arguments.plan(), |me, peers| {
        let view = Neighborhood::of(me, peers.iter().copied());
        Node::new(view, PeriodicGossip::new(settings.clone()))
    })
    .await?;
    let message = Bytes::from(arguments.message.clone());
    let mut deliveries = Deliveries::new(message.clone(), group.nodes.len());
    group.nodes[0].request(Request::Publish(message)).await?;
    let first = group.next().await.context("no node is running")?;
    let start = first.at;
    deliveries.take(first);
    for passed in 0..=arguments.timeout() {
        let all_knew = deliveries.by_all();
        let end = start + arguments.period() * passed;
        while let Some(notice) = group.next_until(end).await {
            deliveries.take(notice);
        }
        watch(passed, deliveries.informed());
        if all_knew {
            break;
        }
    }
    let nodes = group.stop().await?;
    while let Some(notice) = group.next().await {
        deliveries.take(notice);
    }
    Ok(Spread { start, deliveries, nodes })
}
