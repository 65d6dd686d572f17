//! Lets a stream of membership events begin with the present members, and keeps its later events consistent with
//! that beginning.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::{Event, Member, MemberState};

/// The live members, according to the events that the node has published.
#[derive(Default)]
pub(super) struct Roster(BTreeMap<SocketPeer, Member>);

/// The listed members that a stream's beginning has left out, above all the failed ones.
#[derive(Default)]
pub(super) struct Unreported(BTreeSet<SocketPeer>);

/// The member whose change an event reports.
pub(super) fn subject(event: &Event) -> Option<&Member> {
    use Event::{Failed, Joined, Left, Recovered, Removed, Suspected, Updated};
    match event {
        Joined(it) | Updated(it) | Suspected(it) | Recovered(it) => Some(it),
        Failed(it) | Left(it) | Removed(it) => Some(it),
        _ => None,
    }
}

impl Roster {
    pub(super) fn apply(&mut self, event: &Event) {
        let Some(member) = subject(event) else { return };
        if member.is_live() && !matches!(event, Event::Removed(_)) {
            self.0.insert(member.id(), member.clone());
        } else {
            self.0.remove(&member.id());
        }
    }

    /// The events that tell a new stream of the live members.
    pub(super) fn events(&self) -> impl Iterator<Item = Event> {
        let suspected = self.0.values().filter(|it| it.state() == MemberState::Suspected);
        let joined = self.0.values().cloned().map(Event::Joined);
        joined.chain(suspected.cloned().map(Event::Suspected))
    }

    pub(super) fn unreported(&self, listed: &[Member]) -> Unreported {
        Unreported(listed.iter().map(Member::id).filter(|id| !self.0.contains_key(id)).collect())
    }
}

impl Unreported {
    /// Returns the event as the stream must yield it, so that `Joined` is the first event about each member.
    pub(super) fn translate(&mut self, event: &Event) -> Option<Event> {
        match subject(event).filter(|it| self.0.contains(&it.id())) {
            Some(member) if member.is_live() => {
                self.0.remove(&member.id());
                Some(Event::Joined(member.clone()))
            }
            Some(_) => None,
            None => Some(event.clone()),
        }
    }
}
