//! The updates of members that linger travel together, and do not depend on the collector. `--nocapture`
//! prints the figures.

use std::ops::Range;
use std::time::Duration;

use rumormill_core::cluster::endpoint::mechanisms::used_by;
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::{Bottleneck, Impairment};
use rumormill_core::cluster::{Config, Requirement};
use rumormill_testbed::Testbed;
use rumormill_testbed::announcing::{Announcers, Figures, Service, lingering};
use rumormill_testbed::workloads::{LOCAL, finish, message};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
const LINGER: Duration = Duration::from_millis(100);

/// The longest usual delay of an update that lingers.
const TIMELY: Duration = Duration::from_millis(150);

const SIZE: usize = 25;
const SERVICES: [Service; 2] = [Service::Map, Service::Broadcast];
const SEEDS: Range<u64> = 0..2;

/// Runs a test with each service and seed.
fn in_each_cluster(test: impl Fn(Announcers)) {
    for service in SERVICES {
        for seed in SEEDS {
            println!("{service:?}, seed {seed}");
            test(Announcers::local(service, SIZE, LINGER, seed));
        }
    }
}

fn collected(testbed: &Testbed, node: usize) -> u64 {
    used_by(testbed.endpoint(node)).collected_updates
}

fn collector(testbed: &Testbed) -> usize {
    (0..SIZE).max_by_key(|node| collected(testbed, *node)).expect("there are nodes")
}

fn print(figures: &Figures) {
    let [median, p99, longest] = [0.5, 0.99, 1.0].map(|share| figures.delay(share));
    let Figures { datagrams, crossings, .. } = figures;
    println!(
        "  {datagrams:.1} datagrams, {crossings:.1} between zones, {median:?} {p99:?} {longest:?}"
    );
}

/// Checks the datagrams for each node and second, and the bytes between zones.
fn check_targets(service: Service, size: usize, datagrams: f64, crossings: f64) {
    let mut announcers = Announcers::local(service, size, LINGER, 1);
    let clean = announcers.measure(30 * SECOND);
    announcers.testbed.network.conditions.loss = 0.01;
    let lossy = announcers.measure(30 * SECOND);
    println!("{service:?}, {size} nodes");
    [&clean, &lossy].into_iter().for_each(print);
    assert!(clean.datagrams <= datagrams && clean.crossings <= crossings);
    assert!(clean.delay(1.0) <= TIMELY && lossy.delay(0.99) <= TIMELY);
}

