//! The properties of publish/subscribe topics. They are checked against the records of the
//! [scripted application](User).
//!
//! Node 0 publishes, and the other nodes subscribe. A subscription *yields* a message when the
//! application reads it. A message is *owed* to the subscribers if the publisher knew of at least
//! one subscriber when publishing it.

use std::collections::BTreeSet;

use rumormill_contract::Protocol;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::subject::Subject;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_protocols::protocols::topics::{Batch, Message, Request};

use super::user::{Subscription, User};
use super::{PUBLISHER, SUBSCRIBER};
use crate::framework::recast;
use crate::framework::scripted::{self, Scripted, node};

pub(super) const IN_ORDER: &str = "a subscription yields the messages of a topic once and in order, or reports the gap with its topic";
pub(super) const ACROSS_TOPICS: &str =
    "a subscription yields the messages of all its topics in the order of publication";
pub(super) const ACCOUNTED: &str = "every message for a subscription is yielded or reported";
pub(super) const TRUTHFUL: &str = "a subscriber that is said to have a message yields it";
pub(super) const PRIVATE: &str =
    "a member is sent no message of a topic to which it has not subscribed";
pub(super) const ESTABLISHED: &str = "a node that can publish knows every established subscription";
pub(super) const ISOLATED: &str = "a subscription that is behind holds up no other topic";
pub(super) const GOES_ON: &str =
    "no topic waits for ever for a subscriber that has crashed or does not read";
pub(super) const LEFT_BEHIND: &str = "no topic waits for a member that is down";
pub(super) const FORGOTTEN: &str = "nothing is kept for a forgotten member";
pub(super) const NOTICED: &str =
    "a subscription reports what was published while its node was forgotten, before it goes on";
pub(super) const REPORTED: &str =
    "a subscription reports the messages of a publisher that has not known of it";
pub(super) const UNALARMED: &str =
    "a subscription that begins after its node has met the publisher reports no gap";
pub(super) const DOUBTED: &str = "a doubt is reported only to the subscriptions that it concerns";
pub(super) const PATIENT: &str =
    "a publisher waits for a subscriber to which the transport is still delivering";
pub(super) const PAUSED: &str =
    "a publisher waits for a subscription whose application is still working";
pub(super) const FLUSHED: &str =
    "after a flush, all messages arrive and are acknowledged without a timeout";
pub(super) const LOSSLESS: &str = "a subscriber that answers misses no message";
pub(super) const SERVED: &str =
    "every subscriber that runs gets every message, whatever happens to its relay";
pub(super) const HANDED_OVER: &str =
    "after a flush, every subscriber that runs gets every message without a timeout";
pub(super) const AHEAD: &str =
    "while a subscriber keeps up, a publisher does not wait for one that is within its allowance";
pub(super) const AHEAD_OF_ONE: &str = "the only subscriber of a topic has an allowance while the subscriber of another topic keeps up";
pub(super) const AHEAD_OF_READER: &str =
    "a slow reader has an allowance while another subscription keeps up";
pub(super) const EMPTIED: &str = "a publisher that has to stop keeps no message for a slow reader";
pub(super) const BOUNDED: &str = "no subscriber lacks more than its window and its allowance";
pub(super) const UNHELD: &str = "a publication that may be dropped waits for no subscriber";
pub(super) const READABLE: &str =
    "a batch has several topics only for a member that reads such batches";
pub(super) const ANNOUNCED: &str =
    "every member acknowledges a subscription without a timeout, and remains aware of it";
pub(super) const MUTUAL: &str =
    "two nodes that publish to each other yield or report each message exactly once";

type At<'a, X> = scripted::At<'a, X, User>;

