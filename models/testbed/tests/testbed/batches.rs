//! Streams are paced into batches, on one topic or many. All times are simulated, and `--nocapture` prints the figures.

use std::iter;
use std::time::Duration;

use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::topics::{Delivery, SubscriptionId};
use rumormill_core::cluster::{Config, Requirement, ServiceError};
use rumormill_testbed::Testbed;
use rumormill_testbed::grid::{Figures, Patterns, Stream};
use rumormill_testbed::load::zoned;
use rumormill_testbed::workloads::LOCAL;

const INTERVAL: Duration = Duration::from_millis(100);

fn has_a_light_load(stream: Stream) {
    let figures @ Figures { load, p99 } = stream.run(zoned);
    println!("{stream}: {figures}");
    assert!(
        load.busiest <= 10.0 && load.crossing <= 8.0 && p99 <= 30 * LOCAL,
        "{stream}: {figures}"
    );
}

#[test]
fn a_stream_to_sixty_nodes_has_a_light_load() {
    has_a_light_load(Stream::STEADY);
}

#[test]
fn a_stream_on_many_topics_has_a_light_load() {
    for (topics, patterns) in
        [(None, Patterns::Same), (Some(10), Patterns::Names), (None, Patterns::Halves)]
    {
        has_a_light_load(Stream { nodes: 24, count: 1000, topics, patterns, ..Stream::STEADY });
    }
}

#[test]
fn overlapping_audiences_keep_their_batches() {
    let fast = Stream { length: 200, rate: Some(5000), topics: Some(100), ..Stream::STEADY };
    for patterns in [Patterns::Overlapping, Patterns::Direct, Patterns::Monitored] {
        has_a_light_load(Stream { patterns, ..fast });
    }
}

/// Node 0 publishes, and the others subscribe to `a.*`.
struct Feed(Testbed, SubscriptionId);

impl Feed {
    fn new(subscribers: usize, interval: Duration) -> Self {
        let mut config = Config::default();
        (config.pacing_interval, config.gossip_interval) = (interval, Duration::from_secs(2));
        let mut testbed = Testbed::of(vec![config; 1 + subscribers], LOCAL, 1);
        let subscribe = |node| testbed.call(node, |it, now| it.subscribe(now, "a.*"));
        let id = Vec::from_iter((1..=subscribers).flat_map(subscribe))[0];
        let _learns = testbed.call(0, |it, now| it.publish(now, "b", ""));
        testbed.run_for(Duration::from_secs(5));
        Self(testbed, id)
    }

    /// A feed in which pacing holds back the last two messages of a stream.
    fn paced() -> Self {
        let mut feed = Self::new(10, INTERVAL);
        assert_eq!(feed.stream(), 4);
        feed
    }

    /// How many of six messages arrive without waiting.
    fn stream(&mut self) -> usize {
        (0..6).for_each(|number| assert!(self.publish(&format!("a.{number}")).is_ok()));
        self.arrivals(self.1).len()
    }

    fn publish(&mut self, topic: &str) -> Result<u32, ServiceError> {
        self.0.call(0, |it, now| it.publish(now, topic, ""))
    }

    fn subscribe(&mut self, node: usize, pattern: &str) -> SubscriptionId {
        let id = self.0.call(node, |it, now| it.subscribe(now, pattern)).expect("it is valid");
        self.0.run_for(5 * LOCAL);
        id
    }

    /// The topics that a subscription of node 1 yields after a few hops.
    fn arrivals(&mut self, id: SubscriptionId) -> Vec<String> {
        self.0.run_for(5 * LOCAL);
        let all = iter::from_fn(|| self.0.call(1, |it, now| it.poll_subscription(now, id)));
        Vec::from_iter(all.map(|it| match it {
            Delivery::Message { topic, .. } => topic.into(),
            gap => panic!("{gap:?}"),
        }))
    }
}

#[test]
fn nothing_waits_for_a_small_audience_or_without_an_interval() {
    assert_eq!(Feed::new(9, INTERVAL).stream(), 6);
    assert_eq!(Feed::new(10, Duration::ZERO).stream(), 6);
}

#[test]
fn a_batch_waits_for_its_interval_whatever_else_happens() {
    let mut feed = Feed::new(10, INTERVAL);
    let own = feed.subscribe(0, "b");
    assert_eq!(feed.stream(), 4);
    feed.subscribe(2, "c");
    let _learns = feed.0.call(2, |it, now| it.publish(now, "d", ""));
    feed.0.run_for(5 * LOCAL);
    assert_eq!(feed.0.call(2, |it, now| it.publish(now, "b", "")), Ok(1));
    assert_eq!([feed.publish("b"), feed.publish("d")], [Ok(1), Ok(0)]);
    assert!(["", "a.*", "a.", "a. "].iter().all(|it| feed.publish(it).is_err()));
    feed.0.run_for(5 * LOCAL);
    assert_eq!(
        iter::from_fn(|| feed.0.call(0, |it, now| it.poll_subscription(now, own))).count(),
        2
    );
    assert!(feed.arrivals(feed.1).is_empty());
    feed.0.run_for(INTERVAL - 25 * LOCAL);
    assert_eq!(feed.arrivals(feed.1), ["a.4", "a.5"]);

    feed.0.run_for(INTERVAL);
    assert_eq!(feed.publish("a.lone"), Ok(10));
    assert_eq!(feed.arrivals(feed.1), ["a.lone"]);
}

