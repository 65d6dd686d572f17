//! What the tests have in common.

use std::future::Future;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use rumormill_contract::trace::Title;
use rumormill_contract::util::seen::Memory;
use rumormill_contract::wire::{Header, Label, Wire, encode_frame};
use rumormill_contract::{Epoch, Neighborhood, Node, Protocol, SocketPeer, Ticks};
use rumormill_protocols::driver::session::{Opened, Sessions};
use rumormill_protocols::protocols::membership::{self, Membership, Profile};
use rumormill_protocols::protocols::periodic_gossip::{self, Interest, Mode, PeriodicGossip};
use rumormill_tokio::driver::{Bound, Config, Handle, Recording};
use rumormill_tokio::{Key, KeyRing};

use crate::parrot::Parrot;

pub(crate) const EPOCH: Epoch = Epoch(7);
/// How many rumors a node of [`gossip`] spreads at a time.
pub(crate) const BUFFER: u16 = 16;
pub(crate) const LOOPBACK: SocketAddr =
    SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

pub(crate) fn label() -> Label {
    Label::new("tests").expect("it is short")
}

pub(crate) fn config() -> Config {
    Config { label: label(), epoch: EPOCH, seed: 1, ..Config::new(LOOPBACK) }
}

/// A ring with one key, which consists of this byte.
pub(crate) fn ring(byte: u8) -> KeyRing {
    format!("{byte:02x}").repeat(32).parse().expect("a key")
}

/// A configuration with the keys of the node.
pub(crate) struct Settings(pub(crate) Config, pub(crate) Option<KeyRing>);

impl From<Config> for Settings {
    fn from(config: Config) -> Self {
        Self(config, None)
    }
}

pub(crate) fn with_key(byte: u8) -> Settings {
    Settings(config(), Some(ring(byte)))
}

pub(crate) async fn start<X: Protocol<SocketPeer, Message: Wire>>(
    settings: impl Into<Settings>,
    machine: impl FnOnce(SocketPeer) -> Node<SocketPeer, X>,
) -> Handle<X> {
    let Settings(config, keys) = settings.into();
    let bound = Bound::bind(config).await.expect("a free port");
    let node = machine(bound.peer());
    bound.with_keys(keys).and_then(|bound| bound.spawn(node)).expect("it starts")
}

pub(crate) fn recorded(config: Config) -> Config {
    let title = Title { machine: "test".into(), about: "a test".into() };
    Config { recording: Some(Recording::new(title)), ..config }
}

/// Fails after a minute, far longer than anything takes.
pub(crate) async fn soon<F: Future>(future: F) -> F::Output {
    let patience = Duration::from_secs(60);
    tokio::time::timeout(patience, future).await.expect("it happens at all")
}

pub(crate) type Gossip = PeriodicGossip<SocketPeer>;

/// Push-pull gossip with periods of this length.
pub(crate) fn gossip(period: Ticks) -> Gossip {
    PeriodicGossip::new(periodic_gossip::Settings {
        mode: Mode::PushPull,
        fanout: 1,
        period,
        hot: Interest::ForEver,
        buffer: BUFFER,
        max_message: 1000,
        memory: Memory { origins: 100, forget_after: None },
    })
}

/// A node without neighbours, with periods that are too long to end.
pub(crate) fn lonely_gossip(me: SocketPeer) -> Node<SocketPeer, Gossip> {
    Node::new(Neighborhood::of(me, []), gossip(Ticks(u32::MAX)))
}

/// A member of a SWIM cluster, which joins through `seed`.
pub(crate) fn member(
    me: SocketPeer,
    seed: Option<SocketPeer>,
) -> Node<SocketPeer, Membership<SocketPeer>> {
    let settings = membership::Settings { max_message: 1000, ..membership::Settings::one_host() };
    Node::new(Neighborhood::new(me, 1000), Membership::new(settings, Profile::default(), seed))
}

pub(crate) async fn parrot(
    settings: impl Into<Settings>,
    neighbors: &[SocketPeer],
) -> Handle<Parrot> {
    let parrot = |me| Node::new(Neighborhood::of(me, neighbors.iter().copied()), Parrot::default());
    start(settings, parrot).await
}

/// The sessions of a new process without a key.
pub(crate) fn plain_sessions(label: Label) -> Sessions {
    Sessions::new(None, label, Key::generate().as_bytes()).expect("it needs no encryption")
}

/// A socket that has completed the handshake with a node without a key, so the node accepts its
/// frames.
pub(crate) async fn acquainted(node: SocketPeer) -> std::net::UdpSocket {
    let socket = tokio::net::UdpSocket::bind(LOOPBACK).await.expect("a free port");
    let mut sessions = plain_sessions(label());
    let hello = sessions.connect(node).expect("the first one");
    socket.send_to(&hello, node.address()).await.expect("the loopback takes it");

    let mut challenge = [0; 100];
    let (length, from) = soon(socket.recv_from(&mut challenge)).await.expect("it is open");
    let opened = sessions.open(&mut challenge[..length], from);
    let Ok(Opened::Handshake { reply: Some(answer) }) = opened else { panic!("{opened:?}") };
    socket.send_to(&answer, node.address()).await.expect("the loopback takes it");
    socket.into_std().expect("it is open")
}

/// A frame that any node of the cluster accepts.
pub(crate) fn frame<M: Wire>(message: &M) -> Vec<u8> {
    frame_with(Header { label: label(), from: Epoch(1), to: Epoch::UNKNOWN }, message)
}

pub(crate) fn frame_with<M: Wire>(header: Header, message: &M) -> Vec<u8> {
    let mut frame = Vec::new();
    encode_frame(&header, message, &mut frame);
    frame
}
