//! A replica is marked while it lacks writes, and no longer. `--nocapture` prints the figures.

use std::cell::Cell;
use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::{Bottleneck, Impairment};
use rumormill_core::cluster::{Config, Endpoint, Stale};
use rumormill_testbed::Testbed;
use rumormill_testbed::workloads::{local, message};

const SECOND: Duration = Duration::from_secs(1);
const STEP: Duration = Duration::from_millis(50);
const SEEDS: Range<u64> = 0..8;

/// A link of this many bits per second in each direction.
fn link(rate: f64) -> Impairment {
    let link = Bottleneck::new(rate, SECOND / 10);
    Impairment::default().downlink(link).uplink(link).delay(SECOND / 50)
}

fn put(key: u64, length: usize) -> Write {
    Write::put(format!("log/{key:08}"), message(length))
}

fn keys(testbed: &Testbed, node: usize) -> u64 {
    testbed.endpoint(node).map_status().keys
}

fn is_fresh(testbed: &Testbed, node: usize) -> bool {
    testbed.endpoint(node).map_freshness().is_ok()
}

fn fresh_cluster(size: usize, seed: u64) -> Testbed {
    let mut testbed = local(size, seed);
    assert!(testbed.run_until(30 * SECOND, |it| (0..size).all(|node| is_fresh(it, node))));
    testbed
}

/// Runs for the time `limit`, and returns how long the condition has held meanwhile.
fn time_with(testbed: &mut Testbed, limit: Duration, holds: impl Fn(&Testbed) -> bool) -> Duration {
    let mut time = Duration::ZERO;
    for _ in 0..limit.div_duration_f64(STEP) as u32 {
        testbed.run_for(STEP);
        time += STEP * holds(testbed).into();
    }
    time
}

/// Cuts the last member off for 20 s, while another member writes. Returns the longest time for which
/// `is_stale` then holds for one of the other members.
fn return_after_outage(
    mut testbed: Testbed,
    size: usize,
    link: Impairment,
    is_stale: fn(&Endpoint) -> bool,
) -> Duration {
    let absent = size - 1;
    testbed.impair(absent, link.loss(1.0));
    testbed.run_for(15 * SECOND);
    testbed.write(0, (0..100).map(|key| put(key, 10_000)));
    testbed.run_for(5 * SECOND);
    testbed.impair(absent, link);
    let mut stale_for = vec![Duration::ZERO; absent];
    for _ in 0..400 {
        testbed.run_for(STEP);
        assert!(!is_fresh(&testbed, absent) || keys(&testbed, absent) == 100);
        for (node, time) in stale_for.iter_mut().enumerate() {
            *time += STEP * is_stale(testbed.endpoint(node)).into();
        }
    }
    assert!(is_fresh(&testbed, absent));
    stale_for.into_iter().max().unwrap_or_default()
}

#[test]
fn a_member_that_returns_leaves_the_majority_fresh() {
    let is_stale: fn(&Endpoint) -> bool = |it| it.map_freshness().is_err();
    // A node also copies the member list of the returned member. That takes seconds if the slow link
    // drops its request, which becomes likely with many nodes.
    let is_map_stale = |it: &Endpoint| it.map_freshness().is_err() && it.freshness().is_ok();
    let cases = [
        (10, Impairment::default(), is_stale),
        (3, link(1e6), is_stale),
        (20, link(1e6), is_map_stale),
    ];
    for (size, link, is_stale) in cases {
        let run = |seed| return_after_outage(fresh_cluster(size, seed), size, link, is_stale);
        let times = Vec::from_iter(SEEDS.map(run));
        println!("{size} nodes: a healthy one is stale for {times:?}");
        assert!(times.iter().all(|it| *it <= 2 * SECOND), "{size} nodes: {times:?}");
    }
}

#[test]
fn a_replica_is_marked_while_it_copies_the_writes_of_a_dead_writer() {
    const SLOW: usize = 2;
    const JOB: usize = 3;
    // Later writes hide the lack from the counts in digests. The replica then learns of it only from a
    // pass, and its first pass may be with the dead writer.
    for (later_writes, limit) in [(0, 5 * SECOND), (20, 11 * SECOND)] {
        for seed in SEEDS {
            let mut testbed = fresh_cluster(4, seed);
            testbed.impair(SLOW, link(256e3));
            testbed.write(JOB, (0..50).map(|key| put(key, 10_000)));
            assert!(testbed.run_until(SECOND / 4, |it| keys(it, 0) == 50));
            testbed.crash(JOB);
            let lacks_keys = |it: &Testbed| it.endpoint(SLOW).map_list("log/", "").count() < 50;
            let mut fresh_for = Duration::ZERO;
            for _ in 0..120 {
                testbed.write(0, (0..later_writes).map(|_| Write::put("counter", "")));
                fresh_for +=
                    time_with(&mut testbed, SECOND / 4, |it| is_fresh(it, SLOW) && lacks_keys(it));
            }
            println!("seed {seed}: fresh without the keys for {fresh_for:?}");
            assert!(fresh_for <= limit, "seed {seed}: {fresh_for:?}");
            assert!(testbed.run_until(30 * SECOND, |it| is_fresh(it, SLOW) && !lacks_keys(it)));
        }
    }
}

