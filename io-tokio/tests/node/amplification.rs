//! Amplification: how much a node sends to an address that never answers.

use std::collections::VecDeque;
use std::net::UdpSocket;
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::wire::{Header, encode_frame};
use rumormill_contract::{Effect, Effects, Epoch, Event, FromRng, Node, Protocol, SocketPeer};
use rumormill_protocols::protocols::membership::Membership;
use rumormill_tokio::KeyRing;
use rumormill_tokio::driver::{Config, Handle};
use tokio::time::sleep;

use crate::parrot::Request;
use crate::support::{
    LOOPBACK, Settings, config, label, member, parrot, ring, soon, start, with_key,
};

type Machine = Membership<SocketPeer>;
type Message = <Machine as Protocol<SocketPeer>>::Message;
type Timer = <Machine as Protocol<SocketPeer>>::Timer;

/// An address that reads nothing.
struct Victim {
    socket: UdpSocket,
    peer: SocketPeer,
    /// The bytes that were sent with the victim's address as their source.
    sent: usize,
}

impl Victim {
    fn new() -> Self {
        let socket = UdpSocket::bind(LOOPBACK).expect("a free port");
        socket.set_nonblocking(true).expect("it can be set");
        let peer = SocketPeer::new(socket.local_addr().expect("it is bound"), Epoch(1));
        Self { socket, peer, sent: 0 }
    }

    fn send(&mut self, to: SocketPeer, message: &Message) {
        let mut frame = Vec::new();
        let header = Header { label: label(), from: self.peer.epoch(), to: to.epoch() };
        encode_frame(&header, message, &mut frame);
        self.socket.send_to(&frame, to.address()).expect("the loopback takes it");
        self.sent += frame.len();
    }

    /// The lengths of all datagrams that have arrived.
    fn received(&self) -> Vec<usize> {
        let mut datagram = [0; 2000];
        std::iter::from_fn(|| self.socket.recv(&mut datagram).ok()).collect()
    }
}

/// A member that the attacker simulates.
struct Invented {
    node: Node<SocketPeer, Machine>,
    random: FromRng<Xoshiro256PlusPlus>,
    armed: Vec<Timer>,
}

impl Invented {
    fn new(me: SocketPeer, contact: SocketPeer, seed: u64) -> Self {
        let node = member(me, Some(contact));
        let random = FromRng(Xoshiro256PlusPlus::seed_from_u64(seed));
        Self { node, random, armed: Vec::new() }
    }

    /// Handles an event, and returns what the machine sends.
    fn handle(&mut self, event: Event<SocketPeer, Machine>) -> Vec<(SocketPeer, Message)> {
        let mut effects = Effects::new();
        self.node.handle(event, &mut self.random, &mut effects);
        let mut sent = Vec::new();
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    sent.extend(to.iter().map(|&to| (to, message.clone())));
                }
                Effect::Arm { timer, .. } => self.armed.push(timer),
                Effect::Disarm { timer } => self.armed.retain(|armed| *armed != timer),
                Effect::Notify(_) => {}
            }
        }
        sent
    }
}

/// Lets all timers of the invented members fire, and delivers their messages. Returns those from `forged` to `target`.
fn play(members: &mut [Invented], forged: SocketPeer, target: SocketPeer) -> Vec<Message> {
    let mut under_way = VecDeque::new();
    for member in &mut *members {
        let from = member.node.me();
        for timer in std::mem::take(&mut member.armed) {
            under_way.extend(member.handle(Event::Timer(timer)).into_iter().map(|it| (from, it)));
        }
    }
    let mut to_target = Vec::new();
    while let Some((from, (to, message))) = under_way.pop_front() {
        if from == forged && to == target {
            to_target.push(message.clone());
        }
        let member = members.iter_mut().find(|it| it.node.me().address() == to.address());
        let member = member.expect("they know no others");
        let me = member.node.me();
        let sent = member.handle(Event::Message { from, message });
        under_way.extend(sent.into_iter().map(|it| (me, it)));
    }
    to_target
}

/// An attacker sends to a member of a group what another member would send, with the address of a victim as the source.
/// It also names members at the addresses of further victims.
/// Returns the victims, and the number of neighbours of each member.
async fn forge_members(keys: Option<KeyRing>) -> (Vec<Victim>, Vec<usize>) {
    let mut group = Vec::<Handle<Machine>>::new();
    for seed in 0..5 {
        let contact = group.first().map(Handle::peer);
        let machine = |me| member(me, contact);
        group.push(start(Settings(Config { seed, ..config() }, keys.clone()), machine).await);
    }
    for node in &group {
        while node.look(|node| node.neighborhood.peers().len()).await.expect("it runs") < 4 {
            soon(sleep(Duration::from_millis(10))).await;
        }
    }
    let mut victims: Vec<_> = (0..6).map(|_| Victim::new()).collect();
    let (forged, target) = (victims[0].peer, group[0].peer());
    // The attacker also simulates the target, and so knows what to send.
    let members = victims.iter().map(|victim| victim.peer).chain([target]);
    let mut members: Vec<_> =
        members.zip(0..).map(|(me, seed)| Invented::new(me, forged, seed)).collect();
    for member in &mut members {
        member.handle(Event::Start);
    }
    for _ in 0..60 {
        for message in play(&mut members, forged, target) {
            victims[0].send(target, &message);
        }
        soon(sleep(Duration::from_millis(50))).await;
    }
    assert_eq!(members[0].node.neighborhood.peers().len(), 6, "they know each other");
    assert!(victims[0].sent > 500, "{} bytes", victims[0].sent);
    let mut neighbors = Vec::new();
    for node in group {
        neighbors.push(node.shutdown().await.expect("it ends").node.neighborhood.peers().len());
    }
    (victims, neighbors)
}

#[tokio::test]
async fn an_address_that_never_answers_gets_no_more_than_came_from_there() {
    for keys in [Some(ring(1)), None] {
        let (victims, neighbors) = forge_members(keys).await;
        for victim in &victims {
            let received: usize = victim.received().iter().sum();
            assert!(received <= victim.sent, "{received} bytes for {}", victim.sent);
        }
        assert_eq!(neighbors, [4; 5], "no victim became a member");
    }
}

/// A member can name any address.
#[tokio::test]
async fn an_address_that_only_others_have_named_gets_nothing_but_hellos() {
    for settings in [with_key(1), config().into()] {
        let named = Victim::new();
        let node = parrot(settings, &[named.peer]).await;
        for _ in 0..10 {
            node.request(Request::Say(vec![0; 1000].into())).await.expect("it runs");
        }
        soon(node.counters_once(|count| count.outgoing.unanswered == 10)).await;
        assert_eq!(named.received(), [72; 5]);
    }
}
