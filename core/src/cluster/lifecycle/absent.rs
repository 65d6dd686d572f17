//! The members that count although they are [not on the list](crate::protocols::lifecycle::Absentee), and
//! those that a node takes into its next run.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::time::Duration;

use super::Standing;
use crate::cluster::{Member, MemberState};
use crate::protocols::lifecycle::{Absentee, Listed, Origin, Request};
use crate::protocols::membership::{Profile, Record, State};
use crate::{Epoch, Peer, SocketPeer};

/// The step in which an epoch is raised, in milliseconds. The remainder is that of the clock, so two starts
/// from the same stored state still differ.
const MINUTE: u64 = 60_000;

/// What a node knows of the members at its next start.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct StoredMembers {
    /// With their names. One that has left has no epoch.
    pub(crate) others: Vec<(SocketPeer, String)>,
    /// Those of them that the list of the cluster lacks.
    pub(crate) unlisted: BTreeSet<SocketPeer>,
    /// The epoch and the name of the node itself. Releases up to 0.1.2 have not stored them.
    pub(crate) own: Option<(Epoch, String)>,
}

impl StoredMembers {
    /// The identity with which a node succeeds its earlier run, even if its clock is behind.
    pub(crate) fn successor(&self, id: SocketPeer, name: &str) -> SocketPeer {
        let Epoch(now) = id.epoch();
        let former = self.own.as_ref().filter(|(epoch, own)| own == name && *epoch < Epoch::LAST);
        let lag = former.and_then(|(epoch, _)| epoch.0.checked_sub(now));
        let raised = |lag: u64| Epoch(now + (lag + 1).next_multiple_of(MINUTE));
        lag.map_or(id, |lag| SocketPeer::new(id.address(), raised(lag)))
    }

    /// The node is the first of the remembered members, unless it has the disk of another name.
    pub(crate) fn start(
        self,
        (id, name): (SocketPeer, &str),
        seeds: Vec<SocketPeer>,
    ) -> Request<SocketPeer> {
        let Self { others: mut remembered, unlisted, own } = self;
        let is_own_disk = match own {
            Some((_, own)) => own == name,
            None => remembered.iter().all(|(_, other)| other != name),
        };
        if is_own_disk {
            remembered.insert(0, (id, name.into()));
        }
        Request::Start { seeds, remembered, unlisted }
    }
}

impl Standing<'_> {
    /// The members that are not among these, as having failed or left.
    pub(crate) fn unlisted(self, members: &[Member]) -> Vec<Member> {
        self.absentees(members).iter().map(describe).collect()
    }

    /// Those of them that count for a confirmation.
    pub(crate) fn absent(self, members: &[Member]) -> Vec<Member> {
        self.absentees(members).iter().filter(|it| !it.has_left()).map(describe).collect()
    }

    /// All members that may have the key, even those that have left; ordered by identity.
    pub(crate) fn key_holders(self) -> Vec<Member> {
        let members = self.view.members();
        let mut holders = self.unlisted(&members);
        holders.extend(self.current(&members).filter(|it| !self.is_forgotten(it)).cloned());
        holders.sort_by_key(Member::id);
        holders
    }

    /// All but predecessors and forgotten members. The most promising seeds come first.
    pub(crate) fn members_to_remember(self) -> StoredMembers {
        let (mut members, me) = (self.view.members(), self.view.id());
        let absentees = self.absentees(&members);
        let is_unlisted =
            |it: &&Absentee<_>| self.machine.joining.is_done() || !it.would_be_listed();
        let unlisted = absentees.iter().filter(is_unlisted).map(|it| it.id).collect();

        let listed = members.len();
        members.extend(absentees.iter().map(describe));
        let successors = self.successors(&members);
        let is_needless = |it: &mut Member| {
            it.id == me || successors.contains_key(&it.id) || self.is_forgotten(it)
        };
        members.extract_if(..listed, is_needless).for_each(drop);
        let has_left = |it: &Member| it.state == MemberState::Left;
        members.sort_by_key(|it| (!it.is_live(), has_left(it).then_some(Reverse(it.changed))));
        let stored =
            |it: &Member| (if has_left(it) { it.id.to_contact() } else { it.id }, it.name().into());
        let own = Some((me.epoch(), self.view.config.name.clone()));
        StoredMembers { others: members.iter().map(stored).collect(), unlisted, own }
    }

    /// The named member whose entry this record may overwrite, unless it is known to have the same name.
    pub(super) fn overwritten_by(
        self,
        record: &Record<SocketPeer>,
    ) -> Option<Absentee<SocketPeer>> {
        let Self { view, machine, .. } = self;
        let held = view.list()?.at_place_of(&record.peer).filter(|it| it.peer != record.peer)?;
        let (id, name) = (held.peer, held.profile.name());
        let is_restart = record.profile.as_ref().is_some_and(|it| it.profile.name() == name);
        // A later process takes over the incarnation with a message of its own.
        let is_newer = record.peer.supersedes(&id) || record.incarnation > held.incarnation;
        let counts = id != view.id() && !name.is_empty() && !machine.forgotten.contains(&id);
        (is_newer && counts && !is_restart).then(|| {
            let has_successor =
                view.summary.namesakes.contains_key(&id) && machine.namesakes.twin(&id).is_none();
            let id = if held.state == State::Left || has_successor { id.to_contact() } else { id };
            let intervals = Some(view.config.membership().remember.saturating_sub(held.age));
            Absentee::new(id, name.into(), Origin::Overwritten { intervals })
        })
    }

    /// These members, as the life cycle sees them. In an overlay none has a name.
    pub(super) fn listed(self, members: &[Member]) -> Vec<Listed<SocketPeer>> {
        let is_described = |it: &Member| it.profile_limit > 0 || self.view.list().is_none();
        let listed = |it: &Member| Listed {
            id: it.id,
            name: is_described(it).then(|| it.name().into()),
            has_left: it.state == MemberState::Left,
        };
        members.iter().map(listed).collect()
    }

    fn is_forgotten(self, member: &Member) -> bool {
        member.state == MemberState::Left && self.machine.forgotten.contains(&member.id)
    }

    pub(super) fn absentees(self, members: &[Member]) -> Vec<Absentee<SocketPeer>> {
        let remembered = &self.machine.remembered;
        if remembered.is_empty() { Vec::new() } else { remembered.unlisted(&self.listed(members)) }
    }
}

fn describe(absentee: &Absentee<SocketPeer>) -> Member {
    Member {
        profile: Profile::new(&absentee.name, []).unwrap_or_default(),
        state: if absentee.has_left() { MemberState::Left } else { MemberState::Failed },
        ..Member::new(absentee.id, Duration::ZERO)
    }
}
