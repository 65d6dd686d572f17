//! Tracks *absentees*, and selects the members that a node stores for its next start.
//!
//! An [absentee](rumormill_protocols::protocols::lifecycle::Absentee) is a member that the node remembers
//! although it is not on the member list. Either it was stored before a restart, or another member
//! has taken its address. A process is identified by its address and its *epoch*, its start time in
//! milliseconds.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::{Epoch, Peer, SocketPeer};
use rumormill_protocols::protocols::lifecycle::{Absentee, Listed, Origin, Request};
use rumormill_protocols::protocols::membership::{Profile, Record, State};

use super::LifecycleView;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::{Member, MemberState, Warning};

/// One minute in milliseconds. `successor` raises an epoch by whole minutes, so that the seconds
/// and milliseconds still come from the clock. Two starts from the same stored state thus get
/// different epochs.
const MINUTE: u64 = 60_000;

/// The members that a node remembers across a restart.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct StoredMembers {
    /// The other members, with their names. A member that has left is stored without an epoch.
    pub(crate) others: Vec<(SocketPeer, String)>,
    /// The entries of `others` that are not on the cluster's member list.
    pub(crate) unlisted: BTreeSet<SocketPeer>,
    /// The epoch and the name of the node itself. `None` in data from releases up to 0.1.2.
    pub(crate) own: Option<(Epoch, String)>,
    /// The address of the node itself. `None` in data from releases up to 0.1.4.
    pub(crate) address: Option<SocketAddr>,
}

impl StoredMembers {
    /// Raises the epoch of `id` above the stored epoch if necessary, so that the node supersedes
    /// its earlier run even if its clock went back.
    pub(crate) fn successor(&self, id: SocketPeer, name: &str) -> SocketPeer {
        let Epoch(now) = id.epoch();
        let former = self.own.as_ref().filter(|(epoch, own)| own == name && *epoch < Epoch::LAST);
        let lag = former.and_then(|(epoch, _)| epoch.0.checked_sub(now));
        let raised = |lag: u64| Epoch(now + (lag + 1).next_multiple_of(MINUTE));
        lag.map_or(id, |lag| SocketPeer::new(id.address(), raised(lag)))
    }

    /// Returns a warning if another node has stored these members, as on a cloned disk. A node is
    /// recognised by its name, or by its address if it had no name.
    pub(crate) fn foreign_data(&self, id: SocketPeer, name: &str) -> Option<Warning> {
        let (_, stored_name) = self.own.as_ref().filter(|_| !self.others.is_empty())?;
        let writer = if stored_name.is_empty() {
            self.address.filter(|it| *it != id.address()).map(|it| it.to_string())
        } else {
            (stored_name != name).then(|| stored_name.clone())
        };
        writer.map(Warning::ForeignData)
    }

    pub(crate) fn forget_others(&mut self) {
        self.others.clear();
        self.unlisted.clear();
    }

    /// Builds the request that starts the life cycle protocol. This node is inserted as the first
    /// remembered member, unless the data was stored by a node with another name.
    pub(crate) fn start(
        self,
        (id, name): (SocketPeer, &str),
        seeds: Vec<SocketPeer>,
    ) -> Request<SocketPeer> {
        let Self { others: mut remembered, unlisted, own, .. } = self;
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

impl LifecycleView<'_> {
    /// The remembered members that are missing from `members`, marked as failed or as having left.
    pub(crate) fn unlisted(self, members: &[Member]) -> Vec<Member> {
        self.absentees(members).iter().map(describe).collect()
    }

    /// The unlisted members that have not left. A message that needs confirmation by all members
    /// waits for them too.
    pub(crate) fn absent(self, members: &[Member]) -> Vec<Member> {
        self.absentees(members).iter().filter(|it| !it.has_left()).map(describe).collect()
    }

    /// All members that may have the cluster key, including those that have left, ordered by
    /// identity.
    pub(crate) fn key_holders(self) -> Vec<Member> {
        let members = self.view.members();
        let mut holders = self.unlisted(&members);
        holders.extend(self.current(&members).filter(|it| !self.is_forgotten(it)).cloned());
        holders.sort_by_key(Member::id);
        holders
    }

    /// The members to store for the next start, which uses them as seeds. The members most likely
    /// to answer come first. Members that were replaced or forgotten (declared gone for good) are
    /// left out.
    pub(crate) fn members_to_remember(self) -> StoredMembers {
        let mut members = self.view.members();
        let me = self.view.id();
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
        let address = Some(me.address());
        StoredMembers { others: members.iter().map(stored).collect(), unlisted, own, address }
    }

    /// Returns the named member whose address the incoming `record` would take over, as an
    /// absentee.
    ///
    /// Returns `None` if there is no such member. Also returns `None` if the record has that
    /// member's name, which is an ordinary restart. With `replace_crashed`, the new process replaces
    /// that member whatever its name is.
    pub(super) fn overwritten_by(
        self,
        record: &Record<SocketPeer>,
    ) -> Option<Absentee<SocketPeer>> {
        let Self { view, machine, .. } = self;
        let held = view.list()?.at_place_of(&record.peer).filter(|it| it.peer != record.peer)?;
        let id = held.peer;
        let name = held.profile.name();
        let is_restart = record.profile.as_ref().is_some_and(|it| it.profile.name() == name);
        // A record with a higher incarnation number replaces the listed member. A record with a
        // later epoch leads to the same result, as soon as the new process sends a message itself.
        let is_newer = record.peer.supersedes(&id) || record.incarnation > held.incarnation;
        let counts = id != view.id() && !name.is_empty() && !machine.forgotten.contains(&id);
        (is_newer && counts && !is_restart && !view.config.replaces_crashed()).then(|| {
            let has_successor =
                view.summary.namesakes.contains_key(&id) && machine.namesakes.twin(&id).is_none();
            let id = if held.state == State::Left || has_successor { id.to_contact() } else { id };
            let intervals = Some(view.config.membership().remember.saturating_sub(held.age));
            Absentee::new(id, name.into(), Origin::Overwritten { intervals })
        })
    }

    /// Converts members to the form that the life cycle uses. In an overlay, names are empty.
    pub(super) fn listed(self, members: &[Member]) -> Vec<Listed<SocketPeer>> {
        let is_described = |it: &Member| it.is_described || self.view.list().is_none();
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