/// Returns the properties whose descriptions are listed in `claims`.
pub(super) fn properties<X: Protocol<ModelPeer>>(
    claims: &[&str],
) -> Vec<Property<Scripted<X, User>, ()>> {
    let mut properties = vec![
        Property::new(IN_ORDER, PropertyKind::Always, |at: &At<'_, X>| {
            let mut all = users(at).flat_map(|it| it.subscriptions.iter().enumerate());
            // The publisher's record of its messages is valid only while the publisher runs. A
            // node's later subscriptions (`index > 0`) may begin at any message.
            !at.is_alive(PUBLISHER) || all.all(|(index, it)| is_in_order(at, it, index > 0))
        }),
        Property::new(ACROSS_TOPICS, PropertyKind::Always, |at: &At<'_, X>| {
            let mut all = users(at).flat_map(|it| &it.subscriptions);
            all.all(|it| it.yielded.iter().filter_map(|(_, index)| *index).is_sorted())
        }),
        // An entry without an index stands for a missed message.
        Property::new(LOSSLESS, PropertyKind::Always, |at: &At<'_, X>| {
            let all = users(at).flat_map(|it| &it.subscriptions);
            all.flat_map(|it| &it.yielded).all(|(_, index)| index.is_some())
        }),
        Property::new(SERVED, PropertyKind::AgainIfFair, is_served),
        Property::new(HANDED_OVER, PropertyKind::Always, |at: &At<'_, X>| {
            !node(at, 0).script.has_flushed || at.in_flight().next().is_some() || is_served(at)
        }),
        // A publisher has two limits per subscriber. The *window* limits unacknowledged data, and
        // the *allowance* limits further data that is queued. `AHEAD` and `BOUNDED` assume that
        // each limit is one message, and that there are two subscribers.
        Property::new(AHEAD, PropertyKind::Always, |at: &At<'_, X>| {
            owed(at) != 1 || node(at, 0).machine().lagging().count() == 2 || can_publish(at, "a")
        }),
        // Node 1 subscribes to "a", and not to "b".
        Property::new(AHEAD_OF_ONE, PropertyKind::Always, |at: &At<'_, X>| {
            subscriptions(at)[0].yielded.is_empty()
                || node(at, 0).machine().lagging().any(|it| it == SUBSCRIBER)
                || can_publish(at, "b")
        }),
        Property::new(AHEAD_OF_READER, PropertyKind::AgainIfFair, |at: &At<'_, X>| {
            can_publish(at, "a")
        }),
        Property::new(EMPTIED, PropertyKind::AgainIfFair, |at: &At<'_, X>| {
            !node(at, 0).script.has_flushed || node(at, 0).machine().lagging().next().is_none()
        }),
        Property::new(BOUNDED, PropertyKind::Always, |at: &At<'_, X>| {
            users(at).flat_map(|it| &it.subscriptions).all(|it| owed(at) <= it.yielded.len() + 2)
        }),
        // The topic "unsubscribed" is the baseline, since no subscriber can hold it up.
        Property::new(UNHELD, PropertyKind::Always, |at: &At<'_, X>| {
            let batch = Batch::of(topic("a"), Bytes::new());
            node(at, 0).would_take(&Request::PublishOrDrop(batch, None))
                == can_publish(at, "unsubscribed")
        }),
        Property::new(ACCOUNTED, PropertyKind::AgainIfFair, |at: &At<'_, X>| {
            let it = &subscriptions(at)[0];
            node(at, 0).script.is_down || !it.reads || since_known(at, it).count() == owed(at)
        }),
        Property::new(TRUTHFUL, PropertyKind::Always, is_truthful),
        Property::new(PRIVATE, PropertyKind::Always, |at: &At<'_, X>| {
            at.in_flight().all(|(to, _, message)| {
                let subscriptions = &node(at, to.0.into()).script.subscriptions;
                topics_in(at, message)
                    .iter()
                    .all(|topic| subscriptions.iter().any(|it| it.pattern.matches(topic)))
            })
        }),
        // Only node 1 supports batches of several topics.
        Property::new(READABLE, PropertyKind::Always, |at: &At<'_, X>| {
            at.in_flight()
                .all(|(to, _, message)| to == SUBSCRIBER || topics_in(at, message).len() < 2)
        }),
        Property::new(ESTABLISHED, PropertyKind::Always, |at: &At<'_, X>| {
            let (publisher, subscriber) = (node(at, 0).machine(), node(at, 1).machine());
            let mut ids = subscriptions(at).iter().filter_map(|it| it.id);
            !publisher.has_learned()
                || !ids.any(|id| subscriber.is_established(id))
                || publisher.subscribers(&topic("a")).contains(&SUBSCRIBER)
        }),
        Property::new(ANNOUNCED, PropertyKind::Always, |at: &At<'_, X>| {
            let is_known = |index, peer| {
                let mut ids = node(at, index).script.subscriptions.iter().filter_map(|it| it.id);
                ids.all(|id| node(at, index).machine().is_known_to(id, peer))
            };
            at.in_flight().next().is_some() || is_known(0, SUBSCRIBER) && is_known(1, PUBLISHER)
        }),
        Property::new(MUTUAL, PropertyKind::AgainIfFair, |at: &At<'_, X>| {
            [(0, 1), (1, 0)].into_iter().all(|(from, to)| {
                let yielded = &node(at, to).script.subscriptions[0].yielded;
                yielded.len() == node(at, from).script.published.len()
            })
        }),
        Property::new(ISOLATED, PropertyKind::Always, |at: &At<'_, X>| {
            can_publish(at, "b") == can_publish(at, "unsubscribed")
        }),
        Property::new(GOES_ON, PropertyKind::AgainIfFair, |at: &At<'_, X>| {
            !at.is_alive(PUBLISHER) || can_publish(at, "a")
        }),
        Property::new(LEFT_BEHIND, PropertyKind::Always, |at: &At<'_, X>| {
            !node(at, 0).script.is_down || can_publish(at, "a")
        }),
        Property::new(FORGOTTEN, PropertyKind::Always, |at: &At<'_, X>| {
            !node(at, 0).script.is_down || node(at, 0).machine().members().next().is_none()
        }),
        Property::new(NOTICED, PropertyKind::Always, is_noticed),
        Property::new(REPORTED, PropertyKind::AgainIfFair, |at: &At<'_, X>| {
            let has_met = |index| node(at, index).machine().members().next().is_some();
            !has_met(0) || !has_met(1) || has_marked_all_gaps(at)
        }),
        Property::new(UNALARMED, PropertyKind::Always, |at: &At<'_, X>| {
            subscriptions(at).iter().flat_map(|it| &it.yielded).all(|(_, index)| index.is_some())
        }),
        // Assumes that only the second subscription is in doubt.
        Property::new(DOUBTED, PropertyKind::Always, |at: &At<'_, X>| {
            let has_gap = |it: &Subscription| it.yielded.iter().any(|(_, index)| index.is_none());
            subscriptions(at).iter().enumerate().all(|(place, it)| place == 1 || !has_gap(it))
        }),
        // Assumes a window of one message.
        Property::new(PATIENT, PropertyKind::Always, |at: &At<'_, X>| {
            owed(at) <= subscriptions(at)[0].yielded.len() + 1
        }),
        // Assumes that a single unread message makes the subscription pause its publisher.
        Property::new(PAUSED, PropertyKind::Always, |at: &At<'_, X>| {
            owed(at) == 0 || at.in_flight().next().is_some() || !can_publish(at, "a")
        }),
        Property::new(FLUSHED, PropertyKind::Always, |at: &At<'_, X>| {
            !node(at, 0).script.has_flushed
                || at.in_flight().next().is_some()
                || node(at, 0).machine().lagging().next().is_none()
                    && subscriptions(at)[0].yielded.len() == owed(at)
        }),
    ];
    properties.retain(|property| claims.contains(&property.name));
    properties
}

