//! A replica that its writer has left behind knows so, and causes no loss of writes.

use std::time::Duration;

use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::{Bottleneck, Impairment};
use rumormill_core::cluster::{Config, Stale, Warning};
use rumormill_testbed::Testbed;
use rumormill_testbed::load::zoned;
use rumormill_testbed::steady::Fault;
use rumormill_testbed::workloads::{LOCAL, local, message};

const SECOND: Duration = Duration::from_secs(1);
const KEYS: u64 = 300;
const LENGTH: usize = 10_000;

/// The node on a slow link. It is also the seed of all other nodes.
const SLOW: usize = 0;
const WRITER: usize = 1;

/// Slows down one node, and offers 3 MB to the writer within six seconds.
fn write_beside_slow(mut testbed: Testbed) -> Testbed {
    let is_fresh = |it: &Testbed| (0..3).all(|node| it.endpoint(node).map_freshness().is_ok());
    assert!(testbed.run_until(30 * SECOND, is_fresh));
    testbed.impair(SLOW, Fault::Slow.impairment());
    for key in 0..KEYS {
        testbed.write(WRITER, [Write::put(key.to_string(), message(LENGTH))]);
        testbed.run_for(SECOND / 50);
    }
    testbed
}

fn keys(testbed: &Testbed, node: usize) -> u64 {
    testbed.endpoint(node).map_status().keys
}

fn drain(testbed: &mut Testbed, node: usize) {
    testbed.call(node, |it, now| it.leave(now, 2 * SECOND));
}

fn await_freshness(testbed: &mut Testbed) {
    assert!(testbed.run_until(200 * SECOND, |it| it.endpoint(SLOW).map_freshness().is_ok()));
}

#[test]
fn a_replica_is_stale_until_it_has_caught_up_even_if_its_writer_crashes() {
    for crashes in [false, true] {
        let mut testbed = write_beside_slow(local(4, 1));
        assert_eq!(testbed.endpoint(SLOW).map_freshness(), Err(Stale::MapLagging));
        assert_eq!(testbed.endpoint(2).map_freshness(), Ok(()));
        if crashes {
            testbed.crash(WRITER);
        }
        await_freshness(&mut testbed);
        assert_eq!(keys(&testbed, SLOW), KEYS);
    }
}

#[test]
fn a_writer_that_leaves_at_once_still_tells_a_skipped_replica() {
    let mut testbed = local(4, 1);
    testbed.run_for(10 * SECOND);
    testbed.impair(SLOW, Fault::Slow.impairment());
    testbed.write(WRITER, (0..KEYS).map(|key| Write::put(key.to_string(), message(LENGTH))));
    testbed.call(WRITER, |it, now| it.leave_within(now, SECOND / 2));
    testbed.run_for(3 * SECOND);
    assert_eq!(testbed.endpoint(SLOW).map_freshness(), Err(Stale::MapLagging));
}

/// Writes 1 MB at once, in a cluster whose writers poll only every second.
fn burst_beside_slow() -> Testbed {
    let mut config = Config::default();
    config.gossip_interval = SECOND;
    let mut testbed = Testbed::new(3, &config, LOCAL, 1);
    testbed.run_for(20 * SECOND);
    testbed.impair(SLOW, Fault::Slow.impairment());
    testbed.write(WRITER, (0..100).map(|key| Write::put(key.to_string(), message(LENGTH))));
    assert!(testbed.run_until(SECOND / 2, |it| keys(it, 2) == 100));
    testbed
}

#[test]
fn a_replica_learns_of_its_lag_although_the_last_poll_is_lost() {
    let mut testbed = burst_beside_slow();
    testbed.call(WRITER, |it, now| it.leave_within(now, 2 * SECOND));
    testbed.run_for(SECOND * 3 / 2);
    testbed.impair(SLOW, Fault::Slow.impairment().loss(1.0));
    testbed.run_for(SECOND);
    assert_eq!(testbed.endpoint(SLOW).map_freshness(), Err(Stale::MapLagging));
}

