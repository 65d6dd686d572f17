//! The *roster*: a table of the known members, which also records when and why each last changed.
//!
//! The table has the same form whichever `Provider` supplies the members: the full member list
//! (`List`), a client's copy of that list (`Guest`), or an overlay's partial view (`Overlay`).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::{Peer, SocketPeer};
use rumormill_protocols::protocols::lifecycle::members as neighbors;
use rumormill_protocols::protocols::membership::{self, Profile};
use rumormill_protocols::stacks::provider::Provider;

use super::MemberChange;
use crate::cluster::{Machine, Member, MemberState};

/// How many departed neighbours of a partial view are remembered.
const DEPARTED: usize = 64;

#[derive(Default)]
pub(super) struct Roster {
    /// The members as they were last seen, by address.
    members: BTreeMap<SocketPeer, Member>,
}

impl Roster {
    pub(super) fn get(&self, id: SocketPeer) -> Option<&Member> {
        self.members.get(&id.to_contact()).filter(|member| member.id == id)
    }

    pub(super) fn at(&self, address: SocketAddr) -> Option<&Member> {
        self.members.get(&SocketPeer::contact(address))
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = SocketPeer> {
        self.members.values().map(Member::id)
    }

    /// The newest live member with the same name as `of`. `None` unless `of` has failed or left.
    pub(super) fn successor(&self, of: &Member) -> Option<&Member> {
        let name = Some(of.name()).filter(|name| !name.is_empty() && !of.is_live())?;
        self.members
            .values()
            .filter(|it| it.is_live() && it.name() == name)
            .max_by_key(|it| it.id.epoch())
    }

    /// Describes a node as of `time`. If it is not a member, only its identity is filled in.
    pub(super) fn describe(&self, node: &Machine, id: SocketPeer, time: Duration) -> Member {
        if let Provider::List(list) = &node.protocol.neighbors
            && let Some(entry) = list.member(&id)
        {
            return self.dated(listed(entry, time));
        }
        self.get(id).cloned().unwrap_or_else(|| Member::new(id, time))
    }

    pub(super) fn insert(&mut self, member: Member) -> Member {
        self.members.insert(member.id.to_contact(), member.clone());
        member
    }

    /// The roster's live members that are missing from `members`, which must be ordered by
    /// identity.
    pub(super) fn displaced(&self, members: &[Member]) -> impl Iterator<Item = &Member> {
        let is_gone = |it: &Member| members.binary_search_by_key(&it.id, Member::id).is_err();
        self.members.values().filter(move |it| it.is_live() && is_gone(it))
    }

    /// The members that are `Failed` in the roster but `Left` in `members`, the newer list.
    pub(super) fn forgotten<'a>(&self, members: &'a [Member]) -> impl Iterator<Item = &'a Member> {
        let had_failed = |id| self.get(id).is_some_and(|it| it.state == MemberState::Failed);
        members.iter().filter(move |it| it.state == MemberState::Left && had_failed(it.id))
    }

    /// How `members`, the newer list, differs from the roster. It must be ordered by identity.
    pub(super) fn changes(&self, members: &[Member]) -> Vec<MemberChange> {
        let is_gone = |it: &&Member| members.binary_search_by_key(&it.id, Member::id).is_err();
        let removed = self.members.values().filter(is_gone);
        let is_known = |it: &Member| {
            self.get(it.id).is_some_and(|old| (old.state, &old.profile) == (it.state, &it.profile))
        };
        let changed = members.iter().filter(|it| !is_known(it));
        removed.chain(changed).map(|it| MemberChange::unannounced(it.id, self.get(it.id))).collect()
    }

    pub(super) fn replace(&mut self, members: &[Member]) {
        self.members = members.iter().map(|it| (it.id.to_contact(), it.clone())).collect();
    }

    /// All members at `time`, ordered by identity.
    pub(super) fn snapshot(&self, node: &Machine, time: Duration) -> Vec<Member> {
        let members: Vec<_> = match &node.protocol.neighbors {
            Provider::List(list) => list.members().iter().map(|it| listed(it, time)).collect(),
            Provider::Guest(copy) => {
                let copied = |(id, profile): &(_, Profile), state| Member {
                    profile: profile.clone(),
                    state,
                    ..Member::new(*id, time)
                };
                let live = copy.members().iter().map(|it| copied(it, MemberState::Alive));
                live.chain(copy.failed().iter().map(|it| copied(it, MemberState::Failed))).collect()
            }
            Provider::Overlay(_) => {
                let live = neighbors(&node.neighborhood)
                    .chain([node.me()])
                    .map(|id| Member::new(id, time));
                live.chain(self.departed(node)).collect()
            }
        };
        let mut members: Vec<_> = members.into_iter().map(|member| self.dated(member)).collect();
        members.sort_unstable_by_key(Member::id);
        members
    }

    /// The latest neighbours that have failed or left, and have not returned.
    fn departed(&self, node: &Machine) -> impl Iterator<Item = Member> {
        let is_back =
            |member: &Member| neighbors(&node.neighborhood).any(|it| it.answers_for(&member.id));
        let mut gone: Vec<_> =
            self.members.values().filter(|it| !it.is_live() && !is_back(it)).collect();
        gone.sort_by_key(|member| member.changed);
        gone.into_iter().rev().take(DEPARTED).cloned()
    }

    /// Copies the time and the cause of the last change from the roster, if the member is
    /// unchanged.
    fn dated(&self, now: Member) -> Member {
        let is_same = |it: &&Member| {
            (it.state, it.incarnation, &it.profile) == (now.state, now.incarnation, &now.profile)
        };
        match self.get(now.id).filter(is_same) {
            Some(&Member { changed, cause, .. }) => Member { changed, cause, ..now },
            None => now,
        }
    }
}

fn listed(entry: &membership::Member<SocketPeer>, time: Duration) -> Member {
    Member {
        profile: entry.profile.clone(),
        is_described: entry.version > 0,
        state: entry.state.into(),
        incarnation: Some(entry.incarnation),
        ..Member::new(entry.peer, time)
    }
}
