//! What topics, queries and statistics cost in bytes and datagrams. `--nocapture` prints the figures.

use std::iter;
use std::time::Duration;

use rumormill_contract::bytes::Bytes;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::queries::Answer;
use rumormill_core::cluster::topics::Delivery;
use rumormill_core::cluster::{Config, Endpoint, Recipients};
use rumormill_testbed::Testbed;

const TIMEOUT: Duration = Duration::from_secs(10);

const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

fn cluster(size: usize) -> Testbed {
    Testbed::new(size, &Config::default(), millis(1), 1)
}

/// The bytes of all nodes while node 0 takes a step at this interval, and in two further seconds.
fn bytes(
    testbed: &mut Testbed,
    steps: u32,
    interval: Duration,
    step: impl Fn(&mut Testbed),
) -> u64 {
    testbed.reset();
    for _ in 0..steps {
        step(testbed);
        testbed.run_for(interval);
    }
    testbed.run_for(millis(2000));
    testbed.network.traffic.bytes
}

#[test]
fn a_topic_with_five_subscribers_costs_a_tenth_of_a_broadcast() {
    let testbed = &mut cluster(100);
    let subscriptions = [1, 2, 3, 4, 5]
        .map(|it| (it, testbed.call(it, |node, now| node.subscribe(now, "orders.*"))));
    // The first messages build the tree, and fetch the tables.
    testbed.send(0, Bytes::new());
    assert!(testbed.call(0, |node, now| node.publish(now, "other", "")).is_err());
    testbed.run_for(millis(20_000));
    for (length, count, interval) in
        [(64, 20, millis(1000)), (64, 500, millis(1)), (1000, 200, millis(10))]
    {
        let payload = Bytes::from(vec![0; length]);
        let idle = bytes(testbed, count, interval, |_| {});
        let broadcast = bytes(testbed, count, interval, |it| it.send(0, payload.clone())) - idle;
        let topic = bytes(testbed, count, interval, |it| {
            assert_eq!(
                it.call(0, |node, now| node.publish(now, "orders.eu", payload.clone())),
                Ok(5)
            );
        }) - idle;
        for (subscriber, id) in subscriptions {
            let read = || {
                testbed.call(subscriber, |node, now| {
                    node.poll_subscription(now, id.expect("it is valid"))
                })
            };
            assert_eq!(
                iter::from_fn(read).filter(|it| matches!(it, Delivery::Message { .. })).count(),
                count as usize
            );
        }
        println!(
            "{length} B every {interval:?}: {topic} bytes for the topic, {broadcast} for the broadcast"
        );
        assert!(10 * topic <= broadcast);
    }
}

#[test]
fn idle_subscriptions_add_no_traffic() {
    let [without, with] = [0, 10_000].map(|subscriptions| {
        let mut testbed = cluster(3);
        let subscribe = |number| {
            testbed.call(1, |node, now| node.subscribe(now, &format!("orders.{number}.*")))
        };
        let last = (0..subscriptions).map(subscribe).last();
        testbed.run_for(millis(5000));
        assert!(
            last.is_none_or(|id| id.is_ok_and(|id| testbed.endpoint(1).unaware_of(id).is_empty()))
        );
        bytes(&mut testbed, 1, millis(100_000), |_| {});
        testbed.network.traffic.datagrams
    });
    assert_eq!(with, without);
}

/// Node 0 collects a gauge three times: without faults, and just after 1 % and 10 % of the members
/// have crashed.
fn collect(testbed: &mut Testbed, size: usize) {
    let value = |node: usize| (node * node % 997) as f64 / 4.0;
    (0..size).for_each(|it| {
        testbed.call(it, |node, _| node.set_gauge("depth", value(it))).expect("it is valid")
    });
    // Let the last acknowledgements of earlier traffic arrive.
    testbed.run_for(millis(100));
    for every in [size, 100, 10] {
        let has_crashed = |node: &usize| every < size && node % every == 1;
        (0..size).filter(has_crashed).for_each(|node| testbed.crash(node));
        testbed.reset();
        testbed
            .call(0, |node, now| {
                node.collect_stats(now, "depth", &Recipients::all(), None, TIMEOUT)
            })
            .expect("it has joined");
        assert!(testbed.run_until(TIMEOUT, |it| !it.record.stats.is_empty()));
        let (stats, received) = (&testbed.record.stats[0], testbed.record.received);
        println!(
            "{} of {size} members after {:?}, with {received} datagrams",
            stats.total.covered, stats.age
        );
        let (crashed, running): (Vec<_>, Vec<_>) = (0..size).partition(has_crashed);
        assert!(
            stats
                .silent
                .iter()
                .map(|it| it.id())
                .eq(crashed.into_iter().map(|it| testbed.endpoint(it).id()))
        );
        assert_eq!(
            (stats.total.count as usize, stats.total.sum),
            (running.len(), running.into_iter().map(value).sum())
        );
        assert!((4..=100).contains(&received));
    }
}

/// Node 0 asks all for replies of this length, which are ready at the same moment.
fn ask(testbed: &mut Testbed, size: usize, length: usize) {
    let (reply, mut replies, mut busiest) = (Bytes::from(vec![0; length]), 0, 0);
    (0..size)
        .for_each(|it| testbed.call(it, |node, _| node.add_handler("a")).expect("it is valid"));
    let (begun, query) = (
        testbed.now(),
        testbed.call(0, |node, now| node.query(now, "a", "", &Recipients::all(), TIMEOUT)),
    );
    let (query, mut answered) = (query.expect("it has joined"), vec![false; size]);
    while testbed.endpoint(0).is_query_open(query) {
        for (member, is_answered) in answered.iter_mut().enumerate().filter(|it| !*it.1) {
            let answer = |node: &mut Endpoint, now| {
                node.poll_query().map(|it| node.answer(now, it.id, Ok(reply.clone())))
            };
            *is_answered = testbed.call(member, answer).is_some();
        }
        testbed.reset();
        testbed.run_for(millis(2));
        busiest = busiest.max(testbed.record.received);
        let read = iter::from_fn(|| testbed.call(0, |node, now| node.poll_reply(now, query)));
        replies += read.filter(|it| it.answer == Answer::Value(reply.clone())).count();
    }
    println!(
        "{replies} replies of {length} B after {:?}; at most {busiest} datagrams in 2 ms",
        testbed.now() - begun
    );
    assert!(replies == size && busiest <= 4096, "a socket's buffer holds as many");
}

#[test]
fn a_hundred_members_do_not_overload_an_asker() {
    let testbed = &mut cluster(101);
    ask(testbed, 101, 100_000);
    collect(testbed, 101);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn a_thousand_members_do_not_overload_an_asker() {
    let testbed = &mut cluster(1000);
    [100, 100_000].into_iter().for_each(|length| ask(testbed, 1000, length));
    collect(testbed, 1000);
}
