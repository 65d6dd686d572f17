//! An application that supplies its own socket, never waits to broadcast, and looks for faulty links.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use rumormill::agent::protocol::reachability::Reachability;
use rumormill::agent::protocol::status;
use rumormill::cluster::reachability::Fault;
use rumormill::cluster::{Cluster, DatagramSocket, MemoryNetwork};
use serde_json::json;
use tokio::net::UdpSocket;
use tokio::time::{sleep, timeout};

use super::Result;
use crate::command::has_every_field;
use crate::process::LIMIT;

pub(super) struct Udp {
    socket: UdpSocket,
    address: SocketAddr,
}

impl DatagramSocket for Udp {
    fn local_address(&self) -> SocketAddr {
        self.address
    }

    async fn readable(&mut self) -> io::Result<()> {
        self.socket.readable().await
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        self.socket.try_recv_from(buffer)
    }

    fn try_send(&mut self, datagram: &[u8], to: SocketAddr) -> io::Result<()> {
        self.socket.try_send_to(datagram, to).map(drop)
    }
}

#[tokio::test]
async fn a_node_runs_on_a_socket_of_the_application() -> Result {
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    let address = socket.local_addr()?;
    let first = Cluster::builder().socket(Udp { socket, address }).join().await?;
    let second = timeout(LIMIT, Cluster::builder().seed(address).join()).await??;
    assert_eq!(first.address(), address);
    assert_eq!(second.members().len(), 2);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_refused_broadcast_returns_its_payload() -> Result {
    let node = Cluster::builder().network(&MemoryNetwork::new(1)).skip_lagging().join().await?;
    node.try_broadcast("hello")?;
    let too_long = vec![0; 2 << 20];
    let unsent = node.try_broadcast(too_long.clone()).expect_err("a refusal");
    assert!(unsent.payload == too_long);
    Ok(())
}

/// No link fails on the loopback interface. So this test uses the type of the JSON object, which is
/// hidden and may move.
#[tokio::test(start_paused = true)]
async fn a_blocked_link_is_found() -> Result {
    let network = MemoryNetwork::new(1);
    let node = |name| Cluster::builder().network(&network).name(name);
    let a = node("a").join().await?;
    let b = node("b").seed(a.address()).join().await?;
    let c = node("c").seed(a.address()).join().await?;
    sleep(Duration::from_secs(5)).await;
    network.block(b.address(), c.address());

    let result = a.reachability().await?;
    assert!(!result.is_healthy());
    assert_eq!(Vec::from_iter(result.findings.iter().map(|it| it.fault)), [Fault::Blocked]);
    let document = json!(Reachability::from(&result));
    has_every_field("findings", &document);
    assert_eq!(document["findings"][0]["fault"], "blocked");
    assert_eq!(document["findings"][0]["from"]["member"]["name"], "b");
    assert_eq!(document["findings"][0]["to"]["member"]["name"], "c");
    Ok(())
}

/// A member is marked only behind a faulty link. So this test uses the hidden type, too.
#[tokio::test(start_paused = true)]
async fn the_mark_of_an_indirect_member_keeps_its_name() -> Result {
    let node = Cluster::builder().network(&MemoryNetwork::new(1)).join().await?;
    let mut member = status::Member::new(&node.members()[0], None);
    member.indirect = true;
    assert_eq!(json!(member)["indirect"], true);
    Ok(())
}
