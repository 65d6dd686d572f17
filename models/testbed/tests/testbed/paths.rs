//! Complete nodes on long and lossy links. All times are simulated, and `--nocapture` prints the
//! figures.

use std::iter;
use std::time::Duration;

use rumormill_core::cluster::Config;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::Bottleneck;
use rumormill_core::cluster::topics::{Delivery, SubscriptionId};
use rumormill_testbed::Testbed;
use rumormill_testbed::shapes::Shape;
use rumormill_testbed::workloads::{finish, message};

const MS: Duration = Duration::from_millis(1);
const LENGTH: usize = 10_000;

/// Each link's rate in Mbit/s, round trip in ms and loss, and the least rate of payload in Mbit/s.
/// On the second link, the path's send window of 1,024 chunks limits the rate to about 50 Mbit/s.
const LINKS: [(f64, u32, f64, f64); 3] =
    [(100.0, 80, 0.0, 80.0), (100.0, 80, 0.01, 40.0), (20.0, 200, 0.01, 10.0)];

/// A cluster in which node 0 has subscribed to all topics.
fn subscribed(size: usize, rtt: Duration) -> (Testbed, SubscriptionId) {
    let mut testbed = Testbed::new(size, &Config::default(), rtt / 2, 1);
    let id = testbed.call(0, |node, now| node.subscribe(now, "*")).expect("it is valid");
    testbed.run_for(1000 * MS);
    (testbed, id)
}

/// Publishes on two topics in turn until the node blocks, and returns the number of messages.
fn publish(testbed: &mut Testbed, node: usize, length: usize) -> u64 {
    let payload = message(length);
    testbed.call(node, |node, now| {
        let topics = ["a", "b"].into_iter().cycle();
        topics.take_while(|topic| node.publish(now, topic, payload.clone()).is_ok()).count() as u64
    })
}

/// Empties the subscription, and returns the numbers of delivered and of missed messages.
fn read(testbed: &mut Testbed, id: SubscriptionId) -> [u64; 2] {
    testbed.call(0, |node, now| {
        let deliveries = iter::from_fn(|| node.poll_subscription(now, id));
        deliveries.fold([0, 0], |[delivered, missed], it| match it {
            Delivery::Missed { count, .. } => [delivered, missed + count],
            _ => [delivered + 1, missed],
        })
    })
}

/// Lets all other nodes publish to node 0 for two seconds, which widens their windows.
fn warm_up(testbed: &mut Testbed, size: usize, id: SubscriptionId) {
    for step in 0..600 {
        (1..size).filter(|_| step < 400).for_each(|node| _ = publish(testbed, node, LENGTH));
        testbed.run_for(5 * MS);
        assert_eq!(read(testbed, id)[1], 0);
    }
}

/// A member's incarnation grows when it refutes a suspicion.
fn incarnations(testbed: &Testbed) -> Vec<Option<u64>> {
    testbed.endpoint(0).members().iter().map(|it| it.incarnation().map(u64::from)).collect()
}

/// Checks the rate of the first 20 s on each link. `step` lets node 1 send all that it may, and
/// returns the number of messages that node 0 has received since the previous step.
fn assert_fills_links(mut step: impl FnMut(&mut Testbed, SubscriptionId) -> u64) {
    let rates = LINKS.map(|(rate, rtt, loss, _)| {
        let (mut testbed, id) = subscribed(2, rtt * MS);
        testbed.set_bottleneck(Bottleneck::new(rate * 1e6, 50 * MS));
        testbed.network.conditions.loss = loss;
        let before = incarnations(&testbed);
        let mut received = 0;
        for _ in 0..10_000 {
            testbed.run_for(2 * MS);
            received += step(&mut testbed, id);
        }
        assert!(loss > 0.0 || incarnations(&testbed) == before, "a member was suspected");
        (received * 8 * LENGTH as u64) as f64 / 20e6
    });
    println!("{}: {rates:.1?} Mbit/s", std::thread::current().name().unwrap_or_default());
    assert!(iter::zip(rates, LINKS).all(|(rate, (.., least))| rate >= least));
}

#[test]
fn a_path_shows_its_round_trip_and_its_losses() {
    for loss in [0.0, 0.1] {
        let mut testbed = Testbed::new(2, &Config::default(), 20 * MS, 1);
        testbed.network.conditions.loss = loss;
        testbed.send(1, message(1_000_000));
        finish(&mut testbed);
        let sender = testbed.endpoint(1);
        let path = sender.path_stats(testbed.endpoint(0).id()).expect("it has carried data");
        assert_eq!(path.min_rtt, Some(40 * MS));
        let share = path.retransmissions as f64 / path.sent_packets as f64;
        assert!((loss / 2.0..=loss * 2.0).contains(&share), "{path:?}");
        assert_eq!(path.congestion_events > 0, loss > 0.0);
        assert_eq!(sender.metrics().retransmissions, path.retransmissions);
        assert_eq!(sender.metrics().congestion_events, path.congestion_events);
    }
}

#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn a_topic_fills_a_long_link() {
    assert_fills_links(|testbed, id| {
        publish(testbed, 1, LENGTH);
        read(testbed, id)[0]
    });
}

#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn a_broadcast_fills_a_long_link() {
    assert_fills_links(|testbed, _| {
        if testbed.sent(1) == 0 {
            iter::repeat_n(message(LENGTH), 25_000).for_each(|it| testbed.send(1, it));
        }
        std::mem::take(&mut testbed.record.delivered)
    });
}

