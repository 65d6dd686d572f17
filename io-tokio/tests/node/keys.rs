//! Nodes with keys.

use std::net::UdpSocket;

use rumormill_contract::SocketPeer;
use rumormill_protocols::driver::MAX_DATAGRAM;
use rumormill_protocols::driver::session::OVERHEAD;
use rumormill_tokio::SpawnError;
use rumormill_tokio::driver::{Bound, Config, Handle, Notices};

use crate::parrot::{Notice, Parrot, Request, Word};
use crate::support::{LOOPBACK, Settings, config, frame, parrot, ring, soon, with_key};

/// The next word that the node receives.
async fn heard(notices: &mut Notices<Parrot>) -> String {
    loop {
        if let Notice::Heard(_, word) = soon(notices.next()).await.expect("it runs") {
            return String::from_utf8_lossy(&word).into_owned();
        }
    }
}

/// A node that knows the other one by its address only.
async fn caller(settings: impl Into<Settings>, to: &Handle<Parrot>) -> Handle<Parrot> {
    parrot(settings, &[SocketPeer::contact(to.peer().address())]).await
}

#[tokio::test]
async fn clusters_with_different_keys_ignore_each_other() {
    let mut here = parrot(with_key(1), &[]).await;
    let mut notices = here.notices().expect("the first call");
    let (outsider, plain) = (caller(with_key(2), &here).await, caller(config(), &here).await);
    for node in [&outsider, &plain] {
        node.request(Request::Say("an intruder".into())).await.expect("it runs");
    }
    let refused = |count: &rumormill_tokio::driver::Counters| {
        (count.incoming.refused.unknown_key > 0) && (count.incoming.refused.not_encrypted > 0)
    };
    soon(here.counters_once(refused)).await;
    let friend = caller(with_key(1), &here).await;
    friend.request(Request::Say("a friend".into())).await.expect("it runs");
    assert_eq!(heard(&mut notices).await, "a friend");

    let incoming = here.counters().incoming;
    assert_eq!((incoming.accepted, incoming.greetings), (1, 2), "{incoming:?}");
    assert_eq!(incoming.datagrams, 1 + incoming.refused.total());
    let outgoing = friend.shutdown().await.expect("it ends").counters.outgoing;
    assert_eq!((outgoing.sent, outgoing.greetings, outgoing.attempted()), (1, 2, 1));
    let outgoing = outsider.shutdown().await.expect("it ends").counters.outgoing;
    assert_eq!((outgoing.sent, outgoing.unanswered, outgoing.attempted()), (0, 1, 1));
}

#[tokio::test]
async fn an_encrypted_datagram_must_fit_into_the_largest_one() {
    let start = async |max_datagram| {
        let bound = Bound::bind(Config { max_datagram, ..config() }).await?;
        bound.with_keys(ring(1)).map(drop)
    };
    assert!(start(MAX_DATAGRAM - OVERHEAD).await.is_ok());
    let refused = start(MAX_DATAGRAM - OVERHEAD + 1).await.expect_err("it is too long");
    assert!(
        matches!(refused, SpawnError::MaxDatagram { .. })
            && refused.to_string().contains("32 less")
    );
}

/// Datagrams of equal length are sent and received together.
#[tokio::test]
async fn the_longest_frames_arrive_in_batches() {
    let mut here = parrot(with_key(1), &[]).await;
    let mut notices = here.notices().expect("the first call");
    let there = caller(with_key(1), &here).await;
    let word = |number: u8| vec![b'a' + number; 1170];
    for number in 0..20 {
        there.request(Request::Say(word(number).into())).await.expect("it runs");
    }
    for number in 0..20 {
        assert_eq!(heard(&mut notices).await.into_bytes(), word(number));
    }
}

#[tokio::test]
async fn a_frame_of_key_rotation_counts_only_within_a_session() {
    let mut order = frame(&Word("an order".into()));
    order[..2].copy_from_slice(b"rk");
    let outsider = UdpSocket::bind(LOOPBACK).expect("a free port");
    for node in [parrot(config(), &[]).await, parrot(with_key(1), &[]).await] {
        outsider.send_to(&order, node.peer().address()).expect("the loopback takes it");
        soon(node.counters_once(|count| count.incoming.refused.total() == 1)).await;
        assert_eq!(node.counters().incoming.refused.foreign, 1);
    }
}