#[test]
fn the_last_complete_replica_stays_for_a_member_that_is_unaware_of_its_lag() {
    let mut testbed = burst_beside_slow();
    testbed.crash(WRITER);
    testbed.run_for(SECOND);
    assert!(!testbed.endpoint(SLOW).map_status().lagging);
    drain(&mut testbed, 2);
    // Later writes do not make up for the missing ones.
    testbed.write(SLOW, (100..220).map(|key| Write::put(key.to_string(), "")));
    assert!(testbed.run_until(200 * SECOND, |it| !it.is_running(2)));
    assert_eq!(keys(&testbed, SLOW), 220);
}

#[test]
fn writes_that_wait_at_a_slow_writer_make_no_replica_stale() {
    let mut testbed = local(4, 1);
    testbed.run_for(10 * SECOND);
    testbed.impair(SLOW, Fault::Slow.impairment());
    testbed.write(SLOW, [Write::put("key", message(300_000))]);
    testbed.run_for(5 * SECOND);
    assert_eq!(keys(&testbed, 1), 0);
    assert_eq!(testbed.endpoint(1).map_freshness(), Ok(()));
}

#[test]
fn a_rolling_restart_without_disks_loses_nothing_beside_a_lagging_replica() {
    let mut testbed = write_beside_slow(local(3, 1));
    for (old, new) in [(1, 3), (2, 4)] {
        drain(&mut testbed, old);
        assert!(testbed.run_until(5 * SECOND, |it| !it.is_running(old)));
        testbed.start(&Config::default());
        assert!(testbed.run_until(20 * SECOND, |it| it.endpoint(new).is_map_synchronized()));
        assert_eq!(keys(&testbed, new), KEYS);
    }
    assert!(keys(&testbed, SLOW) < KEYS);
}

#[test]
fn the_last_complete_replica_stays_until_another_has_caught_up() {
    for pause in [Duration::ZERO, 5 * SECOND] {
        let mut testbed = write_beside_slow(local(3, 1));
        drain(&mut testbed, WRITER);
        testbed.run_for(pause);
        drain(&mut testbed, 2);
        testbed.run_for(10 * SECOND);
        assert_eq!(testbed.endpoint(2).diagnostics().catching_up().len(), 1);
        assert!(testbed.run_until(200 * SECOND, |it| !it.is_running(1) && !it.is_running(2)));
        assert_eq!(keys(&testbed, SLOW), KEYS);
        assert_eq!(testbed.endpoint(2).unflushed(), None);
    }
}

#[test]
fn the_last_complete_replica_also_stays_for_a_member_that_is_briefly_silent() {
    let mut testbed = write_beside_slow(local(3, 1));
    drain(&mut testbed, WRITER);
    testbed.run_for(5 * SECOND);
    testbed.impair(SLOW, Impairment::default().loss(1.0));
    drain(&mut testbed, 2);
    testbed.run_for(SECOND * 5 / 2);
    testbed.impair(SLOW, Impairment::default());
    assert!(testbed.run_until(60 * SECOND, |it| !it.is_running(2)));
    assert_eq!(keys(&testbed, SLOW), KEYS);
}

#[test]
fn the_last_complete_replica_reports_a_member_that_fails_while_it_catches_up() {
    let mut testbed = write_beside_slow(local(3, 1));
    drain(&mut testbed, WRITER);
    drain(&mut testbed, 2);
    testbed.run_for(10 * SECOND);
    let slow = testbed.endpoint(SLOW).id();
    testbed.impair(SLOW, Impairment::default().loss(1.0));
    assert!(testbed.run_until(60 * SECOND, |it| !it.is_running(2)));
    assert!(keys(&testbed, SLOW) < KEYS);
    let unflushed = testbed.endpoint(2).unflushed().unwrap_or_default();
    assert!(unflushed.replicas.iter().map(|it| it.id()).eq([slow]));
}

