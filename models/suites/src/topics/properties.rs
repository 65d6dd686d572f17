//! The promises of topics, checked against the ground truth of their [users](User).

use rumormill_core::Protocol;
use rumormill_core::bytes::Bytes;
use rumormill_core::protocols::topics::{Message, Request};
use rumormill_core::subject::Subject;
use rumormill_models::ModelPeer;
use rumormill_models::explore::{Property, PropertyKind};

use super::user::{Subscription, User};
use super::{PUBLISHER, SUBSCRIBER};
use crate::scripted::{self, Scripted, node};
use crate::views::recast;

pub(super) const IN_ORDER: &str = "a subscription yields the messages of a topic once and in order, or reports the gap with its topic";
pub(super) const ACCOUNTED: &str = "every message for a subscription is yielded or reported";
pub(super) const TRUTHFUL: &str = "a subscriber that is said to have a message yields it";
pub(super) const PRIVATE: &str =
    "a member is sent no message of a topic to which it has not subscribed";
pub(super) const ESTABLISHED: &str = "a node that can publish knows every established subscription";
pub(super) const ISOLATED: &str = "a subscription that is behind holds up no other topic";
pub(super) const GOES_ON: &str =
    "no topic waits for ever for a subscriber that has crashed or does not read";

type At<'a, X> = scripted::At<'a, X, User>;

/// The properties with these claims.
pub(super) fn properties<X: Protocol<ModelPeer>>(
    claims: &[&str],
) -> Vec<Property<Scripted<X, User>, ()>> {
    let mut properties = vec![
        Property::new(IN_ORDER, PropertyKind::Always, |at: &At<'_, X>| {
            subscriptions(at).iter().enumerate().all(|(index, it)| is_in_order(at, it, index > 0))
        }),
        Property::new(ACCOUNTED, PropertyKind::AgainIfFair, |at: &At<'_, X>| {
            let owed = node(at, 0).script.published.iter().filter(|(_, is_known)| *is_known);
            subscriptions(at)[0].yielded.len() == owed.count()
        }),
        Property::new(TRUTHFUL, PropertyKind::Always, is_truthful),
        Property::new(PRIVATE, PropertyKind::Always, |at: &At<'_, X>| {
            at.in_flight().all(|(_, _, message)| match recast(message) {
                Message::Publication(it) => {
                    let (topic, _) = &node(at, 0).script.published[usize::from(it.payload[0])];
                    subscriptions(at).iter().any(|it| it.pattern.matches(topic))
                }
                _ => true,
            })
        }),
        Property::new(ESTABLISHED, PropertyKind::Always, |at: &At<'_, X>| {
            let (publisher, subscriber) = (node(at, 0).machine(), node(at, 1).machine());
            let mut ids = subscriptions(at).iter().filter_map(|it| it.id);
            !publisher.has_learned()
                || !ids.any(|id| subscriber.is_established(id))
                || publisher.subscribers(&topic("a")).contains(&SUBSCRIBER)
        }),
        Property::new(ISOLATED, PropertyKind::Always, |at: &At<'_, X>| {
            can_publish(at, "b") == can_publish(at, "unsubscribed")
        }),
        Property::new(GOES_ON, PropertyKind::AgainIfFair, |at: &At<'_, X>| {
            !at.is_alive(PUBLISHER) || can_publish(at, "a")
        }),
    ];
    properties.retain(|property| claims.contains(&property.name));
    properties
}

fn topic(name: &str) -> Subject {
    name.parse().expect("it is valid")
}

fn subscriptions<'a, X: Protocol<ModelPeer>>(at: &'a At<'_, X>) -> &'a [Subscription] {
    &node(at, 1).script.subscriptions
}

fn can_publish<X: Protocol<ModelPeer>>(at: &At<'_, X>, name: &str) -> bool {
    let request = Request::Publish { topic: topic(name), payload: Bytes::new(), ticket: None };
    node(at, 0).would_take(&request)
}

/// The indices of the messages of a topic, from the first for a known subscriber on; and what a
/// subscription has yielded of that topic.
fn compare<X: Protocol<ModelPeer>>(
    at: &At<'_, X>,
    subscription: &Subscription,
    topic: &Subject,
) -> (Vec<usize>, Vec<Option<usize>>) {
    let published =
        node(at, 0).script.published.iter().enumerate().filter(|(_, it)| it.0 == *topic);
    let yielded = subscription.yielded.iter().filter(|(of, _)| of.as_ref() == Some(topic));
    (
        published.skip_while(|(_, (_, is_known))| !is_known).map(|(index, _)| index).collect(),
        yielded.map(|(_, index)| *index).collect(),
    )
}

/// A subscription that has begun later may start at any message.
fn is_in_order<X: Protocol<ModelPeer>>(
    at: &At<'_, X>,
    subscription: &Subscription,
    is_later: bool,
) -> bool {
    subscription.yielded.iter().all(|(topic, _)| {
        let Some(topic) = topic else { return false };
        let (published, yielded) = compare(at, subscription, topic);
        let agrees = |run: &[usize]| {
            run.iter().zip(&yielded).all(|(is, got)| got.is_none_or(|got| got == *is))
        };
        published.windows(yielded.len()).take(if is_later { usize::MAX } else { 1 }).any(agrees)
    })
}

fn is_truthful<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    let User { published, confirmed, .. } = &node(at, 0).script;
    confirmed.iter().all(|&index| {
        let mut matching =
            subscriptions(at).iter().filter(|it| it.pattern.matches(&published[index].0));
        matching.any(|it| !it.reads || it.yielded.iter().any(|(_, got)| *got == Some(index)))
    })
}
