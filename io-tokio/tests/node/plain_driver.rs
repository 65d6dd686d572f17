//! A driver as the contract of the release a06805c describes it: frames on a blocking socket, and no handshake. It uses
//! only the API of that release, and must keep working with nodes that have no key.

use std::collections::BTreeMap;
use std::net::UdpSocket;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_core::wire::{Header, Wire, decode_frame, encode_frame};
use rumormill_core::{
    Effect, Effects, Epoch, Event, FromRng, Neighborhood, Node, Protocol, SocketPeer,
};
use tokio::task::spawn_blocking;

use crate::churn::machine;
use crate::parrot::{Notice, Parrot, Request};
use crate::support::{LOOPBACK, config, label, parrot, soon, start};

struct Plain<X: Protocol<SocketPeer>> {
    socket: UdpSocket,
    node: Node<SocketPeer, X>,
    random: FromRng<Xoshiro256PlusPlus>,
    timers: BTreeMap<X::Timer, Instant>,
    notices: Vec<X::Notice>,
    sent: u64,
    received: u64,
}

fn bind() -> (UdpSocket, SocketPeer) {
    let socket = UdpSocket::bind(LOOPBACK).expect("a free port");
    socket.set_read_timeout(Some(Duration::from_millis(2))).expect("it can be set");
    let me = SocketPeer::new(socket.local_addr().expect("it is bound"), Epoch(1));
    (socket, me)
}

fn seed(peer: SocketPeer) -> SocketPeer {
    SocketPeer::contact(peer.address())
}

impl<X: Protocol<SocketPeer, Message: Wire>> Plain<X> {
    fn start(socket: UdpSocket, node: Node<SocketPeer, X>) -> Self {
        let random = FromRng(Xoshiro256PlusPlus::seed_from_u64(2));
        let (timers, notices) = Default::default();
        let mut plain = Self { socket, node, random, timers, notices, sent: 0, received: 0 };
        plain.handle(Event::Start);
        plain
    }

    fn handle(&mut self, event: Event<SocketPeer, X>) {
        let mut effects = Effects::new();
        self.node.handle(event, &mut self.random, &mut effects);
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => to.iter().for_each(|&to| self.send(to, &message)),
                Effect::Arm { timer, after } => {
                    self.timers
                        .insert(timer, Instant::now() + Duration::from_millis(after.0.into()));
                }
                Effect::Disarm { timer } => _ = self.timers.remove(&timer),
                Effect::Notify(notice) => self.notices.push(notice),
            }
        }
    }

    fn send(&mut self, to: SocketPeer, message: &X::Message) {
        let header = Header { label: label(), from: self.node.me().epoch(), to: to.epoch() };
        let mut frame = Vec::new();
        encode_frame(&header, message, &mut frame);
        self.socket.send_to(&frame, to.address()).expect("the loopback takes it");
        self.sent += 1;
    }

    /// Fires a timer and receives a datagram, if there are any.
    fn turn(&mut self) {
        if let Some((&timer, _)) = self.timers.iter().find(|(_, at)| **at <= Instant::now()) {
            self.timers.remove(&timer);
            self.handle(Event::Timer(timer));
        }
        let mut buffer = [0; 1200];
        if let Ok((length, source)) = self.socket.recv_from(&mut buffer)
            && let Ok((header, message)) =
                decode_frame(&label(), &Bytes::copy_from_slice(&buffer[..length]))
        {
            self.received += 1;
            self.handle(Event::Message { from: SocketPeer::new(source, header.from), message });
        }
    }

    async fn run_until(mut self, is_done: impl Fn(&Self) -> bool + Send + 'static) -> Self {
        let began = Instant::now();
        let run = move || {
            while !is_done(&self) {
                assert!(began.elapsed().as_secs() < 60, "it happens at all");
                self.turn();
            }
            self
        };
        spawn_blocking(run).await.expect("it ends")
    }
}

#[tokio::test]
async fn all_frames_arrive_both_ways_whichever_side_speaks_first() {
    for plain_is_first in [true, false] {
        let (socket, me) = bind();
        let node = parrot(config(), &[seed(me)]).await;
        let view = Neighborhood::of(me, [seed(node.peer())]);
        let mut plain = Plain::start(socket, Node::new(view, Parrot::default()));
        let short = || Event::Request(Request::Say(vec![0; 20].into()));
        for round in 1..=151 {
            if plain_is_first {
                plain.handle(short());
            }
            let long = Bytes::from(vec![round; 1000]);
            node.request(Request::Say(long.clone())).await.expect("it runs");
            plain = plain.run_until(move |plain| plain.received == u64::from(round)).await;
            assert!(plain.notices.contains(&Notice::Heard(node.peer(), long)));
            if !plain_is_first {
                plain.handle(short());
            }
        }
        soon(node.counters_once(|count| count.incoming.datagrams == 151)).await;
        let count = node.counters();
        assert_eq!((count.incoming.accepted, count.outgoing.sent), (151, 151));
    }
}

#[tokio::test]
async fn either_side_joins_the_other_and_they_keep_gossiping() {
    for plain_joins in [true, false] {
        let member = |me, seed| Node::new(Neighborhood::new(me, 10), machine(seed));
        let (socket, me) = bind();
        let node = start(config(), |it| member(it, (!plain_joins).then(|| seed(me)))).await;
        let other = node.peer();
        let plain = Plain::start(socket, member(me, plain_joins.then(|| seed(other))));
        let Plain { sent, .. } = plain
            .run_until(move |plain| {
                plain.received >= 45 && plain.node.neighborhood.contains(&other)
            })
            .await;
        soon(node.counters_once(|count| count.incoming.datagrams == sent)).await;
        let count = node.counters();
        assert_eq!((count.incoming.accepted, count.outgoing.unanswered), (sent, 0));
    }
}