#[test]
fn a_mark_ends_when_the_missing_writes_are_lost_everywhere() {
    const JOB: usize = 3;
    const HOLDER: usize = 4;
    for seed in SEEDS {
        let mut testbed = fresh_cluster(5, seed);
        (0..JOB).for_each(|node| testbed.impair(node, link(256e3)));
        testbed.write(JOB, [put(0, 1_000_000)]);
        assert!(testbed.run_until(SECOND / 4, |it| keys(it, HOLDER) == 1));
        testbed.crash(JOB);
        let lagging =
            |it: &Testbed| (0..JOB).filter(|node| it.endpoint(*node).map_status().lagging).count();
        assert!(testbed.run_until(20 * SECOND, |it| lagging(it) == JOB), "seed {seed}");
        testbed.crash(HOLDER);
        let are_fresh = |it: &Testbed| (0..JOB).all(|node| is_fresh(it, node));
        assert!(testbed.run_until(40 * SECOND, are_fresh), "seed {seed}");
        assert_eq!(keys(&testbed, 0), 0);
    }
}

#[test]
fn a_lagging_survivor_lets_a_new_node_synchronise() {
    let mut testbed = fresh_cluster(4, 1);
    testbed.impair(0, link(256e3));
    testbed.write(1, (0..200).map(|key| put(key, 10_000)));
    assert!(testbed.run_until(5 * SECOND, |it| it.endpoint(0).map_status().lagging));
    (1..4).for_each(|node| testbed.crash(node));
    testbed.impair(0, Impairment::default());
    testbed.start(&Config::default());
    assert!(testbed.run_until(60 * SECOND, |it| it.endpoint(4).is_map_synchronized()));
    assert!(!is_fresh(&testbed, 0) && !is_fresh(&testbed, 4), "two of five are no majority");
}

/// Leaves a member with 1 Mbit/s behind by 2 MB. The `writers` then go on at two thirds of that rate.
/// Checks that the member catches up within two minutes, and then stays fresh.
fn catch_up(size: usize, writers: usize, is_joiner: bool, seed: u64) {
    const BURST: u64 = 250;
    let slow = size - 1;
    let mut testbed = fresh_cluster(size - usize::from(is_joiner), seed);
    if !is_joiner {
        testbed.impair(slow, link(1e6));
    }
    for writer in 0..writers {
        testbed.write(writer, (0..BURST).skip(writer).step_by(writers).map(|key| put(key, 8000)));
    }
    if is_joiner {
        testbed.run_for(SECOND);
        testbed.start(&Config::default());
        testbed.impair(slow, link(1e6));
    }
    let start = testbed.now();
    let mut stale_for = Duration::ZERO;
    let mut key = BURST;
    while testbed.now() < start + stale_for + 20 * SECOND && stale_for < 120 * SECOND {
        testbed.write(key as usize % writers, [put(key, 8000)]);
        key += 1;
        testbed.run_for(SECOND / 10);
        if !is_fresh(&testbed, slow) {
            stale_for = testbed.now() - start;
        }
    }
    println!("{size} nodes, {writers} writers, seed {seed}: stale for {stale_for:?}");
    assert!((30 * SECOND..120 * SECOND).contains(&stale_for), "{stale_for:?}");
}

