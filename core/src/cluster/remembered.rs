//! The members that a durable node knew before its restart.
//!
//! They are further seeds. Until each is back, by its address or its name, it counts towards the
//! expected size: the first nodes of a restarted cluster are not all of it. This ends when the node
//! joins a member that has kept running, since that one's list is current; or when a failed member
//! would have dropped off the list.
//!
//! Members that had left are only seeds. In a cluster that stops node by node, they are all that the
//! last one knows.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::time::Duration;

use super::requirement::missing;
use super::{Endpoint, Member, MemberState};
use crate::protocols::membership::Profile;
use crate::{Peer, SocketPeer};

/// The most that are tried as seeds. Our choice: they take turns, one in each probe interval.
const SEEDS: usize = 32;

/// How long a node without seeds looks for them before it is ready alone. Our choice: several
/// attempts, within the default timeout of a join.
const SEARCH: Duration = Duration::from_secs(5);

/// For how many probe intervals they count.
const INTERVALS: u32 = 7200;

#[derive(Default)]
pub(super) struct Remembered {
    /// Those that are not back, with their names. One that had left has no epoch.
    absent: Vec<(SocketPeer, String)>,
    since: Duration,
    /// Whether one has answered, and whether that one has kept running.
    has_met_one: bool,
    has_met_survivor: bool,
}

impl Remembered {
    /// The former run of this node is not among them. Its address may have changed.
    pub(super) fn new(
        mut absent: Vec<(SocketPeer, String)>,
        me: SocketPeer,
        now: Duration,
    ) -> Self {
        absent.retain(|(id, _)| !id.shares_place_with(&me));
        Self { absent, since: now, ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.absent.is_empty()
    }

    pub(super) fn is_searching(&self, now: Duration) -> bool {
        !self.is_empty() && now < self.since + SEARCH
    }

    pub(super) fn has_met_one(&self) -> bool {
        self.has_met_one
    }

    /// The one that was at the address of this peer.
    pub(super) fn at(&self, peer: SocketPeer) -> Option<&(SocketPeer, String)> {
        self.absent.iter().find(|(id, _)| id.shares_place_with(&peer))
    }

    pub(super) fn seeds(&self) -> impl Iterator<Item = SocketPeer> {
        self.absent.iter().take(SEEDS).map(|(id, _)| id.to_contact())
    }

    /// Those that count, and are not on this list.
    pub(super) fn absent(&self, members: &[Member]) -> Vec<Member> {
        let counted = self.unlisted(members).into_iter().filter(|(id, _)| !id.is_contact());
        counted.map(|(id, name)| failed(id, &name)).collect()
    }

    fn unlisted(&self, members: &[Member]) -> Vec<(SocketPeer, String)> {
        if self.is_empty() {
            return Vec::new();
        }
        let addresses = BTreeSet::from_iter(members.iter().map(Member::address));
        let names =
            BTreeSet::from_iter(members.iter().map(Member::name).filter(|name| !name.is_empty()));
        let is_listed = |(id, name): &(SocketPeer, String)| {
            addresses.contains(&id.address()) || names.contains(&**name)
        };
        self.absent.iter().filter(|it| !is_listed(it)).cloned().collect()
    }

    /// A member has left, or was forgotten.
    pub(super) fn forget(&mut self, member: SocketPeer) {
        self.absent.retain(|(id, _)| !id.shares_place_with(&member));
    }
}

fn failed(id: SocketPeer, name: &str) -> Member {
    let profile = Profile::new(name, []).unwrap_or_default();
    Member { profile, state: MemberState::Failed, ..Member::new(id, Duration::ZERO) }
}

impl Endpoint {
    /// The members that this node [stored](super::EndpointBuilder::storage) before its restart, and
    /// still waits for. They count towards the [expected size](super::Config::expected_size), unless
    /// that is set, until they are back or [forgotten](Self::forget).
    #[must_use]
    pub fn absent_members(&self) -> Vec<Member> {
        self.remembered.absent(&self.members())
    }

    pub(super) fn review_remembered(&mut self) {
        if self.remembered.is_empty() {
            return;
        }
        let absent = self.remembered.unlisted(&self.members());
        let is_live = |id| self.roster.is_live(id);
        let Remembered { absent: all, since, has_met_one, has_met_survivor } = &mut self.remembered;
        let before = all.len();
        *has_met_survivor |= all.iter().any(|(id, _)| is_live(*id));
        *has_met_one |= absent.len() < before;
        let is_over = *has_met_survivor && self.joining.is_done()
            || self.config.overlay.is_some() && *has_met_one
            || self.now >= *since + self.config.probe_interval() * INTERVALS;
        *all = if is_over { Vec::new() } else { absent };
        if all.len() < before {
            self.update_contacts();
        }
    }

    /// The other members that are live, have failed or are still absent, and the latest that have left.
    pub(super) fn members_to_remember(&self) -> Vec<(SocketPeer, String)> {
        let mut members = self.members();
        let others = members.iter().filter(|it| it.is_live() && it.id != self.id());
        let mut all: Vec<_> =
            others.chain(missing(&members)).map(|it| (it.id, it.name().into())).collect();
        all.extend(self.remembered.unlisted(&members));
        members.retain(|it| it.state == MemberState::Left && it.id != self.id());
        members.sort_by_key(|it| Reverse(it.changed));
        all.extend(members.iter().take(SEEDS).map(|it| (it.id.to_contact(), it.name().into())));
        all
    }
}
