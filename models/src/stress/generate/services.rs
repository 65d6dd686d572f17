//! Adds the use of three services to a stress scenario: publish/subscribe topics, queries to all
//! members, and cluster-wide statistics.

use std::time::Duration;

use rumormill_core::cluster::MAX_MESSAGE;

use super::Generator;
use crate::stress::scenario::{Action, Burst, Fault, PATTERNS, Reader, TOPICS};

/// The kinds of activity to choose from. Each adds a few steps at the given time.
const KINDS: &[fn(&mut Generator, Duration)] = &[
    Generator::subscriber,
    Generator::race,
    Generator::flood_of_topic,
    Generator::new_publisher,
    Generator::slow_and_prompt_topics,
    Generator::queries,
    Generator::restart,
    Generator::partition,
    |draw, at| draw.step(at, |_| Action::Collect),
];

impl Generator {
    /// Adds the use of these services within about the first `span` milliseconds.
    pub(super) fn use_services(&mut self, span: usize) {
        self.scenario.config.limits.shrink_services = self.one_of(&[0, 4, 7]);
        for _ in 0..self.number(1..=4) {
            let at = self.uniform_time(span / 4);
            self.subscriber(at);
        }
        self.add_some_of(KINDS, span);
        // Add calls close in time to the other steps, where they are most likely to expose bugs.
        for _ in 0..self.number(2..=20) {
            let at = self.time_near_a_step();
            self.step(at, |it| match it.number(1..=6) {
                1 => Action::Collect,
                2 => it.query(Duration::ZERO),
                _ => it.publication(),
            });
        }
        // The number of steps serves as a pseudo-random value that enables each option in some
        // scenarios.
        if self.scenario.steps.len().is_multiple_of(4) {
            self.scenario.prefers_gaps = true;
            self.scenario.config.lag_allowance = 512 << 10;
        }
        self.scenario.mixes_topics = self.scenario.steps.len() % 5 < 2;
        self.scenario.trickles = self.scenario.steps.len().is_multiple_of(3);
        if self.scenario.steps.len().is_multiple_of(5) {
            self.level_audiences();
        }
    }

    /// Gives each subscriber an extra subscription to all topics (`>`). All topics then have the
    /// same recipients, so a publisher can put messages of different topics into one batch.
    fn level_audiences(&mut self) {
        for step in self.scenario.steps.clone() {
            if let Action::Subscribe { .. } = step.action {
                self.push(
                    step.at,
                    step.node,
                    Action::Subscribe { pattern: ">", reader: Reader::Prompt },
                );
            }
        }
    }

    fn subscription(&mut self) -> Action {
        let slow = Reader::Slow(self.time(1..=50));
        let reader = self.one_of(&[Reader::Prompt, Reader::Prompt, slow, Reader::Stopped]);
        Action::Subscribe { pattern: self.one_of(&PATTERNS), reader }
    }

    fn publication(&mut self) -> Action {
        let confirmation = self.confirmed_message().confirmation.filter(|_| self.one_in(2));
        let confirmation = confirmation.map(|mut it| {
            it.processed = false;
            it
        });
        let (count, bytes) = (self.log_uniform(1..=20) as u32, self.log_uniform(1..=2000));
        Action::Publish { topic: self.one_of(&TOPICS), burst: Burst { count, bytes, confirmation } }
    }

    fn query(&mut self, least_delay: Duration) -> Action {
        let most = if self.one_in(10) { MAX_MESSAGE } else { 4000 };
        let burst = Burst { count: 1, bytes: self.log_uniform(1..=most), confirmation: None };
        let delay = if self.one_in(3) { self.time(1..=20_000) } else { Duration::ZERO };
        Action::Query { bytes: self.bounded(burst, 4).bytes, delay: delay.max(least_delay) }
    }

    /// Adds a subscription, which sometimes ends later.
    fn subscriber(&mut self, at: Duration) {
        let (node, subscription, end) = (self.node(), self.subscription(), at + self.length());
        self.push(at, node, subscription);
        if self.one_in(3) {
            self.push(end, node, Action::Unsubscribe);
        }
    }

    /// Makes one node subscribe and unsubscribe repeatedly, while a node publishes just after each
    /// change.
    fn race(&mut self, mut at: Duration) {
        let (subscriber, publisher) = (self.node(), self.node());
        for _ in 0..self.number(2..=12) {
            let (change, publication) = (self.subscription(), self.publication());
            let change = self.one_of(&[change, Action::Unsubscribe]);
            self.push(at, subscriber, change);
            at += self.time(1..=50) - Duration::from_millis(1);
            self.push(at, publisher, publication);
        }
    }

    fn flood_of_topic(&mut self, at: Duration) {
        let (topic, senders) = (self.one_of(&TOPICS), self.number(1..=3));
        let bytes = self.one_of(&[1, 1000, 30_000, MAX_MESSAGE]);
        let burst = self.bounded(Burst { count: 1000, bytes, confirmation: None }, senders);
        (0..senders).for_each(|_| self.step(at, |_| Action::Publish { topic, burst }));
    }

    /// Restarts a node, which publishes as soon as it has joined. The network is slowed down, so
    /// that the node learns of the other nodes' subscriptions late.
    fn new_publisher(&mut self, at: Duration) {
        let (node, publication, start) = (self.node(), self.publication(), at + self.length());
        self.push(at, node, Action::Leave);
        let delay = Fault::Delay(Duration::from_millis(50));
        self.push(start, node, Action::Network(delay, Duration::from_secs(3)));
        self.push(start, node, Action::Start { moves: false });
        self.push(start, node, publication);
    }

    /// Floods a topic that a subscriber reads slowly. The same publisher then sends a message on a
    /// second topic, which that subscriber reads promptly.
    fn slow_and_prompt_topics(&mut self, at: Duration) {
        let (subscriber, publisher, [slow, _, prompt]) = (self.node(), self.node(), TOPICS);
        let flood = self.bounded(Burst { count: 50, bytes: 30_000, confirmation: None }, 1);
        let topics = [
            (slow, Reader::Slow(self.time(50..=200)), flood),
            (prompt, Reader::Prompt, Burst { count: 1, ..flood }),
        ];
        let mut later = at + self.length();
        for (topic, reader, burst) in topics {
            self.push(at, subscriber, Action::Subscribe { pattern: topic, reader });
            self.push(later, publisher, Action::Publish { topic, burst });
            later += self.time(100..=1000);
        }
    }

    /// Adds a series of queries. A long series tries to exceed a member's limit of running queries.
    /// For that it needs slow handlers, and two asking nodes, since one node alone cannot exceed
    /// the limit.
    fn queries(&mut self, at: Duration) {
        let (node, most) = (self.node(), self.one_of(&[2, 20]));
        let count = self.number(2..=most);
        let (askers, least_delay) =
            if count > 8 { (2, Duration::from_secs(2)) } else { (1, Duration::ZERO) };
        for index in 0..count {
            let (at, query) = (at + self.time(1..=1000), self.query(least_delay));
            self.push(at, (node + index % askers) % self.scenario.nodes, query);
        }
    }
}
