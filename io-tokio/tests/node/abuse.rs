//! Attacks on running nodes. Attacks on the encryption alone are in `sealing/attacks.rs`.

use std::net::SocketAddr;
use std::time::Duration;

use rumormill_contract::{Epoch, Neighborhood, Node, SocketPeer, Ticks};
use rumormill_tokio::driver::{Config, Counters, Handle};
use tokio::net::UdpSocket;

use crate::parrot::{Parrot, Request, Word};
use crate::support::{LOOPBACK, Settings, config, frame, parrot, ring, soon, start, with_key};

/// Relays datagrams between `to` and the node that begins the handshake, until `done`. Each node
/// takes the relay for the other node. Returns all datagrams for `to`.
async fn relay(relay: &UdpSocket, to: SocketAddr, done: impl Future) -> Vec<Vec<u8>> {
    let (mut caller, mut recorded, mut buffer) = (None, Vec::new(), [0; 2000]);
    let mut done = std::pin::pin!(done);
    loop {
        let (length, from) = tokio::select! {
            received = relay.recv_from(&mut buffer) => received.expect("the relay is open"),
            _ = &mut done => return recorded,
        };
        let datagram = &buffer[..length];
        let target = if from == to { caller.expect("it has greeted") } else { to };
        if from != to {
            caller = Some(from);
            recorded.push(datagram.to_vec());
        }
        relay.send_to(datagram, target).await.expect("the loopback takes it");
    }
}

#[tokio::test]
async fn recorded_datagrams_change_nothing_even_after_a_restart() {
    let socket = UdpSocket::bind(LOOPBACK).await.expect("a free port");
    let at_relay = SocketPeer::contact(socket.local_addr().expect("it is bound"));
    let node = parrot(with_key(1), &[]).await;
    let address = node.peer().address();
    let sender = parrot(with_key(1), &[at_relay]).await;
    for number in 0..30 {
        sender.request(Request::Say(format!("word {number}").into())).await.expect("it runs");
    }
    let all = node.counters_once(|count| count.incoming.accepted == 30);
    let recorded = soon(relay(&socket, address, all)).await;
    soon(sender.shutdown()).await.expect("it ends");

    let replay = async |node: &Handle<Parrot>| {
        let before = node.look(Clone::clone).await.expect("it runs");
        let received = |count: &Counters| count.incoming.datagrams + count.incoming.greetings;
        let first = received(&node.counters()) + 1;
        for (expected, datagram) in (first..).zip(&recorded) {
            socket.send_to(datagram, address).await.expect("the loopback takes it");
            soon(node.counters_once(|count| received(count) >= expected)).await;
        }
        assert_eq!(node.look(Clone::clone).await.expect("it runs"), before);
        node.counters().incoming
    };
    let incoming = replay(&node).await;
    assert_eq!((incoming.accepted, incoming.refused.replayed), (30, 30));
    soon(node.shutdown()).await.expect("it ends");
    let restarted =
        parrot(Settings(Config { bind: address, ..config() }, Some(ring(1))), &[]).await;
    let incoming = replay(&restarted).await;
    assert_eq!((incoming.accepted, incoming.refused.no_session), (0, 30));
}

/// The node advertises the address of the attacker's socket.
#[tokio::test]
async fn a_datagram_from_the_own_address_is_refused() {
    for keys in [None, Some(ring(1))] {
        let socket = UdpSocket::bind(LOOPBACK).await.expect("a free port");
        let own = socket.local_addr().expect("it is bound");
        let free = UdpSocket::bind(LOOPBACK).await.expect("a free port");
        let bind = free.local_addr().expect("it is bound");
        drop(free);
        let node =
            parrot(Settings(Config { bind, advertise: Some(own), ..config() }, keys), &[]).await;
        assert_eq!(node.peer().address(), own);
        let word = frame(&Word("from yourself".into()));
        socket.send_to(&word, bind).await.expect("the loopback takes it");
        soon(node.counters_once(|count| count.incoming.refused.source > 0)).await;
        assert_eq!(node.counters().incoming.accepted, 0);
    }
}

#[tokio::test]
async fn extreme_settings_are_refused_or_work() {
    let config = Config {
        tick: Duration::MAX,
        requests: usize::MAX,
        notices: usize::MAX,
        seed: u64::MAX,
        epoch: Epoch::LAST,
        ..config()
    };
    let machine =
        |me| Node::new(Neighborhood::of(me, []), Parrot { period: Some(Ticks(u32::MAX)) });
    let node = start(Settings(config, Some(ring(1))), machine).await;
    node.request(Request::Remind(Ticks(u32::MAX))).await.expect("it runs");
    node.request(Request::Count(3)).await.expect("it runs");
    soon(node.counters_once(|count| count.work.notices == 3)).await;
    soon(node.shutdown()).await.expect("it ends");
}