#[test]
fn a_confirmation_and_a_departure_do_not_wait() {
    let (mut feed, all) = (Feed::paced(), Requirement::default());
    assert!(feed.0.call(0, |it, now| it.publish_confirmed(now, "a.6", "", &all)).is_ok());
    assert_eq!(feed.arrivals(feed.1), ["a.4", "a.5", "a.6"]);
    assert_eq!(feed.publish("a.7"), Ok(10));
    feed.0.call(0, |it, now| it.leave_within(now, INTERVAL));
    assert_eq!(feed.arrivals(feed.1), ["a.7"]);
}

#[test]
fn a_new_subscription_gets_the_later_messages_in_the_order_of_publication() {
    let mut feed = Feed::paced();
    let all = feed.subscribe(1, ">");
    assert_eq!(["a.5", "b", "a.6", "b"].map(|it| feed.publish(it)), [10, 1, 10, 1].map(Ok));
    feed.0.run_for(INTERVAL);
    assert_eq!(feed.arrivals(all), ["a.5", "b", "a.6", "b"]);
}

#[test]
fn messages_for_separate_subscriptions_overtake_a_waiting_batch() {
    let (mut feed, all) = (Feed::paced(), Requirement::default());
    let direct = feed.subscribe(1, "b");
    assert_eq!(feed.publish("b"), Ok(1));
    assert!(feed.0.call(0, |it, now| it.publish_confirmed(now, "b", "", &all)).is_ok());
    assert_eq!(feed.0.call(0, |it, now| it.publish(now, "b", vec![0; 17_000])), Ok(1));
    assert!(feed.arrivals(feed.1).is_empty());
    assert_eq!(feed.arrivals(direct), ["b"; 3]);
    feed.0.call(0, |it, now| it.leave_within(now, INTERVAL));
    assert_eq!(feed.arrivals(feed.1), ["a.4", "a.5"]);
}

#[test]
fn more_audiences_than_open_batches_do_not_end_a_waiting_batch() {
    let mut feed = Feed::new(10, INTERVAL);
    for (topic, bit) in (1..100).flat_map(|topic| (0..7).map(move |bit| (topic, bit))) {
        if topic >> bit & 1 == 1 {
            assert!(
                feed.0.call(2 + bit, |it, now| it.subscribe(now, &format!("b.{topic}"))).is_ok()
            );
        }
    }
    feed.0.run_for(Duration::from_secs(5));
    assert_eq!(feed.stream(), 4);
    feed.0.call(0, |it, now| {
        for topic in 1..100_u32 {
            assert_eq!(it.publish(now, &format!("b.{topic}"), ""), Ok(topic.count_ones()));
        }
    });
    assert!(feed.arrivals(feed.1).is_empty());
}

#[test]
fn overlapping_batches_together_stay_within_a_send_window() {
    for pattern in ["b", ">"] {
        let mut feed = Feed::new(10, INTERVAL);
        feed.subscribe(1, pattern);
        let mut topics = ["a.0", "b"].into_iter().cycle().take(10_000);
        let accepted =
            feed.0.call(0, |it, now| topics.position(|to| it.publish(now, to, "").is_err()));
        // An empty message on these topics counts 130 bytes on average.
        assert_eq!(accepted, Some((512_usize << 10).div_ceil(130)), "{pattern}");
        assert!(feed.0.endpoint(0).metrics().lagging_subscribers.is_empty());
    }
}

#[test]
fn a_paused_topic_joins_no_batch_of_another() {
    let mut feed = Feed::new(1, INTERVAL);
    let slow = feed.subscribe(1, "b");
    assert_eq!(feed.0.call(0, |it, now| it.publish(now, "b", vec![0; 1 << 20])), Ok(1));
    assert!(feed.0.run_until(10 * INTERVAL, |it| it.endpoint(1).is_behind(slow)));
    feed.0.run_for(INTERVAL);
    let results = feed.0.call(0, |it, now| ["a.0", "b", "a.1"].map(|to| it.publish(now, to, "")));
    assert_eq!(results, [Ok(1), Err(ServiceError::Blocked), Ok(1)]);
    assert_eq!(feed.arrivals(feed.1), ["a.0", "a.1"]);
}

#[test]
fn a_message_on_a_new_topic_allocates_nothing() {
    let mut feed = Feed::new(1, INTERVAL);
    let topics = Vec::from_iter((0..400).map(|number| format!("a.{number}")));
    let counted = allocation_counter::measure(|| {
        feed.0.call(0, |it, now| assert!(topics.iter().all(|to| it.publish(now, to, "x").is_ok())));
        feed.0.run_for(10 * LOCAL);
        let read =
            feed.0.call(1, |it, now| iter::from_fn(|| it.poll_subscription(now, feed.1)).count());
        assert_eq!(read, topics.len());
    });
    assert!(counted.count_total < 200, "those of one batch and its datagrams: {counted:?}");
}
