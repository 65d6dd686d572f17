//! A cluster under a flood of random and mutated datagrams.

use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{env, fs};

use rand::rngs::Xoshiro256PlusPlus;
use rand::{Rng, RngExt, SeedableRng};
use rumormill_contract::wire::VERSION;
use rumormill_tokio::cluster::{Cluster, Event, Events};
use tokio::task::spawn_blocking;

use crate::support::{LOOPBACK, ring, soon};

const NODES: usize = 5;

/// How much the process may grow during the flood, in bytes. Leaking one datagram in ten thousand
/// would exceed it.
const GROWTH: u64 = 16 << 20;

/// Random bytes. Some begin like the cluster's datagrams, and name its key.
fn datagram(random: &mut Xoshiro256PlusPlus) -> Vec<u8> {
    let mut bytes = vec![0; random.random_range(0..=1232)];
    random.fill_bytes(&mut bytes);
    let id = ring(1).keys()[0].id().to_string();
    let id = u32::from_str_radix(&id, 16).expect("digits").to_be_bytes();
    let kind = random.random_range(0..5);
    let greeting = [&[b'r', b's', VERSION, kind][..], &id].concat();
    let prefix = [&b""[..], b"rm", &[b'r', b'm', VERSION, 5], &greeting[..4], &greeting[..]];
    let prefix = prefix[random.random_range(0..prefix.len())];
    if kind > 0 && prefix.len() == greeting.len() {
        // The length of a handshake datagram.
        bytes.resize(72, 0);
    }
    let shared = prefix.len().min(bytes.len());
    bytes[..shared].copy_from_slice(&prefix[..shared]);
    bytes
}

/// The memory of this process in bytes, if the system reports it.
fn memory() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(resident.trim().strip_suffix(" kB")?.parse::<u64>().ok()? << 10)
}

/// Sends to all nodes as fast as possible. Returns the number of datagrams.
fn flood(to: &[SocketAddr], seed: u64, end: Instant) -> u64 {
    let socket = UdpSocket::bind(LOOPBACK).expect("a free port");
    let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
    let prepared: Vec<_> = (0..1000).map(|_| datagram(&mut random)).collect();
    let mut sent = 0;
    while Instant::now() < end {
        for address in to {
            let mut datagram = prepared[random.random_range(0..prepared.len())].clone();
            if let Some(last) = datagram.last_mut() {
                *last = random.random();
            }
            socket.send_to(&datagram, address).expect("the loopback takes it");
            sent += 1;
        }
    }
    sent
}

/// Each node broadcasts a word, and all others deliver it.
async fn assert_complete(nodes: &[Cluster], events: &mut [Events], word: &'static str) {
    for node in nodes {
        soon(node.broadcast(word)).await.expect("it runs");
    }
    for events in events {
        let mut missing = NODES - 1;
        while missing > 0 {
            if let Event::Message { payload, .. } = soon(events.next()).await.expect("it runs") {
                missing -= usize::from(payload == word);
            }
        }
    }
}

async fn survives(duration: Duration) {
    let mut nodes = Vec::new();
    for _ in 0..NODES {
        let seed = nodes.first().map(Cluster::address);
        let builder = Cluster::builder().bind(LOOPBACK).keys(ring(1)).seeds(seed);
        nodes.push(builder.join().await.expect("it joins"));
    }
    let mut events = Vec::from_iter(nodes.iter().map(Cluster::events));
    assert_complete(&nodes, &mut events, "before").await;

    let to: Arc<[_]> = nodes.iter().map(Cluster::address).collect();
    let sent = Arc::new(AtomicU64::new(0));
    let mut before = None;
    // The first part brings all buffers to their full size.
    for (part, share) in [(0, 4), (1, 1)] {
        let end = Instant::now() + duration / share;
        let (to, sent) = (Arc::clone(&to), Arc::clone(&sent));
        let flood = move || sent.fetch_add(flood(&to, part, end), Ordering::Relaxed);
        spawn_blocking(flood).await.expect("it ends");
        before = before.or_else(memory);
    }
    let after = memory();
    println!(
        "{} datagrams; memory before and after: {before:?}, {after:?}",
        sent.load(Ordering::Relaxed)
    );
    if let (Some(before), Some(after)) = (before, after) {
        assert!(after < before + GROWTH, "the memory grew from {before} to {after} bytes");
    }
    assert_complete(&nodes, &mut events, "after").await;
    for node in nodes {
        let incoming = node.metrics().counters.incoming;
        assert!(incoming.refused.total() > 100 && incoming.refused.forged > 0, "{incoming:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_survives_a_short_flood() {
    survives(Duration::from_secs(1)).await;
}

/// For ten minutes, or as many seconds as the environment variable `SECONDS` says:
/// `cargo test --release -p rumormill-tokio --test node long_flood -- --ignored --nocapture`
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it takes ten minutes; cargo test --release -p rumormill-tokio --test node long_flood -- --ignored"]
async fn a_cluster_survives_a_long_flood() {
    let seconds = env::var("SECONDS").ok().and_then(|text| text.parse().ok()).unwrap_or(600);
    survives(Duration::from_secs(seconds)).await;
}
