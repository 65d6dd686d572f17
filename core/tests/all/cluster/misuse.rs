//! A faulty driver is told, and a correct one is not.

mod answers;
mod epochs;

use std::iter;

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::Change;
use rumormill_core::cluster::network::Network;
use rumormill_core::cluster::{Config, Endpoint, Stale, Warning};

use super::{MS, Nodes, address, joined};

fn settled(count: usize) -> Network {
    let mut nodes = joined(count, &Config::default());
    nodes.wait(20_000 * MS);
    nodes
}

fn mentions(warnings: &[Warning], word: &str) -> bool {
    warnings.iter().any(|it| it.to_string().contains(word))
}

#[test]
fn a_node_is_stale_until_its_time_has_caught_up() {
    let mut nodes = settled(3);
    let watch = nodes.endpoints[0].map_watch("");
    nodes.endpoints[0].map_watch_freshness(watch);
    nodes.now -= 20_010 * MS;
    nodes.wait(18_000 * MS);
    assert_eq!(nodes.warnings(0), [Warning::TimeWentBack(20_000 * MS)]);
    let node = &mut nodes.endpoints[0];
    assert_eq!([node.freshness(), node.map_freshness()], [Err(Stale::TimeWentBack); 2]);
    assert!(iter::from_fn(|| node.poll_watch(watch)).any(|it| matches!(it, Change::Stale(_))));

    nodes.wait(3000 * MS);
    assert_eq!(nodes.endpoints[0].map_freshness(), Ok(()));
}

#[test]
fn one_time_from_the_future_is_noticed_even_if_no_timeout_is_due() {
    let mut nodes = settled(1);
    let node = &mut nodes.endpoints[0];
    node.handle_timeout(nodes.now + 3_600_000 * MS);
    node.poll(nodes.now);
    assert_eq!(node.freshness(), Err(Stale::TimeWentBack));
}

#[test]
fn small_steps_back_are_harmless() {
    let mut nodes = settled(3);
    for _ in 0..10 {
        nodes.now -= 1000 * MS;
        nodes.step(MS);
        assert_eq!(nodes.endpoints[0].freshness(), Ok(()));
        nodes.wait(2000 * MS);
    }
    assert_eq!(nodes.warnings(0), []);
}

#[test]
fn another_thread_may_overtake_a_suspended_event_loop() {
    let mut nodes = settled(1);
    let reading = nodes.now + MS;
    nodes.now += 3000 * MS;
    nodes.endpoints[0].broadcast(nodes.now, "").expect("capacity");
    nodes.endpoints[0].handle_datagram(reading, address(1), &mut []);
    nodes.endpoints[0].handle_timeout(reading);
    nodes.step(MS);
    assert_eq!(nodes.warnings(0), []);
}

#[test]
fn equal_entropy_is_named_whether_the_seed_or_another_member_has_it() {
    for twin in [0, 1] {
        let mut nodes = joined(2, &Config::default());
        let id = SocketPeer::new(address(2), Epoch(3000));
        let node = Endpoint::builder().seeds([address(0)]).start(id, &[twin; 32], nodes.now);
        nodes.endpoints.push(node.expect("valid settings"));
        nodes.wait(30_000 * MS);
        let warnings = nodes.warnings(2);
        assert!(mentions(&warnings, "entropy"), "{twin}: {warnings:?}");
    }
}

#[test]
fn a_short_buffer_is_named_with_and_without_a_key() {
    let keys = "5a".repeat(32).parse().expect("a key");
    for builder in [Endpoint::builder(), Endpoint::builder().keys(keys)] {
        let mut nodes = joined(0, &Config::default());
        nodes.add(builder.clone());
        nodes.add(builder);
        nodes.wait(10_000 * MS);
        nodes.endpoints[0].broadcast(nodes.now, vec![1; 20_000]).expect("capacity");
        for from in [0, 1].repeat(2000) {
            nodes.now += 5 * MS;
            nodes.endpoints[from].handle_timeout(nodes.now);
            nodes.transmit(from, |datagram| {
                datagram.contents.truncate(1024);
                true
            });
        }
        let warnings = [nodes.warnings(0), nodes.warnings(1)].concat();
        assert!(!warnings.is_empty());
        assert!(warnings.iter().all(|it| it.to_string().contains("buffer")), "{warnings:?}");
    }
}
