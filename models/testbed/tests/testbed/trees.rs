//! A busy broadcast stream gets a planned tree. All times are simulated, and `--nocapture` prints the
//! figures.

use std::time::Duration;

use rumormill_core::cluster::Config;
use rumormill_core::cluster::network::{Bottleneck, Impairment};
use rumormill_testbed::Testbed;
use rumormill_testbed::load::{Load, Service, Transfer, zoned};
use rumormill_testbed::steady::Fault;
use rumormill_testbed::workloads::{finish, local, send};

const SIZE: usize = 24;

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// The children of a node, if only one node broadcasts.
fn children(testbed: &Testbed, node: usize) -> Vec<usize> {
    let links = testbed.endpoint(node).diagnostics().links();
    let is_child = |it: &usize| links.get(&testbed.endpoint(*it).id()).is_some_and(|it| it.child);
    (0..SIZE).filter(is_child).collect()
}

fn tree(testbed: &Testbed) -> Vec<Vec<usize>> {
    (0..SIZE).map(|node| children(testbed, node)).collect()
}

fn fanout(testbed: &Testbed) -> usize {
    tree(testbed).iter().map(Vec::len).max().unwrap_or_default()
}

/// A cluster without zones, in which the flood of node 0 has built a tree.
fn flooded() -> Testbed {
    let mut testbed = local(SIZE, 1);
    send(&mut testbed, 0..1, 1, 10, ms(2000));
    testbed
}

/// The median and the longest latency of a few single messages.
fn latencies(testbed: &mut Testbed) -> [Duration; 2] {
    testbed.reset();
    send(testbed, 0..1, 3, 10, ms(1000));
    [0.5, 1.0].map(|share| testbed.record.latency(share))
}

#[track_caller]
fn assert_even(load: Load) {
    println!("{load}");
    assert!(load.busiest <= 4.0 && load.crossing <= 4.0, "{load}");
}

#[test]
fn a_busy_stream_has_an_even_load_and_enters_each_zone_once() {
    for size in [10, SIZE] {
        let load = Transfer::new(Service::Broadcast, size, zoned, 1).run(2000);
        assert_even(load);
        assert!(load.time <= ms(750), "{load}");
    }
}

#[test]
fn a_stream_that_is_busy_from_its_first_message_is_planned() {
    let mut testbed = local(SIZE, 1);
    send(&mut testbed, 0..1, 500, 1000, Duration::ZERO);
    assert!(testbed.run_until(ms(300), Testbed::is_complete));
    assert_eq!(fanout(&testbed), 3);
}

#[test]
fn a_quiet_stream_and_a_single_long_message_keep_the_flooded_tree() {
    let mut testbed = flooded();
    let before = tree(&testbed);
    send(&mut testbed, 0..1, 100, 1000, ms(50));
    testbed.run_for(ms(1000));
    send(&mut testbed, 0..1, 1, 200_000, ms(1000));
    assert_eq!(tree(&testbed), before);

    send(&mut testbed, 0..1, 1, 200_000, ms(1000));
    assert_eq!(fanout(&testbed), 3, "a second long message makes the stream busy");
}

#[test]
fn single_messages_are_fast_again_after_a_burst() {
    let mut testbed = flooded();
    let before = latencies(&mut testbed);
    for _ in 0..2 {
        send(&mut testbed, 0..1, 200, 1000, ms(1));
        assert_eq!(fanout(&testbed), 3);
        testbed.run_for(ms(20_000));
        send(&mut testbed, 0..1, 1, 10, ms(1000));
        let after = latencies(&mut testbed);
        assert!(after[0] <= before[0] && after[1] <= before[1], "{after:?}, not {before:?}");
    }
}

/// A tree that enters each of these zones once has three hops.
#[test]
fn zones_add_no_hop_after_a_burst() {
    let mut testbed = Testbed::of((0..3 * SIZE).map(zoned), ms(1), 1);
    send(&mut testbed, 0..1, 1, 10, ms(2000));
    let before = latencies(&mut testbed);
    send(&mut testbed, 0..1, 200, 1000, ms(1));
    testbed.run_for(ms(2000));
    assert!(latencies(&mut testbed)[0] > before[0]);
    testbed.run_for(ms(20_000));
    send(&mut testbed, 0..1, 1, 10, ms(1000));
    let after = latencies(&mut testbed);
    assert!(after[0] <= before[0] && after[1] <= before[1], "{after:?}, not {before:?}");
}