/// Each value begins with its serial number, so one key shows how many writes have arrived.
#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_map_fills_a_long_link() {
    let mut written = 0_u64;
    let mut arrived = 0;
    assert_fills_links(|testbed, _| {
        let write = |serial: u64| {
            Write::put((serial % 10).to_string(), serial.to_le_bytes().repeat(LENGTH / 8))
        };
        testbed.call(1, |node, now| {
            if node.map_get("0").is_none() {
                written = 0;
                arrived = 0;
            }
            while node.map_write(now, &write(written)).is_ok() {
                written += 1;
            }
        });
        let value = testbed.endpoint(0).map_get("0");
        let serial =
            value.and_then(|it| it.value().first_chunk().copied()).map_or(0, u64::from_le_bytes);
        serial - std::mem::replace(&mut arrived, serial)
    });
}

/// Lets a new node copy values of these lengths over a link, and returns the rate in Mbit/s. The time
/// runs from the start of the pass.
fn first_copy(lengths: &[usize], (rate, rtt, loss, _): (f64, u32, f64, f64)) -> f64 {
    let mut testbed = Testbed::new(1, &Config::default(), rtt * MS / 2, 1);
    let put = |(key, length): (usize, &usize)| Write::put(format!("{key:08}"), message(*length));
    testbed.write(0, lengths.iter().enumerate().map(put));
    testbed.run_for(10_000 * MS);
    testbed.network.conditions.uplink = Some(Bottleneck::new(rate * 1e6, 50 * MS));
    testbed.network.conditions.loss = loss;
    testbed.start(&Config::default());
    assert!(
        testbed.run_until(10_000 * MS, |it| it.endpoint(1).map_status().repairing_from.is_some())
    );
    let began = testbed.now();
    assert!(testbed.run_until(100_000 * MS, |it| it.endpoint(1).is_map_synchronized()));
    let status = testbed.endpoint(1).map_status();
    assert_eq!(status.keys, lengths.len() as u64);
    assert_eq!(status.incomplete_repairs, 0);
    lengths.iter().sum::<usize>() as f64 * 8e-6 / (testbed.now() - began).as_secs_f64()
}

/// Each map takes about 20 s at the least rate.
#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_first_copy_fills_a_long_link() {
    let rates =
        LINKS.map(|link @ (.., least)| first_copy(&vec![LENGTH; least as usize * 250], link));
    println!("the first copy: {rates:.1?} Mbit/s");
    assert!(iter::zip(rates, LINKS).all(|(rate, (.., least))| rate >= least));
}

/// The answers to a whole window of queries would overflow the path's queue. One query at a time
/// fetches 256 KiB of short values in a round trip, which is 26 Mbit/s.
#[test]
fn the_first_copy_of_short_and_long_values_is_pipelined() {
    let lengths = [vec![LENGTH; 1500], vec![1 << 20; 20]].concat();
    let rate = first_copy(&lengths, LINKS[0]);
    assert!(rate > 45.0, "{rate}");
}

#[test]
fn eight_senders_on_one_link_cause_no_suspicion() {
    for queue in [20, 50, 500] {
        let (mut testbed, id) = subscribed(9, 80 * MS);
        testbed.set_bottleneck(Bottleneck::new(10e6, queue * MS));
        let before = incarnations(&testbed);
        let mut received = 0;
        for _ in 0..300 {
            (1..9).for_each(|node| _ = publish(&mut testbed, node, LENGTH));
            testbed.run_for(100 * MS);
            received += read(&mut testbed, id)[0];
        }
        assert!(received as usize * LENGTH > 30_000_000, "the link is not saturated: {received}");
        assert_eq!(incarnations(&testbed), before, "with a queue of {queue} ms");
    }
}

#[test]
fn the_widened_windows_of_all_members_fit_into_a_subscription() {
    let (mut testbed, id) = subscribed(14, 160 * MS);
    warm_up(&mut testbed, 14, id);
    let published: u64 = (1..14).map(|node| publish(&mut testbed, node, LENGTH)).sum();
    assert!(published * LENGTH as u64 > 20 << 20, "{published}");
    testbed.run_for(3000 * MS);
    assert_eq!(read(&mut testbed, id), [published, 0]);
}

#[test]
fn a_widened_window_of_short_messages_is_reported_after_an_outage() {
    let (mut testbed, id) = subscribed(2, 80 * MS);
    warm_up(&mut testbed, 2, id);
    testbed.network.conditions.loss = 1.0;
    let published = publish(&mut testbed, 1, 1);
    assert!(published > 20_000, "{published}");
    testbed.run_for(15_000 * MS);
    testbed.network.conditions.loss = 0.0;
    testbed.run_for(60_000 * MS);
    assert_eq!(read(&mut testbed, id), [0, published]);
}

/// The tests of `transport::path` cover all shapes. These two also depend on the windows of a topic.
#[test]
fn a_topic_keeps_its_rate_on_a_link_that_reorders_or_becomes_longer() {
    for (shape, least) in [(Shape::Scattered, 14.0), (Shape::LongerRoute, 18.0)] {
        let rates = shape.measure(1);
        assert!(rates.node >= least && !rates.has_suspected, "{shape}: {rates:?}");
    }
}
