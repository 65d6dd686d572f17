//! Properties of the protocols that spread rumors.
//!
//! A rumor is *hot* at a node while the node still spreads it. In rumor mongering, a gossip period
//! is *useful* if the node informs a peer in it, and *useless* if its partners already knew the
//! rumor. A node stops after `k` useless periods in a row.

use bytes::Bytes;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Local, Seen, Snapshot, Witness};

use super::spreaders::Spreads;
use super::views::is_within_bounds;

pub(crate) type Claim<X> = Property<X, Witness>;
type At<'a, X> = Snapshot<'a, X, Witness>;
type Machine<X> = Local<X, Seen>;

pub(crate) const ONLY_BROADCAST: &str = "nothing is delivered that was not broadcast";
pub(crate) const AT_MOST_ONCE: &str = "each node delivers a rumor at most once";
pub(crate) const DELIVERED_AGAIN: &str =
    "a duplicate that arrives after its origin has expired is delivered again";
pub(crate) const ALL_DELIVER: &str = "every live node delivers every rumor";
pub(crate) const ONE_NEVER: &str = "a live node never delivers the rumor";
pub(crate) const FORWARDS_ONCE: &str = "each node forwards a rumor at most once";
pub(crate) const FEW_MESSAGES: &str = "at most N x fanout messages are sent";
pub(crate) const ENDS: &str = "the broadcast ends: no message is in flight any more";
pub(crate) const BOUNDED: &str = "the buffer is bounded, and holds no rumor twice";
pub(crate) const RESTS: &str = "the gossip ends: no node spreads the rumor any more";
pub(crate) const FORGIVES: &str = "a useful period resets the count of useless periods";
pub(crate) const TOGETHER: &str =
    "every push that arrives in the period in which a node learns the rumor counts as useful";
pub(crate) const ONCE_A_PERIOD: &str =
    "a useless period counts once, however many partners answer in it";
pub(crate) const COOLS: &str = "a node sends a rumor only as long as the rumor is hot";

/// Every delivered rumor was actually broadcast by its origin, with the same payload.
pub(crate) fn only_broadcast<X: Spreads>(asked: Vec<(ModelPeer, Bytes)>) -> Claim<X> {
    Claim::new(ONLY_BROADCAST, PropertyKind::Always, move |at| {
        at.locals().flat_map(|local| &local.application.delivered).all(|(rumor, _)| {
            let asked_there =
                |(node, payload): &_| *node == rumor.id.origin && *payload == rumor.payload;
            asked.iter().any(asked_there)
        })
    })
}

pub(crate) fn at_most_once<X: Spreads>() -> Claim<X> {
    Claim::new(AT_MOST_ONCE, PropertyKind::Always, |at| {
        at.locals().flat_map(|local| &local.application.delivered).all(|(_, times)| *times == 1)
    })
}

pub(crate) fn delivered_again<X: Spreads>() -> Claim<X> {
    Claim::new(DELIVERED_AGAIN, PropertyKind::Sometimes, |at| {
        at.locals().flat_map(|local| &local.application.delivered).any(|(_, times)| *times > 1)
    })
}

/// Whether every live node has delivered `rumors` rumors.
pub(crate) fn all_delivered<X: Spreads>(rumors: usize, at: &At<'_, X>) -> bool {
    at.alive().all(|local| local.application.delivered.len() == rumors)
}

pub(crate) fn all_deliver<X: Spreads>(kind: PropertyKind, rumors: usize) -> Claim<X> {
    Claim::new(ALL_DELIVER, kind, move |at| all_delivered(rumors, at))
}

fn is_hot<X: Spreads>(local: &Machine<X>) -> bool {
    local.node.protocol.buffered().0 > 0
}

/// Whether a rumor was started, and no node spreads it any more.
fn is_over<X: Spreads>(at: &At<'_, X>) -> bool {
    let spread = at.locals().any(|local| !local.application.delivered.is_empty());
    spread && at.in_flight().next().is_none() && !at.alive().any(is_hot)
}

/// The rumor can die out: in some run, all nodes stop spreading it while a live node still lacks
/// it.
pub(crate) fn one_never_delivers<X: Spreads>() -> Claim<X> {
    Claim::new(ONE_NEVER, PropertyKind::Sometimes, |at| is_over(at) && !all_delivered(1, at))
}

pub(crate) fn rests<X: Spreads>(kind: PropertyKind) -> Claim<X> {
    Claim::new(RESTS, kind, is_over)
}

/// Checks that informing a peer resets a node's count of useless periods. `useful` is the maximum
/// number of useful periods. Without the reset, a node would stop within `useful + k` periods, so
/// the property looks for a node that spreads the rumor for longer.
pub(crate) fn forgives<X: Spreads>(useful: u8, k: u8) -> Claim<X> {
    Claim::new(FORGIVES, PropertyKind::Sometimes, move |at| {
        at.locals().any(|local| is_hot(local) && local.application.periods > useful + k)
    })
}

/// Some run reaches a state in which all nodes are spreading the rumor, and each has known it since
/// an earlier period. Used with k = 1, where a node stops after one useless period.
pub(crate) fn together<X: Spreads>() -> Claim<X> {
    Claim::new(TOGETHER, PropertyKind::Sometimes, |at| {
        at.locals().all(|local| is_hot(local) && local.application.periods > 0)
    })
}

/// No node stops spreading a rumor before k whole periods are over.
pub(crate) fn once_a_period<X: Spreads>(k: u8) -> Claim<X> {
    Claim::new(ONCE_A_PERIOD, PropertyKind::Always, move |at| {
        let gave_up =
            |local: &&Machine<X>| !local.application.delivered.is_empty() && !is_hot(local);
        at.locals().filter(gave_up).all(|local| local.application.periods > k)
    })
}

pub(crate) fn forwards_once<X: Spreads>(rumors: u8) -> Claim<X> {
    Claim::new(FORWARDS_ONCE, PropertyKind::Always, move |at| {
        at.locals().all(|local| local.application.sends <= rumors)
    })
}

pub(crate) fn few_messages<X: Spreads>(most: u32) -> Claim<X> {
    Claim::new(FEW_MESSAGES, PropertyKind::Always, move |at| {
        at.locals().map(|local| u32::from(local.application.messages)).sum::<u32>() <= most
    })
}

/// Every run reaches a state in which all requests have been made and no message is in flight.
pub(crate) fn ends<X: Spreads>(requests: u32) -> Claim<X> {
    Claim::new(ENDS, PropertyKind::Surely, move |at| {
        at.all_asked(requests) && at.in_flight().next().is_none()
    })
}

pub(crate) fn bounded<X: Spreads>(buffer: usize) -> Claim<X> {
    Claim::new(BOUNDED, PropertyKind::Always, move |at: &At<'_, X>| {
        at.locals().all(|local| {
            let (buffered, distinct) = local.node.protocol.buffered();
            is_within_bounds(&local.node.neighborhood) && buffered <= buffer && distinct
        })
    })
}

pub(crate) fn cools<X: Spreads>(periods: u8) -> Claim<X> {
    Claim::new(COOLS, PropertyKind::Always, move |at| {
        at.locals().all(|local| local.application.sends <= periods)
    })
}
