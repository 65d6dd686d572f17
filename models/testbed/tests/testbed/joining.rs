//! Many encrypted nodes join through one seed in the same instant.

use std::time::Duration;

use rumormill_core::cluster::network::{Bottleneck, Impairment};
use rumormill_core::cluster::{Config, Endpoint, ForwardSecrecy};
use rumormill_protocols::keys::{Key, KeyRing};
use rumormill_testbed::workloads::LOCAL;
use rumormill_testbed::{Testbed, id};

const SEED: usize = 0;

const GIGABIT: Bottleneck = Bottleneck::new(1e9, Duration::from_millis(50));

fn start(testbed: &mut Testbed, node: usize) {
    let mut config = Config::default();
    config.name = format!("node-{node}");
    // A key exchange for each pair of nodes would triple the time that the simulation takes.
    config.forward_secrecy = ForwardSecrecy::Off;
    let mut entropy = [0; 32];
    entropy[..8].copy_from_slice(&(node as u64).to_le_bytes());
    let keys = KeyRing::new(Key::from_bytes([7; 32]));
    let builder = Endpoint::builder().config(config).keys(keys).seeds([id(SEED).address()]);
    testbed.add(builder.start(id(node), &entropy, testbed.now()).expect("the settings are valid"));
}

/// Prints the time until every node is ready and lists all others, and the bytes that this takes.
fn join_at_once(size: usize) {
    let mut testbed = Testbed::of([], LOCAL, 1);
    start(&mut testbed, SEED);
    testbed.impair(SEED, Impairment::default().uplink(GIGABIT));
    testbed.run_for(Duration::from_secs(10));
    testbed.reset();

    let begun = testbed.now();
    (1..size).for_each(|node| start(&mut testbed, node));
    let has_joined = |node: &Endpoint| {
        node.readiness().is_ok() && node.members().iter().filter(|it| it.is_live()).count() == size
    };
    let all_have_joined = |it: &Testbed| (0..size).rev().all(|node| has_joined(it.endpoint(node)));
    assert!(testbed.run_until(Duration::from_secs(120), all_have_joined));
    println!(
        "{size} nodes: {:?}; the seed sends {:.1} MB, and all nodes {:.1} MB",
        testbed.now() - begun,
        testbed.network.traffic.sent_by(SEED) as f64 / 1e6,
        testbed.network.traffic.bytes as f64 / 1e6,
    );
}

#[test]
fn fifty_nodes_join_at_once() {
    join_at_once(50);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn up_to_a_thousand_nodes_join_at_once() {
    for size in [250, 500, 1000] {
        join_at_once(size);
    }
}
