//! Datagram throughput between two nodes over loopback.
//!
//! The baseline, in the same run, is a plain socket with one system call per datagram.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use rumormill_contract::bytes::{Bytes, BytesMut};
use rumormill_contract::wire::{
    Header, Label, Malformed, Reader, Wire, Writer, decode_frame, encode_frame,
};
use rumormill_contract::{Context, Epoch, Neighborhood, Never, Node, Peer, Protocol, SocketPeer};
use rumormill_tokio::driver::{Bound, Config, Handle};
use rumormill_tokio::{Key, KeyRing};
use serde::{Deserialize, Serialize};
use tokio::net::UdpSocket;
use tokio::runtime::Runtime;
use tokio::sync::watch;

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// The maximum number of datagrams in flight: few enough for the default socket buffer, and for one
/// system call, even if they are encrypted.
const ROUND: usize = 60;

/// The longest payload, in bytes.
const LONGEST: usize = 1000;

/// Sends a message for each payload of a request, and ignores what it receives.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Post;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Parcel(Bytes);

impl Wire for Parcel {
    fn encode(&self, frame: &mut Writer<'_>) {
        frame.payload(&self.0);
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        frame.payload(LONGEST).map(Self)
    }
}

impl<P: Peer> Protocol<P> for Post {
    type Message = Parcel;
    type Timer = Never;
    type Request = Vec<Bytes>;
    type Notice = Never;

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, _: Parcel) {}

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, payloads: Vec<Bytes>) {
        for payload in payloads {
            context.send_to_neighbors(Parcel(payload), 1);
        }
    }
}

fn datagrams(criterion: &mut Criterion) {
    let runtime = Runtime::new().expect("threads for two nodes");
    let payload = Bytes::from(vec![0; LONGEST]);
    let equal = vec![payload.clone(); ROUND];
    // Each is longer than the one before, so that the kernel cannot batch them.
    let growing = (0..ROUND).map(|number| payload.slice(..LONGEST - ROUND + number)).collect();
    let mut group = criterion.benchmark_group("datagrams");
    group.throughput(Throughput::Elements(ROUND as u64));
    for (lengths, payloads) in [("equal", equal), ("growing", growing)] {
        group.bench_function(format!("plain socket, {lengths} lengths"), |bencher| {
            bencher.iter_custom(|rounds| runtime.block_on(plain_sockets(&payloads, rounds)));
        });
        for (name, keys) in
            [("node", None), ("node with a key", Some(KeyRing::new(Key::generate())))]
        {
            group.bench_function(format!("{name}, {lengths} lengths"), |bencher| {
                bencher.iter_custom(|rounds| runtime.block_on(nodes(&keys, &payloads, rounds)));
            });
        }
    }
}

async fn nodes(keys: &Option<KeyRing>, payloads: &[Bytes], rounds: u64) -> Duration {
    let receiver = node(keys, None).await;
    let sender = node(keys, Some(receiver.peer())).await;
    let start = Instant::now();
    for round in 1..=rounds {
        sender.request(payloads.to_vec()).await.expect("it runs");
        let sent = round * ROUND as u64;
        receiver.counters_once(|count| count.incoming.accepted == sent).await;
    }
    start.elapsed()
}

async fn node(keys: &Option<KeyRing>, neighbor: Option<SocketPeer>) -> Handle<Post> {
    let bound = Bound::bind(Config::new(LOOPBACK)).await.expect("a free port");
    let machine = Node::new(Neighborhood::of(bound.peer(), neighbor), Post);
    let bound = bound.with_keys(keys.clone()).expect("the datagrams are short");
    bound.spawn(machine).expect("it starts")
}

async fn plain_sockets(payloads: &[Bytes], rounds: u64) -> Duration {
    let socket = async || UdpSocket::bind(LOOPBACK).await.expect("a free port");
    let (sender, receiver) = (socket().await, socket().await);
    let to = receiver.local_addr().expect("it is bound");
    let (count, mut received) = watch::channel(0);
    let receiving = tokio::spawn(receive(receiver, count));
    let header = Header { label: Label::default(), from: Epoch(1), to: Epoch::UNKNOWN };
    let mut frame = Vec::new();
    let start = Instant::now();
    for round in 1..=rounds {
        for payload in payloads {
            frame.clear();
            encode_frame(&header, &Parcel(payload.clone()), &mut frame);
            sender.send_to(&frame, to).await.expect("the loopback takes it");
        }
        let sent = round * ROUND as u64;
        received.wait_for(|&received| received == sent).await.expect("the receiver runs");
    }
    receiving.abort();
    start.elapsed()
}

async fn receive(socket: UdpSocket, count: watch::Sender<u64>) {
    let (mut buffer, mut received) = (BytesMut::with_capacity(2 * LONGEST), 0);
    loop {
        socket.readable().await.expect("the socket is open");
        while socket.try_recv_buf_from(&mut buffer).is_ok() {
            let datagram = buffer.split().freeze();
            decode_frame::<Parcel>(&Label::default(), &datagram).expect("it is a frame");
            received += 1;
            drop(datagram);
            buffer.reserve(2 * LONGEST);
        }
        count.send_replace(received);
    }
}

criterion_group!(benches, datagrams);
criterion_main!(benches);
