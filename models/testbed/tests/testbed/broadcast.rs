//! Tests the guarantees of broadcast under load, on complete nodes with the default `Config`.

use std::time::Duration;

use rumormill_core::cluster::network::{Bottleneck, Impairment};
use rumormill_core::cluster::{Config, Warning};
use rumormill_testbed::Testbed;
use rumormill_testbed::workloads::{LOCAL, finish, local, message, saturate, send};

const MEBIBYTE: usize = 1 << 20;
const AT_ONCE: Duration = Duration::ZERO;

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[track_caller]
fn assert_delivers(testbed: &mut Testbed, deliveries: u64) {
    finish(testbed);
    assert_eq!((testbed.record.delivered, testbed.record.missed), (deliveries, 0));
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn thirty_senders_miss_nothing_under_loss() {
    let mut testbed = local(30, 1);
    testbed.network.conditions.loss = 0.01;
    send(&mut testbed, 0..30, 3000, 1000, ms(1));
    assert_delivers(&mut testbed, 30 * 29 * 3000);
    assert!(testbed.network.traffic.lost > 0);
}

#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn more_long_messages_at_once_than_a_store_holds_all_arrive() {
    let mut testbed = local(20, 1);
    // The messages end together, so the nodes discard segments until their applications catch up.
    (0..20).for_each(|node| testbed.read_slowly(node, ms(20)));
    send(&mut testbed, 0..20, 3, 1_000_000, AT_ONCE);
    assert!(testbed.run_until(ms(10_000), Testbed::is_complete));
    assert_delivers(&mut testbed, 20 * 19 * 3);
    assert!((0..20).any(|node| testbed.endpoint(node).metrics().discarded_segments > 0));
}

#[test]
fn a_slow_reader_slows_the_sender_and_misses_nothing() {
    let mut testbed = local(5, 3);
    // Node 4 needs longer than the stall timeout to work off its backlog.
    testbed.read_slowly(4, ms(2000));
    send(&mut testbed, 0..1, 120, 100_000, AT_ONCE);
    testbed.run_for(ms(20_000));
    assert!(testbed.sent(0) < 100, "{}", testbed.sent(0));
    assert_delivers(&mut testbed, 4 * 120);
}

#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn a_member_that_stops_reading_or_crashes_harms_no_other() {
    for seed in 0..3 {
        let mut testbed = local(12, seed);
        send(&mut testbed, 0..1, 1, 10, ms(100));
        // Choose direct children of the origin, since other members depend on them.
        let links = testbed.endpoint(0).diagnostics().links();
        let mut children = (1..12).filter(|it| links[&testbed.endpoint(*it).id()].child);
        let [unread, crashed] = [(); 2].map(|()| children.next().expect("it has several"));
        testbed.read_slowly(unread, ms(1_000_000));
        testbed.crash(crashed);
        send(&mut testbed, 0..1, 30, MEBIBYTE, AT_ONCE);
        let others = || (1..12).filter(|it| ![unread, crashed].contains(it));
        assert!(
            testbed
                .run_until(ms(20_000), |it| others().all(|node| it.received(node, 0) == (31, 0)))
        );

        testbed.read_slowly(unread, Duration::ZERO);
        finish(&mut testbed);
        assert!(testbed.received(unread, 0).1 > 0, "it was left behind");
    }
}

#[test]
fn a_member_that_joins_under_load_misses_no_later_message() {
    let mut testbed = Testbed::new(4, &Config::default(), ms(10), 4);
    // The stream must outlast the join.
    testbed.network.conditions.uplink = Some(Bottleneck::new(200e6, ms(50)));
    send(&mut testbed, 1..2, 40, MEBIBYTE, AT_ONCE);
    testbed.run_until(ms(60_000), |it| it.sent(1) > 15);
    testbed.start(&Config::default());
    testbed.run_until(ms(60_000), |it| it.endpoint(4).readiness().is_ok());
    let earlier = testbed.sent(1);
    finish(&mut testbed);
    let (_, missed) = testbed.received(4, 1);
    assert!((1..=earlier).contains(&missed) && earlier < 30, "{missed} of {earlier}");
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_survivors_of_an_origin_have_the_same_messages_and_report_the_incomplete_one() {
    let mut incomplete = 0;
    for seed in 0..6 {
        let mut testbed = local(10, seed);
        testbed.network.conditions.loss = 0.02;
        send(&mut testbed, 0..1, 20, MEBIBYTE, AT_ONCE);
        testbed.run_for(ms(300 + 77 * seed));
        testbed.crash(0);
        testbed.run_for(ms(40_000));
        let (delivered, missed) = testbed.received(1, 0);
        assert!(
            (2..10).all(|node| testbed.received(node, 0) == (delivered, missed)),
            "seed {seed}"
        );
        incomplete += missed;
    }
    assert!(incomplete > 0);
}

#[test]
fn senders_share_a_link_without_flooding_it() {
    let (testbed, rates) = saturate(8, Bottleneck::new(2e6, ms(250)), ms(20));
    let traffic = testbed.network.traffic;
    assert!(
        (1..traffic.offered / 20).contains(&traffic.dropped),
        "{} of {}",
        traffic.dropped,
        traffic.offered
    );
    assert!(rates.iter().all(|rate| *rate > 2e6 / 8.0 / 3.0), "{rates:?}");
}

#[test]
fn a_path_that_drops_large_packets_carries_fragments_and_is_named() {
    let mut testbed = local(3, 5);
    testbed.impair(0, Impairment::default().mtu(1100));
    for length in [5000, 5, MEBIBYTE] {
        testbed.send(1, message(length));
    }
    assert_delivers(&mut testbed, 2 * 3);
    let narrow = testbed.endpoint(0).id();
    let is_named =
        |it: &Warning| matches!(it, Warning::LargeDatagramsLost { to, .. } if to.id() == narrow);
    let warnings = &testbed.record.warnings;
    assert!(!warnings.is_empty() && warnings.iter().all(is_named), "{warnings:?}");
}

#[test]
fn an_idle_node_sends_at_most_five_datagrams_a_second_and_knows_its_round_trips() {
    let mut testbed = local(30, 6);
    send(&mut testbed, 0..30, 200, 1000, ms(1));
    finish(&mut testbed);
    testbed.run_for(ms(5000));
    testbed.reset();
    testbed.run_for(ms(60_000));
    assert!(
        testbed.network.traffic.datagrams <= 5 * 30 * 60,
        "{}",
        testbed.network.traffic.datagrams
    );
    let rtt = |node| testbed.endpoint(0).rtt(testbed.endpoint(node).id());
    assert!((1..30).all(|node| rtt(node).is_some_and(|rtt| rtt.abs_diff(2 * LOCAL) < LOCAL / 10)));
}