#[test]
fn the_updates_of_25_members_share_datagrams() {
    check_targets(Service::Map, 25, 30.0, 6.0);
    check_targets(Service::Ephemeral, 25, 30.0, 7.0);
    check_targets(Service::Broadcast, 25, 50.0, 25.0);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_updates_of_100_members_share_datagrams() {
    check_targets(Service::Map, 100, 45.0, 6.0);
    check_targets(Service::Broadcast, 100, 80.0, 25.0);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_updates_of_300_members_share_datagrams() {
    check_targets(Service::Map, 300, 100.0, 6.0);
    check_targets(Service::Broadcast, 300, 210.0, 25.0);
}

/// The workloads 3d and 3e of Gossip Glomers. Half of their operations are reads, which send nothing.
#[test]
fn broadcasts_pass_the_workloads_of_gossip_glomers() {
    const OPERATIONS: f64 = 100.0;
    for (linger, messages, median, longest) in [(100, 30.0, 400, 600), (500, 20.0, 1000, 2000)] {
        for seed in SEEDS {
            let mut config = Config::default();
            config.linger = linger * MS;
            let mut cluster =
                Announcers::new(Service::Broadcast, vec![config; SIZE], 100 * MS, seed);
            cluster.pace = SECOND / 2;
            cluster.length = 16;
            let figures = cluster.measure(20 * SECOND);
            let sent = figures.datagrams * SIZE as f64 / OPERATIONS;
            let spread = [0.5, 1.0].map(|share| figures.spread(share));
            println!("linger {linger} ms, seed {seed}: {sent:.1} messages, {spread:?}");
            assert!(sent <= messages && spread[0] <= median * MS && spread[1] <= longest * MS);
        }
    }
}

#[test]
fn a_crash_of_the_collector_delays_updates_briefly() {
    in_each_cluster(|mut cluster| {
        cluster.testbed.crash(collector(&cluster.testbed));
        let (during, after) = (cluster.measure(5 * SECOND), cluster.measure(5 * SECOND));
        [&during, &after].into_iter().for_each(print);
        assert!((SECOND..2500 * MS).contains(&during.delay(1.0)));
        assert!(after.delay(0.99) <= TIMELY);
    });
}

/// Applies a fault to the collector, and checks that the other members are timely again after 5 s.
fn check_that_senders_go_round(fault: fn(&mut Testbed, usize)) {
    in_each_cluster(|mut cluster| {
        let collector = collector(&cluster.testbed);
        fault(&mut cluster.testbed, collector);
        let end = cluster.testbed.now() + 5 * SECOND;
        let during = cluster.measure(SECOND);
        cluster.run_for(end - cluster.testbed.now());
        let after = cluster.measure(15 * SECOND);
        let [during, after] = [during, after].map(|it| it.without(collector));
        [&during, &after].into_iter().for_each(print);
        assert!(during.delay(1.0) > TIMELY && after.delay(0.99) <= TIMELY);
    });
}

#[test]
fn the_senders_go_round_a_slow_collector() {
    check_that_senders_go_round(|testbed, collector| {
        testbed.impair(collector, Impairment::default().delay(300 * MS));
    });
}

#[test]
fn the_senders_go_round_a_lossy_collector() {
    check_that_senders_go_round(|testbed, collector| {
        testbed.impair(collector, Impairment::default().loss(0.3));
    });
}

#[test]
fn the_senders_go_round_a_collector_that_some_cannot_reach() {
    check_that_senders_go_round(|testbed, collector| {
        testbed.network.conditions.blocked.extend((0..SIZE / 3).map(|node| (node, collector)));
    });
}

#[test]
fn a_bad_relay_becomes_a_leaf() {
    in_each_cluster(|mut cluster| {
        let collector = collector(&cluster.testbed);
        let others = (0..SIZE).filter(|node| *node != collector);
        let relay = others.max_by_key(|node| cluster.testbed.network.traffic.sent_by(*node));
        let relay = relay.expect("there are nodes");
        cluster.testbed.impair(relay, Impairment::default().delay(300 * MS));
        let (during, after) = (cluster.measure(5 * SECOND), cluster.measure(15 * SECOND));
        let [during, after] = [during, after].map(|it| it.without(relay));
        [&during, &after].into_iter().for_each(print);
        assert!(during.delay(1.0) > TIMELY && after.delay(0.99) <= TIMELY);
    });
}

#[test]
fn a_collector_that_leaves_delays_no_update() {
    in_each_cluster(|mut cluster| {
        let collector = collector(&cluster.testbed);
        cluster.testbed.leave(collector);
        let figures = cluster.measure(5 * SECOND);
        print(&figures);
        assert!(figures.delay(1.0) <= TIMELY && !cluster.testbed.is_running(collector));
    });
}

/// Makes one more update linger in a cluster that has fallen silent. Returns the testbed, and the sender.
fn with_one_update(service: Service, seed: u64) -> (Testbed, usize) {
    let mut testbed = Announcers::local(service, SIZE, 500 * MS, seed).testbed;
    testbed.run_for(2 * SECOND);
    testbed.reset();
    let sender = (collector(&testbed) + 1) % SIZE;
    service.announce(&mut testbed, sender, 100);
    testbed.run_for(20 * MS);
    assert!(testbed.record.deliveries.is_empty());
    (testbed, sender)
}

#[test]
fn a_departure_releases_what_lingers() {
    for service in SERVICES {
        let (mut testbed, sender) = with_one_update(service, 1);
        testbed.leave(sender);
        testbed.run_for(20 * MS);
        assert_eq!(testbed.record.deliveries.len(), SIZE - 1, "{service:?}");
        assert!(testbed.run_until(2 * SECOND, |it| !it.is_running(sender)), "{service:?}");
        assert_eq!(testbed.record.warnings, []);
    }
}

#[test]
fn a_collector_that_leaves_passes_on_what_it_holds() {
    for service in SERVICES {
        let (mut testbed, _) = with_one_update(service, 1);
        testbed.leave(collector(&testbed));
        testbed.run_for(20 * MS);
        assert_eq!(testbed.record.deliveries.len(), SIZE - 1, "{service:?}");
    }
}

#[test]
fn a_confirmed_write_releases_what_lingers() {
    let (mut testbed, sender) = with_one_update(Service::Map, 1);
    let (write, all) = (Write::put("a", "1"), Requirement::default());
    assert!(testbed.call(sender, |it, now| it.map_write_confirmed(now, &write, &all)).is_ok());
    testbed.run_for(20 * MS);
    assert_eq!(testbed.record.deliveries.len(), SIZE - 1);
    assert_eq!(testbed.record.confirmed, 1);
}

#[test]
fn a_confirmed_broadcast_releases_what_lingers() {
    let (mut testbed, sender) = with_one_update(Service::Broadcast, 1);
    testbed.send_confirmed(sender, message(100));
    testbed.run_for(20 * MS);
    assert_eq!(testbed.record.deliveries.len(), 2 * (SIZE - 1));
    assert!(testbed.run_until(100 * MS, |it| it.record.confirmed == 1));
}

#[test]
fn a_long_message_does_not_wait_behind_what_lingers() {
    for seed in SEEDS {
        let (mut testbed, sender) = with_one_update(Service::Broadcast, seed);
        testbed.send(sender, message(100_000));
        finish(&mut testbed);
        assert!(testbed.record.latency(1.0) <= TIMELY, "{:?}", testbed.record.latency(1.0));
    }
}

#[test]
fn a_last_message_whose_batch_is_lost_is_found_within_a_second() {
    for seed in 0..8 {
        let (mut testbed, sender) = with_one_update(Service::Broadcast, seed);
        let sent_by =
            |testbed: &Testbed, node| testbed.endpoint(node).metrics().counters.outgoing.sent;
        let others = (0..SIZE).filter(|node| ![sender, collector(&testbed)].contains(node));
        let relay = others.max_by_key(|node| sent_by(&testbed, *node)).expect("there are nodes");
        testbed.crash(relay);
        finish(&mut testbed);
        let late = testbed.record.latency(1.0) - 500 * MS;
        println!("seed {seed}: {late:?}");
        assert!((10 * MS..=SECOND).contains(&late), "seed {seed}: {late:?}");
    }
}

#[test]
fn only_the_members_that_linger_wait() {
    for service in SERVICES {
        let linger = |node| [Duration::ZERO, LINGER, 500 * MS][node % 4 % 3];
        let configs = (0..SIZE).map(|node| lingering(node, linger(node))).collect();
        let figures = Announcers::new(service, configs, LOCAL, 1).measure(10 * SECOND);
        for delivery in &figures.deliveries {
            assert!(delivery.latency <= linger(delivery.origin) + 10 * MS, "{delivery:?}");
        }
        assert!(figures.delay(1.0) > LINGER);
    }
}

#[test]
fn members_with_a_memory_limit_get_all_updates_and_never_collect() {
    for service in SERVICES {
        let mut configs = Vec::from_iter((0..SIZE).map(|node| lingering(node, LINGER)));
        configs[3..].iter_mut().for_each(|config| config.memory_limit = Some(64 << 20));
        let mut cluster = Announcers::new(service, configs, LOCAL, 1);
        let figures = cluster.measure(10 * SECOND);
        print(&figures);
        assert!(figures.delay(0.99) <= TIMELY);
        assert!(collector(&cluster.testbed) < 3);
        assert!((3..SIZE).all(|node| collected(&cluster.testbed, node) == 0));
    }
}

/// The members write 800 kbit/s together, and none of them is busy.
#[test]
fn a_replica_that_is_slower_than_all_writers_together_is_marked() {
    for (seed, rate) in SEEDS.zip([64e3, 256e3]) {
        let mut cluster = Announcers::local(Service::Map, SIZE, LINGER, seed);
        let slow = (collector(&cluster.testbed) + 1) % SIZE;
        let lags = |it: &Announcers, node| it.testbed.endpoint(node).map_status().lagging;
        cluster.length = 1000;
        cluster.pace = SECOND / 4;
        let downlink = Bottleneck::new(rate, 100 * MS);
        cluster.testbed.impair(slow, Impairment::default().downlink(downlink));
        cluster.run_for(3 * SECOND);
        for _ in 0..200 {
            assert_eq!(Vec::from_iter((0..SIZE).filter(|node| lags(&cluster, *node))), [slow]);
            cluster.run_for(50 * MS);
        }
        cluster.testbed.impair(slow, Impairment::default());
        cluster.run_for(3 * SECOND);
        assert!(!lags(&cluster, slow), "seed {seed}");
    }
}

/// A link of this many bits per second in each direction.
fn thin(rate: f64) -> Impairment {
    let link = Bottleneck::new(rate, 200 * MS);
    Impairment::default().uplink(link).downlink(link)
}

/// Runs for this time. Returns the share of the updates of the `senders` that have lingered.
fn lingering_share(cluster: &mut Announcers, senders: &[usize], time: Duration) -> f64 {
    let handed_over = |cluster: &Announcers| -> u64 {
        senders.iter().map(|it| used_by(cluster.testbed.endpoint(*it)).lingering_updates).sum()
    };
    let before = handed_over(cluster);
    let updates = cluster.run_for(time).iter().filter(|it| senders.contains(it)).count();
    (handed_over(cluster) - before) as f64 / updates as f64
}

/// The members send 160 kbit/s together, of which no collector can send nine copies. The test outlasts
/// the first bans, so the senders try the collectors again.
#[test]
fn members_with_thin_links_do_without_a_collector() {
    for (service, size) in [(Service::Map, 10), (Service::Map, 20), (Service::Broadcast, 20)] {
        let mut cluster = Announcers::local(service, size, LINGER, 1);
        cluster.length = 20_000 / size;
        (0..size).for_each(|node| cluster.testbed.impair(node, thin(1e6)));
        cluster.run_for(10 * SECOND);
        cluster.testbed.reset();
        let mut stale = 0;
        for _ in 0..600 {
            cluster.run_for(100 * MS);
            let is_stale = |node: &usize| cluster.testbed.endpoint(*node).map_freshness().is_err();
            stale += (0..size).filter(is_stale).count();
        }
        let delays = cluster.testbed.record.deliveries.iter().map(|it| it.latency);
        let delay = delays.max().expect("updates have arrived");
        println!("{service:?}, {size} nodes: {delay:?}, {stale} stale reads");
        assert!(delay <= 2500 * MS && stale < 6 * size, "{service:?}, {size} nodes");

        (0..size).for_each(|node| cluster.testbed.impair(node, Impairment::default()));
        cluster.run_for(120 * SECOND);
        assert!(lingering_share(&mut cluster, &Vec::from_iter(0..size), SECOND) >= 1.0);
    }
}

/// The members write 20 kB a second together, for longer than the first ban lasts. Each write has a new
/// key, so that no later write hides its loss. Returns the longest delay between members other than `slow`.
fn delay_of_new_keys(testbed: &mut Testbed, slow: usize) -> Duration {
    let healthy = || (0..SIZE).filter(|node| *node != slow);
    let mut missing = Vec::new();
    let mut delay = Duration::ZERO;
    for turn in 0..45 * SIZE {
        let (writer, key) = (turn % SIZE, format!("new/{turn}"));
        testbed.write(writer, [Write::put(key.clone(), message(20_000 / SIZE))]);
        missing.extend((writer != slow).then_some((key, testbed.now())));
        testbed.run_for(SECOND / SIZE as u32);
        missing.retain(|(key, _)| healthy().any(|it| testbed.endpoint(it).map_get(key).is_none()));
        delay = delay.max(missing.first().map_or(Duration::ZERO, |(_, at)| testbed.now() - *at));
    }
    delay
}

#[test]
fn a_collector_with_a_thin_link_delays_the_others_briefly() {
    for rate in [128e3, 256e3, 512e3, 1e6] {
        for seed in SEEDS {
            let mut testbed = Announcers::local(Service::Map, SIZE, LINGER, seed).testbed;
            let collector = collector(&testbed);
            testbed.impair(collector, thin(rate));
            let delay = delay_of_new_keys(&mut testbed, collector);
            println!("{rate} bit/s, seed {seed}: {delay:?}");
            assert!(delay <= 5 * SECOND, "{rate} bit/s, seed {seed}: {delay:?}");
        }
    }
}

#[test]
fn neither_loss_nor_long_links_end_lingering() {
    for (delay, loss, length) in [(MS, 0.2, 100), (40 * MS, 0.0, 4000)] {
        let configs = (0..SIZE).map(|node| lingering(node, LINGER)).collect();
        let mut cluster = Announcers::new(Service::Map, configs, delay, 1);
        cluster.length = length;
        cluster.testbed.network.conditions.loss = loss;
        let share = lingering_share(&mut cluster, &Vec::from_iter(0..SIZE), 20 * SECOND);
        assert!(share >= 1.0, "{delay:?}: {share}");
    }
}

#[test]
fn slow_members_end_no_lingering_of_the_others() {
    for seed in SEEDS {
        let mut cluster = Announcers::local(Service::Map, SIZE, LINGER, seed);
        cluster.length = 1000;
        let collector = collector(&cluster.testbed);
        let members = Vec::from_iter((1..=SIZE).map(|offset| (collector + offset) % SIZE));
        let (slow, healthy) = members.split_at(3);
        for node in slow {
            cluster
                .testbed
                .impair(*node, Impairment::default().downlink(Bottleneck::new(128e3, 200 * MS)));
        }
        let share = lingering_share(&mut cluster, healthy, 20 * SECOND);
        assert!(share >= 1.0, "seed {seed}: {share}");
    }
}

#[test]
fn broadcasts_go_on_for_longer_than_the_stores_last() {
    let mut cluster = Announcers::local(Service::Broadcast, 6, LINGER, 1);
    cluster.pace = 20 * MS;
    cluster.testbed.network.conditions.loss = 0.01;
    let figures = cluster.measure(200 * SECOND);
    print(&figures);
    assert!(figures.delay(0.99) <= TIMELY && cluster.testbed.record.missed == 0);
    assert!(used_by(cluster.testbed.endpoint(0)).lingering_updates >= 10_000);
}
