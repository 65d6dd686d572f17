//! A `Cluster` gets mutated copies of each datagram of a member, before the original.
//!
//! The cluster has a key. Without one, a mutated address could make the node send to any host, so
//! the tests of the core damage unencrypted traffic in memory.

use std::error::Error;
use std::iter;
use std::time::{Duration, Instant};

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use rumormill_contract::SocketPeer;
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::{Endpoint, Event};
use rumormill_tokio::{Cluster, epoch_now};
use tokio::net::UdpSocket;
use tokio::time::sleep;

use super::{apply, mutations};
use crate::support::{LOOPBACK, ring, soon};

const MESSAGES: u8 = 100;
const COPIES: usize = 10;

/// A member whose only peer is the cluster under test.
struct Member {
    node: Endpoint,
    socket: UdpSocket,
    clock: Instant,
    runner: TestRunner,
}

impl Member {
    async fn run_until(&mut self, mut is_done: impl FnMut(&Endpoint) -> bool) {
        let mut buffer = vec![0; 1 << 16];
        let mutations = mutations();
        while !is_done(&self.node) {
            let now = self.clock.elapsed();
            while let Ok((length, source)) = self.socket.try_recv_from(&mut buffer) {
                self.node.handle_datagram(now, source, &mut buffer[..length]);
            }
            self.node.handle_timeout(now);
            while let Some(transmit) = self.node.poll_transmit(1) {
                for _ in 0..COPIES {
                    let mutation = mutations.new_tree(&mut self.runner).expect("no filter");
                    let copy = apply(transmit.contents.to_vec(), mutation.current());
                    let _may_be_too_long = self.socket.send(&copy).await;
                }
                let _may_be_too_long = self.socket.send(transmit.contents).await;
            }
            sleep(Duration::from_millis(1)).await;
        }
    }
}

#[tokio::test]
async fn a_cluster_refuses_mutated_datagrams_and_loses_nothing() -> Result<(), Box<dyn Error>> {
    let cluster = Cluster::builder().bind(LOOPBACK).keys(ring(1)).join().await?;
    let mut events = cluster.events();
    let socket = UdpSocket::bind(LOOPBACK).await?;
    socket.connect(cluster.address()).await?;
    let id = SocketPeer::new(socket.local_addr()?, epoch_now());
    let builder = Endpoint::builder().seeds([cluster.address()]).keys(ring(1));
    let node = builder.start(id, &[1; 32], Duration::ZERO)?;
    let mut member =
        Member { node, socket, clock: Instant::now(), runner: TestRunner::deterministic() };
    soon(member.run_until(|node| node.readiness().is_ok())).await;

    let payloads = Vec::from_iter((0..MESSAGES).map(|it| vec![it; 20 * usize::from(it)]));
    for (count, payload) in (1..).zip(&payloads) {
        let now = member.clock.elapsed();
        member.node.broadcast(now, payload.clone())?;
        member.node.map_write(now, &Write::put("key", payload.clone()))?;
        let is_written = || cluster.map().get("key").is_some_and(|it| it == *payload);
        soon(member.run_until(|_| cluster.metrics().delivered == count && is_written())).await;
    }
    let delivered = iter::from_fn(|| events.try_next()).filter_map(|event| match event {
        Event::Message { payload, .. } => Some(payload),
        _ => None,
    });
    assert!(delivered.eq(payloads));
    let refused = cluster.metrics().counters.incoming.refused;
    assert!(refused.forged > 500 && refused.total() > refused.forged, "{refused:?}");
    Ok(())
}