#[test]
fn the_tree_is_planned_again_after_the_crash_of_a_relay() {
    let mut transfer = Transfer::new(Service::Broadcast, SIZE, zoned, 1);
    transfer.run(200);
    let relay = children(&transfer.testbed, 0).into_iter().find(|it| it % 3 != 0);
    transfer.testbed.crash(relay.expect("the stream leaves its zone"));
    transfer.testbed.network.conditions.loss = 0.01;
    transfer.testbed.run_for(ms(10_000));
    let load = transfer.run(300);
    assert!(transfer.testbed.network.traffic.lost > 0 && load.time < ms(3000), "{load}");

    transfer.testbed.run_for(ms(15_000));
    assert_even(transfer.run(2000));
}

#[test]
fn a_relay_that_has_lagged_is_a_leaf_and_a_new_plan_that_lags_is_not_replaced_soon() {
    for (age, is_replaced) in [(12, true), (1, false)] {
        let mut config = Config::default();
        // A small store makes the origin poll often.
        config.limits.store = 1 << 20;
        config.limits.message = 128 << 10;
        let mut testbed = Testbed::new(SIZE, &config, ms(1), 1);
        let stream = |testbed: &mut Testbed, seconds: usize| {
            send(testbed, 0..1, 150 * seconds, 1000, ms(1000) / 150)
        };
        stream(&mut testbed, age);
        let relay = children(&testbed, 0)[0];
        testbed.impair(relay, Fault::Slow.impairment());
        stream(&mut testbed, 4);
        testbed.impair(relay, Impairment::default());
        stream(&mut testbed, 4);
        let repaired = tree(&testbed);
        stream(&mut testbed, 10);
        assert_eq!(tree(&testbed) != repaired, is_replaced);
        assert!(children(&testbed, relay).is_empty());
    }
}

#[test]
fn a_member_that_stays_slow_does_not_keep_the_tree_from_being_planned_again() {
    let mut config = Config::default();
    config.limits.store = 1 << 20;
    config.limits.message = 128 << 10;
    config.skip_lagging = true;
    let mut testbed = Testbed::new(SIZE, &config, ms(1), 1);
    let stream = |testbed: &mut Testbed, seconds: usize| {
        send(testbed, 0..1, 150 * seconds, 1000, ms(1000) / 150)
    };
    stream(&mut testbed, 12);
    let relay = children(&testbed, 0)[0];
    testbed.impair(relay, Fault::Slow.impairment());
    stream(&mut testbed, 8);
    let repaired = tree(&testbed);
    stream(&mut testbed, 12);
    let changed = tree(&testbed).into_iter().zip(repaired).filter(|(now, before)| now != before);
    assert!(changed.count() > 2, "only the slow member has moved");
}

#[test]
fn a_distant_member_is_a_leaf() {
    let mut testbed = flooded();
    let distant = 1..SIZE / 2;
    let impairment = Impairment::default().delay(ms(100));
    distant.clone().for_each(|node| testbed.impair(node, impairment));
    // The origin learns the round trips from its probes.
    testbed.run_for(ms(120_000));
    send(&mut testbed, 0..1, 200, 1000, ms(5));
    finish(&mut testbed);
    assert_eq!(fanout(&testbed), 3);
    assert!(distant.into_iter().all(|node| children(&testbed, node).is_empty()));
}

/// Each hop of a saturated tree adds queueing delay, so the leaves are over a second behind.
#[test]
fn a_saturated_stream_keeps_its_planned_tree() {
    let mut transfer = Transfer::new(Service::Broadcast, 15, zoned, 1);
    transfer.testbed.network.conditions.uplink = Some(Bottleneck::new(4e6, ms(250)));
    let load = transfer.run(6000);
    assert!(load.time > ms(30_000));
    assert_even(load);
}