fn topic(name: &str) -> Subject {
    name.parse().expect("it is valid")
}

/// The topics of the first and the last publication in a protocol message.
///
/// Each publication's payload is a single byte, its index in `User::published`. The last byte of
/// the data is always such a payload. If there are several publications, the first one's payload is
/// at offset 2, behind a length prefix.
fn topics_in<X: Protocol<ModelPeer>>(at: &At<'_, X>, message: &X::Message) -> BTreeSet<Subject> {
    let bytes = match recast(message) {
        Message::Publication(it) => it.payload,
        Message::Relayed(it) => it.publication.payload,
        _ => Bytes::new(),
    };
    let payloads = bytes.get(2).into_iter().chain(bytes.last());
    payloads.map(|index| node(at, 0).script.published[usize::from(*index)].0.clone()).collect()
}

fn users<'a, X: Protocol<ModelPeer>>(at: &'a At<'_, X>) -> impl Iterator<Item = &'a User> {
    (0..at.locals().count()).map(|index| &node(at, index).script)
}

fn subscriptions<'a, X: Protocol<ModelPeer>>(at: &'a At<'_, X>) -> &'a [Subscription] {
    &node(at, 1).script.subscriptions
}

/// The number of messages that were published while the publisher knew a subscriber.
fn owed<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> usize {
    node(at, 0).script.published.iter().filter(|(_, is_known)| *is_known).count()
}

