//! Tests that relays spread a sender's load over the cluster. All times are simulated, and
//! `--nocapture` prints the figures.

use std::collections::BTreeSet;
use std::time::Duration;

use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::{Config, Recipients};
use rumormill_testbed::Testbed;
use rumormill_testbed::load::{LENGTH, Service, Transfer, zoned};
use rumormill_testbed::workloads::{LOCAL, message};

const SIZE: usize = 24;

/// The nodes to which this one has sent at least half of `count` messages.
fn children(testbed: &Testbed, node: usize, count: usize) -> Vec<usize> {
    let links = testbed.network.traffic.links.range((node, 0)..(node + 1, 0));
    links
        .filter(|(_, bytes)| **bytes as usize > count * LENGTH / 2)
        .map(|(link, _)| link.1)
        .collect()
}

fn relayed(testbed: &Testbed, node: usize) -> u64 {
    testbed.endpoint(node).metrics().writes_relayed
}

fn has_an_even_load(service: Service) {
    let load = Transfer::new(service, SIZE, zoned, 1).run(2000);
    println!("{service:?}: {load}");
    assert!(load.time <= Duration::from_secs(1), "{load}");
    assert!(load.busiest <= 4.5 && load.crossing <= 5.0 && load.repair < 1.0, "{load}");
}

fn survives_a_crashed_relay_and_loss(service: Service) {
    let mut transfer = Transfer::new(service, SIZE, zoned, 1);
    transfer.run(200);
    let relay = children(&transfer.testbed, 0, 200)[0];
    assert!(!children(&transfer.testbed, relay, 200).is_empty());
    transfer.testbed.crash(relay);
    transfer.testbed.network.conditions.loss = 0.01;
    let load = transfer.run(300);
    println!("{service:?}, with a crashed relay: {load}");
    assert!(
        transfer.testbed.network.traffic.lost > 0 && load.time < Duration::from_secs(10),
        "{load}"
    );

    transfer.testbed.run_for(Duration::from_secs(10));
    let load = transfer.run(300);
    assert!(load.time < Duration::from_secs(1), "later batches avoid it: {load}");
}

#[test]
fn the_map_has_an_even_load() {
    has_an_even_load(Service::Map);
}

#[test]
fn the_map_survives_a_crashed_relay_and_loss() {
    survives_a_crashed_relay_and_loss(Service::Map);
}

#[test]
fn a_topic_has_an_even_load() {
    has_an_even_load(Service::Topic);
}

#[test]
fn a_topic_survives_a_crashed_relay_and_loss() {
    survives_a_crashed_relay_and_loss(Service::Topic);
}

#[test]
fn occasional_writes_take_one_hop_even_after_a_burst() {
    let mut transfer = Transfer::new(Service::Map, 12, zoned, 1);
    transfer.run(200);
    let times = [(); 8].map(|()| transfer.run(1).time);
    assert!(times[4..].iter().all(|time| *time <= 3 * LOCAL), "{times:?}");
    let before = Vec::from_iter((0..12).map(|node| relayed(&transfer.testbed, node)));
    transfer.run(1);
    assert!((0..12).map(|node| relayed(&transfer.testbed, node)).eq(before));
}

#[test]
fn a_small_cluster_in_one_zone_has_no_relays() {
    for (size, copies) in [(10, 9), (11, 3)] {
        let mut transfer = Transfer::new(Service::Map, size, |_| Config::default(), 1);
        transfer.run(200);
        assert_eq!(children(&transfer.testbed, 0, 200).len(), copies);
    }
}

#[test]
fn a_topic_with_few_subscribers_still_enters_each_zone_once() {
    let load = Transfer::new(Service::Topic, 6, zoned, 1).run(500);
    assert!(load.crossing < 3.0, "{load}");
}

#[test]
fn statistics_can_be_grouped_by_the_zone() {
    let (mut testbed, timeout) =
        (Testbed::of((0..6).map(zoned), LOCAL, 1), Duration::from_secs(10));
    testbed
        .call(0, |node, now| {
            node.collect_stats(now, "a", &Recipients::all(), Some("zone"), timeout)
        })
        .expect("it has joined");
    assert!(testbed.run_until(timeout, |it| !it.record.stats.is_empty()));
    assert_eq!(testbed.record.stats[0].groups.len(), 3);
}

#[test]
fn members_that_may_not_relay_get_direct_copies() {
    let config = |node| {
        let mut config = zoned(node);
        match node {
            1 => config.memory_limit = Some(64 << 20),
            // This long name leaves no space in the node's profile for the release tag.
            2 => (config.name, config.zone) = ("x".repeat(180), String::new()),
            _ => {}
        }
        config
    };
    let mut transfer = Transfer::new(Service::Map, 12, config, 1);
    transfer.run(200);
    let children = children(&transfer.testbed, 0, 200);
    assert!(children.len() == 5 && children.starts_with(&[1, 2]), "{children:?}");
    assert_eq!([1, 2].map(|node| relayed(&transfer.testbed, node)), [0, 0]);
}

#[test]
fn writers_choose_different_relays() {
    let mut testbed = Transfer::new(Service::Map, SIZE, zoned, 1).testbed;
    let mut relays = BTreeSet::new();
    for writer in [0, 3, 6, 9, 12] {
        testbed.reset();
        testbed.write(writer, [Write::put("key", message(50 * LENGTH))]);
        assert!(testbed.run_until(Duration::from_secs(1), Testbed::has_converged));
        relays.extend(children(&testbed, writer, 50));
    }
    assert!((8..=15).contains(&relays.len()), "{relays:?}");
}

#[test]
fn the_nodes_count_the_bytes_that_leave_their_zones() {
    let mut transfer = Transfer::new(Service::Map, 6, zoned, 1);
    let counted =
        |it: &Testbed| (0..6).map(|node| it.endpoint(node).metrics().cross_zone_bytes).sum::<u64>();
    let before = counted(&transfer.testbed);
    let on_the_wire = transfer.run(200).crossing * (200 * LENGTH) as f64;
    // The rest are the headers of IP and UDP.
    let share = (counted(&transfer.testbed) - before) as f64 / on_the_wire;
    assert!((0.9..1.0).contains(&share), "{share}");
}
