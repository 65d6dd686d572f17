//! A subscription gets a publisher's messages in order across its topics, however they are batched.

use std::iter;

use proptest::collection::vec;
use rumormill_contract::subject::{Pattern, Subject};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::topics::{Delivery, Overflow, SubscriptionId};
use rumormill_core::cluster::{Requirement, ServiceError};

use super::*;

const NODES: usize = 6;

#[derive(Clone, Debug)]
enum Step {
    Publish { topic: String, length: usize, overflow: Overflow },
    Confirm(String),
    Subscribe(usize, String),
    UnsubscribeOldest,
    Transmit,
}

fn subscription() -> impl Strategy<Value = Step> {
    (0..NODES, r"[abc*]\.[abc*]").prop_map(|(node, pattern)| Step::Subscribe(node, pattern))
}

fn step() -> impl Strategy<Value = Step> {
    let topic = r"[abc]\.[abc]";
    let length = prop_oneof![40 => Just(1_usize), 2 => Just(3000), 1 => Just(17_000)];
    let overflow = prop_oneof![20 => Just(Overflow::Wait), 1 => Just(Overflow::Drop)];
    prop_oneof![
        40 => (topic, length, overflow)
            .prop_map(|(topic, length, overflow)| Step::Publish { topic, length, overflow }),
        1 => topic.prop_map(Step::Confirm),
        2 => subscription(),
        1 => Just(Step::UnsubscribeOldest),
        8 => Just(Step::Transmit),
    ]
}

/// The first bytes of the unread messages.
fn take(nodes: &mut Network, node: usize, id: SubscriptionId) -> Vec<u8> {
    let all = iter::from_fn(|| nodes.endpoints[node].poll_subscription(nodes.now, id));
    Vec::from_iter(all.map(|it| match it {
        Delivery::Message { payload, .. } => payload[0],
        gap => panic!("{gap:?}"),
    }))
}

/// Nodes that pace and relay for as few as two subscribers. Node 0 is ready to publish.
fn paced_nodes() -> Network {
    let mut config = Config::default();
    (config.limits.shrink_services, config.pacing_interval) = (1, 200 * MS);
    let mut nodes = joined(NODES, &config);
    nodes.until(|it| it.endpoints[0].publish(it.now, "other", "").is_ok());
    nodes
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn each_subscription_gets_exactly_its_messages_in_order(
        first in vec(subscription(), 2..16),
        later in vec(step(), 0..120),
    ) {
        let (mut nodes, mut readers) = (paced_nodes(), Vec::new());
        for (number, step) in (0_u8..).zip(first.into_iter().chain(later)) {
            let (publisher, now) = (&mut nodes.endpoints[0], nodes.now);
            let mut published = None;
            match step {
                Step::Publish { topic, length, overflow } => {
                    publisher.publish_with(now, &topic, vec![number; length], overflow)?;
                    published = Some(Subject::new(&topic)?);
                }
                Step::Confirm(topic) => {
                    let all = Requirement::default();
                    let result = publisher.publish_confirmed(now, &topic, vec![number], &all);
                    published = result.is_ok().then_some(Subject::new(&topic)?);
                }
                Step::Subscribe(node, pattern) => {
                    let id = nodes.endpoints[node].subscribe(now, &pattern)?;
                    nodes.until(|it| it.endpoints[node].is_established(id));
                    readers.push((node, id, Pattern::new(&pattern)?, Vec::new()));
                }
                Step::UnsubscribeOldest if !readers.is_empty() => {
                    let (node, id, _, expected) = readers.remove(0);
                    prop_assert!(expected.starts_with(&take(&mut nodes, node, id)));
                    nodes.endpoints[node].unsubscribe(now, id);
                }
                _ => nodes.step(MS),
            }
            for (_, _, pattern, expected) in &mut readers {
                expected.extend(published.iter().filter(|it| pattern.matches(it)).map(|_| number));
            }
        }
        nodes.wait(2000 * MS);
        for (node, id, pattern, expected) in readers {
            prop_assert_eq!(take(&mut nodes, node, id), expected, "{} at {}", pattern, node);
        }
    }
}

#[test]
fn a_pause_gets_no_allowance_if_a_second_pattern_would_lose_its_order() {
    for (second, expected) in [("b", Ok(2)), ("*", Err(ServiceError::Blocked))] {
        let mut nodes = paced_nodes();
        let mut subscribe = |node: usize, pattern| {
            let id = nodes.endpoints[node].subscribe(nodes.now, pattern).expect("it is valid");
            nodes.until(|it| it.endpoints[node].is_established(id));
            id
        };
        let (slow, prompt) = (subscribe(1, "a"), subscribe(2, "a"));
        assert_eq!(nodes.endpoints[0].publish(nodes.now, "a", vec![0; 600_000]), Ok(2));
        nodes.until(|it| !take(it, 2, prompt).is_empty());
        nodes.endpoints[1].subscribe(nodes.now, second).expect("it is valid");
        nodes.wait(1500 * MS);
        assert!(nodes.endpoints[1].is_behind(slow));
        assert_eq!(nodes.endpoints[0].publish(nodes.now, "a", "x"), expected);
        assert_eq!(nodes.endpoints[0].publish(nodes.now, "b", "x"), Ok(1));
    }
}