#[test]
fn a_slow_replica_catches_up_while_the_writes_go_on() {
    catch_up(5, 1, false, 0);
    catch_up(5, 1, true, 0);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn a_slow_replica_catches_up_with_any_writers_and_relays() {
    // With twelve nodes, the writes travel through relays.
    for (size, writers) in [(3, 1), (5, 1), (5, 2), (12, 1), (12, 5)] {
        for seed in SEEDS {
            catch_up(size, writers, false, seed);
            catch_up(size, writers, true, seed);
        }
    }
}

#[test]
fn a_replica_at_which_each_write_arrives_within_two_seconds_is_never_marked() {
    for size in [4, 12] {
        let slow = size - 1;
        let mut late = 0;
        for seed in SEEDS {
            let mut testbed = fresh_cluster(size, seed);
            testbed.impair(slow, link(1e6));
            for burst in 0..5 {
                let written = 14 * (burst + 1);
                testbed.write(0, (14 * burst..written).map(|key| put(key, 10_000)));
                let was_marked = Cell::new(false);
                let is_waiting = |it: &Testbed| {
                    was_marked.set(was_marked.get() || !is_fresh(it, slow));
                    keys(it, slow) < written
                };
                let wait = time_with(&mut testbed, 6 * SECOND, is_waiting);
                assert!(!was_marked.get() || wait + STEP > 2 * SECOND, "seed {seed}: {wait:?}");
                late += u32::from(wait > SECOND * 3 / 2 && !was_marked.get());
            }
        }
        assert!(late > 0, "no burst has outlasted the polls that declare it due");
    }
}

#[test]
fn a_skipped_replica_is_marked_within_a_second_and_a_half() {
    for size in [4, 12] {
        let slow = size - 1;
        for seed in SEEDS {
            let mut testbed = fresh_cluster(size, seed);
            // With a long queue, the link drops no poll.
            let link = Bottleneck::new(4e6, SECOND);
            testbed.impair(slow, Impairment::default().downlink(link));
            testbed.write(0, (0..500).map(|key| put(key, 10_000)));
            testbed.run_for(SECOND * 3 / 2 + SECOND / 5);
            let freshness = testbed.endpoint(slow).map_freshness();
            assert_eq!(freshness, Err(Stale::MapLagging), "{size} nodes, seed {seed}");
        }
    }
}

/// The first members import over links of this rate, for longer than the test lasts. Another member writes
/// once a second, and cannot reach the last one. Returns the longest delay of these writes at that member.
fn delay_beside_imports(size: usize, importers: usize, rate: f64, seed: u64) -> Duration {
    let (writer, replica) = (size - 2, size - 1);
    let mut testbed = fresh_cluster(size, seed);
    (0..importers).for_each(|node| testbed.impair(node, link(rate)));
    testbed.network.conditions.blocked.extend([(writer, replica), (replica, writer)]);
    let mut imported = 0;
    let mut missing = VecDeque::new();
    let mut delay = Duration::ZERO;
    for step in 0..600 {
        for importer in 0..importers {
            testbed.call(importer, |node, now| {
                while node.map_write(now, &put(imported, 1000)).is_ok() {
                    imported += 1;
                }
            });
        }
        if step % 20 == 0 {
            let key = format!("beat/{step}");
            testbed.write(writer, [Write::put(key.clone(), "")]);
            missing.push_back((key, testbed.now()));
        }
        testbed.run_for(STEP);
        missing.retain(|(key, _)| testbed.endpoint(replica).map_get(key).is_none());
        delay = delay.max(missing.front().map_or(Duration::ZERO, |(_, at)| testbed.now() - *at));
    }
    delay
}

#[test]
fn a_pass_with_a_slow_source_holds_up_no_other_repair() {
    for (size, importers, rate) in
        [(5, 1, 256e3), (5, 1, 1e6), (5, 1, 1e7), (12, 1, 1e6), (6, 2, 1e6)]
    {
        let run = |seed| delay_beside_imports(size, importers, rate, seed);
        let delays = Vec::from_iter((0..3).map(run));
        println!("{size} nodes, {importers} importing at {rate} bit/s: {delays:?}");
        assert!(delays.iter().all(|it| *it <= 6 * SECOND), "{size} nodes, {rate}: {delays:?}");
    }
}

/// Each answer takes 8 s, which is several slices. A second source would send the same entries again.
#[test]
fn a_replica_on_a_slow_link_keeps_its_source() {
    const SLOW: usize = 0;
    const WRITER: usize = 1;
    const OTHER: usize = 2;
    for seed in SEEDS {
        let mut testbed = fresh_cluster(5, seed);
        testbed.impair(SLOW, link(256e3));
        testbed.network.conditions.blocked.extend([(SLOW, WRITER), (WRITER, SLOW)]);
        testbed.run_for(10 * SECOND);
        testbed.write(WRITER, (0..25).map(|key| put(key, 10_000)));
        let start = testbed.now();
        while keys(&testbed, SLOW) <= 25 {
            assert!(testbed.now() < start + 14 * SECOND, "seed {seed}");
            testbed.write(OTHER, [Write::put("counter", "")]);
            testbed.run_for(2 * STEP);
        }
    }
}
