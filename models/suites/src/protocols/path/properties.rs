//! The properties of a transport path (the reliable channel between two nodes), checked against the
//! logs of its sender and its receiver.

use std::sync::Arc;

use bytes::Bytes;
use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::Snapshot;

use super::Real;
use super::host::{Entry, Kind};
use crate::framework::recast;

pub(super) const IN_ORDER: &str = "a path delivers messages, and frames, in order and at most once";
pub(super) const WHOLE: &str = "a path delivers a message or a frame whole, or not at all";
pub(super) const COUNTED: &str = "the ends of an idle path have counted all that it has lost";
pub(super) const GOES_ON: &str =
    "a path becomes idle, and delivers all that was sent since its sender last counted a drop";
pub(super) const COMPLETE: &str =
    "a path delivers everything if it loses no more packets than it may send probes";
pub(super) const PROBED: &str =
    "after a loss, a path uses a large packet size only once a new probe has confirmed it";

/// Returns the properties whose descriptions are listed in `claims`.
pub(super) fn properties<X: Protocol<ModelPeer>>(claims: &[&str]) -> Vec<Property<X, ()>> {
    let property = |claim, kind, holds: fn(&Ends) -> bool| {
        Property::new(claim, kind, move |at| Ends::of(at).is_none_or(|ends| holds(&ends)))
    };
    let mut properties = vec![
        property(IN_ORDER, PropertyKind::Always, |ends| {
            [Kind::Message, Kind::Frame, Kind::Urgent].into_iter().all(|kind| {
                let received = ends.received().filter(|it| it.0 == kind);
                let indices = received.filter_map(|it| ends.sent().position(|sent| sent == it));
                indices.is_sorted_by(|earlier, later| earlier < later)
            })
        }),
        property(WHOLE, PropertyKind::Always, |ends| {
            ends.received().all(|it| ends.sent().any(|sent| sent == it))
        }),
        property(COUNTED, PropertyKind::Always, |ends| {
            let counted = ends.sender.log.dropped + ends.receiver.log.dropped;
            !ends.sender.is_idle() || ends.missing(&ends.sender.log.sent) as u64 <= counted
        }),
        property(GOES_ON, PropertyKind::AgainIfFair, |ends| {
            ends.sender.is_idle() && ends.missing(&ends.sender.log.owed) == 0
        }),
        property(COMPLETE, PropertyKind::AgainIfFair, |ends| {
            ends.missing(&ends.sender.log.sent) == 0
        }),
        property(PROBED, PropertyKind::Always, |ends| {
            ends.sender.discovered_size().is_none_or(|size| size <= ends.sender.log.probed)
        }),
    ];
    properties.retain(|property| claims.contains(&property.name));
    properties
}

/// The two ends of the path, in their current incarnations.
struct Ends {
    sender: Arc<Real>,
    receiver: Arc<Real>,
    from: ModelPeer,
    /// `None` while the receiver is down.
    to: Option<ModelPeer>,
}

impl Ends {
    /// Returns `None` while the sender is down. All properties hold trivially in that state.
    fn of<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, ()>) -> Option<Self> {
        let mut hosts = at.of_each(|local| recast(&local.node.protocol));
        let mut peers = at.locals().map(|local| local.alive.then(|| local.node.me()));
        let (sender, receiver) = (hosts.next()?, hosts.next()?);
        Some(Self { sender, receiver, from: peers.next()??, to: peers.next()? })
    }

    fn sent(&self) -> impl Iterator<Item = (Kind, &Bytes)> {
        with_peer(&self.sender.log.sent, self.to)
    }

    fn received(&self) -> impl Iterator<Item = (Kind, &Bytes)> {
        with_peer(&self.receiver.log.received, self.to.and(Some(self.from)))
    }

    /// Counts the sent `entries` that the receiver has not received.
    fn missing(&self, entries: &[Entry]) -> usize {
        with_peer(entries, self.to).filter(|sent| self.received().all(|it| it != *sent)).count()
    }
}

fn with_peer(entries: &[Entry], peer: Option<ModelPeer>) -> impl Iterator<Item = (Kind, &Bytes)> {
    entries.iter().filter(move |it| Some(it.0) == peer).map(|(_, kind, bytes)| (*kind, bytes))
}