#[test]
fn a_deadline_reports_the_incomplete_replica_which_then_stops_waiting() {
    let mut testbed = write_beside_slow(local(3, 1));
    // With a long queue, the link does not drop the announcements of the leaves. Without them, the
    // slow node would stay stale for another reason: it would see its whole cluster fail.
    let link = Bottleneck::new(256e3, SECOND);
    testbed.impair(SLOW, Impairment::default().downlink(link).uplink(link));
    testbed.leave(WRITER);
    testbed.leave(2);
    assert!(testbed.run_until(6 * SECOND, |it| !it.is_running(2)));
    let unflushed = testbed.endpoint(2).unflushed().unwrap_or_default();
    assert!(unflushed.replicas.iter().map(|it| it.id()).eq([testbed.endpoint(SLOW).id()]));
    await_freshness(&mut testbed);
    assert!(keys(&testbed, SLOW) < KEYS);
}

#[test]
fn a_member_without_space_for_its_release_tag_is_left_behind_and_catches_up() {
    let mut configs = vec![Config::default(); 4];
    configs[SLOW].name = "x".repeat(180);
    let mut testbed = write_beside_slow(Testbed::of(configs, LOCAL, 1));
    assert_eq!(keys(&testbed, 2), KEYS);
    assert_eq!(testbed.endpoint(SLOW).map_freshness(), Err(Stale::MapLagging));
    await_freshness(&mut testbed);
    assert_eq!(keys(&testbed, SLOW), KEYS);
}

#[test]
fn a_writer_waits_for_a_slow_majority_and_names_it() {
    let mut testbed = local(4, 1);
    testbed.run_for(10 * SECOND);
    testbed.impair(SLOW, Fault::Slow.impairment());
    testbed.impair(2, Fault::Slow.impairment());
    testbed.write(WRITER, (0..KEYS).map(|key| Write::put(key.to_string(), message(LENGTH))));
    let slow = testbed.endpoint(SLOW).id();
    let names_it = |it: &Warning| matches!(it, Warning::SlowReplica(member) if member.id() == slow);
    assert!(testbed.record.warnings.iter().any(names_it));
}

#[test]
fn a_zone_that_was_left_behind_fetches_few_copies_from_other_zones() {
    let mut testbed = Testbed::of((0..15).map(zoned), LOCAL, 1);
    let link = |rate| Bottleneck::new(rate, SECOND / 20);
    let is_remote = |node: usize| zoned(node).zone == zoned(SLOW).zone;
    testbed.run_for(10 * SECOND);
    testbed.network.conditions.uplink = Some(link(1e9));
    for node in (0..15).filter(|it| is_remote(*it)) {
        testbed.impair(node, Impairment::default().downlink(link(10e6)));
    }
    testbed.write(WRITER, (0..800).map(|key| Write::put(key.to_string(), message(LENGTH))));
    assert!(keys(&testbed, SLOW) < 400);
    assert!(testbed.run_until(60 * SECOND, Testbed::has_converged));
    let entering = testbed
        .network
        .traffic
        .links
        .iter()
        .filter(|((from, to), _)| !is_remote(*from) && is_remote(*to));
    let copies = entering.map(|(_, bytes)| *bytes as f64).sum::<f64>() / (800 * LENGTH) as f64;
    assert!(copies < 3.0, "{copies} copies for five members");
}

#[test]
fn a_leaving_node_stays_for_a_replica_that_lacks_the_latest_write_unawares() {
    const LEAVER: usize = 2;
    let mut testbed = local(3, 1);
    testbed.run_for(10 * SECOND);
    testbed.impair(SLOW, Impairment::default().loss(1.0));
    testbed.write(WRITER, [Write::put("key", "value")]);
    assert!(testbed.run_until(SECOND, |it| keys(it, LEAVER) == 1));
    testbed.run_for(SECOND / 100);
    testbed.crash(WRITER);
    testbed.impair(SLOW, Impairment::default());
    assert_eq!((keys(&testbed, SLOW), testbed.endpoint(SLOW).map_freshness()), (0, Ok(())));

    drain(&mut testbed, LEAVER);
    assert!(testbed.run_until(30 * SECOND, |it| !it.is_running(LEAVER)));
    assert_eq!(keys(&testbed, SLOW), 1);
}