fn can_publish<X: Protocol<ModelPeer>>(at: &At<'_, X>, name: &str) -> bool {
    let request = Request::Publish { topic: topic(name), payload: Bytes::new(), ticket: None };
    node(at, 0).would_take(&request)
}

/// Returns two lists of message indices for `topic`:
///
/// - The published messages, from the first owed message on.
/// - The messages that `subscription` has yielded. `None` stands for a message reported as missed.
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

/// The topics of what the subscription has yielded since the publisher has known of it.
///
/// If a matching message was published before that, the subscription may begin with gaps that have
/// no topic. These gaps are left out.
fn since_known<'a, X: Protocol<ModelPeer>>(
    at: &At<'_, X>,
    subscription: &'a Subscription,
) -> impl Iterator<Item = &'a Option<Subject>> {
    let mut published = node(at, 0).script.published.iter();
    let was_unknown =
        published.any(|(topic, is_known)| !is_known && subscription.pattern.matches(topic));
    let topics = subscription.yielded.iter().map(|(topic, _)| topic);
    topics.skip_while(move |topic| was_unknown && topic.is_none())
}

/// Whether the subscription has seen each topic's messages in order, with every gap reported. If
/// `is_later` is set, the subscription was opened late and may start at any message.
fn is_in_order<X: Protocol<ModelPeer>>(
    at: &At<'_, X>,
    subscription: &Subscription,
    is_later: bool,
) -> bool {
    since_known(at, subscription).all(|topic| {
        let Some(topic) = topic else { return false };
        let (published, yielded) = compare(at, subscription, topic);
        let agrees = |run: &[usize]| {
            run.iter().zip(&yielded).all(|(is, got)| got.is_none_or(|got| got == *is))
        };
        published.windows(yielded.len()).take(if is_later { usize::MAX } else { 1 }).any(agrees)
    })
}

/// Whether each running subscriber has yielded all owed messages, or the publisher has crashed.
fn is_served<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    let mut running = users(at).zip(0..).filter(|(_, peer)| at.is_alive(ModelPeer(*peer)));
    let has_all = |it: &Subscription| it.yielded.len() == owed(at);
    !at.is_alive(PUBLISHER) || running.all(|(it, _)| it.subscriptions.iter().all(has_all))
}

/// Whether each subscriber really has the messages that it acknowledged. Normally a subscription
/// must have yielded the message. If the application is not reading a matching subscription yet,
/// the message is assumed to wait there. A subscription whose reader has vanished does not count.
fn is_truthful<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    let User { published, confirmed, .. } = &node(at, 0).script;
    confirmed.iter().all(|&(by, index)| {
        let subscriptions = &node(at, by.0.into()).script.subscriptions;
        let mut matching = subscriptions
            .iter()
            .filter(|it| it.is_attended && it.pattern.matches(&published[index].0));
        matching.any(|it| !it.reads || it.yielded.iter().any(|(_, got)| *got == Some(index)))
    })
}

/// Whether the subscription has yielded each published message, or a gap in its place. One gap may
/// stand for several messages.
fn has_marked_all_gaps<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    let yielded = subscriptions(at)[0].yielded.iter().map(|(_, index)| *index);
    let following = yielded.clone().chain([Some(node(at, 0).script.published.len())]);
    let expected = yielded.map(|index| index.map(|it| it + 1));
    let mut pairs = [Some(0)].into_iter().chain(expected).zip(following);
    pairs.all(|(expected, next)| expected.zip(next).is_none_or(|(expected, next)| expected == next))
}

/// Whether the subscription has reported the messages that were published while it was forgotten.
/// [`REPORTED`] also covers the time in which the publisher learns of the subscription again.
fn is_noticed<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    let User { published, while_down, .. } = &node(at, 0).script;
    let is_owed = |index: usize| published[index].1 || while_down.contains(&index);
    subscriptions(at)[0].yielded.array_windows().all(|[(_, one), (_, next)]| {
        one.zip(*next).is_none_or(|(one, next)| one < next && !(one + 1..next).any(is_owed))
    })
}
